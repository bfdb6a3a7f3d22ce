//! A configured node. Its state, such as whether it is online, is in the module `status`.

use alloc::collections::BTreeMap;

use crate::arena::ResourceId;
use crate::cib::{Score, Text};
use crate::rule::Values;

/// Amounts of capacity by name, such as `memory`.
pub(crate) type Amounts = BTreeMap<Text, i64>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NodeKind {
    /// A full member of the cluster.
    #[default]
    Member,
    /// A node that is reached through a connection resource. This includes guest nodes.
    Remote,
    /// A node of the obsolete type `ping`, which never runs resources.
    Ping,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    /// The id in the configuration, which is corosync's node id for a member.
    pub(crate) id: Text,
    pub(crate) name: Text,
    pub(crate) kind: NodeKind,
    /// The node's own `score`, which every resource starts with on this node.
    pub(crate) score: Score,
    /// The permanent, transient and built-in attributes, such as `#uname`.
    pub(crate) attributes: Values,
    /// The capacity before any resource is assigned.
    pub(crate) capacity: Amounts,
    /// True for the designated coordinator.
    pub(crate) is_dc: bool,
    /// The connection resource of a remote node.
    pub(crate) connection: Option<ResourceId>,
    /// True for the guest node of a bundle's replica, which only runs the resource inside.
    pub(crate) of_bundle: bool,
}

impl Node {
    /// Returns true for remote nodes, including guest nodes.
    pub(crate) fn is_remote(&self) -> bool {
        self.kind == NodeKind::Remote
    }

    pub(crate) fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.get(name).map(|value| &**value)
    }

    /// Returns true if the node has asked to leave: `shutdown` then holds the time of the request.
    pub(super) fn requests_shutdown(&self) -> bool {
        self.attribute("shutdown")
            .is_some_and(|time| time != "0" && !time.is_empty())
    }
}
