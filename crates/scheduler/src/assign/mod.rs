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
use alloc::{format, vec};

use crate::arena::{Arena, NodeId, ResourceId};
use crate::cib::Score;
use crate::constraint::{Colocation, Constraints};
use crate::error::UnsupportedFeatures;
use crate::reason::Cause;
use crate::state::{Actions, Cluster, PlacementStrategy, ResourceKind, Scores, Status, Table};
pub(crate) use assignment::{Assignment, When};
pub(crate) use initial::initial_scores;

/// The longest chain of colocations that is followed. Each takes a few stack frames, and this many
/// fit on a thread's usual 2 MiB. It is enough for a group of 1,000 members.
const DEPTH_MAX: usize = 1024;

/// Assigns all resources, beginning with the result of [`initial_scores`].
///
/// `actions` only tells which fail counts are about to be cleared. `status` gets each resource's
/// next role, and the state of remote nodes, which follows the assignment of their connections.
/// Fails if colocations form a chain that is too long to follow.
pub(crate) fn assign<'c>(
    cluster: &'c Cluster<'c>,
    constraints: &Constraints<'c>,
    actions: &Actions,
    scores: Scores,
    status: &mut Status,
) -> Result<Assignment<'c>, UnsupportedFeatures> {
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
        depth: 0,
        too_deep: None,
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
    /// How many colocations and parents have led to the resource at hand.
    depth: usize,
    /// The first resource that was reached beyond [`DEPTH_MAX`].
    too_deep: Option<ResourceId>,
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
        self.descend(resource, |assigner| {
            match assigner.cluster[resource].kind() {
                ResourceKind::Primitive => return assigner.assign_primitive(resource, prefer),
                ResourceKind::Group => return assigner.assign_group(resource, prefer),
                ResourceKind::Clone => assigner.assign_clone(resource),
                ResourceKind::Bundle => assigner.assign_bundle(resource),
            }
            None
        })
    }

    /// Runs one level of a recursion along colocations. Once any has gone too deep, the stage has
    /// failed, so all further work is skipped.
    fn descend<R: Default>(
        &mut self,
        resource: ResourceId,
        level: impl FnOnce(&mut Self) -> R,
    ) -> R {
        if self.depth >= DEPTH_MAX {
            self.too_deep.get_or_insert(resource);
        }
        if self.too_deep.is_some() {
            return R::default();
        }
        self.depth += 1;
        let result = level(self);
        self.depth -= 1;
        result
    }

    /// Returns true if a group, clone or bundle is still to be assigned, and no cycle of
    /// colocations has led back to it.
    fn is_due(&self, resource: ResourceId) -> bool {
        self.progress[resource].awaits_assignment && !self.progress[resource].being_assigned
    }

    fn finish(mut self) -> Result<Assignment<'c>, UnsupportedFeatures> {
        if let Some(resource) = self.too_deep {
            let id = &self.cluster[resource].id;
            let features = vec![format!(
                "a chain of more than {DEPTH_MAX} colocations, through `{id}`"
            )];
            return Err(UnsupportedFeatures { features });
        }
        for &primary in &self.cluster.top_level {
            let mut colocations = self.as_primary(primary);
            colocations.retain(Colocation::must_be_together);
            self.assignment.mandatory_dependents[primary] = colocations;
        }
        Ok(self.assignment)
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
