//! A read-only view of the current state of all nodes and resources, like the output of `crm_mon`.
//!
//! [`overview`] only interprets the status section and makes no decisions. The command line uses it
//! to print a cluster's status.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::arena::RscId;
use crate::cib::{Cib, Text};
use crate::placement::{Options, UnsupportedFeatures};
use crate::state::{Kind, NodeKind, Role, WorkingSet};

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

/// The kind of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceKind {
    /// A resource with a single agent.
    Primitive,
    /// Primitives that run together, in order.
    Group,
    /// Instances of a primitive or group.
    Clone,
    /// A containerized service.
    Bundle,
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

/// Returns the nodes and resources according to the status section.
///
/// # Errors
/// Same as [`crate::place`].
pub fn overview(cib: &Cib, options: &Options) -> Result<Overview, UnsupportedFeatures> {
    let cluster = WorkingSet::new(cib, options.rules(cib), options.time(cib), false);
    if !cluster.unsupported.is_empty() {
        return Err(UnsupportedFeatures {
            features: cluster.unsupported,
        });
    }
    Ok(cluster.overview())
}

impl WorkingSet<'_> {
    fn overview(&self) -> Overview {
        let nodes = self.node_order.iter().map(|id| &self.nodes[*id]);
        let nodes = nodes.filter(|n| n.kind != NodeKind::Ping);
        Overview {
            lacks_fencing: self.config.stonith && !self.have_fence_device,
            nodes: nodes
                .map(|n| NodeOverview {
                    name: n.uname.clone(),
                    id: n.id.clone(),
                    remote: n.is_remote(),
                    online: n.online,
                    unclean: n.unclean,
                    standby: n.standby,
                    standby_by_failure: n.standby_after_failure,
                    pending: n.pending,
                    shutting_down: n.shutdown,
                    maintenance: n.maintenance,
                    is_dc: n.is_dc,
                })
                .collect(),
            resources: self
                .top
                .iter()
                .map(|id| self.resource_overview(*id))
                .collect(),
        }
    }

    fn resource_overview(&self, id: RscId) -> ResourceOverview {
        let r = &self.rscs[id];
        let children: Vec<RscId> = if r.kind == Kind::Bundle {
            let parts = r.replicas.iter().flat_map(|replica| {
                [
                    replica.ip,
                    Some(replica.container),
                    replica.remote,
                    replica.child,
                ]
            });
            parts.flatten().collect()
        } else {
            r.children.clone()
        };
        let (kind, agent) = match r.kind {
            Kind::Primitive => (ResourceKind::Primitive, Some(self.agent_of(id))),
            Kind::Group => (ResourceKind::Group, None),
            Kind::Clone => (ResourceKind::Clone, None),
            Kind::Bundle => (ResourceKind::Bundle, None),
        };
        ResourceOverview {
            id: r.id.clone(),
            kind,
            agent,
            role: r.role,
            nodes: r
                .running_on
                .iter()
                .map(|n| self.nodes[*n].uname.clone())
                .collect(),
            failed: r.failed,
            failure_ignored: r.failure_ignored,
            blocked: r.blocked,
            unmanaged: !r.managed,
            maintenance: r.maintenance,
            orphan: r.orphan,
            disabled: r
                .meta("target-role")
                .is_some_and(|role| role.eq_ignore_ascii_case("Stopped")),
            unique: r.unique,
            promotable: r.promotable,
            pending: r.pending_task.clone(),
            children: children
                .into_iter()
                .map(|child| self.resource_overview(child))
                .collect(),
        }
    }

    fn agent_of(&self, id: RscId) -> String {
        let r = &self.rscs[id];
        match &r.provider {
            Some(provider) => format!("{}:{provider}:{}", r.class, r.agent),
            None => format!("{}:{}", r.class, r.agent),
        }
    }
}
