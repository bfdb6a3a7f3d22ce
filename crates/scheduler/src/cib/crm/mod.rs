//! Reads and writes configurations in the syntax of crmsh's `crm configure`.
//!
//! [`load`] applies such a text to a [`Cib`](crate::cib::Cib), and [`write()`] formats a `Cib` in
//! that syntax. The command line uses both, so that existing crmsh scripts and guides keep working.

mod alert;
mod change;
mod element;
mod names;
mod normalize;
mod read;
mod relation;
mod rule;
mod words;
mod write;

pub use read::load;
pub use words::{Words, statements};
pub use write::write;
