//! The [`Event`]s that a node reports to its program.

use alloc::collections::BTreeSet;
use alloc::string::String;

use ringwright_totem::NodeId;

/// News from a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The members or the quorum have changed.
    Members(Members),
    /// A resource has started or stopped on some node, or the nodes on standby have changed.
    #[cfg(feature = "resources")]
    Placement(crate::Placement),
    /// An event of the [process group](crate::Config::group).
    Group(crate::group::Event),
    /// A line for the log. Its wording may change in any release.
    Log(String),
}

/// The nodes of the present ring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Members {
    /// The ids of the nodes, including this node; empty before the first ring.
    pub present: BTreeSet<NodeId>,
    /// True if these nodes have [quorum](crate::Quorum).
    pub is_quorate: bool,
}
