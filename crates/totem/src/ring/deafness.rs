//! A node that receives nothing keeps out of the others' way.
//!
//! To them it looks healthy: it is heard, and its lists are theirs. It would swallow one commit token after the other, and repeat
//! accusations that it can't take back. Once alone, it would start one merge after the other. Only the node itself can tell, so it
//! says so in its JOINs, and stops announcing its ring.

use bytes::Bytes;

use super::context::Context;
use super::mode::DEAF;
use super::{Event, Output, Target};
use crate::NodeId;
use crate::wire::{Header, HoldCancel, Join};

impl Context {
    /// Sends a frame to all other nodes that makes other rings merge with this one. A lone node that has received nothing for
    /// `token` sends a hold cancel instead, which disturbs no ring. Another such node that hears it announces itself again.
    pub(super) fn publish(&mut self, mut bytes: Bytes) {
        let is_alone = self.lists.proc().len() == 1 && self.nodes.len() > 1;
        if is_alone && !self.is_corosync() && self.now >= self.last_received + self.timing.token {
            let call = HoldCancel {
                header: Header::new(self.me),
                ring_id: self.ring_id,
                motion: None,
            };
            bytes = call.encode();
        }
        self.output(Output::Transmit {
            to: Target::All,
            bytes,
        });
    }

    /// Handles a hold cancel of another ring. An outsider that keeps sending them doesn't hear this ring's announcements.
    pub(super) fn on_foreign_call(&mut self, from: NodeId) {
        let is_outsider = self.is_listed(from) && !self.lists.is_proc(from) && !self.is_corosync();
        if is_outsider && self.outsiders.on_call(from, self.now, self.timing.token) {
            self.event(Event::Apart(from));
        }
    }

    /// Returns true if this node waits for others, and has received nothing for as long as their answers take.
    pub(super) fn is_deaf(&self) -> bool {
        !self.is_corosync()
            && self.now >= self.last_received + self.usual_answer()
            && self.lists.candidates().nth(1).is_some()
    }

    /// Returns true if JOINs come from less than half of the members. Nodes behind one broken uplink still hear each other.
    pub(super) fn hears_few(&self) -> bool {
        let members = &self.installed.members;
        let is_heard = |node: &&NodeId| {
            **node == self.me
                || self
                    .arrivals
                    .last(**node)
                    .is_some_and(|at| self.is_recent(at))
        };
        !self.is_corosync() && members.iter().filter(is_heard).count() * 2 < members.len()
    }

    /// Tells the others that this node hears again. In a large ring its next JOIN would come after their time for a silent node.
    pub(super) fn retract_deafness(&mut self) {
        if self.said_deaf && self.is_large() && !self.is_deaf() {
            self.said_deaf = false;
            self.send_join_spaced();
        }
    }

    /// Returns true if another node says in this JOIN that it is deaf.
    pub(super) fn is_from_deaf(&self, join: &Join) -> bool {
        join.header.encapsulated & DEAF != 0
            && join.system_from != self.me
            && !join.is_leave()
            && !self.is_corosync()
            && !self.stances.is_corosync(join.system_from)
    }

    /// Returns true if a node has been deaf for as long as a fast ring waits for a suspect.
    pub(super) fn stays_deaf(&self, node: NodeId) -> bool {
        let times = self.arrivals.deaf_since(node).zip(self.suspect_timeout());
        times.is_some_and(|(since, wait)| self.now >= since + wait)
    }
}
