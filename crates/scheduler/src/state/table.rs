//! Compact per-node containers: a [`Table`] of scores, and a [`NodeSet`]. Every resource has one of
//! each, so they are indexed directly by node id.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use crate::arena::{Id, NodeId};
use crate::cib::{Score, score};

/// The score of a node that is not in the table.
pub(crate) const ABSENT: Score = Score::MIN;

/// A resource's score on each node. A node that is absent from the table isn't allowed at all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Table {
    /// The scores by node id, with [`ABSENT`] for nodes that aren't in the table.
    scores: Box<[Score]>,
}

impl Table {
    pub(crate) fn filled(nodes: usize, score: Score) -> Self {
        Self {
            scores: vec![score; nodes].into(),
        }
    }

    /// Returns the score of a node, or `None` if it is not in the table.
    pub(crate) fn get(&self, node: NodeId) -> Option<Score> {
        self.scores
            .get(node.index())
            .copied()
            .filter(|s| *s != ABSENT)
    }

    pub(crate) fn set(&mut self, node: NodeId, score: Score) {
        // The guest nodes of bundles are created after some tables, which must then grow.
        if node.index() >= self.scores.len() {
            let mut more = core::mem::take(&mut self.scores).into_vec();
            more.resize(node.index() + 1, ABSENT);
            self.scores = more.into();
        }
        self.scores[node.index()] = score;
    }

    /// Adds to the score of a node, if it is in the table.
    pub(crate) fn add(&mut self, node: NodeId, by: Score) {
        if let Some(s) = self.scores.get_mut(node.index())
            && *s != ABSENT
        {
            *s = score::add(*s, by);
        }
    }

    /// Returns the nodes in the table with their scores.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (NodeId, Score)> + '_ {
        self.scores
            .iter()
            .enumerate()
            .filter(|(_, s)| **s != ABSENT)
            .map(|(i, s)| (NodeId::new(i), *s))
    }

    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        self.iter().map(|(n, _)| n).collect()
    }
}

/// A compact set of nodes, stored as bits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeSet {
    /// The bits for the first 64 nodes, which need no allocation.
    first: u64,
    /// The bits for all further nodes.
    rest: Vec<u64>,
}

impl NodeSet {
    pub(crate) fn insert(&mut self, node: NodeId) {
        let (word, bit) = (node.index() / 64, node.index() % 64);
        if word == 0 {
            self.first |= 1 << bit;
            return;
        }
        if self.rest.len() < word {
            self.rest.resize(word, 0);
        }
        self.rest[word - 1] |= 1 << bit;
    }

    pub(crate) fn contains(&self, node: NodeId) -> bool {
        let (word, bit) = (node.index() / 64, node.index() % 64);
        let bits = if word == 0 {
            self.first
        } else {
            self.rest.get(word - 1).copied().unwrap_or(0)
        };
        bits & (1 << bit) != 0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.first == 0 && self.rest.iter().all(|w| *w == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_sets_grow_beyond_one_word() {
        let mut set = NodeSet::default();
        assert!(set.is_empty());
        for n in [0, 63, 64, 200] {
            set.insert(NodeId::new(n));
        }
        assert!(set.contains(NodeId::new(200)));
        assert!(set.contains(NodeId::new(63)));
        assert!(!set.contains(NodeId::new(65)));
        assert!(!set.is_empty());
    }
}
