//! Gives nodes that have just joined the ring the time to join the managers' group too.
//!
//! A node that starts has a vote before its manager is a member. So at first it looks like a
//! corosync node, which stores no configuration and runs no resources. Without this wait, the
//! members would put their old configuration in force, and start services that still run on the new
//! node. So during the wait they don't become quorate, and start no service.
//!
//! A member also delays its `Hello` while it waits for quorum. Another member may be quorate
//! already, and would stop its resources if it saw a member without quorum.

use alloc::collections::BTreeSet;
use core::time::Duration;

use crate::{Instant, NodeId};

/// How long to wait for a newcomer's manager, which normally joins at its node's next visit of the
/// token. After the wait, the node counts as a node without a manager.
const WAIT: Duration = Duration::from_secs(1);
/// The wait is extended by this many times the ring's measured delay.
const DELAYS: u32 = 4;

/// Nodes that have joined the ring, but not the group.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Newcomers {
    nodes: BTreeSet<NodeId>,
    /// When the wait ends; `None` if no node is waited for.
    until: Option<Instant>,
    /// The ring's measured delay at the time it was synchronised.
    delay: Duration,
    /// True while the ring is quorate and the manager isn't yet.
    withholds_quorum: bool,
    /// Changes aren't refused for lack of quorum before this time, by which all members have
    /// reported whether they are quorate.
    defers_until: Option<Instant>,
}

impl Newcomers {
    /// Starts the wait if nodes have joined with the new ring.
    pub(crate) fn on_ring(&mut self, now: Instant, members: &[NodeId], joined: &[NodeId]) {
        self.nodes.extend(joined);
        self.nodes.retain(|node| members.contains(node));
        if !joined.is_empty() {
            self.until = Some(now + WAIT);
        }
    }

    /// Restarts the wait, because managers can only join once the ring's services are synchronised.
    pub(crate) fn on_synchronised(&mut self, now: Instant, delay: Duration) {
        self.delay = delay;
        self.until = self.until.map(|_| now + WAIT + delay * DELAYS);
    }

    /// Ends the wait if all newcomers are in the group, or their time is up.
    pub(crate) fn update(&mut self, now: Instant, group: &[NodeId]) {
        self.nodes.retain(|node| !group.contains(node));
        self.until = self.until.filter(|at| now < *at && !self.nodes.is_empty());
    }

    /// Returns true while a node may still bring a manager.
    pub(crate) fn are_awaited(&self) -> bool {
        self.until.is_some()
    }

    /// Handles votequorum's result. Returns true if the manager may become quorate at once.
    pub(crate) fn on_quorum(&mut self, quorate: bool) -> bool {
        self.withholds_quorum = quorate && self.are_awaited();
        self.defers_until = None;
        quorate && !self.withholds_quorum
    }

    /// Returns true while the ring is quorate, but the manager still waits for newcomers.
    pub(crate) fn withholds_quorum(&self) -> bool {
        self.withholds_quorum
    }

    /// Stops withholding quorum. Returns true if it was withheld.
    pub(crate) fn grant_quorum(&mut self, now: Instant) -> bool {
        let was_withheld = core::mem::take(&mut self.withholds_quorum);
        if was_withheld {
            self.defers_until = Some(now + WAIT + self.delay * DELAYS);
        }
        was_withheld
    }

    /// Returns true while changes wait for the quorum.
    pub(crate) fn defers_changes(&self) -> bool {
        self.withholds_quorum || self.defers_until.is_some()
    }

    /// Returns true once, when changes have waited long enough.
    pub(crate) fn ends_deferral(&mut self, now: Instant) -> bool {
        self.defers_until.take_if(|until| *until <= now).is_some()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.until.into_iter().chain(self.defers_until).min()
    }
}
