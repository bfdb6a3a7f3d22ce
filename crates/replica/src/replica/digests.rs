//! Compares what commands have done on the members, so that an `apply` that isn't deterministic is noticed.
//!
//! Shortly after it has applied commands, a member sends the digests of their replies, and that of its state. States can only be
//! compared if both members have paused after the same command.

use alloc::collections::VecDeque;
use core::time::Duration;

use ringwright_map::VecMap;
use xxhash_rust::xxh3::xxh3_64;

use super::Replica;
use crate::State;
use crate::log::length;
use crate::message::{Digests, TermMessage};
use crate::output::{Culprit, Output};

/// Time from a command to the message with its digest.
const DELAY: Duration = Duration::from_millis(100);
/// The number of commands that are remembered, and sent at most. A busier replica only compares some of its commands.
const KEPT: usize = 4096;
const SENT: usize = 256;
/// The bytes of a command that are kept to name it.
const EXCERPT: usize = 40;

pub(super) fn excerpt(command: &[u8]) -> &[u8] {
    &command[..command.len().min(EXCERPT)]
}

#[derive(Debug)]
struct Noted {
    reply: u16,
    node: u32,
    len: usize,
    start: [u8; EXCERPT],
}

/// The latest commands of this member.
#[derive(Debug, Default)]
pub(super) struct Recent {
    commands: VecDeque<Noted>,
    /// The index of the last one, and of the last one that was sent.
    index: u64,
    sent: u64,
    pub(super) due: Option<Duration>,
    /// The last digest of each member's state, with its index.
    states: VecMap<u32, (u64, u64)>,
    /// The last index at which each member's state was equal to this one.
    equal: VecMap<u32, u64>,
    /// The first difference from each member.
    pub(super) differences: VecMap<u32, Culprit>,
}

impl Recent {
    pub(super) fn note(
        &mut self,
        now: Duration,
        index: u64,
        node: u32,
        command: &[u8],
        reply: &[u8],
    ) {
        if index != self.index + 1 {
            self.commands.clear();
        } else if self.commands.len() == KEPT {
            self.commands.pop_front();
        }
        let [low, high, ..] = xxh3_64(reply).to_le_bytes();
        let (len, mut start) = (excerpt(command).len(), [0; EXCERPT]);
        start[..len].copy_from_slice(excerpt(command));
        let reply = u16::from_le_bytes([low, high]);
        self.commands.push_back(Noted {
            reply,
            node,
            len,
            start,
        });
        self.index = index;
        self.due.get_or_insert(now + DELAY);
    }

    /// The state is replaced.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    fn noted(&self, index: u64) -> Option<&Noted> {
        let age = length(self.index.checked_sub(index)?);
        self.commands
            .get(self.commands.len().checked_sub(age.checked_add(1)?)?)
    }
}

impl<S: State> Replica<S> {
    pub(super) fn send_digests(&mut self, now: Duration) {
        let recent = &mut self.digests;
        if recent.due.take_if(|at| *at <= now).is_none() || self.applier.is_void {
            return;
        }
        let count = length(recent.index - recent.sent.min(recent.index)).min(SENT);
        let replies = recent
            .commands
            .range(recent.commands.len().saturating_sub(count)..);
        let is_paused = count < SENT && recent.index == self.applier.sessions.commands;
        let digests = Digests {
            version: self.config.version,
            index: recent.index,
            replies: replies.map(|it| it.reply).collect(),
            state: is_paused.then(|| self.state.digest()).flatten(),
        };
        recent.sent = recent.index;
        // While commands keep coming, a lost message has successors, and one on the ring would interrupt their sender.
        let is_busy = self.fetching.commands_at.is_some_and(|at| now < at + DELAY);
        if is_busy && self.may_bypass_ring(now) {
            self.on_digests(self.config.me, &digests);
            self.send_direct(TermMessage::Digests(digests));
        } else {
            self.send_in_term(TermMessage::Digests(digests));
        }
    }

    pub(super) fn on_digests(&mut self, from: u32, digests: &Digests) {
        if digests.version != self.config.version {
            return;
        }
        let indices = (0..=digests.index).rev();
        let replies = digests.replies.iter().rev().take(SENT).zip(indices);
        let differs = |(reply, index): &(&u16, u64)| {
            self.digests
                .noted(*index)
                .is_some_and(|it| it.reply != **reply)
        };
        if let Some(index) = replies.filter(differs).map(|it| it.1).min() {
            self.report_difference(from, index, index - 1);
        }
        let Some(state) = digests.state else {
            return;
        };
        self.digests.states.insert(from, (digests.index, state));
        let Some(&(index, own)) = self.digests.states.get(&self.config.me) else {
            return;
        };
        for (node, (at, other)) in self.digests.states.clone() {
            if at == index && other == own {
                self.digests.equal.insert(node, index);
            } else if at == index {
                let equal = self.digests.equal.get(&node).copied().unwrap_or(0);
                self.report_difference(node, index, equal);
            }
        }
    }

    fn report_difference(&mut self, node: u32, index: u64, equal: u64) {
        let recent = &mut self.digests;
        if let Some(noted) = recent
            .noted(index)
            .filter(|_| !recent.differences.contains_key(&node))
        {
            let culprit = Culprit {
                index,
                node: noted.node,
                start: noted.start[..noted.len].into(),
            };
            recent.differences.insert(node, culprit.clone());
            self.outputs.push_back(Output::Differs {
                node,
                culprit,
                equal,
            });
        }
    }
}
