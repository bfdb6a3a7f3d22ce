//! The state of a term: what each member has stored, the entries that aren't in the log yet, and the pending read barrier.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::log::{Entry, Position, Term};
use crate::voter::{DiskId, Voters};

/// A term that this member follows.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Following {
    pub(crate) term: Term,
    pub(crate) proposer: u32,
    /// Index of the term's first entry, and of the one that names the latest voters.
    pub(crate) first: u64,
    pub(crate) voters_index: u64,
    /// True once this member's log is known to be a beginning of the term's log.
    pub(crate) is_matched: bool,
    /// False while this member waits for its node's vote. Its commands would end the session of the machine that still has the vote.
    pub(crate) sends_commands: bool,
    /// The disk of each member that has sent something in this term.
    disks: VecMap<u32, DiskId>,
    /// Index up to which each member has stored the log.
    stored: VecMap<u32, u64>,
    /// Index up to which a majority has: of the voters at that time, which may have changed since.
    pub(crate) majority: u64,
    /// Index up to which all holders of leases have too.
    pub(crate) committed: u64,
    /// Index up to which this member has stored the log, has reported it in any way, has done so through the ring, and has received that
    /// report.
    pub(crate) saved: u64,
    pub(crate) reported: u64,
    pub(crate) ordered: u64,
    pub(crate) delivered: u64,
    /// Index up to which this member had reported the log when it lost that log in this term; 0 if it hasn't.
    pub(crate) lost: u64,
    /// Reports go through the ring until they reach the entry before the last reminder, and until this time.
    pub(crate) reminded: u64,
    pub(crate) ordered_until: Duration,
    /// The last entry when this member sent a reminder, and since when and at which committed index it waits for later ones.
    pub(crate) reminder_sent: u64,
    pub(crate) waiting: Option<(Duration, u64)>,
    pub(crate) barrier: Option<ReadBarrier>,
    /// Entry of the voters that this member has proposed to change.
    pub(crate) proposed: u64,
    /// The command at which each member has last panicked.
    pub(crate) panicked: VecMap<u32, u64>,
    /// The command whose panic this member has reported.
    pub(crate) reported_panic: u64,
}

/// A question to all members, whose answers confirm the term before reads are answered.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct ReadBarrier {
    pub(crate) number: u64,
    pub(crate) sent: Duration,
    pub(crate) lease: bool,
    /// Raft's read index: the last entry before the barrier in the ring's order.
    pub(crate) read_index: Option<u64>,
    pub(crate) acks: BTreeSet<u32>,
    pub(crate) reads: Vec<u64>,
}

impl Following {
    pub(crate) fn new(term: Term, first: u64, proposer: u32) -> Self {
        Self {
            term,
            proposer,
            first,
            voters_index: first,
            ..Self::default()
        }
    }

    /// Returns true once a majority has stored the term's first entry. All members see that at the same point of the order.
    pub(crate) fn is_established(&self) -> bool {
        self.majority >= self.first
    }

    pub(crate) fn stored_by(&self, node: u32) -> u64 {
        self.stored.get(&node).copied().unwrap_or(0)
    }

    /// Returns the disk with which a member follows the term, once the member has sent something.
    pub(crate) fn disk_of(&self, node: u32) -> Option<DiskId> {
        self.disks.get(&node).copied()
    }

    /// Records the disk of a message's sender. Returns false if that node follows the term with another disk.
    pub(crate) fn note_disk(&mut self, node: u32, disk: DiskId) -> bool {
        *self.disks.entry(node).or_insert(disk) == disk
    }

    /// Returns up to which index this disk has stored the log. Another disk of the same node doesn't count.
    pub(crate) fn stored_on(&self, node: u32, disk: DiskId) -> u64 {
        if self.disk_of(node) == Some(disk) {
            self.stored_by(node)
        } else {
            0
        }
    }

    /// Returns true if the members for which `agrees` holds have the disks of a majority.
    pub(crate) fn is_majority(&self, voters: &Voters, agrees: impl Fn(u32) -> bool) -> bool {
        voters.is_majority(|node, disk| self.disk_of(node) == Some(disk) && agrees(node))
    }

    /// Records up to which index a member has stored the log.
    pub(crate) fn note_stored(&mut self, from: u32, index: u64) {
        let stored = self.stored.entry(from).or_default();
        *stored = index.max(*stored);
    }

    /// Forgets what a member has reported. What was committed stays so.
    pub(crate) fn forget_stored(&mut self, from: u32) {
        self.stored.remove(&from);
    }

    /// Finds up to which index a majority has stored the log. These are the `voters` at the entry `end`; later ones aren't known here.
    pub(crate) fn count(&mut self, voters: &Voters, end: u64) {
        if self.majority >= end {
            return;
        }
        let indices = self.stored.values().map(|index| end.min(*index));
        let has_majority = |index: &u64| {
            *index > self.majority
                && voters.is_majority(|node, disk| self.stored_on(node, disk) >= *index)
        };
        self.majority = indices.filter(has_majority).fold(self.majority, u64::max);
    }
}

/// The latest entries of the term, until the log takes them: at once, unless it lacks earlier ones or its disk is too far behind.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Tail {
    /// The position before the first of them.
    before: Position,
    entries: VecDeque<Entry>,
    pub(crate) bytes: usize,
}

impl Tail {
    pub(crate) fn before(&self) -> Position {
        self.before
    }

    /// Returns the position of the term's latest entry.
    pub(crate) fn end(&self) -> Position {
        Position {
            term: self.entries.back().map_or(self.before.term, |it| it.term),
            index: self.before.index + self.entries.len() as u64,
        }
    }

    /// A term begins after this position. The entries stay if they end there.
    pub(crate) fn resume(&mut self, last: Position) {
        if self.end() != last {
            *self = Self {
                before: last,
                ..Self::default()
            };
        }
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        self.bytes += entry.size();
        self.entries.push_back(entry);
    }

    pub(crate) fn pop(&mut self) -> Option<Entry> {
        let entry = self.entries.pop_front()?;
        self.bytes -= entry.size();
        (self.before.term, self.before.index) = (entry.term, self.before.index + 1);
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_majority_index_follows_the_voters_up_to_the_last_known_entry() {
        let mut following = Following::new(Term::default(), 5, 1);
        let voters = Voters::first((1..=4).map(|node| (node, Some(node.into()))));
        let mut on_stored = |(from, disk, index)| {
            following.note_disk(from, disk);
            following.note_stored(from, index);
            following.count(&voters, 8);
            following.majority
        };
        // Node 4 has another disk than the one with its vote, and node 5 is no voter.
        let reports = [(1, 1, 7), (4, 9, 7), (5, 5, 7), (2, 2, 6), (3, 3, 9)];
        assert_eq!(reports.map(&mut on_stored), [0, 0, 0, 0, 6]);
        assert_eq!([(2, 2, 9), (1, 1, 9)].map(on_stored), [7, 8]);
    }
}
