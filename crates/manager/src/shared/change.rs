//! Changes that an operator can make, and the reasons why they fail.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use ringwright_cib::Diagnostic;
use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::config::document::CIB_MAX;
use crate::config::stored_cib::CibVersion;

/// Start of the [`ChangeError::Stale`] message. A caller that reads it may retry the change.
pub const STALE: &str = "the configuration was changed meanwhile";

/// A change of the shared state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Replace the configuration.
    Replace {
        /// The whole document. Its status section is ignored.
        text: Arc<str>,
        /// `admin_epoch` and `epoch` of the configuration that the new one is based on. The change is refused if the current
        /// one differs. Without them, it replaces any configuration.
        base: Option<(u64, u64)>,
    },
    /// Forget a resource's history and failures, so that it is probed and tried again.
    Cleanup {
        /// The resource, or all if absent.
        resource: Option<String>,
        /// The node's name, or all nodes if absent.
        node: Option<String>,
    },
    /// Set an attribute of a node until it leaves, or remove it.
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
        /// The resource.
        resource: String,
        /// The name of the node on which it runs.
        node: String,
    },
    /// Confirm that a node outside the membership is off.
    ConfirmFenced {
        /// The node's name.
        node: String,
    },
}

/// Reason why a change failed. Unless noted otherwise, nothing changed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeError {
    /// This partition has no quorum.
    NoQuorum,
    /// The configuration has changed in the meantime. Base the change on the current one.
    Stale {
        /// The current version.
        current: CibVersion,
    },
    /// The document isn't a CIB.
    Malformed(Diagnostic),
    /// The document is longer than [`CIB_MAX`].
    TooLong {
        /// The length, in bytes.
        len: usize,
    },
    /// The document has settings that can't be carried out.
    Refused(Vec<String>),
    /// No node has this name.
    UnknownNode(String),
    /// The node is a member, which reports its own state.
    IsMember(String),
    /// Too many changes are pending.
    TooMany {
        /// The limit.
        limit: usize,
    },
    /// The change is in force, but these members didn't store it within 30 s. It may be lost if all others fail.
    NotStored {
        /// The members.
        nodes: Vec<NodeId>,
    },
    /// The change was made, but the membership changed before all members had stored it. It may persist or be lost.
    Lost,
    /// The node is leaving.
    Leaving,
    /// This node runs without a resource manager.
    NoManager,
}

impl fmt::Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoQuorum => f.write_str("this partition has no quorum: no changes are accepted"),
            Self::Stale { current } => write!(f, "{STALE}: it is at version {current}"),
            Self::Malformed(diagnostic) => diagnostic.fmt(f),
            Self::TooLong { len } => {
                write!(
                    f,
                    "the configuration has {len} bytes; the limit is {CIB_MAX}"
                )
            }
            Self::Refused(reasons) => {
                for (index, reason) in reasons.iter().enumerate() {
                    let separator = if index == 0 { "" } else { "\n" };
                    write!(f, "{separator}{reason}")?;
                }
                Ok(())
            }
            Self::UnknownNode(name) => write!(f, "no node is called '{name}'"),
            Self::IsMember(name) => write!(f, "{name} is a member of the cluster"),
            Self::TooMany { limit } => write!(f, "more than {limit} changes are pending"),
            Self::NotStored { nodes } => {
                f.write_str("the change is in force, but not yet on the disk of")?;
                nodes.iter().try_for_each(|node| write!(f, " node {node}"))
            }
            Self::Lost => f.write_str(
                "this node was cut off before all members had stored the change: it may be lost",
            ),
            Self::Leaving => f.write_str("the node is leaving"),
            Self::NoManager => f.write_str("this node runs without a resource manager"),
        }
    }
}

impl core::error::Error for ChangeError {}
