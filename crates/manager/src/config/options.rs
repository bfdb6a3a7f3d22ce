//! The cluster options for leases and fencing.

use core::time::Duration;

use ringwright_cib::primitive::has_device;
use ringwright_cib::value::{Strictness, parse_duration};

use super::stored_cib::StoredCib;

/// Parses a duration as the scheduler does.
pub(crate) fn duration(text: &str) -> Option<Duration> {
    parse_duration(text, Strictness::Lenient)
}

/// Returns true if leases are enabled.
pub(crate) fn has_leases(base: &StoredCib) -> bool {
    base.frequent().has_leases
}

/// Returns the time after which watchdogs have fenced a lost node, if they do. They only can if a partition without quorum stops its services.
pub(crate) fn watchdog(base: &StoredCib) -> Option<Duration> {
    let timeout = base.frequent().watchdog_timeout;
    (!timeout.is_zero() && fences(base) && stops_without_quorum(base)).then_some(timeout)
}

pub(crate) fn stops_without_quorum(base: &StoredCib) -> bool {
    base.setting("no-quorum-policy")
        .text()
        .eq_ignore_ascii_case("stop")
}

/// Returns true if there is a fence device, or watchdogs fence.
pub(crate) fn has_fencer(base: &StoredCib) -> bool {
    has_device(base.document()) || watchdog(base).is_some()
}

/// Returns true if fencing is enabled.
pub(crate) fn fences(base: &StoredCib) -> bool {
    base.frequent().fences
}
