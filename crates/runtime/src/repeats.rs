//! Rate limiting for log lines. After the first few lines of one kind, further lines are counted
//! and later reported in one summary. The module `log` uses it.

use std::time::Duration;

use ringwright_map::VecMap;
use tokio::time::Instant;

/// The interval after which repeated lines are first summarized. It doubles with each summary.
const INTERVAL_MIN: Duration = Duration::from_secs(10);
/// The interval stops doubling here.
const INTERVAL_MAX: Duration = Duration::from_mins(10);

/// The logged and suppressed lines of one kind.
#[derive(Debug)]
struct Kind<L> {
    /// When the current interval began.
    since: Instant,
    /// The length of the current interval, after which a summary is due.
    interval: Duration,
    /// How many lines of this kind were logged in full.
    written: u32,
    /// Number of suppressed lines, and the last of them.
    suppressed: Option<(u64, L)>,
}

/// Kinds of lines logged recently. `L` is a line.
#[derive(Debug)]
pub(crate) struct Repeats<L>(VecMap<String, Kind<L>>);

impl<L> Default for Repeats<L> {
    fn default() -> Self {
        Self(VecMap::new())
    }
}

/// Summary of suppressed lines.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Summary<L> {
    pub(crate) count: u64,
    /// The time in which they occurred.
    pub(crate) period: Duration,
    pub(crate) last: L,
}

impl<L> Repeats<L> {
    /// Returns the line if it is among the first `full_lines` of its kind, and should be logged.
    /// Otherwise counts it and returns `None`.
    pub(crate) fn admit(
        &mut self,
        now: Instant,
        kind: String,
        full_lines: u32,
        line: L,
    ) -> Option<L> {
        let kind = self.0.entry(kind).or_insert(Kind {
            since: now,
            interval: INTERVAL_MIN,
            written: 0,
            suppressed: None,
        });
        if kind.written < full_lines {
            kind.written += 1;
            return Some(line);
        }
        let count = kind.suppressed.as_ref().map_or(0, |(count, _)| *count);
        kind.suppressed = Some((count + 1, line));
        None
    }

    /// Returns the summaries that are due. A kind with no new lines in its interval starts over.
    pub(crate) fn take_due(&mut self, now: Instant) -> Vec<Summary<L>> {
        let mut summaries = Vec::new();
        self.0.retain(|_, kind| {
            let period = now.saturating_duration_since(kind.since);
            if period < kind.interval {
                return true;
            }
            let Some((count, last)) = kind.suppressed.take() else {
                return false;
            };
            summaries.push(Summary {
                count,
                period,
                last,
            });
            kind.since = now;
            kind.interval = (kind.interval * 2).min(INTERVAL_MAX);
            true
        });
        summaries
    }

    /// Returns the summaries of all suppressed lines, whether or not they are due. Call this when
    /// the node ends.
    pub(crate) fn remaining_summaries(&mut self, now: Instant) -> Vec<Summary<L>> {
        let kinds = std::mem::take(&mut self.0).into_iter();
        let rest = kinds.filter_map(|(_, kind)| {
            let period = now.saturating_duration_since(kind.since);
            kind.suppressed.map(|(count, last)| Summary {
                count,
                period,
                last,
            })
        });
        rest.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Logs a thousand events per second for an hour, and checks in which seconds lines are
    /// written.
    #[test]
    fn repeated_lines_are_summarized() {
        let start = Instant::now();
        let mut repeats = Repeats::default();
        let (mut written, mut counted) = (Vec::new(), 0);
        for second in 0..3600_u64 {
            let now = start + Duration::from_secs(second);
            for summary in repeats.take_due(now) {
                written.push(second);
                counted += summary.count;
            }
            for _ in 0..1000 {
                if repeats.admit(now, "dropped".into(), 1, ()).is_some() {
                    written.push(second);
                    counted += 1;
                }
            }
        }
        assert_eq!(
            written,
            [0, 10, 30, 70, 150, 310, 630, 1230, 1830, 2430, 3030]
        );
        counted += repeats
            .remaining_summaries(start)
            .iter()
            .map(|summary| summary.count)
            .sum::<u64>();
        assert_eq!(counted, 3_600_000, "every line is counted");
    }

    #[test]
    fn kinds_are_independent_and_start_over_after_a_pause() {
        let start = Instant::now();
        let mut repeats = Repeats::default();
        for _ in 0..2 {
            assert_eq!(repeats.admit(start, "a".into(), 2, 1), Some(1));
        }
        assert_eq!(repeats.admit(start, "b".into(), 2, 2), Some(2));
        assert_eq!(repeats.admit(start, "a".into(), 2, 3), None);
        let later = start + INTERVAL_MIN;
        let summary = Summary {
            count: 1,
            period: INTERVAL_MIN,
            last: 3,
        };
        assert_eq!(repeats.take_due(later), [summary]);
        assert_eq!(repeats.admit(later, "b".into(), 2, 4), Some(4));
        assert!(repeats.take_due(later + INTERVAL_MIN * 2).is_empty());
        assert_eq!(repeats.admit(later, "a".into(), 2, 5), Some(5));
    }
}
