//! Orders the actions on remote and guest nodes relative to the connections to these nodes, and
//! fences guests.
//!
//! Such a node isn't a cluster member. It is reached through a connection resource, so that
//! resource must be running while anything is executed on the node.

use super::Planner;
use super::fence::fencing;
use crate::arena::{ActionId, NodeId, ResourceId};
use crate::state::{NodeStatus, OrderFlags, Role, Task};

/// The state of the connection to a remote node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Connection {
    /// The connection is running on a healthy host.
    Alive,
    /// The connection has yet to be established, or its host is lost, or it is migrating.
    Coming,
    /// The connection is stopped, or will be stopped cleanly.
    Stopped,
    /// The connection has failed, and can't be recovered.
    Failed,
}

impl Planner<'_> {
    /// Orders all actions on remote and guest nodes relative to their connections. May mark nodes
    /// for fencing.
    pub(super) fn order_remote_actions(&mut self) {
        let cluster = self.cluster;
        if !cluster.has_remote_nodes {
            return;
        }
        for id in self.actions.ids().rev() {
            let action = &self.actions[id];
            let Some(resource) = action.resource else {
                continue;
            };
            // Clearing afterwards could erase the record of a start that has failed again.
            if cluster[resource].is_connection() && action.task == Task::ClearFailCount {
                self.actions
                    .order(id, (resource, Task::Start), OrderFlags::OPTIONAL);
            } else if !action.pseudo
                && let Some(node) = action.node
                && cluster[node].is_remote()
                && let Some(connection) = cluster[node].connection
            {
                if action.task == Task::Start {
                    self.delay_stops_elsewhere(resource, node, connection);
                }
                match cluster.container_of(node) {
                    Some(container) => self.order_on_guest(id, node, connection, container),
                    None => self.order_on_remote(id, node, connection),
                }
            }
        }
    }

    /// Keeps a resource that moves to a remote node running until the connection is up.
    fn delay_stops_elsewhere(
        &mut self,
        resource: ResourceId,
        target: NodeId,
        connection: ResourceId,
    ) {
        for stop in self
            .actions
            .one_time(resource, &Task::Stop)
            .into_iter()
            .rev()
        {
            if self.actions[stop].node.is_some_and(|node| node != target) {
                self.actions
                    .order((connection, Task::Start), stop, OrderFlags::OPTIONAL);
            }
        }
    }

    fn after_start_of(&mut self, resource: ResourceId, action: ActionId, more: OrderFlags) {
        let flags = OrderFlags::EVEN_IF_CONTAINED | OrderFlags::NEEDS_RUNNABLE_FIRST | more;
        self.actions.order((resource, Task::Start), action, flags);
    }

    fn before_stop_of(&mut self, resource: ResourceId, action: ActionId, more: OrderFlags) {
        self.actions.order(
            action,
            (resource, Task::Stop),
            OrderFlags::EVEN_IF_CONTAINED | more,
        );
    }

    fn order_on_guest(
        &mut self,
        id: ActionId,
        node: NodeId,
        connection: ResourceId,
        container: ResourceId,
    ) {
        let has_failed = self.status[container].failed;
        match self.actions[id].task {
            // If the container restarts, so does everything in it.
            Task::Start | Task::Promote => {
                self.after_start_of(container, id, OrderFlags::REQUIRES_THEN);
                self.after_start_of(connection, id, OrderFlags::NONE);
            }
            // If the container failed, the resources inside have stopped too.
            Task::Stop | Task::Demote if has_failed => {}
            Task::Stop | Task::Demote => self.before_stop_of(connection, id, OrderFlags::NONE),
            _ => self.order_after_connection(id, connection),
        }
        if has_failed {
            self.status.fence(self.cluster, node, "container failed");
        }
    }

    fn order_after_connection(&mut self, id: ActionId, connection: ResourceId) {
        // A new connection knows no recurring operations, so they must be started anew.
        let recurs = self.actions[id].interval_ms > 0;
        let more = if recurs {
            OrderFlags::REQUIRES_THEN
        } else {
            OrderFlags::NONE
        };
        self.after_start_of(connection, id, more);
    }

    fn order_on_remote(&mut self, id: ActionId, node: NodeId, connection: ResourceId) {
        let cluster = self.cluster;
        let state = self.connection_state(node, connection);
        let action = &self.actions[id];
        match (&action.task, state) {
            (Task::Start | Task::Promote, Connection::Failed) => {
                self.after_start_of(connection, id, OrderFlags::REQUIRES_THEN);
            }
            (Task::Stop | Task::MigrateTo | Task::MigrateFrom, Connection::Failed) => {
                let reason = "resources are active but connection is unrecoverable";
                self.status.fence(cluster, node, reason);
            }
            (Task::Stop | Task::MigrateTo | Task::MigrateFrom, _)
                if state == Connection::Alive
                    || self.status[connection].next_role == Role::Stopped =>
            {
                self.before_stop_of(connection, id, OrderFlags::REQUIRES_FIRST);
            }
            (Task::Start | Task::Promote | Task::Stop | Task::MigrateTo | Task::MigrateFrom, _)
            | (Task::Demote, Connection::Coming) => {
                self.after_start_of(connection, id, OrderFlags::NONE);
            }
            // A demotion comes before the resource's stop, which is ordered above.
            (Task::Demote, _) => {}
            // A probe or another one-time action has its last chance before the connection stops.
            (_, Connection::Stopped)
                if action.interval_ms == 0 && self.status[connection].is_running() =>
            {
                self.before_stop_of(connection, id, OrderFlags::NEEDS_RUNNABLE_FIRST);
            }
            _ => {
                if action.is_probe() && state == Connection::Failed {
                    let reason = "resources are in unknown state and connection is unrecoverable";
                    self.status.fence(cluster, node, reason);
                }
                self.order_after_connection(id, connection);
            }
        }
    }

    fn connection_state(&self, node: NodeId, connection: ResourceId) -> Connection {
        let (cluster, status) = (self.cluster, &self.status[connection]);
        let host = self
            .status
            .current_node(cluster, connection)
            .map(|host| &self.status[host]);
        let is_stopping = status.next_role == Role::Stopped;
        if !is_stopping && self.assignment.node(connection).is_some() {
            let is_migrating =
                status.running_on.len() > 1 && status.continuing_migration().is_some();
            let is_alive = host.is_some_and(NodeStatus::is_healthy) && !is_migrating;
            return if is_alive {
                Connection::Alive
            } else {
                Connection::Coming
            };
        }
        // The node has been fenced, and the connection only waits for its `reconnect_interval`.
        let will_reconnect = is_stopping
            && cluster.reconnect_interval(connection) != 0
            && self.status[node].remote.was_fenced
            && cluster[node]
                .attribute("shutdown")
                .is_none_or(|time| time == "0");
        match (host.is_some_and(|host| host.unclean), status.failed) {
            (false, false) => Connection::Stopped,
            (false, true) if will_reconnect => Connection::Coming,
            _ => Connection::Failed,
        }
    }

    /// Returns false for what can't be running on a remote node: a fence device, a connection, or a
    /// guest within a guest.
    pub(super) fn may_run_remotely(&self, resource: ResourceId, node: NodeId) -> bool {
        let (cluster, config) = (self.cluster, &self.cluster[resource]);
        let is_nested_guest =
            cluster.is_guest(node) && cluster.guest_connection(resource).is_some();
        !(config.is_fence_device() || config.is_connection() || is_nested_guest)
    }

    /// Returns true if `node` is a guest node that is down or about to be stopped, so that no probe
    /// is needed on it. The resource's start then waits until the guest is known to be down.
    pub(super) fn wait_for_guest_instead(&mut self, resource: ResourceId, node: NodeId) -> bool {
        let Some(container) = self.cluster.container_of(node) else {
            return false;
        };
        let (status, host) = (&self.status[container], self.assignment.node(container));
        let is_moving = host.is_some_and(|host| !status.running_on.contains(&host));
        let is_recovered = self.status[node].remote.requires_reset || status.failed;
        let awaited = if status.role == Role::Stopped {
            // Unless it has been probed on its host, the guest only seems to be stopped.
            if host.is_none_or(|host| status.probed_nodes.contains(host)) {
                return true;
            }
            Task::Monitor
        } else if is_recovered || is_moving || status.next_role == Role::Stopped {
            Task::Stop
        } else {
            return false;
        };
        let whole = self.cluster.outermost_group_or_clone(resource);
        self.actions.order(
            (container, awaited),
            (whole, Task::Start),
            OrderFlags::OPTIONAL,
        );
        true
    }

    /// Creates the pseudo action for the fencing of a guest node, which is complete once its
    /// container has stopped.
    pub(super) fn fence_guest(&mut self, node: NodeId, container: ResourceId) {
        let (cluster, actions) = (self.cluster, &mut *self.actions);
        let restarts = actions.newest(container, &Task::Start, None).is_some();
        let fence = fencing(
            cluster,
            actions,
            node,
            if restarts { "reboot" } else { "off" },
        );
        actions[fence].pseudo = true;
        actions[fence].suggest_reason("guest is unclean");
        let stop_of = |resource| actions.newest(resource, &Task::Stop, None);
        match (
            stop_of(container),
            cluster[node].connection.and_then(stop_of),
        ) {
            (Some(stop), _) => {
                // If the stop is only implied by the fencing of the host, wait for that fencing.
                let first = match actions[stop].node {
                    Some(host) if actions[stop].pseudo => {
                        fencing(cluster, actions, host, &cluster.config.fence_method)
                    }
                    _ => stop,
                };
                actions.link(
                    first,
                    fence,
                    OrderFlags::NEEDS_RUNNABLE_FIRST | OrderFlags::REQUIRES_THEN,
                );
            }
            // The container is already down, so only the connection is left to recover.
            (None, Some(stop)) => {
                actions.link(stop, fence, OrderFlags::OPTIONAL);
            }
            (None, None) => {}
        }
        self.order_around_fencing(fence, node);
    }
}
