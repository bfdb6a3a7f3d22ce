//! The order in which nodes have answered since the last ring.
//!
//! A member that was away hears the others again one by one, and may declare those failed that it doesn't hear yet. If it and such
//! a member can't be on one ring, the one that was there all along stays.

use core::time::Duration;

use ringwright_map::VecMap;

use crate::{Instant, NodeId};

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Arrivals {
    /// The times of each node's first and last JOIN.
    joins: VecMap<NodeId, (Instant, Instant)>,
    /// When each node's host last answered a ping, and the first and the number of pings since then or since its last JOIN.
    hosts: VecMap<NodeId, Instant>,
    unanswered: VecMap<NodeId, (Instant, u32)>,
    /// When a link to each node last came up.
    links: VecMap<NodeId, Instant>,
    /// Since when the JOINs of each node have said that it is deaf.
    deaf: VecMap<NodeId, Instant>,
}

impl Arrivals {
    pub(super) fn on_join(&mut self, node: NodeId, now: Instant) {
        self.joins.entry(node).or_insert((now, now)).1 = now;
        self.unanswered.remove(&node);
    }

    /// Records a ping to a node's host. Returns when the first unanswered one left, and their number.
    pub(super) fn on_ping(&mut self, node: NodeId, now: Instant) -> (Instant, u32) {
        let (first, count) = self.unanswered.entry(node).or_insert((now, 0));
        *count = count.saturating_add(1);
        (*first, *count)
    }

    /// Records that a host has answered such a ping.
    pub(super) fn on_host(&mut self, node: NodeId, now: Instant) {
        if self.unanswered.remove(&node).is_some() {
            self.hosts.insert(node, now);
        }
    }

    pub(super) fn forget_pings(&mut self) {
        self.unanswered.clear();
    }

    /// Returns when a node or its host last answered.
    pub(super) fn last_sign(&self, node: NodeId) -> Option<Instant> {
        self.last(node).max(self.hosts.get(&node).copied())
    }

    pub(super) fn on_link(&mut self, node: NodeId, now: Instant) {
        self.links.insert(node, now);
    }

    /// Records what a node's JOIN says about its hearing.
    pub(super) fn set_deaf(&mut self, node: NodeId, is_deaf: bool, now: Instant) {
        if is_deaf {
            self.deaf.entry(node).or_insert(now);
        } else {
            self.deaf.remove(&node);
        }
    }

    pub(super) fn deaf_since(&self, node: NodeId) -> Option<Instant> {
        self.deaf.get(&node).copied()
    }

    /// Returns when a link to a node came up that has sent no JOIN since.
    pub(super) fn linked(&self, node: NodeId) -> Option<Instant> {
        let linked = self.links.get(&node).copied();
        linked.filter(|_| self.last(node) < linked)
    }

    /// Returns true if `early` answered more than `margin` before `late` did.
    pub(super) fn precedes(&self, early: NodeId, late: NodeId, margin: Duration) -> bool {
        let times = self.joins.get(&early).zip(self.joins.get(&late));
        times.is_some_and(|((early, _), (late, _))| *early + margin < *late)
    }

    /// Returns when a node last answered.
    pub(super) fn last(&self, node: NodeId) -> Option<Instant> {
        self.joins.get(&node).map(|(_, last)| *last)
    }
}
