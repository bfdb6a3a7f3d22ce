//! Finds mistakes in a configuration that its schema allows. Each is described in one line.

mod effect;
mod loops;
mod values;

pub use effect::{missing_notifications, without_effect};
pub use loops::loops;
pub use values::{option_errors, unknown_hosts, unknown_meta, value_errors};
