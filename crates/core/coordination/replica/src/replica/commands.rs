//! The commands of this process: they are numbered, sent in batches, and sent again in each term until they are applied.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::{Phase, Replica};
use crate::Failure;
use crate::apply::OwnCommands;
use crate::batch::{self};
use crate::following::Following;
use crate::format::message::Request;
use crate::format::stored::{Answer, Batch, Condition};
use crate::log::to_usize;
use crate::output::Output;

/// Payload bytes that fill a message.
const MESSAGE_BYTES: usize = 32 << 10;

/// The session of this process. Its numbers begin at 1.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Commands {
    /// The random number of the session.
    incarnation: u64,
    /// The number of commands in earlier sessions. The caller's numbers are higher by this much, so that none is used twice.
    offset: u64,
    /// The payloads of the commands that aren't applied yet; `None` for a command that was withdrawn, or is only a fence.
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
    /// The complete batches. They are only sent by a call that knows the present time, because the sequencer must not give a command a
    /// time from before it was issued.
    batches: Vec<Batch>,
}

impl Commands {
    /// Returns the number of the first pending command.
    fn first_pending(&self) -> u64 {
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
        let pending = self.first_pending()..=self.last;
        assert!(
            self.conditions
                .keys()
                .all(|number| pending.contains(number)),
            "a condition has outlived its command"
        );
    }
}

impl Replica {
    /// Issues a command. Returns its number, under which it is answered once it is committed. Numbers are consecutive, from 1. The
    /// command is resent in each new term, but applied only once.
    pub fn command(&mut self, payload: Vec<u8>) -> u64 {
        self.issue_command(Some(payload))
    }

    /// Like [`Replica::command`], but the command is only applied if the condition holds. A command with a fence but without a payload
    /// only shuts out lower tokens.
    pub fn command_if(&mut self, condition: Condition, payload: Option<Vec<u8>>) -> u64 {
        self.commands
            .conditions
            .insert(self.commands.last + 1, condition);
        self.issue_command(payload)
    }

    /// Returns when to issue the command of the state's timer. At most one such command is under way.
    pub(super) fn timer_timeout(&self) -> Option<Duration> {
        let due = self.clock.due(self.sequencer().is_some())?;
        (self.serves() && self.first_pending() > self.clock.issued).then_some(due)
    }

    /// Issues the command of the state's timer, if that is due.
    pub(super) fn fire_timer(&mut self) {
        if self.timer_timeout().is_some_and(|at| at <= self.now)
            && let Some(timer) = self.clock.fire(self.now)
        {
            // This member only estimates the time. The condition leaves the decision to the time in the command's entry.
            let condition = Condition::NotBefore(timer.deadline);
            self.clock.issued = self.command_if(condition, Some(timer.command));
        }
    }

    fn issue_command(&mut self, payload: Option<Vec<u8>>) -> u64 {
        self.commands.last += 1;
        self.commands.pending.push_back(payload);
        if matches!(&self.phase, Phase::Following(it) if it.sends_commands) {
            self.send_command(self.commands.last);
        }
        self.last_command()
    }

    /// Returns the number of the last command that was issued; 0 before the first.
    pub fn last_command(&self) -> u64 {
        self.commands.offset + self.commands.last
    }

    /// Returns the number of the first command that hasn't been answered yet.
    pub fn first_pending(&self) -> u64 {
        self.commands.offset + self.commands.first_pending()
    }

    /// Withdraws a command. Returns true if it will never be applied; false if it may be, or already was.
    pub fn withdraw(&mut self, number: u64) -> bool {
        let commands = &mut self.commands;
        let number = number.saturating_sub(commands.offset);
        let is_unsent = number > commands.sent && number <= commands.last;
        if is_unsent {
            let at = to_usize(number - commands.first_pending());
            commands.pending[at] = None;
        }
        is_unsent
    }

    /// Returns the commands that wait for an answer.
    pub(super) fn own_commands(&self) -> OwnCommands {
        OwnCommands {
            node: self.config.me,
            incarnation: self.commands.incarnation,
            first: self.commands.first_pending(),
            offset: self.commands.offset,
        }
    }

    /// Forgets this process's commands up to the session's number `applied`, which the state now has, and outputs their `answers`.
    pub(super) fn complete_applied(&mut self, applied: u64, answers: Vec<(u64, Answer)>) {
        let commands = &mut self.commands;
        assert!(applied <= commands.sent, "a command was applied unsent");
        for number in commands.first_pending()..=applied {
            commands.pending.pop_front();
            commands.conditions.remove(&number);
        }
        let output = |(number, answer)| Output::Answer { number, answer };
        self.outputs.extend(answers.into_iter().map(output));
    }

    /// Begins a new session. The pending commands of the last session get [`Answer::Unknown`].
    pub(super) fn begin_session(&mut self) {
        for number in self.first_pending()..=self.last_command() {
            let answer = Answer::Unknown;
            self.outputs.push_back(Output::Answer { number, answer });
        }
        self.commands = Commands {
            incarnation: self.random(),
            offset: self.last_command(),
            ..Commands::default()
        };
    }

    /// Repeats what the sequencer has to know from this member, after a new admission.
    pub(super) fn resume_requests(&mut self) {
        self.resume_commands();
        if let Some((command, Failure::Panicked)) = &self.applier.stall {
            self.report_panic(command.index);
        }
    }

    /// Sends the pending commands, and later ones at once, unless this member still waits for its node's vote.
    pub(super) fn resume_commands(&mut self) {
        let me = self.config.me;
        let may_send = !self.voters.contains(me) || self.voters.has_vote(me, self.disk);
        if let Phase::Following(following) = &mut self.phase
            && may_send
            && !core::mem::replace(&mut following.sends_commands, true)
        {
            for number in self.commands.first_pending()..=self.commands.last {
                self.send_command(number);
            }
        }
    }

    /// Adds a command to the next batch. It must follow the last one there.
    fn send_command(&mut self, number: u64) {
        let commands = &mut self.commands;
        if commands.payloads.is_empty() {
            commands.first = number;
        }
        if let Some(condition) = commands.conditions.get(&number) {
            batch::push_condition(&mut commands.payloads, condition);
        }
        let payload = &commands.pending[to_usize(number - commands.first_pending())];
        batch::push(&mut commands.payloads, payload.as_deref());
        commands.sent = commands.sent.max(number);
        if commands.payloads.len() > MESSAGE_BYTES {
            self.complete_batch();
        }
    }

    /// Sends the commands that were issued since the last call, and returns true if there were any. While the stream to the sequencer is
    /// full, the commands that don't fill a batch wait, and share a message with later commands.
    pub(super) fn send_commands_if_possible(&mut self) -> bool {
        let can_send =
            |it: &Following| it.sequencing.is_some() || self.links.can_send(it.sequencer);
        if !self.commands.payloads.is_empty() && self.phase.following().is_some_and(can_send) {
            self.complete_batch();
        }
        let has_batches = !self.commands.batches.is_empty();
        for batch in take(&mut self.commands.batches) {
            if let Some(following) = self.phase.following_mut() {
                following.probes.on_call(true);
            }
            self.request(Request::Commands(batch));
        }
        has_batches
    }

    /// Makes a batch of the commands that were issued since the last batch.
    fn complete_batch(&mut self) {
        let commands = &mut self.commands;
        let batch = Batch {
            node: self.config.me,
            incarnation: commands.incarnation,
            first: commands.first,
            awaited: commands.first_pending().min(commands.first),
            payloads: take(&mut commands.payloads).into(),
        };
        commands.batches.push(batch);
    }
}
