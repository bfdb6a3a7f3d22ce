//! Reads the cluster options that concern leases and fencing from a [`StoredCib`].

use core::time::Duration;

use ringwright_scheduler::cib::primitive::has_device;
use ringwright_scheduler::cib::value::{Strictness, parse_duration};

use super::stored_cib::StoredCib;

/// Parses a duration as the scheduler does.
pub(crate) fn duration(text: &str) -> Option<Duration> {
    parse_duration(text, Strictness::Lenient)
}

/// Returns true if leases are enabled.
pub(crate) fn has_leases(config: &StoredCib) -> bool {
    config.frequent().has_leases
}

/// Returns `stonith-watchdog-timeout`, the time after which a lost node has been reset by its
/// watchdog, or `None` if watchdogs don't fence. They can only fence if a partition without quorum
/// stops its services.
pub(crate) fn watchdog_timeout(config: &StoredCib) -> Option<Duration> {
    let timeout = config.frequent().watchdog_timeout;
    (!timeout.is_zero() && is_fencing_enabled(config) && stops_without_quorum(config))
        .then_some(timeout)
}

/// Returns true if `no-quorum-policy` is `stop`.
pub(crate) fn stops_without_quorum(config: &StoredCib) -> bool {
    config
        .setting("no-quorum-policy")
        .text()
        .eq_ignore_ascii_case("stop")
}

/// Returns true if there is any means of fencing: a fence device, or watchdogs.
pub(crate) fn can_fence(config: &StoredCib) -> bool {
    has_device(config.document()) || watchdog_timeout(config).is_some()
}

/// Returns true if fencing is enabled.
pub(crate) fn is_fencing_enabled(config: &StoredCib) -> bool {
    config.frequent().is_fencing_enabled
}
