//! Tests a program that embeds `ringwright` under crashes, cuts and bad disks, in a [`turmoil`] simulation.
//!
//! The program runs unchanged: only the operating system below its node is simulated. All randomness derives from one seed.
//!
//! | to | use |
//! |---|---|
//! | look for faults that make your program fail | [`Search`] |
//! | cause faults by hand | [`SimHosts`], and each host's [`Disk`] |
//! | run any test with many seeds, and replay the seed that fails | [`seeds()`] |
//!
//! Your tests also depend on `turmoil = "0.7"`. Start your program's tasks with `ringwright::spawn`. The guide
//! `docs/simulating/your-program.md` has a complete example, and the rules that keep a run deterministic.

#![warn(clippy::missing_errors_doc)]

mod disk;
mod hosts;
mod search;
mod seeds;
mod system;

pub use disk::{Disk, Files};
pub use hosts::SimHosts;
pub use ringwright_faults::FaultKind;
pub use search::{Failure, Fault, Roster, Search, Trial};
pub use seeds::seeds;

/// The parts that ringwright's own simulations share with this crate. Any release may change them.
#[doc(hidden)]
pub mod internal {
    pub use crate::system::{Delivery, Outgoing, System};
}

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// The examples of the book are tests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/simulating/your-program.md")]
struct Book;
