//! The commands of this process: they are numbered, sent in batches, and sent again in each term
//! until they are applied.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use crate::apply::OwnCommands;
use crate::batch;
use crate::following::Following;
use crate::format::message::Request;
use crate::format::stored::{Answer, Batch, Condition};
use crate::log::to_usize;
use crate::output::Output;
use crate::shared::Shared;

/// Payload bytes that fill a message.
const MESSAGE_BYTES: usize = 32 << 10;

/// The session of this process. Its numbers begin at 1.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Commands {
    /// The random number of the session.
    incarnation: u64,
    /// The number of commands in earlier sessions. The caller's numbers are higher by this much, so
    /// that none is used twice.
    offset: u64,
    /// The payloads of the commands that aren't applied yet; `None` for a command that was
    /// withdrawn, or is only a fence.
    pending: VecDeque<Option<Vec<u8>>>,
    /// The number of the last command.
    last: u64,
    /// The condition of each conditional command in `pending`, by the command's number.
    conditions: BTreeMap<u64, Condition>,
    /// The number of the last command that was sent.
    sent: u64,
    /// The number of the first command in the next batch.
    first: u64,
    /// The encoded payloads of the next batch.
    payloads: Vec<u8>,
    /// The complete batches. They are only sent by a call that knows the present time, because the
    /// sequencer must not give a command a time from before it was issued.
    batches: Vec<Batch>,
}

impl Commands {
    /// Returns the number of the first pending command.
    fn first_in_session(&self) -> u64 {
        self.last + 1 - self.pending.len() as u64
    }

    /// Forgets the batches that weren't sent. Their commands stay pending.
    pub(super) fn drop_batch(&mut self) {
        self.payloads.clear();
        self.batches.clear();
    }

    /// Panics if the numbers contradict each other.
    pub(super) fn check(&self) {
        assert!(self.sent <= self.last, "an unknown command was sent");
        let pending = self.first_in_session()..=self.last;
        assert!(
            self.conditions
                .keys()
                .all(|number| pending.contains(number)),
            "a condition has outlived its command"
        );
    }

    /// Returns the number of commands that have no answer yet.
    pub(super) fn pending_count(&self) -> usize {
        self.pending.len()
    }

    /// Returns when to issue the command of the state's timer. At most one such command is under
    /// way.
    pub(super) fn timer_timeout(&self, shared: &Shared) -> Option<Duration> {
        let due = shared.clock.due(shared.is_sequencer())?;
        (shared.serves() && self.first_pending() > shared.clock.issued).then_some(due)
    }

    /// Issues the command of the state's timer, if that is due.
    pub(super) fn fire_timer(&mut self, shared: &mut Shared) {
        if self
            .timer_timeout(shared)
            .is_some_and(|at| at <= shared.now)
            && let Some(timer) = shared.clock.fire(shared.now)
        {
            // This member only estimates the time. The condition leaves the decision to the time in
            // the command's entry.
            let condition = Condition::NotBefore(timer.deadline);
            shared.clock.issued = self.issue(shared, Some(condition), Some(timer.command));
        }
    }

    pub(super) fn issue(
        &mut self,
        shared: &Shared,
        condition: Option<Condition>,
        payload: Option<Vec<u8>>,
    ) -> u64 {
        self.last += 1;
        self.conditions.extend(condition.map(|it| (self.last, it)));
        self.pending.push_back(payload);
        if matches!(&shared.following, Some(it) if it.sends_commands) {
            self.send_command(shared, self.last);
        }
        self.last_command()
    }

    /// Returns the number of the last command that was issued; 0 before the first.
    pub(super) fn last_command(&self) -> u64 {
        self.offset + self.last
    }

    /// Returns the number of the first command that hasn't been answered yet.
    pub(super) fn first_pending(&self) -> u64 {
        self.offset + self.first_in_session()
    }

    /// See [`Replica::withdraw`](crate::Replica::withdraw).
    pub(super) fn withdraw(&mut self, number: u64) -> bool {
        let number = number.saturating_sub(self.offset);
        if let Some(at) = number.checked_sub(self.first_in_session())
            && let Some(payload) = self.pending.get_mut(to_usize(at))
        {
            *payload = None;
        }
        number > self.sent && number <= self.last
    }

    /// Returns the commands that wait for an answer.
    pub(super) fn own_commands(&self, shared: &Shared) -> OwnCommands {
        OwnCommands {
            node: shared.config.me,
            incarnation: self.incarnation,
            first: self.first_in_session(),
            offset: self.offset,
        }
    }

    /// Forgets this process's commands up to the session's number `applied`, which the state now
    /// has, and outputs their `answers`.
    pub(super) fn complete_applied(
        &mut self,
        shared: &mut Shared,
        applied: u64,
        answers: Vec<(u64, Answer)>,
    ) {
        assert!(applied <= self.sent, "a command was applied unsent");
        for number in self.first_in_session()..=applied {
            self.pending.pop_front();
            self.conditions.remove(&number);
        }
        let output = |(number, answer)| Output::Answer { number, answer };
        shared.outputs.extend(answers.into_iter().map(output));
    }

    /// Begins a new session. The pending commands of the last session get [`Answer::Unknown`].
    pub(super) fn begin_session(&mut self, shared: &mut Shared) {
        for number in self.first_pending()..=self.last_command() {
            let answer = Answer::Unknown;
            shared.outputs.push_back(Output::Answer { number, answer });
        }
        *self = Self {
            incarnation: shared.random(),
            offset: self.last_command(),
            ..Self::default()
        };
    }

    /// Sends the pending commands, and later ones at once, unless this member still waits for its
    /// node's vote.
    pub(super) fn resume(&mut self, shared: &mut Shared) {
        let me = shared.config.me;
        let may_send = !shared.voters.contains(me) || shared.voters.has_vote(me, shared.disk);
        if let Some(following) = &mut shared.following
            && may_send
            && !core::mem::replace(&mut following.sends_commands, true)
        {
            for number in self.first_in_session()..=self.last {
                self.send_command(shared, number);
            }
        }
    }

    /// Adds a command to the next batch. It must follow the last one there.
    fn send_command(&mut self, shared: &Shared, number: u64) {
        if self.payloads.is_empty() {
            self.first = number;
        }
        if let Some(condition) = self.conditions.get(&number) {
            batch::push_condition(&mut self.payloads, condition);
        }
        let payload = &self.pending[to_usize(number - self.first_in_session())];
        batch::push(&mut self.payloads, payload.as_deref());
        self.sent = self.sent.max(number);
        if self.payloads.len() > MESSAGE_BYTES {
            self.complete_batch(shared);
        }
    }

    /// Sends the commands that were issued since the last call. While the stream to the sequencer
    /// is full, the commands that don't fill a batch wait, and share a message with later commands.
    pub(super) fn send_if_possible(&mut self, shared: &mut Shared) {
        let can_send = |it: &Following| it.is_sequencer || shared.links.can_send(it.sequencer);
        if !self.payloads.is_empty() && shared.following.as_ref().is_some_and(can_send) {
            self.complete_batch(shared);
        }

        for batch in take(&mut self.batches) {
            if let Some(following) = shared.following.as_mut() {
                following.probes.on_call(shared.now);
            }
            shared.request(Request::Commands(batch));
        }
    }

    /// Makes a batch of the commands that were issued since the last batch.
    fn complete_batch(&mut self, shared: &Shared) {
        let batch = Batch {
            node: shared.config.me,
            incarnation: self.incarnation,
            first: self.first,
            awaited: self.first_in_session().min(self.first),
            payloads: take(&mut self.payloads).into(),
        };
        self.batches.push(batch);
    }
}
