//! The length that the option `ringwright-lease` gives to leases.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use ringwright_cib::options::LEASE;

use super::timers::LEASE_MIN;
use crate::config::options::has_leases;
use crate::config::stored_cib::StoredCib;

/// Returns the longest lease for addresses; `None` if they are held until they are stopped. `default` and `min` are the members' `lease` and
/// `lease_min`.
pub(crate) fn lease(base: &StoredCib, default: Duration, min: Duration) -> Option<Duration> {
    let configured = configured_lease(base);
    let configured = configured.map(|lease| lease.max(LEASE_MIN.min(min)));
    has_leases(base).then(|| configured.unwrap_or(default))
}

/// Returns the length that the option sets; `None` if leases are off, or the members choose it.
pub(crate) fn configured_lease(base: &StoredCib) -> Option<Duration> {
    base.frequent().lease
}

/// Describes a configured lease that is too short: for the members' kernels, or for a patient ring that sits out `pause`. `lease` is in force.
pub(crate) fn short_lease(
    base: &StoredCib,
    lease: Option<Duration>,
    pause: Option<Duration>,
) -> Option<String> {
    let (configured, lease) = (configured_lease(base)?, lease?);
    let (text, seconds) = (base.option(LEASE)?, lease.as_secs_f32());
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
    use super::*;
    use crate::support::refusals::refusals;
    use crate::support::refusals::tests::{ADDRESS, base};
    use ringwright_cib::value::TIME_MAX;

    #[test]
    fn lease_is_a_duration_or_a_bool() {
        let with = |value: &str| base(&[("ringwright-lease", value)], ADDRESS);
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
            refusals(&base(&[("ringwright-lease", "soon")], "")),
            ["ringwright-lease=soon: it takes a time such as 5s, 10min at most, true, false"]
        );
    }
}
