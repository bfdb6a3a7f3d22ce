//! Reasons why a node has ended.

use std::fmt;
use std::io;
use std::sync::Arc;

use ringwright_node::{ConfigError, NodeId};

use crate::error::Stopped;

/// Why a node has stopped running.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Ended {
    /// The node left cleanly.
    Left,
    /// The node had just started with an older `totem.config_version` than a member's, and left.
    ConfigTooOld {
        /// This node's version.
        own: u64,
        /// The newest version in the ring.
        highest: u64,
    },
    /// An operator on another node killed it.
    Killed {
        /// The node where the operator requested it.
        by: NodeId,
    },
    /// Another disk was started with this node's id, and the voters have retired this one for good.
    Retired,
    /// The node had to leave while the ring's state could not be stored: its peers were not notified.
    Store(Arc<io::Error>),
    /// The node can't start with its configuration.
    Config(ConfigError),
    /// The loop was aborted: its runtime is gone, or it panicked, which is a bug.
    Aborted,
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Left => f.write_str("the node left the cluster"),
            Self::ConfigTooOld { own, highest } => write!(
                f,
                "the node left: its config_version {own} is older than the cluster's {highest}"
            ),
            Self::Killed { by } => {
                write!(f, "the node left: an operator on node {by} killed it")
            }
            Self::Retired => write!(f, "the node left: {}", Stopped::Retired),
            Self::Store(error) => {
                write!(
                    f,
                    "the node stopped: cannot store the ring's state: {error}"
                )
            }
            Self::Config(error) => write!(f, "the node cannot start: {error}"),
            Self::Aborted => f.write_str("the node was aborted"),
        }
    }
}

impl std::error::Error for Ended {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Store(error) => Some(error),
            Self::Config(error) => Some(error),
            _ => None,
        }
    }
}
