//! The times at which an owner announces its address again. Pure.

use std::time::Duration;

use tokio::time::Instant;

/// Time for which announcements go on after an event.
const SERIES: Duration = Duration::from_secs(10);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// Time for which a node that is away may be a suspended machine, whose process might not come back to the ring with it.
const ABSENCE: Duration = Duration::from_mins(10);

/// A series of announcements, with pauses that double.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reclaim {
    pub(super) next: Instant,
    pause: Duration,
    until: Instant,
}

impl Reclaim {
    /// Another host may just have claimed the address.
    pub(super) fn at_once(now: Instant) -> Self {
        Self {
            next: now + FIRST_PAUSE,
            pause: FIRST_PAUSE,
            until: now + SERIES,
        }
    }

    /// The last holder is away, and may claim the address at any time.
    pub(super) fn during_absence(now: Instant) -> Self {
        Self {
            next: now + LONGEST_PAUSE,
            pause: LONGEST_PAUSE,
            until: now + ABSENCE,
        }
    }

    /// Lets this series last at least as long as another.
    pub(super) fn outlasting(self, other: Option<Self>) -> Self {
        let until = other.map_or(self.until, |other| other.until.max(self.until));
        Self { until, ..self }
    }

    /// Returns the rest of the series after an announcement.
    pub(super) fn rest(self, now: Instant) -> Option<Self> {
        let rest = Self {
            next: now + self.pause,
            pause: (self.pause * 2).min(LONGEST_PAUSE),
            ..self
        };
        (rest.next <= rest.until).then_some(rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(start: Instant, series: Reclaim) -> Vec<u128> {
        let all = std::iter::successors(Some(series), |series| series.rest(series.next));
        all.map(|series| (series.next - start).as_millis())
            .collect()
    }

    #[test]
    fn announcements_slow_down_and_end() {
        let now = Instant::now();
        let (short, long) = (Reclaim::at_once(now), Reclaim::during_absence(now));
        let expected = [100, 200, 400, 800, 1600, 3200, 5200, 7200, 9200];
        assert_eq!(times(now, short), expected);
        assert_eq!(times(now, long).len(), 300);
        let both = times(now, short.outlasting(Some(long)));
        assert_eq!((both[0], both.last()), (100, Some(&599_200)));
    }
}
