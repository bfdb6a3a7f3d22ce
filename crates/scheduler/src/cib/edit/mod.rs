//! The edits that `ringwright`'s commands make to a configuration, with the same syntax and
//! generated ids as pcs.
//!
//! Each edit is a function that changes a [`Cib`](crate::cib::Cib) in memory and does no I/O. Some
//! edits fail after they have made part of their change, so the caller must discard the
//! configuration after an error.

pub mod alert;
pub mod colocation;
pub mod constraint;
pub mod create;
mod date;
pub mod defaults;
pub mod fencing;
pub mod find;
pub mod group;
mod ids;
pub mod location;
pub mod meta;
pub mod node;
pub mod operation;
pub mod order;
pub mod pairs;
pub mod property;
pub mod resource;
mod rule;
pub mod section;
mod set;
pub mod tag;
#[cfg(test)]
mod tests;
pub mod ticket;
pub mod value;

/// The reason why an edit or a crmsh text was rejected, as a message for the user.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct EditError(String);

impl EditError {
    pub fn new(reason: impl std::fmt::Display) -> Self {
        Self(reason.to_string())
    }
}

/// The result of an edit, or the reason why it was refused.
pub type EditResult<T = ()> = Result<T, EditError>;

fn refuse<T>(reason: impl std::fmt::Display) -> EditResult<T> {
    Err(EditError::new(reason))
}
