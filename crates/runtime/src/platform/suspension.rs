//! Measures how long the machine has been suspended.
//!
//! On Linux and macOS, the clock of `std` and tokio stands still while the machine sleeps. The
//! other nodes' clocks don't, so a lease must count that time too.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use super::continuous_time;

/// Returns how long the machine has been suspended since the first call. The result never falls.
#[expect(
    clippy::disallowed_methods,
    reason = "a test may have paused tokio's clock"
)]
pub(crate) fn time_suspended() -> Duration {
    static ORIGINS: LazyLock<(Instant, Duration)> =
        LazyLock::new(|| (Instant::now(), continuous_time()));
    static LONGEST_NANOS: AtomicU64 = AtomicU64::new(0);

    // The origins were read in the opposite order. So a delay between two readings only lowers the
    // difference, and is never taken for a suspension.
    let (awake_origin, continuous_origin) = *ORIGINS;
    let passed = continuous_time().saturating_sub(continuous_origin);
    let difference = passed.saturating_sub(awake_origin.elapsed());
    let nanos = u64::try_from(difference.as_nanos()).unwrap_or(u64::MAX);
    // Many threads call this function, so it only writes if the value has risen.
    if nanos > LONGEST_NANOS.load(Ordering::Relaxed) {
        LONGEST_NANOS.fetch_max(nanos, Ordering::Relaxed);
    }
    Duration::from_nanos(LONGEST_NANOS.load(Ordering::Relaxed))
}
