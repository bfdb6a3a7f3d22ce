//! The configuration with which a ring starts.

use alloc::vec::Vec;

use crate::NodeId;
use crate::timing::Timing;

/// Configuration of a ring.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct RingConfig {
    pub(super) me: NodeId,
    pub(super) nodes: Vec<NodeId>,
    pub(super) timing: Timing,
    pub(super) reserves: bool,
}

impl RingConfig {
    /// Creates node `me`'s configuration. `nodes` is the whole nodelist; frames from other nodes are counted and dropped.
    #[must_use]
    pub fn new(me: NodeId, nodes: Vec<NodeId>) -> Self {
        let timing = Timing::new(nodes.len());
        Self {
            me,
            nodes,
            timing,
            reserves: false,
        }
    }

    /// Sets whether ring sequences are stored ahead, by [`Output::Reserve`](super::Output::Reserve). Default: no.
    #[must_use]
    pub fn with_reservation(mut self, reserves: bool) -> Self {
        self.reserves = reserves;
        self
    }

    /// Sets the timers and constants. Default: [`Timing::new`] for this number of nodes.
    #[must_use]
    pub fn with_timing(mut self, timing: Timing) -> Self {
        self.timing = timing;
        self
    }
}
