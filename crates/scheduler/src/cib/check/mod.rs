//! Finds mistakes in a configuration that are valid according to its XML schema, such as order
//! cycles and options without effect.
//!
//! Each function returns one line of text per mistake, for the caller to show to the operator.

mod effect;
mod loops;
mod values;

pub use effect::{missing_notifications, without_effect};
pub use loops::loops;
pub use values::{option_errors, unknown_hosts, unknown_meta, value_errors};
