//! The checks of a [`Cluster`], and the timeline that explains a failure.

use std::collections::BTreeMap;
use std::fmt::Write;

use ringwright_step::{Implementation, RecordKind, World, check};
use ringwright_totem::{self as totem, Instant, NodeId};

use super::{Cluster, Placement};
use crate::timeline::{Entry, Event};

/// The most lines of the timeline that a failure prints.
const LINES_MAX: usize = 200;

/// # The timeline
impl Cluster {
    /// Returns what has happened so far, as text whose form may change in any release: the faults,
    /// each node's rings, quorum and warnings, the holders, and the datagrams that were lost.
    pub fn timeline(&self) -> String {
        self.last_lines(usize::MAX)
    }

    fn last_lines(&self, count: usize) -> String {
        let host = |(id, host): (&NodeId, &super::Host)| format!("{} is node {id}", host.name);
        let hosts: Vec<_> = self.hosts.iter().map(host).collect();
        let mut text = format!("seed {}; {}\n", self.settings.seed, hosts.join(", "));
        let mut entries: Vec<_> = self.recorder.timeline.iter().collect();
        // A tick's log events are recorded before its rings.
        entries.sort_by_key(|entry| entry.time);
        let lines: Vec<_> = entries
            .iter()
            .filter_map(|entry| self.line(entry))
            .collect();
        let skipped = lines.len().saturating_sub(count);
        if skipped > 0 {
            let _ = writeln!(text, "({skipped} earlier lines are in `Cluster::timeline`)");
        }
        text.extend(lines.into_iter().skip(skipped));
        let mut losses = BTreeMap::new();
        for ((_, from, to, cause), count) in self.world.losses().counts {
            *losses.entry((from, to, cause)).or_insert(0) += u64::from(count);
        }
        for ((from, to, cause), count) in losses {
            let name = |id| self.hosts.get(&id).map_or("?", |host| &host.name);
            let (from, to) = (name(from), name(to));
            let _ = writeln!(text, "lost {count} packets from {from} to {to}: {cause}");
        }
        text + &self.state()
    }

    /// Returns the line of an entry; `None` if other lines say the same, or if it would mislead.
    fn line(&self, entry: &Entry) -> Option<String> {
        let mut hosts = self.hosts.iter();
        let host = hosts.find(|(_, host)| host.system.name == entry.host);
        let software = host.map(|(id, _)| self.settings.implementation_of(*id));
        match &entry.event {
            Event::Members(..) | Event::Ownership(..) => return None,
            // The model of corosync runs our event loop, but corosync doesn't give these warnings.
            Event::Node(_) if software != Some(Implementation::Ringwright) => return None,
            _ => {}
        }
        let widths = self.hosts.values().map(|host| host.name.len());
        let width = widths.max().unwrap_or_default();
        let name = host.map_or("-".repeat(width), |(_, host)| host.name.clone());
        let (seconds, event) = (entry.time.as_secs_f64(), &entry.event);
        Some(format!("{seconds:8.3} s  {name:width$}  {event}\n"))
    }

    /// Describes the rings, the quorum and the holders of this moment.
    pub(super) fn state(&self) -> String {
        let (seconds, rings, quorate) =
            (self.elapsed().as_secs_f64(), self.rings(), self.quorate());
        let mut text = format!("at {seconds:.3} s: rings {rings:?}, quorate {quorate:?}");
        for (resource, holders) in &self.holders {
            let _ = write!(text, ", {resource} on {:?}", self.names(holders));
        }
        text
    }

    /// Adds the world's new records to the timeline. Returns true if there were any.
    pub(super) fn copy_records(&mut self) -> bool {
        let records = &self.world.history().records[self.copied_records..];
        self.copied_records += records.len();
        for record in records {
            let text = match &record.kind {
                RecordKind::Event(totem::Event::Regular(ring)) => {
                    format!("ring {}: {}", ring.ring_id, self.list(&ring.members))
                }
                RecordKind::Event(totem::Event::Quorum { quorate, .. }) => if *quorate {
                    "has quorum"
                } else {
                    "has no quorum"
                }
                .into(),
                RecordKind::Left => "has left".into(),
                RecordKind::Ended(exit) => format!("exits: {exit}"),
                RecordKind::SendOnly(_) => "receives nothing any more".into(),
                _ => continue,
            };
            self.recorder.timeline.push(Entry {
                time: record.at.since(Instant::ZERO),
                host: self.hosts[&record.incarnation.node].system.name.clone(),
                event: Event::Fault(text),
            });
        }
        !records.is_empty()
    }

    /// Returns true for two nodes from a builder. Their rule changes at their first meeting, and
    /// with each handover.
    fn is_embedded_pair(&self) -> bool {
        let mut options = self.hosts.values().filter_map(|host| host.quorum.as_ref());
        self.hosts.len() == 2 && options.all(|options| options.nodes.len() == 2)
    }

    /// Checks that a node of a pair only has quorum alone if its present rule allows that, and that
    /// both nodes only have quorum alone under `two_node`.
    pub(super) fn check_pair(&mut self) {
        if self.recorder.failure.is_some() || !self.is_embedded_pair() {
            return;
        }
        let is_alone = |id: NodeId| {
            let status = self.world.status(id);
            status.is_some_and(|status| status.quorate && status.members == [id])
        };
        let alone = self.hosts.iter().filter(|(id, _)| is_alone(**id));
        let alone: Vec<_> = alone.collect();
        let offender = alone.iter().find(|(id, host)| {
            host.quorum.as_ref().is_some_and(|options| {
                let breaks_tie = options.exclusivity().basis(&[**id]).is_some();
                options.two_node == 0 && !(breaks_tie && alone.len() == 1)
            })
        });
        let text = offender.map(|(_, host)| format!("{} must not have quorum alone", host.name));
        self.recorder.failure = text.map(|text| (self.elapsed(), text));
    }

    /// Returns the first guarantee that the run has broken.
    fn find_violation(&self) -> Option<String> {
        if let Some((time, text)) = &self.recorder.failure {
            return Some(format!("at {:.3} s, {text}", time.as_secs_f64()));
        }
        let mut settings = self.settings.clone();
        if self.placement == Placement::Embedded {
            // Quorum is judged by the first node's options, so different options fail the check.
            let mut hosts = self.hosts.values();
            settings.quorum = hosts.find_map(|host| host.quorum.clone())?;
            // `check_pair` has judged a pair's verdicts, as the other checkers know only one rule.
            settings.quorum.two_node |= u8::from(self.is_embedded_pair());
        }
        let verdict = check::safety(self.world.history(), &settings);
        verdict.err().map(|violation| violation.to_string())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let violation = self.find_violation();
        let headline = violation.map(|text| format!("a guarantee is broken: {text}\n"));
        // A second panic would abort the process.
        if std::thread::panicking() {
            let timeline = self.last_lines(LINES_MAX);
            eprintln!("{}{timeline}", headline.unwrap_or_default());
        } else if let Some(headline) = headline {
            panic!("{headline}{}", self.last_lines(LINES_MAX));
        }
    }
}
