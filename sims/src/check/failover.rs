//! A fault of another node, however long it lasts, delays a failover by at most half, beyond the time that the ring takes to re-form.
//!
//! Source: docs/internals/invariants.md, "Bounded failover".

use std::ops::Range;
use std::time::Duration;

use ringwright_node::{Event, Instant, NodeId, ring};

use super::healthy::outages;
use super::{Violation, ensure};
use crate::history::{History, RecordKind};

/// The longest time for which a fast ring may be changing while it excludes a host: corosync's time with five nodes.
const RING_CHANGE_MAX: Duration = Duration::from_secs(11);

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

/// Returns the part of `time` in which a node has no operational ring, or a ring with the `lost` node.
fn without_ring(history: &History, node: NodeId, lost: NodeId, time: &Range<Instant>) -> Duration {
    let (mut total, mut since) = (Duration::ZERO, Some(time.start));
    let records = history.records.iter();
    for record in records.filter(|it| it.life.node == node && time.contains(&it.at)) {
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
    /// Its holder, which is lost at the start of `time`.
    pub lost: NodeId,
    /// A node without faults.
    pub healthy: NodeId,
    /// From the loss until the resource has moved, or the run has ended.
    pub time: Range<Instant>,
    /// The [`duration`] of the same failover without the faulty node.
    pub calm: Duration,
}

impl Failover<'_> {
    /// Checks the failover. Returns true if it took at most half as long again, and false if only a slow change of the ring made it
    /// take longer.
    pub fn check(&self, history: &History) -> Result<bool, Violation> {
        let Self { resource, calm, .. } = *self;
        let took = duration(history, resource, &self.time);
        let changing = without_ring(history, self.healthy, self.lost, &self.time);
        // A ring that never forms is no excuse.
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
    use super::super::forge::Forge;
    use super::*;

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
        let verdict = |f: &Forge, calm| {
            let failover = Failover {
                resource: "address",
                lost: NodeId(1),
                healthy: NodeId(2),
                time: lost..f.history.records.last().unwrap().at + Duration::from_nanos(1),
                calm: Duration::from_nanos(calm),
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
