//! **Internal to ringwright: any release may change it.** To test a program that embeds a node, use
//! `ringwright-turmoil`.
//!
//! This crate simulates whole clusters deterministically in virtual time, for ringwright's own
//! tests and for `ringwright sim`. It needs neither an async runtime nor an operating system.
//!
//! [`Step`] drives the sans-IO state machines from an event queue, and is fast. It can also run the
//! production event loop on each machine: see [`hosted`]. A test injects faults by hand through a
//! [`ScriptedCluster`], or lets [`schedule`] generate a [`script`] of faults from a seed. The
//! engine records a [`History`], and the functions in [`check`] verify properties of that history.

pub mod check;
mod cluster;
pub mod convergence;
#[cfg(feature = "replication")]
pub mod coordination;
mod device;
mod digest;
pub mod fuzz;
pub mod history;
pub mod host;
pub mod implementation;
pub mod machines;
pub mod narrate;
pub mod run;
pub mod scenario;
pub mod schedule;
pub mod script;
pub mod settings;
pub mod setup;
pub mod start;
mod step;
pub mod sweep;
pub mod timeline;
mod violation;
pub mod world;

pub use cluster::ScriptedCluster;
pub use digest::Digest;
pub use history::{
    AppliedCommand, History, Incarnation, MessageId, PAYLOAD_MIN, Record, RecordKind, SentMessage,
    payload,
};
pub use implementation::{Implementation, UnknownImplementation};
pub use ringwright_faults::{Rng, panic_text};
pub use settings::Settings;
pub use setup::{Machine, Setup};
pub use step::{Call, Environment, Executor, Step, hosted};
pub use timeline::Timeline;
pub use world::{Status, World};
