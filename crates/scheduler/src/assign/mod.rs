//! Stage 3: chooses a node and a role for every resource.
//!
//! Each resource has a table of scores, one per allowed node. The node with the highest score wins,
//! and a node with a negative score is never used. A primitive's scores come about in this order:
//!
//! | Function | Its [`Cause`]s |
//! |---|---|
//! | `state::read`, in stage 1 | `Node`, `Failure`, `OnFail`, `MultipleActive`, `Orphan` |
//! | `initial::initial_scores` | `Ticket`, `ShutdownLock`, `Location`, `Health`, `Stickiness`, |
//! | | `MigrationThreshold`, `Discovery` |
//! | `implied::add_implied_constraints` | `Container` |
//! | `promotable::add_promotion_scores` | `Promotion` |
//! | `distribution::distribute` | `Unavailable`, `Clone`, `CloneMax`, `CloneNodeMax` |
//! | `primitive::follow_primary` | `ColocatedWith` |
//! | `preferences::add_dependent` | `DependentPreference` |
//! | `primitive::limit_next_role` | `Stopped` |
//! | `utilization::ban_full_nodes` | `Capacity` |
//!
//! `pick::choose` then takes the best node, as ranked by `Assignment::compare_nodes`.

mod assignment;
mod bundle;
mod clone;
mod colocation;
mod distribution;
mod group;
mod hash_order;
mod implied;
mod inherited;
mod initial;
mod instance;
mod pick;
mod preferences;
mod primitive;
mod promotable;
mod utilization;

use alloc::vec::Vec;

use crate::arena::{Arena, NodeId, ResourceId};
use crate::cib::Score;
use crate::constraint::{Colocation, Constraints};
use crate::reason::Cause;
use crate::state::{Actions, Cluster, PlacementStrategy, ResourceKind, Scores, Status, Table};
pub(crate) use assignment::{Assignment, When};
pub(crate) use initial::initial_scores;

/// Assigns all resources, beginning with the result of [`initial_scores`].
///
/// `actions` only tells which fail counts are about to be cleared. `status` gets each resource's
/// next role, and the state of remote nodes, which follows the assignment of their connections.
pub(crate) fn assign<'c>(
    cluster: &'c Cluster<'c>,
    constraints: &Constraints<'c>,
    actions: &Actions,
    scores: Scores,
    status: &mut Status,
) -> Assignment<'c> {
    let progress = cluster.resources.values().map(|resource| Progress {
        awaits_assignment: true,
        priority: resource.priority,
        ..Progress::default()
    });
    let mut assigner = Assigner {
        cluster,
        constraints,
        actions,
        status,
        assignment: Assignment::new(cluster, scores),
        progress: progress.collect(),
        tentative: false,
    };
    for &colocation in &constraints.colocations {
        assigner.add_colocation(colocation);
    }
    assigner.add_implied_constraints();
    assigner.assign_all();
    assigner.finish()
}

/// The stage at work. Only its `assignment` outlives the stage.
struct Assigner<'w, 'c> {
    cluster: &'c Cluster<'c>,
    constraints: &'w Constraints<'c>,
    actions: &'w Actions,
    status: &'w mut Status,
    assignment: Assignment<'c>,
    progress: Arena<ResourceId, Progress<'c>>,
    /// True while an assignment is only a trial that may be undone. A resource that finds no node
    /// isn't marked as stopped then.
    tentative: bool,
}

/// The scratch state for one resource.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the recursions that they guard overlap"
)]
#[derive(Default)]
struct Progress<'c> {
    /// True until the resource has been assigned to a node, or to none.
    awaits_assignment: bool,
    /// True while the resource is being assigned. This breaks cycles of colocations.
    being_assigned: bool,
    /// True while the resource's preferences are being added to another's scores. This breaks
    /// cycles of colocations.
    being_merged: bool,
    /// For a promotable clone: true once the choice of the instances to promote has begun.
    choosing_roles: bool,
    /// The meta attribute `priority`. An instance of a promotable clone replaces it by its
    /// priority for promotion.
    priority: Score,
    /// The key by which the instances of a promotable clone are sorted. The highest are promoted.
    promotion_rank: Score,
    /// The score of the assigned node when it was chosen.
    chosen_score: Score,
    /// The colocations in which this resource is the dependent, in the order of evaluation.
    as_dependent: Vec<Colocation<'c>>,
    /// The colocations in which this resource is the primary, in the order of evaluation.
    as_primary: Vec<Colocation<'c>>,
}

impl<'c> Assigner<'_, 'c> {
    fn assign_all(&mut self) {
        if self.cluster.config.strategy != PlacementStrategy::Default {
            self.sort_by_scores();
        }
        // Whether a remote node can run resources depends on its connection, so those come first.
        let order = self.assignment.order.iter().copied();
        let (connections, others): (Vec<_>, Vec<_>) =
            order.partition(|resource| self.cluster[*resource].is_connection());
        for connection in connections {
            let migration = self.status[connection].migration;
            self.assign(connection, migration.map(|migration| migration.target));
        }
        for resource in others {
            self.assign(resource, None);
        }
    }

    /// Assigns a resource of any kind, after those it depends on. `prefer` wins among equally good
    /// nodes. Returns the resource's node, if it has a single node.
    fn assign(&mut self, resource: ResourceId, prefer: Option<NodeId>) -> Option<NodeId> {
        match self.cluster[resource].kind() {
            ResourceKind::Primitive => return self.assign_primitive(resource, prefer),
            ResourceKind::Group => return self.assign_group(resource, prefer),
            ResourceKind::Clone => self.assign_clone(resource),
            ResourceKind::Bundle => self.assign_bundle(resource),
        }
        None
    }

    /// Returns true if a group, clone or bundle is still to be assigned, and no cycle of
    /// colocations has led back to it.
    fn is_due(&self, resource: ResourceId) -> bool {
        self.progress[resource].awaits_assignment && !self.progress[resource].being_assigned
    }

    fn finish(mut self) -> Assignment<'c> {
        for &primary in &self.cluster.top_level {
            let mut colocations = self.as_primary(primary);
            colocations.retain(Colocation::must_be_together);
            self.assignment.mandatory_dependents[primary] = colocations;
        }
        self.assignment
    }

    fn scores(&self, resource: ResourceId) -> &Table {
        &self.assignment.scores[resource]
    }

    fn scores_mut(&mut self, resource: ResourceId) -> &mut Table {
        &mut self.assignment.scores[resource]
    }

    /// Like [`Scores::with_cause`], for a change that needs the whole assigner.
    fn with_cause<R>(
        &mut self,
        resource: ResourceId,
        cause: impl FnOnce() -> Cause,
        change: impl FnOnce(&mut Self) -> R,
    ) -> R {
        let before = self.assignment.scores.snapshot(self.cluster, resource);
        let result = change(self);
        self.assignment
            .scores
            .attribute(self.cluster, before, cause);
        result
    }
}
