//! A view of an incident's logs that is arranged for evaluating clues.
//!
//! It contains only the events since the ring was last healthy, so that an earlier, unrelated fault
//! doesn't count. The modules `clues` and `weigh` work on this view.

use std::collections::{BTreeMap, BTreeSet};

use crate::logs::case::{Case, Loss, TOGETHER, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::Entry;

/// A problem that is followed by this many quiet seconds, and a sign of health, is taken as
/// unrelated to a later loss of a node.
const QUIET_MIN: f64 = 4.0;

/// Returns an entry's time in seconds, or 0 if it has none.
pub(super) fn time(entry: &Entry) -> f64 {
    entry.at.unwrap_or_default().0
}

/// Returns true if a node was lost, or any log has an event that never occurs in a healthy ring.
pub(super) fn has_ring_trouble(case: &Case) -> bool {
    case.outage.is_some()
        || case
            .hosts
            .iter()
            .any(|host| host.has_event(LogEvent::is_trouble))
}

/// The events of one host.
pub(super) struct HostLog<'a> {
    /// The host's node id. If that is unknown, a unique number near `u32::MAX` stands in for it.
    pub(super) id: u32,
    /// All evidence about the host, including earlier events.
    pub(super) host: &'a HostEvidence,
    /// The host's events since the ring was last healthy.
    pub(super) entries: Vec<&'a Entry>,
    /// The membership changes in which nodes left without sending a leave message.
    pub(super) losses: Vec<Loss<'a>>,
}

impl<'a> HostLog<'a> {
    /// Returns the first entry whose event satisfies `is`.
    pub(super) fn find(&self, is: impl Fn(&LogEvent) -> bool) -> Option<&'a Entry> {
        self.entries.iter().copied().find(|it| is(&it.event))
    }

    /// Returns the retransmit requests, each with the sequence numbers that it lists.
    pub(super) fn retransmit_requests(&self) -> Vec<(&'a Entry, &'a BTreeSet<u32>)> {
        let lists = self.entries.iter().filter_map(|entry| match &entry.event {
            LogEvent::Retransmits(numbers) => Some((*entry, numbers)),
            _ => None,
        });
        lists.collect()
    }
}

/// A period in which one node had no link to another.
pub(super) struct LinkOutage<'a> {
    /// The node that logged it.
    pub(super) by: u32,
    /// The peer that was unreachable.
    pub(super) node: u32,
    /// The link's number.
    pub(super) link: u8,
    /// The entry that says that the link went down.
    pub(super) entry: &'a Entry,
    /// The entry that says that the link came up again, if it did.
    pub(super) up: Option<&'a Entry>,
}

impl LinkOutage<'_> {
    pub(super) fn ends_at(&self, node: u32) -> bool {
        self.by == node || self.node == node
    }
}

/// The events of an incident since the ring was last healthy.
pub(super) struct IncidentView<'a> {
    /// All evidence about the incident.
    pub(super) case: &'a Case,
    /// The events of each host.
    pub(super) logs: Vec<HostLog<'a>>,
    /// The link failures in all logs, except those caused by a clean stop of a node.
    pub(super) downs: Vec<LinkOutage<'a>>,
}

impl<'a> IncidentView<'a> {
    pub(super) fn new(case: &'a Case) -> Self {
        let last_healthy = last_healthy(case);
        let is_since = |entry: &Entry| entry.at.is_none_or(|at| at.0 >= last_healthy);
        let logs = case.hosts.iter().zip(0..).map(|(host, index)| HostLog {
            id: host.id.unwrap_or(u32::MAX - index),
            host,
            entries: host.log.iter().filter(|it| is_since(it)).collect(),
            losses: losses(host)
                .into_iter()
                .filter(|it| !it.orderly && is_since(it.entry))
                .collect(),
        });
        let logs: Vec<_> = logs.collect();
        let stops = clean_stops(case);
        let is_stop = |down: &LinkOutage<'_>| {
            stops
                .iter()
                .any(|(node, at)| down.ends_at(*node) && (time(down.entry) - at).abs() <= 3.0)
        };
        let downs = logs
            .iter()
            .flat_map(link_outages)
            .filter(|it| !is_stop(it))
            .collect();
        Self { case, logs, downs }
    }

    /// Returns a node's own events, if it has a log.
    pub(super) fn log(&self, node: u32) -> Option<&HostLog<'a>> {
        self.logs
            .iter()
            .find(|it| it.id == node && !it.host.log.is_empty())
    }

    pub(super) fn host(&self, node: u32) -> Option<&'a HostEvidence> {
        self.logs.iter().find(|it| it.id == node).map(|it| it.host)
    }

    pub(super) fn others(&self, node: u32) -> impl Iterator<Item = &HostLog<'a>> {
        self.logs.iter().filter(move |it| it.id != node)
    }

    pub(super) fn name(&self, node: u32) -> String {
        self.host(node)
            .map_or_else(|| self.case.name(node), |host| self.case.host_name(host))
    }

    /// Returns all nodes that may be at fault.
    pub(super) fn nodes(&self) -> BTreeSet<u32> {
        let named = self
            .logs
            .iter()
            .map(|it| it.id)
            .chain(self.downs.iter().map(|it| it.node));
        let entries = self.logs.iter().flat_map(|log| &log.entries);
        let suspected = entries.filter_map(|it| match it.event {
            LogEvent::LongPacketsLost(node) => node,
            _ => None,
        });
        named
            .chain(suspected)
            .chain(self.case.nodes.iter().copied())
            .collect()
    }

    /// Returns the earliest entry about a problem in any log.
    pub(super) fn onset(&self) -> Option<&'a Entry> {
        let first = self
            .logs
            .iter()
            .filter_map(|log| log.find(LogEvent::is_trouble));
        first.min_by(|one, other| time(one).total_cmp(&time(other)))
    }

    /// Returns the earliest time, in seconds, at which another node noticed that `node` was
    /// missing.
    pub(super) fn absence_noticed_at(&self, node: u32) -> Option<f64> {
        let of_log = |log: &HostLog<'_>| {
            let loss = log
                .losses
                .iter()
                .find(|it| it.left.contains(&node))
                .map(|it| it.entry);
            let before = log
                .entries
                .iter()
                .take_while(|it| loss.is_none_or(|loss| it.place != loss.place));
            let missed = before
                .filter(|it| matches!(it.event, LogEvent::TokenLost | LogEvent::NoToken(_)))
                .last();
            let down = self
                .downs
                .iter()
                .find(|it| it.by == log.id && it.node == node)
                .map(|it| it.entry);
            loss.or(down)?;
            missed.copied().or(down).or(loss)?.at
        };
        self.others(node)
            .filter_map(of_log)
            .map(|at| at.0)
            .min_by(f64::total_cmp)
    }
}

/// Returns the time in seconds at which the ring was last healthy before it lost a node, or
/// `f64::MIN` if there is no such time.
fn last_healthy(case: &Case) -> f64 {
    let Some(lost) = case
        .outage
        .as_ref()
        .filter(|it| !it.orderly)
        .and_then(|it| it.at)
    else {
        return f64::MIN;
    };
    let is_well =
        |it: &Entry| matches!(it.event, LogEvent::Ready | LogEvent::Link { up: true, .. });
    let entries = case.hosts.iter().flat_map(|host| &host.log);
    let mut entries: Vec<_> = entries
        .filter(|it| (is_well(it) || it.event.is_trouble()) && time(it) <= lost.0)
        .collect();
    entries.sort_by(|one, other| time(one).total_cmp(&time(other)));
    // A quiet period doesn't count as healthy if the lost nodes were already missing from the ring.
    let is_whole = |at: f64| {
        let rings = case
            .hosts
            .iter()
            .flat_map(|host| host.entries(|it| matches!(it, LogEvent::Members(_))));
        let ring = rings
            .filter(|it| time(it) <= at)
            .max_by(|one, other| time(one).total_cmp(&time(other)));
        let outside = case.outage.iter().flat_map(|it| &it.outside);
        ring.is_none_or(|it| matches!(&it.event, LogEvent::Members(members) if outside.clone().all(|node| members.contains(node))))
    };
    let mut gaps = entries.windows(2).rev().filter(|two| {
        let quiet = time(two[1]) - time(two[0]);
        let is_open = matches!(
            two[0].event,
            LogEvent::TokenLost | LogEvent::Link { up: false, .. }
        ) || matches!(
            two[1].event,
            LogEvent::TokenLost | LogEvent::Ring { .. } | LogEvent::Paused(_)
        );
        quiet >= TOGETHER * 4.0 || quiet >= QUIET_MIN && !is_open
    });
    gaps.find(|two| is_whole(time(two[0])))
        .map_or(f64::MIN, |two| time(two[0]) + 0.5)
}

/// Returns each clean stop of a node: its id and the time in seconds.
pub(super) fn clean_stops(case: &Case) -> Vec<(u32, f64)> {
    let mut stops = Vec::new();
    for host in &case.hosts {
        let own = host.entries(|it| *it == LogEvent::Stopped);
        stops.extend(own.filter_map(|it| Some((host.id?, time(it)))));
        for loss in losses(host).iter().filter(|it| it.orderly) {
            stops.extend(loss.left.iter().map(|node| (*node, time(loss.entry))));
        }
    }
    stops
}

/// Returns the links that went down in a log, unless another link to that node still worked.
fn link_outages<'a>(log: &HostLog<'a>) -> Vec<LinkOutage<'a>> {
    let says_so = log.host.has_event(|it| matches!(it, LogEvent::NoLinks(_)))
        || log
            .host
            .has_event(|it| matches!(it, LogEvent::OwnAddress { link: 1.., .. }));
    // An excerpt may lack the lines that say that no link is left. A token problem at about the
    // same time then shows it.
    let is_last = |down: &Entry| {
        let mut near = log
            .entries
            .iter()
            .filter(|it| (time(it) - time(down)).abs() <= TOGETHER);
        !says_so
            && near.any(|it| {
                matches!(
                    it.event,
                    LogEvent::NoToken(_) | LogEvent::TokenLost | LogEvent::Ring { .. }
                )
            })
    };
    let mut all: Vec<(LinkOutage<'a>, bool)> = Vec::new();
    let mut open: BTreeMap<(u32, u8), usize> = BTreeMap::new();
    for entry in log.entries.iter().copied() {
        match entry.event {
            LogEvent::Link {
                node,
                link,
                up: false,
            } => {
                open.insert((node, link), all.len());
                all.push((
                    LinkOutage {
                        by: log.id,
                        node,
                        link,
                        entry,
                        up: None,
                    },
                    is_last(entry),
                ));
            }
            LogEvent::Link { node, link, .. } => {
                if let Some(index) = open.remove(&(node, link)) {
                    all[index].0.up = Some(entry);
                }
            }
            LogEvent::NoLinks(node) => open
                .range((node, 0)..=(node, u8::MAX))
                .for_each(|(_, index)| all[*index].1 = true),
            _ => {}
        }
    }
    all.into_iter()
        .filter_map(|(down, is_last)| is_last.then_some(down))
        .collect()
}
