//! Decides where resources run, and which actions are needed: takes a cluster information base (CIB), and returns the placement and the
//! transition graph, like the scheduler of the Pacemaker [`Release`] in [`Options`].
//!
//! Pure and deterministic: no IO, and no clock except `now` in [`Options`].
#![no_std]
#![expect(
    clippy::many_single_char_names,
    reason = "a comparison names its two sides and their values by letters"
)]
extern crate alloc;

mod action;
mod arena;
mod assign;
mod constraint;
mod graph;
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

#[doc(hidden)]
pub use constraint::matches_pattern;
pub use constraint::{IneffectiveConstraint, ineffective_constraints};
pub use graph::{Graph, Instructions, Step};
pub use overview::{NodeOverview, Overview, ResourceKind, ResourceOverview, overview};
pub use placement::{
    Active, Change, Options, Placement, ScoreEntry, UnsupportedFeatures, Verb, active, place,
};
pub use reason::{Cause, Reason};
pub use release::Release;
#[doc(no_inline)]
pub use ringwright_cib::{self as cib, Cib};
pub use rule::next_date;
pub use state::Role;
#[doc(hidden)]
pub use state::digest;

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
