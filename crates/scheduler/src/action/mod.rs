//! Stage 4, first half: creates the actions that take each resource from its current state to its
//! assigned node and role, and the dependencies between them.
//!
//! Many actions are created as optional; the module `propagation` then decides which of them are
//! required and can run. A pseudo action executes nothing, and only serves as a point to wait for,
//! such as "the whole group is running".

mod bundle;
mod change;
mod collective;
mod fence;
mod implied;
mod migrate;
mod notify;
mod order;
mod primitive;
mod probe;
mod recurring;
mod remote;

use crate::arena::ResourceId;
use crate::assign::Assignment;
use crate::constraint::Constraints;
use crate::state::{ActionBuilder, Actions, Cluster, Failures, ResourceKind, Scores, Status};
pub(crate) use notify::add_notifications;

/// Adds the orderings that are configured or implied, and the actions that a changed configuration
/// calls for.
///
/// This runs before the assignment, which depends on it: a change of parameters clears the fail
/// count that would keep a resource off its node, and a stop that can't run gets its node fenced
/// in `status`.
pub(crate) fn prepare(
    cluster: &Cluster<'_>,
    constraints: &Constraints<'_>,
    scores: &Scores,
    mut actions: Actions,
    status: &mut Status,
) -> Actions {
    order::add_configured(&constraints.orders, &mut actions);
    implied::add_orderings(cluster, status, scores, &mut actions);
    change::compare_histories(ActionBuilder {
        cluster,
        scores,
        status,
        actions: &mut actions,
    });
    actions
}

/// Adds the actions that carry out the assignment, and turns all orderings into dependencies.
///
/// `status` is corrected where creating an action shows that a node must be fenced, that a
/// migration is abandoned, or that quorum doesn't allow the next role.
pub(crate) fn create(
    cluster: &Cluster<'_>,
    assignment: &Assignment<'_>,
    mut actions: Actions,
    status: &mut Status,
) -> Actions {
    for &primitive in &assignment.stopped {
        actions.leave_stopped(primitive);
    }
    let mut planner = Planner {
        cluster,
        assignment,
        status,
        actions: &mut actions,
    };
    change::compare_connections(planner.builder(), assignment);
    planner.add_probes();
    planner.clear_orphans();
    for &resource in &assignment.order {
        planner.add_actions(resource);
    }
    // Ordering the actions on remote nodes may find that such a node must be fenced.
    planner.order_remote_actions();
    planner.add_fencing_and_shutdowns();
    order::resolve(planner.builder());
    actions
}

/// The stage at work.
struct Planner<'p> {
    cluster: &'p Cluster<'p>,
    assignment: &'p Assignment<'p>,
    status: &'p mut Status,
    actions: &'p mut Actions,
}

impl Planner<'_> {
    fn builder(&mut self) -> ActionBuilder<'_> {
        ActionBuilder {
            cluster: self.cluster,
            scores: &self.assignment.scores,
            status: self.status,
            actions: self.actions,
        }
    }

    fn add_actions(&mut self, resource: ResourceId) {
        match self.cluster[resource].kind() {
            ResourceKind::Primitive => self.add_primitive_actions(resource),
            ResourceKind::Group => self.add_group_actions(resource),
            ResourceKind::Clone => self.add_clone_actions(resource),
            ResourceKind::Bundle => self.add_bundle_actions(resource),
        }
    }

    /// Clears the fail counts of resources that are no longer configured.
    fn clear_orphans(&mut self) {
        let cluster = self.cluster;
        for &orphan in self
            .assignment
            .order
            .iter()
            .filter(|id| cluster[**id].orphan)
        {
            for &node in &cluster.sorted_nodes {
                let has_failed = Failures::on(cluster, self.status, node).count(orphan) != 0;
                if has_failed && self.status[node].online {
                    self.builder().clear_fail_count(orphan, node);
                }
            }
        }
    }
}
