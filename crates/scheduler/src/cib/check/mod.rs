//! Finds mistakes in a configuration that are valid according to its XML schema, such as order
//! cycles and options without effect.
//!
//! Each mistake is a line of text, for the caller to show to the operator. Of several order cycles,
//! only the first is reported.

mod effect;
mod loops;
mod values;

pub use effect::{missing_notifications, without_effect};
pub use loops::loops;
pub use values::{option_errors, unknown_hosts, unknown_meta, value_errors};
