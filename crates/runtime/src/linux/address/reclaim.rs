//! The schedule on which a holder repeats the announcement of its address, to win back clients that
//! may have learnt another host's MAC.
//!
//! `resource` and `held` start a schedule, and `defend` follows it. This module only computes
//! times.

use std::time::Duration;

use tokio::time::Instant;

/// Time for which announcements go on after an event.
const SERIES: Duration = Duration::from_secs(10);
/// The first pause between two announcements after an event.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The limit up to which the pause doubles.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// How long announcements go on while a former member is absent. Its machine may be suspended, and
/// may resume and answer for the address without its daemon rejoining the ring.
const ABSENCE: Duration = Duration::from_mins(10);

/// A series of announcements, with pauses that double.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reclaim {
    /// When the next announcement is due.
    pub(super) next: Instant,
    /// The time from the next announcement to the one after it.
    pause: Duration,
    until: Instant,
}

impl Reclaim {
    /// Returns a short series that begins almost at once, for when another host may just have
    /// claimed the address.
    pub(super) fn at_once(now: Instant) -> Self {
        Self {
            next: now + FIRST_PAUSE,
            pause: FIRST_PAUSE,
            until: now + SERIES,
        }
    }

    /// Returns a long, slow series, for when the last holder is absent and may claim the address at
    /// any time.
    pub(super) fn during_absence(now: Instant) -> Self {
        Self {
            next: now + LONGEST_PAUSE,
            pause: LONGEST_PAUSE,
            until: now + ABSENCE,
        }
    }

    /// Lets this series last at least as long as another.
    pub(super) fn extended_to_cover(self, other: Option<Self>) -> Self {
        let until = other.map_or(self.until, |other| other.until.max(self.until));
        Self { until, ..self }
    }

    /// Returns the rest of the series after an announcement.
    pub(super) fn remainder(self, now: Instant) -> Option<Self> {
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
        let all = std::iter::successors(Some(series), |series| series.remainder(series.next));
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
        let both = times(now, short.extended_to_cover(Some(long)));
        assert_eq!((both[0], both.last()), (100, Some(&599_200)));
    }
}
