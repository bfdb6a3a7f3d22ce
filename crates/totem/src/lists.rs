//! Totem's two membership lists, which a node sends in each JOIN message.
//!
//! The join list has every node that this node knows of, and the failed list has the nodes that it
//! wants to leave out. Their difference is the set of candidates for the next ring. The gather
//! phase ends when all candidates have sent equal lists.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use crate::NodeId;

/// The join list and the failed list, both sorted in ascending order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Lists {
    /// The join list (corosync's `proc_list`): all nodes that are considered for the next ring,
    /// including the failed nodes.
    proc: Vec<NodeId>,
    /// The failed list: the nodes that the next ring is to be formed without.
    failed: Vec<NodeId>,
}

/// Inserts a node into a sorted list. Returns true if the node is new.
fn add(list: &mut Vec<NodeId>, node: NodeId) -> bool {
    let place = list.binary_search(&node);
    if let Err(place) = place {
        list.insert(place, node);
    }
    place.is_err()
}

fn contains(list: &[NodeId], node: NodeId) -> bool {
    list.binary_search(&node).is_ok()
}

/// Sorts a list from another node, which may be in any order.
pub(crate) fn ascending(list: &[NodeId]) -> Cow<'_, [NodeId]> {
    if list.is_sorted_by(|a, b| a < b) {
        return Cow::Borrowed(list);
    }
    let mut sorted = list.to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    Cow::Owned(sorted)
}

impl Lists {
    pub(crate) fn new(proc: &[NodeId], failed: &[NodeId]) -> Self {
        Self {
            proc: ascending(proc).into_owned(),
            failed: ascending(failed).into_owned(),
        }
    }

    /// Starts again with `members` as the join list, and with an empty failed list.
    pub(crate) fn reset(&mut self, members: &[NodeId]) {
        self.proc = ascending(members).into_owned();
        self.failed.clear();
    }

    /// Keeps only these nodes in the failed list.
    pub(crate) fn retain_failed(&mut self, still_failed: &[NodeId]) {
        self.failed.retain(|node| still_failed.contains(node));
    }

    pub(crate) fn remove_failed(&mut self, node: NodeId) {
        self.failed.retain(|failed| *failed != node);
    }

    pub(crate) fn join_list(&self) -> &[NodeId] {
        &self.proc
    }

    pub(crate) fn failed(&self) -> &[NodeId] {
        &self.failed
    }

    /// Returns true if the node is in the join list.
    pub(crate) fn is_in_join_list(&self, node: NodeId) -> bool {
        contains(&self.proc, node)
    }

    pub(crate) fn is_failed(&self, node: NodeId) -> bool {
        contains(&self.failed, node)
    }

    /// Returns true if the node is in the join list and not in the failed list.
    pub(crate) fn is_candidate(&self, node: NodeId) -> bool {
        self.is_in_join_list(node) && !self.is_failed(node)
    }

    /// Adds a node to the join list. Returns true if it is new.
    pub(crate) fn add_to_join_list(&mut self, node: NodeId) -> bool {
        add(&mut self.proc, node)
    }

    /// Adds a node to the failed list. Returns true if it is new.
    pub(crate) fn add_failed(&mut self, node: NodeId) -> bool {
        add(&mut self.failed, node)
    }

    /// Returns the candidates for the ring: the join list minus the failed list, ascending.
    pub(crate) fn candidates(&self) -> impl Iterator<Item = NodeId> + '_ {
        let proc = self.proc.iter().copied();
        proc.filter(|&node| !self.is_failed(node))
    }

    /// Returns true if these lists equal ours as sets.
    pub(crate) fn equal(&self, proc: &[NodeId], failed: &[NodeId]) -> bool {
        *ascending(proc) == *self.proc && *ascending(failed) == *self.failed
    }

    /// Returns the lists for a LEAVE, in which `node` is not a candidate and comes last in the
    /// failed list.
    pub(crate) fn leave_lists(&self, node: NodeId) -> (Vec<NodeId>, Vec<NodeId>) {
        let others = |list: &[NodeId]| {
            list.iter()
                .copied()
                .filter(|&n| n != node)
                .collect::<Vec<_>>()
        };
        let mut failed = others(&self.failed);
        failed.push(node);
        (others(&self.proc), failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_compare_as_sets() {
        for length in [3, 17, 384] {
            let ids = |from: usize, to: usize| -> Vec<NodeId> {
                let ids = (from..to).map(|id| NodeId(u32::try_from(id).expect("small")));
                // Not ascending.
                ids.rev().collect()
            };
            let mut lists = Lists::default();
            (0..length).for_each(|id| {
                lists.add_to_join_list(NodeId(u32::try_from(id).expect("small")));
            });
            assert!(lists.equal(&ids(0, length), &[]), "{length}");
            assert!(!lists.equal(&ids(1, length), &[]), "{length}");
            // A duplicate does not replace a missing node.
            let twice = [ids(1, length), ids(1, 2)].concat();
            assert!(!lists.equal(&twice, &[]), "{length}");
        }
    }
}
