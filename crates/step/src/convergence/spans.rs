//! Records the time intervals in which a condition held, such as "this node has quorum". The module
//! `views` uses them to add up how long a cluster was without agreement, ring or quorum.

use std::time::Duration;

/// The intervals in which a condition held.
#[derive(Clone, Debug, Default)]
pub(super) struct Spans {
    /// The start and the end of each interval that is over.
    closed: Vec<(Duration, Duration)>,
    /// The start of the current interval, if the condition holds.
    open: Option<Duration>,
}

impl Spans {
    /// Records whether the condition holds from this time on.
    pub(super) fn set(&mut self, holds: bool, at: Duration) {
        if holds {
            self.open.get_or_insert(at);
        } else if let Some(from) = self.open.take() {
            self.closed.push((from, at));
        }
    }

    /// Returns the time since which the condition holds; `None` if it doesn't.
    pub(super) fn since(&self) -> Option<Duration> {
        self.open
    }
}

/// Returns the time between `from` and `to` in which none of the conditions held.
pub(super) fn uncovered<'a>(
    all: impl IntoIterator<Item = &'a Spans>,
    from: Duration,
    to: Duration,
) -> Duration {
    let mut intervals = Vec::new();
    for spans in all {
        intervals.extend(&spans.closed);
        intervals.extend(spans.open.map(|start| (start, to)));
    }
    intervals.sort_unstable();
    let (mut covered_until, mut gaps) = (from, Duration::ZERO);
    // An interval can end before it starts, because the loss of a ring is dated back to the last
    // token.
    for (start, end) in intervals.into_iter().filter(|(start, end)| start < end) {
        gaps += start.min(to).saturating_sub(covered_until);
        covered_until = covered_until.max(end);
    }
    gaps + to.saturating_sub(covered_until)
}
