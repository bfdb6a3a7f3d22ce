//! Reads the cluster option `ringwright-lease`, which turns leases off or sets their length, and
//! warns if that length is too short.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use ringwright_scheduler::cib::options::LEASE;

use super::timers::LEASE_MIN;
use crate::config::options::has_leases;
use crate::config::stored_cib::StoredCib;

/// Returns the longest lease for addresses; `None` if leases are off. `default` applies if the
/// option sets no length, and `min` is the shortest length that all members can keep.
pub(crate) fn lease(config: &StoredCib, default: Duration, min: Duration) -> Option<Duration> {
    let configured = configured_lease(config);
    let configured = configured.map(|lease| lease.max(LEASE_MIN.min(min)));
    has_leases(config).then(|| configured.unwrap_or(default))
}

/// Returns the length that the option sets; `None` if leases are off, or the members choose it.
pub(crate) fn configured_lease(config: &StoredCib) -> Option<Duration> {
    config.frequent().lease
}

/// Returns a warning if the configured lease is too short: either for the members' kernels, or for
/// a patient ring, which waits `pause` for a silent node. `lease` is the length in force.
pub(crate) fn short_lease(
    config: &StoredCib,
    lease: Option<Duration>,
    pause: Option<Duration>,
) -> Option<String> {
    let (configured, lease) = (configured_lease(config)?, lease?);
    let (text, seconds) = (config.option(LEASE)?, lease.as_secs_f32());
    if configured < lease {
        return Some(format!(
            "{LEASE}={text}: leases last {seconds:.2} s, the safe minimum here"
        ));
    }
    let pause = pause.filter(|pause| lease < *pause)?.as_secs_f32();
    Some(format!(
        "{LEASE}={text}: the ring waits {pause:.1} s for a silent node, so addresses may disappear meanwhile. Without the option, leases last long enough"
    ))
}

#[cfg(test)]
mod tests {
    use ringwright_scheduler::cib::value::TIME_MAX;

    use super::*;
    use crate::support::refusals::refusals;
    use crate::support::refusals::tests::{ADDRESS, config};

    #[test]
    fn lease_is_a_duration_or_a_bool() {
        let with = |value: &str| config(&[("ringwright-lease", value)], ADDRESS);
        let in_force =
            |value: &str| lease(&with(value), Duration::from_secs(8), Duration::from_secs(4));
        let of = |value| in_force(value).map(|lease| lease.as_secs());
        assert_eq!(of("true"), Some(8));
        assert_eq!(of("false"), None);
        assert_eq!(of("12s"), Some(12));
        assert_eq!(of("1s"), Some(3));
        let warned =
            |value| short_lease(&with(value), in_force(value), Some(Duration::from_secs(7)));
        assert!(warned("5s").unwrap().contains("the ring waits 7.0 s"));
        assert_eq!(
            warned("1s").unwrap(),
            "ringwright-lease=1s: leases last 3.00 s, the safe minimum here"
        );
        assert_eq!(warned("12s"), None);
        // Calculations with the longest time don't overflow.
        assert_eq!(of("18446744073709551615s"), Some(TIME_MAX.as_secs()));
        assert!(crate::wait_of(TIME_MAX) > TIME_MAX);
        assert_eq!(
            refusals(&config(&[("ringwright-lease", "soon")], "")),
            ["ringwright-lease=soon: it takes a time such as 5s, 10min at most, true, false"]
        );
    }
}
