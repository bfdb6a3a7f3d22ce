//! A node that gathers asks after the candidates that it waits for, with each JOIN that it repeats.
//!
//! A live node may be silent here. It may have passed on a commit token, or repeat its JOIN less often than this node expects. So
//! before its silence counts against it, it is called. And a host may be lost after it has answered, which only new pings reveal.

use alloc::vec::Vec;

use super::Judge;
use crate::NodeId;
use crate::detector::{Target, Verdict};
use crate::wire::Extension;

/// The most nodes that are called at a time. If many are missing, processors may be overloaded.
const CALLS_MAX: usize = 8;

/// Pings that a quiet candidate's host must leave unanswered, one with each JOIN.
const UNANSWERED_MIN: u32 = 6;

impl Judge<'_, '_> {
    /// Asks nodes for their JOIN. A call is a hold cancel, which corosync ignores while it gathers. A patient ring only calls those
    /// that have answered before.
    pub(super) fn call(&mut self, mut called: Vec<NodeId>) {
        if self.suspect_timeout().is_none() {
            called.retain(|&it| {
                self.state.arrivals.last(it).is_some() && !self.view.modes.stances.is_corosync(it)
            });
        }
        if called.len() > CALLS_MAX {
            // Those that are really gone must not take all turns.
            let first = self.view.random.next() % called.len() as u64;
            called.rotate_left(usize::try_from(first).unwrap_or(0));
            called.truncate(CALLS_MAX);
        }
        for node in called {
            self.view
                .send_hold_cancel(Target::Node(node), Extension::JoinRequest);
        }
    }

    /// Answers a call with the last JOIN. A new one would tell from its ring sequence that this node has given up the commit token.
    pub(super) fn answer_call(&mut self, from: NodeId) {
        if from != self.view.me && self.view.lists.is_proc(from) {
            self.view.verdicts.push(Verdict::RepeatJoin(from));
        }
    }

    /// Returns true if no other node has just sent a JOIN. Unanswered pings mean nothing then.
    pub(super) fn may_be_cut_off(&self) -> bool {
        let others = self
            .view
            .lists
            .proc()
            .iter()
            .filter(|node| **node != self.view.me);
        let latest = others
            .filter_map(|node| self.state.arrivals.last(*node))
            .max();
        latest.is_none_or(|at| self.view.now >= at + self.usual_answer())
    }

    /// Pings the host of a candidate that this node waits for while it gathers, if that has gone quiet. Returns true once the node and
    /// its host have been silent for as long as it takes to lose a token.
    pub(super) fn is_lost(&mut self, node: NodeId) -> bool {
        let is_member = self.view.is_member(node);
        let visit = self.view.last_visit.filter(|_| is_member);
        let may_ask =
            self.pings_members(self.view.lists.proc().len()) && self.state.pings.may_judge(node);
        let Some(last) = self
            .state
            .arrivals
            .last_sign(node)
            .max(visit)
            .filter(|_| may_ask)
        else {
            return false;
        };
        if self.view.now < last + self.usual_answer() {
            return false;
        }
        self.view.verdicts.push(Verdict::Ping(node));
        let (first, count) = self.state.arrivals.on_ping(node, self.view.now);
        // On a slow network, they may all still be on their way.
        let are_lost = count > UNANSWERED_MIN && self.view.now >= first + self.usual_answer();
        are_lost && self.view.now >= last + self.view.timing.rest() + self.loss()
    }
}
