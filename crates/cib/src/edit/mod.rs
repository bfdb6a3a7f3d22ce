//! Edits to a configuration. These are pure functions that change a cluster information base, or fail without changing it.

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

/// The reason for refusing an edit, or a text of crmsh.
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
