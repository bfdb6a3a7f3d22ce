//! The signature of a checker, and the [`Violation`] that it returns. The checkers themselves are
//! in [`check`](crate::check), which re-exports both.

use std::fmt;

use ringwright_totem::Instant;

use crate::history::History;
use crate::settings::Settings;

/// A property that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The name of the property, such as `agreed_order`.
    pub property: &'static str,
    /// The time of the violation.
    pub at: Instant,
    /// A description of the violation.
    pub details: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}: {}", self.property, self.at, self.details)
    }
}

/// Checks a history and returns the first violation.
pub type Checker = fn(&History, &Settings) -> Result<(), Violation>;
