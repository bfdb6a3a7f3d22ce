//! The configuration with which a [`Ring`](super::Ring) starts. The engine builds it from its own,
//! larger configuration.

use alloc::vec::Vec;

use crate::NodeId;
use crate::timing::Timing;

/// Configuration of a ring.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct RingConfig {
    pub(super) me: NodeId,
    /// The whole nodelist.
    pub(super) nodes: Vec<NodeId>,
    pub(super) timing: Timing,
    /// True if ring sequence numbers are stored in the background before they are needed.
    pub(super) preallocates: bool,
}

impl RingConfig {
    /// Creates node `me`'s configuration. `nodes` is the whole nodelist; frames from other nodes
    /// are counted and dropped.
    #[must_use]
    pub fn new(me: NodeId, nodes: Vec<NodeId>) -> Self {
        let timing = Timing::new(nodes.len());
        Self {
            me,
            nodes,
            timing,
            preallocates: false,
        }
    }

    /// Sets whether ring sequence numbers are stored ahead of time, through
    /// [`Output::Preallocate`](super::Output::Preallocate). Default: no.
    #[must_use]
    pub fn with_preallocation(mut self, preallocates: bool) -> Self {
        self.preallocates = preallocates;
        self
    }

    /// Sets the timers and constants. Default: [`Timing::new`] for this number of nodes.
    #[must_use]
    pub fn with_timing(mut self, timing: Timing) -> Self {
        self.timing = timing;
        self
    }
}
