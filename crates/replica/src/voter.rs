//! Voters. A vote belongs to a node id and to the identity of one disk, so a machine that takes
//! over an id doesn't inherit its vote.
//!
//! A new disk gets the vote in two agreed changes. The first retires the old disk, and leaves the
//! node without a vote. The second gives the vote to the new disk. The number of voters stays the
//! same throughout, so each majority before a change shares a disk with each majority after it.

use alloc::collections::BTreeSet;

use crate::format::stored::{DiskId, Generation, Voter, Voters};

impl Voters {
    /// Creates the voters of a replica that has no log yet.
    pub fn first(disks: impl IntoIterator<Item = (u32, Option<DiskId>)>) -> Self {
        let generation = Self::FIRST_GENERATION;
        let voter = |(node, disk)| (node, Voter { disk, generation });
        Self(disks.into_iter().map(voter).collect())
    }

    /// The generation of the disks that have founded a replica.
    pub const FIRST_GENERATION: Generation = 1;

    /// Returns the ids of the voters.
    pub fn nodes(&self) -> BTreeSet<u32> {
        self.0.keys().copied().collect()
    }

    /// Returns the voters in ascending order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = (u32, Voter)> + Clone {
        self.0.iter().map(|(node, voter)| (*node, *voter))
    }

    /// Returns the vote of a node; `None` if the node is no voter.
    pub fn get(&self, node: u32) -> Option<Voter> {
        self.0.get(&node).copied()
    }

    /// Returns true if this disk has this node's vote.
    pub fn has_vote(&self, node: u32, disk: DiskId) -> bool {
        self.get(node).is_some_and(|it| it.disk == Some(disk))
    }

    /// Returns true if a requested change is complete: with `votes`, a disk has this node's vote;
    /// without, the node is no voter.
    pub fn has_change(&self, node: u32, votes: bool) -> bool {
        self.get(node)
            .map_or(!votes, |it| votes && it.disk.is_some())
    }

    /// Returns true if a disk has lost a node's vote. `generation` says when the disk got the vote;
    /// `None` if it has never had one.
    pub fn has_retired(&self, node: u32, disk: DiskId, generation: Option<Generation>) -> bool {
        let voter = self.get(node).filter(|it| it.disk != Some(disk));
        voter
            .zip(generation)
            .is_some_and(|(voter, own)| voter.generation > own)
    }

    /// Returns true if `agrees` holds for the disks of more than half of the voters.
    pub(crate) fn is_majority(&self, agrees: impl Fn(u32, DiskId) -> bool) -> bool {
        self.count(agrees) > self.len() / 2
    }

    /// Returns the number of voters for whose disks `agrees` holds.
    pub(crate) fn count(&self, agrees: impl Fn(u32, DiskId) -> bool) -> usize {
        let disks = self.iter().filter_map(|(node, it)| Some((node, it.disk?)));
        disks.filter(|(node, disk)| agrees(*node, *disk)).count()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn contains(&self, node: u32) -> bool {
        self.0.contains_key(&node)
    }

    /// Returns when a disk got its vote; `None` if it has none.
    pub(crate) fn generation_of(&self, disk: DiskId) -> Option<Generation> {
        let voter = self.0.values().find(|it| it.disk == Some(disk))?;
        Some(voter.generation)
    }

    /// Returns these voters with one node's vote changed, added, or with `None` removed.
    pub(crate) fn with(&self, node: u32, voter: Option<Voter>) -> Self {
        let mut voters = self.clone();
        match voter {
            Some(voter) => voters.0.insert(node, voter),
            None => voters.0.remove(&node),
        };
        voters
    }

    /// Returns the voters with these disks. A disk that has its vote here already keeps its
    /// generation.
    pub(crate) fn with_disks(
        &self,
        disks: impl Iterator<Item = (u32, DiskId)>,
        generation: Generation,
    ) -> Self {
        let voter = |(node, disk)| {
            let disk = Some(disk);
            let kept = self.get(node).filter(|it| it.disk == disk);
            (node, kept.unwrap_or(Voter { disk, generation }))
        };
        Self(disks.map(voter).collect())
    }

    /// Returns true if each majority of these voters shares a disk with each majority of `next`,
    /// because one vote at most differs, and no vote passes straight from one disk to another.
    pub(crate) fn may_become(&self, next: &Self) -> bool {
        let disk = |voters: &Self, node| voters.get(node).map(|it| it.disk);
        let nodes = &self.nodes() | &next.nodes();
        let mut changes = nodes
            .into_iter()
            .map(|node| (disk(self, node), disk(next, node)))
            .filter(|(old, new)| old != new);
        let is_direct = matches!(changes.next(), Some((Some(Some(_)), Some(Some(_)))));
        next.len() > 0 && !is_direct && changes.next().is_none()
    }
}

/// The identity of a log. Other nodes check it before they let the log's node into their ring.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Identity {
    /// The random number that all logs of one first start share; `None` while the log is empty.
    pub history: Option<u64>,
    /// The log's own identity; `None` until a replica has run with it.
    pub disk: Option<DiskId>,
    /// When this disk last got a vote; `None` if it has never had one.
    pub generation: Option<Generation>,
    /// The latest voters that are known to be committed.
    pub voters: Voters,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters(disks: &[Option<DiskId>]) -> Voters {
        Voters::first((1..).zip(disks.iter().copied()))
    }

    #[test]
    fn a_vote_never_passes_straight_to_another_disk() {
        let [a, b, c, new] = [10, 20, 30, 31].map(Some);
        let before = voters(&[a, b, c]);
        assert!(before.may_become(&voters(&[a, b, None])));
        assert!(voters(&[a, b, None]).may_become(&voters(&[a, b, new])));
        assert!(before.may_become(&voters(&[a, b])));
        assert!(!before.may_become(&voters(&[a, b, new])));
        assert!(!before.may_become(&voters(&[a])));
    }

    #[test]
    fn a_node_without_a_disk_still_counts_towards_the_size_of_a_majority() {
        let voters = voters(&[Some(10), Some(20), None, None]);
        assert!(!voters.is_majority(|_, _| true));
    }
}
