//! **Internal to ringwright: any release may change it.** To test your own program under faults,
//! use `ringwright-turmoil`.
//!
//! The catalogue of faults from which all of ringwright's random tests draw, in simulations and on
//! real hosts. [`FaultKind`] lists what can happen. A [`FaultGenerator`] draws [`Fault`]s of some
//! of these kinds from a seed: which host each fault hits, when, and for how long. Each test then
//! causes the faults by its own means, and checks its own properties.
//!
//! ```
//! use std::time::Duration;
//! use ringwright_faults::{FaultKind, Rng, FaultGenerator};
//!
//! let second = Duration::from_secs(1);
//! let generator = FaultGenerator::new(3, &[FaultKind::Kill, FaultKind::ManyCuts], Duration::ZERO..second * 10, &[second]);
//! for fault in generator.overlapping(&mut Rng::new(7), 4) {
//!     println!("{fault}, on the paths {:?}", fault.paths(3));
//! }
//! ```

mod fault;
mod generator;
mod kind;
mod rng;

pub use fault::{DutyCycle, Fault, NARROW_KBIT, SLOW_SYNC};
pub use generator::{FaultGenerator, minority, swarm};
pub use kind::FaultKind;
pub use rng::Rng;

/// Returns the message of a panic that was caught.
pub fn panic_text(panic: &(dyn std::any::Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("no message")
}
