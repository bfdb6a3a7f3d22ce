//! The description of a cause of splits, whichever source has shown it.

use std::fmt;

use ringwright_sims::Implementation;

/// A cause. Two are equal if they have the same letter.
#[derive(Debug)]
pub(crate) struct Cause {
    /// As in the measurements on real corosync.
    pub(crate) letter: char,
    pub(crate) title: &'static str,
    /// The steps from this cause to a split. The argument is true if the daemons use knet.
    pub(crate) mechanism: fn(bool) -> &'static str,
    /// The signs that tell it from other causes under this implementation, with knet or without. Source: the same measurements.
    pub(crate) signs: fn(Implementation, bool) -> &'static [&'static str],
    pub(crate) advice: Advice,
    /// The number of public reports of clusters on knet with this cause.
    pub(crate) reports: u8,
    /// One of its schedules takes as long as this many others.
    pub(crate) cost: u64,
    /// It only occurs with certain files, so a schedule that shows it is evidence.
    pub(crate) is_in_files: bool,
}

/// The short answer, for a terminal of 80 columns. `{}` stands for the node.
#[derive(Debug)]
pub(crate) struct Advice {
    pub(crate) cause: &'static str,
    pub(crate) check: &'static str,
    pub(crate) remedy: &'static str,
}

impl Cause {
    /// The values that most causes have for the last three fields.
    pub(crate) const USUAL: Self = Self {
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
