//! Simulated ringwright clusters in virtual time.
//!
//! A program that embeds a node runs unchanged in its own turmoil simulation on [`Hosts`], and [`Search`] looks for faults that make it fail.
//! All randomness derives from one seed. [`seeds()`] runs a test with many, and prints how to replay the one that fails.
//!
//! The scripted `Cluster`, its two engines, the schedules and the checkers are public for ringwright's own tests and programs, and may change
//! with any release.

#[doc(hidden)]
pub mod check;
mod cluster;
#[doc(hidden)]
pub mod convergence;
mod digest;
#[doc(hidden)]
pub mod fuzz;
mod history;
#[doc(hidden)]
pub mod host;
mod implementation;
#[doc(hidden)]
pub mod machines;
#[doc(hidden)]
pub mod narrate;
mod rng;
#[doc(hidden)]
pub mod run;
#[doc(hidden)]
pub mod scenario;
#[doc(hidden)]
pub mod schedule;
#[doc(hidden)]
pub mod script;
mod seeds;
mod settings;
#[doc(hidden)]
pub mod setup;
#[doc(hidden)]
pub mod stability;
mod start;
mod step;
#[doc(hidden)]
pub mod sweep;
#[doc(hidden)]
pub mod timeline;
#[doc(hidden)]
pub mod turmoil;
mod violation;
mod world;

#[doc(hidden)]
pub use cluster::Cluster;
#[doc(hidden)]
pub use digest::Digest;
#[doc(hidden)]
pub use history::{
    AppliedVerb, History, Incarnation, MessageId, PAYLOAD_MIN, Record, RecordKind, Sent, payload,
};
#[doc(hidden)]
pub use implementation::{Implementation, UnknownImplementation};
#[doc(hidden)]
pub use rng::Rng;
pub use seeds::seeds;
#[doc(hidden)]
pub use settings::Settings;
#[doc(hidden)]
pub use setup::{Machine, Setup};
#[doc(hidden)]
pub use step::{Environment, Executor, Step};
#[doc(hidden)]
pub use timeline::Timeline;
#[doc(hidden)]
pub use turmoil::Turmoil;
#[doc(inline)]
pub use turmoil::{FaultKind, Hosts, Roster, Search, Trial};
#[doc(hidden)]
pub use world::{Status, Unsupported, World};

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// The examples of the book are tests.
#[cfg(doctest)]
#[doc = include_str!("../../docs/simulating/your-program.md")]
struct Book;
