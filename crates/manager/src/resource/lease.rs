//! The leases that the manager gives to the executor, for resources and for the watchdog, and the
//! results of renewing them.

use alloc::collections::BTreeSet;
use alloc::string::String;
use core::fmt;
use core::time::Duration;

use crate::Instant;

/// The lease that a resource is started with. `T` is the type of the clock's instants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Lease<T = Instant> {
    /// The time of the last evidence of quorum. If the host's leases were revoked after this time,
    /// the executor must not start the resource.
    pub since: T,
    /// Time until which the resource may be held without renewal.
    pub until: T,
    /// True if another node of this cluster held the resource until just now. The executor may then
    /// add an address first, and check for conflicts afterwards.
    pub inherited: bool,
}

impl<T> Lease<T> {
    /// Converts the lease to another clock.
    pub fn map<U>(self, clock: impl Fn(T) -> U) -> Lease<U> {
        Lease {
            since: clock(self.since),
            until: clock(self.until),
            inherited: self.inherited,
        }
    }
}

/// How long a host that runs services may feed its watchdog. `T` is the type of the clock's
/// instants.
///
/// The executor has to keep this lease beyond the end of the node's process. The next process
/// continues with it, and passes it to
/// [`Settings::with_watchdog_lease`](crate::Settings::with_watchdog_lease).
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct WatchdogLease<T = Instant> {
    /// After this time, the watchdog must not be fed, opened or disarmed. The time may be in the
    /// past.
    pub until: T,
    /// This long after the host's last evidence of quorum, the other members assume that it has
    /// been reset.
    pub reset_delay: Duration,
    /// The resources that may run on the host.
    pub services: BTreeSet<String>,
}

impl<T> WatchdogLease<T> {
    /// Converts the lease to another clock.
    pub fn map<U>(self, clock: impl FnOnce(T) -> U) -> WatchdogLease<U> {
        WatchdogLease {
            until: clock(self.until),
            reset_delay: self.reset_delay,
            services: self.services,
        }
    }
}

/// The result of renewing a resource's lease. Whatever the result, the resource is held no longer
/// than the last end that was confirmed with [`Renewal::Renewed`], or the end that it was started
/// with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Renewal {
    /// The resource may be held until the requested end.
    Renewed,
    /// The requested end was in the past, or too close for the kernel's resolution of seconds.
    /// Nothing changed.
    TooLate,
    /// The resource is no longer held: its last lease expired, or it was removed. It isn't
    /// restored.
    Lost,
    /// The resource is no longer held, because another host has revoked this host's leases.
    Revoked,
    /// The kernel refused the renewal. The lease remains valid until its previous end.
    Failed,
}

impl fmt::Display for Renewal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Renewed => "renewed",
            Self::TooLate => "too late",
            Self::Lost => "lost",
            Self::Revoked => "revoked",
            Self::Failed => "failed",
        })
    }
}
