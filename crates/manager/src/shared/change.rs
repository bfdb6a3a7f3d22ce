//! The changes that an operator can request through [`Input::Change`](crate::Input::Change), and
//! the reasons why a change can fail.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use ringwright_scheduler::cib::Diagnostic;
use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::config::document::CIB_MAX;
use crate::config::stored_cib::CibVersion;

/// The first words of the message of [`ChangeError::Stale`]. A client that sees them may read the
/// configuration again and retry.
pub const STALE: &str = "the configuration was changed meanwhile";

/// A change of the shared state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Replace the configuration.
    Replace {
        /// The whole document. Its status section is ignored.
        text: Arc<str>,
        /// `admin_epoch` and `epoch` of the configuration that the new configuration was made from.
        /// The change is refused if the current configuration has other values. With `None`, it
        /// replaces any configuration.
        based_on: Option<(u64, u64)>,
    },
    /// Forget a resource's history and failures, so that it is probed and tried again.
    Cleanup {
        /// The id of the resource; `None` for all resources.
        resource: Option<String>,
        /// The name of the node; `None` for all nodes.
        node: Option<String>,
    },
    /// Set or remove a transient attribute of a node. The attribute lasts until the node leaves.
    Attribute {
        /// The node's name.
        node: String,
        /// The attribute's name.
        name: String,
        /// The value; `None` removes the attribute.
        value: Option<String>,
    },
    /// Treat a running resource as if its monitor had failed.
    Fail {
        /// The id of the resource.
        resource: String,
        /// The name of the node on which it runs.
        node: String,
    },
    /// Confirm that a node outside the membership is off.
    ConfirmFenced {
        /// The node's name.
        node: String,
    },
    /// Note that a node which is about to be added to the nodelist holds nothing, so that it isn't
    /// fenced before its first start.
    Introduce(NodeId),
    /// Forget a node that was removed from the nodelist, and holds nothing. Source: `crm_node
    /// --remove`.
    Forget(NodeId),
}

/// Reason why a change failed. Unless noted otherwise, nothing changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// This partition has no quorum.
    #[error("this partition has no quorum: no changes are accepted")]
    NoQuorum,
    /// The configuration has changed in the meantime. Base the change on the current one.
    #[error("{STALE}: it is at version {current}")]
    Stale {
        /// The current version.
        current: CibVersion,
    },
    /// The document isn't a CIB.
    #[error("{0}")]
    Malformed(Diagnostic),
    /// The document is longer than [`CIB_MAX`].
    #[error("the configuration has {len} bytes; the limit is {CIB_MAX}")]
    TooLong {
        /// The length, in bytes.
        len: usize,
    },
    /// The document has settings that can't be carried out. Each string describes one of them.
    #[error("{}", .0.join("\n"))]
    Refused(Vec<String>),
    /// No node has this name.
    #[error("no node is called '{0}'")]
    UnknownNode(String),
    /// The node can't be confirmed as fenced, because it is a member.
    #[error("{0} is a member of the cluster")]
    IsMember(String),
    /// Too many changes are pending.
    #[error("more than {limit} changes are pending on this node; try again")]
    TooMany {
        /// How many changes may be pending on one node.
        limit: usize,
    },
    /// The change is in force, but some members haven't stored it within 30 s. It may be lost if
    /// all other members fail.
    #[error(
        "the change is in force, but not yet on the disk of{}",
        node_list(nodes)
    )]
    NotStored {
        /// The members that haven't stored the change.
        nodes: Vec<NodeId>,
    },
    /// The change was sent or made, but the membership changed or this node left before all members
    /// had stored it. It may persist or be lost.
    #[error("this node was cut off before all members had stored the change: it may be lost")]
    Lost,
    /// This node is leaving the cluster.
    #[error("the node is leaving")]
    Leaving,
    /// This node runs without a resource manager.
    #[error("this node runs without a resource manager")]
    NoManager,
}

/// Formats node ids for a message: ` node 1 node 2`.
fn node_list(nodes: &[NodeId]) -> String {
    let names: Vec<_> = nodes
        .iter()
        .map(|node| alloc::format!(" node {node}"))
        .collect();
    names.concat()
}
