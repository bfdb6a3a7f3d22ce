//! How often a node repeats itself in a large ring.
//!
//! A JOIN of each node to all others takes n² datagrams. corosync sends one at each change of its lists, and again every `join`. With
//! many nodes, those that wait then bury the answers that they wait for, and the commit token. If the processors can't keep up with
//! the repetitions, no ring ever forms.

use core::time::Duration;

use super::Target;
use super::context::Context;
use super::timers::Timer;
use crate::tuning::{AGREED_FACTOR, CHANGES_MAX, REPEATS};
use crate::wire::Join;

impl Context {
    /// Sends the current JOIN: now, or with all further changes until the last one is old enough, or after the random delay that
    /// `send_join` asks for. Schedules its repetition.
    pub(super) fn send_join_spaced(&mut self) {
        self.start(Timer::Join, self.deadlines().join_interval());
        if let Ok(spread @ 1..) = u64::try_from(self.timing.send_join.as_nanos()) {
            let delay = Duration::from_nanos(self.random.next() % spread);
            return self.start(Timer::DelayedJoin, delay);
        }
        let earliest = self.joins.last_to_all + self.deadlines().join_interval() / CHANGES_MAX;
        if self.deadlines().is_large() && self.now < earliest {
            self.timers.set(Timer::DelayedJoin, earliest);
        } else {
            self.send_current_join(Target::All);
        }
    }

    /// Repeats the JOIN. If this node `has_consensus`, mostly to the representative alone: the others accept its commit token
    /// whichever JOINs they have missed.
    pub(super) fn repeat_join(&mut self, has_consensus: bool) {
        let interval = self.deadlines().join_interval();
        let is_recent = self.now < self.joins.last_to_all + interval * AGREED_FACTOR;
        let may_spare = has_consensus && is_recent && self.deadlines().is_large();
        let rep = self.lists.candidates().next();
        match rep.filter(|_| may_spare) {
            Some(rep) => {
                self.start(Timer::Join, interval);
                self.send_current_join(Target::Node(rep));
            }
            None => self.send_join_spaced(),
        }
    }

    /// Answers a JOIN whose sender misses this node. An overloaded node repeats its JOIN less often than the other nodes expect.
    pub(super) fn answer_if_missed(&mut self, join: &Join) {
        let is_missed = join
            .observations
            .as_ref()
            .is_some_and(|it| it.unheard.contains(&self.me));
        if is_missed && self.deadlines().is_large() && self.timers.is_set(Timer::Join) {
            self.send_current_join(Target::Node(join.system_from));
        }
    }

    pub(super) fn stop_joining(&mut self) {
        self.timers.cancel(Timer::Join);
        self.timers.cancel(Timer::DelayedJoin);
    }

    /// Another node has agreed. While answers still arrive in a large ring, a repeated JOIN would only delay the rest.
    pub(super) fn postpone_join(&mut self) {
        if let Some(due) = self
            .timers
            .at(Timer::Join)
            .filter(|_| self.deadlines().is_large())
        {
            let interval = self.deadlines().join_interval();
            let next = (self.now + interval).min(self.joins.last_to_all + interval * 2);
            self.timers.set(Timer::Join, next.max(due));
        }
    }

    /// Returns when to resend a token that was first sent `waited` ago. Early repetitions make up for losses; a long silence has
    /// another reason, above all in a large ring, where every node would repeat itself during each slow rotation.
    pub(super) fn retransmit_again(&self, waited: Duration) -> Duration {
        let part = if self.deadlines().is_large() {
            2
        } else {
            REPEATS
        };
        (waited / part).clamp(self.timing.retransmit(), self.timing.token_retransmit)
    }
}
