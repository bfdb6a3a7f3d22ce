//! Reactions to signs that a member's process is gone.

use core::time::Duration;

use super::event::GatherReason;
use super::suspicion::Reason;
use super::{Phase, Ring};
use crate::{Instant, NodeId};

impl Ring {
    /// The node's host refuses datagrams, and the transport has waited `checked` for the node since.
    pub(super) fn on_refused(&mut self, node: NodeId, checked: Duration) {
        let now = self.cx.now;
        let concerns = node != self.cx.me && self.ring_members().contains(&node);
        if !concerns || !self.cx.suspicions.accepts_refusal(node, now) {
            return;
        }
        let since = Instant::ZERO + now.since(Instant::ZERO + checked);
        self.cx.suspicions.add(node, since, Reason::Refused);
        match &mut self.phase {
            Phase::Gather(phase) => phase.on_refused(&mut self.cx, node),
            _ => self.gather(GatherReason::Refused(node)),
        }
    }

    /// A new process of the node has answered.
    pub(super) fn on_restarted(&mut self, node: NodeId) {
        if node != self.cx.me && self.ring_members().contains(&node) && self.cx.fail(node) {
            self.gather(GatherReason::Restarted(node));
        }
    }
}
