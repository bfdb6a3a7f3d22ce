//! Compares the members' whole states, so that damage and an `apply` that isn't deterministic are
//! noticed, and don't spread.
//!
//! The sequencer appends an entry, after which each member computes a digest of its state and sends
//! it to the other members. A member whose state differs from another member's state gives no
//! snapshot, unless more members share its digest than the other digest. If more members share the
//! other digest, the member also stops serving. A tie stops nobody, because the digest itself may
//! be at fault.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::applying::{Applier, Compaction};
use super::digests::RecentDigests;
use crate::format::message::{Request, TermMessage};
use crate::format::stored::{Change, Doubt, EntryKind};
use crate::output::{CommandExcerpt, Output};
use crate::shared::{BACKLOG_MAX, Shared};

/// The pause between two comparisons is this many times as long as the last digest has taken, so
/// digests take 2 % of one core.
const PAUSE_FACTOR: u32 = 50;
/// The longest such pause.
const PAUSE_MAX: Duration = Duration::from_hours(1);
/// How long a donor waits for another member's digest, besides twice the time of its own digest. A
/// sick member must not hold up a repair.
const PATIENCE: Duration = Duration::from_secs(2);
/// The number of comparisons whose digests are kept for members that are late.
const ROUNDS_MAX: usize = 16;

/// One comparison.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Round {
    /// The last command before the comparison, once this member has got there.
    command: Option<CommandExcerpt>,
    /// The members' answers so far; `None` for a member that can't compute a digest.
    digests: VecMap<u32, Option<u64>>,
}

impl Round {
    fn digest_of(&self, node: u32) -> Option<u64> {
        *self.digests.get(&node)?
    }

    /// Returns the number of members with this digest.
    fn count(&self, digest: u64) -> usize {
        self.digests
            .values()
            .filter(|it| **it == Some(digest))
            .count()
    }
}

/// The latest comparisons, and their results.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Comparisons {
    /// The latest comparisons, by the indices of their entries.
    rounds: BTreeMap<u64, Round>,
    /// The index of the last such entry that the state has reached.
    reached: u64,
    /// When the caller began the digest that it is computing.
    running_since: Option<Duration>,
    /// The index of that digest's entry; `None` if the state has been replaced since.
    running_index: Option<u64>,
    /// When the last digest ended.
    ended_at: Duration,
    /// How long the last digest took.
    took: Duration,
    /// The index of the last command after which each member's state was equal to this member's
    /// state.
    equal: VecMap<u32, u64>,
    /// The members whose states differ from this member's state. The value is true once this
    /// member's state counts as the right one.
    differing: VecMap<u32, bool>,
    /// The doubt from before a restart, or the finding that the state is wrong. It lasts until the
    /// state is confirmed or replaced.
    pub(super) doubt: Doubt,
    /// The index of the last comparison that has changed `doubt`.
    judged: u64,
    /// For each member that fetches a snapshot from here, the index of the log's last entry and the
    /// time when it first asked.
    transfers: VecMap<u32, (u64, Duration)>,
}

impl Comparisons {
    pub(super) fn forget_running(&mut self) {
        self.running_index = None;
    }

    /// Forgets a member's request for a snapshot, so that its next request needs a new comparison.
    pub(super) fn end_transfer(&mut self, node: u32) {
        self.transfers.remove(&node);
    }

    /// Forgets the results for a member whose state is gone.
    pub(super) fn forget_member(&mut self, node: u32) {
        self.differing.remove(&node);
        for round in self.rounds.values_mut() {
            round.digests.remove(&node);
        }
    }

    fn round(&mut self, index: u64) -> &mut Round {
        if self.rounds.len() >= ROUNDS_MAX && !self.rounds.contains_key(&index) {
            self.rounds.pop_first();
        }
        self.rounds.entry(index).or_default()
    }

    /// Returns from when this member is ready for the next regular comparison; `None` while it is
    /// computing a digest.
    pub(super) fn rested_at(&self) -> Option<Duration> {
        self.running_since
            .is_none()
            .then(|| self.ended_at + (self.took * PAUSE_FACTOR).min(PAUSE_MAX))
    }

    /// Returns the index of the last comparison that this member has taken part in, and the digests
    /// that it has of that comparison.
    pub(super) fn latest(&self, me: u32) -> Option<(u64, BTreeMap<u32, Option<u64>>)> {
        let (index, round) = self
            .rounds
            .iter()
            .rfind(|(_, it)| it.digests.contains_key(&me))?;
        Some((*index, round.digests.clone().into_iter().collect()))
    }

    /// Returns the request for a digest, if the state has just reached a comparison.
    pub(super) fn begin_digest(
        &mut self,
        shared: &Shared,
        applier: &Applier,
        replies: &RecentDigests,
    ) -> Option<Box<Compaction>> {
        shared.config.comparison_pause?;
        let index = shared.progress.applied;
        // Nobody waits for a comparison from before this member's admission.
        let is_new = index > self.reached.max(shared.following.as_ref()?.admission_index);
        // A state that has stopped at a command may have a part of the next entry.
        let is_at_entry = !shared.progress.is_applying
            && !shared.progress.is_invalid
            && shared.progress.stall.is_none();
        if !is_new || !is_at_entry || shared.log.entry(index)?.kind != EntryKind::Compare {
            return None;
        }
        self.reached = index;
        if self.running_since.is_some() || shared.is_ahead() {
            return None;
        }
        self.round(index).command = Some(replies.excerpt(shared.progress.commands));
        (self.running_since, self.running_index) = (Some(shared.now), Some(index));
        Some(Box::new(applier.way_to_state(shared, false)))
    }

    /// Reports the result of an [`Output::Digest`]; `None` if the state has no digest.
    pub(super) fn on_digested(
        &mut self,
        shared: &mut Shared,
        replies: &mut RecentDigests,
        digest: Option<u64>,
    ) {
        let (me, now) = (shared.config.me, shared.now);
        let began = self.running_since.take().unwrap_or(now);
        (self.ended_at, self.took) = (now, now.saturating_sub(began));
        if let Some(index) = self.running_index.take() {
            self.on_state_digest(shared, replies, me, index, digest);
            for node in shared.related_members() {
                // Digests must not pile up for a member that takes nothing.
                if shared
                    .links
                    .backlog(node)
                    .is_some_and(|it| it < BACKLOG_MAX)
                {
                    shared.send_in_term(node, TermMessage::StateDigest(index, digest));
                }
            }
        }
    }

    /// Records a member's digest, and compares all digests of its round with this member's digest.
    pub(super) fn on_state_digest(
        &mut self,
        shared: &mut Shared,
        replies: &mut RecentDigests,
        from: u32,
        index: u64,
        digest: Option<u64>,
    ) {
        let round = self.round(index);
        round.digests.insert(from, digest);
        let round = round.clone();
        let (Some(own), Some(command)) = (round.digest_of(shared.config.me), &round.command) else {
            return;
        };
        let most = round.digests.values().flatten().map(|it| round.count(*it));
        let most = most.max().unwrap_or(0);
        // A late digest must not overturn the result of a later comparison.
        if most >= 2 && index >= self.judged {
            self.judged = index;
            self.doubt = if round.count(own) < most {
                Doubt::Wrong
            } else {
                Doubt::None
            };
        }
        let digests: Vec<_> = round
            .digests
            .iter()
            .filter_map(|(node, it)| Some((*node, (*it)?)))
            .collect();
        for (node, other) in digests {
            let Self {
                equal, differing, ..
            } = self;
            // A late digest only adds to the count of its round, and must not bring back an older
            // result for the other members.
            let is_news = from == node || from == shared.config.me;
            if other == own && is_news {
                equal.insert(node, command.index);
                if differing.remove(&node).is_some() {
                    replies.differences.remove(&node);
                }
            } else if other != own && (is_news || differing.contains_key(&node)) {
                let is_right = differing.entry(node).or_default();
                // A tie keeps the earlier result, because the member that has broken the tie before
                // may be the member that is being repaired.
                if round.count(own) != round.count(other) {
                    *is_right = round.count(own) > round.count(other);
                }
                let equal = equal.get(&node).copied().unwrap_or(0);
                replies.report_difference(shared, node, command.clone(), equal);
            }
        }
    }

    /// Returns what is known against this member's state.
    pub(super) fn doubt(&self, shared: &Shared) -> Doubt {
        if shared.is_store_ahead() {
            Doubt::Wrong
        } else if self.differing.values().any(|is_right| !is_right) {
            self.doubt.max(Doubt::Disputed)
        } else {
            self.doubt
        }
    }

    /// Stores the doubt, so that a restart doesn't let this member serve or donate again.
    pub(super) fn save_doubt(&mut self, shared: &mut Shared) {
        let doubt = self.doubt(shared);
        // A store that is ahead leaves commands out, and so stays wrong when the log overtakes it.
        // An only voter commits nothing meanwhile, and no comparison could ever clear its doubt.
        if shared.is_store_ahead() {
            if shared.voters.len() == 1 {
                return;
            }
            self.doubt = Doubt::Wrong;
        }
        if shared.log.doubt != doubt {
            shared.save(Change::Doubt(doubt));
        }
    }

    /// Declares that this member's state is right, and that the states which differ from it now are
    /// wrong.
    pub(super) fn trust_state(&mut self, shared: &mut Shared) {
        self.differing
            .values_mut()
            .for_each(|is_right| *is_right = true);
        self.doubt = Doubt::None;
        self.save_doubt(shared);
    }

    /// Notes a member's request for a snapshot, and asks for a comparison at its first request.
    /// Returns false if this member is no donor.
    pub(super) fn may_donate(&mut self, shared: &mut Shared, to: u32) -> bool {
        if self.doubt(shared) != Doubt::None {
            shared.outputs.push_back(Output::NoDonor(to));
            return false;
        }
        if !self.transfers.contains_key(&to) && can_compare_without(shared, to) {
            self.transfers
                .insert(to, (shared.tail.end().index, shared.now));
            shared.request(Request::Compare);
        }
        true
    }

    /// Returns true while the last part of a member's snapshot waits for a third member to confirm
    /// this member's state.
    pub(super) fn awaits_comparison(&self, shared: &Shared, to: u32) -> bool {
        let Some(&(after, asked_at)) = self.transfers.get(&to) else {
            return false;
        };
        let rounds = || {
            self.rounds
                .range(after + 1..)
                .filter_map(|(_, it)| Some((it, *it.digests.get(&shared.config.me)?)))
        };
        let is_confirmed = rounds().any(|(round, own)| own.is_none_or(|own| round.count(own) > 1));
        let is_computing = self.running_since.is_some() && rounds().next().is_none();
        !is_confirmed && (is_computing || shared.now < asked_at + 2 * self.took + PATIENCE)
    }
}

/// Returns true if this member's state can be compared with the state of another member than
/// `receiver`.
fn can_compare_without(shared: &Shared, receiver: u32) -> bool {
    let is_peer = |(node, (_, stored)): (&u32, &(_, u64))| {
        let has_same_version = shared
            .hellos
            .get(node)
            .is_some_and(|it| it.version == shared.config.version);
        ![receiver, shared.config.me].contains(node) && *stored > 0 && has_same_version
    };
    let has_peer = shared
        .following
        .as_ref()
        .is_some_and(|it| it.stored.iter().any(is_peer));
    has_peer
        && shared.config.comparison_pause.is_some()
        && !shared.is_ahead()
        && shared.progress.commands > 0
}
