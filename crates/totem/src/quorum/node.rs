//! The record that votequorum keeps for each node: its votes, its expected votes and its flags.
//! Nodes exchange these records in NODEINFO messages.

/// Flags of a NODEINFO message and of a node's record.
///
/// Source: the node flags of corosync 3.1.7's votequorum.
#[doc(hidden)]
pub mod flag {
    /// The node was quorate when it sent the message.
    pub const QUORATE: u32 = 1;
    /// The node is leaving cleanly.
    pub const LEAVING: u32 = 2;
    /// The node still waits for all nodes.
    pub const WAITING: u32 = 4;
    /// The node has not been in a ring with another node yet.
    pub const FIRST: u32 = 8;
    /// The node's quorum device is registered.
    pub const DEVICE_REGISTERED: u32 = 16;
    /// The node's quorum device has polled in time.
    pub const DEVICE_ALIVE: u32 = 32;
    /// The node's quorum device casts its vote for the node.
    pub const DEVICE_CAST_VOTE: u32 = 64;
    /// The vote of the node's quorum device alone is enough.
    pub const DEVICE_MASTER_WINS: u32 = 128;
    /// All quorum device flags.
    pub const DEVICE: u32 =
        DEVICE_REGISTERED | DEVICE_ALIVE | DEVICE_CAST_VOTE | DEVICE_MASTER_WINS;
}

/// State of a known node, numbered as in `votequorum_getinfo`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum NodeState {
    /// In the ring and has announced its votes.
    Member = 1,
    /// No longer in the ring.
    Dead = 2,
    /// Has announced a clean exit.
    Leaving = 3,
}

/// The record of one voter. Records are never removed; departed nodes stay as dead or leaving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Node {
    pub(super) state: NodeState,
    pub(super) votes: u32,
    /// The total number of votes that the node expects in the cluster.
    pub(super) expected: u32,
    /// A combination of the bits in [`flag`].
    pub(super) flags: u32,
}

impl Node {
    /// Initial record of a new node.
    pub(super) const UNKNOWN: Self = Self {
        state: NodeState::Dead,
        votes: 0,
        expected: 0,
        flags: 0,
    };

    pub(super) fn is_member(&self) -> bool {
        self.state == NodeState::Member
    }

    pub(super) fn has(&self, flags: u32) -> bool {
        self.flags & flags == flags
    }

    pub(super) fn set(&mut self, flags: u32, on: bool) {
        if on {
            self.flags |= flags;
        } else {
            self.flags &= !flags;
        }
    }
}
