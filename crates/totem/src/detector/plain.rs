//! Totem's own failure detection, as corosync has it: a token timeout, and a consensus timeout. Simulations use it to stand in for
//! corosync.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::{LinkHint, Rules, Verdict, View};
use crate::event::{GatherReason, PhaseName};
use crate::timers::Timer;
use crate::wire::Join;
use crate::{Instant, NodeId};

/// Applies the rules to one observation.
pub(super) struct Plain<'a, 'b> {
    /// The nodes whose JOIN has matched this node's lists.
    pub(super) consensus: &'a mut BTreeSet<NodeId>,
    pub(super) view: &'a mut View<'b>,
}

impl Rules for Plain<'_, '_> {
    fn on_hint(
        &mut self,
        hint: LinkHint,
        _: PhaseName,
        members: &[NodeId],
    ) -> Option<GatherReason> {
        let LinkHint::Restarted(node) = hint else {
            return None;
        };
        let is_news = node != self.view.me && members.contains(&node) && self.exclude(node);
        is_news.then_some(GatherReason::Restarted(node))
    }

    fn on_timer(&mut self, timer: Timer, phase: PhaseName, _: &[NodeId]) -> Option<GatherReason> {
        if (timer, phase) != (Timer::Consensus, PhaseName::Gather) {
            return None;
        }
        if self.has_consensus() {
            // The representative gets another token timeout.
            self.on_gather();
            self.view.start(Timer::TokenLoss, self.view.timing.token);
            return None;
        }
        self.view.verdicts.push(Verdict::ConsensusTimeout);
        let candidates: Vec<_> = self.view.lists.candidates().collect();
        for node in candidates {
            if !self.consensus.contains(&node) {
                self.exclude(node);
            }
        }
        Some(GatherReason::ConsensusTimeout)
    }

    fn on_failed_list(&mut self, join: &Join, _: Instant) -> bool {
        if join.failed_list.contains(&self.view.me) {
            self.exclude(join.system_from);
            return true;
        }
        let mut news = false;
        if self.view.is_member(join.system_from) {
            for &node in &join.failed_list {
                news |= self.exclude(node);
            }
        }
        news
    }

    fn exclude(&mut self, node: NodeId) -> bool {
        self.view.lists.add_failed(node)
    }

    fn on_gather(&mut self) {
        *self.consensus = BTreeSet::from([self.view.me]);
    }

    fn on_agreement(&mut self, join: &Join) -> bool {
        !join.is_leave() && self.consensus.insert(join.system_from)
    }

    fn has_consensus(&self) -> bool {
        self.view
            .lists
            .candidates()
            .all(|node| self.consensus.contains(&node))
    }

    fn token_timeout(&self) -> Duration {
        self.view.timing.token
    }
}
