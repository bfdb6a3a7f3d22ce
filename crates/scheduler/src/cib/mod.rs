//! Pacemaker's configuration, the cluster information base (CIB): the resources, their constraints,
//! and the current status of the nodes. A [`Cib`] can be parsed from XML or built in Rust, and
//! written as XML again.
//!
//! This module also defines what the texts in a configuration mean, so that the scheduler, the
//! resource manager and the command line all interpret them alike.
//! [`value`] parses booleans, scores and durations, and [`options`] lists the options with their
//! defaults.
//!
//! # Modules
//!
//! ```text
//! {xml, score} ← value ← model ← {options, primitive} ← check       agent ← edit ← crm
//! ```
//!
//! * `xml`: a pull reader with positions that interns strings. `model`: read, upgraded, built and
//!   written. The status section, the bulk of a large file, is read without building elements.
//! * `value`: booleans, scores and durations. pcs accepts fewer spellings than Pacemaker, so the
//!   parsers take a `Strictness`. Shell agents accept yet other words for "true"; the daemon has
//!   that list for its built-in address agent.
//! * `options`: one row for each option, with its kind and default. Read an option with
//!   `Cib::setting`.
//! * `edit`: what each pcs command changes, as pure functions. `crm`: crmsh's text, in both
//!   directions.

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
