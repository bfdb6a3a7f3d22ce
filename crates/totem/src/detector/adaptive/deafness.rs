//! A node that receives nothing keeps out of the others' way.
//!
//! To them it looks healthy: it is heard, and its lists are theirs. It would swallow one commit token after the other, and repeat
//! accusations that it can't take back. Once alone, it would start one merge after the other. Only the node itself can tell, so it
//! says so in its JOINs, and stops announcing its ring.

use super::Judge;
use crate::NodeId;
use crate::detector::Verdict;
use crate::event::Event;
use crate::timing::mode::DEAF;
use crate::wire::Join;

impl Judge<'_, '_> {
    /// Handles a hold cancel of another ring. An outsider that keeps sending them doesn't hear this ring's announcements.
    pub(super) fn on_foreign_call(&mut self, from: NodeId) {
        let is_outsider = self.view.is_listed(from) && !self.view.lists.is_proc(from);
        if is_outsider
            && self
                .state
                .outsiders
                .on_call(from, self.view.now, self.view.timing.token)
        {
            self.view.event(Event::Apart(from));
        }
    }

    /// Returns true if this node waits for others, and has received nothing for as long as their answers take.
    pub(super) fn is_deaf(&self) -> bool {
        self.view.now >= self.state.last_received + self.usual_answer()
            && self.view.lists.candidates().nth(1).is_some()
    }

    /// Returns true if JOINs come from less than half of the members. Nodes behind one broken uplink still hear each other.
    pub(super) fn hears_few(&self) -> bool {
        let members = self.view.members;
        let is_heard = |node: &&NodeId| {
            **node == self.view.me
                || self
                    .state
                    .arrivals
                    .last(**node)
                    .is_some_and(|at| self.is_recent(at))
        };
        members.iter().filter(is_heard).count() * 2 < members.len()
    }

    /// Tells the others that this node hears again. In a large ring its next JOIN would come after their time for a silent node.
    pub(super) fn retract_deafness(&mut self) {
        if self.state.said_deaf && self.view.scale().is_large() && !self.is_deaf() {
            self.state.said_deaf = false;
            self.view.verdicts.push(Verdict::SendJoin);
        }
    }

    /// Returns true if another node says in this JOIN that it is deaf.
    pub(super) fn is_from_deaf(&self, join: &Join) -> bool {
        join.header.encapsulated & DEAF != 0
            && join.system_from != self.view.me
            && !join.is_leave()
            && !self.view.modes.stances.is_corosync(join.system_from)
    }

    /// Returns true if a node has been deaf for as long as a fast ring waits for a suspect.
    pub(super) fn stays_deaf(&self, node: NodeId) -> bool {
        let times = self
            .state
            .arrivals
            .deaf_since(node)
            .zip(self.suspect_timeout());
        times.is_some_and(|(since, wait)| self.view.now >= since + wait)
    }
}
