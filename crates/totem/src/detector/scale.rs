//! How intervals and deadlines grow with the number of nodes.

use core::time::Duration;

use crate::timing::Timing;

/// A JOIN is repeated at least this often within `consensus`.
const REPEATS_MIN: u32 = 16;

/// The size of a ring, and the load on this node's processor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scale {
    size: u32,
    /// How late this process usually runs, if the ring is large. There the nodes' own datagrams may be the cause.
    overload: Duration,
    join: Duration,
    consensus: Duration,
}

impl Scale {
    pub(super) fn new(timing: &Timing, candidates: usize, lateness: Duration) -> Self {
        let steps = candidates.div_ceil(timing.candidates_per_step);
        let size = u32::try_from(steps.max(1)).unwrap_or(1);
        Self {
            size,
            overload: if size > 1 { lateness } else { Duration::ZERO },
            join: timing.join,
            consensus: timing.consensus,
        }
    }

    /// Returns 1 for a small ring, and one more with each step.
    pub(crate) fn size(self) -> u32 {
        self.size
    }

    pub(crate) fn is_large(self) -> bool {
        self.size > 1
    }

    /// Returns the least time between two JOINs that overload allows.
    pub(super) fn overloaded_join(self) -> Duration {
        self.overload * 2
    }

    /// Returns how long overload may hold up the token, which waits for a processor at many of its hops.
    pub(super) fn overloaded_rotation(self) -> Duration {
        self.overload * self.size * 2
    }

    /// Returns the time after which a JOIN is repeated.
    pub(crate) fn join_interval(self) -> Duration {
        let spaced = (self.join * self.size).max(self.overloaded_join());
        spaced.min(self.consensus / REPEATS_MIN).max(self.join)
    }
}
