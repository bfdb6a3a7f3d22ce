//! The reasons why a node's event loop ends. [`NodeHandle::ended`](crate::NodeHandle::ended)
//! returns one of them, and so do the errors of calls on a node that has ended.

use std::io;
use std::sync::Arc;

use ringwright_totem::{ConfigError, NodeId};

/// Why a node has stopped running.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Ended {
    /// The node left cleanly.
    #[error("the node left the cluster")]
    Left,
    /// The node had just started with an older `totem.config_version` than a member's, and left.
    #[error("the node left: its config_version {own} is older than the cluster's {highest}")]
    ConfigTooOld {
        /// This node's version.
        own: u64,
        /// The newest version in the ring.
        highest: u64,
    },
    /// An operator on another node has told this node to exit, as with `corosync-cfgtool -k`.
    #[error("the node left: an operator on node {by} killed it")]
    Killed {
        /// The node where the operator requested it.
        by: NodeId,
    },
    /// Another disk was started with this node's id, and the voters have permanently retired this
    /// node's disk.
    #[error("the node left: another disk has replaced its disk, which is retired")]
    Retired,
    /// The cluster was forced to go on without this node's disk.
    #[error("the node left: an operator has forced other nodes to go on without it")]
    ShutOut,
    /// The members have removed this node from their list of nodes.
    #[error("the node left: the cluster has removed it")]
    Removed,
    /// The node had to leave while the ring's state could not be stored: its peers were not
    /// notified.
    #[error("the node stopped: cannot store the ring's state: {0}")]
    Store(Arc<io::Error>),
    /// The node can't start with its configuration.
    #[error("the node cannot start: {0}")]
    Config(ConfigError),
    /// The loop was aborted: its runtime is gone, or it panicked, which is a bug.
    #[error("the node was aborted")]
    Aborted,
}
