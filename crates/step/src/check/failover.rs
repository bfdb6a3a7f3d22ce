//! Checks that a lasting fault of an uninvolved node slows a failover down by at most 50 %, not
//! counting the time that the ring takes to re-form.
//!
//! The tests run the same failover with and without the faulty node, and compare the two. Source:
//! docs/internals/invariants.md, "Bounded failover".

use std::ops::Range;
use std::time::Duration;

use ringwright_totem::{Event, Instant, NodeId, ring};

use super::healthy::outages;
use super::{Violation, ensure};
use crate::history::{History, RecordKind};

/// The longest time that a ring with fast failure detection may take to exclude a host. It is what
/// corosync takes with five nodes.
const RING_CHANGE_MAX: Duration = Duration::from_secs(11);

/// Returns the time from a holder's loss, at the start of `time`, until another machine holds the
/// resource. If none does, the result is the length of `time`.
#[must_use]
pub fn duration(history: &History, resource: &str, time: &Range<Instant>) -> Duration {
    let all = outages(history, time.end).into_iter();
    let mut since_the_loss = all.filter(|(id, down)| *id == resource && down.end >= time.start);
    let first = since_the_loss.next();
    first
        .map_or(time.end, |(_, down)| down.end)
        .since(time.start)
}

/// Returns how long, within `time`, `node` had no operational ring or had a ring that still
/// included the `lost` node.
fn without_ring(history: &History, node: NodeId, lost: NodeId, time: &Range<Instant>) -> Duration {
    let (mut total, mut since) = (Duration::ZERO, Some(time.start));
    let records = history.records.iter();
    for record in records.filter(|it| it.incarnation.node == node && time.contains(&it.at)) {
        match &record.kind {
            RecordKind::Event(Event::Ring(ring::Event::Gather(_))) => {
                since = since.or(Some(record.at));
            }
            RecordKind::Event(Event::Regular(ring)) if !ring.members.contains(&lost) => {
                total += since
                    .take()
                    .map_or(Duration::ZERO, |since| record.at.since(since));
            }
            _ => {}
        }
    }
    total + since.map_or(Duration::ZERO, |since| time.end.since(since))
}

/// A failover while a fault of another node lasts.
#[derive(Clone, Debug)]
pub struct Failover<'a> {
    /// The resource that moves.
    pub resource: &'a str,
    /// The node that held the resource, and that fails at the start of `time`.
    pub lost: NodeId,
    /// A node without faults, from whose point of view the ring is observed.
    pub healthy: NodeId,
    /// The interval from the holder's failure until the resource has moved, or the run has ended.
    pub time: Range<Instant>,
    /// The [`duration`] of the same failover without the faulty node.
    pub baseline: Duration,
}

impl Failover<'_> {
    /// Checks the failover. Returns true if it took at most 1.5 times the baseline, and false if it
    /// took longer but only because the ring was slow to re-form. Any other delay is a violation.
    pub fn check(&self, history: &History) -> Result<bool, Violation> {
        let Self {
            resource,
            baseline: calm,
            ..
        } = *self;
        let took = duration(history, resource, &self.time);
        let changing = without_ring(history, self.healthy, self.lost, &self.time);
        // The time without a ring is excused only up to a limit, or a ring that never forms would
        // pass.
        let allowed = changing.clamp(calm, calm.max(RING_CHANGE_MAX)) + calm / 2;
        ensure(
            took <= allowed,
            "bounded_failover",
            self.time.start + took,
            || {
                format!(
                    "{resource} moves after {took:?}, of which {changing:?} without a ring; after {calm:?} without the faulty node"
                )
            },
        )?;
        Ok(took <= calm * 3 / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn a_late_or_missing_failover_is_found() {
        let holds = || RecordKind::Holds {
            resource: "address".into(),
            until: None,
        };
        let mut f = HistoryBuilder::ring_of(3);
        f.record(1, holds());
        f.record(1, RecordKind::Loses("address".into()));
        let lost = f.history.records.last().unwrap().at;
        let verdict = |f: &HistoryBuilder, calm| {
            let failover = Failover {
                resource: "address",
                lost: NodeId(1),
                healthy: NodeId(2),
                time: lost..f.history.records.last().unwrap().at + Duration::from_nanos(1),
                baseline: Duration::from_nanos(calm),
            };
            failover.check(&f.history).ok()
        };
        for _ in 0..100 {
            f.record(2, RecordKind::Loses("other".into()));
        }
        f.move_to(&[2, 3], 9, &[2, 3]);
        assert_eq!(verdict(&f, 30), Some(false));
        for _ in 0..100 {
            f.record(2, RecordKind::Loses("other".into()));
        }
        assert_eq!(verdict(&f, 30), None);
        f.record(2, holds());
        assert_eq!([30, 200].map(|calm| verdict(&f, calm)), [None, Some(true)]);
    }
}
