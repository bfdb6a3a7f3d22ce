//! Pings the hosts of other members when the token is overdue.
//!
//! A host that answers is up, so at most its process is paused, and the ring waits for it as long as without pings. A host that
//! is silent while another one answers is cut off, switched off, or hangs, which can't be distinguished; its node is suspected.

use alloc::vec::Vec;
use core::time::Duration;

use super::Judge;
use crate::NodeId;
use crate::detector::{Target, Verdict};
use crate::timers::Timer;
use crate::wire::Extension;

/// The first time between two pings to a silent host. At 20 % loss in each direction, twenty unanswered pings to a host that is up
/// happen once in 10⁸ times.
const INTERVAL: Duration = Duration::from_millis(5);

/// If a round of pings is this late, the silence of hosts is measured anew. A node that gets no answer calls as often.
const STALL: Duration = Duration::from_millis(50);

/// Up to this many members, a node that gathers pings all of them. Beyond, only those that it watches (Suresh and others, "Stable and
/// Consistent Membership at Scale with Rapid").
const MEMBERS_MAX: usize = 32;

/// Number of following members that a node watches, besides the one before it. Few askers don't exceed a host's rate limit.
const SUCCESSORS: usize = 3;

impl Judge<'_, '_> {
    pub(super) fn pings_members(&self, count: usize) -> bool {
        !self.view.timing.detection.unreachable.is_zero() && count >= 3
    }

    /// Returns the other members in the order of the token, beginning with this node's successor.
    fn others_in_turn(&self) -> Vec<NodeId> {
        let members = self.view.members.iter();
        let (before, after): (Vec<_>, Vec<_>) = members.partition(|it| **it < self.view.me);
        after.into_iter().skip(1).chain(before).collect()
    }

    /// Chooses the hosts to watch on a new ring.
    pub(super) fn ping_new_ring(&mut self, joined: &[NodeId]) {
        let others = self.others_in_turn();
        let watched = neighbours(others.clone());
        let pinged = if self.view.members.len() > MEMBERS_MAX {
            watched.clone()
        } else {
            others
        };
        self.state.pings.on_ring(&pinged, watched, joined);
    }

    /// The token was here: only trials are needed until it is overdue again, `rest` and some time from now.
    pub(super) fn await_token(&mut self, rest: Duration) {
        self.view.timers.cancel(Timer::Call);
        self.view.timers.cancel(Timer::Ping);
        if !self.pings_members(self.view.members.len()) {
            return;
        }
        let period = self.view.timing.detection.unreachable;
        for node in self.state.pings.on_token(self.view.now, period) {
            self.view.verdicts.push(Verdict::Ping(node));
        }
        let usual = rest.max(self.view.pace.longest());
        let margin = self.view.timing.retransmit() * 2;
        self.view.start(Timer::Ping, usual + margin);
        // All members have seen the last rotations, but not all remember the same earlier ones.
        let common = rest + self.view.pace.last_transit() + period / 2;
        if common < usual {
            self.view.start(Timer::Call, common + margin);
        }
    }

    /// Asks the members that watch this node for the token. They may be pinging its host already, through a long queue.
    pub(super) fn call_watchers(&mut self) {
        for node in neighbours(self.others_in_turn().into_iter().rev().collect()) {
            self.view
                .send_hold_cancel(Target::Node(node), Extension::Alive);
        }
    }

    /// Pings the hosts again, until the token returns or `token` has passed. Returns those of `others` that are silent. Once this
    /// node gathers, it `is_alarmed`, and asks all of them.
    pub(super) fn ping_again(&mut self, others: &[NodeId], is_alarmed: bool) -> Vec<NodeId> {
        if !self.pings_members(others.len() + 1) || !self.state.pings.are_useful() {
            return Vec::new();
        }
        let (began, last) = self
            .state
            .pings
            .silence()
            .unwrap_or((self.view.now, self.view.now));
        let waited = self.view.now.since(began);
        let calls = |at: Duration| at.as_nanos() / STALL.as_nanos();
        let is_deaf = !self.state.pings.has_answer() && calls(waited) > calls(last.since(began));
        // If a process was killed, its host refuses this datagram. The others learn from it that this node is alive.
        if waited.is_zero() && self.view.scale().is_large() {
            for node in self.state.pings.watched().to_vec() {
                self.view
                    .send_hold_cancel(Target::Node(node), Extension::TokenOverdue);
            }
        } else if waited.is_zero() || is_deaf && !is_alarmed {
            self.view
                .send_hold_cancel(Target::All, Extension::TokenOverdue);
        }
        let interval = (waited / 32).clamp(INTERVAL, STALL);
        let pings = self
            .state
            .pings
            .ask(self.view.now, others, is_alarmed, interval + STALL);
        if waited < self.view.timing.token && !self.state.pings.have_all_answered() {
            self.view.start(Timer::Ping, interval);
        }
        for node in pings {
            self.view.verdicts.push(Verdict::Ping(node));
        }
        // Answers wait in the socket while this process waits for the processor.
        let period = self.view.timing.detection.unreachable;
        let period = period.max(self.view.pace.lateness(self.view.now) * 4);
        self.state
            .pings
            .silent(self.view.now, others, is_alarmed, period)
    }
}

/// Returns the first few of the other members, and the last.
fn neighbours(mut others: Vec<NodeId>) -> Vec<NodeId> {
    if others.len() > SUCCESSORS {
        others.drain(SUCCESSORS..others.len() - 1);
    }
    others
}
