//! The cluster options for leases and fencing.

use core::time::Duration;

use ringwright_cib::options::LEASE;
use ringwright_cib::primitive::has_device;
use ringwright_cib::value::{Strictness, parse_bool, parse_duration};

use super::stored_cib::StoredCib;
use crate::resource::Action;

/// Parses a duration as the scheduler does.
pub(crate) fn duration(text: &str) -> Option<Duration> {
    parse_duration(text, Strictness::Lenient)
}

/// Returns true if leases are enabled.
pub(crate) fn has_leases(base: &StoredCib) -> bool {
    base.frequent().has_leases
}

/// Returns true if the action's resource is held on a lease, given that leases are enabled: it is an address, or its
/// meta-attribute `ringwright-lease` says that its agent maintains a lease.
pub(crate) fn is_leased(base: &StoredCib, action: &Action) -> bool {
    let configured = action.meta.get(LEASE).and_then(|text| parse_bool(text));
    let ip = action.parameters.get("ip");
    let is_source = || ip.is_some_and(|ip| base.dependents().is_source(ip));
    configured.unwrap_or_else(|| action.agent.is_address() && !is_source())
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
