//! Spreads the instances of a clone, or the containers of a bundle, over the nodes.
//!
//! Running instances get the first chance to stay where they are, so that adding or losing a node
//! doesn't restart the others.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::Assigner;
use super::inherited::Side;
use crate::arena::{NodeId, ResourceId};
use crate::cib::INFINITY;
use crate::reason::Cause;
use crate::state::{Role, Table};

struct Distribution<'d, 'w, 'c> {
    assigner: &'d mut Assigner<'w, 'c>,
    /// The clone or bundle.
    whole: ResourceId,
    node_max: i32,
    /// True if there are fewer instances than available nodes.
    is_selective: bool,
    /// The number of instances placed on each node so far.
    counts: BTreeMap<NodeId, i32>,
}

/// Assigns at most `max` of `instances`, and at most `node_max` per node.
pub(super) fn distribute(
    assigner: &mut Assigner<'_, '_>,
    whole: ResourceId,
    instances: &[ResourceId],
    max: i32,
    node_max: i32,
) {
    let nodes = assigner.scores(whole).nodes();
    let available = nodes
        .filter(|node| assigner.status[*node].is_available())
        .count();
    let available = i32::try_from(available).unwrap_or(i32::MAX);
    // A node only keeps its even share at first, so that a node which has come back gets its own.
    let share = max.checked_div(available).unwrap_or(1).max(1);
    let instances_stay = assigner.cluster.release.clone_instances_stay();
    let mut distribution = Distribution {
        assigner,
        whole,
        node_max,
        is_selective: max < available,
        counts: BTreeMap::new(),
    };
    let mut left = max;
    for &instance in instances {
        if left > 0
            && let Some(node) = distribution.node_to_keep(instance, share)
        {
            let is_kept = if instances_stay {
                distribution.keep(instance, node, left)
            } else {
                distribution.place(instance, Some(node))
            };
            left -= i32::from(is_kept);
        }
    }
    for &instance in instances {
        if !distribution.assigner.progress[instance].awaits_assignment {
            continue;
        }
        if left > 0 {
            left -= i32::from(distribution.place(instance, None));
        } else {
            distribution.leave_out(instance);
        }
    }
}

impl Distribution<'_, '_, '_> {
    fn count(&self, node: NodeId) -> i32 {
        self.counts.get(&node).copied().unwrap_or(0)
    }

    fn add_count(&mut self, node: NodeId) {
        *self.counts.entry(node).or_insert(0) += 1;
    }

    /// Returns the node on which a healthy instance runs, unless that node is unavailable or
    /// already has `share` instances.
    fn node_to_keep(&self, instance: ResourceId, share: i32) -> Option<NodeId> {
        let assigner = &*self.assigner;
        let node = assigner.status.current_node(assigner.cluster, instance)?;
        let may_stay = assigner.progress[instance].awaits_assignment
            && !assigner.status[instance].failed
            && assigner.status[node].is_available()
            && assigner.scores(self.whole).contains(node);
        (may_stay && self.count(node) < share).then_some(node)
    }

    /// Tries to keep an instance on `node`, and returns true if it stays. `left` is the number of
    /// instances that may still be placed. The instance has to leave if nodes that it prefers can
    /// take all of them.
    fn keep(&mut self, instance: ResourceId, node: NodeId, left: i32) -> bool {
        if !self.assigner.scores(instance).allows(node) || !self.assigner.is_due(instance) {
            return false;
        }
        let members = self.assigner.cluster[instance].children.iter().copied();
        let parts = [instance].into_iter().chain(members);
        let tables: Vec<(ResourceId, Table)> = parts
            .map(|part| (part, self.assigner.scores(part).clone()))
            .collect();
        let counts = self.counts.clone();
        let mut stays = false;
        // Assign the instance tentatively. If it chooses another node, count one instance there,
        // undo the assignment, and try again.
        for _ in 0..left {
            let mark = self.assigner.assignment.scores.mark();
            self.ban_unusable_nodes(instance);
            self.assigner.tentative = true;
            let chosen = self.assigner.assign(instance, Some(node));
            self.assigner.tentative = false;
            stays = chosen == Some(node);
            if stays {
                break;
            }
            for (part, table) in &tables {
                self.assigner
                    .assignment
                    .scores
                    .restore(*part, table.clone(), mark);
                // If the instance found no node, its members are skipped.
                if chosen.is_some() || *part == instance {
                    self.assigner.unassign(*part);
                }
            }
            let Some(chosen) = chosen else { break };
            self.add_count(chosen);
        }
        self.counts = counts;
        if stays {
            self.add_count(node);
        }
        stays
    }

    /// Assigns an instance, and returns true if it got a node. With `only`, the assignment is
    /// undone unless it chose that node.
    fn place(&mut self, instance: ResourceId, only: Option<NodeId>) -> bool {
        if !self.assigner.is_due(instance) {
            return false;
        }
        if !self.assigner.cluster.release.colocations_are_inherited() {
            self.copy_colocations(instance);
        }
        if only.is_some_and(|node| !self.assigner.scores(instance).allows(node)) {
            return false;
        }
        self.ban_unusable_nodes(instance);
        let assigner = &mut *self.assigner;
        let (mark, table) = (
            assigner.assignment.scores.mark(),
            assigner.scores(instance).clone(),
        );
        let Some(chosen) = assigner.assign(instance, only) else {
            return false;
        };
        if only.is_none_or(|node| node == chosen) {
            self.add_count(chosen);
            return true;
        }
        assigner.assignment.scores.restore(instance, table, mark);
        // Pacemaker 2.1.5 doesn't undo the assignment of a group instance.
        if assigner.cluster[instance].is_primitive() {
            assigner.unassign(instance);
            if assigner.status[instance].next_role == Role::Stopped {
                let target = assigner.cluster.target_role(instance);
                assigner
                    .status
                    .set_next_role(instance, target.unwrap_or(Role::Unknown));
            }
        }
        false
    }

    /// Bans an instance for which `clone-max` leaves no room.
    fn leave_out(&mut self, instance: ResourceId) {
        let (cluster, assignment) = (self.assigner.cluster, &mut self.assigner.assignment);
        assignment.scores.with_cause(
            cluster,
            instance,
            || Cause::CloneMax,
            |scores| {
                scores.ban_everywhere(cluster, instance);
            },
        );
        // The members of a group instance may still have their nodes from a trial in `keep`.
        cluster.visit_primitives(instance, &mut |member| assignment.forget_node(member));
    }

    /// Copies the clone's colocations to an instance. If every node gets an instance anyway, a
    /// preference for some nodes would only shuffle the instances, so it is left out.
    fn copy_colocations(&mut self, instance: ResourceId) {
        let assigner = &mut *self.assigner;
        for colocation in assigner.progress[self.whole].as_dependent.clone() {
            if self.is_selective || !(0..INFINITY).contains(&colocation.score) {
                assigner.attach(instance, Side::Dependent, colocation);
            }
        }
        for colocation in assigner.progress[self.whole].as_primary.clone() {
            let counts = self.is_selective || colocation.score < 0;
            if counts && assigner.has_influence(&colocation, instance) {
                assigner.attach(instance, Side::Primary, colocation);
            }
        }
    }

    /// Bans the nodes that have enough instances, or where the clone is not allowed.
    fn ban_unusable_nodes(&mut self, instance: ResourceId) {
        let cluster = self.assigner.cluster;
        for node in self.assigner.scores(instance).nodes().collect::<Vec<_>>() {
            let cause = if !self.assigner.status[node].is_available() {
                Cause::Unavailable
            } else if cluster[instance].orphan {
                Cause::CloneMax
            } else if !self.assigner.scores(self.whole).allows(node) {
                Cause::Clone
            } else if self.count(node) >= self.node_max {
                Cause::CloneNodeMax
            } else {
                continue;
            };
            self.assigner.assignment.scores.with_cause(
                cluster,
                instance,
                || cause,
                |scores| {
                    for &part in cluster[instance].children.iter().chain([&instance]) {
                        scores[part].add(node, -INFINITY);
                    }
                },
            );
        }
    }
}
