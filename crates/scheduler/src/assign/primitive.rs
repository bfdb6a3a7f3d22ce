//! Assigns a primitive: applies its colocations, limits its role, and lets the module `pick` choose
//! its node. The primaries of its colocations are assigned first, by recursion.

use super::Assigner;
use super::preferences::Merge;
use crate::arena::{NodeId, ResourceId};
use crate::cib::{INFINITY, Text};
use crate::constraint::Colocation;
use crate::reason::Cause;
use crate::state::Role;

impl<'c> Assigner<'_, 'c> {
    pub(super) fn assign_primitive(
        &mut self,
        primitive: ResourceId,
        prefer: Option<NodeId>,
    ) -> Option<NodeId> {
        let cluster = self.cluster;
        // A member or instance is only assigned as part of its parent.
        if let Some(parent) = cluster[primitive].parent
            && !self.progress[parent].being_assigned
        {
            self.assign(parent, prefer);
        }
        if !self.is_due(primitive) {
            return self.assignment.node(primitive);
        }
        self.progress[primitive].being_assigned = true;
        self.apply_colocations(primitive);
        self.limit_next_role(primitive);
        self.assignment
            .scores
            .record_step(cluster, "pcmk__primitive_assign", primitive);
        // Without a fence device a failure couldn't be recovered safely, so nothing is started or
        // stopped.
        if cluster.lacks_fencing() {
            self.status.unmanage(primitive);
        }
        if !self.status[primitive].managed {
            self.status
                .set_next_role(primitive, self.status[primitive].role);
            self.assign_to(primitive, self.status.current_node(cluster, primitive));
        } else if cluster.config.stop_all {
            self.assign_to(primitive, None);
        } else if self.progress[primitive].awaits_assignment {
            // Otherwise a colocation with an interleaved clone has left it without a node.
            self.pick_node(primitive, prefer);
        }
        self.progress[primitive].being_assigned = false;
        let node = self.assignment.node(primitive);
        if let Some(remote) = cluster[primitive].nesting.remote_node {
            let will_run = node.is_some() && self.status[primitive].next_role != Role::Stopped;
            self.status.follow_connection(remote, will_run);
        }
        node
    }

    /// Follows the resource's primaries, and then adds the preferences of its dependents.
    fn apply_colocations(&mut self, primitive: ResourceId) {
        // An optional colocation is dropped if it would leave no node, and that is only known once
        // the mandatory colocations have been applied.
        let passes: &[fn(&Colocation<'c>) -> bool] =
            if self.cluster.release.mandatory_colocations_come_first() {
                &[Colocation::is_mandatory, |colocation| {
                    !colocation.is_mandatory()
                }]
            } else {
                &[|_| true]
            };
        for in_pass in passes {
            for colocation in self.as_dependent(primitive).into_iter().filter(in_pass) {
                self.follow_primary(primitive, &colocation);
            }
            for colocation in self.as_primary(primitive).into_iter().filter(in_pass) {
                // A dependent that can run nowhere doesn't stop its primary.
                let mut merge = Merge::new(colocation);
                merge.revocable = true;
                self.add_dependent(primitive, merge);
            }
        }
    }

    /// Assigns the primary of a colocation, and applies the colocation to `primitive`.
    fn follow_primary(&mut self, primitive: ResourceId, colocation: &Colocation<'_>) {
        let cluster = self.cluster;
        // An optional anti-colocation, or one that only concerns promotion, must not keep the
        // resource from running.
        let is_dispensable = colocation.dependent_role == Role::Promoted
            || (1 - INFINITY..0).contains(&colocation.score);
        let saved = is_dispensable.then(|| self.scores(primitive).clone());
        // The primary's assignment stands even if that of this resource is undone.
        let tentative = core::mem::take(&mut self.tentative);
        self.assign(colocation.primary, None);
        self.tentative = tentative;
        let cause = || Cause::ColocatedWith {
            constraint: colocation.id.map(Text::from),
            primary: cluster[colocation.primary].id.clone(),
        };
        self.with_cause(primitive, cause, |assigner| {
            assigner.apply_colocation(primitive, colocation.primary, colocation);
            if let Some(saved) = saved
                && !assigner.status.has_usable_node(assigner.scores(primitive))
            {
                *assigner.scores_mut(primitive) = saved;
            }
        });
    }

    /// Bans a resource that must be stopped from all nodes, and keeps a frozen resource from taking
    /// a higher role.
    fn limit_next_role(&mut self, primitive: ResourceId) {
        let cluster = self.cluster;
        let (role, next_role) = (
            self.status[primitive].role,
            self.status[primitive].next_role,
        );
        if next_role == Role::Stopped {
            self.assignment.scores.with_cause(
                cluster,
                primitive,
                || Cause::Stopped,
                |scores| {
                    scores.ban_everywhere(cluster, primitive);
                },
            );
        } else if next_role > role && cluster.config.is_frozen() {
            self.status.set_next_role(primitive, role);
        }
    }
}
