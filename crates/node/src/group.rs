//! The events of the [process group](crate::Config::group).

use alloc::vec::Vec;

use bytes::Bytes;
use ringwright_totem::NodeId;

/// A member of a process group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Process {
    /// The id of the member's node.
    pub node: NodeId,
    /// The number that tells the member apart from other members on its node.
    pub pid: u32,
}

/// An event of a process group (corosync's CPG). All members that stay connected get the same
/// events in the same order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A member has sent a message.
    #[non_exhaustive]
    Message {
        /// The sender.
        from: Process,
        /// The message.
        payload: Bytes,
    },
    /// The members have changed. Processes either join or leave in one event, so a node that has
    /// restarted is first seen to leave, and then to join.
    #[non_exhaustive]
    Membership {
        /// The present members, ascending.
        members: Vec<Process>,
        /// The processes that have joined.
        joined: Vec<Process>,
        /// The processes that have left, died, or been cut off.
        left: Vec<Process>,
    },
}
