//! Delays the gain of quorum until nodes that have just joined the ring could join the managers' group.
//!
//! A node that starts votes before its manager is a member, so at first it looks like a corosync node. Without the wait, the members
//! would put their old configuration in force, and start what still runs on that node.
//!
//! A member doesn't introduce itself while it waits: another may have quorum already, and would stop its resources for one without.
//! That member's introduction ends the wait.

use alloc::collections::BTreeSet;
use core::time::Duration;

use crate::{Instant, NodeId};

/// A manager joins at its node's next visit of the token. After this time, the node counts as one without a manager.
const WAIT: Duration = Duration::from_secs(1);

/// Nodes that have joined the ring, and may yet join the group.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Newcomers {
    nodes: BTreeSet<NodeId>,
    /// The end of the wait, while the ring is quorate and the manager isn't.
    until: Option<Instant>,
    /// Changes aren't refused for lack of quorum before this time, by which the end of the wait is delivered.
    defers_until: Option<Instant>,
}

impl Newcomers {
    /// A ring was installed.
    pub(super) fn on_ring(&mut self, members: &[NodeId], joined: &[NodeId]) {
        self.nodes.extend(joined);
        self.nodes.retain(|node| members.contains(node));
    }

    /// The ring is quorate or not. Returns true if a manager without quorum may gain it at once.
    pub(super) fn on_quorum(&mut self, now: Instant, quorate: bool, group: &[NodeId]) -> bool {
        self.until = quorate.then(|| now + WAIT);
        let is_over = self.is_over(now, group);
        self.defers_until = self.until.map(|until| until + WAIT);
        is_over
    }

    /// Returns true while changes wait for the quorum.
    pub(super) fn defers_changes(&self) -> bool {
        self.defers_until.is_some()
    }

    /// Returns true once, when changes have waited long enough.
    pub(super) fn ends_deferral(&mut self, now: Instant) -> bool {
        self.defers_until.take_if(|until| *until <= now).is_some()
    }

    /// Returns true while the ring is quorate and the manager isn't yet.
    pub(super) fn are_awaited(&self) -> bool {
        self.until.is_some()
    }

    /// A member has introduced itself as quorate, so the group has the newest configuration.
    pub(super) fn on_quorate_member(&mut self) {
        self.nodes.clear();
    }

    /// Returns true once, when the wait ends: all newcomers are in the group, or their time is up.
    pub(super) fn is_over(&mut self, now: Instant, group: &[NodeId]) -> bool {
        self.nodes.retain(|node| !group.contains(node));
        let is_over = |until: &mut Instant| self.nodes.is_empty() || *until <= now;
        let is_over = self.until.take_if(is_over).is_some();
        if is_over {
            self.nodes.clear();
        }
        is_over
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.until.or(self.defers_until)
    }
}
