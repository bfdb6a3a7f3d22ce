//! Converts the end of a lease to the lifetime in seconds that the kernel is given.
//!
//! The kernel stores a lifetime as whole seconds from the moment it processed the request, and
//! looks for expired addresses with a timer that it rounds (`net/ipv4/devinet.c: check_lifetime`,
//! `net/ipv6/addrconf.c: addrconf_verify_rtnl`). With
//!
//! * `b` the clock just before the request, `k` the moment the kernel processed it, `a` the clock
//!   just after: `b <= k <= a`,
//! * `v` the requested whole seconds,
//! * `s` = [`KERNEL_SLACK`] = 1 s, the most by which the timer may be late: it waits at least
//!   `ADDRCONF_TIMER_FUZZ_MAX` = 1 s after its last run, and rounds its next one by at most
//!   `ADDRCONF_TIMER_FUZZ` = 1/4 s,
//!
//! the address is gone at `k + v + s` at the latest. It must be gone by `until`, so
//!
//! ```text
//! v = floor(until - b - s), at least 1          else the lease is too short to grant
//! a + v + s <= until                            else the request took too long: ask again with what is left, or remove
//! ```
//!
//! The first line is sufficient if the kernel processed the request at once. The second line covers
//! a process that was stopped, or a kernel that was blocked, in between: see [`expires_in_time`].
//! `b`, `k` and `a` are read from one monotonic clock which, like the kernel's ticks, stops while
//! the machine is suspended. The calculation ignores the delay between the kernel's timer firing
//! and its worker running, which depends on load.

use std::time::Duration;

use tokio::time::Instant;

/// The most by which the kernel's timer may be late.
pub const KERNEL_SLACK: Duration = Duration::from_secs(1);

/// The shortest possible lease: one second of lifetime plus the kernel's slack.
pub const LEASE_MIN: Duration = Duration::from_secs(2);

/// An unlimited lifetime, in the kernel's seconds.
pub(crate) const FOREVER: u32 = u32::MAX;

/// Returns the lifetime to request at `before` so that the address is gone by `until`; `None` if
/// less than one second is left.
pub(crate) fn lifetime_seconds(before: Instant, until: Instant) -> Option<u32> {
    let left = until
        .checked_duration_since(before)?
        .checked_sub(KERNEL_SLACK)?;
    // Longer than any lease, and effectively forever.
    let left = u32::try_from(left.as_secs()).unwrap_or(FOREVER - 1);
    (left >= 1).then_some(left.min(FOREVER - 1))
}

/// Returns true if an address with a lifetime of `seconds` is gone by `until`, no matter when
/// before `after` the kernel processed the request.
pub(crate) fn expires_in_time(after: Instant, seconds: u32, until: Instant) -> bool {
    after + Duration::from_secs(seconds.into()) + KERNEL_SLACK <= until
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        thread_local!(static ORIGIN: Instant = Instant::now());
        ORIGIN.with(|origin| *origin) + Duration::from_millis(millis)
    }

    #[test]
    fn lifetimes_are_rounded_down() {
        assert_eq!(lifetime_seconds(at(0), at(5000)), Some(4));
        assert_eq!(lifetime_seconds(at(1), at(5000)), Some(3));
        assert_eq!(lifetime_seconds(at(0), at(5999)), Some(4));
        assert_eq!(lifetime_seconds(at(0), at(2000)), Some(1));
        assert_eq!(lifetime_seconds(at(0), at(1999)), None);
        assert_eq!(lifetime_seconds(at(3000), at(2000)), None);
        for left in 0..20_000 {
            let (before, until) = (at(7), at(7 + left));
            if let Some(seconds) = lifetime_seconds(before, until) {
                assert!(expires_in_time(before, seconds, until), "{left} ms");
                assert!(!expires_in_time(before, seconds + 1, until), "{left} ms");
            } else {
                assert!(left < 2000);
            }
        }
        assert_eq!(lifetime_seconds(at(0), at(0) + LEASE_MIN), Some(1));
    }

    #[test]
    fn slow_requests_are_detected() {
        let granted = lifetime_seconds(at(0), at(5400)).unwrap();
        assert!(expires_in_time(at(400), granted, at(5400)));
        assert!(!expires_in_time(at(401), granted, at(5400)));
    }

    #[test]
    fn a_huge_lease_is_still_finite() {
        let far = at(0) + Duration::from_secs(1 << 40);
        assert_eq!(lifetime_seconds(at(0), far), Some(FOREVER - 1));
    }
}
