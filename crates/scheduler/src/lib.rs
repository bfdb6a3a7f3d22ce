//! **Internal to ringwright: any release may change it.**
//!
//! A resource scheduler that makes the same decisions as Pacemaker's.
//!
//! [`place`] takes a cluster information base (CIB), which holds the configuration and the current
//! status. It returns where each resource should run, and the transition graph: the actions that
//! get there, with their dependencies. [`Options`] selects the Pacemaker [`Release`] to follow.
//! ringwright's resource manager executes the graph, and `ringwright place` prints it.
//!
//! The crate does no I/O and reads no clock, so every node computes the same result from the same
//! input.
//!
//! Internally, a run has five stages, each with its own module:
//!
//! 1. `state` reads the configuration, and derives the current state from the operation history.
//! 2. `constraint` expands the constraints to locations, colocations and orderings.
//! 3. `assign` scores the nodes, and chooses one for each resource.
//! 4. `action` creates the actions, and `propagation` works out which of them are required and can
//!    run.
//! 5. `graph` and `summary` produce the results.
#![cfg_attr(not(feature = "meta-data"), no_std)]
#![warn(clippy::missing_errors_doc)]
#![expect(
    clippy::many_single_char_names,
    reason = "a comparison names its two sides and their values by letters"
)]
extern crate alloc;

mod action;
mod arena;
mod assign;
pub mod cib;
mod constraint;
mod graph;
mod meta;
mod outcome;
mod overview;
mod placement;
mod propagation;
mod reason;
mod release;
mod rule;
mod sort;
mod state;
mod summary;

/// Runs the examples of the guide as tests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/embedding/placement.md")]
struct Guide;

#[doc(no_inline)]
pub use cib::Cib;
#[doc(hidden)]
pub use constraint::matches_pattern;
pub use constraint::{IneffectiveConstraint, ineffective_constraints};
pub use graph::{Graph, Instructions, Step};
#[doc(hidden)]
pub use meta::{Dates, MetaAttributes, node_priorities};
pub use overview::{NodeOverview, Overview, ResourceKind, ResourceOverview, overview};
pub use placement::{
    Active, Change, Options, Placement, ScoreEntry, UnsupportedFeatures, Verb, active, place,
};
pub use reason::{Cause, Reason};
pub use release::Release;
pub use rule::next_date;
pub use state::Role;
#[doc(hidden)]
pub use state::digest;

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
