//! Candidates that were left out of a ring: either they are offline, or they and some member do not hear each other.
//!
//! The latter try to join again as soon as the ring is formed. Each attempt briefly interrupts the ring, so the next one is only
//! accepted after a pause, which grows each time, and decided quickly. corosync accepts it immediately and waits for `consensus`.

pub(super) mod clique;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::timing::Timing;
use crate::{Instant, NodeId};

/// A ring needs about half as many rotations to synchronise its services and for its programs to agree. Work is done in the rest.
const ROTATIONS_OF_PEACE: u32 = 32;

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Outsiders {
    /// Time until which a node's attempts to join are ignored.
    nodes: VecMap<NodeId, Instant>,
    /// Time of a node's last JOIN or other message from outside the ring.
    called: VecMap<NodeId, Instant>,
    /// Nodes that were declared failed since the last ring although they had tried to join.
    refused: BTreeSet<NodeId>,
    /// Nodes that were left out of a ring although they called, and have not been on one since.
    left_out: BTreeSet<NodeId>,
    /// Outsiders that were candidates again, in vain, whether or not this node has heard them.
    failed_again: BTreeSet<NodeId>,
    /// Time of a node's last message from outside the ring, even if its attempts to join are ignored.
    last: VecMap<NodeId, Instant>,
    /// When a node began to call without trying to join, or was last reported for it.
    calling: VecMap<NodeId, Instant>,
    /// Number of pauses that a node got in a row, and the end of the last one.
    pauses: VecMap<NodeId, (u32, Instant)>,
}

impl Outsiders {
    /// Records any message from outside the ring.
    pub(super) fn on_message(&mut self, node: NodeId, now: Instant) {
        self.last.insert(node, now);
    }

    /// Records a sign of life that is no attempt to join. Returns true each time that those have gone on for `period`.
    pub(super) fn on_call(&mut self, node: NodeId, now: Instant, period: Duration) -> bool {
        let goes_on = self
            .last
            .insert(node, now)
            .is_some_and(|last| now < last + period);
        let since = self.calling.entry(node).or_insert(now);
        let is_due = goes_on && now >= *since + period;
        if is_due || !goes_on {
            *since = now;
        }
        is_due
    }

    /// Returns when a node was last heard from outside the ring.
    pub(super) fn last(&self, node: NodeId) -> Option<Instant> {
        self.last.get(&node).copied()
    }

    /// Records an attempt to join.
    pub(super) fn on_join(&mut self, node: NodeId, now: Instant) {
        self.called.insert(node, now);
    }

    /// Forgets a node that left gracefully: its next JOIN follows a restart.
    pub(super) fn leave(&mut self, node: NodeId) {
        self.called.remove(&node);
        self.last.remove(&node);
        self.refused.remove(&node);
        self.left_out.remove(&node);
        self.failed_again.remove(&node);
        self.nodes.remove(&node);
        self.pauses.remove(&node);
    }

    /// The nodelist has changed, which may have been the cause.
    pub(super) fn forget(&mut self) {
        self.nodes.clear();
        self.left_out.clear();
        self.failed_again.clear();
        self.pauses.clear();
    }

    /// Records that a candidate was declared failed.
    pub(super) fn on_failed(&mut self, node: NodeId) {
        // A node that has not tried to join before has just started and needn't wait.
        if self.called.contains_key(&node) {
            self.refused.insert(node);
        }
    }

    /// Records that a ring of `members` was formed without `failed`, of `listed` nodes in all, where a `rotation` takes this long
    /// and JOINs are `join` apart. Returns the nodes that failed to join repeatedly, and have to wait.
    pub(super) fn on_ring(
        &mut self,
        now: Instant,
        members: &[NodeId],
        failed: &[NodeId],
        listed: usize,
        (timing, rotation, join): (&Timing, Duration, Duration),
    ) -> Vec<NodeId> {
        self.calling.clear();
        let called = core::mem::take(&mut self.called);
        let refused = core::mem::take(&mut self.refused);
        self.nodes.retain(|node, _| !members.contains(node));
        self.failed_again.retain(|node| !members.contains(node));
        let stubborn = self.failed_again.clone();
        self.failed_again
            .extend(failed.iter().filter(|node| self.nodes.contains_key(node)));
        let Some(suspect_timeout) = timing.suspect_timeout().filter(|_| members.len() > 1) else {
            // A node that is alone has no ring to interrupt.
            self.forget();
            return Vec::new();
        };
        // A lone node repeats its JOIN, or its merge detection, except while it waits for a commit token.
        let pause_max = (join * 4).max(timing.merge * 2);
        let calls = |node: &NodeId| {
            let last = called.get(node).filter(|_| refused.contains(node));
            last.is_some_and(|&last| last + pause_max >= now || stubborn.contains(node))
        };
        self.left_out.retain(|node| !members.contains(node));
        // After a short interruption, the first call may cross with the new ring. The next one succeeds.
        let repeats = |node: &NodeId| calls(node) && self.left_out.contains(node);
        let (rejected, others): (Vec<_>, Vec<_>) = failed.iter().copied().partition(repeats);
        self.left_out
            .extend(failed.iter().filter(|node| calls(node)));
        let shortest = suspect_timeout * 4;
        // The smaller side has less to interrupt, and two rings that both wait long may miss each other.
        let longest = if members.len() * 2 > listed {
            timing.token + timing.consensus
        } else {
            shortest
        };
        let shortest = shortest.max(rotation * ROTATIONS_OF_PEACE);
        for &node in &rejected {
            let until = now + self.next_pause(node, now, shortest, longest);
            self.nodes.insert(node, until);
        }
        for node in others {
            // A pause outlasts an attempt that another member has accepted. Otherwise two members would take turns for ever.
            self.nodes.entry(node).or_insert(now);
        }
        rejected
    }

    /// Returns how long a node has to wait: a busy machine is soon heard again, a broken path may last.
    fn next_pause(
        &mut self,
        node: NodeId,
        now: Instant,
        shortest: Duration,
        longest: Duration,
    ) -> Duration {
        let before = self.pauses.get(&node).copied();
        let in_a_row = match before {
            // The attempt in between may itself have taken two such timeouts.
            Some((count, end)) if now <= end + longest * 3 => count + 1,
            _ => 0,
        };
        let pause = shortest
            .saturating_mul(4_u32.pow(in_a_row.min(8)))
            .min(longest);
        self.pauses.insert(node, (in_a_row, now + pause));
        pause
    }

    /// Returns true if the last ring was formed without this node although it was a candidate.
    pub(super) fn contains(&self, node: NodeId) -> bool {
        self.nodes.contains_key(&node)
    }

    pub(super) fn has_failed_again(&self, node: NodeId) -> bool {
        self.failed_again.contains(&node)
    }

    /// Returns true if this node's attempts to join are still ignored.
    pub(super) fn is_ignored(&self, node: NodeId, now: Instant) -> bool {
        self.nodes.get(&node).is_some_and(|&until| now < until)
    }
}

#[cfg(test)]
mod tests;
