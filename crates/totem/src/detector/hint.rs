//! What the transport tells the detector.

use core::time::Duration;

use crate::NodeId;

/// Information from the host about the path to other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum LinkHint {
    /// This node's host refused one of our datagrams: the host is up, but nothing is listening.
    PortUnreachable(NodeId),
    /// This node's host has answered a ping.
    HostUp(NodeId),
    /// This node's process has answered, as on a knet link that works again.
    ProcessUp(NodeId),
    /// The local address or carrier is gone, so no other node can be heard.
    LinkDown,
    /// This node is reached through another member, or a long message of it is arriving, which counts as the answer to a ping.
    Relayed(NodeId),
    /// As [`LinkHint::PortUnreachable`], and this node's process has since been asked in vain for [`LinkHint::CHECK_TIME`].
    ProcessGone(NodeId),
    /// A new process of this node has answered, so the member is gone. That is its own word, and counts even without early detection.
    Restarted(NodeId),
    /// Full fragments of a long message are arriving from this node, but slowly: its path is narrow, not broken.
    Trickling(NodeId),
}

impl LinkHint {
    /// The least time for which a transport checks a refusal. It counts towards the wait for the node's JOIN.
    pub const CHECK_TIME: Duration = Duration::from_millis(25);
}
