//! What the manager knows about the Totem ring on which its process group runs. The ring may have
//! more nodes than the group, such as nodes that run corosync.

use alloc::vec::Vec;

use super::newcomers::Newcomers;
use crate::{Instant, NodeId, RingId};

/// The state of the installed ring.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct RingState {
    pub(crate) id: RingId,
    /// When the ring was installed. While this node is alone, this is the time of the first ring on
    /// which it was alone.
    pub(crate) since: Instant,
    /// All nodes on the ring.
    pub(crate) members: Vec<NodeId>,
    /// True once the ring's services have been synchronised. False again once a manager has left,
    /// as its node is about to end this ring.
    pub(crate) synchronised: bool,
    /// True if the ring is quorate, and the wait for newcomers is over.
    pub(crate) quorate: bool,
    /// The nodes that joined with this ring. A joining node without a manager may come from a ring
    /// with other holders of resources.
    pub(crate) joined: Vec<NodeId>,
    /// The wait for the managers of nodes that have just joined.
    pub(crate) newcomers: Newcomers,
    /// The sequence number of the last ring on which this process was quorate; 0 if there was none.
    pub(crate) last_quorate: u64,
}

impl RingState {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            since: now,
            ..Self::default()
        }
    }
}
