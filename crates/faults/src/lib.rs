//! **Internal to ringwright: any release may change it.** To test your own program under faults, use `ringwright-turmoil`.
//!
//! The catalogue of faults from which all of ringwright's random tests draw, in simulations and on real hosts. [`FaultKind`] lists what
//! can happen. A [`Storm`] draws [`Fault`]s of some of these kinds from a seed: whom they hit, when, and for how long. Each test then
//! causes the faults with its own means, and checks its own properties.
//!
//! ```
//! use std::time::Duration;
//! use ringwright_faults::{FaultKind, Rng, Storm};
//!
//! let second = Duration::from_secs(1);
//! let storm = Storm::new(3, &[FaultKind::Kill, FaultKind::ManyCuts], Duration::ZERO..second * 10, &[second]);
//! for fault in storm.overlapping(&mut Rng::new(7), 4) {
//!     println!("{fault}, on the paths {:?}", fault.paths(3));
//! }
//! ```

mod fault;
mod kind;
mod rng;
mod storm;

pub use fault::{Fault, NARROW_KBIT, Rhythm, SLOW_SYNC};
pub use kind::FaultKind;
pub use rng::Rng;
pub use storm::{Storm, minority, swarm};
