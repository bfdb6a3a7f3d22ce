//! Limits how often a node repeats its JOINs and tokens, above all in a large ring.
//!
//! One JOIN from each node to all other nodes takes n² datagrams. corosync sends a JOIN at each
//! change of its lists, and again every `join`. With many nodes, the repetitions fill the queues in
//! front of the answers and of the commit token. If the processors can't keep up, no ring ever
//! forms.

use core::time::Duration;

use super::Target;
use super::context::Context;
use super::timers::Timer;
use crate::tuning::{AGREED_FACTOR, CHANGES_MAX, MARGIN, RETRANSMIT_MIN, SMALL_CLUSTER};
use crate::wire::Join;

/// The pause before a token's next retransmission is the time since its first transmission, divided
/// by this number.
const RETRANSMIT_BACKOFF_DIVISOR: u32 = 16;
/// If no JOIN has been read for this long, the socket is taken to be empty.
const READ_PAUSE: Duration = Duration::from_millis(1);

impl Context {
    /// Sends the current JOIN, and schedules its repetition. With `send_join`, the JOIN leaves
    /// after a random delay. In a large ring, it waits until the previous JOIN is old enough, so
    /// that one JOIN carries many changes.
    pub(super) fn send_join_spaced(&mut self) {
        self.start(Timer::Join, self.deadlines().join_interval());
        if let Ok(spread @ 1..) = u64::try_from(self.timing.send_join.as_nanos()) {
            let delay = Duration::from_nanos(self.random.next() % spread);
            return self.start(Timer::DelayedJoin, delay);
        }
        let earliest = self.joins.last_to_all + self.deadlines().join_interval() / CHANGES_MAX;
        if self.deadlines().is_large() {
            self.timers.set(Timer::DelayedJoin, earliest.max(self.now));
        } else {
            self.send_current_join(Target::All);
        }
    }

    /// Repeats the JOIN. In a large ring that has reached consensus, most repetitions only go to
    /// the representative: the other nodes accept its commit token even if they have missed JOINs.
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

    /// In a large ring, answers a JOIN whose sender doesn't hear this node. An overloaded node
    /// repeats its JOIN less often than the other nodes expect.
    pub(super) fn answer_if_missed(&mut self, join: &Join) {
        let is_missed = join
            .observations
            .as_ref()
            .is_some_and(|observations| observations.unheard.contains(&self.me));
        if is_missed && self.deadlines().is_large() && self.timers.is_set(Timer::Join) {
            self.send_current_join(Target::Node(join.system_from));
        }
    }

    pub(super) fn stop_joining(&mut self) {
        self.timers.cancel(Timer::Join);
        self.timers.cancel(Timer::DelayedJoin);
    }

    /// Postpones this node's next JOIN in a large ring, because another node's JOIN has just
    /// arrived. A repetition would only delay the remaining answers. A change of the lists only
    /// waits until the socket is empty: nodes that sent more JOINs than they can read would act on
    /// ever older JOINs, and never agree.
    pub(super) fn postpone_join(&mut self, join: &Join) {
        if join.system_from == self.me || !self.deadlines().is_large() {
            return;
        }
        let interval = self.deadlines().join_interval();
        // Among nodes that disagree, a longer silence could look like a failure.
        let repetition = if self.lists.equal(&join.proc_list, &join.failed_list) {
            interval
        } else {
            Duration::ZERO
        };
        for (timer, wait) in [(Timer::Join, repetition), (Timer::DelayedJoin, READ_PAUSE)] {
            if let Some(due) = self.timers.at(timer) {
                self.timers.set(
                    timer,
                    (self.now + wait)
                        .min(self.joins.last_to_all + interval * 2)
                        .max(due),
                );
            }
        }
    }

    /// Postpones the token's retransmission in a large ring, because a message has just arrived. If
    /// the token is lost, the messages stop.
    pub(super) fn postpone_retransmission(&mut self) {
        if let Some(due) = self.timers.at(Timer::TokenRetransmit)
            && self.installed.members.len() > SMALL_CLUSTER
        {
            let quiet_until =
                self.now + (self.timing.retransmit() * MARGIN).min(self.timing.token_retransmit);
            self.timers
                .set(Timer::TokenRetransmit, due.max(quiet_until));
        }
    }

    /// Returns the time until the next retransmission of a token that was first sent `waited` ago.
    /// Early retransmissions make up for losses. Later retransmissions become rarer, because every
    /// member resends its token during a slow rotation, which an overloaded ring can't afford.
    pub(super) fn retransmit_again(&self, waited: Duration) -> Duration {
        let first = waited.max(RETRANSMIT_MIN).min(self.timing.retransmit());
        let later = (waited / RETRANSMIT_BACKOFF_DIVISOR).max(self.deadlines().overload());
        first.max(later).min(self.timing.token_retransmit)
    }
}
