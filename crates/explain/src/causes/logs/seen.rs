//! What the logs of an incident show since the ring was last calm, arranged for the clues.

use std::collections::{BTreeMap, BTreeSet};

use crate::logs::case::{Case, Loss, TOGETHER, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::Host;
use crate::logs::input::Entry;

/// Seconds without any trouble, after a sign of health, that separate an earlier fault from the loss of a node.
const CALM: f64 = 4.0;

/// Returns an entry's time in seconds.
pub(super) fn time(entry: &Entry) -> f64 {
    entry.at.unwrap_or_default().0
}

/// The events of one host.
pub(super) struct Log<'a> {
    /// Its node; a number that no node has if that is unknown.
    pub(super) id: u32,
    pub(super) host: &'a Host,
    pub(super) entries: Vec<&'a Entry>,
    /// The rings that lost members without their leave messages.
    pub(super) losses: Vec<Loss<'a>>,
}

impl<'a> Log<'a> {
    pub(super) fn find(&self, is: impl Fn(&LogEvent) -> bool) -> Option<&'a Entry> {
        self.entries.iter().copied().find(|it| is(&it.event))
    }

    /// Returns the requests for lost messages.
    pub(super) fn requests(&self) -> Vec<(&'a Entry, &'a BTreeSet<u32>)> {
        let lists = self.entries.iter().filter_map(|entry| match &entry.event {
            LogEvent::Retransmits(numbers) => Some((*entry, numbers)),
            _ => None,
        });
        lists.collect()
    }
}

/// A time in which one node had no link to another.
pub(super) struct Down<'a> {
    pub(super) by: u32,
    pub(super) node: u32,
    pub(super) link: u8,
    pub(super) entry: &'a Entry,
    pub(super) up: Option<&'a Entry>,
}

impl Down<'_> {
    pub(super) fn ends_at(&self, node: u32) -> bool {
        self.by == node || self.node == node
    }
}

pub(super) struct Seen<'a> {
    pub(super) case: &'a Case,
    pub(super) logs: Vec<Log<'a>>,
    pub(super) downs: Vec<Down<'a>>,
}

impl<'a> Seen<'a> {
    pub(super) fn new(case: &'a Case) -> Self {
        let calm = calm(case);
        let is_since = |entry: &Entry| entry.at.is_none_or(|at| at.0 >= calm);
        let logs = case.hosts.iter().zip(0..).map(|(host, index)| Log {
            id: host.id.unwrap_or(u32::MAX - index),
            host,
            entries: host.log.iter().filter(|it| is_since(it)).collect(),
            losses: losses(host)
                .into_iter()
                .filter(|it| !it.orderly && is_since(it.entry))
                .collect(),
        });
        let logs: Vec<_> = logs.collect();
        let stops = stops(case);
        let is_stop = |down: &Down<'_>| {
            stops
                .iter()
                .any(|(node, at)| down.ends_at(*node) && (time(down.entry) - at).abs() <= 3.0)
        };
        let downs = logs
            .iter()
            .flat_map(downs)
            .filter(|it| !is_stop(it))
            .collect();
        Self { case, logs, downs }
    }

    /// Returns a node's own events, if it has a log.
    pub(super) fn log(&self, node: u32) -> Option<&Log<'a>> {
        self.logs
            .iter()
            .find(|it| it.id == node && !it.host.log.is_empty())
    }

    pub(super) fn host(&self, node: u32) -> Option<&'a Host> {
        self.logs.iter().find(|it| it.id == node).map(|it| it.host)
    }

    pub(super) fn others(&self, node: u32) -> impl Iterator<Item = &Log<'a>> {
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

    /// Returns the first trouble in any log.
    pub(super) fn onset(&self) -> Option<&'a Entry> {
        let first = self
            .logs
            .iter()
            .filter_map(|log| log.find(LogEvent::is_trouble));
        first.min_by(|one, other| time(one).total_cmp(&time(other)))
    }

    /// Returns when other nodes had noticed that this one was missing, before they gave it up.
    pub(super) fn alarm(&self, node: u32) -> Option<f64> {
        let of_log = |log: &Log<'_>| {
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

/// Returns the time since which the ring has been in trouble, if it then lost a node.
fn calm(case: &Case) -> f64 {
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
    // A ring that lacks a node isn't calm, nor one in which links keep changing.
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
        quiet >= TOGETHER * 4.0 || quiet >= CALM && !is_open
    });
    gaps.find(|two| is_whole(time(two[0])))
        .map_or(f64::MIN, |two| time(two[0]) + 0.5)
}

/// Returns when nodes were stopped in order.
pub(super) fn stops(case: &Case) -> Vec<(u32, f64)> {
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
fn downs<'a>(log: &Log<'a>) -> Vec<Down<'a>> {
    let says_so = log.host.has_event(|it| matches!(it, LogEvent::NoLinks(_)))
        || log
            .host
            .has_event(|it| matches!(it, LogEvent::OwnAddress { link: 1.., .. }));
    // An excerpt may lack those lines.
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
    let mut all: Vec<(Down<'a>, bool)> = Vec::new();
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
                    Down {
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
