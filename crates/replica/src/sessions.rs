//! Applies each command once, however often it was sent, and keeps its reply until the process has it.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::State;
use crate::batch::Command;

/// The current process of each node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sessions(BTreeMap<u32, Session>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Session {
    incarnation: u64,
    /// Number of the last command that was applied.
    last: u64,
    /// Replies that the process may not have yet, in the order of their numbers.
    answers: VecDeque<(u64, Vec<u8>)>,
}

impl Sessions {
    /// Applies a command if it is the next one of its process. A process resends its commands until they are committed, beginning with
    /// the first uncommitted one.
    pub(crate) fn apply(&mut self, command: &Command, state: &mut impl State) {
        let session = self.0.entry(command.node).or_default();
        if session.incarnation != command.incarnation && command.number == 1 {
            *session = Session {
                incarnation: command.incarnation,
                ..Session::default()
            };
        }
        if session.incarnation != command.incarnation || command.number != session.last + 1 {
            return;
        }
        session.last = command.number;
        while let Some((oldest, _)) = session.answers.front()
            && *oldest < command.awaited
        {
            session.answers.pop_front();
        }
        if let Some(payload) = command.payload {
            let answer = state.apply(payload);
            session.answers.push_back((command.number, answer));
        }
    }

    /// Returns the reply to a process's command; `None` if it hasn't been applied, or was withdrawn.
    pub(crate) fn answer(&self, node: u32, incarnation: u64, number: u64) -> Option<&Vec<u8>> {
        let session = self
            .0
            .get(&node)
            .filter(|session| session.incarnation == incarnation)?;
        let at = session.answers.binary_search_by_key(&number, |it| it.0);
        Some(&session.answers[at.ok()?].1)
    }

    /// Returns the number of a process's last applied command.
    pub(crate) fn last(&self, node: u32, incarnation: u64) -> u64 {
        let session = self
            .0
            .get(&node)
            .filter(|session| session.incarnation == incarnation);
        session.map_or(0, |session| session.last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    impl State for u8 {
        fn apply(&mut self, command: &[u8]) -> Vec<u8> {
            *self += command[0];
            vec![*self]
        }
        fn save(&self) -> Option<Vec<u8>> {
            Some(vec![*self])
        }
        fn load(&mut self, saved: &[u8]) -> bool {
            *self = saved[0];
            true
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
            };
            sessions.apply(&command, &mut sum);
            (sum, sessions.0[&node].answers.len())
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
        assert_eq!(sessions.answer(1, 6, 1), Some(&vec![5]));
        assert_eq!(sessions.answer(1, 5, 3), None);
        assert_eq!((sessions.last(1, 6), sessions.last(3, 1)), (1, 0));
    }
}
