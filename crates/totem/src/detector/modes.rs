//! Decides whether the ring's failure detection is fast or patient.
//!
//! Each node advertises what it needs. This module keeps the advertisements of this node and of its
//! peers, and derives the mode from them whenever the ring's context asks.

use crate::NodeId;
use crate::timing::Timing;
use crate::timing::mode::{AdvertisedMode, AdvertisedModes, Cause, FailureDetection, Mode};

/// The mode of failure detection, and the inputs from which it is derived.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Modes {
    /// The timers as configured.
    pub(crate) configured: Timing,
    /// The reason why something on this node, such as Pacemaker, needs corosync's timeouts; `None`
    /// if nothing does.
    pub(crate) need: Option<Cause>,
    /// The mode that each node has advertised.
    pub(crate) advertised: AdvertisedModes,
    /// The mode in force.
    pub(crate) mode: Mode,
}

impl Modes {
    pub(super) fn new(configured: Timing) -> Self {
        Self {
            configured,
            need: None,
            advertised: AdvertisedModes::default(),
            mode: Mode::Fast,
        }
    }

    /// Returns what this node advertises to the other nodes.
    pub(crate) fn own_advertisement(&self) -> AdvertisedMode {
        AdvertisedMode {
            is_forced_fast: self.configured.failure_detection == FailureDetection::Fast,
            cause: self.configured.patience().or(self.need),
        }
    }

    /// Recomputes the mode for a ring of `nodes`, which include `me`. Returns the previous mode.
    pub(crate) fn review(&mut self, me: NodeId, nodes: &[NodeId]) -> Mode {
        self.advertised.set(me, self.own_advertisement());
        core::mem::replace(&mut self.mode, self.advertised.mode(nodes))
    }
}
