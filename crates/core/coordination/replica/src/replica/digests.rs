//! Compares what commands have done on the members, so that an `apply` that isn't deterministic is noticed.
//!
//! Shortly after it has applied commands, a member sends the digests of their replies, and that of its state. States can only be
//! compared if both members have paused after the same command.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::Replica;
use crate::apply::Effect;
use crate::log::to_usize;
use crate::message::{Digests, Signal, SignalKind};
use crate::output::{CommandExcerpt, Output};

/// Time from a command to the message with its digest.
const DELAY: Duration = Duration::from_millis(100);
/// The number of commands whose digests are remembered.
const KEPT: usize = 4096;
/// The largest number of digests in one message. A busier replica only compares some of its commands.
const SENT: usize = 256;

/// How far the next message with digests has got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Step {
    /// No message is due.
    #[default]
    Idle,
    /// The next batch is to bring back the digest of the state.
    Wanted,
    /// The caller is applying that batch.
    Asked,
}

/// The digests of this member's latest commands, and the results of comparing them.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct RecentDigests {
    /// The latest commands, oldest first.
    commands: VecDeque<Effect>,
    /// The progress of the next message with digests.
    step: Step,
    /// The index of the last command that was applied.
    index: u64,
    /// The index of the last command whose digest was sent.
    sent: u64,
    /// When to send the next message with digests.
    pub(super) due: Option<Duration>,
    /// The last digest of each member's state, with its index.
    states: VecMap<u32, (u64, u64)>,
    /// The last index at which each member's state was equal to this member's state.
    equal: VecMap<u32, u64>,
    /// The first difference from each member.
    pub(super) differences: VecMap<u32, CommandExcerpt>,
}

impl RecentDigests {
    fn note(&mut self, now: Duration, effect: Effect) {
        if effect.index != self.index + 1 {
            self.commands.clear();
        } else if self.commands.len() == KEPT {
            self.commands.pop_front();
        }
        self.index = effect.index;
        self.commands.push_back(effect);
        self.due.get_or_insert(now + DELAY);
    }

    /// Returns true if a batch has to go to the state for its digest, even without commands.
    pub(super) fn is_wanted(&self) -> bool {
        self.step == Step::Wanted
    }

    /// A batch goes to the state. Returns true if the batch is to bring back the state's digest.
    pub(super) fn begin_batch(&mut self) -> bool {
        let is_wanted = self.is_wanted();
        if is_wanted {
            self.step = Step::Asked;
        }
        is_wanted
    }

    /// Returns the number of commands for the next message.
    fn unsent_count(&self) -> usize {
        to_usize(self.index - self.sent.min(self.index)).min(SENT)
    }

    /// Forgets all digests, because the state is replaced.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    fn noted(&self, index: u64) -> Option<&Effect> {
        let age = to_usize(self.index.checked_sub(index)?);
        self.commands
            .get(self.commands.len().checked_sub(age.checked_add(1)?)?)
    }
}

impl Replica {
    pub(super) fn on_digest_timeout(&mut self, now: Duration) {
        let recent = &mut self.digests;
        if recent.due.take_if(|at| *at <= now).is_none() || self.applier.is_invalid {
            return;
        }
        if recent.unsent_count() < SENT {
            recent.step = Step::Wanted;
        } else {
            // A busy member rarely pauses after the same command as the other members, so a digest of its state would be wasted.
            self.send_digests(now, None);
        }
    }

    /// Records the effects of an applied batch, and the digest of the state after it.
    pub(super) fn on_effects(&mut self, now: Duration, effects: Vec<Effect>, state: Option<u64>) {
        for effect in effects {
            self.digests.note(now, effect);
        }
        if self.digests.step == Step::Asked {
            self.digests.step = Step::Idle;
            let is_paused = self.digests.index == self.applier.commands;
            self.send_digests(now, state.filter(|_| is_paused));
        }
    }

    fn send_digests(&mut self, now: Duration, state: Option<u64>) {
        let recent = &mut self.digests;
        let first = recent.commands.len().saturating_sub(recent.unsent_count());
        let replies = recent.commands.range(first..);
        let digests = Digests {
            version: self.config.version,
            index: recent.index,
            replies: replies.map(|it| it.reply).collect(),
            state,
        };
        recent.sent = recent.index;
        self.on_digests(self.config.me, &digests);
        let Some(following) = self.phase.following() else {
            return;
        };
        // Digests that are lost aren't repeated. The next commands bring new ones.
        for &to in following.members.iter().filter(|it| **it != self.config.me) {
            let (term, kind) = (following.term, SignalKind::Digests(digests.clone()));
            self.links
                .signal(now, to, Signal { term, kind }, &mut self.outputs);
        }
    }

    /// Compares a member's digests with this member's own.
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
            let command = noted.command();
            recent.differences.insert(node, command.clone());
            self.outputs.push_back(Output::Differs {
                node,
                command,
                equal,
            });
        }
    }
}
