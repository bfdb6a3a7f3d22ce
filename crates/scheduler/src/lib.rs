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
//! # Stages
//!
//! The body of [`place`], in `placement.rs`, calls the stages in order. Each stage reads the
//! results of the earlier stages, keeps its scratch state to itself, and returns its own result.
//!
//! | | Module | Result | Contents |
//! |---|---|---|---|
//! | 1 | `state` | `State` | nodes and resources, and their status according to the histories |
//! | 2 | `constraint` | `Constraints` | locations, tickets, colocations and orders |
//! | 3 | `assign` | `Assignment` | the scores, and a node for each resource |
//! | 4 | `action`, `propagation` | `Actions` | what is required, and what can run |
//! | 5 | `summary`, `graph` | [`Placement`] | the changes and the transition graph |
//!
//! Where Pacemaker's decisions depend on a later stage correcting an earlier result, that result is
//! passed as `&mut`, and the stage says why. Remote nodes and bundles, which ringwright's resource
//! manager refuses, have modules called `remote` and `bundle` within the stages.
//!
//! **To find out why a resource goes where it goes,** run `ringwright place --why` or read
//! [`Placement::reasons`]. The table at the top of `assign/mod.rs` names the function behind each
//! [`Cause`].
//!
//! **To add a kind of constraint,** expand it in `constraint::expand` into the locations,
//! colocations and orders that it means; the later stages then need no change. A new source of
//! scores gets a [`Cause`], and a new meta attribute is listed in `cib/options.rs`.
#![cfg_attr(not(feature = "meta-data"), no_std)]
#![warn(clippy::missing_errors_doc)]
extern crate alloc;

mod action;
mod arena;
mod assign;
pub mod cib;
mod constraint;
mod error;
mod graph;
mod ineffective;
mod meta;
mod options;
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
#[cfg(test)]
mod tests;

/// Runs the examples of the guide as tests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/embedding/placement.md")]
struct Guide;

#[doc(no_inline)]
pub use cib::Cib;
#[doc(hidden)]
pub use constraint::pattern::matches_pattern;
pub use error::{ContradictoryOrderings, PlaceError, UnsupportedFeatures};
pub use graph::{Graph, Instructions, Step};
pub use ineffective::{IneffectiveConstraint, ineffective_constraints};
#[doc(hidden)]
pub use meta::{Dates, MetaAttributes, node_priorities};
pub use options::Options;
pub use overview::{Active, NodeOverview, Overview, ResourceOverview, active, overview};
pub use placement::{Placement, place};
pub use reason::{Cause, Reason, ScoreEntry};
pub use release::Release;
pub use rule::next_date;
#[doc(hidden)]
pub use state::digest;
pub use state::{ResourceKind, Role};
pub use summary::{Change, Verb};

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
