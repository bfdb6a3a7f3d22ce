//! Pacemaker's configuration, the cluster information base: a [`Cib`] is read from XML, built, checked and written again.
//!
//! Everything that gives meaning to a configuration's text is here, so that the scheduler, the resource manager and all commands agree:
//! [`value`] parses booleans, scores and durations, and [`options`] has the table of options.
#![cfg_attr(not(feature = "meta-data"), no_std)]

extern crate alloc;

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

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
