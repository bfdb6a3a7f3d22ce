//! The types for the result of evaluating a capture or a journal: for each cause, a finding and its
//! reasons.
//!
//! The module `judge` creates them, and `show` prints them.

use super::fact::Position;
use crate::cause::Cause;

/// What the evidence says about a cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    /// The evidence matches the cause.
    Supported,
    /// The evidence contradicts the cause.
    RuledOut,
    /// The evidence neither supports nor rules out the cause.
    Silent,
}

/// A reason for a finding.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Reason {
    /// When the underlying fact was observed; `None` if the reason is that something wasn't
    /// observed.
    pub(crate) at: Option<Position>,
    /// The reason as a sentence for the user.
    pub(crate) text: String,
}

/// The finding for one cause, with its reasons.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Verdict {
    /// The cause.
    pub(crate) cause: &'static Cause,
    /// What the evidence says about it.
    pub(crate) finding: Finding,
    /// The reasons for that finding.
    pub(crate) reasons: Vec<Reason>,
}
