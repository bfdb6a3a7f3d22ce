//! The scheduler's inputs other than the cluster information base (CIB).

use crate::cib::Cib;
use crate::cib::value::leading_integer;
use crate::release::Release;

/// The scheduler's inputs other than the cluster information base (CIB).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The Pacemaker release whose behaviour to reproduce. By default it is detected from the CIB;
    /// see [`Release::detect`].
    pub release: Option<Release>,
    /// The time at which rules and timeouts are evaluated, in seconds since the Unix epoch. It
    /// overrides the CIB's `execution-date`.
    pub now: Option<i64>,
    /// The time to use if neither `now` nor the CIB's `execution-date` is set, in seconds since the
    /// Unix epoch. Default: 0.
    pub clock: i64,
    /// Whether to fill in [`Placement::scores`](crate::Placement::scores) and
    /// [`Placement::reasons`](crate::Placement::reasons). Default: `false`.
    pub scores: bool,
    /// Whether to fill in each step's [`Instructions`](crate::Instructions), which are needed to
    /// run its agent. Default: `false`.
    pub instructions: bool,
}

impl Options {
    /// Returns the time for which the scheduler decides, in seconds since the Unix epoch: `now`,
    /// else the CIB's `execution-date`, else `clock`.
    pub fn time(&self, cib: &Cib) -> i64 {
        self.now
            .or_else(|| cib.attrs.get("execution-date").map(leading_integer))
            .unwrap_or(self.clock)
    }

    /// Returns the Pacemaker release whose behaviour is reproduced: the field `release`, or else
    /// the release that is detected from the CIB.
    pub fn release(&self, cib: &Cib) -> Release {
        self.release.unwrap_or_else(|| Release::detect(cib))
    }
}
