//! Placement by capacity. Nodes have capacities such as memory, and resources need amounts of them.
//!
//! Unless `placement-strategy` is `default`, a node without enough free capacity for a resource and
//! those that must run with it is banned.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::Assigner;
use super::colocation::Effect;
use super::preferences::Merge;
use crate::arena::{NodeId, ResourceId};
use crate::cib::INFINITY;
use crate::sort::merge_sort;
use crate::state::{Amounts, PlacementStrategy, ResourceKind, Table};

impl Assigner<'_, '_> {
    /// Bans the nodes that lack the capacity for the resource and all resources that must run with
    /// it. If no node has that much, only the resource's own needs count, and the node with the
    /// most free capacity is returned as the preferred node.
    pub(super) fn ban_full_nodes(&mut self, primitive: ResourceId) -> Option<NodeId> {
        if self.cluster.config.strategy == PlacementStrategy::Default {
            return None;
        }
        let (mut together, mut next) = (BTreeSet::new(), vec![primitive]);
        while let Some(resource) = next.pop() {
            if together.insert(resource) {
                self.add_colocated(resource, &mut next);
            }
        }
        let mut needs = Amounts::new();
        for &resource in &together {
            self.add_needs(resource, &together, &mut needs);
        }
        let table = self.scores(primitive);
        let is_candidate = |node: &NodeId| table.allows(*node) && self.status[*node].is_available();
        let candidates: Vec<_> = table.nodes().filter(is_candidate).collect();
        let mut roomiest = None;
        if !candidates
            .iter()
            .any(|node| self.has_capacity(*node, &needs))
        {
            needs.clone_from(&self.cluster[primitive].utilization);
            let nodes = self
                .assignment
                .in_hash_order(table)
                .into_iter()
                .map(|(node, _)| node);
            roomiest = nodes.filter(is_candidate).reduce(|best, node| {
                if self.assignment.compare_capacity(node, best).is_lt() {
                    node
                } else {
                    best
                }
            });
        }
        for node in candidates {
            if !self.has_capacity(node, &needs) {
                self.scores_mut(primitive).set(node, -INFINITY);
            }
        }
        roomiest
    }

    fn has_capacity(&self, node: NodeId, needs: &Amounts) -> bool {
        let free = &self.assignment.loads[node].free;
        needs
            .iter()
            .all(|(name, amount)| amount <= free.get(name).unwrap_or(&0))
    }

    /// Adds the resources that must be on the same node as `resource` directly.
    fn add_colocated(&self, resource: ResourceId, found: &mut Vec<ResourceId>) {
        let cluster = self.cluster;
        if self.keeps_members_together(resource) {
            found.extend(&cluster[resource].children);
        }
        for colocation in self.as_dependent(resource) {
            if colocation.must_be_together()
                && self.effect(resource, colocation.primary, &colocation) == Effect::Node
            {
                found.push(colocation.primary);
            }
        }
        let is_cloned = |id| cluster.clone_of(id).is_some();
        for colocation in self.as_primary(resource) {
            // A single dependent of a clone needs room beside one instance, not beside each.
            let follows_any_instance = is_cloned(resource) && !is_cloned(colocation.dependent);
            if colocation.must_be_together()
                && !follows_any_instance
                && self.effect(colocation.dependent, resource, &colocation) == Effect::Node
            {
                found.push(colocation.dependent);
            }
        }
    }

    /// Returns true for a group that is colocated, or is an instance of a clone.
    fn keeps_members_together(&self, resource: ResourceId) -> bool {
        let config = &self.cluster[resource];
        config.is_group() && (config.group_options().colocated || config.parent.is_some())
    }

    /// Adds the needs of a resource that is not assigned yet. Its parts that are in `counted` are
    /// left out, so that each counts once.
    fn add_needs(&self, resource: ResourceId, counted: &BTreeSet<ResourceId>, needs: &mut Amounts) {
        // What is assigned has already been taken from the free capacity.
        if !self.progress[resource].awaits_assignment {
            return;
        }
        let config = &self.cluster[resource];
        let children = self.assignment.children(resource);
        match config.kind() {
            ResourceKind::Primitive => {
                for (name, amount) in &config.utilization {
                    let sum = needs.entry(name.clone()).or_insert(0);
                    *sum = sum.saturating_add(*amount);
                }
            }
            ResourceKind::Group => {
                let reach = if self.keeps_members_together(resource) {
                    children.len()
                } else {
                    1
                };
                for member in children
                    .iter()
                    .take(reach)
                    .filter(|id| !counted.contains(id))
                {
                    self.add_needs(*member, counted, needs);
                }
            }
            // One node only gets one instance or replica.
            ResourceKind::Clone => {
                let is_counted = counted
                    .iter()
                    .any(|id| self.cluster.is_inside(*id, resource));
                if !is_counted && let Some(&first) = children.first() {
                    self.add_needs(first, counted, needs);
                }
            }
            ResourceKind::Bundle => {
                if let Some(replica) = config.replicas().first() {
                    self.add_needs(replica.container, counted, needs);
                }
            }
        }
    }

    /// Sorts the top-level resources for when capacity matters, so that whoever comes late may find
    /// no room. First is the highest priority, then the highest score on the current node, then the
    /// highest scores on the best nodes.
    pub(super) fn sort_by_scores(&mut self) {
        let cluster = self.cluster;
        let nodes = cluster.sorted_nodes.iter();
        let mut nodes: Vec<_> = nodes.map(|node| (*node, cluster[*node].score)).collect();
        merge_sort(&mut nodes, &mut |one, other| {
            self.assignment.compare_nodes(self.status, one, other, None)
        });
        let mut order = cluster.top_level.clone();
        order.sort_by_cached_key(|&resource| {
            let table = self.scores_with_primaries(resource);
            let score = |node: NodeId| table.get(node).unwrap_or(-INFINITY);
            let current = self.status[resource].running_on.first().copied();
            let scores: Vec<_> = nodes.iter().map(|(node, _)| score(*node)).collect();
            Reverse((
                cluster[resource].priority,
                current.map_or(-INFINITY, score),
                scores,
            ))
        });
        self.assignment.order = order;
    }

    /// Returns the resource's own scores, plus the weighted scores of the resources it depends on.
    fn scores_with_primaries(&mut self, resource: ResourceId) -> Table {
        let config = &self.cluster[resource];
        // The last member is colocated, directly or indirectly, with all others.
        let last = config
            .children
            .last()
            .copied()
            .filter(|_| config.is_group());
        let mut table = self.scores(last.unwrap_or(resource)).clone();
        self.progress[resource].being_merged = true;
        if let Some(last) = last {
            self.add_primaries(last, &mut table, 1.0);
        }
        if last.is_none() || !self.cluster.release.colocations_are_inherited() {
            self.add_primaries(resource, &mut table, 1.0);
        }
        self.progress[resource].being_merged = false;
        table
    }

    fn add_primaries(&mut self, resource: ResourceId, table: &mut Table, factor: f32) {
        for colocation in self.as_dependent(resource) {
            let primary = colocation.primary;
            // A cycle of colocations has led back to this primary.
            if core::mem::replace(&mut self.progress[primary].being_merged, true) {
                continue;
            }
            // A group's scores are with its first member.
            let config = &self.cluster[primary];
            let first = config
                .children
                .first()
                .copied()
                .filter(|_| config.is_group());
            let source = first.unwrap_or(primary);
            let mut merge = Merge::new(colocation);
            merge.factor *= factor;
            let mut merged = table.clone();
            self.add_weighted_scores(source, &mut merged, merge);
            if self.status.has_usable_node(&merged) {
                self.descend(source, |assigner| {
                    assigner.add_primaries(source, &mut merged, merge.factor);
                });
                *table = merged;
            }
            self.progress[primary].being_merged = false;
        }
    }
}
