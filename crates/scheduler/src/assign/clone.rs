//! Assigns the instances of a clone, and applies colocations whose primary is a clone. The module
//! `distribution` spreads the instances over the nodes, and `promotable` chooses their roles.

use alloc::vec::Vec;

use super::Assigner;
use super::assignment::When;
use super::distribution::distribute;
use super::preferences::Merge;
use crate::arena::{NodeId, ResourceId};
use crate::cib::Score;
use crate::cib::value::is_true;
use crate::constraint::Colocation;
use crate::reason::Cause;
use crate::state::Role;

impl Assigner<'_, '_> {
    pub(super) fn assign_clone(&mut self, clone: ResourceId) {
        if !self.is_due(clone) {
            return;
        }
        let cluster = self.cluster;
        let options = cluster[clone].clone_options().expect("a clone");
        if options.promotable {
            self.with_cause(
                clone,
                || Cause::Promotion,
                |assigner| assigner.add_promotion_scores(clone),
            );
        }
        self.progress[clone].being_assigned = true;
        // The instances follow the primaries one by one, but sorting them already needs the nodes.
        for colocation in self.as_dependent(clone) {
            self.assign(colocation.primary, None);
        }
        for colocation in self.as_primary(clone) {
            self.add_dependent(clone, Merge::harmless(colocation));
        }
        self.assignment
            .scores
            .record_step(cluster, cluster.release.clone_step(), clone);
        let instances = self.sorted_instances(clone);
        self.assignment.children[clone].clone_from(&instances);
        // Anonymous instances never share a node.
        let node_max = if cluster[clone].unique {
            options.node_max
        } else {
            1
        };
        distribute(self, clone, &instances, options.max, node_max);
        if options.promotable {
            self.choose_roles(clone, options.promoted_max, options.promoted_node_max);
        }
        self.progress[clone].awaits_assignment = false;
        self.progress[clone].being_assigned = false;
    }

    /// Applies a colocation whose primary is a clone. Returns what it adds to the dependent's
    /// promotion priority.
    pub(super) fn follow_clone(
        &mut self,
        dependent: ResourceId,
        clone: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        let cluster = self.cluster;
        if cluster[clone].is_promotable() && colocation.primary_role != Role::Unknown {
            if self.progress[dependent].awaits_assignment {
                self.follow_role(dependent, clone, colocation);
                return 0;
            }
            if colocation.dependent_role == Role::Promoted {
                return self.follow_role_for_promotion(dependent, clone, colocation);
            }
        }
        // Instances can only be paired if both clones have the same number of them on a node.
        let node_max = |id: ResourceId| cluster[id].clone_options().map(|options| options.node_max);
        if is_true(cluster[colocation.dependent].meta("interleave"))
            && node_max(colocation.dependent) == node_max(clone)
        {
            return self.follow_partner(dependent, clone, colocation);
        }
        let instances = self.assignment.children(clone).to_vec();
        if colocation.must_be_together() {
            self.limit_to_nodes_of(dependent, &instances);
            return 0;
        }
        self.follow_each(dependent, &instances, colocation)
    }

    /// Applies a colocation to an instance, with the primary's instance on its node as the primary.
    pub(super) fn follow_partner(
        &mut self,
        instance: ResourceId,
        collective: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        let any_role = Role::Unknown;
        match self.assignment.instance_beside(
            self.status,
            instance,
            collective,
            any_role,
            When::Planned,
        ) {
            Some(partner) => return self.apply_colocation(instance, partner, colocation),
            None if colocation.must_be_together() => self.assign_to(instance, None),
            None => {}
        }
        0
    }

    /// Applies a mandatory colocation that any of `instances` satisfies, unless it is blocked.
    pub(super) fn limit_to_nodes_of(&mut self, dependent: ResourceId, instances: &[ResourceId]) {
        let usable = instances
            .iter()
            .filter(|id| !self.status.is_any_blocked(self.cluster, **id));
        let nodes: Vec<NodeId> = usable
            .filter_map(|id| self.assignment.single_node(*id))
            .collect();
        self.scores_mut(dependent)
            .ban_if(|node| !nodes.contains(&node));
    }
}
