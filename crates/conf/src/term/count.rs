//! Formats a number together with its noun, in the singular or the plural, for messages.

use std::fmt::Display;

/// Formats a count such as `1 run` or `2 runs`.
pub fn counted<N: Copy + Display + PartialEq + From<u8>>(count: N, what: &str) -> String {
    let plural = if count == N::from(1) { "" } else { "s" };
    format!("{count} {what}{plural}")
}
