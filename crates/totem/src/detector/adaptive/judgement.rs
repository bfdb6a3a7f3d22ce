//! The deadlines by which this node judges the others: they follow the mode, what was measured, and earlier failures.

use core::time::Duration;

use super::Judge;
use super::suspicion::Reason;
use crate::detector::Target;
use crate::timers::Timer;
use crate::wire::{Extension, Join};
use crate::{Instant, NodeId};

/// Deadlines double with each failed attempt to form a ring, at most this often. corosync's own are the limit anyway.
const DOUBLINGS_MAX: u32 = 10;

impl Judge<'_, '_> {
    /// Returns true if less than half of `detect_silence` is left until the token is declared lost.
    pub(super) fn is_token_overdue(&self) -> bool {
        let lost = self.view.timers.at(Timer::TokenLoss);
        let left = lost.map(|at| at.since(self.view.now));
        left.is_some_and(|left| left < self.view.timing.detection.silence / 2)
    }

    /// Records a JOIN.
    pub(super) fn record_join(&mut self, join: &Join) {
        let node = join.system_from;
        let is_deaf = self.is_from_deaf(join);
        self.state.arrivals.set_deaf(node, is_deaf, self.view.now);
        if !is_deaf {
            self.state
                .suspicions
                .hear(node, self.view.now, self.view.timing);
        }
        if self.view.is_member(node) && !self.view.predates_ring(join) {
            if is_deaf {
                self.state
                    .suspicions
                    .add(node, self.view.now, Reason::Silent);
            }
            self.state
                .disputes
                .on_join(join, self.view.me, self.view.members, self.view.now);
        }
        if join.is_leave() {
            self.state.outsiders.leave(node);
        } else {
            self.state.outsiders.on_join(node, self.view.now);
        }
    }

    /// Declares a candidate failed. Returns true if it was not failed before.
    pub(super) fn fail(&mut self, node: NodeId) -> bool {
        let news = self.view.lists.add_failed(node);
        if news {
            self.state.outsiders.on_failed(node);
            self.state.disputes.blame(node, self.view.now);
        }
        news
    }

    /// Says whom this node hears, if it is stranded and could join a ring. That needs no timer of its own.
    pub(super) fn report_heard(&mut self) {
        if let Some(heard) = self.state.clique.poll(
            self.view.me,
            self.view.nodes.len(),
            self.view.now,
            self.view.timing,
        ) && self.view.now < self.state.last_received + self.view.timing.token
            && !self.view.is_disk_stuck
        {
            self.view
                .send_hold_cancel(Target::All, Extension::Hears(heard));
        }
    }

    /// Returns the time without a token after which it is declared lost.
    pub(super) fn loss(&self) -> Duration {
        let queued = self.view.scale().overloaded_rotation();
        let loss = self.view.timing.loss(self.view.pace.longest()).max(queued);
        self.doubled(loss).min(self.view.timing.token)
    }

    /// Returns true if half of the time for the token has passed.
    pub(super) fn has_waited_half(&self) -> bool {
        let lost = self.view.timers.at(Timer::TokenLoss);
        lost.is_some_and(|at| at <= self.view.now + self.loss() / 2)
    }

    /// Returns how long to wait for silent suspects if other nodes answer; `None` if only `consensus` decides.
    pub(super) fn suspect_timeout(&self) -> Option<Duration> {
        self.view
            .timing
            .suspect_timeout()
            .map(|wait| self.stretched(wait))
    }

    /// Returns the wait of a fast ring, whatever the mode: patience is owed to members.
    pub(super) fn outsider_timeout(&self) -> Option<Duration> {
        Some(self.stretched(self.view.modes.configured.suspect_timeout()?))
    }

    /// Returns true if the installed ring has most of the listed nodes, whatever their votes.
    pub(super) fn has_majority(&self) -> bool {
        self.view.members.len() * 2 > self.view.nodes.len()
    }

    /// Returns true if an attempt to take a node back has already failed, and this ring is a majority without corosync.
    pub(super) fn has_tried_in_vain(&self, node: NodeId) -> bool {
        self.state.outsiders.has_failed_again(node)
            && self.view.is_native
            && self.has_majority()
            && !self.view.modes.stances.is_corosync(node)
    }

    /// Returns true if, besides, nothing has come from that node for `token`. The next attempt would fail as well.
    pub(super) fn is_still_unheard(&self, node: NodeId) -> bool {
        let is_old = |at| self.view.now >= at + self.view.timing.token;
        self.has_tried_in_vain(node) && self.state.outsiders.last(node).is_none_or(is_old)
    }

    /// Returns how long lists may differ before live nodes are reinstated. Failed lists are then ignored for twice as long, and
    /// both periods must end before `consensus`.
    pub(super) fn reinstate_after(&self) -> Option<Duration> {
        let wait = self.outsider_timeout()?;
        Some((wait * 3 / 2).min(self.view.timing.consensus / 4))
    }

    /// Returns the time within which a node that is up and connected answers a JOIN.
    pub(super) fn usual_answer(&self) -> Duration {
        self.view
            .scale()
            .join_interval()
            .max(self.view.pace.delay(self.view.now))
            * 4
    }

    /// Returns true if a node that was heard or called at this time may still count as alive.
    pub(super) fn is_recent(&self, at: Instant) -> bool {
        self.view.now < at + (self.usual_answer() * 2).min(self.view.timing.consensus / 3)
    }

    /// Returns the time for answers to JOINs, given the time on a small, fast and quiet ring.
    fn stretched(&self, wait: Duration) -> Duration {
        // Three JOINs fit in, however far overload has spaced them.
        let wait = (wait * self.view.scale().size()).max(self.view.scale().overloaded_join() * 3);
        self.doubled(wait.max(self.view.pace.delay(self.view.now) * 4))
    }

    fn doubled(&self, wait: Duration) -> Duration {
        wait.saturating_mul(1 << self.state.failed_attempts.min(DOUBLINGS_MAX))
    }
}
