//! Waits until nodes that have just joined the ring could join the managers' group.
//!
//! A node that starts votes before its manager is a member, so at first it looks like a corosync node, which stores and runs nothing.
//! Without the wait, the members would put their old configuration in force, and start what still runs on that node. So they gain no
//! quorum and start no service meanwhile.
//!
//! A member doesn't introduce itself while it waits for quorum: another may have it already, and would stop its resources for one without.

use alloc::collections::BTreeSet;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Instant, NodeId};

/// A manager joins at its node's next visit of the token. After this time and so many delays of the ring, the node counts as one
/// without a manager.
const WAIT: Duration = Duration::from_secs(1);
const DELAYS: u32 = 4;

/// Nodes that have joined the ring, but not the group.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Newcomers {
    nodes: BTreeSet<NodeId>,
    /// The end of the wait for them.
    until: Option<Instant>,
    /// The delay of the ring when it was synchronised.
    delay: Duration,
    /// True while the ring is quorate and the manager isn't yet.
    withholds_quorum: bool,
    /// Changes aren't refused for lack of quorum before this time, by which all members have reported theirs.
    defers_until: Option<Instant>,
}

impl Newcomers {
    /// A ring was installed.
    pub(crate) fn on_ring(&mut self, now: Instant, members: &[NodeId], joined: &[NodeId]) {
        self.nodes.extend(joined);
        self.nodes.retain(|node| members.contains(node));
        if !joined.is_empty() {
            self.until = Some(now + WAIT);
        }
    }

    /// The ring's services are synchronised: only now can managers join.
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

    /// The ring is quorate or not. Returns true if a manager without quorum may gain it at once.
    pub(crate) fn on_quorum(&mut self, quorate: bool) -> bool {
        self.withholds_quorum = quorate && self.are_awaited();
        self.defers_until = None;
        quorate && !self.withholds_quorum
    }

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
