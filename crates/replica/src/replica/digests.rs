//! Compares what commands have done on the members, so that an `apply` that isn't deterministic is
//! noticed.
//!
//! Shortly after it has applied commands, a member sends the digests of their replies. That names
//! the command at fault. The module `comparing` finds the differences that no reply shows. While
//! commands are rare and the state keeps up, their digests wait for that comparison, and share its
//! datagrams.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::apply::Effect;
use crate::config::FEW_UNREPORTED;
use crate::format::message::{Digests, SignalKind};
use crate::log::to_usize;
use crate::output::{CommandExcerpt, Output};
use crate::peers::align;
use crate::shared::Shared;

/// Time from a command to the message with its digest.
const DELAY: Duration = Duration::from_millis(100);
/// The number of commands whose digests are remembered.
const KEPT: usize = 4096;
/// The largest number of digests in one message. A busier replica only compares some of its
/// commands.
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
    /// When to send the next message with digests, or to decide that it can wait.
    due: Option<Duration>,
    /// When to send the digests that are waiting for a comparison, if none has come by then.
    postponed_until: Option<Duration>,
    /// The members that have reported congestion with their digests, and until when each report
    /// counts.
    congested: VecMap<u32, Duration>,
    /// The first difference from each member.
    pub(super) differences: VecMap<u32, CommandExcerpt>,
}

impl RecentDigests {
    /// Records the effects of an applied batch. Even without any, the other members learn how far
    /// the state has got.
    pub(super) fn note(&mut self, now: Duration, effects: Vec<Effect>) {
        for effect in effects {
            if effect.index != self.index + 1 {
                self.commands.clear();
            } else if self.commands.len() == KEPT {
                self.commands.pop_front();
            }
            self.index = effect.index;
            self.commands.push_back(effect);
        }
        self.due.get_or_insert(align(now + DELAY));
    }

    /// Describes the command with this index, as far as it is remembered.
    pub(super) fn excerpt(&self, index: u64) -> CommandExcerpt {
        let unknown = CommandExcerpt {
            index,
            node: 0.into(),
            start: Vec::new(),
        };
        self.noted(index).map_or(unknown, Effect::command)
    }

    /// Returns the number of commands for the next message.
    fn unsent_count(&self) -> usize {
        to_usize(self.index - self.sent.min(self.index)).min(SENT)
    }

    /// Returns true if so many other voters are congested that the remaining voters are no
    /// majority.
    pub(super) fn is_majority_congested(&self, shared: &Shared) -> bool {
        let congested = self
            .congested
            .iter()
            .filter(|(node, until)| shared.now < **until && shared.voters.contains(**node));
        congested.count() >= shared.voters.len().div_ceil(2).max(1)
    }

    /// Returns when to call [`RecentDigests::on_timeout`].
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let times = self.congested.values().copied().chain(self.due);
        times.chain(self.postponed_until).min()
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

    pub(super) fn on_timeout(&mut self, shared: &mut Shared, is_congested: bool) {
        self.congested.retain(|_, until| shared.now < *until);
        let mut is_due = self.postponed_until.is_some_and(|at| at <= shared.now);
        if let Some(at) = self.due.take_if(|at| *at <= shared.now) {
            let until = at + shared.config.report_patience().saturating_sub(DELAY);
            // The others act on a report that this member is congested or stalled, or has loaded a
            // snapshot, in which case it has no digests.
            is_due |= is_congested
                || shared.progress.stall.is_some()
                || !(1..FEW_UNREPORTED).contains(&(self.unsent_count() as u64))
                || *self.postponed_until.get_or_insert(until) <= shared.now;
        }
        if is_due {
            self.send(shared, is_congested);
        }
    }

    /// Sends the digests that the other members lack, if there are any.
    pub(super) fn send_unsent(&mut self, shared: &mut Shared, is_congested: bool) {
        if self.unsent_count() > 0 {
            self.send(shared, is_congested);
        }
    }

    fn send(&mut self, shared: &mut Shared, is_congested: bool) {
        (self.due, self.postponed_until) = (None, None);
        if shared.progress.is_invalid {
            return;
        }
        let first = self.commands.len().saturating_sub(self.unsent_count());
        let replies = self.commands.range(first..);
        let digests = Digests {
            version: shared.config.version,
            reached: shared.progress.commands,
            is_congested,
            index: self.index,
            replies: replies.map(|it| it.reply).collect(),
        };
        self.sent = self.index;
        let Some(following) = shared.following.as_ref() else {
            return;
        };
        // Digests that are lost aren't repeated. The next commands bring new ones.
        for to in following.members.clone() {
            shared.signal(to, SignalKind::Digests(digests.clone()));
        }
    }

    /// Compares a member's digests with this member's own.
    pub(super) fn on_digests(&mut self, shared: &mut Shared, from: u32, other: &Digests) {
        if other.is_congested {
            self.congested.insert(from, shared.now + 3 * DELAY);
        } else {
            self.congested.remove(&from);
        }
        if let Some(hello) = shared.hellos.get_mut(&from) {
            hello.applied = hello.applied.max(other.reached);
        }
        // A member that is stalled has to know who is further, before anybody skips the command.
        if other.reached < shared.progress.commands {
            self.postponed_until = self.postponed_until.map(|_| shared.now);
        }
        // Members that are ahead may still have migrated different snapshots.
        if other.version != shared.config.version || shared.is_ahead() {
            return;
        }
        let indices = (0..=other.index).rev();
        let replies = other.replies.iter().rev().take(SENT).zip(indices);
        let differs =
            |(reply, index): &(&u16, u64)| self.noted(*index).is_some_and(|it| it.reply != **reply);
        if let Some(index) = replies.filter(differs).map(|it| it.1).min() {
            self.report_difference(shared, from, self.excerpt(index), index - 1);
        }
    }

    /// Reports the first difference from a member. `equal` is the index of the last command after
    /// which none was seen.
    pub(super) fn report_difference(
        &mut self,
        shared: &mut Shared,
        node: u32,
        command: CommandExcerpt,
        equal: u64,
    ) {
        if !self.differences.contains_key(&node) {
            self.differences.insert(node, command.clone());
            shared.outputs.push_back(Output::Differs {
                node,
                command,
                equal,
            });
        }
    }
}
