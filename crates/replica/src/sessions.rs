//! Client sessions, as in Raft: each command is applied once, however often it was sent. A
//! command's reply is kept until the process that issued the command has it. The sessions are part
//! of the replicated state, and also hold the highest fencing token of each fence, the request ids
//! and the agreed time.

use alloc::collections::BTreeSet;

use crate::batch::Command;
use crate::format::stored::{Answer, Condition, Entry, EntryKind, Owners, Session, Sessions};
use crate::{Config, Context, Failure, State};

/// The number of skipped commands that are remembered.
const SKIPPED_MAX: usize = 1024;

/// A new epoch leaves out at least this many indices if the clock is behind.
const EPOCH_GAP: u64 = 1 << 40;

/// Returns the epoch that begins after the command with the index `last`, at `micros` microseconds
/// since 1970.
///
/// The epoch must exceed the indices of lost commands, which nobody knows. The time does, even if
/// one backup is restored twice, because no replica keeps up a command in every microsecond.
fn next_epoch(last: u64, micros: u64) -> u64 {
    if micros > last.max(EPOCH_GAP) {
        micros
    } else {
        // The clock is behind. Its reading still tells two restores of one backup apart.
        last + EPOCH_GAP + micros % EPOCH_GAP
    }
}

impl Owners {
    fn is_void(&self, token: u64) -> bool {
        token < self.next_token && !self.tokens.contains(&token)
    }
}

impl Session {
    fn answer(&self, number: u64) -> Answer {
        let found = self.answers.binary_search_by_key(&number, |it| it.0);
        found.map_or(Answer::Unknown, |at| self.answers[at].1.clone())
    }
}

impl Sessions {
    /// Creates the sessions of the initial state.
    pub(crate) fn initial(config: &Config) -> Self {
        let commands = config.commands.unwrap_or(0);
        Self {
            commands,
            executed: commands,
            time: config.time,
            version: config.version,
            ..Self::default()
        }
    }

    /// Takes everything from an entry but its commands. Repeating this call changes nothing.
    pub(crate) fn begin_entry(&mut self, entry: &Entry) {
        self.time = entry.time;
        self.requests.expire(entry.time);
        match entry.kind {
            EntryKind::Version { version, .. } => self.version = version,
            EntryKind::Start(_, history) => {
                if core::mem::replace(&mut self.history, history) != history
                    && let Some(micros) = history.epoch_began
                {
                    (self.before_epoch, self.epoch) =
                        (self.commands, next_epoch(self.commands, micros));
                    self.commands = self.epoch;
                    self.requests.begin_epoch(self.epoch);
                }
            }
            _ => {}
        }
    }

    /// Applies a command if it is the next command of its process, its condition holds, and its
    /// index isn't among `skips`. A process resends its commands until they are committed,
    /// beginning with its first uncommitted command, so the log may repeat a command.
    ///
    /// Returns the state's reply if this call has applied the command. A reply that is repeated for
    /// a known request id isn't returned.
    pub(crate) fn apply(
        &mut self,
        command: &Command,
        skips: &BTreeSet<u64>,
        state: &mut impl State,
    ) -> Result<Option<&[u8]>, Failure> {
        let session = self.processes.entry(command.node).or_default();
        // The first command of a new process replaces the session of the node's previous process.
        if session.incarnation != command.incarnation && command.number == 1 {
            *session = Session {
                incarnation: command.incarnation,
                ..Session::default()
            };
        }
        if session.incarnation != command.incarnation || command.number != session.last + 1 {
            return Ok(None);
        }
        let refusal = command.condition.as_ref().and_then(|it| self.refusal(it));
        let is_refused = refusal.is_some();
        let answer = match (refusal, command.payload) {
            (Some(answer), _) => answer,
            (None, None) => Answer::Unknown,
            (None, Some(payload)) => {
                let answer = self.execute(payload, skips, state)?;
                if let Some(
                    Condition::Once { id, digest } | Condition::FencedOnce { id, digest, .. },
                ) = command.condition
                {
                    self.requests.record(id, digest, &answer, self.time);
                }
                answer
            }
        };
        let session = self.processes.entry(command.node).or_default();
        session.last = command.number;
        let answers = &mut session.answers;
        while answers.pop_front_if(|it| it.0 < command.awaited).is_some() {}
        answers.push_back((command.number, answer));
        Ok(match answers.back() {
            Some((_, Answer::Reply(reply))) if !is_refused => Some(reply),
            _ => None,
        })
    }

    /// Returns the answer to a command whose condition doesn't hold; `None` if it holds. A higher
    /// fencing token is recorded.
    fn refusal(&mut self, condition: &Condition) -> Option<Answer> {
        match condition {
            Condition::Owners(owners) => {
                // A node that lags behind the registry may report owners that are outdated.
                if owners.next_token > self.owners.next_token {
                    self.owners.clone_from(owners);
                    self.fences.retain(|_, token| !owners.is_void(*token));
                }
                None
            }
            Condition::Fence(fence) if self.owners.is_void(fence.token) => Some(Answer::Deposed),
            Condition::Fence(fence) => {
                let highest = self.fences.entry(fence.name.clone()).or_default();
                *highest = fence.token.max(*highest);
                (fence.token < *highest).then_some(Answer::Deposed)
            }
            Condition::Once { id, digest } => self.requests.answer(*id, *digest, self.commands),
            Condition::NotBefore(deadline) => (self.time < *deadline).then_some(Answer::Unknown),
            Condition::FencedOnce { fence, id, digest } => self
                .refusal(&Condition::Fence(fence.clone()))
                .or_else(|| self.requests.answer(*id, *digest, self.commands)),
        }
    }

    /// Gives a command the next index, and has the state apply it unless that index is among
    /// `skips`.
    fn execute(
        &mut self,
        payload: &[u8],
        skips: &BTreeSet<u64>,
        state: &mut impl State,
    ) -> Result<Answer, Failure> {
        let index = self.commands + 1;
        let answer = if skips.contains(&index) {
            self.skipped.insert(index);
            if self.skipped.len() > SKIPPED_MAX {
                self.skipped.pop_first();
            }
            Answer::Panicked
        } else {
            state.set_context(Context {
                time: self.time,
                epoch: self.epoch,
                version: self.version,
            });
            let reply = state.apply(index, payload)?;
            self.executed = index;
            reply.map_or(Answer::Unknown, Answer::Reply)
        };
        self.commands = index;
        Ok(answer)
    }

    /// Returns true if the command with this index was given to the state.
    pub(crate) fn has_applied(&self, index: u64) -> bool {
        let is_forgotten = self.skipped.len() == SKIPPED_MAX && self.skipped.first() > Some(&index);
        index <= self.commands && !self.skipped.contains(&index) && !is_forgotten
    }

    fn session(&self, node: u32, incarnation: u64) -> Option<&Session> {
        self.processes
            .get(&node)
            .filter(|it| it.incarnation == incarnation)
    }

    /// Returns the answers to a process's commands from number `first` on, as far as they have been
    /// applied.
    pub(crate) fn answers(
        &self,
        node: u32,
        incarnation: u64,
        first: u64,
    ) -> impl Iterator<Item = (u64, Answer)> {
        let session = self.session(node, incarnation).into_iter();
        session.flat_map(move |it| (first..=it.last).map(|number| (number, it.answer(number))))
    }

    /// Returns the number of a process's last applied command.
    pub(crate) fn last_applied(&self, node: u32, incarnation: u64) -> u64 {
        self.session(node, incarnation).map_or(0, |it| it.last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use alloc::vec::Vec;

    impl State for u8 {
        fn apply(&mut self, _: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
            *self += command[0];
            Ok(Some(vec![*self]))
        }
    }

    #[test]
    fn a_forgotten_fence_still_refuses_its_old_tokens() {
        let (mut sessions, fence) = (Sessions::default(), |name, token| {
            Condition::Fence(crate::Fence {
                name: vec![name],
                token,
            })
        });
        for token in 1..10 {
            assert_eq!(sessions.refusal(&fence(token, token.into())), None);
        }
        sessions.refusal(&Condition::Owners(Owners {
            next_token: 9,
            tokens: [1].into(),
        }));
        sessions.refusal(&Condition::Owners(Owners {
            next_token: 5,
            tokens: [1, 4].into(),
        }));
        assert_eq!(sessions.fences.len(), 2);
        let answers = [(1, 1), (4, 4), (4, 10), (9, 9)]
            .map(|(name, token)| sessions.refusal(&fence(name, token)));
        assert_eq!(answers, [None, Some(Answer::Deposed), None, None]);
    }

    #[test]
    fn epochs_rise_even_if_the_clock_is_behind() {
        let now = 1_800_000_000_000_000;
        assert_eq!(
            [next_epoch(10, now), next_epoch(now + 10, now + 5000)],
            [now, now + 5000]
        );
        for (last, clock) in [(10, 20), (now + 10, now - 5000)] {
            assert!(next_epoch(last, clock) >= last + EPOCH_GAP);
            assert!(next_epoch(last, clock + 1) > next_epoch(last, clock));
        }
    }

    #[test]
    fn commands_are_applied_once_and_in_order() {
        let (mut sessions, mut sum) = (Sessions::default(), 0);
        let mut apply = |node, incarnation, number, awaited| {
            let command = Command {
                node,
                incarnation,
                number,
                awaited,
                payload: Some(&[1]),
                condition: None,
            };
            sessions
                .apply(&command, &BTreeSet::new(), &mut sum)
                .unwrap();
            (sum, sessions.processes[&node].answers.len())
        };
        assert_eq!(apply(1, 5, 2, 1), (0, 0));
        assert_eq!(apply(1, 5, 1, 1), (1, 1));
        assert_eq!(apply(1, 5, 2, 1), (2, 2));
        assert_eq!(apply(2, 5, 1, 1), (3, 1));
        assert_eq!(apply(1, 5, 2, 1), (3, 2));
        assert_eq!(apply(1, 5, 4, 1), (3, 2));
        assert_eq!(apply(1, 5, 3, 3), (4, 1));
        // The node's process has restarted.
        assert_eq!(apply(1, 6, 1, 1), (5, 1));
        assert_eq!(apply(1, 5, 4, 4), (5, 1));
        assert!(sessions.answers(1, 6, 1).eq([(1, Answer::Reply(vec![5]))]));
        assert_eq!(sessions.answers(1, 5, 3).count(), 0);
        assert_eq!(
            (sessions.last_applied(1, 6), sessions.last_applied(3, 1)),
            (1, 0)
        );
    }
}
