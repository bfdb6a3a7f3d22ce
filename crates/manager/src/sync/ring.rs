//! The manager's view of the ring below its group.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::newcomers::Newcomers;
use crate::{Instant, NodeId, RingId};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RingState {
    pub(crate) id: RingId,
    /// The time of the ring's installation. While this node is alone, that of its first singleton ring.
    pub(crate) since: Instant,
    pub(crate) members: Vec<NodeId>,
    pub(crate) synchronised: bool,
    pub(crate) quorate: bool,
    /// Nodes that joined with this ring. One that isn't in the group may know other holders of resources.
    pub(crate) joined: Vec<NodeId>,
    pub(crate) newcomers: Newcomers,
    /// Ring of the last quorate membership in which this process settled.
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
