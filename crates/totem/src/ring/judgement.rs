//! The deadlines by which this node judges the others: they follow the mode, what was measured, and earlier failures.

use alloc::vec::Vec;
use core::time::Duration;

use super::context::Context;
use super::event::Event;
use super::mode::{FailureDetection, Mode, Stance};
use super::timers::Timer;
use crate::{Instant, NodeId};

/// Deadlines double with each failed attempt to form a ring, at most this often. corosync's own are the limit anyway.
const DOUBLINGS_MAX: u32 = 10;

impl Context {
    /// Returns what this node says about the mode.
    pub(super) fn stance(&self) -> Stance {
        Stance {
            insists: self.configured.failure_detection == FailureDetection::Fast,
            cause: self.configured.patience().or(self.need),
        }
    }

    /// Returns true if this ring stands in for corosync, as in simulations.
    pub(super) fn is_corosync(&self) -> bool {
        self.stance() == Stance::COROSYNC
    }

    /// Records what a node says about the mode.
    pub(super) fn note_stance(&mut self, node: NodeId, stance: Stance) {
        if self.stances.set(node, stance) {
            self.review_mode();
        }
    }

    /// Determines the mode from the members and the candidates for the next ring.
    pub(super) fn review_mode(&mut self) {
        self.stances.set(self.me, self.stance());
        let mut nodes = Vec::from([self.me]);
        nodes.extend(self.installed.members.iter().chain(self.lists.proc()));
        let mode = self.stances.mode(&nodes);
        let before = core::mem::replace(&mut self.mode, mode);
        self.timing = self.configured.in_mode(mode);
        if mode.is_patient() && !before.is_patient() {
            self.withdraw_suspicions();
        }
        let without_node = |mode| match mode {
            Mode::Fast => None,
            Mode::FastDespite(_, cause) => Some((false, cause)),
            Mode::Patient(_, cause) => Some((true, cause)),
        };
        if without_node(mode) != without_node(before) {
            self.report_mode();
        }
    }

    pub(super) fn report_mode(&mut self) {
        let pause = self.timing.pause_survived();
        self.event(Event::Mode(self.mode, pause));
    }

    /// The ring has become patient: deadlines that were set early move to corosync's.
    fn withdraw_suspicions(&mut self) {
        self.suspicions.forget();
        self.timers.cancel(Timer::Suspicion);
        self.timers.cancel(Timer::Call);
        self.timers.cancel(Timer::Ping);
        if self.timers.is_set(Timer::TokenLoss) {
            self.start(Timer::TokenLoss, self.timing.token);
        }
    }

    /// Returns the time without a token after which it is declared lost.
    pub(super) fn loss(&self) -> Duration {
        let queued = self.overloaded_rotation();
        let loss = self.timing.loss(self.pace.longest()).max(queued);
        self.doubled(loss).min(self.timing.token)
    }

    /// Returns true if half of the time for the token has passed.
    pub(super) fn has_waited_half(&self) -> bool {
        let lost = self.timers.at(Timer::TokenLoss);
        lost.is_some_and(|at| at <= self.now + self.loss() / 2)
    }

    /// Returns how long to wait for silent suspects if other nodes answer; `None` if only `consensus` decides.
    pub(super) fn suspect_timeout(&self) -> Option<Duration> {
        self.timing
            .suspect_timeout()
            .map(|wait| self.stretched(wait))
    }

    /// Returns the wait of a fast ring, whatever the mode: patience is owed to members.
    pub(super) fn outsider_timeout(&self) -> Option<Duration> {
        Some(self.stretched(self.configured.suspect_timeout()?))
    }

    /// Returns true if the installed ring has most of the listed nodes, whatever their votes.
    pub(super) fn has_majority(&self) -> bool {
        self.installed.members.len() * 2 > self.nodes.len()
    }

    /// Returns true if an attempt to take a node back has already failed, and this ring is a majority without corosync.
    pub(super) fn has_tried_in_vain(&self, node: NodeId) -> bool {
        self.outsiders.has_failed_again(node)
            && self.installed.is_native
            && self.has_majority()
            && !self.stances.is_corosync(node)
    }

    /// Returns true if, besides, nothing has come from that node for `token`. The next attempt would fail as well.
    pub(super) fn is_still_unheard(&self, node: NodeId) -> bool {
        let is_old = |at| self.now >= at + self.timing.token;
        self.has_tried_in_vain(node) && self.outsiders.last(node).is_none_or(is_old)
    }

    /// Returns how long lists may differ before live nodes are reinstated. Failed lists are then ignored for twice as long, and
    /// both periods must end before `consensus`.
    pub(super) fn reinstate_after(&self) -> Option<Duration> {
        let wait = self.outsider_timeout()?;
        Some((wait * 3 / 2).min(self.timing.consensus / 4))
    }

    /// Returns the time within which a node that is up and connected answers a JOIN.
    pub(super) fn usual_answer(&self) -> Duration {
        self.join_interval().max(self.pace.delay(self.now)) * 4
    }

    /// Returns true if a node that was heard or called at this time may still count as alive.
    pub(super) fn is_recent(&self, at: Instant) -> bool {
        self.now < at + (self.usual_answer() * 2).min(self.timing.consensus / 3)
    }

    /// Returns the time for answers to JOINs, given the time on a small, fast and quiet ring.
    fn stretched(&self, wait: Duration) -> Duration {
        // Three JOINs fit in, however far overload has spaced them.
        let wait = (wait * self.size()).max(self.overloaded_join() * 3);
        self.doubled(wait.max(self.pace.delay(self.now) * 4))
    }

    fn doubled(&self, wait: Duration) -> Duration {
        wait.saturating_mul(1 << self.failed_attempts.min(DOUBLINGS_MAX))
    }
}
