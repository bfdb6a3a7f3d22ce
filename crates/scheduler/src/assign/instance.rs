//! Sorts the instances of a clone into the order in which they are placed.
//!
//! If fewer instances can run than before, those at the end of this order are stopped. Healthy
//! instances on good nodes therefore come first.

use alloc::vec::Vec;
use core::cmp::{Ordering, Reverse};

use super::Assigner;
use super::preferences::Merge;
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::leading_integer;
use crate::cib::{INFINITY, Score};
use crate::sort::merge_sort;
use crate::state::Table;

impl Assigner<'_, '_> {
    pub(super) fn sorted_instances(&mut self, whole: ResourceId) -> Vec<ResourceId> {
        let mut instances = self.assignment.instances(whole);
        merge_sort(&mut instances, &mut |one, other| {
            self.compare_instances(whole, one, other)
        });
        instances
    }

    /// Orders the instance first that has the better claim to keep running.
    pub(super) fn compare_instances(
        &mut self,
        whole: ResourceId,
        one: ResourceId,
        other: ResourceId,
    ) -> Ordering {
        let cluster = self.cluster;
        // An instance that is active on several nodes must restart anyway.
        let [one_count, other_count] = [one, other].map(|id| self.status[id].running_on.len());
        if one_count > 0 && other_count > 0 && one_count != other_count {
            return one_count.cmp(&other_count);
        }
        // In each key, false and the lower number come first.
        let [(one_key, one_node), (other_key, other_node)] = [one, other].map(|instance| {
            let current = self.status.current_node(cluster, instance);
            let node = current.filter(|node| self.scores(instance).allows(*node));
            let key = (
                current != node,
                Reverse(self.progress[instance].priority),
                node.is_none(),
                node.is_some_and(|node| !self.status[node].is_available()),
            );
            let node = node.filter(|node| self.scores(whole).contains(*node));
            let has_failed = || {
                self.status
                    .any_within(cluster, instance, |status| status.failed)
            };
            ((key, node.is_none(), node.is_some() && has_failed()), node)
        });
        match (one_key.cmp(&other_key), one_node.zip(other_node)) {
            // Both may stay where they are, so the better node decides.
            (Ordering::Equal, Some((one_node, other_node))) => {
                let one_score = self.colocation_score(whole, one, one_node);
                let other_score = self.colocation_score(whole, other, other_node);
                let by_number = || number(&cluster[one].id).cmp(&number(&cluster[other].id));
                other_score.cmp(&one_score).then_with(by_number)
            }
            (order, _) => order,
        }
    }

    /// Returns the score that the clone's colocations give to an instance's node.
    fn colocation_score(&mut self, whole: ResourceId, instance: ResourceId, node: NodeId) -> Score {
        let inherits = self.cluster.release.colocations_are_inherited();
        let holder = if inherits { instance } else { whole };
        let (as_dependent, as_primary) = (self.as_dependent(holder), self.as_primary(holder));
        if as_dependent.is_empty() && as_primary.is_empty() {
            return 0;
        }
        let mut table = Table::default();
        table.set(node, 0);
        for colocation in as_dependent {
            self.add_preferences(colocation.primary, &mut table, Merge::new(colocation));
        }
        for colocation in as_primary {
            if self.has_influence(&colocation, instance) {
                let mut merge = Merge::new(colocation);
                merge.nonnegative = true;
                self.add_preferences(colocation.dependent, &mut table, merge);
            }
        }
        table.get(node).unwrap_or(-INFINITY)
    }
}

/// Returns the number at the end of the id of an instance or a container.
fn number(id: &str) -> i64 {
    let digits = id.rsplit_once(|c: char| !c.is_ascii_digit());
    digits.map_or(0, |(_, digits)| leading_integer(digits))
}
