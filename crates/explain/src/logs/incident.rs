//! Splits logs that cover weeks or months into separate incidents, so that an old fault isn't taken
//! for the cause of today's.
//!
//! [`split`] finds the incidents, [`choose`] picks the one to explain, and [`Case::during`] reduces
//! a case to it.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::event::LogEvent;
use super::host::HostEvidence;
use super::input::Entry;
use super::known::Role;
use super::merge::RingTimes;
use super::notes::{Note, Notes};
use super::symptom::expected_nodes;
use super::time::{Moment, RequestedTime};

/// An incident ends after this many seconds without a sign of a problem.
const QUIET: f64 = 300.0;

/// A host that starts within this many seconds after an incident was probably reset in it.
const BOOT_MAX: f64 = 900.0;

/// Seconds before an incident in which its cause may be logged.
const LEAD: f64 = 120.0;

/// A link that comes back up within this many seconds only counts as [`Severity::Slight`].
const BLINK: f64 = 5.0;

/// For this many seconds, an incident with the loss of a node is preferred to later slight
/// incidents.
const RECENT: f64 = 86_400.0;

/// If a ring of all nodes has no problem for this many seconds, the faults before it count as
/// mended.
const MENDED: f64 = 10.0;

/// The nodes log a new ring, and what has led to it, within this many seconds.
const SETTLING: f64 = 1.0;
/// A link that goes down within this many seconds of a node's loss is taken to be a part of that
/// loss.
const LINK_TO_LOSS: f64 = 60.0;

/// This many slight events together make an incident serious.
const SLIGHT_MAX: usize = 5;

/// How much a log line indicates a problem.
#[derive(Clone, Copy, PartialEq)]
enum Severity {
    /// A daemon starts normally, and finds other nodes.
    Start,
    /// A daemon starts without having been stopped, or stays alone after its start.
    BadStart,
    /// A disturbance from which the ring recovers by itself, such as a late token.
    Slight,
    /// A clear problem, such as a lost token or a link that stays down.
    Serious,
    /// A node is lost.
    Grave,
}

/// A period in which the logs show problems, with quiet time before and after.
#[derive(Clone, Copy, Debug)]
pub struct Incident {
    /// The time of its first sign of a problem.
    pub begins: Moment,
    /// The time of its last sign of a problem.
    ends: Moment,
    /// The number of its slight events, where a serious event counts as [`SLIGHT_MAX`].
    weight: usize,
    /// True if a node was lost, or started abnormally.
    is_grave: bool,
    /// The range of times, in seconds, whose log lines belong to this incident. It includes the
    /// quiet time around it.
    span: (f64, f64),
    /// True if the ring is whole, so that a link which failed before `span` is what has to be
    /// explained.
    is_about_links: bool,
    /// True if the ring and its links work now, so that no fault before `span` matters.
    is_ring_intact: bool,
}

impl Incident {
    /// Returns true if anything went wrong; false if daemons only started.
    pub fn is_trouble(&self) -> bool {
        self.weight > 0
    }

    /// Returns true if the incident only consists of a few slight events.
    pub fn is_slight(&self) -> bool {
        self.weight < SLIGHT_MAX
    }

    /// Returns the seconds between the incident and the time that the user asked for.
    pub fn distance(&self, asked: RequestedTime) -> f64 {
        asked.distance(self.begins, self.ends)
    }

    /// Leaves out the lines that belong to a `later` period.
    pub fn end_before(&mut self, later: &Self) {
        self.span.1 = later.span.0;
    }

    /// Returns true if a line with this time belongs to the incident. Lines without a time always
    /// do.
    fn contains_time(&self, at: Option<Moment>) -> bool {
        at.is_none_or(|at| (self.span.0..self.span.1).contains(&at.0))
    }
}

/// Returns the time and severity of each notable line of a log, the latest first. `is_alone` means
/// that the cluster has a single node.
fn notable_lines(host: &HostEvidence, is_alone: bool) -> Vec<(Moment, Severity)> {
    // The log is read backwards, so that a start knows whether the daemon later found other nodes,
    // and a link that goes down knows when it came back.
    let (mut marks, mut back, mut has_company) = (Vec::new(), BTreeMap::new(), is_alone);
    for (index, entry) in host.log.iter().enumerate().rev() {
        let mark = match &entry.event {
            LogEvent::Members(members) => {
                has_company |= members.len() > 1;
                continue;
            }
            LogEvent::Link {
                node,
                link,
                up: true,
            } => {
                back.insert((*node, *link), entry.at);
                continue;
            }
            LogEvent::Starts => {
                let mut before = host.log[..index].iter().rev().map(|it| &it.event);
                let before = before.find(|it| it.ends_process() || **it == LogEvent::Ready);
                let is_well = std::mem::replace(&mut has_company, is_alone)
                    && before.is_none_or(LogEvent::ends_process);
                if is_well {
                    Severity::Start
                } else {
                    Severity::BadStart
                }
            }
            LogEvent::Link { node, link, .. } => {
                match back.remove(&(*node, *link)).flatten().zip(entry.at) {
                    Some((up, down)) if up.since(down) < BLINK => Severity::Slight,
                    _ => Severity::Serious,
                }
            }
            LogEvent::Vanished(_) | LogEvent::Died(_) | LogEvent::CannotReceive => Severity::Grave,
            LogEvent::NoToken(_)
            | LogEvent::Retransmits(_)
            | LogEvent::PacketLoss
            | LogEvent::Paused(_)
            | LogEvent::Error(_)
            | LogEvent::Unreadable { .. }
            | LogEvent::OtherDigest
            | LogEvent::OtherSender { .. }
            | LogEvent::OtherVersion { .. }
            | LogEvent::OtherTransport(_)
            | LogEvent::DeviceUnreachable => Severity::Slight,
            LogEvent::Ring { joined, left, .. } if joined.is_empty() && left.is_empty() => {
                Severity::Slight
            }
            LogEvent::ReloadRefused(_)
            | LogEvent::DeviceFails(_)
            | LogEvent::Fenced(_)
            | LogEvent::PortTaken => Severity::Serious,
            event if event.is_trouble() || event.ends_process() => Severity::Serious,
            _ => continue,
        };
        marks.extend(entry.at.map(|at| (at, mark)));
    }
    marks
}

/// Returns the incidents of a case, the oldest first.
pub fn split(case: &Case) -> Vec<Incident> {
    let mut marks: Vec<_> = case
        .hosts
        .iter()
        .flat_map(|host| notable_lines(host, case.nodes.len() < 2))
        .collect();
    marks.extend(
        case.notes
            .timed
            .iter()
            .filter_map(|note| match note.role()? {
                Role::End => Some((note.at?, Severity::Grave)),
                Role::Effect | Role::Error => Some((note.at?, Severity::Slight)),
                _ => None,
            }),
    );
    marks.sort_by(|one, other| one.0.0.total_cmp(&other.0.0));
    let mut all: Vec<Incident> = Vec::new();
    for (at, mark) in marks {
        let (quiet, weight) = match mark {
            Severity::Start => (BOOT_MAX, 0),
            Severity::BadStart => (BOOT_MAX, SLIGHT_MAX),
            Severity::Slight => (QUIET, 1),
            Severity::Serious | Severity::Grave => (QUIET, SLIGHT_MAX),
        };
        let is_grave = matches!(mark, Severity::Grave | Severity::BadStart);
        let from = match all.last_mut() {
            Some(last) if at.since(last.ends) <= quiet => {
                (last.ends, last.weight) = (at, last.weight + weight);
                last.is_grave |= is_grave;
                continue;
            }
            Some(last) => {
                last.span.1 = at.0 - LEAD;
                last.span.1
            }
            None => f64::MIN,
        };
        all.push(Incident {
            begins: at,
            ends: at,
            weight,
            is_grave,
            span: (from, f64::MAX),
            is_about_links: false,
            is_ring_intact: false,
        });
    }
    all
}

/// Returns the index of the incident to explain: the one nearest to the `asked` time, or else the
/// latest. If the latest is slight and a node was lost shortly before it, that loss is chosen
/// instead.
pub fn choose(all: &[Incident], asked: Option<RequestedTime>) -> Option<usize> {
    let troubles = || {
        all.iter()
            .enumerate()
            .rev()
            .filter(|(_, it)| it.is_trouble())
    };
    if let Some(asked) = asked {
        let distance = |it: &Incident| it.distance(asked);
        return troubles()
            .min_by(|(_, one), (_, other)| distance(one).total_cmp(&distance(other)))
            .map(|(index, _)| index);
    }
    let (index, latest) = troubles().next()?;
    let is_weightier =
        |it: &Incident| it.is_grave && latest.is_slight() && latest.begins.since(it.ends) <= RECENT;
    Some(
        troubles()
            .find(|(_, it)| is_weightier(it))
            .map_or(index, |(index, _)| index),
    )
}

/// For a ring that lacks nodes or links now, returns the index of the incident in which it lost
/// them. Also returns the period that can explain the loss: it leaves out the faults that were
/// mended before, and lasts until now. Returns `None` if no log shows a whole ring.
///
/// `is_ring_intact` means that only the votes, fencing or resources are out of order. The period
/// then begins when the ring's last fault was mended.
pub fn lasting_loss(
    case: &Case,
    all: &[Incident],
    is_ring_intact: bool,
) -> Option<(usize, Incident)> {
    let nodes = expected_nodes(case);
    let times = |is: &dyn Fn(&LogEvent) -> bool| {
        let entries = case.hosts.iter().flat_map(|host| &host.log);
        let mut times: Vec<f64> = entries
            .filter(|it| is(&it.event))
            .filter_map(|it| Some(it.at?.0))
            .collect();
        times.sort_by(f64::total_cmp);
        times
    };
    let first_after =
        |times: &[f64], at: f64| times.get(times.partition_point(|it| *it <= at)).copied();
    let whole =
        times(&|it| matches!(it, LogEvent::Members(members) if members.is_superset(&nodes)));
    let losses = times(&|it| {
        it.ends_process()
            || matches!(it, LogEvent::Members(members) if !members.is_superset(&nodes))
    });
    let last_whole = *whole.last()?;
    // Another node may have left long ago, so the latest loss is explained.
    let lost = losses
        .last()
        .filter(|it| **it > last_whole)
        .map(|it| Moment(*it));
    let mut broken = case.hosts.iter().flat_map(links_left_down);
    let is_about_links =
        lost.is_none() && broken.any(|it| it.at.is_some_and(|at| at.0 < last_whole));
    // What `ringwright collect` has measured is newer than all logs, which may not show it at all.
    let lost = lost.or(all
        .last()
        .map(|it| it.ends)
        .filter(|_| case.is_collected || is_about_links || is_ring_intact))?;
    let index = all.iter().position(|it| it.contains_time(Some(lost)))?;
    let mut incident = Incident {
        is_about_links,
        is_ring_intact,
        ..all[index]
    };
    incident.span.1 = f64::MAX;
    let troubles = times(&|it| it.is_trouble() || it.ends_process());
    let is_calm = |ring: &&f64| {
        first_after(&troubles, **ring + SETTLING).is_none_or(|next| next >= **ring + MENDED)
            && first_after(&losses, **ring).is_none_or(|next| next >= **ring + MENDED)
    };
    // Without an earlier fault there is nothing to leave out, and the daemons' first lines are
    // useful.
    if let Some(ring) = whole.iter().rfind(is_calm)
        && first_after(&troubles, incident.span.0).is_some_and(|it| it <= *ring)
    {
        incident.span.0 = ring + SETTLING;
        incident.begins = Moment(first_after(&troubles, incident.span.0).unwrap_or(*ring));
    }
    if let Some(start) = cold_start(case).filter(|it| it.0 > incident.span.0) {
        (incident.span.0, incident.begins) = (start.0, start);
    }
    Some((index, incident))
}

/// Returns the lines about links that failed without the loss of their node, and haven't come up
/// since. When a lost node returns, libknet doesn't always log that its links are up, so a link
/// that failed with its node says nothing about the present.
fn links_left_down(host: &HostEvidence) -> Vec<&Entry> {
    let (mut down, mut members, mut changed) = (BTreeMap::new(), None, None);
    let is_near = |one: Option<Moment>, other| {
        one.zip(other)
            .is_some_and(|(one, other)| one.since(other).abs() <= LINK_TO_LOSS)
    };
    for entry in &host.log {
        match &entry.event {
            LogEvent::Link { node, link, up } if *up || is_near(entry.at, changed) => {
                down.remove(&(*node, *link));
            }
            LogEvent::Link { node, link, .. }
                if members.is_none_or(|it: &BTreeSet<u32>| it.contains(node)) =>
            {
                down.insert((*node, *link), entry);
            }
            LogEvent::Members(now) => {
                down.retain(|_, it| !is_near(entry.at, it.at));
                (members, changed) = (Some(now), entry.at);
            }
            LogEvent::Starts => down.clear(),
            _ => {}
        }
    }
    down.into_values().collect()
}

/// Returns when the first daemon started again, if all daemons of several hosts were stopped at one
/// time, and have all started since.
fn cold_start(case: &Case) -> Option<Moment> {
    let (mut last_stop, mut first_start) = (f64::MIN, f64::MAX);
    for host in case.hosts.iter().filter(|it| !it.log.is_empty()) {
        let stop = host
            .log
            .iter()
            .rposition(|it| it.event == LogEvent::Stopped)?;
        let start = host.log[stop..]
            .iter()
            .find(|it| it.event == LogEvent::Starts)?;
        (last_stop, first_start) = (
            last_stop.max(host.log[stop].at?.0),
            first_start.min(start.at?.0),
        );
    }
    (case.hosts.len() > 1 && last_stop < first_start).then_some(Moment(first_start))
}

/// Returns the events from before an incident that still describe the state during it: the last
/// members, quorum and addresses of the running daemon.
fn carried_over_state(before: &[Entry]) -> Vec<Entry> {
    let mut kept: Vec<Entry> = Vec::new();
    let mut kinds = BTreeSet::new();
    for entry in before
        .iter()
        .rev()
        .take_while(|it| !it.event.ends_process() && it.event != LogEvent::Starts)
    {
        let kind = match entry.event {
            LogEvent::Members(_) => (0, 0),
            LogEvent::Quorate(_) => (1, 0),
            LogEvent::OwnAddress { link, .. } => (2, link),
            LogEvent::Ready => (3, 0),
            _ => continue,
        };
        if kinds.insert(kind) {
            kept.insert(0, entry.clone());
        }
    }
    kept
}

impl Case {
    /// Returns true if a host has no daemon, and the tools show all other nodes in one ring.
    fn is_only_missing(&self, host: &HostEvidence) -> bool {
        let rings = self.hosts.iter().filter_map(HostEvidence::last_quorum);
        let largest = rings.map(|(_, quorum)| quorum.members.len()).max();
        host.no_daemon.is_some() && largest.is_some_and(|len| len + 1 == self.nodes.len())
    }

    /// Returns the case reduced to one incident. The outputs of tools are only kept if it is the
    /// `current` incident, because they show the present state.
    #[must_use]
    pub fn during(&self, incident: &Incident, current: bool) -> Self {
        // Without a common ring, the clocks of two hosts can't be compared. Such a host contributes
        // its own latest incident.
        let mut rings = RingTimes::default();
        let is_there =
            |host: &&HostEvidence| host.log.iter().any(|it| incident.contains_time(it.at));
        self.hosts
            .iter()
            .filter(is_there)
            .for_each(|host| rings.add(&host.log));
        // If no host has logged anything in this period, the clocks aren't the reason.
        let is_logged = self.hosts.iter().any(|it| is_there(&it));
        let host = |host: &HostEvidence| {
            let mut incident = *incident;
            // If only one node is missing, the end of its log says why, however long ago that was.
            let is_apart = || rings.offset(&host.log).is_none() || self.is_only_missing(host);
            if current && is_logged && !is_there(&host) && is_apart() {
                let mut times = host.log.iter().rev().filter_map(|it| it.at);
                let last = times.next().unwrap_or_default();
                let first = times.try_fold(last, |later, at| {
                    if later.since(at) > QUIET {
                        Err(later)
                    } else {
                        Ok(at)
                    }
                });
                incident.span = (first.unwrap_or_else(|it| it).0, f64::MAX);
            }
            let first = host
                .log
                .iter()
                .position(|it| it.at.is_none_or(|at| at.0 >= incident.span.0));
            let (before, rest) = host.log.split_at(first.unwrap_or(host.log.len()));
            let mut log = carried_over_state(before);
            if incident.is_about_links {
                let down = links_left_down(host).into_iter();
                log.extend(down.filter(|it| !incident.contains_time(it.at)).cloned());
            }
            log.extend(
                rest.iter()
                    .filter(|it| incident.contains_time(it.at))
                    .cloned(),
            );
            let (name, id) = (host.name.clone(), host.id);
            if current {
                HostEvidence {
                    log,
                    ..host.without_log()
                }
            } else {
                HostEvidence {
                    name,
                    id,
                    log,
                    ..HostEvidence::default()
                }
            }
        };
        // Faults from the hour before are kept: a fault that was also logged then, without
        // consequences, is weaker evidence.
        let hour = incident.span.0 - 3600.0..incident.span.0;
        let is_before = |it: &Note| {
            !incident.is_ring_intact
                && it.role() == Some(Role::Fault)
                && it.at.is_some_and(|at| hour.contains(&at.0))
        };
        let timed = self
            .notes
            .timed
            .iter()
            .filter(|it| incident.contains_time(it.at) || is_before(it));
        let notes = Notes {
            timed: timed.cloned().collect(),
            kinds: self.notes.kinds.clone(),
            unlisted: self.notes.unlisted,
        };
        self.restricted_to(self.hosts.iter().map(host).collect(), notes)
    }
}
