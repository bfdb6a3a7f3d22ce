//! **Internal to ringwright: any release may change it.** To test a program that embeds a node, use `ringwright-turmoil`.
//!
//! This crate simulates whole clusters deterministically in virtual time, for ringwright's own tests and for `ringwright sim`.
//!
//! A simulation runs on one of two engines, which both implement [`World`]: [`Step`] drives the sans-IO state machines from an event queue
//! and is fast, and [`Turmoil`] runs the production event loop on a simulated network. A test injects faults by hand through a
//! [`ScriptedCluster`], or lets [`schedule`] generate a [`script`] of faults from a seed. The engine records a [`History`], and the
//! functions in [`check`] verify properties of that history.

pub mod check;
mod cluster;
pub mod convergence;
pub mod coordination;
mod digest;
pub mod fuzz;
mod history;
pub mod host;
mod implementation;
pub mod machines;
pub mod narrate;
pub mod run;
pub mod scenario;
pub mod schedule;
pub mod script;
mod settings;
pub mod setup;
mod start;
mod step;
pub mod sweep;
pub mod timeline;
pub mod turmoil;
mod violation;
mod world;

pub use cluster::ScriptedCluster;
pub use digest::Digest;
pub use history::{
    AppliedCommand, History, Incarnation, MessageId, PAYLOAD_MIN, Record, RecordKind, SentMessage,
    payload,
};
pub use implementation::{Implementation, UnknownImplementation};
pub use ringwright_faults::Rng;
pub use ringwright_turmoil::seeds;
pub use settings::Settings;
pub use setup::{Machine, Setup};
pub use step::{Call, Environment, Executor, Step};
pub use timeline::Timeline;
pub use turmoil::Turmoil;
pub use world::{Status, Unsupported, World};

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
