//! Simulated ringwright clusters in virtual time.
//!
//! A [`World`] is an engine that runs nodes: [`Step`] is an event queue over [`ringwright_node::Node`]s, [`turmoil::Turmoil`]
//! runs the production loop on simulated hosts. A cluster is driven by a [`script`] with few verbs, written by hand in a
//! [`Cluster`] or drawn from a seed by [`schedule`]; the events are recorded in a [`History`] and verified by [`check`], with one
//! file per property. All randomness derives from one seed, so running a seed twice gives the same [`History::digest`].
//! [`seeds()`] runs a test with many seeds, and prints how to replay the one that fails.
//!
//! A program that embeds a node runs unchanged in its own turmoil simulation on [`Hosts`], and [`Search`] looks for faults that make
//! it fail.

pub mod check;
mod cluster;
pub mod convergence;
mod digest;
pub mod fuzz;
mod history;
pub mod host;
mod implementation;
pub mod machines;
pub mod narrate;
mod rng;
pub mod run;
pub mod scenario;
pub mod schedule;
pub mod script;
mod seeds;
mod settings;
pub mod setup;
pub mod stability;
mod start;
mod step;
pub mod sweep;
pub mod timeline;
pub mod turmoil;
mod violation;
mod world;

pub use cluster::Cluster;
pub use digest::Digest;
pub use history::{
    AppliedVerb, History, Incarnation, MessageId, PAYLOAD_MIN, Record, RecordKind, Sent, payload,
};
pub use implementation::{Implementation, UnknownImplementation};
pub use rng::Rng;
pub use seeds::seeds;
pub use settings::Settings;
pub use setup::{Machine, Setup};
pub use step::{Environment, Executor, Step};
pub use timeline::Timeline;
pub use turmoil::{FaultKind, Hosts, Roster, Search, Trial, Turmoil};
pub use world::{Status, Unsupported, World};

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
