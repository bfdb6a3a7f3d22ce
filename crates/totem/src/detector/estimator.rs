//! The estimator of delays from which all adaptive timeouts are computed. The detector keeps one
//! for each host's ping times, and one each for token rotations, harmless silences and the lateness
//! of this process.

use core::time::Duration;

use crate::Instant;
use crate::tuning::{LONG_WINDOW_MAX, WINDOW_MAX, WINDOW_PER_DELAY};

/// The longest recent delay of one kind: the maximum of the samples in the present window of time
/// and in the window before it.
///
/// A mean or a variance would hide what matters here, which is the rare long delay. `MEMORY`
/// multiplies the length of the windows.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Estimator<const MEMORY: u32 = 1> {
    /// The longest sample of the previous window.
    previous: Duration,
    /// The longest sample of the present window.
    current: Duration,
    /// When the present window began.
    since: Instant,
}

impl<const MEMORY: u32> Estimator<MEMORY> {
    /// Returns the length of a window, which grows with the delay that has been seen.
    fn window(&self) -> Duration {
        let usual = (self.previous.max(self.current) * WINDOW_PER_DELAY).min(WINDOW_MAX);
        (usual * MEMORY).min(LONG_WINDOW_MAX)
    }

    /// Returns the longest sample that is still remembered, or zero.
    pub(super) fn get(&self, now: Instant) -> Duration {
        match (now.since(self.since), self.window()) {
            (age, window) if age < window => self.previous.max(self.current),
            (age, window) if age < window * 2 => self.current,
            _ => Duration::ZERO,
        }
    }

    /// Records a sample, and starts a new window first if the present window has ended.
    pub(super) fn record_sample(&mut self, now: Instant, sample: Duration) {
        if now >= self.since + self.window() {
            (self.previous, self.current, self.since) = (self.get(now), Duration::ZERO, now);
        }
        self.current = self.current.max(sample);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_is_remembered_for_one_or_two_windows_whatever_follows() {
        let (mut estimator, second) = (Estimator::<1>::default(), Duration::from_secs(1));
        let at = |seconds| Instant::ZERO + second * seconds;
        estimator.record_sample(at(100), second);
        estimator.record_sample(at(131), second / 2);
        assert_eq!(
            [131, 160, 161, 190, 191].map(|seconds| estimator.get(at(seconds)).as_millis()),
            [1000, 1000, 500, 500, 0]
        );
    }

    #[test]
    fn a_short_delay_is_soon_forgotten() {
        let (mut estimator, delay) = (Estimator::<1>::default(), Duration::from_millis(10));
        estimator.record_sample(Instant::ZERO, delay);
        assert_eq!(
            [255, 256].map(|times| estimator.get(Instant::ZERO + delay * times)),
            [delay, Duration::ZERO]
        );
    }
}
