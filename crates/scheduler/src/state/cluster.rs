//! [`Cluster`], the configuration in the form that all stages read.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::iter::successors;
use core::ops::Index;

use super::config::Config;
use super::node::Node;
use super::resource::Resource;
use super::role::Role;
use crate::arena::{Arena, NodeId, ResourceId};
use crate::cib::{Cib, HistoryResource, Text};
use crate::release::Release;
use crate::rule::RuleContext;

/// The options, nodes and resources of a cluster. It is indexed by the id of a node or resource.
///
/// Besides what is configured, it has the resources that exist only in a history.
pub(crate) struct Cluster<'a> {
    pub(crate) cib: &'a Cib,
    /// The time for which the scheduler decides, in seconds since the Unix epoch.
    pub(crate) now: i64,
    /// If set, the result of every date expression, whatever `now` is.
    pub(super) date_result: Option<bool>,
    pub(crate) release: Release,
    pub(crate) config: Config,

    /// All nodes, including remote and guest nodes.
    pub(crate) nodes: Arena<NodeId, Node>,
    /// All nodes in the natural order of their names.
    pub(crate) sorted_nodes: Vec<NodeId>,
    pub(super) nodes_by_id: BTreeMap<Text, NodeId>,
    pub(super) nodes_by_name: BTreeMap<Text, NodeId>,

    /// All resources, including the members of groups and the instances of clones.
    pub(crate) resources: Arena<ResourceId, Resource<'a>>,
    /// The resources without a parent, by descending priority. Orphans come last.
    pub(crate) top_level: Vec<ResourceId>,
    pub(crate) resources_by_id: BTreeMap<Text, ResourceId>,
    /// The first instance of each resource in an anonymous clone, by its id without a number.
    pub(crate) anonymous_instances: BTreeMap<Text, ResourceId>,
    /// The members of each tag, by the tag's id.
    pub(crate) tags: BTreeMap<Text, Vec<Text>>,
    /// Each history of the status section that belongs to a resource.
    pub(crate) histories: Vec<History<'a>>,

    /// True if a fence device or a watchdog is configured.
    pub(crate) has_fence_device: bool,
    /// True if any resource provides or requires unfencing.
    pub(crate) has_unfencing: bool,
    /// True if there are remote or guest nodes.
    pub(crate) has_remote_nodes: bool,
}

/// The recorded operations of one resource on one node.
#[derive(Clone, Copy)]
pub(crate) struct History<'a> {
    pub(crate) node: NodeId,
    pub(crate) resource: ResourceId,
    pub(crate) record: &'a HistoryResource,
}

impl Index<NodeId> for Cluster<'_> {
    type Output = Node;
    fn index(&self, node: NodeId) -> &Node {
        &self.nodes[node]
    }
}

impl<'a> Index<ResourceId> for Cluster<'a> {
    type Output = Resource<'a>;
    fn index(&self, resource: ResourceId) -> &Resource<'a> {
        &self.resources[resource]
    }
}

impl<'a> Cluster<'a> {
    /// Returns the context for rules outside of any resource, node or operation.
    pub(crate) fn rule_context<'v>(&self) -> RuleContext<'v> {
        RuleContext {
            now: self.now,
            date_result: self.date_result,
            release: self.release,
            ..RuleContext::default()
        }
    }

    pub(crate) fn node_by_name(&self, name: &str) -> Option<NodeId> {
        self.nodes_by_name.get(name).copied()
    }

    pub(super) fn node_by_id_or_name(&self, id: &str, name: Option<&str>) -> Option<NodeId> {
        let by_id = self.nodes_by_id.get(id).copied();
        by_id.or_else(|| self.node_by_name(name?))
    }

    /// Returns the histories that the status section has for a node.
    pub(super) fn records_on(&self, node: NodeId) -> impl Iterator<Item = &'a HistoryResource> {
        let Node { id, name, .. } = &self[node];
        let states = self.cib.status.nodes.iter();
        states
            .filter(move |state| state.attrs.id() == id || state.attrs.get("uname") == Some(name))
            .flat_map(|state| &state.history)
            .map(|record| &**record)
    }

    /// Returns true if two nodes have the same value of an attribute, or are the same node if no
    /// attribute is given.
    pub(crate) fn same_place(&self, one: NodeId, other: NodeId, attribute: Option<&str>) -> bool {
        let (Some(name), false) = (attribute, identifies_node(attribute)) else {
            return one == other;
        };
        match (self[one].attribute(name), self[other].attribute(name)) {
            (Some(one), Some(other)) => one.eq_ignore_ascii_case(other),
            (None, None) => true,
            _ => false,
        }
    }

    /// Returns the resource itself, then its parent, and so on.
    pub(crate) fn lineage(&self, resource: ResourceId) -> impl Iterator<Item = ResourceId> {
        successors(Some(resource), |child| self[*child].parent)
    }

    /// Returns the top-level resource that contains the resource, or the resource itself.
    pub(crate) fn top_parent(&self, resource: ResourceId) -> ResourceId {
        self.lineage(resource).last().unwrap_or(resource)
    }

    /// Like [`Self::top_parent`], but stops below a bundle.
    pub(crate) fn outermost_group_or_clone(&self, resource: ResourceId) -> ResourceId {
        let parents = self.lineage(resource).skip(1);
        let parents = parents.take_while(|parent| !self[*parent].is_bundle());
        parents.last().unwrap_or(resource)
    }

    /// Returns what a failure of the resource counts against. Anonymous instances are
    /// interchangeable, so the failure of one instance counts against the whole clone.
    pub(crate) fn failure_owner(&self, resource: ResourceId) -> ResourceId {
        if self[resource].unique {
            resource
        } else {
            self.outermost_group_or_clone(resource)
        }
    }

    pub(crate) fn is_inside(&self, resource: ResourceId, ancestor: ResourceId) -> bool {
        resource != ancestor && self.lineage(resource).any(|parent| parent == ancestor)
    }

    /// Returns the clone that the resource is, or is part of.
    pub(crate) fn clone_of(&self, resource: ResourceId) -> Option<ResourceId> {
        self.lineage(resource).find(|id| self[*id].is_clone())
    }

    /// Returns true if the resource is, or is part of, a clone or bundle.
    pub(crate) fn in_collective(&self, resource: ResourceId) -> bool {
        self[self.top_parent(resource)].is_collective()
    }

    /// Returns true if the resource is, or is part of, a promotable clone.
    pub(crate) fn in_promotable(&self, resource: ResourceId) -> bool {
        self.lineage(resource).any(|id| self[id].is_promotable())
    }

    /// Returns the resource itself, or the primitives within it.
    pub(crate) fn primitives(&self, resource: ResourceId) -> Vec<ResourceId> {
        let mut found = Vec::new();
        self.visit_primitives(resource, &mut |primitive| found.push(primitive));
        found
    }

    pub(crate) fn visit_primitives(
        &self,
        resource: ResourceId,
        visit: &mut impl FnMut(ResourceId),
    ) {
        if self[resource].is_primitive() {
            visit(resource);
        }
        for &child in &self[resource].children {
            self.visit_primitives(child, visit);
        }
    }

    /// Returns the role to which `target-role` limits the resource, if it is a limit.
    pub(crate) fn target_role(&self, resource: ResourceId) -> Option<Role> {
        let role = Role::parse(self[resource].meta("target-role")?)?;
        match role {
            Role::Started | Role::Promoted | Role::Unknown => None,
            Role::Unpromoted => self.in_promotable(resource).then_some(role),
            Role::Stopped => Some(role),
        }
    }

    /// Returns true if fencing is enabled but impossible.
    pub(crate) fn lacks_fencing(&self) -> bool {
        self.config.fencing && !self.has_fence_device
    }
}

/// Returns true if no two nodes have the same value of a colocation's `node-attribute`.
pub(crate) fn identifies_node(attribute: Option<&str>) -> bool {
    matches!(attribute, None | Some("#id" | "#uname"))
}
