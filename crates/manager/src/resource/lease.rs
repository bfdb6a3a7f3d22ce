//! Leases on resources and the results of renewing them.

use alloc::collections::BTreeSet;
use alloc::string::String;
use core::fmt;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Instant;

/// The lease of a started resource, by a clock `T`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease<T = Instant> {
    /// Time of the last evidence of a live quorate ring. If the host's leases were revoked after this, it must not
    /// start the resource.
    pub since: T,
    /// Time until which the resource may be held without renewal.
    pub until: T,
    /// Another node of this cluster held the resource until just now. An address may then be taken first and checked for
    /// conflicts afterwards.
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

/// The time for which a host that runs services may feed its watchdog, by a clock `T`. It must outlast the node's process: the next one
/// goes on with it, and passes `promise` and `services` to [`Settings::with_watchdog_lease`](crate::Settings::with_watchdog_lease).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchdogLease<T = Instant> {
    /// The watchdog must not be fed after this time, nor opened or disarmed. It may be in the past.
    pub until: T,
    /// The time from the last evidence of quorum after which the other members take the host for reset.
    pub promise: Duration,
    /// The resources that may run on the host.
    pub services: BTreeSet<String>,
}

impl<T> WatchdogLease<T> {
    /// Converts the lease to another clock.
    pub fn map<U>(self, clock: impl FnOnce(T) -> U) -> WatchdogLease<U> {
        WatchdogLease {
            until: clock(self.until),
            promise: self.promise,
            services: self.services,
        }
    }
}

/// Result of renewing a resource's lease. In any case the resource is held no longer than the last `until` that was
/// [`Renewal::Renewed`], or the one it was started with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Renewal {
    /// The resource may be held until the requested end.
    Renewed,
    /// The requested end was in the past, or too close for the kernel's resolution of seconds. Nothing changed.
    TooLate,
    /// The resource is no longer held: its last lease expired, or it was removed. It isn't restored.
    Lost,
    /// As `Lost`, because another host made this one release everything it held.
    Revoked,
    /// The kernel refused. The last lease remains valid.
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
