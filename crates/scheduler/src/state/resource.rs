//! A configured resource. Its state, such as where it runs, is in the module `status`.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Deref;

use super::node::Amounts;
use crate::arena::{NodeId, ResourceId};
use crate::cib::{Primitive, Score, Text};
use crate::rule::Values;

/// The kind of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

/// A resource of any kind, including instances of clones and members of groups.
#[expect(
    clippy::struct_excessive_bools,
    reason = "meta attributes are independent switches"
)]
#[derive(Clone, Debug)]
pub(crate) struct Resource<'a> {
    /// The resource's id, followed by `:N` in an instance of a clone.
    pub(crate) id: Text,
    pub(crate) details: Details<'a>,
    /// The group, clone or bundle that directly contains the resource.
    pub(crate) parent: Option<ResourceId>,
    /// The members of a group, the instances of a clone by number, or the parts of a bundle.
    pub(crate) children: Vec<ResourceId>,
    /// True if the resource is no longer configured, or is an instance beyond `clone-max`.
    pub(crate) orphan: bool,
    /// False for an anonymous clone and everything in it, whose instances are interchangeable.
    pub(crate) unique: bool,
    /// The capacities that the resource needs.
    pub(crate) utilization: Amounts,
    pub(crate) nesting: Nesting,

    /// The effective meta attributes, including inherited attributes and defaults.
    pub(crate) meta: Values,
    /// The meta attributes that are set on this resource or its parents. For its children, they
    /// take precedence over the defaults.
    pub(super) explicit_meta: Values,
    /// `priority`: resources with a higher priority are assigned first.
    pub(crate) priority: Score,
    /// `resource-stickiness`: the score for staying on the current node.
    pub(crate) stickiness: Score,
    /// `migration-threshold`: the number of failures after which a node is banned; 0 means never.
    pub(crate) migration_threshold: Score,
    /// `failure-timeout`: the time after which failures expire, in seconds; 0 means never.
    pub(crate) failure_timeout: i64,
    pub(crate) multiple_active: MultipleActive,
    pub(crate) requires: Requires,
    /// `critical`: the default `influence` of the colocations in which this is the dependent.
    pub(crate) critical: bool,
    /// `notify`: true if the instances are notified of each other's actions.
    pub(crate) notify: bool,
    /// True if the deprecated `restart-type=restart` is in effect.
    pub(crate) restarts_with_first: bool,
}

/// What only one kind of resource has.
#[derive(Clone, Debug)]
pub(crate) enum Details<'a> {
    Primitive(Agent<'a>),
    Group(GroupOptions),
    Clone(CloneOptions),
    Bundle(Bundle),
}

/// The agent of a primitive, such as `ocf:heartbeat:IPaddr2`, and how it is configured.
#[derive(Clone, Debug)]
pub(crate) struct Agent<'a> {
    pub(crate) class: Text,
    pub(crate) provider: Option<Text>,
    pub(crate) kind: Text,
    pub(crate) definition: Definition<'a>,
}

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
            Self::Configured(primitive) => primitive,
            Self::Generated(primitive) => primitive,
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct GroupOptions {
    /// True if the members start in order.
    pub(crate) ordered: bool,
    /// True if the members run on the same node.
    pub(crate) colocated: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CloneOptions {
    /// `clone-max`: the number of instances to run.
    pub(crate) max: i32,
    /// `clone-node-max`: the most instances on one node.
    pub(crate) node_max: i32,
    pub(crate) promotable: bool,
    /// `promoted-max`: the number of instances to promote.
    pub(crate) promoted_max: i32,
    /// `promoted-node-max`: the most promoted instances on one node.
    pub(crate) promoted_node_max: i32,
    /// `ordered`: true if the instances start one after another.
    pub(crate) ordered: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Bundle {
    pub(crate) replicas: Vec<Replica>,
    /// The most replicas on one node.
    pub(crate) per_host: i32,
    /// The generated clone of the resource that runs inside the containers.
    pub(crate) inner_clone: Option<ResourceId>,
}

/// One container of a bundle, with the resources that belong to it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replica {
    /// Counts from 0.
    pub(crate) number: u32,
    pub(crate) container: ResourceId,
    pub(crate) address: Option<ResourceId>,
    /// The connection to the container. Like the next two fields, it is only set if the bundle has
    /// a resource inside.
    pub(crate) connection: Option<ResourceId>,
    /// The instance of the resource inside.
    pub(crate) inner: Option<ResourceId>,
    /// The guest node on which `inner` runs.
    pub(crate) node: Option<NodeId>,
}

impl Replica {
    /// Returns the resources of the replica, in the order in which they start.
    pub(crate) fn parts(&self) -> impl Iterator<Item = ResourceId> + use<> {
        [
            self.address,
            Some(self.container),
            self.connection,
            self.inner,
        ]
        .into_iter()
        .flatten()
    }
}

/// How a resource relates to containers and remote nodes. It is empty in a cluster without them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Nesting {
    /// The resource in which this resource runs, according to the meta attribute `container`.
    pub(crate) container: Option<ResourceId>,
    /// The resources that name this resource as their container.
    pub(crate) resources_inside: Vec<ResourceId>,
    /// The node to which this resource is the connection.
    pub(crate) remote_node: Option<NodeId>,
    /// True for a connection to a container that may itself run on a remote node.
    pub(crate) may_lead_to_remote_host: bool,
}

/// What to do with a resource that is found running on several nodes: the meta attribute
/// `multiple-active`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MultipleActive {
    /// Stop it everywhere, and start it on one node.
    StopStart,
    /// Stop it everywhere, and leave it stopped.
    StopOnly,
    /// Leave it as it is, and no longer manage it.
    Block,
    /// Stop it everywhere except on the node where it should run.
    StopUnexpected,
}

/// What the cluster must have before a resource may start: the meta attribute `requires`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Requires {
    Nothing,
    Quorum,
    /// The partition must have quorum, and all unclean nodes must have been fenced.
    Fencing,
    /// Like `Fencing`, and the resource's node must have been unfenced.
    Unfencing,
}

impl<'a> Resource<'a> {
    pub(crate) fn kind(&self) -> ResourceKind {
        match self.details {
            Details::Primitive(_) => ResourceKind::Primitive,
            Details::Group(_) => ResourceKind::Group,
            Details::Clone(_) => ResourceKind::Clone,
            Details::Bundle(_) => ResourceKind::Bundle,
        }
    }

    pub(crate) fn is_primitive(&self) -> bool {
        self.kind() == ResourceKind::Primitive
    }

    pub(crate) fn is_group(&self) -> bool {
        self.kind() == ResourceKind::Group
    }

    pub(crate) fn is_clone(&self) -> bool {
        self.kind() == ResourceKind::Clone
    }

    pub(crate) fn is_bundle(&self) -> bool {
        self.kind() == ResourceKind::Bundle
    }

    /// Returns true for resources with instances: clones and bundles.
    pub(crate) fn is_collective(&self) -> bool {
        self.is_clone() || self.is_bundle()
    }

    pub(crate) fn agent(&self) -> Option<&Agent<'a>> {
        match &self.details {
            Details::Primitive(agent) => Some(agent),
            _ => None,
        }
    }

    /// Returns the class, provider and type of the agent, which are empty unless the resource is a
    /// primitive.
    pub(crate) fn agent_names(&self) -> (&str, Option<&str>, &str) {
        self.agent().map_or(("", None, ""), Agent::names)
    }

    pub(crate) fn is_fence_device(&self) -> bool {
        self.agent().is_some_and(|agent| agent.class == "stonith")
    }

    /// Returns the options of a group. For any other resource, they are all false.
    pub(crate) fn group_options(&self) -> GroupOptions {
        match self.details {
            Details::Group(options) => options,
            _ => GroupOptions::default(),
        }
    }

    pub(crate) fn clone_options(&self) -> Option<&CloneOptions> {
        match &self.details {
            Details::Clone(options) => Some(options),
            _ => None,
        }
    }

    /// Returns true for a clone whose instances can be promoted.
    pub(crate) fn is_promotable(&self) -> bool {
        self.clone_options()
            .is_some_and(|options| options.promotable)
    }

    pub(crate) fn bundle(&self) -> Option<&Bundle> {
        match &self.details {
            Details::Bundle(bundle) => Some(bundle),
            _ => None,
        }
    }

    /// Returns the replicas of a bundle. Any other resource has none.
    pub(crate) fn replicas(&self) -> &[Replica] {
        self.bundle().map_or(&[], |bundle| &bundle.replicas)
    }

    /// Returns true for the connection to a remote or guest node.
    pub(crate) fn is_connection(&self) -> bool {
        self.nesting.remote_node.is_some()
    }

    pub(crate) fn meta(&self, name: &str) -> Option<&str> {
        self.meta.get(name).map(|value| &**value)
    }

    /// Returns true if the resource may only start after unclean nodes have been fenced.
    pub(crate) fn requires_fencing(&self) -> bool {
        self.requires >= Requires::Fencing
    }
}

impl Agent<'_> {
    pub(super) fn names(&self) -> (&str, Option<&str>, &str) {
        (&self.class, self.provider.as_deref(), &self.kind)
    }
}

/// Returns a name without the instance number: `web` for `web:1`.
pub(crate) fn strip_instance_number(id: &str) -> &str {
    match id.rsplit_once(':') {
        Some((base, number)) if is_number(number) => base,
        _ => id,
    }
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
