//! Detects host names that several machines share: clones and containers may all be called `vm` or
//! `localhost`.
//!
//! Such a name is removed from the input, so that the module `host` doesn't merge the logs of
//! different machines.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::event::LogEvent;
use super::input::{Content, Entry, Input, Section};
use super::signs::{id_in_log, own_id, own_part};
use super::time::Moment;

/// Evidence about the host that wrote a file.
struct WriterEvidence<'a> {
    /// Ids of the host according to its own tools, or else its log.
    ids: BTreeSet<u32>,
    /// The own addresses on link 0 that the file's log shows.
    addresses: BTreeSet<&'a str>,
    /// corosync's events as text, each with its time in whole seconds.
    messages: BTreeSet<(i64, String)>,
    /// The part of the file's path that may be a host's name, and how many parts follow it.
    part: Option<(usize, &'a str)>,
}

impl<'a> WriterEvidence<'a> {
    fn new(sections: &[&'a Section], path: &'a Path) -> Self {
        let logs = sections
            .iter()
            .filter_map(|section| match &section.content {
                Content::Log(entries) => Some(entries),
                _ => None,
            });
        let log: Vec<&Entry> = logs.flatten().collect();
        let mut ids = own_ids(sections);
        if ids.is_empty() {
            ids.extend(id_in_log(log.iter().copied()));
        }
        let addresses = log.iter().filter_map(|entry| match &entry.event {
            LogEvent::OwnAddress {
                address, link: 0, ..
            } => Some(address.as_str()),
            _ => None,
        });
        // These come from the kernel, systemd and Pacemaker.
        let is_other = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::Died(_)
                    | LogEvent::Boots
                    | LogEvent::Fenced(_)
                    | LogEvent::Stopped
                    | LogEvent::DeviceUnreachable
                    | LogEvent::DeviceFails(_)
            )
        };
        let messages = log.iter().filter(|entry| !is_other(&entry.event));
        let messages =
            messages.filter_map(|entry| Some((second(entry.at?), format!("{:?}", entry.event))));
        Self {
            ids,
            addresses: addresses.collect(),
            messages: messages.collect(),
            part: own_part(path),
        }
    }

    /// Returns true if this file has a message that `other` lacks, within the period that `other`
    /// covers.
    fn has_more_messages(&self, other: &Self) -> bool {
        // One log may lack fractions of a second.
        let is_there = |at: i64, text: &String| {
            (at - 1..=at + 1).any(|at| other.messages.contains(&(at, text.clone())))
        };
        let (Some((from, _)), Some((to, _))) = (other.messages.first(), other.messages.last())
        else {
            return false;
        };
        let mut both = self
            .messages
            .iter()
            .filter(|(at, _)| (from..=to).contains(&at));
        both.any(|(at, text)| !is_there(*at, text))
    }

    /// Returns true if their periods overlap.
    fn overlaps(&self, other: &Self) -> bool {
        let period = |one: &Self| Some((one.messages.first()?.0, one.messages.last()?.0));
        let periods = period(self).zip(period(other));
        periods.is_some_and(|((from, to), (begin, end))| from <= end + 1 && begin <= to + 1)
    }

    /// Returns true if another host wrote the other file.
    fn is_other_host(&self, other: &Self) -> bool {
        if are_disjoint(&self.ids, &other.ids) || are_disjoint(&self.addresses, &other.addresses) {
            return true;
        }
        // One file with fewer messages proves nothing, because a host's journal has fewer than
        // corosync's own log. Each must have a message that the other lacks.
        let is_other_path = || {
            let parts = self.part.zip(other.part);
            parts.is_some_and(|((after, one), (others, other))| after == others && one != other)
        };
        self.has_more_messages(other) && other.has_more_messages(self)
            || self.overlaps(other) && is_other_path()
    }
}

/// Returns true if both are known and have no element in common.
fn are_disjoint<T: Ord>(one: &BTreeSet<T>, other: &BTreeSet<T>) -> bool {
    !one.is_empty() && !other.is_empty() && one.is_disjoint(other)
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "two years have 63 million seconds"
)]
fn second(at: Moment) -> i64 {
    at.0 as i64
}

/// Returns the ids of the hosts on which tools ran.
fn own_ids(sections: &[&Section]) -> BTreeSet<u32> {
    sections
        .iter()
        .filter_map(|section| own_id(section))
        .collect()
}

/// Removes names shared by several hosts.
pub(crate) fn drop_shared(input: &mut Input) {
    let mut all: BTreeMap<&str, BTreeMap<usize, Vec<&Section>>> = BTreeMap::new();
    for section in &input.sections {
        if let Some(name) = &section.host {
            let files = all.entry(name).or_default();
            files.entry(section.place.file).or_default().push(section);
        }
    }
    let is_shared = |files: &BTreeMap<usize, Vec<&Section>>| {
        if files.len() == 1 {
            return files.values().any(|sections| own_ids(sections).len() > 1);
        }
        let writers = files
            .iter()
            .map(|(file, sections)| WriterEvidence::new(sections, &input.files[*file]));
        let writers: Vec<WriterEvidence<'_>> = writers.collect();
        let mut pairs = writers
            .iter()
            .enumerate()
            .flat_map(|(index, one)| writers[index + 1..].iter().map(move |other| (one, other)));
        pairs.any(|(one, other)| one.is_other_host(other))
    };
    let shared = all
        .iter()
        // `ringwright collect` knows which node each file is from.
        .filter(|(name, files)| !input.collected.contains(**name) && is_shared(files))
        .map(|(name, _)| (*name).to_owned());
    let shared: BTreeSet<String> = shared.collect();
    for section in &mut input.sections {
        // Every host may be called `localhost`.
        section
            .host
            .take_if(|name| name.starts_with("localhost") || shared.contains(name));
    }
}
