//! The verdict of evidence on a cause.

use super::fact::Mark;
use crate::cause::Cause;

/// The result for a cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    /// The evidence matches the cause.
    Supported,
    /// The evidence contradicts the cause.
    RuledOut,
    /// The evidence neither supports nor rules out the cause.
    Silent,
}

/// A sentence, and the time of the observation.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Reason {
    pub(crate) at: Option<Mark>,
    pub(crate) text: String,
}

/// The result of the evidence for a cause.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Verdict {
    pub(crate) cause: &'static Cause,
    pub(crate) finding: Finding,
    pub(crate) reasons: Vec<Reason>,
}
