//! ringwright's own rules, which adapt to what was measured and to the mode.

mod accusations;
mod arrivals;
mod attempt;
mod deafness;
mod disputes;
mod inquiry;
mod judgement;
mod outsiders;
mod overdue;
mod pings;
mod rules;
mod suspicion;

use alloc::collections::BTreeSet;

use super::View;
use crate::timing::Timing;
use crate::{Instant, NodeId};
use arrivals::Arrivals;
use attempt::Attempt;
use disputes::Disputes;
use outsiders::Outsiders;
use outsiders::clique::Clique;
use pings::Pings;
use suspicion::Suspicions;

/// What this node knows about its peers.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Adaptive {
    /// The present gather phase, and the one before it.
    attempt: Attempt,
    previous_attempt: Attempt,
    /// Attempts to form a ring that have failed since the last one was installed.
    failed_attempts: u32,
    /// Number of times failed nodes were reinstated since the last ring or consensus timeout.
    pub(super) reinstatements: u32,
    /// The time of the first of them.
    reinstating_since: Instant,
    /// Nodes of the last reinstatement, and nodes that have since sent a JOIN without any of them in its failed list.
    reinstated: BTreeSet<NodeId>,
    agreeing: BTreeSet<NodeId>,
    suspicions: Suspicions,
    outsiders: Outsiders,
    clique: Clique,
    arrivals: Arrivals,
    disputes: Disputes,
    pings: Pings,
    /// Whether a JOIN has said that this node is deaf, and none to all has taken that back.
    pub(super) said_deaf: bool,
    /// When a frame of another node last arrived.
    pub(super) last_received: Instant,
    /// When this node's last pause or outage ended.
    returned: Option<Instant>,
}

impl Adaptive {
    pub(super) fn last_heard(&self, node: NodeId) -> Option<Instant> {
        self.outsiders.last(node)
    }

    /// Returns true if it is known which hosts answer pings, or doesn't matter.
    pub(super) fn has_tried_hosts(&self, timing: &Timing, members: usize) -> bool {
        timing.detection.unreachable.is_zero() || members < 3 || self.pings.are_settled()
    }
}

/// Applies the rules to one observation.
pub(super) struct Judge<'a, 'b> {
    pub(super) state: &'a mut Adaptive,
    pub(super) view: &'a mut View<'b>,
}
