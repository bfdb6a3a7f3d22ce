//! The state that a member keeps while it follows a term: how far the log is stored and committed,
//! and the probes of the other members. It is dropped when the term ends.

use alloc::collections::{BTreeSet, VecDeque};

use ringwright_map::VecMap;

use crate::format::message::Request;
use crate::format::stored::{DiskId, Term, Voters};

use crate::probes::Probes;

/// A term that this member follows. The sequencer follows its own term.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Following {
    /// The term.
    pub(crate) term: Term,
    /// The node that orders its entries.
    pub(crate) sequencer: u32,
    /// True if that node is this member.
    pub(crate) is_sequencer: bool,
    /// The requests that this member has made to itself as the sequencer, until they are handled.
    pub(crate) own_requests: VecDeque<Request>,
    /// The random number under which the sequencer has admitted this member. Each request to the
    /// sequencer carries it.
    pub(crate) admission: u64,
    /// The index of the term's first entry.
    pub(crate) first_index: u64,
    /// The index of the term's last entry when this member was admitted, but at least `first`. A
    /// log that reaches it has all that was committed until then, and all that this member has ever
    /// acknowledged in the term.
    pub(crate) admission_index: u64,
    /// The index of the entry that names the latest voters.
    pub(crate) voters_index: u64,
    /// True once this member's log is known to be a beginning of the term's log.
    pub(crate) is_matched: bool,
    /// False while this member's new disk waits for its node's vote. Its commands would end the
    /// session of the old machine, which still has the vote.
    pub(crate) sends_commands: bool,
    /// The members, as the sequencer sees them.
    pub(crate) members: BTreeSet<u32>,
    /// Each follower's disk, and the index up to which it has stored the log; 0 until it has caught
    /// up. Only the sequencer has the latest figures.
    pub(crate) stored: VecMap<u32, (DiskId, u64)>,
    /// The followers that have told the sequencer that they are ready.
    pub(crate) ready: BTreeSet<u32>,
    /// What this member has last told the sequencer about its own readiness.
    pub(crate) reported_ready: bool,
    /// The highest index that a majority has stored. The majority is of the voters at that time,
    /// which may have changed since.
    pub(crate) majority_index: u64,
    /// The commit index: entries up to here are committed.
    pub(crate) commit_index: u64,

    /// How promptly the other members answer.
    pub(crate) probes: Probes,
    /// The `voters_index` of the voters that this member has last proposed to change.
    pub(crate) proposed: u64,
    /// The index of the command whose panic this member has last reported, and whether it has asked
    /// to skip the command.
    pub(crate) reported_panic: (u64, bool),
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
