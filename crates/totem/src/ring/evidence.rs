//! What the ring has observed, for layers that set deadlines of their own.

use core::time::Duration;

use crate::{Instant, RingId};

/// The token's last two visits to this node on one ring.
///
/// Between two visits the token passed through every member, so all of them were still participating at `previous`.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Visits {
    /// The ring, installed or in recovery.
    pub ring_id: RingId,
    /// When the last token was accepted.
    pub accepted: Instant,
    /// When the token before that was accepted; `None` at the first visit.
    pub previous: Option<Instant>,
    /// All members have the messages that this node delivered before this time; `None` if that isn't known yet.
    pub spread: Option<Instant>,
}

/// What decides how long a ring may be without its token.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Conditions {
    /// True if corosync's times apply.
    pub is_patient: bool,
    /// True if a member runs corosync.
    pub has_corosync: bool,
    /// How long an answer from any member may take, judging by recent rotations and this process's own lateness, except a single pause.
    pub delay: Duration,
}
