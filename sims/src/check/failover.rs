//! A fault of another node, however long it lasts, delays a failover by at most half.
//!
//! Source: docs/internals/invariants.md, "Bounded failover".

use std::ops::Range;
use std::time::Duration;

use ringwright_node::Instant;

use super::healthy::outages;
use super::{Violation, ensure};
use crate::history::History;

/// Returns the time from a holder's loss, at the start of `time`, until another machine holds the resource. If none does, the result is
/// the length of `time`.
#[must_use]
pub fn duration(history: &History, resource: &str, time: &Range<Instant>) -> Duration {
    let all = outages(history, time.end).into_iter();
    let mut since_the_loss = all.filter(|(id, down)| *id == resource && down.end >= time.start);
    let first = since_the_loss.next();
    first
        .map_or(time.end, |(_, down)| down.end)
        .since(time.start)
}

/// Checks a failover that begins at the start of `time`, while a fault of another node lasts. `calm` is the [`duration`] of the same
/// failover without that node.
pub fn check(
    history: &History,
    resource: &str,
    time: &Range<Instant>,
    calm: Duration,
) -> Result<(), Violation> {
    let took = duration(history, resource, time);
    ensure(
        took <= calm * 3 / 2,
        "bounded_failover",
        time.start + took,
        || format!("{resource} moves after {took:?}, and after {calm:?} without the faulty node"),
    )
}

#[cfg(test)]
mod tests {
    use super::super::forge::Forge;
    use super::*;
    use crate::history::RecordKind;

    #[test]
    fn a_late_or_missing_failover_is_found() {
        let holds = || RecordKind::Holds {
            resource: "address".into(),
            until: None,
        };
        let mut f = Forge::ring_of(3);
        f.record(1, holds());
        f.record(1, RecordKind::Loses("address".into()));
        let lost = f.history.records.last().unwrap().at;
        let time = lost..lost + Duration::from_nanos(100);
        let is_fine = |f: &Forge, calm| {
            check(&f.history, "address", &time, Duration::from_nanos(calm)).is_ok()
        };
        assert!(!is_fine(&f, 50));
        f.record(2, RecordKind::Loses("other".into()));
        f.record(2, RecordKind::Loses("other".into()));
        f.record(2, holds());
        assert_eq!([1, 2].map(|calm| is_fine(&f, calm)), [false, true]);
    }
}
