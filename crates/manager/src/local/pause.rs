//! Exponential backoff for resources that keep failing. The job queue delays each restart of such a
//! resource.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::time::Duration;

use crate::Instant;

/// A failure counts as consecutive if it happens within this time after the previous failure and
/// its pause.
const CONSECUTIVE_WINDOW: Duration = Duration::from_secs(10);
/// The pause before the restart after a second consecutive failure. It doubles with each further
/// failure. There is no pause after the first failure.
const PAUSE_MIN: Duration = Duration::from_millis(250);
/// The longest pause before a restart.
pub(crate) const PAUSE_MAX: Duration = Duration::from_mins(1);

/// Returns the pause after this many consecutive failures. It is `first` after one failure, doubles
/// with each further failure, and is at most `most`.
pub(crate) fn backoff(first: Duration, most: Duration, failures: u32) -> Duration {
    let doublings = failures.saturating_sub(1).min(16);
    (first * (1 << doublings)).min(most)
}

/// Consecutive failures of each resource that failed recently.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct FailureStreaks(BTreeMap<String, FailureStreak>);

/// The consecutive failures of one resource.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct FailureStreak {
    /// The number of consecutive failures.
    count: u32,
    last: Instant,
}

impl FailureStreak {
    /// Returns the pause before the next start.
    fn pause(&self) -> Duration {
        match self.count {
            0 | 1 => Duration::ZERO,
            count => backoff(PAUSE_MIN, PAUSE_MAX, count - 1),
        }
    }
}

impl FailureStreaks {
    /// Counts a failure. Returns the number of consecutive failures, and the pause before a
    /// restart.
    pub(crate) fn count_failure(&mut self, now: Instant, resource: &str) -> (u32, Duration) {
        let streak = self.0.entry(resource.into()).or_insert(FailureStreak {
            count: 0,
            last: now,
        });
        let is_consecutive = now.since(streak.last) <= streak.pause() + CONSECUTIVE_WINDOW;
        streak.count = if is_consecutive { streak.count + 1 } else { 1 };
        streak.last = now;
        (streak.count, streak.pause())
    }

    /// Returns when the resource may be started; `None` if it hasn't failed recently.
    pub(crate) fn pauses_until(&self, resource: &str) -> Option<Instant> {
        let streak = self.0.get(resource)?;
        Some(streak.last + streak.pause())
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn pause_grows_with_consecutive_failures() {
        let mut streaks = FailureStreaks::default();
        let mut now = Instant::from_nanos(1);
        let pauses: Vec<_> = (0..12)
            .map(|_| {
                let (_, pause) = streaks.count_failure(now, "ClusterIP");
                assert_eq!(streaks.pauses_until("ClusterIP"), Some(now + pause));
                now = now + pause;
                pause.as_millis()
            })
            .collect();
        let expected = [
            0, 250, 500, 1000, 2000, 4000, 8000, 16000, 32000, 60000, 60000, 60000,
        ];
        assert_eq!(pauses, expected);
        // After it has run for a while, earlier failures are forgotten.
        let later = now + PAUSE_MAX * 2;
        assert_eq!(
            streaks.count_failure(later, "ClusterIP"),
            (1, Duration::ZERO)
        );
    }

    #[test]
    fn backoff_doubles_up_to_its_limit() {
        let (first, most) = (Duration::from_secs(2), Duration::from_mins(1));
        let pauses = [0, 1, 2, 5, 6, u32::MAX].map(|n| backoff(first, most, n).as_secs());
        assert_eq!(pauses, [2, 2, 4, 32, 60, 60]);
    }
}
