//! [`ActionBuilder`], which creates the actions of primitives for stages 1 and 4.
//!
//! A resource has at most one action for each task, interval and node, so asking for an existing
//! action returns it, and may make it required. Whether an action can run, given its node and the
//! quorum, is decided here as well.

use super::action::{Action, Actions};
use super::cluster::Cluster;
use super::config::NoQuorumPolicy;
use super::order_flags::OrderFlags;
use super::resource::Requires;
use super::role::Role;
use super::scores::Scores;
use super::status::Status;
use super::task::Task;
use crate::arena::{ActionId, NodeId, ResourceId};

pub(crate) struct ActionBuilder<'b> {
    pub(crate) cluster: &'b Cluster<'b>,
    pub(crate) scores: &'b Scores,
    /// A stop that can't run gets its node fenced, and a lack of quorum rules out a promotion.
    pub(crate) status: &'b mut Status,
    pub(crate) actions: &'b mut Actions,
}

impl ActionBuilder<'_> {
    /// Returns a one-time action that must happen.
    pub(crate) fn required(
        &mut self,
        resource: ResourceId,
        task: &Task,
        node: impl Into<Option<NodeId>>,
    ) -> ActionId {
        self.action(resource, task, 0, node.into(), false)
    }

    /// Returns a one-time action that only happens if something else requires it.
    pub(crate) fn optional(
        &mut self,
        resource: ResourceId,
        task: &Task,
        node: impl Into<Option<NodeId>>,
    ) -> ActionId {
        self.action(resource, task, 0, node.into(), true)
    }

    /// Returns the action of a resource, creating it if necessary. An existing action becomes
    /// required if `optional` is false.
    pub(crate) fn action(
        &mut self,
        resource: ResourceId,
        task: &Task,
        interval_ms: u32,
        node: Option<NodeId>,
        optional: bool,
    ) -> ActionId {
        let existing = self.actions.claim(resource, task, interval_ms, node);
        let id = existing.unwrap_or_else(|| {
            // Stopping and monitoring are always safe.
            let requires = match task {
                Task::Start | Task::Promote => self.cluster[resource].requires,
                _ => Requires::Nothing,
            };
            self.actions.push(Action {
                interval_ms,
                resource: Some(resource),
                node,
                optional,
                requires,
                ..Action::new(task.clone())
            })
        });
        let action = &mut self.actions[id];
        // The cluster doesn't act on an unmanaged resource, apart from its recurring monitors.
        let is_left_alone = !self.status[resource].managed && interval_ms == 0;
        if is_left_alone && action.node.is_some() && !action.pseudo {
            action.optional = true;
        } else {
            action.optional &= optional;
        }
        if !action.pseudo {
            self.update_runnable(resource, id);
        }
        id
    }

    /// Records whether an action can run, given its node and quorum.
    fn update_runnable(&mut self, resource: ResourceId, id: ActionId) {
        let action = &mut self.actions[id];
        let Some(node) = action.node else {
            action.runnable = false;
            return;
        };
        let status = &self.status[node];
        let is_guest = self.cluster.is_guest(node);
        // An offline guest node may still be started in this transition, unless it has failed.
        let is_down = !status.online && (!is_guest || status.remote.requires_reset);
        if is_down && !action.on_dc {
            action.runnable = false;
            // Only fencing can make sure that the resource has stopped.
            if action.task == Task::Stop && self.status[resource].managed && !status.unclean {
                self.status.fence(self.cluster, node, "stop is unrunnable");
            }
        } else if status.pending && !action.on_dc {
            action.runnable = false;
        } else if action.requires == Requires::Nothing {
            action.reason = None;
            // A guest whose host is lost for good can't be reached.
            action.runnable = !is_guest || self.status.can_fence(self.cluster, self.scores, node);
        } else {
            self.apply_quorum_policy(resource, id);
        }
    }

    /// Decides whether a start or promotion can run, by `no-quorum-policy`.
    fn apply_quorum_policy(&mut self, resource: ResourceId, id: ActionId) {
        let config = &self.cluster.config;
        let (role, next_role) = (self.status[resource].role, self.status[resource].next_role);
        let obstacle = match config.quorum_policy {
            _ if config.have_quorum => None,
            NoQuorumPolicy::Ignore | NoQuorumPolicy::Fence => None,
            NoQuorumPolicy::Demote if role >= Role::Unpromoted => {
                self.status
                    .set_next_role(resource, next_role.min(Role::Unpromoted));
                None
            }
            NoQuorumPolicy::Demote | NoQuorumPolicy::Stop => Some("no quorum"),
            // A resource that is already running keeps its current role.
            NoQuorumPolicy::Freeze if self.may_be_running(resource) && next_role <= role => return,
            NoQuorumPolicy::Freeze => Some("quorum freeze"),
        };
        self.actions[id].runnable = obstacle.is_none();
        if let Some(obstacle) = obstacle {
            self.actions[id].suggest_reason(obstacle);
        }
    }

    /// Returns true unless the primitive is known to run nowhere. A node that is offline and clean
    /// has stopped what the cluster manages.
    fn may_be_running(&self, primitive: ResourceId) -> bool {
        let status = &self.status[primitive];
        let mut nodes = status.running_on.iter().map(|node| &self.status[*node]);
        nodes.any(|node| node.unclean || node.online || !status.managed)
    }

    /// Schedules the deletion of a resource's history from a node, between its stop and its next
    /// start. Both orderings get `flags`.
    pub(crate) fn delete_history(
        &mut self,
        resource: ResourceId,
        node: NodeId,
        flags: OrderFlags,
        reason: &str,
    ) {
        // The recovery still needs the history of a failure, and a lost node can't delete anything.
        if self.status[resource].failed || !self.status[node].is_healthy() {
            return;
        }
        let id = self.required(resource, &Task::Delete, node);
        // Deleting doesn't touch the resource itself, so it also happens if that is unmanaged.
        self.actions[id].optional = false;
        self.actions[id].suggest_reason(reason);
        let delete = (resource, Task::Delete);
        self.actions
            .order((resource, Task::Stop), delete.clone(), flags);
        self.actions.order(delete, (resource, Task::Start), flags);
    }

    pub(crate) fn clear_fail_count(&mut self, resource: ResourceId, node: NodeId) {
        let id = self.required(resource, &Task::ClearFailCount, node);
        // The count is a node attribute, which the controller can clear whatever the state of the
        // node and the resource is.
        let action = &mut self.actions[id];
        action.on_dc = true;
        action.runnable = true;
        action.optional = false;
    }

    /// Schedules a recurring operation to be started anew.
    pub(crate) fn reschedule(
        &mut self,
        id: ResourceId,
        node: NodeId,
        task: &Task,
        interval_ms: u32,
    ) {
        let action = self.action(id, task, interval_ms, Some(node), true);
        self.actions[action].reschedule = true;
    }
}
