//! The static description of a cause of cluster splits.
//!
//! The files in `causes::splits` define one [`Cause`] each. Both the simulations and the analysis
//! of captures refer to these descriptions, so that their results can be combined.

use std::fmt;

use ringwright_step::Implementation;

/// A cause of cluster splits. Two causes are equal if they have the same letter.
#[derive(Debug)]
pub(crate) struct Cause {
    /// The letter that identifies the cause, both in the output and in our measurements of real
    /// corosync.
    pub(crate) letter: char,
    /// A short name for headings.
    pub(crate) title: &'static str,
    /// Returns a text that explains how this cause leads to a split. The argument is true if the
    /// daemons use knet.
    pub(crate) mechanism: fn(bool) -> &'static str,
    /// Returns the measured symptoms that distinguish this cause from others, for an implementation
    /// with knet (true) or without.
    pub(crate) signs: fn(Implementation, bool) -> &'static [&'static str],
    /// The texts of the short answer.
    pub(crate) advice: Advice,
    /// The number of public reports of clusters on knet with this cause.
    pub(crate) reports: u8,
    /// The relative cost of simulating one schedule of this cause; 1 for most causes.
    pub(crate) cost: u64,
    /// True if the cause only occurs with certain configuration files. A simulation that reproduces
    /// it is then evidence in itself.
    pub(crate) is_in_files: bool,
}

/// The texts of the short answer, each for a line of 80 columns. `{}` is replaced by the node's
/// name.
#[derive(Debug)]
pub(crate) struct Advice {
    /// What is wrong.
    pub(crate) cause: &'static str,
    /// A shell command that confirms it.
    pub(crate) check: &'static str,
    /// What to do about it.
    pub(crate) remedy: &'static str,
}

impl Cause {
    /// Defaults for `reports`, `cost` and `is_in_files`, for use as `..Cause::DEFAULTS`. The other
    /// fields are placeholders.
    pub(crate) const DEFAULTS: Self = Self {
        letter: '?',
        title: "",
        mechanism: |_| "",
        signs: |_, _| &[],
        advice: Advice {
            cause: "",
            check: "",
            remedy: "",
        },
        reports: 0,
        cost: 1,
        is_in_files: false,
    };
}

impl PartialEq for Cause {
    fn eq(&self, other: &Self) -> bool {
        self.letter == other.letter
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.letter, self.title)
    }
}
