//! Leases: which members may read their own copy without asking the others, and until when.
//!
//! A member requests a lease with a read barrier, which all members deliver at the same point of the order. Until the lease expires, no
//! member commits a command that the holder hasn't stored, and no term begins unless the holder has given it up. So its copy has everything that any
//! client was answered, unless some of its stored entries aren't committed yet (Moraru, Andersen and Kaminsky, "Paxos Quorum Leases",
//! 2014). A member that didn't know of the lease yet has only committed entries before the barrier, and the lease begins after those.

use core::time::Duration;

use ringwright_map::VecMap;

use crate::voter::DiskId;

/// The leases that a member has granted, and its own.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Leases {
    length: Duration,
    /// When each granted lease expires, by node and disk: a machine that has taken over a node's id can't give up that node's lease.
    granted: VecMap<(u32, DiskId), Duration>,
    /// When this member's lease expires.
    own: Duration,
}

impl Leases {
    /// A restarted member has lost its record of granted leases, so every other member may hold one.
    pub(crate) fn new(
        length: Duration,
        now: Duration,
        others: impl Iterator<Item = (u32, DiskId)>,
    ) -> Self {
        Self {
            length,
            granted: others.map(|holder| (holder, now + length)).collect(),
            own: Duration::ZERO,
        }
    }

    pub(crate) fn grant(&mut self, now: Duration, node: u32, disk: DiskId) {
        self.granted.insert((node, disk), now + self.length);
    }

    /// A majority has granted the lease requested at that time. Clock rates may differ by a tenth.
    pub(crate) fn begin(&mut self, requested: Duration) {
        self.own = requested + self.length * 9 / 10;
    }

    pub(crate) fn end(&mut self) {
        self.own = Duration::ZERO;
    }

    pub(crate) fn holds(&self, now: Duration) -> bool {
        now < self.own
    }

    /// Returns true if half of this member's lease has elapsed.
    pub(crate) fn needs_renewal(&self, now: Duration) -> bool {
        now + self.length / 2 > self.own
    }

    /// Returns the other nodes that hold a lease.
    pub(crate) fn holders(&mut self, now: Duration) -> impl Iterator<Item = (u32, DiskId)> {
        self.granted.retain(|_, end| *end > now);
        self.granted.keys().copied()
    }

    /// A node has ended its lease.
    pub(crate) fn revoke(&mut self, node: u32, disk: DiskId) {
        self.granted.remove(&(node, disk));
    }

    /// Returns when the next lease expires.
    pub(crate) fn next_expiry(&self) -> Option<Duration> {
        self.granted.values().min().copied()
    }
}
