//! Early failure detection, which starts the membership protocol of a fast ring before the token
//! timeout. It never excludes a node by itself.

use core::time::Duration;

/// The settings of early failure detection: when a fast ring suspects a node, and how long it waits
/// for the node at least. Waits grow on a slow or large ring, and double after each failed attempt.
/// A patient ring only uses `hold_limit`. corosync has no equivalent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Detection {
    /// `detect_refused`: react to [`LinkHint::PortUnreachable`](crate::LinkHint::PortUnreachable).
    /// Default yes.
    pub refused: bool,
    /// `detect_unplugged`: react to [`LinkHint::LinkDown`](crate::LinkHint::LinkDown). Default yes.
    pub unplugged: bool,
    /// `detect_unreachable`: how long a member's host must leave pings unanswered, while another
    /// member's answers them, before the member is suspected. Pings begin when the token is
    /// overdue. A host that has recently stalled gets longer. Default 100 ms. Zero disables it.
    pub unreachable: Duration,
    /// `detect_silence`: the time without a token, beyond its hold time, after which the ring is
    /// declared lost, even if `token` is longer. It is at least 1.5 times the longest recent
    /// rotation. Zero disables it.
    ///
    /// The default is slightly more than half of `token`, so that a process may pause for half of
    /// `token`. That default is capped at the configured `token` without `token_coefficient`, or at
    /// one second if that is more.
    pub silence: Duration,
    /// `detect_suspect_timeout`: how long to wait for suspected nodes instead of `consensus`, at
    /// least three JOIN intervals. Default 200 ms. Zero disables it.
    pub suspect_timeout: Duration,
    /// `detect_pulse`: the longest time for which the token is held on an idle ring, even if `hold`
    /// is longer. A token that is late by a quarter of this time is resent. Default 100 ms. Zero
    /// disables it. A patient ring that has all nodes and no leases holds its token for `hold`.
    pub hold_limit: Duration,
}

impl Detection {
    /// No early detection, as in corosync.
    pub const OFF: Self = Self {
        refused: false,
        unplugged: false,
        unreachable: Duration::ZERO,
        silence: Duration::ZERO,
        suspect_timeout: Duration::ZERO,
        hold_limit: Duration::ZERO,
    };
}
