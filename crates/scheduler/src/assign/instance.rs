//! Sorts the instances of a clone into the order in which they are placed.
//!
//! If fewer instances can run than before, those at the end of this order are stopped. Healthy
//! instances on good nodes therefore come first.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::inherited::Side;
use super::preferences::{MergeOptions, PreferencePath};
use crate::arena::{NodeId, RscId};
use crate::cib::{INFINITY, Score};
use crate::sort::merge_sort;
use crate::state::{Table, WorkingSet};

impl WorkingSet<'_> {
    pub(super) fn sort_instances(&mut self, clone: RscId) {
        let children = core::mem::take(&mut self.rscs[clone].children);
        self.rscs[clone].children = self.sorted_instances(clone, children);
    }

    pub(super) fn sorted_instances(
        &mut self,
        whole: RscId,
        mut instances: Vec<RscId>,
    ) -> Vec<RscId> {
        merge_sort(&mut instances, &mut |a, b| {
            self.compare_instances(whole, a, b)
        });
        instances
    }

    /// Orders the instance first that has the better claim to keep running.
    pub(super) fn compare_instances(&mut self, clone: RscId, a: RscId, b: RscId) -> Ordering {
        let active = |r: RscId| self.rscs[r].running_on.len();
        let (m, n) = (active(a), active(b));
        if m > 0 && n > 0 && m != n {
            return m.cmp(&n);
        }
        let allowed = |r: RscId| {
            let node = self.current_node(r);
            let ok = node.is_none_or(|n| self.rscs[r].allowed.get(n).is_some_and(|s| s >= 0));
            (node.filter(|_| ok), ok)
        };
        let ((x, ok_a), (y, ok_b)) = (allowed(a), allowed(b));
        let order = ok_b
            .cmp(&ok_a)
            .then_with(|| self.rscs[b].priority.cmp(&self.rscs[a].priority));
        if order != Ordering::Equal {
            return order;
        }
        let (x, y) = match (x, y) {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => return Ordering::Greater,
            (Some(_), None) => return Ordering::Less,
            (Some(x), Some(y)) => (x, y),
        };
        self.compare_places(clone, (a, x), (b, y))
    }

    /// Compares two instances that are active on nodes where they may stay.
    fn compare_places(
        &mut self,
        clone: RscId,
        (a, x): (RscId, NodeId),
        (b, y): (RscId, NodeId),
    ) -> Ordering {
        let up = self.available(y).cmp(&self.available(x));
        if up != Ordering::Equal {
            return up;
        }
        let in_table = |n: NodeId| self.rscs[clone].allowed.get(n).is_some();
        let there = in_table(y).cmp(&in_table(x));
        if there != Ordering::Equal {
            return there;
        }
        if !in_table(x) {
            return Ordering::Equal;
        }
        let count = |n: NodeId| self.rscs[clone].counts.get(&n).copied().unwrap_or(0);
        let order = count(x)
            .cmp(&count(y))
            .then_with(|| self.did_fail(a).cmp(&self.did_fail(b)));
        if order != Ordering::Equal {
            return order;
        }
        let (s, t) = (
            self.colocation_score(clone, a, x),
            self.colocation_score(clone, b, y),
        );
        t.cmp(&s)
            .then_with(|| number(&self.rscs[a].id).cmp(&number(&self.rscs[b].id)))
    }

    fn did_fail(&self, rsc: RscId) -> bool {
        self.rscs[rsc].failed || self.rscs[rsc].children.iter().any(|c| self.did_fail(*c))
    }

    /// Returns the score that the clone's colocations give to an instance's node.
    fn colocation_score(&mut self, clone: RscId, instance: RscId, node: NodeId) -> Score {
        let holder = if self.rules.colocations_are_inherited() {
            instance
        } else {
            clone
        };
        let with = self.colocations_of(holder, Side::Dependent);
        let dependents = self.colocations_of(holder, Side::Primary);
        if with.is_empty() && dependents.is_empty() {
            return 0;
        }
        let mut table = Table::filled(self.nodes.len(), crate::state::ABSENT);
        table.set(node, 0);
        for id in with {
            let c = &self.colocations[id];
            let path = PreferencePath::new(id, c.score, MergeOptions::default());
            self.add_preferences(c.primary, &mut table, path);
        }
        for id in dependents {
            let c = &self.colocations[id];
            if !self.has_influence(c, Some(instance)) {
                continue;
            }
            let options = MergeOptions {
                nonnegative: true,
                revocable: false,
            };
            let path = PreferencePath::new(id, c.score, options);
            self.add_preferences(c.dependent, &mut table, path);
        }
        table.get(node).unwrap_or(-INFINITY)
    }
}

/// Returns the number of an instance.
fn number(id: &str) -> i64 {
    let digits = id.rsplit_once(|c: char| !c.is_ascii_digit());
    digits.map_or(0, |(_, n)| crate::cib::value::leading_integer(n))
}
