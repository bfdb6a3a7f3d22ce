//! Collects the signs of why members leave, for [`Ring::left`]. The ring itself needs no reasons.

use alloc::collections::BTreeSet;

use ringwright_map::VecMap;
use ringwright_totem::ring::{self, Configuration, GatherReason};
use ringwright_totem::{LinkHint, NodeId};

use crate::event::{LeaveReason, Ring};

/// The members of the last ring, and what has been heard of them since.
#[derive(Debug, Default)]
pub(super) struct Departures {
    pub(super) members: BTreeSet<NodeId>,
    /// The best reason so far for each member that may have left.
    signs: VecMap<NodeId, LeaveReason>,
    /// The members that the transitional configuration lacks, until the next ring is installed.
    left: BTreeSet<NodeId>,
}

impl Departures {
    pub(super) fn on_hint(&mut self, hint: LinkHint) {
        match hint {
            LinkHint::Restarted(node) => self.note(node, LeaveReason::Restarted),
            LinkHint::ProcessGone(node) | LinkHint::PortUnreachable(node) => {
                self.note(node, LeaveReason::ProcessEnded);
            }
            // The report of a closed port was forged or outdated.
            LinkHint::ProcessUp(node)
                if self.signs.get(&node) == Some(&LeaveReason::ProcessEnded) =>
            {
                self.signs.remove(&node);
            }
            _ => {}
        }
    }

    pub(super) fn on_ring_event(&mut self, event: &ring::Event) {
        match *event {
            ring::Event::Left(node) => self.note(node, LeaveReason::Shutdown),
            ring::Event::Gather(GatherReason::Unplugged) => {
                for node in &self.members {
                    self.signs.entry(*node).or_insert(LeaveReason::OwnLinkDown);
                }
            }
            _ => {}
        }
    }

    fn note(&mut self, node: NodeId, reason: LeaveReason) {
        // A node that has shut down also closes its port, and may start again.
        if self.members.contains(&node) && self.signs.get(&node) != Some(&LeaveReason::Shutdown) {
            self.signs.insert(node, reason);
        }
    }

    pub(super) fn on_transitional(&mut self, configuration: &Configuration) {
        self.left = configuration.left.iter().copied().collect();
    }

    /// Returns the new ring, and forgets the signs.
    pub(super) fn on_regular(&mut self, configuration: &Configuration) -> Ring {
        let next = Self {
            members: configuration.members.iter().copied().collect(),
            ..Self::default()
        };
        let Self { signs, left, .. } = core::mem::replace(self, next);
        let reason = |node| signs.get(&node).copied().unwrap_or(LeaveReason::Silent);
        Ring {
            id: configuration.ring_id,
            members: self.members.clone(),
            joined: configuration.joined.iter().copied().collect(),
            left: left.into_iter().map(|node| (node, reason(node))).collect(),
        }
    }
}
