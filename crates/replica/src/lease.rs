//! Read leases: a member that has one answers reads from its own copy.
//!
//! A member requests a lease with a read barrier. Until the lease expires, the sequencer commits no
//! later entry that the holder hasn't stored. So the holder's copy has everything that any client
//! was answered, once it has applied all that it has reported as stored (Moraru, Andersen and
//! Kaminsky, "Paxos Quorum Leases", 2014). A new sequencer lets the length of a lease pass before
//! its first commit.
//!
//! Each grant only covers the entries that come after it. So a holder delays an entry by one lease
//! at most, however often it renews.

use alloc::collections::VecDeque;
use core::time::Duration;

use crate::format::stored::DiskId;

/// The most grants that the sequencer keeps. A read without a lease still has its answer after a
/// round trip.
const GRANTS_MAX: usize = 256;

/// This member's lease.
#[derive(Clone, Copy, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Lease {
    /// When the lease expires.
    pub(crate) until: Duration,
    /// The lease only covers later entries. Entries up to this index may be committed without this
    /// member.
    pub(crate) after: u64,
}

impl Lease {
    /// Returns the lease that was requested at this time. Clock rates may differ by a tenth.
    pub(crate) fn new(requested: Duration, length: Duration, after: u64) -> Self {
        let until = requested + length * 9 / 10;
        Self { until, after }
    }
}

/// The leases that the sequencer has granted, each with its holder's node and disk, in the order in
/// which they expire.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Grants(VecDeque<((u32, DiskId), Lease)>);

impl Grants {
    /// Grants a lease. Returns false if there are too many.
    pub(crate) fn grant(&mut self, holder: (u32, DiskId), lease: Lease) -> bool {
        self.0
            .retain(|it| (it.0, it.1.after) != (holder, lease.after));
        let is_below_limit = self.0.len() < GRANTS_MAX;
        if is_below_limit {
            self.0.push_back((holder, lease));
        }
        is_below_limit
    }

    /// Returns up to which index the leases let entries be committed. `stored` says what a node's
    /// disk has stored.
    pub(crate) fn commit_limit(
        &mut self,
        now: Duration,
        stored: impl Fn(u32, DiskId) -> u64,
    ) -> u64 {
        while self.0.pop_front_if(|it| it.1.until <= now).is_some() {}
        let limits = self.0.iter();
        let limits = limits.map(|((node, disk), lease)| lease.after.max(stored(*node, *disk)));
        limits.min().unwrap_or(u64::MAX)
    }

    /// Returns when the next lease expires.
    pub(crate) fn next_expiry(&self) -> Option<Duration> {
        self.0.front().map(|it| it.1.until)
    }
}
