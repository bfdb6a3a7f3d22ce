//! Draws the consequences after a resource's history on a node has been replayed.
//!
//! It records where the resource runs, reacts to failures according to `on-fail`, marks lost nodes
//! for fencing, and handles resources that are active on several nodes.

use alloc::format;

use super::history::Replay;
use super::on_fail::OnFail;
use crate::arena::{NodeId, ResourceId};
use crate::cib::INFINITY;
use crate::reason::Cause;
use crate::state::resource::MultipleActive;
use crate::state::role::Role;
use crate::state::task::Task;

impl Replay<'_> {
    /// Updates the resource and the node with the result of the replay. Returns the container of a
    /// bundle that must be stopped, if any.
    pub(super) fn conclude(&mut self) -> Option<ResourceId> {
        let (resource, node) = (self.resource, self.node);
        if self.own().role != Role::Unknown {
            self.mark_probed();
        }
        let is_active = self.own().role > Role::Stopped;
        let is_lost = !self.status[node].online && !self.status[node].maintenance;
        if is_active && is_lost && self.own().managed {
            self.fence_lost_node();
        }
        // An unclean node will be fenced, which also ends the failed resource, so no other reaction
        // is needed.
        let on_fail = if self.status[node].unclean {
            OnFail::Ignore
        } else {
            self.on_fail
        };
        let container_to_stop = self.react(on_fail);
        // A new connection must not call off the fencing of a node whose connection has failed.
        if let Some(remote) = self.cluster[resource].nesting.remote_node
            && self.own().failed
            && self.status[remote].unclean
        {
            self.status.nodes[remote].unseen = false;
        }
        if is_active {
            self.add_running(node, self.on_fail != OnFail::Ignore);
            match on_fail {
                OnFail::Ignore => {}
                OnFail::Demote | OnFail::Block => self.own().failed = true,
                _ => self.own().fail(),
            }
        } else {
            self.conclude_stopped();
        }
        container_to_stop
    }

    fn conclude_stopped(&mut self) {
        let (resource, node) = (self.resource, self.node);
        // An inactive instance gives up a name with a number, so that another node can use it.
        if self
            .own()
            .history_name
            .take_if(|name| name.contains(':'))
            .is_none()
        {
            // A stop that an earlier failure called for has happened since.
            for stop in self.actions.on_node(resource, &Task::Stop, 0, Some(node)) {
                self.actions[stop].optional = true;
            }
        }
        // The source of a live migration reports a stop while the resource runs on the target.
        let own = self.own();
        let is_source = own
            .migration
            .is_some_and(|migration| migration.source == node);
        if own.role == Role::Stopped && is_source && own.is_running() {
            own.role = Role::Started;
        }
    }

    /// Records that the state of the resource is known on the node. One probe answers for all
    /// anonymous instances, so for such an instance this also holds for its parents.
    fn mark_probed(&mut self) {
        for resource in self.cluster.lineage(self.resource) {
            self.status.resources[resource]
                .probed_nodes
                .insert(self.node);
            if self.cluster[resource].unique {
                break;
            }
        }
    }

    /// Marks the node for fencing, because it is offline although the resource was running there.
    fn fence_lost_node(&mut self) {
        let (cluster, node) = (self.cluster, self.node);
        if cluster.is_guest(node) {
            // Stopping a container needs no fence device.
            self.own().fail();
        } else if !cluster.config.fencing {
            return;
        }
        let id = &cluster[self.resource].id;
        let reason = if cluster.is_plain_remote(node) {
            // Only the connection's host may be lost. Counting the node as unseen lets a new
            // connection call the fencing off.
            let is_intact = cluster[node]
                .connection
                .is_some_and(|id| !self.status[id].failed);
            self.status.nodes[node].unseen |= is_intact;
            format!(
                "{id} is active there (fencing will be revoked if remote connection can be \
                 re-established elsewhere)"
            )
        } else {
            format!("{id} is thought to be active there")
        };
        self.status.fence(cluster, node, &reason);
    }

    /// Carries out a reaction. Returns the container of a bundle that must be stopped, if any.
    fn react(&mut self, on_fail: OnFail) -> Option<ResourceId> {
        let (cluster, resource, node) = (self.cluster, self.resource, self.node);
        match on_fail {
            OnFail::Ignore => {}
            OnFail::Demote => {
                self.own().failed = true;
                self.builder().required(resource, &Task::Demote, node);
            }
            OnFail::Fence => {
                let reason = format!("{} failed there", cluster[resource].id);
                self.status.fence(cluster, node, &reason);
            }
            OnFail::Standby => {
                self.status.nodes[node].standby = true;
                self.status.nodes[node].standby_after_failure = true;
            }
            OnFail::Block => self.status.block(resource),
            OnFail::Migrate => self.scores.add(cluster, resource, node, -INFINITY),
            OnFail::Stop => self.own().next_role = Role::Stopped,
            OnFail::Restart => self.stop_if_active(),
            OnFail::RestartContainer => {
                self.own().fail();
                // `recovery` only chooses this reaction for a resource in a container.
                let container = cluster[resource].nesting.container?;
                if cluster.in_bundle(resource) {
                    return Some(container);
                }
                self.builder().required(container, &Task::Stop, node);
            }
            OnFail::ResetRemote => self.reset_remote(),
        }
        None
    }

    fn stop_if_active(&mut self) {
        let (resource, node) = (self.resource, self.node);
        if self.own().role > Role::Stopped {
            self.own().fail();
            self.builder().required(resource, &Task::Stop, node);
        }
    }

    /// Recovers a failed connection. Its node may still be running resources, so it is fenced.
    fn reset_remote(&mut self) {
        let cluster = self.cluster;
        self.own().fail();
        if let Some(remote) = cluster[self.resource].nesting.remote_node
            && cluster.config.fencing
            && cluster.is_plain_remote(remote)
            && !self.status[remote].remote.was_fenced
        {
            self.status
                .fence(cluster, remote, "remote connection is unrecoverable");
        }
        self.stop_if_active();
        if cluster.reconnect_interval(self.resource) != 0 {
            self.own().next_role = Role::Stopped;
        }
    }

    /// Records that the resource, and so its parents, are active on a node.
    pub(super) fn add_running(&mut self, node: NodeId, has_failed: bool) {
        let cluster = self.cluster;
        for resource in cluster.lineage(self.resource) {
            // Another member has already recorded this parent, and all above it.
            if self.status[resource].running_on.contains(&node) {
                return;
            }
            self.status.resources[resource].running_on.push(node);
            if resource == self.resource {
                self.add_to_node(node, has_failed);
            }
            if !self.status[resource].managed {
                return self.pin(resource, node);
            }
            if resource == self.resource && self.status.is_multiply_active(cluster, resource) {
                self.recover_multiply_active();
            }
        }
    }

    fn add_to_node(&mut self, node: NodeId, has_failed: bool) {
        let own = &mut self.status.resources[self.resource];
        let node = &mut self.status.nodes[node];
        node.running.push(self.resource);
        // A promoted instance counts one more, so that its node wins a tie in a fencing race.
        let priority = self.cluster[self.resource].priority;
        if priority != 0 && !has_failed {
            node.priority += i64::from(priority) + i64::from(own.role == Role::Promoted);
        }
        if node.maintenance {
            own.managed = false;
            own.maintenance |= self.cluster.release.shows_node_maintenance();
        }
    }

    /// Keeps an unmanaged resource on the node where it is.
    fn pin(&mut self, resource: ResourceId, node: NodeId) {
        self.scores.add(self.cluster, resource, node, INFINITY);
        // As in Pacemaker, the parents get the node once per child, and not at all if it is lost.
        if self.status[node].online {
            for parent in self.cluster.lineage(resource).skip(1) {
                self.status.resources[parent].running_on.push(node);
            }
        }
    }

    /// Applies `multiple-active` to a resource that has been found on several nodes.
    fn recover_multiply_active(&mut self) {
        let (cluster, resource) = (self.cluster, self.resource);
        match cluster[resource].multiple_active {
            MultipleActive::StopOnly => {
                self.scores.with_cause(
                    cluster,
                    resource,
                    || Cause::MultipleActive,
                    |scores| {
                        scores.ban_everywhere(cluster, resource);
                    },
                );
            }
            MultipleActive::Block => {
                self.status.block(resource);
                // The parts of a group or bundle depend on each other, so all are left as they are.
                if let Some(parent) = cluster[resource].parent.map(|parent| &cluster[parent])
                    && !parent.is_clone()
                    && parent.multiple_active == MultipleActive::Block
                {
                    for &sibling in &parent.children {
                        self.status.block(sibling);
                    }
                }
            }
            // These depend on the assignment, so the module `action` handles them.
            MultipleActive::StopStart | MultipleActive::StopUnexpected => {}
        }
    }
}
