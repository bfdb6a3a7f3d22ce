//! The scheduler's view of a node: its attributes, its remaining capacity, and the flags that say
//! whether it can run resources. The modules `node_state` and `membership` fill it in.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::arena::RscId;
use crate::cib::{Score, Text};
use crate::rule::Values;

/// The kind of a node.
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

/// A node and its state.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of a node are independent of each other"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    /// The node's id in the configuration.
    pub(crate) id: Text,
    /// The node's name.
    pub(crate) uname: Text,
    /// Whether the node is a member or a remote node.
    pub(crate) kind: NodeKind,
    /// The node's own `score`, which every resource starts with on this node.
    pub(crate) score: Score,
    /// The permanent, transient and built-in attributes, such as `#uname`.
    pub(crate) attrs: Values,
    /// The remaining capacity.
    pub(crate) utilization: BTreeMap<Text, i64>,

    /// True if the node is up and can execute actions.
    pub(crate) online: bool,
    /// True if the state of the node's resources is unknown, so that it must be fenced.
    pub(crate) unclean: bool,
    /// True if the cluster has no status for the node yet.
    pub(crate) unseen: bool,
    /// True if the node may not run resources.
    pub(crate) standby: bool,
    /// True if the node is on standby because of `on-fail=standby`.
    pub(crate) standby_after_failure: bool,
    /// True if the node is in the membership, but its controller hasn't joined yet.
    pub(crate) pending: bool,
    /// True if the node has asked to shut down.
    pub(crate) shutdown: bool,
    /// True if the node was a member and hasn't asked to shut down, so that its absence is a
    /// failure.
    pub(crate) expected_online: bool,
    /// True if the node is the designated coordinator.
    pub(crate) is_dc: bool,
    /// True if the node is in maintenance mode.
    pub(crate) maintenance: bool,
    /// True once the node's history has been read.
    pub(crate) history_read: bool,
    /// True if no resources are probed on this remote node.
    pub(crate) no_discovery: bool,
    /// True if the node is the guest node of a bundle's replica. Only the resource inside is probed
    /// there.
    pub(crate) of_bundle: bool,
    /// True if this remote or guest node must be fenced or restarted before it is used again.
    pub(crate) remote_requires_reset: bool,
    /// True if the status says that this remote node has been fenced.
    pub(crate) remote_was_fenced: bool,
    /// The `node_in_maintenance` flag from the status of a remote node.
    pub(crate) remote_maintenance: bool,

    /// The connection resource of a remote node.
    pub(crate) connection: Option<RscId>,
    /// Resources that are active here.
    pub(crate) running: Vec<RscId>,
    /// Number of resources assigned to it in this run.
    pub(crate) assigned: u32,
    /// The sum of the priorities of the resources that run on the node.
    pub(crate) priority: i64,
    /// Why the node must be fenced. If there are several reasons, this is the first one found.
    pub(crate) fence_reason: Option<String>,
}

impl Node {
    pub(crate) fn is_remote(&self) -> bool {
        self.kind == NodeKind::Remote
    }

    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.get(name).map(|v| &**v)
    }
}
