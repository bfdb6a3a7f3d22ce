//! The state that a member keeps while it follows a term: how far the log is stored and committed, the read that is being confirmed, and
//! the probes of the other members. It is dropped when the term ends.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::format::message::ReadIndex;
use crate::format::stored::{DiskId, Term, Voters};
use crate::lease::Lease;
use crate::probes::Probes;
use crate::sequencer::Sequencer;

/// A term that this member follows. The sequencer follows its own term.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Following {
    /// The term.
    pub(crate) term: Term,
    /// The node that orders its entries.
    pub(crate) sequencer: u32,
    /// The sequencer's part; `None` on the other members.
    pub(crate) sequencing: Option<Box<Sequencer>>,
    /// The random number under which the sequencer has admitted this member. Each request to the sequencer carries it.
    pub(crate) admission: u64,
    /// The index of the term's first entry.
    pub(crate) first_index: u64,
    /// The index of the term's last entry when this member was admitted, but at least `first`. A log that reaches it has all that was
    /// committed until then, and all that this member has ever acknowledged in the term.
    pub(crate) admission_index: u64,
    /// The index of the entry that names the latest voters.
    pub(crate) voters_index: u64,
    /// True once this member's log is known to be a beginning of the term's log.
    pub(crate) is_matched: bool,
    /// False while this member's new disk waits for its node's vote. Its commands would end the session of the old machine, which still has
    /// the vote.
    pub(crate) sends_commands: bool,
    /// The members, as the sequencer sees them.
    pub(crate) members: BTreeSet<u32>,
    /// Each follower's disk, and the index up to which it has stored the log; 0 until it has caught up. Only the sequencer has the latest
    /// figures.
    pub(crate) stored: VecMap<u32, (DiskId, u64)>,
    /// The highest index that a majority has stored. The majority is of the voters at that time, which may have changed since.
    pub(crate) majority_index: u64,
    /// The commit index: entries up to here are committed.
    pub(crate) commit_index: u64,
    /// The highest index that is synced to this member's disk.
    pub(crate) durable_index: u64,
    /// The highest index that this member has acknowledged to the sequencer.
    pub(crate) ack_sent_index: u64,
    /// The read barrier that is in progress.
    pub(crate) barrier: Option<ReadBarrier>,
    /// The number of the last read barrier.
    pub(crate) barriers: u64,
    /// This member's read lease.
    pub(crate) lease: Lease,
    /// How promptly the other members answer.
    pub(crate) probes: Probes,
    /// The `voters_index` of the voters that this member has last proposed to change.
    pub(crate) proposed: u64,
    /// The index of the command whose panic this member has last reported, and whether it has asked to skip the command.
    pub(crate) reported_panic: (u64, bool),
}

/// A request to all voters to confirm that the term is still current. Linearizable reads wait for it.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct ReadBarrier {
    /// When it was first sent.
    pub(crate) sent: Duration,
    /// True if it also requests a lease.
    pub(crate) wants_lease: bool,
    /// The sequencer's answer.
    pub(crate) read_index: Option<ReadIndex>,
    /// The nodes and disks that still follow the term.
    pub(crate) acks: BTreeSet<(u32, DiskId)>,
    /// The reads that wait for it.
    pub(crate) reads: Vec<u64>,
}

impl ReadBarrier {
    /// Returns the sequencer's answer once a majority has confirmed the term.
    pub(crate) fn confirmed(&self) -> Option<&ReadIndex> {
        let has_acked = |node, disk| self.acks.contains(&(node, disk));
        self.read_index
            .as_ref()
            .filter(|it| it.voters.is_majority(has_acked))
    }
}

impl Following {
    /// Returns true once the term's first entry is committed.
    pub(crate) fn is_established(&self) -> bool {
        self.commit_index >= self.first_index
    }

    /// Returns the index up to which a node has stored the log; 0 if that isn't known.
    pub(crate) fn stored_by(&self, node: u32) -> u64 {
        self.stored.get(&node).map_or(0, |it| it.1)
    }

    /// Returns the disk with which a member follows the term.
    pub(crate) fn disk_of(&self, node: u32) -> Option<DiskId> {
        self.stored.get(&node).map(|it| it.0)
    }

    /// Returns true if the members for which `agrees` holds have the disks of a majority.
    pub(crate) fn is_majority(&self, voters: &Voters, agrees: impl Fn(u32) -> bool) -> bool {
        voters.is_majority(|node, disk| self.disk_of(node) == Some(disk) && agrees(node))
    }

    /// Finds up to which index a majority of these voters has stored the log.
    pub(crate) fn update_majority_index(&mut self, voters: &Voters) {
        let indices = self.stored.values().map(|it| it.1);
        let has_majority = |index: &u64| {
            *index > self.majority_index
                && self.is_majority(voters, |node| self.stored_by(node) >= *index)
        };
        self.majority_index = indices
            .filter(has_majority)
            .fold(self.majority_index, u64::max);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_majority_index_follows_the_voters() {
        let mut following = Following::default();
        let voters = Voters::first((1..=4).map(|node| (node, Some(node.into()))));
        let mut on_stored = |(from, disk, index)| {
            following.stored.insert(from, (disk, index));
            following.update_majority_index(&voters);
            following.majority_index
        };
        // Node 4 has another disk than the one with its vote, and node 5 is no voter.
        let reports = [(1, 1, 7), (4, 9, 7), (5, 5, 7), (2, 2, 6), (3, 3, 9)];
        assert_eq!(reports.map(&mut on_stored), [0, 0, 0, 0, 6]);
        assert_eq!([(2, 2, 9), (1, 1, 9)].map(on_stored), [7, 9]);
    }
}
