//! An overview of the cluster: nodes and resources according to the status section.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::arena::RscId;
use crate::cib::{Cib, Text};
use crate::placement::{Options, UnsupportedFeatures};
use crate::state::{Cluster, Kind, NodeKind, Role};

/// Nodes and resources of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overview {
    /// Fencing is on, but no device is configured: nothing is started or stopped.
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
    /// Remote or guest node, reached through a connection resource.
    pub remote: bool,
    /// Active member of the cluster.
    pub online: bool,
    /// The state of its resources is uncertain; if fencing is enabled, it must be fenced.
    pub unclean: bool,
    /// On standby: runs no resources.
    pub standby: bool,
    /// On standby because of a failure.
    pub standby_by_failure: bool,
    /// Has joined the ring, but not yet the cluster.
    pub pending: bool,
    /// Shutting down: leaves once all its resources are stopped.
    pub shutting_down: bool,
    /// In maintenance mode: its resources are left alone.
    pub maintenance: bool,
    /// Designated coordinator.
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
    /// The last operation failed.
    pub failed: bool,
    /// The resource has failed, but the failure is ignored.
    pub failure_ignored: bool,
    /// Can be neither started nor stopped because of a failure.
    pub blocked: bool,
    /// Not managed by the cluster.
    pub unmanaged: bool,
    /// Neither managed nor monitored.
    pub maintenance: bool,
    /// Running, but not configured.
    pub orphan: bool,
    /// Configured to be stopped.
    pub disabled: bool,
    /// For a clone: its instances are distinguishable.
    pub unique: bool,
    /// For a clone: its instances can be promoted.
    pub promotable: bool,
    /// The operation in progress.
    pub pending: Option<Text>,
    /// Members, instances, or the resources inside.
    pub children: Vec<ResourceOverview>,
}

/// Returns the nodes and resources according to the status section.
///
/// # Errors
/// Same as [`crate::place`].
pub fn overview(cib: &Cib, options: &Options) -> Result<Overview, UnsupportedFeatures> {
    let cluster = Cluster::new(cib, options.rules(cib), options.time(cib), false);
    if !cluster.unsupported.is_empty() {
        return Err(UnsupportedFeatures {
            features: cluster.unsupported,
        });
    }
    Ok(cluster.overview())
}

impl Cluster<'_> {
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
                    standby_by_failure: n.standby_onfail,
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
