//! [`Status`], the state of each node and resource according to the status section.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Index;

use super::cluster::Cluster;
use super::config::NoQuorumPolicy;
use super::role::Role;
use super::scores::Scores;
use super::table::{NodeSet, Table};
use crate::arena::{Arena, NodeId, ResourceId};
use crate::cib::Text;

/// The state of the nodes and resources. It is indexed by the id of a node or resource.
///
/// This is where the scheduler looks back. Pacemaker's decisions depend on later stages correcting
/// the status: a node turns out to need fencing when a stop can't run on it, for example. Outside
/// the module `state` the fields are read-only, so the methods that take `&mut self` are the
/// complete list of such corrections, and a stage can only make one if it is given `&mut Status`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Status {
    pub(super) nodes: Arena<NodeId, NodeStatus>,
    pub(super) resources: Arena<ResourceId, ResourceStatus>,
    pub(super) tickets: BTreeMap<Text, TicketState>,
}

#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of a node are independent of each other"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeStatus {
    /// True if the node is up and can execute actions.
    pub(crate) online: bool,
    /// True if the state of the node's resources is unknown, so that it must be fenced.
    pub(crate) unclean: bool,
    /// Why the node must be fenced. Of several reasons, the first is kept.
    pub(crate) fence_reason: Option<String>,
    /// True if the cluster has no status for the node yet.
    pub(super) unseen: bool,
    /// True if the node may not run resources.
    pub(crate) standby: bool,
    /// True if the node is on standby because of `on-fail=standby`.
    pub(crate) standby_after_failure: bool,
    /// True if the node is in the membership, but its controller hasn't joined yet.
    pub(crate) pending: bool,
    /// True if the node has asked to shut down.
    pub(crate) shutdown: bool,
    pub(crate) maintenance: bool,
    /// The primitives that are active here.
    pub(crate) running: Vec<ResourceId>,
    /// The sum of the priorities of the resources that run here and haven't failed.
    pub(crate) priority: i64,
    pub(crate) remote: RemoteStatus,
}

/// The states that only a remote or guest node has.
#[derive(Clone, Debug, Default)]
pub(crate) struct RemoteStatus {
    /// True if the node must be fenced or restarted before it is used again.
    pub(crate) requires_reset: bool,
    pub(crate) was_fenced: bool,
    /// True if `resource-discovery-enabled=false` forbids all probes on the node.
    pub(crate) no_discovery: bool,
}

impl NodeStatus {
    /// Returns true if the node is up, and the state of its resources is known.
    pub(crate) fn is_healthy(&self) -> bool {
        self.online && !self.unclean
    }

    /// Returns true if resources may be assigned to the node.
    pub(crate) fn is_available(&self) -> bool {
        self.is_healthy() && !self.shutdown && !self.standby && !self.maintenance
    }
}

#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of a resource are independent of each other"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct ResourceStatus {
    /// The name in the history, if it isn't the resource's id.
    pub(crate) history_name: Option<Text>,
    /// True if the cluster may start and stop the resource.
    pub(crate) managed: bool,
    /// True if the resource is in maintenance mode, so that it isn't even monitored.
    pub(crate) maintenance: bool,
    /// True if a failure has left the resource in a state from which the cluster can't recover it.
    pub(crate) blocked: bool,
    /// True if the resource has `allow-migrate`, and no failed migration rules it out.
    pub(crate) may_migrate: bool,
    /// True if the resource has failed and needs recovery.
    pub(crate) failed: bool,
    /// True if an operation has failed, but the failure is ignored.
    pub(crate) failure_ignored: bool,
    /// True if the recovery requires a stop.
    pub(crate) must_stop: bool,
    pub(crate) start_pending: bool,
    /// The current role of a primitive. [`Status::role`] also answers for other resources.
    pub(crate) role: Role,
    /// The role after the transition; `Unknown` until it has been decided.
    pub(crate) next_role: Role,
    pub(crate) running_on: Vec<NodeId>,
    /// The nodes on which the resource's state is known, so that it needs no probe there.
    pub(crate) probed_nodes: NodeSet,
    /// The source nodes of finished live migrations that still need a stop.
    pub(crate) uncleaned_sources: Vec<NodeId>,
    /// The live migration that was in progress when the status was recorded.
    pub(crate) migration: Option<Migration>,
    /// The node on which an operation is in progress.
    pub(super) pending_node: Option<NodeId>,
    /// The name of the operation in progress.
    pub(crate) pending_task: Option<Text>,
    /// The node to which `shutdown-lock` ties the resource, and since when, in seconds since the
    /// Unix epoch.
    pub(crate) lock: Option<(NodeId, i64)>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Migration {
    pub(crate) source: NodeId,
    pub(crate) target: NodeId,
    /// True if the plan stops the resource instead of completing the migration.
    abandoned: bool,
}

impl ResourceStatus {
    pub(crate) fn is_running(&self) -> bool {
        !self.running_on.is_empty()
    }

    /// Returns the live migration in progress, unless the plan abandons it.
    pub(crate) fn continuing_migration(&self) -> Option<Migration> {
        self.migration.filter(|migration| !migration.abandoned)
    }

    pub(super) fn begin_migration(&mut self, source: NodeId, target: NodeId) {
        self.migration = Some(Migration {
            source,
            target,
            abandoned: false,
        });
    }

    /// Marks the resource as failed in a way that only a stop recovers.
    pub(super) fn fail(&mut self) {
        self.failed = true;
        self.must_stop = true;
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TicketState {
    /// True if the ticket is granted to this cluster.
    pub(crate) granted: bool,
    /// True if the ticket is on standby, so that its resources must not run.
    pub(super) standby: bool,
}

impl TicketState {
    pub(crate) fn is_usable(self) -> bool {
        self.granted && !self.standby
    }
}

impl Index<NodeId> for Status {
    type Output = NodeStatus;
    fn index(&self, node: NodeId) -> &NodeStatus {
        &self.nodes[node]
    }
}

impl Index<ResourceId> for Status {
    type Output = ResourceStatus;
    fn index(&self, resource: ResourceId) -> &ResourceStatus {
        &self.resources[resource]
    }
}

/// Queries.
impl Status {
    pub(crate) fn ticket(&self, name: &str) -> TicketState {
        self.tickets.get(name).copied().unwrap_or_default()
    }

    pub(crate) fn history_name<'s>(&'s self, cluster: &'s Cluster<'_>, id: ResourceId) -> &'s str {
        self[id].history_name.as_ref().unwrap_or(&cluster[id].id)
    }

    /// Returns true if the table has an available node whose score isn't negative.
    pub(crate) fn has_usable_node(&self, table: &Table) -> bool {
        let mut scores = table.iter();
        scores.any(|(node, score)| score >= 0 && self[node].is_available())
    }

    /// Returns the node that counts as the resource's current node, even if it runs on several.
    pub(crate) fn current_node(&self, cluster: &Cluster<'_>, id: ResourceId) -> Option<NodeId> {
        let running_on = &self[id].running_on;
        let first = running_on.first().copied();
        // Until a live migration is complete, the resource belongs to the source.
        if let Some(Migration { source, .. }) = self[id].continuing_migration()
            && (running_on.len() > 1 || first == Some(source))
        {
            return Some(source);
        }
        if cluster[id].requires_fencing() {
            return first;
        }
        // A resource that doesn't wait for fencing may already have been recovered elsewhere.
        let mut nodes = running_on.iter().copied();
        nodes.find(|node| self[*node].is_healthy()).or(first)
    }

    /// Returns true if a resource is active on more than one node. An unclean node only counts if
    /// the resource would wait for its fencing.
    pub(crate) fn is_multiply_active(&self, cluster: &Cluster<'_>, resource: ResourceId) -> bool {
        let counts =
            |node: &&NodeId| cluster[resource].requires_fencing() || self[**node].is_healthy();
        self[resource].running_on.iter().filter(counts).count() > 1
    }

    /// Returns the current role. For a group, clone or bundle, it is the highest role of any part.
    pub(crate) fn role(&self, cluster: &Cluster<'_>, resource: ResourceId) -> Role {
        self.highest_role(cluster, resource, |status| status.role)
    }

    /// Like [`Self::role`], for the role after the transition.
    pub(crate) fn next_role(&self, cluster: &Cluster<'_>, resource: ResourceId) -> Role {
        self.highest_role(cluster, resource, |status| status.next_role)
    }

    fn highest_role(
        &self,
        cluster: &Cluster<'_>,
        resource: ResourceId,
        role_of: impl Fn(&ResourceStatus) -> Role,
    ) -> Role {
        let mut highest = Role::Unknown;
        cluster.visit_primitives(resource, &mut |primitive| {
            highest = highest.max(role_of(&self[primitive]));
        });
        highest
    }

    /// Returns true if any primitive within the resource is running.
    pub(crate) fn is_running(&self, cluster: &Cluster<'_>, resource: ResourceId) -> bool {
        self.any_within(cluster, resource, ResourceStatus::is_running)
    }

    /// Returns true if a resource or anything within it is blocked.
    pub(crate) fn is_any_blocked(&self, cluster: &Cluster<'_>, resource: ResourceId) -> bool {
        self.any_within(cluster, resource, |status| status.blocked)
    }

    /// Returns true if `test` holds for a resource or anything within it.
    pub(crate) fn any_within(
        &self,
        cluster: &Cluster<'_>,
        resource: ResourceId,
        test: fn(&ResourceStatus) -> bool,
    ) -> bool {
        let mut children = cluster[resource].children.iter();
        test(&self[resource]) || children.any(|child| self.any_within(cluster, *child, test))
    }

    /// Returns true if this partition is able and allowed to fence a node.
    pub(crate) fn can_fence(&self, cluster: &Cluster<'_>, scores: &Scores, node: NodeId) -> bool {
        if cluster.is_guest(node) {
            return self.can_stop_guest(cluster, scores, node);
        }
        let config = &cluster.config;
        if !config.fencing || !cluster.has_fence_device {
            return false;
        }
        if config.have_quorum || config.quorum_policy == NoQuorumPolicy::Ignore {
            return true;
        }
        // Without quorum, a partition may only fence its own nodes. A remote node belongs to it for
        // certain only if no other partition can host the connection.
        let is_limited = cluster.release.limits_remote_fencing_without_quorum()
            && !config.fence_remote_without_quorum;
        let connection = cluster[node].connection.filter(|_| is_limited);
        self[node].online
            && connection.is_none_or(|id| scores[id].nodes().all(|host| self[host].online))
    }

    /// Returns true if a guest's container can be stopped: each of its hosts is either healthy, or
    /// can be fenced itself.
    fn can_stop_guest(&self, cluster: &Cluster<'_>, scores: &Scores, guest: NodeId) -> bool {
        let mut guests = vec![(guest, 0)];
        while let Some((guest, depth)) = guests.pop() {
            // A history may claim that guests host each other, and then nothing can stop them.
            if depth > cluster.nodes.len() {
                return false;
            }
            let hosts = cluster
                .container_of(guest)
                .into_iter()
                .flat_map(|id| &self[id].running_on);
            for &host in hosts.filter(|host| !self[**host].is_healthy()) {
                if cluster.is_guest(host) {
                    guests.push((host, depth + 1));
                } else if !self.can_fence(cluster, scores, host) {
                    return false;
                }
            }
        }
        true
    }
}

/// The corrections that later stages make.
impl Status {
    /// Marks a node for fencing. Besides the histories, a lost ticket calls for that, and so does
    /// an action that the node can no longer execute.
    pub(crate) fn fence(&mut self, cluster: &Cluster<'_>, node: NodeId, reason: &str) {
        if cluster[node].is_remote() {
            self.fence_remote(cluster, node, reason);
            return;
        }
        let status = &mut self.nodes[node];
        // A node that has been unclean from the start is reported with the general reason.
        if !status.unclean {
            status.unclean = true;
            status.fence_reason.get_or_insert_with(|| reason.into());
        }
    }

    fn fence_remote(&mut self, cluster: &Cluster<'_>, node: NodeId, reason: &str) {
        if let Some(container) = cluster.container_of(node) {
            // A guest is fenced by recovering its container, so the node itself stays clean.
            if self[container].managed && !self[container].failed {
                self.nodes[node].remote.requires_reset = true;
                self.resources[container].fail();
            }
        } else if cluster.is_former_guest(node) {
            // Its container is gone, so nothing is left to fence.
            self.nodes[node].remote.requires_reset = true;
        } else {
            let is_managed = cluster[node].connection.is_none_or(|id| self[id].managed);
            let status = &mut self.nodes[node];
            status.remote.requires_reset |= is_managed;
            status.unclean = true;
            status.fence_reason.get_or_insert_with(|| reason.into());
        }
    }

    /// Decides the role after the transition. Each stage may narrow it: `target-role` and failures
    /// first, then the assignment, then quorum and the orderings between clones.
    pub(crate) fn set_next_role(&mut self, resource: ResourceId, role: Role) {
        self.resources[resource].next_role = role;
    }

    /// Corrects the current role. A history says "started" of an instance that is to be treated as
    /// unpromoted, and "stopped" of the source of a live migration.
    pub(crate) fn correct_role(&mut self, resource: ResourceId, role: Role) {
        self.resources[resource].role = role;
    }

    /// Leaves a resource as it is, because no failure of it could be recovered safely.
    pub(crate) fn unmanage(&mut self, resource: ResourceId) {
        self.resources[resource].managed = false;
    }

    /// Like [`Self::unmanage`], but what depends on the resource's stop is held up as well. Besides
    /// failures, a lost ticket with `loss-policy=freeze` calls for that.
    pub(crate) fn block(&mut self, resource: ResourceId) {
        self.unmanage(resource);
        self.resources[resource].blocked = true;
    }

    /// Gives up a live migration in progress, because the assignment has chosen another node.
    pub(crate) fn abandon_migration(&mut self, resource: ResourceId) {
        if let Some(migration) = &mut self.resources[resource].migration {
            migration.abandoned = true;
        }
    }

    /// Makes a remote node follow the assignment of its connection, so that resources can be
    /// assigned to a node whose connection has yet to start, and leave a node that loses it.
    pub(crate) fn follow_connection(&mut self, node: NodeId, will_run: bool) {
        let status = &mut self.nodes[node];
        status.shutdown = !will_run;
        status.online |= will_run;
        // The node was only unclean for lack of a status, which the new connection will bring.
        if will_run && status.unseen {
            status.unclean = false;
        }
    }
}
