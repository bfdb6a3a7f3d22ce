//! [`Scores`], the score of each resource on each node, and the record of why scores changed.
//!
//! Every change of a score is made inside [`Scores::with_cause`], or between [`Scores::snapshot`]
//! and [`Scores::attribute`]. These compare the tables before and after, so the code that computes
//! a score needs no bookkeeping. To find where a score comes from, search for its [`Cause`].

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

use super::cluster::Cluster;
use super::table::Table;
use crate::arena::{Arena, NodeId, ResourceId};
use crate::cib::{INFINITY, Score};
use crate::reason::{Cause, Reason, ScoreEntry};

/// Whether a resource is probed on a node: the `resource-discovery` of a location constraint. If
/// several locations name one node, the last variant in this order wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Discovery {
    #[default]
    Always,
    Never,
    /// Probe and run the resource only on the nodes that have this mode.
    Exclusive,
}

/// The discovery modes of one resource.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiscoveryModes {
    /// True if any location with `resource-discovery=exclusive` applies to the resource.
    pub(crate) exclusive: bool,
    /// The mode of each node that doesn't have the default.
    pub(crate) nodes: BTreeMap<NodeId, Discovery>,
}

impl DiscoveryModes {
    pub(crate) fn is_exclusive_on(&self, node: NodeId) -> bool {
        self.nodes.get(&node) == Some(&Discovery::Exclusive)
    }
}

/// The table of each resource. It is indexed by the resource's id.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scores {
    tables: Arena<ResourceId, Table>,
    pub(crate) discovery: Arena<ResourceId, DiscoveryModes>,
    /// `None` if the caller didn't ask for scores and reasons.
    record: Option<Record>,
}

#[derive(Clone, Debug, Default)]
struct Record {
    scores: Vec<ScoreEntry>,
    reasons: Vec<(ResourceId, Reason)>,
}

/// The tables of a resource and its children before a change. It is empty if nothing is recorded.
#[must_use]
pub(crate) struct Snapshot(Vec<(ResourceId, Table)>);

impl Index<ResourceId> for Scores {
    type Output = Table;
    fn index(&self, resource: ResourceId) -> &Table {
        &self.tables[resource]
    }
}

impl IndexMut<ResourceId> for Scores {
    fn index_mut(&mut self, resource: ResourceId) -> &mut Table {
        &mut self.tables[resource]
    }
}

impl Scores {
    /// Adds the table of the next resource.
    pub(super) fn push(&mut self, table: Table) {
        self.tables.push(table);
        self.discovery.push(DiscoveryModes::default());
    }

    /// Adds to a node's score for a resource and its children. A node that isn't in a table yet
    /// enters it with its own score.
    pub(crate) fn add(&mut self, cluster: &Cluster<'_>, id: ResourceId, node: NodeId, by: Score) {
        for &child in &cluster[id].children {
            self.add(cluster, child, node, by);
        }
        if !self[id].contains(node) {
            self[id].set(node, cluster[node].score);
        }
        self[id].add(node, by);
    }

    /// Gives a resource and its children `-INFINITY` on all nodes.
    pub(crate) fn ban_everywhere(&mut self, cluster: &Cluster<'_>, resource: ResourceId) {
        for &child in &cluster[resource].children {
            self.ban_everywhere(cluster, child);
        }
        for node in cluster.nodes.ids() {
            self[resource].set(node, -INFINITY);
        }
    }

    /// Returns true if the resource only runs on nodes with `resource-discovery=exclusive`.
    pub(crate) fn has_exclusive_discovery(&self, cluster: &Cluster<'_>, id: ResourceId) -> bool {
        self.discovery[id].exclusive
            || self.discovery[cluster.outermost_group_or_clone(id)].exclusive
    }
}

/// The record.
impl Scores {
    /// Begins to record, with the nodes' own scores as the first reasons.
    pub(super) fn start_recording(&mut self, cluster: &Cluster<'_>) {
        self.record = Some(Record::default());
        for resource in cluster.resources.ids() {
            let mut without = self[resource].clone();
            without.update(|node, score| if cluster[node].score == 0 { score } else { 0 });
            self.attribute(cluster, Snapshot([(resource, without)].into()), || {
                Cause::Node
            });
        }
    }

    /// Runs `change`, and attributes its effect on the scores of `resource` and its children to
    /// `cause`.
    pub(crate) fn with_cause(
        &mut self,
        cluster: &Cluster<'_>,
        resource: ResourceId,
        cause: impl FnOnce() -> Cause,
        change: impl FnOnce(&mut Self),
    ) {
        let before = self.snapshot(cluster, resource);
        change(self);
        self.attribute(cluster, before, cause);
    }

    /// Remembers the scores of a resource and its children, for a change that needs more than
    /// `&mut Scores`.
    pub(crate) fn snapshot(&self, cluster: &Cluster<'_>, resource: ResourceId) -> Snapshot {
        let mut tables = Vec::new();
        if self.record.is_some() {
            tables.push((resource, self[resource].clone()));
            for &child in &cluster[resource].children {
                tables.extend(self.snapshot(cluster, child).0);
            }
        }
        Snapshot(tables)
    }

    /// Attributes all changes since a snapshot to `cause`.
    pub(crate) fn attribute(
        &mut self,
        cluster: &Cluster<'_>,
        snapshot: Snapshot,
        cause: impl FnOnce() -> Cause,
    ) {
        let Some(record) = &mut self.record else {
            return;
        };
        let cause = cause();
        for (resource, old) in snapshot.0 {
            for node in cluster.nodes.ids() {
                let (before, after) = (old.get(node), self.tables[resource].get(node));
                if before != after {
                    let reason = Reason {
                        resource: cluster[resource].id.clone(),
                        node: cluster[node].name.clone(),
                        before,
                        after,
                        cause: cause.clone(),
                    };
                    record.reasons.push((resource, reason));
                }
            }
        }
    }

    /// Returns the number of reasons recorded so far, as a mark for [`Self::restore`].
    pub(crate) fn mark(&self) -> usize {
        self.record
            .as_ref()
            .map_or(0, |record| record.reasons.len())
    }

    /// Gives a resource the table that it had at `mark`, and forgets its reasons since then.
    pub(crate) fn restore(&mut self, resource: ResourceId, table: Table, mark: usize) {
        self[resource] = table;
        if let Some(Record { reasons, .. }) = &mut self.record {
            let since = reasons.split_off(mark);
            reasons.extend(since.into_iter().filter(|(id, _)| *id != resource));
        }
    }

    /// Records the current scores of a resource and its children under the name `step`.
    pub(crate) fn record_step(
        &mut self,
        cluster: &Cluster<'_>,
        step: &'static str,
        id: ResourceId,
    ) {
        let Some(record) = &mut self.record else {
            return;
        };
        // `crm_simulate` shows no scores of orphans.
        if cluster[id].orphan {
            return;
        }
        let entries = self.tables[id].iter().map(|(node, score)| ScoreEntry {
            step,
            resource: cluster[id].id.clone(),
            node: cluster[node].name.clone(),
            score,
        });
        record.scores.extend(entries);
        for &child in &cluster[id].children {
            self.record_step(cluster, step, child);
        }
    }

    pub(crate) fn into_record(self) -> (Vec<ScoreEntry>, Vec<Reason>) {
        let Record { scores, reasons } = self.record.unwrap_or_default();
        let reasons = reasons.into_iter().map(|(_, reason)| reason);
        (scores, reasons.collect())
    }
}
