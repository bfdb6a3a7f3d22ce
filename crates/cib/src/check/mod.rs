//! Finds mistakes in a configuration that its schema allows. Each is described in one line.

mod loops;
mod values;

pub use loops::loops;
pub use values::{option_errors, unknown_hosts, unknown_meta, value_errors};
