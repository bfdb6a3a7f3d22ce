//! The failure detector, which owns all that a node knows about its peers.
//!
//! The ring passes it observations ([`Rules`]) with a [`View`] of its own state, and carries out
//! the [`Verdict`]s. The detector thus decides when a gather phase begins and who is in Totem's
//! failed list. It can't harm safety: whatever it says, only equal JOINs and a commit token form a
//! ring.
//!
//! There are two detectors. [`adaptive`] is ringwright's own, and applies the [`rules`]. [`plain`]
//! has only Totem's two timeouts, and stands in for corosync in simulations. The book's chapter
//! "Failure detection" explains each rule.

mod adaptive;
mod estimator;
mod latency;
mod modes;
mod observation;
mod peers;
mod plain;
mod rules;

use alloc::vec::Vec;

use crate::timing::Timing;
use crate::tuning::MARGIN;
use crate::{Instant, NodeId};
pub(crate) use latency::{Deadlines, LatencyEstimate};
pub(crate) use modes::Modes;
pub use observation::{LinkHint, Target};
pub(crate) use observation::{Observation, Rules, Verdict, View};
use peers::Peers;
use plain::Plain;

/// The state of one node's failure detector.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Detector {
    /// Whether the ring is fast or patient, and why.
    pub(crate) modes: Modes,
    /// The recent latency of the ring and of this process, from which the timeouts are computed.
    pub(crate) latency: LatencyEstimate,
    /// The kind of detector, with its own state.
    pub(crate) kind: Kind,
    /// An empty buffer for verdicts, so that a visit of the token allocates nothing.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    pub(crate) verdicts: Vec<Verdict>,
}
/// The two implementations of the failure detector.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum Kind {
    /// ringwright's own detector.
    Adaptive(Peers),
    /// corosync's detector, for simulations.
    Plain(Plain),
}

impl Detector {
    /// Creates ringwright's detector, or corosync's if the timers are those of a simulated
    /// corosync.
    pub(crate) fn new(configured: Timing, now: Instant) -> Self {
        let kind = if configured.simulates_corosync() {
            Kind::Plain(Plain::default())
        } else {
            Kind::Adaptive(Peers::new(now))
        };
        Self {
            modes: Modes::new(configured),
            latency: LatencyEstimate::default(),
            kind,
            verdicts: Vec::new(),
        }
    }

    /// Returns when a node outside the ring was last heard.
    pub(crate) fn last_heard(&self, node: NodeId) -> Option<Instant> {
        match &self.kind {
            Kind::Adaptive(peers) => peers.all.get(&node)?.last_heard,
            Kind::Plain(_) => None,
        }
    }

    /// Returns true if a past stall still lengthens a deadline.
    pub(crate) fn remembers_stall(&self, now: Instant, timing: &Timing) -> bool {
        let Kind::Adaptive(peers) = &self.kind else {
            return false;
        };
        let (usual, unreachable) = (self.latency.delay(now) * 2, timing.detection.unreachable);
        // Answers that are no slower than the ring's ordinary delay, or that wouldn't raise the
        // configured timeout, are no stall.
        let is_stall = |delay| !unreachable.is_zero() && delay > usual.max(unreachable / MARGIN);
        self.latency.deadlines(now, timing, 1).token_timeout()
            > timing.token_loss_timeout(timing.hold_time() + usual)
            || peers
                .all
                .values()
                .any(|peer| now < peer.deaf_until || is_stall(peer.answer_time.get(now)))
    }

    /// Returns true once each monitored host has passed or failed its test burst of pings, or if no
    /// pings are used.
    pub(crate) fn has_tested_hosts(&self, timing: &Timing) -> bool {
        let Kind::Adaptive(peers) = &self.kind else {
            return true;
        };
        timing.detection.unreachable.is_zero()
            || peers
                .monitored
                .values()
                .all(|host| host.is_trusted || host.failed_bursts > 0)
    }
}

impl Kind {
    /// Returns the detector behind its common interface.
    pub(crate) fn rules(&mut self) -> &mut dyn Rules {
        match self {
            Self::Adaptive(peers) => peers,
            Self::Plain(plain) => plain,
        }
    }
}
