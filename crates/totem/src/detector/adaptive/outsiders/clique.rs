//! Finds a majority whose nodes all hear each other, when broken paths keep every ring without quorum.
//!
//! JOINs can't show one: members repeat each other's accusations, so small rings fail to merge in the same way each time. Nodes that are
//! *stranded* on such rings therefore report whose reports they hear. Each picks the first clique, in the order of node ids, that includes
//! it and is a majority, and ignores the attempts of the other stranded nodes to join. The members of the very first clique have each
//! other's reports, so they all pick that one. While a ring has a majority, too few nodes report for any clique.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::lists::ascending;
use crate::timing::Timing;
use crate::{Instant, NodeId};

/// A report is valid for `token`, and repeated this often in that time.
const REPEATS: u32 = 4;

/// A search gives up after it has tested this many paths. That is enough for one pass over the longest nodelist.
const STEPS_MAX: usize = 100_000;

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::detector) struct Clique {
    /// When this node reports next; `None` unless it is on a ring without majority and quorum.
    due: Option<Instant>,
    /// The time of each node's last report, and the nodes in it, ascending.
    reports: VecMap<NodeId, (Instant, Vec<NodeId>)>,
    /// Since when the searches have left out each node that reports.
    left_out: VecMap<NodeId, Instant>,
}

impl Clique {
    /// Records whether the ring lacks both a majority and quorum. Rings get `consensus` to merge in the usual way.
    pub(in crate::detector) fn set_stranded(
        &mut self,
        is_stranded: bool,
        now: Instant,
        timing: &Timing,
    ) {
        if is_stranded {
            self.due.get_or_insert(now + timing.consensus);
        } else {
            *self = Self::default();
        }
    }

    /// Records the report of a listed node.
    pub(in crate::detector) fn on_report(&mut self, from: NodeId, heard: &[NodeId], now: Instant) {
        if self.due.is_some() {
            self.reports
                .insert(from, (now, ascending(heard).into_owned()));
        }
    }

    /// If a report is due, picks the clique anew among `listed` nodes, and returns the nodes that this one hears.
    pub(in crate::detector) fn poll(
        &mut self,
        me: NodeId,
        listed: usize,
        now: Instant,
        timing: &Timing,
    ) -> Option<Vec<NodeId>> {
        self.due.filter(|due| now >= *due)?;
        self.due = Some(now + timing.token / REPEATS);
        self.reports
            .retain(|node, (at, _)| *node != me && now < *at + timing.token);
        let heard: Vec<_> = self.reports.keys().copied().collect();
        let before = core::mem::take(&mut self.left_out);
        let mutual = heard.iter().copied().filter(|node| self.hears(*node, me));
        if let Some(clique) = self.search(&mutual.collect::<Vec<_>>(), listed / 2, &mut 0) {
            let others = heard.iter().filter(|node| !clique.contains(node));
            self.left_out = others
                .map(|node| (*node, before.get(node).copied().unwrap_or(now)))
                .collect();
        }
        Some(heard)
    }

    /// Returns true if a node has been outside the clique for `token`. Before that, its first reports may have crossed with the others'.
    pub(in crate::detector) fn shuns(&self, node: NodeId, now: Instant, token: Duration) -> bool {
        self.left_out
            .get(&node)
            .is_some_and(|since| now >= *since + token)
    }

    fn hears(&self, node: NodeId, other: NodeId) -> bool {
        self.reports
            .get(&node)
            .is_some_and(|(_, heard)| heard.binary_search(&other).is_ok())
    }

    /// Returns the first clique among `nodes` that has at least `size` of them and can't be extended.
    fn search(&self, mut nodes: &[NodeId], size: usize, steps: &mut usize) -> Option<Vec<NodeId>> {
        while nodes.len() >= size && *steps < STEPS_MAX {
            let Some((&first, rest)) = nodes.split_first() else {
                return Some(Vec::new());
            };
            *steps += rest.len();
            let is_linked = |node: &NodeId| self.hears(first, *node) && self.hears(*node, first);
            let linked: Vec<_> = rest.iter().copied().filter(is_linked).collect();
            if let Some(mut clique) = self.search(&linked, size.saturating_sub(1), steps) {
                clique.push(first);
                return Some(clique);
            }
            // A node that is linked to all the rest would extend any clique of theirs.
            if linked.len() == rest.len() {
                break;
            }
            nodes = rest;
        }
        None
    }
}
