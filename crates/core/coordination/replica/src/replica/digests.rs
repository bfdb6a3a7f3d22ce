//! Compares what commands have done on the members, so that an `apply` that isn't deterministic is noticed.
//!
//! Shortly after it has applied commands, a member sends the digests of their replies. That names the command at fault. The
//! module `comparing` finds the differences that no reply shows.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::Replica;
use crate::apply::Effect;
use crate::format::message::{Digests, Signal, SignalKind};
use crate::log::to_usize;
use crate::output::{CommandExcerpt, Output};

/// Time from a command to the message with its digest.
const DELAY: Duration = Duration::from_millis(100);
/// The number of commands whose digests are remembered.
const KEPT: usize = 4096;
/// The largest number of digests in one message. A busier replica only compares some of its commands.
const SENT: usize = 256;

/// The digests of this member's latest commands, and the results of comparing them.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct RecentDigests {
    /// The latest commands, oldest first.
    commands: VecDeque<Effect>,
    /// The index of the last command that was applied.
    index: u64,
    /// The index of the last command whose digest was sent.
    sent: u64,
    /// When to send the next message with digests.
    pub(super) due: Option<Duration>,
    /// The first difference from each member.
    pub(super) differences: VecMap<u32, CommandExcerpt>,
}

impl RecentDigests {
    /// Records the effects of an applied batch.
    pub(super) fn note(&mut self, now: Duration, effects: Vec<Effect>) {
        for effect in effects {
            if effect.index != self.index + 1 {
                self.commands.clear();
            } else if self.commands.len() == KEPT {
                self.commands.pop_front();
            }
            self.index = effect.index;
            self.commands.push_back(effect);
            self.due.get_or_insert(now + DELAY);
        }
    }

    /// Describes the command with this index, as far as it is remembered.
    pub(super) fn excerpt(&self, index: u64) -> CommandExcerpt {
        let unknown = CommandExcerpt {
            index,
            node: 0,
            start: Vec::new(),
        };
        self.noted(index).map_or(unknown, Effect::command)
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
        if self.digests.due.take_if(|at| *at <= now).is_none() || self.applier.is_invalid {
            return;
        }
        let recent = &mut self.digests;
        let first = recent.commands.len().saturating_sub(recent.unsent_count());
        let replies = recent.commands.range(first..);
        let digests = Digests {
            version: self.config.version,
            index: recent.index,
            replies: replies.map(|it| it.reply).collect(),
        };
        recent.sent = recent.index;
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
        if let Some(hello) = self.hellos.get_mut(&from) {
            hello.applied = hello.applied.max(digests.index);
        }
        // Members that are ahead may still have migrated different snapshots.
        if digests.version != self.config.version || self.is_ahead() {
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
            self.report_difference(from, self.digests.excerpt(index), index - 1);
        }
    }

    /// Reports the first difference from a member. `equal` is the index of the last command after which none was seen.
    pub(super) fn report_difference(&mut self, node: u32, command: CommandExcerpt, equal: u64) {
        if !self.digests.differences.contains_key(&node) {
            self.digests.differences.insert(node, command.clone());
            self.outputs.push_back(Output::Differs {
                node,
                command,
                equal,
            });
        }
    }
}
