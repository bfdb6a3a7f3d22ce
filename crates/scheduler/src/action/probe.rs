//! Schedules probes. A probe is a one-time `monitor` that finds out whether a resource is already
//! running on a node.
//!
//! A resource is probed on every node that has no history for it, and only starts after these
//! probes, so that it never runs twice.

use super::Planner;
use crate::arena::{ActionId, NodeId, ResourceId};
use crate::state::result::rc;
use crate::state::{Discovery, OrderFlags, ResourceKind, Role, Task};

impl Planner<'_> {
    pub(super) fn add_probes(&mut self) {
        if !self.cluster.config.startup_probes {
            return;
        }
        for &node in &self.cluster.sorted_nodes {
            if self.status[node].is_healthy() && !self.status[node].remote.no_discovery {
                for &resource in &self.assignment.order {
                    self.probe(resource, node);
                }
            }
        }
    }

    fn probe(&mut self, resource: ResourceId, node: NodeId) {
        match self.cluster[resource].kind() {
            ResourceKind::Primitive => {
                self.probe_primitive(resource, node);
            }
            ResourceKind::Group => {
                for &member in &self.cluster[resource].children {
                    self.probe(member, node);
                }
            }
            ResourceKind::Clone => self.probe_clone(resource, node),
            ResourceKind::Bundle => self.probe_bundle(resource, node),
        }
    }

    fn probe_clone(&mut self, clone: ResourceId, node: NodeId) {
        let scores = &self.assignment.scores;
        let modes = &scores.discovery[clone];
        if modes.exclusive && scores[clone].contains(node) && !modes.is_exclusive_on(node) {
            return;
        }
        let instances = &self.cluster[clone].children;
        if self.cluster[clone].unique {
            for &instance in instances {
                self.probe(instance, node);
            }
            return;
        }
        // For an anonymous clone, one probe per node is enough. Prefer the instance that has been
        // probed there, then the instance that will run there, then the first.
        let is_probed = |id: &&ResourceId| self.status[**id].probed_nodes.contains(node);
        let is_assigned = |id: &&ResourceId| self.assignment.nodes_within(**id).contains(&node);
        let chosen = instances
            .iter()
            .find(is_probed)
            .or_else(|| instances.iter().find(is_assigned));
        if let Some(&instance) = chosen.or(instances.first()) {
            self.probe(instance, node);
        }
    }

    /// Returns true if the resource's state on the node is unknown, and a probe is allowed there.
    fn needs_probe(&self, resource: ResourceId, node: NodeId) -> bool {
        let (cluster, config) = (self.cluster, &self.cluster[resource]);
        if self.status[resource].probed_nodes.contains(node) || config.orphan {
            return false;
        }
        // The container's state answers for a resource inside it.
        if config.nesting.container.is_some() && !config.is_connection() {
            return false;
        }
        if cluster[node].is_remote() && !self.may_run_remotely(resource, node) {
            return false;
        }
        let scores = &self.assignment.scores;
        let modes = &scores.discovery[resource];
        if scores.has_exclusive_discovery(cluster, resource) {
            return scores[resource].contains(node) && modes.is_exclusive_on(node);
        }
        // The guest node of a bundle has no agents but that of the resource inside.
        let default = if cluster[node].of_bundle {
            Discovery::Never
        } else {
            Discovery::Always
        };
        *modes.nodes.get(&node).unwrap_or(&default) != Discovery::Never
    }

    /// Returns the probe, if one is needed.
    pub(super) fn probe_primitive(
        &mut self,
        resource: ResourceId,
        node: NodeId,
    ) -> Option<ActionId> {
        if !self.needs_probe(resource, node) || self.wait_for_guest_instead(resource, node) {
            return None;
        }
        let cluster = self.cluster;
        let probe = self.builder().required(resource, &Task::Monitor, node);
        // A probe changes nothing, so even an unmanaged resource gets it.
        self.actions[probe].optional = false;
        self.wait_for_unfencing(resource, node, probe, OrderFlags::OPTIONAL);
        // The history of another node may say that a migration has brought the resource here.
        let status = &self.status[resource];
        self.actions[probe].expects = match (status.running_on.contains(&node), status.role) {
            (false, _) => rc::NOT_RUNNING,
            (true, Role::Promoted) => rc::RUNNING_PROMOTED,
            (true, _) => rc::OK,
        };
        let whole = if cluster.release.probes_block_inactive_instances() {
            cluster.outermost_group_or_clone(resource)
        } else {
            resource
        };
        // If the probe can't run, block the start only if the resource is inactive. Otherwise a
        // running resource would be stopped.
        let mut flags = OrderFlags::OPTIONAL;
        if !self.actions[probe].runnable && !self.status[whole].is_running() {
            flags |= OrderFlags::NEEDS_RUNNABLE_FIRST;
        }
        // What the probe finds may change which instances start, so the whole clone waits.
        let starting = cluster.clone_of(resource).unwrap_or(resource);
        self.actions.order(probe, (starting, Task::Start), flags);
        self.actions
            .order(probe, (resource, Task::ReloadAgent), OrderFlags::OPTIONAL);
        Some(probe)
    }
}
