//! Splits logs of months into incidents, so that an old one doesn't explain today's.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::event::LogEvent;
use super::host::Host;
use super::input::Entry;
use super::known::Role;
use super::merge::Rings;
use super::notes::{Note, Notes};
use super::time::{Asked, Moment};

/// Seconds without trouble that end an incident.
const QUIET: f64 = 300.0;

/// A host that starts within this many seconds after an incident was probably reset in it.
const BOOT_MAX: f64 = 900.0;

/// Seconds before an incident in which its cause may be logged.
const LEAD: f64 = 120.0;

/// A link that is back within this many seconds is a slight mark.
const BLINK: f64 = 5.0;

/// For this many seconds, the loss of a node matters more than later slight trouble.
const RECENT: f64 = 86_400.0;

/// So many slight marks make an incident serious.
const SLIGHT_MAX: usize = 5;

/// What a line says about an incident.
#[derive(Clone, Copy, PartialEq)]
enum Mark {
    /// A daemon starts, and finds others.
    Start,
    /// It starts without having stopped, or stays alone.
    BadStart,
    /// The ring gets over it.
    Slight,
    Serious,
    /// A node is lost.
    Grave,
}

/// A time of trouble.
#[derive(Clone, Copy, Debug)]
pub struct Incident {
    pub begins: Moment,
    ends: Moment,
    /// Its slight marks; a serious one counts as [`SLIGHT_MAX`].
    weight: usize,
    is_grave: bool,
    /// The lines in this span of seconds belong to it.
    span: (f64, f64),
}

impl Incident {
    /// Returns false if daemons only started.
    pub fn is_trouble(&self) -> bool {
        self.weight > 0
    }

    /// Returns true if the ring has hardly noticed it.
    pub fn is_slight(&self) -> bool {
        self.weight < SLIGHT_MAX
    }

    /// Returns the seconds between it and a time.
    pub fn distance(&self, asked: Asked) -> f64 {
        asked.distance(self.begins, self.ends)
    }

    fn holds(&self, at: Option<Moment>) -> bool {
        at.is_none_or(|at| (self.span.0..self.span.1).contains(&at.0))
    }
}

fn ends_process(event: &LogEvent) -> bool {
    matches!(
        event,
        LogEvent::Stopped | LogEvent::Ended(_) | LogEvent::Died(_) | LogEvent::OldFile { .. }
    )
}

/// Returns the marks of a log, the latest first.
fn marks(host: &Host, is_alone: bool) -> Vec<(Moment, Mark)> {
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
                let before = before.find(|it| ends_process(it) || **it == LogEvent::Ready);
                let is_well = std::mem::replace(&mut has_company, is_alone)
                    && before.is_none_or(ends_process);
                if is_well { Mark::Start } else { Mark::BadStart }
            }
            LogEvent::Link { node, link, .. } => {
                match back.remove(&(*node, *link)).flatten().zip(entry.at) {
                    Some((up, down)) if up.since(down) < BLINK => Mark::Slight,
                    _ => Mark::Serious,
                }
            }
            LogEvent::Vanished(_) | LogEvent::Died(_) | LogEvent::CannotReceive => Mark::Grave,
            LogEvent::NoToken(_)
            | LogEvent::Retransmits(_)
            | LogEvent::Paused(_)
            | LogEvent::Error(_)
            | LogEvent::Unreadable { .. }
            | LogEvent::OtherDigest
            | LogEvent::OtherSender { .. }
            | LogEvent::OtherVersion { .. }
            | LogEvent::OtherTransport(_)
            | LogEvent::DeviceUnreachable => Mark::Slight,
            LogEvent::Ring { joined, left, .. } if joined.is_empty() && left.is_empty() => {
                Mark::Slight
            }
            LogEvent::ReloadRefused(_)
            | LogEvent::DeviceFails(_)
            | LogEvent::Fenced(_)
            | LogEvent::PortTaken => Mark::Serious,
            event if event.is_trouble() || ends_process(event) => Mark::Serious,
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
        .flat_map(|host| marks(host, case.nodes.len() < 2))
        .collect();
    marks.extend(
        case.notes
            .timed
            .iter()
            .filter_map(|note| match note.role()? {
                Role::End => Some((note.at?, Mark::Grave)),
                Role::Effect => Some((note.at?, Mark::Slight)),
                _ => None,
            }),
    );
    marks.sort_by(|one, other| one.0.0.total_cmp(&other.0.0));
    let mut all: Vec<Incident> = Vec::new();
    for (at, mark) in marks {
        let (quiet, weight) = match mark {
            Mark::Start => (BOOT_MAX, 0),
            Mark::BadStart => (BOOT_MAX, SLIGHT_MAX),
            Mark::Slight => (QUIET, 1),
            Mark::Serious | Mark::Grave => (QUIET, SLIGHT_MAX),
        };
        let is_grave = matches!(mark, Mark::Grave | Mark::BadStart);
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
        });
    }
    all
}

/// Returns the index of the incident nearest to a time; without one, of the latest, unless that is slight and follows the loss of a node.
pub fn choose(all: &[Incident], asked: Option<Asked>) -> Option<usize> {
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

/// Returns the events before an incident that still hold in it: the members, the quorum and the addresses of a daemon that runs.
fn state(before: &[Entry]) -> Vec<Entry> {
    let mut kept: Vec<Entry> = Vec::new();
    let mut kinds = BTreeSet::new();
    for entry in before
        .iter()
        .rev()
        .take_while(|it| !ends_process(&it.event) && it.event != LogEvent::Starts)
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
    /// Returns what is known of one incident. The output of tools only belongs to the `current` one.
    #[must_use]
    pub fn during(&self, incident: &Incident, current: bool) -> Self {
        // Without a common ring, the clocks of two hosts can't be compared. Such a host contributes its own latest incident.
        let mut rings = Rings::default();
        let is_there = |host: &&Host| host.log.iter().any(|it| incident.holds(it.at));
        self.hosts
            .iter()
            .filter(is_there)
            .for_each(|host| rings.add(&host.log));
        let host = |host: &Host| {
            let mut incident = *incident;
            if current && !is_there(&host) && rings.offset(&host.log).is_none() {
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
            let mut log = state(before);
            log.extend(rest.iter().filter(|it| incident.holds(it.at)).cloned());
            let (name, id) = (host.name.clone(), host.id);
            if current {
                Host {
                    log,
                    ..host.without_log()
                }
            } else {
                Host {
                    name,
                    id,
                    log,
                    ..Host::default()
                }
            }
        };
        // A fault that was logged before, too, proves less.
        let hour = incident.span.0 - 3600.0..incident.span.0;
        let is_before = |it: &Note| {
            it.role() == Some(Role::Fault) && it.at.is_some_and(|at| hour.contains(&at.0))
        };
        let timed = self
            .notes
            .timed
            .iter()
            .filter(|it| incident.holds(it.at) || is_before(it));
        let notes = Notes {
            timed: timed.cloned().collect(),
            common: self.notes.common.clone(),
        };
        self.with(self.hosts.iter().map(host).collect(), notes)
    }
}
