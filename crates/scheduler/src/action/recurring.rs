//! Schedules recurring operations, which are normally monitors.
//!
//! A monitor is started after its resource, is left alone if it already runs, and is cancelled if
//! it is meant for a role that the resource no longer has.

use super::Planner;
use crate::arena::{ActionId, NodeId, ResourceId};
use crate::state::result::rc;
use crate::state::{Action, Actions, OperationSpec, OrderFlags, Role, Status, Task};

impl Planner<'_> {
    pub(super) fn add_recurring(&mut self, resource: ResourceId) {
        let (cluster, status) = (self.cluster, &self.status[resource]);
        let node = self.assignment.node(resource);
        let in_maintenance =
            status.maintenance || node.is_some_and(|node| self.status[node].maintenance);
        if status.blocked || in_maintenance {
            return;
        }
        // An unmanaged resource is monitored where it is, even if it is meant to be stopped.
        let active = node.filter(|_| status.next_role != Role::Stopped || !status.managed);
        let start = active.map(|node| self.builder().optional(resource, &Task::Start, node));
        for spec in cluster.operations(resource) {
            // An operation that changes the role can't be repeated, whatever its interval says.
            let changes_role = matches!(
                spec.task,
                Task::Start | Task::Stop | Task::Promote | Task::Demote
            );
            if spec.interval_ms == 0 || changes_role {
                continue;
            }
            match (spec.role, active.zip(start)) {
                // An anonymous instance can't tell itself from the instances on the other nodes.
                (Some(Role::Stopped), _) if cluster[resource].unique => {
                    self.add_where_stopped(resource, &spec);
                }
                (Some(Role::Stopped), _) | (_, None) => {}
                (_, Some((node, start))) => self.add_where_active(resource, &spec, node, start),
            }
        }
    }

    /// Schedules or cancels a recurring operation on the node where the resource will be active.
    fn add_where_active(
        &mut self,
        id: ResourceId,
        spec: &OperationSpec<'_>,
        node: NodeId,
        start: ActionId,
    ) {
        // Stage 1 has created an action for each operation that is running.
        let running = self
            .actions
            .on_node(id, &spec.task, spec.interval_ms, Some(node));
        let keeps_running = self.actions[start].optional
            && !running.is_empty()
            && !running
                .iter()
                .any(|action| self.actions[*action].reschedule);
        let (role, next_role) = (self.status[id].role, self.status[id].next_role);
        // An operation without a role is for all roles except the promoted role.
        if !spec
            .role
            .map_or(next_role != Role::Promoted, |wanted| wanted == next_role)
        {
            if keeps_running {
                self.cancel_before_change(id, spec, node);
            }
            return;
        }
        let monitor =
            self.builder()
                .action(id, &spec.task, spec.interval_ms, Some(node), keeps_running);
        let actions = &mut *self.actions;
        actions[monitor].runnable &= actions[start].runnable && self.status[node].is_healthy();
        if next_role == Role::Promoted {
            actions[monitor].expects = rc::RUNNING_PROMOTED;
        }
        if !self.status[id].managed {
            return;
        }
        // A restart or reload ends the operation, so it must then be started anew.
        let anew = OrderFlags::REQUIRES_THEN | OrderFlags::NEEDS_RUNNABLE_FIRST;
        actions.order((id, Task::Start), monitor, anew);
        actions.order((id, Task::ReloadAgent), monitor, anew);
        let after = OrderFlags::OPTIONAL | OrderFlags::NEEDS_RUNNABLE_FIRST;
        if next_role == Role::Promoted {
            actions.order((id, Task::Promote), monitor, after);
        } else if role == Role::Promoted {
            actions.order((id, Task::Demote), monitor, after);
        }
    }

    /// Schedules a monitor with `role=Stopped`, which checks that the resource stays stopped on all
    /// nodes but its own.
    fn add_where_stopped(&mut self, id: ResourceId, spec: &OperationSpec<'_>) {
        for &node in &self.cluster.sorted_nodes {
            let is_running = !self
                .actions
                .on_node(id, &spec.task, spec.interval_ms, Some(node))
                .is_empty();
            if self.assignment.node(id) == Some(node) {
                if is_running {
                    self.cancel_before_change(id, spec, node);
                }
                continue;
            }
            let monitor =
                self.builder()
                    .action(id, &spec.task, spec.interval_ms, Some(node), is_running);
            let actions = &mut *self.actions;
            actions[monitor].expects = rc::NOT_RUNNING;
            actions[monitor].runnable &= self.status[node].is_healthy();
            // The resource must be known to be stopped first, or the monitor would fail.
            let is_managed = self.status[id].managed;
            if is_managed {
                for probe in actions.on_node(id, &Task::Monitor, 0, Some(node)) {
                    actions.link(probe, monitor, OrderFlags::NEEDS_RUNNABLE_FIRST);
                }
            }
            for stop in actions.on_node(id, &Task::Stop, 0, Some(node)) {
                actions[monitor].optional &= actions[stop].optional;
                actions[monitor].runnable &= actions[stop].runnable;
                if is_managed {
                    actions.link(
                        stop,
                        monitor,
                        OrderFlags::REQUIRES_THEN | OrderFlags::NEEDS_RUNNABLE_FIRST,
                    );
                }
            }
        }
    }

    /// Cancels a recurring operation before the change of role that would make it fail.
    fn cancel_before_change(&mut self, id: ResourceId, spec: &OperationSpec<'_>, node: NodeId) {
        let cancel = cancellation(
            self.status,
            self.actions,
            id,
            node,
            &spec.task,
            spec.interval_ms,
        );
        let change = match (self.status[id].role, self.status[id].next_role) {
            (Role::Started | Role::Unpromoted, Role::Promoted) => Task::Promote,
            (Role::Started | Role::Unpromoted | Role::Promoted, Role::Stopped) => Task::Stop,
            (Role::Promoted, Role::Started | Role::Unpromoted) => Task::Demote,
            _ => return,
        };
        self.actions
            .order(cancel, (id, change), OrderFlags::NEEDS_RUNNABLE_FIRST);
    }
}

/// Returns the action that cancels a recurring operation, creating it if necessary.
pub(super) fn cancellation(
    status: &Status,
    actions: &mut Actions,
    resource: ResourceId,
    node: NodeId,
    task: &Task,
    interval_ms: u32,
) -> ActionId {
    let mut existing = actions
        .on_node(resource, &Task::Cancel, interval_ms, Some(node))
        .into_iter();
    let found = existing.find(|id| actions[*id].cancels.as_ref() == Some(task));
    found.unwrap_or_else(|| {
        actions.push(Action {
            interval_ms,
            resource: Some(resource),
            node: Some(node),
            runnable: status[node].online,
            cancels: Some(task.clone()),
            ..Action::new(Task::Cancel)
        })
    })
}
