//! Client sessions, as in Raft: each command is applied once, however often it was sent. A command's reply is kept until the process that
//! issued the command has it. The sessions are part of the replicated state, and also hold the highest fencing token of each fence.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use crate::batch::Command;
use crate::{Failure, State};

/// The number of skipped commands that are remembered.
const SKIPPED_MAX: usize = 1024;

/// What has come of a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Answer {
    /// The command was applied, and this is the result of [`State::apply`].
    Reply(Vec<u8>),
    /// The command has panicked, and all replicas have skipped it.
    Panicked,
    /// The command wasn't applied, because a command with a higher [fencing token](crate::Fence) came first.
    Deposed,
    /// There is no reply: the command had no payload, or the replica has lost track of it. It may have been applied.
    Unknown,
}

/// The sessions of all nodes, and the rest of the replicated bookkeeping beside the program's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Sessions {
    /// The current process of each node.
    processes: VecMap<u32, Session>,
    /// The index of the last command.
    pub(crate) commands: u64,
    /// The indices of the latest commands that were skipped.
    skipped: BTreeSet<u64>,
    /// The highest token of each fence.
    fences: VecMap<Vec<u8>, u64>,
}
/// The session of one process.

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Session {
    /// The random number that identifies the process.
    incarnation: u64,
    /// Number of the last command that was applied.
    last: u64,
    /// Replies that the process may not have yet, in the order of their numbers; `None` for a command that was skipped.
    answers: VecDeque<(u64, Option<Vec<u8>>)>,
    /// The numbers of the commands that a fence has refused, as long as the process may not know that.
    refused: VecDeque<u64>,
}

impl Session {
    fn answer(&self, number: u64) -> Answer {
        match self.answers.binary_search_by_key(&number, |it| it.0) {
            Ok(at) => self.answers[at]
                .1
                .clone()
                .map_or(Answer::Panicked, Answer::Reply),
            Err(_) if self.refused.binary_search(&number).is_ok() => Answer::Deposed,
            Err(_) => Answer::Unknown,
        }
    }
}

impl Sessions {
    /// Applies a command if it is the next one of its process, and its index isn't among `skips`. Returns its reply if there is one. A
    /// process resends its commands until they are committed, beginning with the first uncommitted one.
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
        while session
            .answers
            .pop_front_if(|(oldest, _)| *oldest < command.awaited)
            .is_some()
        {}
        while session
            .refused
            .pop_front_if(|it| *it < command.awaited)
            .is_some()
        {}
        let is_refused = command.fence.is_some_and(|(name, token)| {
            let highest = self.fences.entry(name.to_vec()).or_default();
            *highest = token.max(*highest);
            token < *highest
        });
        if is_refused {
            session.refused.push_back(command.number);
        } else if let Some(payload) = command.payload {
            let index = self.commands + 1;
            if skips.contains(&index) {
                session.answers.push_back((command.number, None));
                self.skipped.insert(index);
                if self.skipped.len() > SKIPPED_MAX {
                    self.skipped.pop_first();
                }
            } else if let Some(reply) = state.apply(index, payload)? {
                session.answers.push_back((command.number, Some(reply)));
            }
            self.commands = index;
        }
        session.last = command.number;
        let answer = session.answers.back().filter(|it| it.0 == command.number);
        Ok(answer.and_then(|it| it.1.as_deref()))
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

    /// Returns the answers to a process's commands from number `first` on, as far as they have been applied.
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

    impl State for u8 {
        fn apply(&mut self, _: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
            *self += command[0];
            Ok(Some(vec![*self]))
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
                fence: None,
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
