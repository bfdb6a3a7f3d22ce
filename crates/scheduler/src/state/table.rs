//! Compact per-node containers: a [`Table`] of scores, and a [`NodeSet`]. Every resource has one of
//! each, so they are indexed directly by node id.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use crate::arena::{Id, NodeId};
use crate::cib::{INFINITY, Score, score};

/// The score of a node that is not in the table.
const ABSENT: Score = Score::MIN;

/// A resource's score on each node. A node that is absent from the table isn't allowed at all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Table {
    scores: Box<[Score]>,
}

impl Table {
    /// Creates an empty table that has room for this number of nodes.
    pub(crate) fn with_room(nodes: usize) -> Self {
        Self {
            scores: vec![ABSENT; nodes].into(),
        }
    }

    /// Returns the score of a node, or `None` if it is not in the table.
    pub(crate) fn get(&self, node: NodeId) -> Option<Score> {
        let score = self.scores.get(node.index()).copied();
        score.filter(|score| *score != ABSENT)
    }

    pub(crate) fn contains(&self, node: NodeId) -> bool {
        self.get(node).is_some()
    }

    /// Returns true if the node is in the table, and its score isn't negative.
    pub(crate) fn allows(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|score| score >= 0)
    }

    pub(crate) fn set(&mut self, node: NodeId, score: Score) {
        // The guest nodes of bundles are created after some tables, which must then grow.
        if node.index() >= self.scores.len() {
            let mut grown = core::mem::take(&mut self.scores).into_vec();
            grown.resize(node.index() + 1, ABSENT);
            self.scores = grown.into();
        }
        self.scores[node.index()] = score;
    }

    /// Adds to the score of a node, if it is in the table.
    pub(crate) fn add(&mut self, node: NodeId, amount: Score) {
        if let Some(old) = self.get(node) {
            self.set(node, score::add(old, amount));
        }
    }

    /// Adds to the score of a node, or enters the node with that amount.
    pub(crate) fn add_or_insert(&mut self, node: NodeId, amount: Score) {
        let old = self.get(node);
        self.set(node, old.map_or(amount, |old| score::add(old, amount)));
    }

    /// Replaces the score of each node in the table.
    pub(crate) fn update(&mut self, mut new_score: impl FnMut(NodeId, Score) -> Score) {
        for (index, score) in self.scores.iter_mut().enumerate() {
            if *score != ABSENT {
                *score = new_score(NodeId::new(index), *score);
            }
        }
    }

    /// Gives `-INFINITY` to each node in the table for which `is_banned` holds.
    pub(crate) fn ban_if(&mut self, is_banned: impl Fn(NodeId) -> bool) {
        self.update(|node, score| if is_banned(node) { -INFINITY } else { score });
    }

    /// Returns the nodes in the table with their scores.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (NodeId, Score)> + '_ {
        let scores = self.scores.iter().enumerate();
        scores
            .filter(|(_, score)| **score != ABSENT)
            .map(|(index, score)| (NodeId::new(index), *score))
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.iter().map(|(node, _)| node)
    }
}

/// A compact set of nodes, stored as bits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeSet {
    /// The bits for the first 64 nodes, which need no allocation.
    first: u64,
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
        self.first == 0 && self.rest.iter().all(|word| *word == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_sets_grow_beyond_one_word() {
        let mut set = NodeSet::default();
        assert!(set.is_empty());
        for index in [0, 63, 64, 200] {
            set.insert(NodeId::new(index));
        }
        assert!(set.contains(NodeId::new(200)));
        assert!(set.contains(NodeId::new(63)));
        assert!(!set.contains(NodeId::new(65)));
        assert!(!set.is_empty());
    }
}
