//! Early failure detection, which starts the membership protocol of a fast ring before the token timeout. It never excludes a node by
//! itself.

use core::time::Duration;

/// Early detection settings: when a fast ring suspects nodes, and the shortest waits for them. Waits grow on a slow or large ring, and
/// double after each failed attempt. A patient ring only uses `pulse`. corosync has no equivalent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Detection {
    /// `detect_refused`: react to [`LinkHint::PortUnreachable`](crate::LinkHint::PortUnreachable). Default yes.
    pub refused: bool,
    /// `detect_unplugged`: react to [`LinkHint::LinkDown`](crate::LinkHint::LinkDown). Default yes.
    pub unplugged: bool,
    /// `detect_unreachable`: how long a member's host must leave pings unanswered, while another member's answers them, before the
    /// member is suspected. Pings begin when the token is overdue. A host that has recently stalled gets longer. Default 100 ms. Zero disables it.
    pub unreachable: Duration,
    /// `detect_silence`: time without a token, beyond its rest, after which the ring is declared lost, even if `token` is longer.
    /// At least 1.5 times the longest recent rotation. Default: slightly more than half of `token`, so that a process may pause
    /// for half of it, but at most the configured `token` without `token_coefficient`, or one second if that is more. Zero
    /// disables it.
    pub silence: Duration,
    /// `detect_suspect_timeout`: how long to wait for suspected nodes instead of `consensus`, at least three JOIN intervals.
    /// Default 200 ms. Zero disables it.
    pub suspect_timeout: Duration,
    /// `detect_pulse`: maximum rest of the token on an idle ring, even if `hold` is longer. A token late by a quarter of this is
    /// resent. Default 100 ms. Zero disables it.
    pub pulse: Duration,
}

impl Detection {
    /// No early detection, as in corosync.
    pub const OFF: Self = Self {
        refused: false,
        unplugged: false,
        unreachable: Duration::ZERO,
        silence: Duration::ZERO,
        suspect_timeout: Duration::ZERO,
        pulse: Duration::ZERO,
    };
}
