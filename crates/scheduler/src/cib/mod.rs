//! Pacemaker's configuration, the cluster information base (CIB): the resources, their constraints,
//! and the current status of the nodes. A [`Cib`] can be parsed from XML or built in Rust, and
//! written as XML again.
//!
//! This crate also defines what the texts in a configuration mean, so that the scheduler
//! (`ringwright-scheduler`), the resource manager and the command line all interpret them alike.
//! [`value`] parses booleans, scores and durations, and [`options`] lists the options with their
//! defaults.

pub mod agent;
#[doc(hidden)]
pub mod check;
#[cfg(feature = "edit")]
#[doc(hidden)]
pub mod crm;
#[cfg(feature = "edit")]
#[doc(hidden)]
pub mod edit;
mod model;
#[cfg(feature = "meta-data")]
#[doc(hidden)]
pub mod near;
pub mod options;
#[doc(hidden)]
pub mod primitive;
#[doc(hidden)]
pub mod score;
pub mod value;
mod xml;

pub use model::*;
pub use score::{INFINITY, Score};
pub use xml::{Attrs, Diagnostic, Element, Place, Severity, Text, shared_text};
