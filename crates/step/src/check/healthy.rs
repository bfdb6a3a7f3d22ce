//! Checks that a healthy, connected majority keeps working while other nodes have faults. None of
//! its nodes may be excluded, its messages must be delivered in time, and its resources must stay
//! where they are.
//!
//! Swarm schedules choose the healthy nodes, and run this check. Source:
//! docs/internals/invariants.md.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::{Event, Instant, NodeId};

use super::{Violation, ensure};
use crate::history::{History, MessageId, Record, RecordKind};

/// The nodes that a schedule's faults spare, and the service that they must keep up.
#[derive(Clone, Debug)]
pub struct Healthy {
    /// The healthy nodes. They are a majority of the cluster.
    pub nodes: Vec<NodeId>,
    /// The times, from the beginning of the check, at which a fault of another node begins or ends.
    pub changes: BTreeSet<Duration>,
    /// The time within which a message from a healthy node must reach all healthy nodes. A resource
    /// may be down for twice as long, because its lease has to expire first. The clock restarts at
    /// each of the `changes`, because no messages pass while a ring is changing.
    pub limit: Duration,
    /// True if no resource may stop at all, because no fault harms the node that holds them.
    pub keeps_resources: bool,
}

impl Healthy {
    /// Checks the part of a history in which faults go on. At its beginning, all nodes are in one
    /// ring and the resources run.
    pub fn check(&self, history: &History, time: &Range<Instant>) -> Result<(), Violation> {
        self.none_excluded(history, time)?;
        self.messages_in_time(history, time)?;
        let mut outages = outages(history, time.end).into_iter();
        outages.try_for_each(|(resource, down)| {
            let length = down.end.since(down.start);
            let (property, due) = if self.keeps_resources {
                ("resource_stays", down.start)
            } else {
                (
                    "resource_returns",
                    self.deadline(time.start, down.start, self.limit * 2),
                )
            };
            let is_fine = down.start < time.start || down.end <= due;
            ensure(is_fine, property, down.start, || {
                format!("{resource} is down for {length:?}")
            })
        })
    }

    /// Returns the first time after `from` at which the faults have stayed the same for `limit`.
    fn deadline(&self, start: Instant, from: Instant, limit: Duration) -> Instant {
        let later = self
            .changes
            .range(from.since(start)..)
            .map(|at| start + *at);
        later.fold(
            from + limit,
            |due, at| if at < due { at + limit } else { due },
        )
    }

    /// Returns the records of the healthy nodes within `time`.
    fn records<'a>(
        &'a self,
        history: &'a History,
        time: &'a Range<Instant>,
    ) -> impl Iterator<Item = &'a Record> {
        let records = history.records.iter();
        records.filter(|it| time.contains(&it.at) && self.nodes.contains(&it.incarnation.node))
    }

    /// Checks that every ring that a healthy node installs includes all healthy nodes.
    fn none_excluded(&self, history: &History, time: &Range<Instant>) -> Result<(), Violation> {
        self.records(history, time).try_for_each(|record| {
            let RecordKind::Event(Event::Regular(ring)) = &record.kind else {
                return Ok(());
            };
            let lost = self.nodes.iter().find(|it| !ring.members.contains(it));
            ensure(lost.is_none(), "healthy_stay", record.at, || {
                let (incarnation, members) = (record.incarnation, &ring.members);
                format!(
                    "{incarnation} goes on with {members:?}, though {:?} are healthy",
                    self.nodes
                )
            })
        })
    }

    /// Checks that every message from a healthy node reaches all healthy nodes by its deadline.
    fn messages_in_time(&self, history: &History, time: &Range<Instant>) -> Result<(), Violation> {
        // For each message, when it was sent and is due, and the number of healthy nodes that have
        // delivered it by then.
        let mut messages: BTreeMap<MessageId, (Instant, Instant, usize)> = BTreeMap::new();
        for record in self.records(history, time) {
            match record.kind {
                RecordKind::Sent(message) => {
                    let due = self.deadline(time.start, record.at, self.limit);
                    messages.insert(message, (record.at, due, 0));
                }
                RecordKind::Delivered {
                    message: Some(message),
                    ..
                } => {
                    if let Some((_, due, count)) = messages.get_mut(&message) {
                        *count += usize::from(record.at <= *due);
                    }
                }
                _ => {}
            }
        }
        messages.into_iter().try_for_each(|(message, (sent, due, count))| {
            ensure(count == self.nodes.len() || due >= time.end, "majority_serves", due, || {
                let (number, nodes) = (message.0, &self.nodes);
                format!("message {number} of {sent} has reached {count} of the healthy {nodes:?}")
            })
        })
    }
}

/// Returns the intervals before `end` in which no machine held a resource, each with the resource's
/// name. The time before a resource's first start doesn't count.
#[must_use]
pub fn outages(history: &History, end: Instant) -> Vec<(&str, Range<Instant>)> {
    // For each resource, its last holder and the time until which that machine holds it.
    let mut held: VecMap<&str, (NodeId, Instant)> = VecMap::new();
    let mut outages = Vec::new();
    for record in history.records.iter().take_while(|it| it.at <= end) {
        let node = record.incarnation.node;
        match &record.kind {
            RecordKind::Holds { resource, until } => {
                let before = held.insert(resource, (node, until.unwrap_or(end)));
                outages.extend(before.map(|(_, until)| (resource.as_str(), until..record.at)));
            }
            RecordKind::Loses(resource) => {
                if let Some((_, until)) = held.get_mut(resource.as_str()).filter(|it| it.0 == node)
                {
                    *until = record.at.min(*until);
                }
            }
            _ => {}
        }
    }
    outages.extend(
        held.into_iter()
            .map(|(resource, (_, until))| (resource, until..end)),
    );
    outages.retain(|(_, time)| !time.is_empty());
    outages
}

/// Returns true if each of these resources is held by some machine at `now`, which is the end of
/// the history.
#[must_use]
pub fn are_held(history: &History, resources: &[&str], now: Instant) -> bool {
    resources.iter().all(|wanted| {
        let mut latest = history
            .records
            .iter()
            .rev()
            .filter_map(|record| match &record.kind {
                RecordKind::Holds { resource, until } if resource == wanted => {
                    Some((record.incarnation.node, until.is_none_or(|it| it > now)))
                }
                RecordKind::Loses(resource) if resource == wanted => {
                    Some((record.incarnation.node, false))
                }
                _ => None,
            });
        // A former holder may drop a resource long after its lease has ended, so the resource's
        // last record isn't enough. The last record of each node counts.
        let mut ended = Vec::new();
        latest.any(|(node, holds)| {
            let is_latest = !ended.contains(&node);
            ended.extend(is_latest.then_some(node));
            is_latest && holds
        })
    })
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    /// Returns the property that is broken for the healthy nodes 1 and 2 in a ring of three.
    fn broken(
        keeps_resources: bool,
        story: impl FnOnce(&mut HistoryBuilder),
    ) -> Option<&'static str> {
        let mut f = HistoryBuilder::ring_of(3);
        f.record(1, holds(None));
        let last = |f: &HistoryBuilder| f.history.records.last().unwrap().at;
        let start = last(&f) + Duration::from_nanos(1);
        story(&mut f);
        let healthy = Healthy {
            nodes: vec![NodeId(1), NodeId(2)],
            changes: BTreeSet::new(),
            limit: Duration::from_nanos(2),
            keeps_resources,
        };
        let time = start..last(&f) + Duration::from_nanos(10);
        Some(healthy.check(&f.history, &time).err()?.property)
    }

    fn holds(until: Option<Instant>) -> RecordKind {
        let resource = "address".into();
        RecordKind::Holds { resource, until }
    }

    #[test]
    fn only_other_nodes_may_be_excluded() {
        let moved = |members: &'static [u32]| broken(true, |f| _ = f.move_to(members, 9, members));
        assert_eq!(moved(&[1, 2]), None);
        assert_eq!(moved(&[3]), None);
        assert_eq!(moved(&[1, 3]), Some("healthy_stay"));
    }

    #[test]
    fn a_message_has_to_reach_each_healthy_node_in_time() {
        let delivered = |nodes: &[u32]| {
            broken(true, |f| {
                let message = f.send(1);
                for &node in nodes {
                    f.deliver(node, message);
                }
            })
        };
        assert_eq!(delivered(&[1, 2]), None);
        assert_eq!(delivered(&[1, 3]), Some("majority_serves"));
        assert_eq!(delivered(&[1, 3, 2]), Some("majority_serves"));
    }

    #[test]
    fn the_time_begins_anew_with_each_change_that_falls_into_it() {
        let healthy = Healthy {
            nodes: Vec::new(),
            changes: [1, 4, 6, 10].map(Duration::from_secs).into(),
            limit: Duration::from_secs(3),
            keeps_resources: false,
        };
        let [from, due] = [2, 9].map(|at| Instant::ZERO + Duration::from_secs(at));
        assert_eq!(healthy.deadline(Instant::ZERO, from, healthy.limit), due);
    }

    #[test]
    fn a_resource_stays_or_returns() {
        let stop = |f: &mut HistoryBuilder| _ = f.record(1, RecordKind::Loses("address".into()));
        let moved = |f: &mut HistoryBuilder| {
            stop(f);
            f.record(2, holds(None));
        };
        assert_eq!(broken(false, moved), None);
        assert_eq!(broken(true, moved), Some("resource_stays"));
        assert_eq!(broken(false, stop), Some("resource_returns"));
        let expires = |f: &mut HistoryBuilder| {
            let soon = f.history.records.last().unwrap().at + Duration::from_nanos(2);
            f.record(1, holds(Some(soon)));
        };
        assert_eq!(broken(true, expires), Some("resource_stays"));
    }
}
