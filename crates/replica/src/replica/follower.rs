//! What every member of a term does with the term's entries: it moves them into its log, and
//! acknowledges what it has stored.

use alloc::vec::Vec;
use core::mem::replace;

use crate::following::Following;
use crate::format::message::{Admission, Proposal, Request, Roster};
use crate::format::stored::{Change, Entry, LogCondition, Position};
use crate::log::to_usize;
use crate::shared::Shared;

/// This member's progress under its present admission.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Follower {
    /// The highest index that is synced to this member's disk.
    pub(super) durable_index: u64,
    /// The highest index that this member has acknowledged to the sequencer.
    pub(super) ack_sent_index: u64,
    /// True while the sequencer sends no new entries, because this member couldn't keep them.
    pub(super) is_paused: bool,
}

impl Follower {
    /// Begins to follow a term. The log has nothing committed that the term lacks.
    pub(super) fn begin(shared: &mut Shared, sequencer: u32, admission: Admission) -> Self {
        let Proposal { term, last, .. } = admission.proposal;
        let (is_in_term, is_sequencer, mut follower) = (
            shared.log.last().term == term,
            sequencer == shared.config.me,
            Self::default(),
        );
        // The first state is the sequencer's.
        let founds = last.index == 0 && is_sequencer;
        let is_matched = is_in_term || shared.log.contains(last) || founds;
        if is_matched && !is_in_term && shared.log.last() != last {
            shared.save(Change::Truncate(last.index));
        }
        let following = Following {
            term,
            sequencer,
            is_sequencer,
            admission: admission.number,
            first_index: last.index + 1,
            admission_index: admission.end.max(last.index + 1),
            is_matched,
            ..Following::default()
        };
        if is_in_term {
            // The new admission needs a new report of the entries that the log already has.
            let end = shared.log.last().index;
            match shared.saves.pending.back_mut() {
                Some(save) => save.stores = Some((term, end)),
                None => follower.durable_index = end,
            }
        }
        shared.tail.resume(admission.after);
        shared.following = Some(following);
        on_roster(shared, admission.roster);
        follower
    }

    /// Moves entries from the tail into the log. What has to stay in the tail is bounded, since
    /// committed entries can be fetched later.
    pub(super) fn fill_log(&mut self, shared: &mut Shared) {
        let Some(following) = &shared.following else {
            return;
        };
        let (needed, committed) = (following.admission_index, following.commit_index);
        if following.is_matched && shared.log.base.is_some() {
            while shared.tail.before().index < shared.log.last().index
                && shared.tail.pop().is_some()
            {}
            while shared.tail.before() == shared.log.last()
                && shared.can_append()
                && let Some(entry) = shared.tail.pop()
            {
                shared.save(Change::Append(entry));
                shared.save_committed();
            }
            // Sound logs have agreed on this term, so its beginning has all that was committed
            // before. A log that was lost during the term also needs all that it has acknowledged
            // since.
            if shared.log.condition != LogCondition::Sound && shared.log.last().index >= needed {
                shared.save(Change::Condition(shared.log.history, LogCondition::Sound));
            }
        }
        let (first, may_pause) = (shared.tail.before(), !shared.is_sequencer());
        shared.tail.trim(shared.config.buffer_bytes, committed);
        // Entries that are dropped here would cross the link twice, and a narrow link could then
        // never close the gap.
        if shared.tail.before() != first && may_pause {
            self.set_paused(shared, true);
        }
    }

    /// Tells the sequencer to hold new entries back, or to send them again.
    pub(super) fn set_paused(&mut self, shared: &mut Shared, is_paused: bool) {
        if replace(&mut self.is_paused, is_paused) != is_paused {
            shared.request(Request::Pause(is_paused));
        }
    }

    /// Reports that all records up to the record with this number are stored.
    pub(super) fn on_saved(&mut self, shared: &mut Shared, id: u64) {
        while shared.saves.done < id
            && let Some(save) = shared.saves.pending.pop_front()
        {
            shared.saves.done += 1;
            shared.saves.bytes -= save.bytes;
            shared.saves.sync_time = shared.now.saturating_sub(save.at);
            if let (Some(following), Some((term, index))) = (&shared.following, save.stores)
                && following.term == term
            {
                self.durable_index = index;
            }
        }
    }

    /// Acknowledges what this member has stored, once that includes all entries from before its
    /// admission.
    pub(super) fn report_stored(&mut self, shared: &mut Shared) {
        let Some(following) = shared.following.as_ref() else {
            return;
        };
        let saved = self.durable_index;
        // While the stream is full, the next report covers everything that is stored meanwhile.
        let can_send = following.is_sequencer || shared.links.can_send(following.sequencer);
        if following.is_matched
            && saved >= following.admission_index
            && saved > self.ack_sent_index
            && can_send
        {
            self.ack_sent_index = saved;
            shared.request(Request::Stored(saved));
        }
    }
}

/// Handles the sequencer's next entries.
pub(super) fn on_append(shared: &mut Shared, after: Position, entries: Vec<Entry>, committed: u64) {
    let Some(following) = shared.following.as_mut() else {
        return;
    };
    following.commit_index = following.commit_index.max(committed);
    following.majority_index = following.commit_index;
    if after.index > shared.tail.end().index {
        shared.tail.resume(after);
    }
    // An admission that this member has ignored makes the sequencer repeat entries.
    let known = to_usize(shared.tail.end().index - after.index);
    for entry in entries.into_iter().skip(known) {
        shared.tail.push(entry);
    }
}

/// Adopts the sequencer's list of voters and members.
pub(super) fn on_roster(shared: &mut Shared, roster: Roster) {
    if let Some(following) = shared.following.as_mut() {
        (following.members, following.stored) = (roster.members, roster.stored);
        following.ready = roster.ready;
        (following.voters_index, shared.voters) = (roster.voters_index, roster.voters);
    }
}
