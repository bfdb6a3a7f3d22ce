//! What a node remembers about each current or former member of its ring. `corosync-cmapctl` and
//! `ringwright status` show these records.

/// Membership state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum MemberState {
    /// Currently in the ring.
    Joined,
    /// Was in the ring and has left.
    Left,
}

/// A node that is or was a member: the `runtime.members` keys of corosync.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Member {
    /// Current state.
    pub state: MemberState,
    /// Number of times the node joined.
    pub join_count: u32,
    /// The node's `totem.config_version`, 0 for none; `None` until it has reported one.
    pub config_version: Option<u64>,
}
