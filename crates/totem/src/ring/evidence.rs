//! What the token's visits prove about the other members.
//!
//! If the token has visited this node twice, every member was alive and on this ring in between.
//! The resource manager renews its leases from that evidence.

use core::time::Duration;

use super::seq::Seq;
use crate::{Instant, RingId};

/// Keeps the [`Visits`] up to date.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Evidence {
    /// The last token visits, on any ring.
    pub(super) visits: Option<Visits>,
    /// A time, and the last message that this node had delivered by then. Once all members have
    /// that message, the time becomes [`Visits::all_received_before`].
    unconfirmed_delivery: Option<(Instant, Seq)>,
}

impl Evidence {
    /// Records a visit of the token. The evidence of another ring is dropped.
    pub(super) fn note_visit(&mut self, now: Instant, ring_id: RingId) {
        let same = self.visits.filter(|last| last.ring_id == ring_id);
        self.visits = Some(Visits {
            ring_id,
            accepted: now,
            previous: same.map(|last| last.accepted),
            all_received_before: same.and_then(|last| last.all_received_before),
        });
        if same.is_none() {
            self.unconfirmed_delivery = None;
        }
    }

    /// Records that all members have the messages up to `safe`, and that this node has delivered
    /// the messages up to `delivered`.
    pub(super) fn note_spread(&mut self, now: Instant, safe: Seq, delivered: Seq) {
        let spread = self
            .unconfirmed_delivery
            .take_if(|(_, last)| !last.follows(safe));
        if let (Some(visits), Some((at, _))) = (&mut self.visits, spread) {
            visits.all_received_before = Some(at);
        }
        self.unconfirmed_delivery.get_or_insert((now, delivered));
    }
}

/// The token's last two visits to this node on one ring.
///
/// Between two visits the token passed through every member, so all of them were still
/// participating at `previous`.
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
    /// All members have the messages that this node delivered before this time; `None` if that
    /// isn't known yet.
    pub all_received_before: Option<Instant>,
}

/// The facts that decide how long a ring may be without its token.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Conditions {
    /// True if the ring uses corosync's timeouts.
    pub is_patient: bool,
    /// True if a member runs corosync.
    pub has_corosync: bool,
    /// How long an answer from any member may take, judging by recent rotations and this process's
    /// own lateness, except a single pause.
    pub delay: Duration,
}
