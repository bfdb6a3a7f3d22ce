//! A read-only view of the current state of all nodes and resources, like the output of `crm_mon`.
//!
//! [`overview`] only interprets the status section and makes no decisions. The command line uses it
//! to print a cluster's status.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::arena::ResourceId;
use crate::cib::{Cib, Text};
use crate::error::UnsupportedFeatures;
use crate::options::Options;
use crate::state::{self, Cluster, NodeKind, Replica, ResourceKind, Role, State, Status};

/// Nodes and resources of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overview {
    /// True if fencing is enabled but no fence device is configured. Nothing is started or stopped
    /// in that case.
    pub lacks_fencing: bool,
    /// Nodes, sorted by name.
    pub nodes: Vec<NodeOverview>,
    /// Top-level resources, sorted by priority.
    pub resources: Vec<ResourceOverview>,
}

/// A node and its state.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of a node are independent of each other"
)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeOverview {
    /// The node's name.
    pub name: Text,
    /// The node's id.
    pub id: Text,
    /// True for a remote or guest node, which the cluster reaches through a connection resource.
    pub remote: bool,
    /// True if the node is an active member of the cluster.
    pub online: bool,
    /// True if the state of the node's resources is unknown. If fencing is enabled, the node must
    /// be fenced.
    pub unclean: bool,
    /// True if the node is on standby, and therefore may not run resources.
    pub standby: bool,
    /// True if the node is on standby because an operation with `on-fail=standby` has failed.
    pub standby_by_failure: bool,
    /// True if the node is in the membership, but its resource manager hasn't joined yet.
    pub pending: bool,
    /// True if the node is shutting down. It leaves once all its resources are stopped.
    pub shutting_down: bool,
    /// True if the node is in maintenance mode, so that its resources are left alone.
    pub maintenance: bool,
    /// True if the node is the designated coordinator (DC), which runs the scheduler.
    pub is_dc: bool,
}

/// A resource or instance, and its state.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of a resource are independent of each other"
)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceOverview {
    /// The name; for an instance, including the number.
    pub id: Text,
    /// The kind.
    pub kind: ResourceKind,
    /// The agent of a primitive, as CLASS:PROVIDER:TYPE.
    pub agent: Option<String>,
    /// The role.
    pub role: Role,
    /// The nodes on which it is active.
    pub nodes: Vec<Text>,
    /// True if the resource has failed.
    pub failed: bool,
    /// True if an operation has failed, but the failure is ignored.
    pub failure_ignored: bool,
    /// True if a failure prevents the resource from being started or stopped.
    pub blocked: bool,
    /// True if the cluster neither starts nor stops the resource.
    pub unmanaged: bool,
    /// True if the resource is in maintenance mode: it is neither managed nor monitored.
    pub maintenance: bool,
    /// True if the resource is in a node's history, but no longer in the configuration.
    pub orphan: bool,
    /// True if the resource has `target-role=Stopped`.
    pub disabled: bool,
    /// For a clone: its instances are distinguishable.
    pub unique: bool,
    /// For a clone: its instances can be promoted.
    pub promotable: bool,
    /// The operation in progress.
    pub pending: Option<Text>,
    /// The members of a group, the instances of a clone, or the parts of a bundle.
    pub children: Vec<ResourceOverview>,
}

/// A resource that is currently running, with its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Active {
    /// The resource, including the instance number; for a replica, the bundle.
    pub resource: Text,
    /// The number of a bundle's replica.
    pub instance: Option<u32>,
    /// The role.
    pub role: Role,
    /// The node.
    pub node: Text,
}

/// Returns the nodes and resources according to the status section.
///
/// # Errors
/// Fails if the configuration uses unsupported features, which are listed.
pub fn overview(cib: &Cib, options: &Options) -> Result<Overview, UnsupportedFeatures> {
    let State {
        cluster, status, ..
    } = state::read(cib, options)?;
    let nodes = cluster
        .sorted_nodes
        .iter()
        .map(|id| (&cluster[*id], &status[*id]));
    let nodes = nodes.filter(|(node, _)| node.kind != NodeKind::Ping);
    let nodes = nodes.map(|(node, status)| NodeOverview {
        name: node.name.clone(),
        id: node.id.clone(),
        remote: node.is_remote(),
        online: status.online,
        unclean: status.unclean,
        standby: status.standby,
        standby_by_failure: status.standby_after_failure,
        pending: status.pending,
        shutting_down: status.shutdown,
        maintenance: status.maintenance,
        is_dc: node.is_dc,
    });
    let resources = cluster.top_level.iter();
    Ok(Overview {
        lacks_fencing: cluster.lacks_fencing(),
        nodes: nodes.collect(),
        resources: resources
            .map(|id| resource_overview(&cluster, &status, *id))
            .collect(),
    })
}

fn resource_overview(cluster: &Cluster<'_>, all: &Status, id: ResourceId) -> ResourceOverview {
    let (config, status) = (&cluster[id], &all[id]);
    // A bundle is shown replica by replica, without the clone that is generated inside it.
    let children: Vec<ResourceId> = if config.is_bundle() {
        config.replicas().iter().flat_map(Replica::parts).collect()
    } else {
        config.children.clone()
    };
    let target_role = config.meta("target-role").and_then(Role::parse);
    ResourceOverview {
        id: config.id.clone(),
        kind: config.kind(),
        agent: config.agent().map(|agent| match &agent.provider {
            Some(provider) => format!("{}:{provider}:{}", agent.class, agent.kind),
            None => format!("{}:{}", agent.class, agent.kind),
        }),
        role: status.role,
        nodes: status
            .running_on
            .iter()
            .map(|node| cluster[*node].name.clone())
            .collect(),
        failed: status.failed,
        failure_ignored: status.failure_ignored,
        blocked: status.blocked,
        unmanaged: !status.managed,
        maintenance: status.maintenance,
        orphan: config.orphan,
        disabled: target_role == Some(Role::Stopped),
        unique: config.unique,
        promotable: config.is_promotable(),
        pending: status.pending_task.clone(),
        children: children
            .into_iter()
            .map(|child| resource_overview(cluster, all, child))
            .collect(),
    }
}

/// Returns where resources are active according to the status section.
///
/// # Errors
/// Fails if the configuration uses unsupported features, which are listed.
pub fn active(cib: &Cib, options: &Options) -> Result<Vec<Active>, UnsupportedFeatures> {
    let State {
        cluster, status, ..
    } = state::read(cib, options)?;
    Ok(active_resources(&cluster, &status))
}

pub(crate) fn active_resources(cluster: &Cluster<'_>, status: &Status) -> Vec<Active> {
    let mut found = Vec::new();
    // `named` gives the name, `hosted` the nodes, and `with_role` the role.
    let mut add = |named: ResourceId, instance, hosted: ResourceId, with_role: ResourceId| {
        let role = match status[with_role].role {
            Role::Promoted => Role::Promoted,
            _ if cluster.in_promotable(with_role) => Role::Unpromoted,
            _ => Role::Started,
        };
        found.extend(status[hosted].running_on.iter().map(|node| Active {
            resource: cluster[named].id.clone(),
            instance,
            role,
            node: cluster[*node].name.clone(),
        }));
    };
    // A group or clone whose only active parts are blocked on lost nodes has no nodes of its own,
    // and is listed as stopped.
    for &top in cluster
        .top_level
        .iter()
        .filter(|top| status[**top].is_running())
    {
        if !cluster[top].is_bundle() {
            cluster.visit_primitives(top, &mut |id| add(id, None, id, id));
        }
        for replica in cluster[top].replicas() {
            let with_role = replica.inner.unwrap_or(replica.container);
            add(top, Some(replica.number), replica.container, with_role);
        }
    }
    found
}
