//! [`Rsc`], the scheduler's view of a resource: its settings, its current state, and the decisions
//! about it. Primitives, groups, clones, their instances and bundles all use this one type.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Deref;

use super::clone::CloneData;
use super::role::Role;
use super::table::{NodeSet, Table};
use crate::arena::{ActionId, ColocationId, NodeId, RscId};
use crate::cib::{Primitive, Score, Text};
use crate::rule::Values;

/// The definition of a primitive: as configured, or created from several elements.
#[derive(Clone, Debug)]
pub(crate) enum Definition<'a> {
    /// The primitive as it is in the configuration.
    Configured(&'a Primitive),
    /// A primitive that was merged with its template, or generated for a bundle, a guest node or an
    /// orphan.
    Generated(Rc<Primitive>),
}

impl Deref for Definition<'_> {
    type Target = Primitive;
    fn deref(&self) -> &Primitive {
        match self {
            Self::Configured(p) => p,
            Self::Generated(p) => p,
        }
    }
}

/// The kind of a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// A resource with a single agent.
    #[default]
    Primitive,
    /// Primitives that run together, in order.
    Group,
    /// Several instances of a primitive or group.
    Clone,
    /// Replicas of a container.
    Bundle,
}

/// What to do with a resource that is found running on several nodes: the meta attribute
/// `multiple-active`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum MultipleActive {
    /// Stop it everywhere, and start it on one node.
    #[default]
    StopStart,
    /// Stop it everywhere, and leave it stopped.
    StopOnly,
    /// Leave it as it is, and no longer manage it.
    Block,
    /// Stop it everywhere except on the node where it should run.
    StopUnexpected,
}

/// Whether a resource is probed on a node: the `resource-discovery` of a location constraint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Discovery {
    /// Probe the resource on the node.
    #[default]
    Always,
    /// Don't probe the resource on the node.
    Never,
    /// Probe and run the resource only on the nodes that have this mode.
    Exclusive,
}

/// A replica of a bundle.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    /// The replica's number, starting at 0.
    pub(crate) number: u32,
    /// The resource for the container.
    pub(crate) container: RscId,
    /// The resource for the container's IP address, if it has one.
    pub(crate) ip: Option<RscId>,
    /// The resource for the connection to the container, if there is a resource inside.
    pub(crate) remote: Option<RscId>,
    /// The instance of the resource inside.
    pub(crate) child: Option<RscId>,
    /// The replica's guest node.
    pub(crate) node: Option<NodeId>,
}

/// A resource of any kind, including instances of clones and members of groups.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of a resource are independent of each other"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct Rsc<'a> {
    /// The resource's id, followed by `:N` in an instance of a clone.
    pub(crate) id: Text,
    /// The name in the history, if different.
    pub(crate) history_name: Option<Text>,
    /// Whether this is a primitive, group, clone or bundle.
    pub(crate) kind: Kind,
    /// The definition of a primitive; `None` for other kinds.
    pub(crate) def: Option<Definition<'a>>,
    /// The class of a primitive's agent, such as `ocf`.
    pub(crate) class: Text,
    /// The provider of an OCF agent, such as `heartbeat`.
    pub(crate) provider: Option<Text>,
    /// The type of a primitive's agent, such as `IPaddr2`.
    pub(crate) agent: Text,
    /// The group, clone or bundle that directly contains the resource.
    pub(crate) parent: Option<RscId>,
    /// The members of a group, the instances of a clone, or the parts of a bundle.
    pub(crate) children: Vec<RscId>,
    /// The effective meta attributes, including inherited ones and defaults.
    pub(crate) meta: Values,
    /// The meta attributes that are set explicitly on this resource or its parents. For its
    /// children, they take precedence over the defaults.
    pub(crate) explicit: Values,
    /// The capacities that the resource needs, by name.
    pub(crate) utilization: BTreeMap<Text, i64>,

    /// The meta attribute `priority`. In a promotable clone, an instance's priority for promotion.
    pub(crate) priority: Score,
    /// `resource-stickiness`: the score for staying on the current node.
    pub(crate) stickiness: Score,
    /// `migration-threshold`: the number of failures after which a node is banned; 0 means never.
    pub(crate) migration_threshold: Score,
    /// `failure-timeout`: the time after which failures expire, in seconds; 0 means never.
    pub(crate) failure_timeout: i64,
    /// `multiple-active`.
    pub(crate) multiple: MultipleActive,
    /// The effective value of `requires`.
    pub(crate) requires: super::operation::Needs,
    /// True if a location with `resource-discovery=exclusive` names the resource.
    pub(crate) discovery_exclusive: bool,

    /// True if the cluster may start and stop the resource.
    pub(crate) managed: bool,
    /// True if the resource is in maintenance mode, so that it isn't even monitored.
    pub(crate) maintenance: bool,
    /// True if a failure has left the resource in a state from which the cluster can't recover it.
    pub(crate) blocked: bool,
    /// `critical`: the default `influence` of the colocations in which this is the dependent.
    pub(crate) critical: bool,
    /// True if the resource is no longer configured, or is an instance beyond `clone-max`.
    pub(crate) orphan: bool,
    /// `notify`: true if the instances are notified of each other's actions.
    pub(crate) notify: bool,
    /// False for an anonymous clone and everything in it, whose instances are interchangeable.
    pub(crate) unique: bool,
    /// True for a clone whose instances can be promoted.
    pub(crate) promotable: bool,
    /// `allow-migrate`: true if the resource can migrate live.
    pub(crate) allow_migrate: bool,
    /// True if the agent is a fence agent.
    pub(crate) fence_device: bool,
    /// True if the deprecated `restart-type=restart` is in effect.
    pub(crate) restart_type: bool,
    /// True if the resource may only start after unclean nodes have been fenced.
    pub(crate) needs_fencing: bool,
    /// True if the resource may only start on a node that has been unfenced.
    pub(crate) needs_unfencing: bool,
    /// True if the resource needs quorum to start, but not fencing.
    pub(crate) needs_quorum: bool,
    /// True if another resource names this one as its `container`.
    pub(crate) is_container: bool,
    /// True for a connection that may lead to a container which itself runs on a remote node.
    pub(crate) may_lead_to_remote_host: bool,

    /// True if the resource has failed and needs recovery.
    pub(crate) failed: bool,
    /// True if an operation has failed, but the failure is ignored.
    pub(crate) failure_ignored: bool,
    /// True if the recovery requires a stop.
    pub(crate) must_stop: bool,
    /// True if a start is in progress.
    pub(crate) start_pending: bool,
    /// True if the resource is active on several nodes, and is only stopped on the wrong ones.
    pub(crate) stop_unexpected: bool,
    /// True if the agent will reload changed parameters.
    pub(crate) reload: bool,
    /// True until the resource has been assigned to a node, or to none.
    pub(crate) awaits_assignment: bool,
    /// True while the resource is being assigned. This breaks cycles of colocations.
    pub(crate) being_assigned: bool,
    /// True while the resource's preferences are being added to another's scores. This breaks
    /// cycles of colocations.
    pub(crate) being_merged: bool,

    /// The current role.
    pub(crate) role: Role,
    /// The role after the transition; `Unknown` until it has been decided.
    pub(crate) next_role: Role,
    /// The nodes on which the resource is active now.
    pub(crate) running_on: Vec<NodeId>,
    /// The nodes on which the resource's state is known, so that it needs no probe there.
    pub(crate) probed_nodes: NodeSet,
    /// The source nodes of finished live migrations that still need a stop.
    pub(crate) uncleaned_sources: Vec<NodeId>,
    /// The source and the target of a live migration in progress.
    pub(crate) migrating: Option<(NodeId, NodeId)>,
    /// True if a live migration was in progress, but is being abandoned.
    pub(crate) was_migrating: bool,
    /// The node on which an operation is in progress.
    pub(crate) pending_node: Option<NodeId>,
    /// The name of the operation in progress.
    pub(crate) pending_task: Option<Text>,
    /// The node to which `shutdown-lock` ties the resource.
    pub(crate) lock_node: Option<NodeId>,
    /// When that lock began, in seconds since the Unix epoch.
    pub(crate) lock_time: i64,

    /// The resource's score on each node where it is allowed.
    pub(crate) allowed: Table,
    /// The `resource-discovery` mode of each node that doesn't have the default.
    pub(crate) discovery: BTreeMap<NodeId, Discovery>,
    /// The node that has been chosen for a primitive.
    pub(crate) assigned: Option<NodeId>,
    /// The score of the assigned node when it was chosen.
    pub(crate) assigned_score: Score,
    /// The key by which the instances of a promotable clone are sorted. The highest are promoted.
    pub(crate) promotion_rank: Score,
    /// The colocations in which this resource is the dependent, in the order of evaluation.
    pub(crate) as_dependent: Vec<ColocationId>,
    /// The colocations in which this resource is the primary, in the order of evaluation.
    pub(crate) as_primary: Vec<ColocationId>,
    /// The indices of the locations that only apply to the resource's promoted role.
    pub(crate) promoted_locations: Vec<usize>,
    /// The indices of the resource's ticket constraints.
    pub(crate) tickets: Vec<usize>,
    /// The resource's actions, in the order of their creation.
    pub(crate) actions: Vec<ActionId>,

    /// For a clone: the number of instances placed on each node so far.
    pub(crate) counts: BTreeMap<NodeId, i32>,
    /// The data that only a clone has.
    pub(crate) clone: Option<Box<CloneData>>,
    /// The replicas of a bundle.
    pub(crate) replicas: Vec<Replica>,
    /// For a bundle, the most replicas on one node.
    pub(crate) per_host: i32,
    /// For a group, true if the members start in order.
    pub(crate) group_ordered: bool,
    /// For a group, true if the members run on the same node.
    pub(crate) group_colocated: bool,
    /// The resource in which this one runs, according to the meta attribute `container`.
    pub(crate) container: Option<RscId>,
    /// The resources that name this one as their container.
    pub(crate) resources_inside: Vec<RscId>,
    /// The node that a remote connection provides.
    pub(crate) remote_node: Option<NodeId>,
}

impl Rsc<'_> {
    pub(crate) fn meta(&self, name: &str) -> Option<&str> {
        self.meta.get(name).map(|v| &**v)
    }

    /// Returns true for resources with instances: clones and bundles.
    pub(crate) fn is_collective(&self) -> bool {
        self.kind >= Kind::Clone
    }

    /// Returns the name in histories.
    pub(crate) fn history_name(&self) -> &str {
        self.history_name.as_deref().unwrap_or(&self.id)
    }

    pub(crate) fn is_primitive(&self) -> bool {
        self.kind == Kind::Primitive
    }
}

/// Returns true if the resource is a connection to a remote node.
pub(super) fn is_remote_agent(p: &Primitive) -> bool {
    p.attrs.get("class") == Some("ocf")
        && p.attrs.get("provider") == Some("pacemaker")
        && p.attrs.get("type") == Some("remote")
}
