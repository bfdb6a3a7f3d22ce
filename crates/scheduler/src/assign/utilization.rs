//! Placement by capacity. Nodes have capacities such as memory, and resources need amounts of them.
//!
//! Unless `placement-strategy` is `default`, a node without enough free capacity for a resource and
//! those that must run with it is banned.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::colocation::ColocationEffect;
use super::hash_order::hash_order;
use super::inherited::Side;
use super::preferences::{MergeOptions, PreferencePath, fraction};
use crate::arena::{NodeId, RscId};
use crate::cib::{INFINITY, Text};
use crate::state::{Kind, PlacementStrategy, Table, WorkingSet};

/// Amounts of capacity, by name.
type Amounts = BTreeMap<Text, i64>;

impl WorkingSet<'_> {
    pub(super) fn consume_capacity(&mut self, rsc: RscId, node: NodeId) {
        let need = self.rscs[rsc].utilization.clone();
        for (name, amount) in need {
            if let Some(left) = self.nodes[node].utilization.get_mut(&name) {
                *left -= amount;
            }
        }
    }

    pub(super) fn release_capacity(&mut self, rsc: RscId, node: NodeId) {
        let need = self.rscs[rsc].utilization.clone();
        for (name, amount) in need {
            if let Some(left) = self.nodes[node].utilization.get_mut(&name) {
                *left += amount;
            }
        }
    }

    /// Orders the node with more free capacity first.
    pub(super) fn compare_capacity(&self, a: NodeId, b: NodeId) -> Ordering {
        let (x, y) = (&self.nodes[a].utilization, &self.nodes[b].utilization);
        let names = x.keys().chain(y.keys().filter(|k| !x.contains_key(*k)));
        let mut balance = 0;
        for name in names {
            let (m, n) = (x.get(name).unwrap_or(&0), y.get(name).unwrap_or(&0));
            match m.cmp(n) {
                Ordering::Greater => balance -= 1,
                Ordering::Less => balance += 1,
                Ordering::Equal => {}
            }
        }
        balance.cmp(&0)
    }

    fn has_capacity(&self, node: NodeId, need: &Amounts) -> bool {
        let capacity = &self.nodes[node].utilization;
        need.iter()
            .all(|(name, amount)| *amount <= capacity.get(name).copied().unwrap_or(0))
    }

    /// Bans the nodes that lack the capacity for the resource and all resources that must run with
    /// it. If no node has that much, only the resource's own needs count, and the node with the
    /// most free capacity is returned as the preferred one.
    pub(super) fn ban_full_nodes(&mut self, rsc: RscId) -> Option<NodeId> {
        if self.config.strategy == PlacementStrategy::Default {
            return None;
        }
        let mut together = Vec::new();
        self.colocated(rsc, rsc, &mut together);
        let mut sum = Amounts::new();
        for &other in &together {
            self.add_need(other, &together, &mut sum);
        }
        let candidates: Vec<NodeId> = self.rscs[rsc]
            .allowed
            .iter()
            .filter(|(n, s)| *s >= 0 && self.available(*n))
            .map(|(n, _)| n)
            .collect();
        if candidates.iter().any(|n| self.has_capacity(*n, &sum)) {
            for n in candidates {
                if !self.has_capacity(n, &sum) {
                    self.add_location_score(rsc, n, -INFINITY);
                }
            }
            return None;
        }
        let mut most: Option<NodeId> = None;
        let mut order = self.in_table_order(&self.rscs[rsc].allowed);
        order.retain(|n| candidates.contains(n));
        for n in order {
            if most.is_none_or(|m| self.compare_capacity(n, m) == Ordering::Less) {
                most = Some(n);
            }
        }
        let alone = self.rscs[rsc].utilization.clone();
        for n in candidates {
            if !self.has_capacity(n, &alone) {
                self.add_location_score(rsc, n, -INFINITY);
            }
        }
        most
    }

    /// Returns the nodes of a table in the order in which Pacemaker compares their capacities.
    /// Among equal nodes, the first wins.
    pub(super) fn in_table_order(&self, table: &Table) -> Vec<NodeId> {
        let nodes = table.nodes();
        let ids: Vec<&str> = nodes.iter().map(|n| &*self.nodes[*n].id).collect();
        let order = hash_order(&ids).into_iter();
        order.map(|place| nodes[place]).collect()
    }

    /// Collects all resources that must be on the same node.
    fn colocated(&self, rsc: RscId, origin: RscId, found: &mut Vec<RscId>) {
        if found.contains(&rsc) {
            return;
        }
        let r = &self.rscs[rsc];
        if r.kind == Kind::Group {
            found.push(rsc);
            let cloned = r.parent.is_some();
            if r.group_colocated || cloned {
                for c in &r.children {
                    self.colocated(*c, origin, found);
                }
            }
        } else {
            found.push(rsc);
        }
        for id in self.colocations_of(rsc, Side::Dependent) {
            let c = &self.colocations[id];
            if c.primary != origin
                && c.score >= INFINITY
                && self.colocation_effect(rsc, c.primary, c, true) == ColocationEffect::Location
            {
                self.colocated(c.primary, origin, found);
            }
        }
        for id in self.colocations_of(rsc, Side::Primary) {
            let c = &self.colocations[id];
            if c.dependent == origin || self.in_clone(rsc) && !self.in_clone(c.dependent) {
                continue;
            }
            if c.score >= INFINITY
                && self.colocation_effect(c.dependent, rsc, c, true) == ColocationEffect::Location
            {
                self.colocated(c.dependent, origin, found);
            }
        }
    }

    fn in_clone(&self, rsc: RscId) -> bool {
        self.clone_of(rsc).is_some()
    }

    /// Adds the requirements of resources that are not assigned yet, each counted once.
    fn add_need(&self, rsc: RscId, all: &[RscId], sum: &mut Amounts) {
        let r = &self.rscs[rsc];
        if !r.awaits_assignment {
            return;
        }
        match r.kind {
            Kind::Primitive => {
                for (name, amount) in &r.utilization {
                    *sum.entry(name.clone()).or_insert(0) += amount;
                }
            }
            Kind::Group => {
                let cloned = r.parent.is_some_and(|p| self.rscs[p].kind == Kind::Clone);
                let members: &[RscId] = if r.group_colocated || cloned {
                    &r.children
                } else {
                    r.children.get(..1).unwrap_or(&[])
                };
                for m in members.iter().filter(|m| !all.contains(m)) {
                    self.add_need(*m, all, sum);
                }
            }
            Kind::Clone => {
                let there = r.children.iter().any(|c| {
                    all.contains(c) || self.rscs[*c].children.iter().any(|g| all.contains(g))
                });
                if let Some(first) = r.children.first().filter(|_| !there) {
                    self.add_need(*first, all, sum);
                }
            }
            Kind::Bundle => {
                if let Some(replica) = r.replicas.first() {
                    self.add_need(replica.container, all, sum);
                }
            }
        }
    }

    /// Returns the resource's own scores, plus those of the resources it depends on, multiplied by
    /// their factors.
    pub(super) fn merged_scores(&mut self, rsc: RscId) -> Table {
        let start = match self.rscs[rsc].kind {
            // The last member is colocated, directly or indirectly, with all others.
            Kind::Group => self.rscs[rsc].children.last().copied().unwrap_or(rsc),
            _ => rsc,
        };
        let mut table = self.rscs[start].allowed.clone();
        self.rscs[rsc].being_merged = true;
        self.add_primaries(start, &mut table, 1.0);
        if start != rsc && !self.rules.colocations_are_inherited() {
            self.add_primaries(rsc, &mut table, 1.0);
        }
        self.rscs[rsc].being_merged = false;
        table
    }

    fn add_primaries(&mut self, rsc: RscId, table: &mut Table, factor: f32) {
        for id in self.colocations_of(rsc, Side::Dependent) {
            let c = &self.colocations[id];
            let (primary, by) = (c.primary, factor * fraction(c.score));
            if self.rscs[primary].being_merged {
                continue;
            }
            self.rscs[primary].being_merged = true;
            let mut work = table.clone();
            let source = match self.rscs[primary].kind {
                Kind::Group => self.rscs[primary]
                    .children
                    .first()
                    .copied()
                    .unwrap_or(primary),
                _ => primary,
            };
            let path =
                PreferencePath::new(id, c.score, MergeOptions::default()).extended_by(id, by);
            self.add_matching(source, &mut work, path);
            if self.any_available(&work) {
                self.add_primaries(source, &mut work, by);
                *table = work;
            }
            self.rscs[primary].being_merged = false;
        }
    }
}
