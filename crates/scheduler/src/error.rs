//! The reasons for which the scheduler decides nothing.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// The error for a configuration that uses features which this scheduler doesn't support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not supported: {}", features.join(", "))]
pub struct UnsupportedFeatures {
    /// The names of these features.
    pub features: Vec<String>,
}

/// The error for orderings that keep undoing each other's effects, so that it never settles whether
/// their actions are required or can run.
///
/// A mere cycle of orderings is no such contradiction: see [`Graph::cycle`](crate::Graph::cycle).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("these orderings contradict each other: {}", list(orderings))]
pub struct ContradictoryOrderings {
    /// The keys of the first and the second action of each ordering, such as `web_stop_0`.
    pub orderings: Vec<(String, String)>,
}

fn list(orderings: &[(String, String)]) -> String {
    let pairs = orderings
        .iter()
        .map(|(first, then)| format!("{first} then {then}"));
    pairs.collect::<Vec<_>>().join(", ")
}

/// The error of [`place`](crate::place).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlaceError {
    /// The configuration uses unsupported features.
    #[error(transparent)]
    Unsupported(#[from] UnsupportedFeatures),
    /// Orderings contradict each other.
    #[error(transparent)]
    Contradiction(#[from] ContradictoryOrderings),
}
