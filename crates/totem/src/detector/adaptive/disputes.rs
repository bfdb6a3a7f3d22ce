//! The members' accusations since the last ring. `accusations.rs` draws the conclusions.

use alloc::collections::BTreeSet;

use ringwright_map::VecMap;

use crate::timing::mode::HEARS_FEW;
use crate::wire::Join;
use crate::{Instant, NodeId};

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Disputes {
    /// For each accuser, the members that its last JOIN declared failed, and since when its JOINs have.
    open: VecMap<NodeId, VecMap<NodeId, Instant>>,
    /// When each accuser last said that it hears few members.
    heard_few: VecMap<NodeId, Instant>,
    /// When each node first fell under suspicion, even if that was taken back.
    blamed: VecMap<NodeId, Instant>,
    /// The first member that declared each one failed, without breaking away in the same JOIN.
    first_accusers: VecMap<NodeId, NodeId>,
    /// Members that have left or restarted, or have done without this node and half of the members.
    broken_away: BTreeSet<NodeId>,
}

impl Disputes {
    /// Records whom a member wants to do without.
    pub(super) fn on_join(&mut self, join: &Join, me: NodeId, members: &[NodeId], now: Instant) {
        let from = join.system_from;
        let failed = join.failed_list.iter().copied();
        let accused = failed.filter(|node| members.binary_search(node).is_ok());
        self.set_accused(from, accused.clone(), now);
        if join.header.encapsulated & HEARS_FEW != 0 {
            self.heard_few.insert(from, now);
        }
        let is_kept =
            |node: &&NodeId| join.proc_list.contains(node) && !join.failed_list.contains(node);
        let keeps_few = || members.iter().filter(is_kept).count() * 2 <= members.len();
        if join.is_leave() || !is_kept(&&me) && keeps_few() {
            return self.break_away(from);
        }
        for node in accused {
            self.first_accusers.entry(node).or_insert(from);
        }
    }

    /// Records the members that a JOIN declares failed. Its sender has taken all other accusations back.
    fn set_accused(&mut self, from: NodeId, failed: impl Iterator<Item = NodeId>, now: Instant) {
        let before = self.open.remove(&from).unwrap_or_default();
        let since = |node| (node, before.get(&node).copied().unwrap_or(now));
        let accused: VecMap<_, _> = failed.map(since).collect();
        if !accused.is_empty() {
            self.open.insert(from, accused);
        }
    }

    /// These nodes are reinstated, so both sides of their disputes get their time again.
    pub(super) fn acquit(&mut self, nodes: &BTreeSet<NodeId>) {
        self.open.retain(|accuser, accused| {
            accused.retain(|node, _| !nodes.contains(node));
            !nodes.contains(accuser)
        });
    }

    /// Returns since when `accuser` has declared `node` failed, if it still does.
    pub(super) fn since(&self, accuser: NodeId, node: NodeId) -> Option<Instant> {
        self.open.get(&accuser)?.get(&node).copied()
    }

    pub(super) fn heard_few(&self, accuser: NodeId) -> Option<Instant> {
        self.heard_few.get(&accuser).copied()
    }

    pub(super) fn accusers(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        let open = self.open.iter();
        open.filter_map(move |(accuser, accused)| accused.contains_key(&node).then_some(*accuser))
    }

    /// Returns true if either declares the other failed.
    pub(super) fn are_at_odds(&self, one: NodeId, other: NodeId) -> bool {
        self.since(one, other).or(self.since(other, one)).is_some()
    }

    pub(super) fn break_away(&mut self, node: NodeId) {
        self.broken_away.insert(node);
    }

    pub(super) fn has_broken_away(&self, node: NodeId) -> bool {
        self.broken_away.contains(&node)
    }

    /// Returns true if the first accuser of a node has broken away.
    pub(super) fn is_blamed_from_outside(&self, node: NodeId) -> bool {
        self.first_accusers
            .get(&node)
            .is_some_and(|by| self.has_broken_away(*by))
    }

    pub(super) fn blame(&mut self, node: NodeId, now: Instant) {
        self.blamed.entry(node).or_insert(now);
    }

    pub(super) fn is_blamed(&self, node: NodeId) -> bool {
        self.blamed.contains_key(&node)
    }

    /// Returns the one that was blamed earlier, or else `one`.
    pub(super) fn blamed_first(&self, one: NodeId, other: NodeId) -> NodeId {
        let is_earlier = |at| self.blamed.get(&one).is_none_or(|own| at < own);
        if self.blamed.get(&other).is_some_and(is_earlier) {
            other
        } else {
            one
        }
    }
}
