//! The fencing state that is local to this member and isn't replicated: its own fencings in
//! progress, timers, and notes for `status`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use super::{ActiveFencing, FenceState, FencingNotes, NotFencedReason};
use crate::shared::SharedState;
use crate::sync::context::Context;
use crate::sync::message::InFlight;
use crate::{Instant, NodeId};

/// This member's local state for fencing.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Fencings {
    /// The fencings that this member carries out, by target.
    pub(crate) own: BTreeMap<NodeId, ActiveFencing>,
    /// How long corosync takes to declare a node lost. A node that is back within this time isn't
    /// fenced.
    pub(crate) corosync_detection_time: Duration,
    /// Since when each node has been off the ring.
    pub(crate) lost_since: BTreeMap<NodeId, Instant>,
    /// The history and the warnings that `status` shows.
    pub(crate) notes: FencingNotes,
    /// Time of the next attempt to fence nodes that couldn't be fenced.
    pub(crate) retry_at: Option<Instant>,
    /// The nodes that the scheduler wanted to fence in the last plan, but that the final check
    /// refused, with the reason.
    pub(crate) spared: BTreeMap<NodeId, NotFencedReason>,
}

impl Fencings {
    pub(crate) fn new(late: Duration) -> Self {
        Self {
            corosync_detection_time: late,
            ..Self::default()
        }
    }

    /// Updates when the targets of fencings were last heard from outside the ring.
    pub(crate) fn note_last_heard(&mut self, last: impl Fn(NodeId) -> Option<Instant>) {
        for (target, fence) in &mut self.own {
            fence.last_heard = last(*target);
        }
    }

    /// Notes since when nodes have been off the ring, as the ring changes from the nodes `before`
    /// to `members`.
    pub(crate) fn note_lost(&mut self, now: Instant, before: Vec<NodeId>, members: &[NodeId]) {
        for node in before {
            self.lost_since.entry(node).or_insert(now);
        }
        self.lost_since.retain(|node, _| !members.contains(node));
    }

    /// Nodes that should be fenced but aren't, with the reason.
    pub(crate) fn unfenced(
        &self,
        cx: &Context,
        shared: &SharedState,
    ) -> impl Iterator<Item = (NodeId, String)> {
        let failed = shared.unfenced.iter();
        let tried_again = failed
            .filter(|(node, _)| !self.spared.contains_key(node) && !cx.is_online(**node))
            .map(|(node, failed)| (*node, format!("{}; retrying", failed.why)));
        let not_tried = self.spared.iter().map(|(node, reason)| {
            let failed = shared
                .unfenced
                .get(node)
                .filter(|_| *reason == NotFencedReason::RetryPending);
            let why = failed.map_or_else(|| reason.to_string(), |failed| failed.why.clone());
            (*node, why)
        });
        let failing = self.notes.failures.iter();
        let failing = failing
            .filter(|(node, _)| {
                !self.spared.contains_key(node) && !shared.unfenced.contains_key(node)
            })
            .map(|(node, why)| (*node, format!("{why}; retrying")));
        not_tried.chain(tried_again).chain(failing)
    }

    /// Returns when a fencing needs attention next.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let times = self.own.values().filter_map(|fence| match fence.state {
            FenceState::Waiting(until)
            | FenceState::Asking(_, until)
            | FenceState::AwaitingDeparture(until) => Some(until),
            // These states need no timer, because they are checked at each visit of the token.
            FenceState::AwaitingToken(_) | FenceState::Resetting(_) | FenceState::Over { .. } => {
                None
            }
        });
        times.min()
    }

    /// Ids of this node's fencings in progress.
    pub(crate) fn in_flight(&self) -> impl Iterator<Item = (u64, InFlight)> {
        self.own.values().map(|fence| (fence.id.0, None))
    }

    /// Forgets a fencing of this node whose result the members have received.
    pub(crate) fn forget(&mut self, attempt: u64) {
        self.own.retain(|_, fence| fence.id.0 != attempt);
    }
}
