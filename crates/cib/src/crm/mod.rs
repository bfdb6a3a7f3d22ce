//! Reads and writes configurations in the syntax of `crm configure`.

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
