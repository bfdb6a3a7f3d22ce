//! Schedules the fencing of unclean nodes and the shutdown of leaving nodes, and orders the actions
//! of resources relative to them.
//!
//! A fenced node runs nothing, so the stops on it become pseudo actions that are complete once the
//! fencing is. Starts that require fencing wait for it.

use alloc::format;
use alloc::vec::Vec;

use super::Planner;
use crate::arena::{ActionId, NodeId, ResourceId};
use crate::state::{Action, Actions, Cluster, OrderFlags, Requires, Task};

impl Planner<'_> {
    pub(super) fn add_fencing_and_shutdowns(&mut self) {
        let cluster = self.cluster;
        // Fencing only serves to recover resources, so it is pointless if none is managed.
        let manages_any = cluster.resources.ids().any(|id| self.status[id].managed);
        let is_serial = !cluster.config.concurrent_fencing;
        let (mut fences, mut shutdowns) = (Vec::new(), Vec::new());
        let mut dc_down = None;
        for &node in &cluster.sorted_nodes {
            let status = &self.status[node];
            let can_fence = manages_any
                && self
                    .status
                    .can_fence(cluster, &self.assignment.scores, node);
            // A guest node is fenced by stopping its container, not by a fence device.
            if let Some(container) = cluster.container_of(node) {
                if status.remote.requires_reset && can_fence {
                    self.fence_guest(node, container);
                }
            } else if status.unclean && can_fence {
                let fence = self.fence_node(node);
                if cluster[node].is_dc {
                    dc_down = Some(fence);
                    continue;
                }
                if is_serial && let Some(&previous) = fences.last() {
                    self.actions.link(previous, fence, OrderFlags::OPTIONAL);
                }
                fences.push(fence);
            } else if status.online && status.shutdown && !cluster[node].is_remote() {
                let shutdown = self.shut_down(node);
                if cluster[node].is_dc {
                    dc_down = Some(shutdown);
                } else {
                    shutdowns.push(shutdown);
                }
            }
        }
        let Some(dc_down) = dc_down else {
            return;
        };
        // The coordinator goes last, because it executes the transition. Other shutdowns are only
        // ordered before its shutdown, because they may have to wait for its fencing.
        if self.actions[dc_down].task != Task::Shutdown {
            shutdowns.clear();
        }
        if is_serial {
            fences.drain(..fences.len().saturating_sub(1));
        }
        for earlier in shutdowns.into_iter().chain(fences) {
            self.actions.link(earlier, dc_down, OrderFlags::OPTIONAL);
        }
    }

    /// Creates the shutdown of a node, which waits until the node's resources have stopped.
    fn shut_down(&mut self, node: NodeId) -> ActionId {
        let shutdown = self.actions.push(Action {
            name: Some(format!("do_shutdown-{}", self.cluster[node].name)),
            node: Some(node),
            on_dc: true,
            ..Action::new(Task::Shutdown)
        });
        for &resource in &self.status[node].running {
            // The node doesn't wait for resources that are configured as unmanaged. It does wait
            // for those that a failure has blocked.
            let status = &self.status[resource];
            if !status.maintenance && (status.managed || status.blocked) {
                for stop in self.actions.on_node(resource, &Task::Stop, 0, Some(node)) {
                    self.actions.link(
                        stop,
                        shutdown,
                        OrderFlags::OPTIONAL | OrderFlags::NEEDS_RUNNABLE_FIRST,
                    );
                }
            }
        }
        shutdown
    }

    fn fence_node(&mut self, node: NodeId) -> ActionId {
        let fence = fencing(
            self.cluster,
            self.actions,
            node,
            &self.cluster.config.fence_method,
        );
        let reason = self.status[node].fence_reason.as_deref();
        self.actions[fence].suggest_reason(reason.unwrap_or("node is unclean"));
        self.order_around_fencing(fence, node);
        fence
    }

    /// Orders the actions of all managed primitives relative to the fencing of `target`.
    pub(super) fn order_around_fencing(&mut self, fence: ActionId, target: NodeId) {
        let assignment = self.assignment;
        for primitive in assignment
            .order
            .iter()
            .flat_map(|top| assignment.primitives(*top))
        {
            if self.status[primitive].managed {
                self.order_starts_after_fencing(primitive, fence, target);
                self.replace_stops_by_fencing(primitive, fence, target);
            }
        }
    }

    fn order_starts_after_fencing(
        &mut self,
        resource: ResourceId,
        fence: ActionId,
        target: NodeId,
    ) {
        let may_run_there = self.assignment.scores[resource].contains(target)
            && !self.status[resource].probed_nodes.contains(target);
        for id in self.actions.of(resource).to_vec() {
            let flags = match self.actions[id].requires {
                Requires::Fencing | Requires::Unfencing => OrderFlags::OPTIONAL,
                // Even a start that only requires quorum waits if the resource was never probed on
                // the target, because it might be running there.
                Requires::Quorum if may_run_there && self.actions[id].task == Task::Start => {
                    OrderFlags::OPTIONAL | OrderFlags::NEEDS_RUNNABLE_FIRST
                }
                Requires::Quorum | Requires::Nothing => continue,
            };
            self.actions.link(fence, id, flags);
        }
    }

    /// Turns the stops and demotions on `target` into pseudo actions, because fencing the node
    /// implies them.
    fn replace_stops_by_fencing(&mut self, resource: ResourceId, fence: ActionId, target: NodeId) {
        let (cluster, actions) = (self.cluster, &mut *self.actions);
        // A resource that doesn't require fencing counts as stopped at once.
        let waits = cluster[resource].requires_fencing() || cluster.is_guest(target);
        // In a bundle, the fencing of the guest waits for the container's stop, which waits for the
        // resource inside. Making that wait for the fencing would close a cycle.
        let waits_itself = waits && !cluster.in_bundle(resource);
        for stop in actions.on_node(resource, &Task::Stop, 0, Some(target)) {
            (actions[stop].pseudo, actions[stop].runnable) = (true, true);
            if waits_itself {
                actions.link(fence, stop, OrderFlags::EVEN_IF_CONTAINED);
            }
            let whole = cluster.outermost_group_or_clone(resource);
            if waits && let Some(stop) = actions.newest(whole, &Task::Stop, None) {
                actions.link(fence, stop, OrderFlags::EVEN_IF_CONTAINED);
            }
        }
        // A guest that is still up can demote a healthy resource properly.
        if self.status[target].is_healthy() && !self.status[resource].failed {
            return;
        }
        for demote in actions.on_node(resource, &Task::Demote, 0, Some(target)) {
            (actions[demote].pseudo, actions[demote].runnable) = (true, true);
            if waits_itself {
                actions.link(
                    fence,
                    demote,
                    OrderFlags::EVEN_IF_CONTAINED | OrderFlags::OPTIONAL,
                );
            }
        }
    }

    /// Makes an action wait for the unfencing of its node, if the resource needs that.
    pub(super) fn wait_for_unfencing(
        &mut self,
        resource: ResourceId,
        node: NodeId,
        action: ActionId,
        flags: OrderFlags,
    ) {
        let (cluster, config) = (self.cluster, &self.cluster[resource]);
        // A device that unfences also needs the access to the shared storage, to monitor it.
        if config.requires != Requires::Unfencing
            && !(config.is_fence_device() && cluster.has_unfencing)
        {
            return;
        }
        let unfence = unfencing(cluster, self.actions, node);
        self.actions.link(unfence, action, flags);
        // The attribute holds the time of the last unfencing since the node came up.
        let is_unfenced = cluster[node]
            .attribute("#node-unfenced")
            .is_some_and(|time| time != "0");
        let status = &self.status[node];
        if cluster.has_unfencing && !is_unfenced && status.is_healthy() && !status.shutdown {
            self.actions[unfence].optional = false;
        }
    }
}

/// Returns the action that fences a node with this method, creating it if necessary.
pub(super) fn fencing(
    cluster: &Cluster<'_>,
    actions: &mut Actions,
    node: NodeId,
    method: &str,
) -> ActionId {
    actions.named(format!("stonith-{}-{method}", cluster[node].name), || {
        fence_action(node, method)
    })
}

/// Returns the action that lets a node use its shared devices. At first it is optional.
pub(super) fn unfencing(cluster: &Cluster<'_>, actions: &mut Actions, node: NodeId) -> ActionId {
    actions.named(format!("stonith-{}-on", cluster[node].name), || Action {
        optional: true,
        ..fence_action(node, "on")
    })
}

fn fence_action(node: NodeId, method: &str) -> Action {
    Action {
        node: Some(node),
        on_dc: true,
        fence_method: Some(method.into()),
        ..Action::new(Task::Fence)
    }
}
