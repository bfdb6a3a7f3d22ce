//! This member's own record of fencings, beyond the shared state.

use alloc::collections::BTreeMap;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Fence, NotFencedReason, Notes};
use crate::{Instant, NodeId};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Fencings {
    /// This member's own, by target.
    pub(crate) own: BTreeMap<NodeId, Fence>,
    /// Time that corosync takes to declare a lost node failed. A node that is back by then isn't fenced.
    pub(crate) late: Duration,
    /// Since when each node has been off the ring.
    pub(crate) lost_since: BTreeMap<NodeId, Instant>,
    pub(crate) notes: Notes,
    /// Time of the next attempt to fence nodes that couldn't be fenced.
    pub(crate) retry_at: Option<Instant>,
    /// Nodes that placement wanted to fence, but that were spared.
    pub(crate) spared: BTreeMap<NodeId, NotFencedReason>,
}

impl Fencings {
    pub(crate) fn new(late: Duration) -> Self {
        Self {
            late,
            ..Self::default()
        }
    }
}
