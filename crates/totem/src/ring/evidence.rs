//! What the ring has observed, for layers that set deadlines of their own.

use core::time::Duration;

use super::seq::Seq;
use crate::{Instant, RingId};

/// Keeps the [`Visits`] up to date.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Evidence {
    /// The last token visits, on any ring.
    pub(super) visits: Option<Visits>,
    /// A time, and the last message of the installed ring delivered by then; see [`Visits::spread`].
    spreading: Option<(Instant, Seq)>,
}

impl Evidence {
    pub(super) fn note_visit(&mut self, now: Instant, ring_id: RingId) {
        let same = self.visits.filter(|last| last.ring_id == ring_id);
        self.visits = Some(Visits {
            ring_id,
            accepted: now,
            previous: same.map(|last| last.accepted),
            spread: same.and_then(|last| last.spread),
        });
        if same.is_none() {
            self.spreading = None;
        }
    }

    /// Records that all members have the messages up to `safe`, and that this node has `delivered` those up to another.
    pub(super) fn note_spread(&mut self, now: Instant, safe: Seq, delivered: Seq) {
        let spread = self.spreading.take_if(|(_, last)| !last.follows(safe));
        if let (Some(visits), Some((at, _))) = (&mut self.visits, spread) {
            visits.spread = Some(at);
        }
        self.spreading.get_or_insert((now, delivered));
    }
}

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
