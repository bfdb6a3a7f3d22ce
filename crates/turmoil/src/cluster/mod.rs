//! todo
mod daemon;
mod executor;
pub(crate) mod loops;
