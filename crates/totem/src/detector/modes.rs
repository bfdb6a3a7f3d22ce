//! Determines the mode from what this node and its peers need.

use crate::NodeId;
use crate::timing::Timing;
use crate::timing::mode::{Cause, FailureDetection, Mode, Stance, Stances};

/// The mode, and all that it follows from.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Modes {
    /// The timers as configured.
    pub(crate) configured: Timing,
    /// What runs on this node that needs patience.
    pub(crate) need: Option<Cause>,
    /// What each node has said about the mode.
    pub(crate) stances: Stances,
    /// The mode in force.
    pub(crate) mode: Mode,
}

impl Modes {
    pub(super) fn new(configured: Timing) -> Self {
        Self {
            configured,
            need: None,
            stances: Stances::default(),
            mode: Mode::Fast,
        }
    }

    /// Returns what this node says about the mode.
    pub(crate) fn stance(&self) -> Stance {
        Stance {
            insists: self.configured.failure_detection == FailureDetection::Fast,
            cause: self.configured.patience().or(self.need),
        }
    }

    /// Determines the mode of a ring of `nodes`, which include `me`. Returns the mode before.
    pub(crate) fn review(&mut self, me: NodeId, nodes: &[NodeId]) -> Mode {
        self.stances.set(me, self.stance());
        core::mem::replace(&mut self.mode, self.stances.mode(nodes))
    }
}
