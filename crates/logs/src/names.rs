//! Removes names shared by several hosts: cloned machines and containers may all be called `vm`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::event::LogEvent;
use super::input::{Content, Entry, Input, Piece};
use super::signs::{id_in_log, own_id, own_part};
use super::time::Moment;

/// Evidence about the host that wrote a file.
struct Writer<'a> {
    /// Ids of the host according to its own tools, or else its log.
    ids: BTreeSet<u32>,
    addresses: BTreeSet<&'a str>,
    /// corosync's messages, by second.
    messages: BTreeSet<(i64, String)>,
    /// The part of the path that may be a host's name.
    part: Option<(usize, &'a str)>,
}

impl<'a> Writer<'a> {
    fn new(pieces: &[&'a Piece], path: &'a Path) -> Self {
        let logs = pieces.iter().filter_map(|piece| match &piece.content {
            Content::Log(entries) => Some(entries),
            _ => None,
        });
        let log: Vec<&Entry> = logs.flatten().collect();
        let mut ids = own_ids(pieces);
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

    /// Returns true if it has a message that the other one lacks, within the period that both cover.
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
        // A host's journal has fewer messages than corosync's own log; so has a node that noticed less.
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
fn own_ids(pieces: &[&Piece]) -> BTreeSet<u32> {
    pieces.iter().filter_map(|piece| own_id(piece)).collect()
}

/// Removes names shared by several hosts.
pub(crate) fn drop_shared(input: &mut Input) {
    let mut all: BTreeMap<&str, BTreeMap<usize, Vec<&Piece>>> = BTreeMap::new();
    for piece in &input.pieces {
        if let Some(name) = &piece.host {
            let files = all.entry(name).or_default();
            files.entry(piece.place.file).or_default().push(piece);
        }
    }
    let is_shared = |files: &BTreeMap<usize, Vec<&Piece>>| {
        if files.len() == 1 {
            return files.values().any(|pieces| own_ids(pieces).len() > 1);
        }
        let writers = files
            .iter()
            .map(|(file, pieces)| Writer::new(pieces, &input.files[*file]));
        let writers: Vec<Writer<'_>> = writers.collect();
        let mut pairs = writers
            .iter()
            .enumerate()
            .flat_map(|(index, one)| writers[index + 1..].iter().map(move |other| (one, other)));
        pairs.any(|(one, other)| one.is_other_host(other))
    };
    let shared = all
        .iter()
        .filter(|(_, files)| is_shared(files))
        .map(|(name, _)| (*name).to_owned());
    let shared: BTreeSet<String> = shared.collect();
    for piece in &mut input.pieces {
        // Every host may be called `localhost`.
        piece
            .host
            .take_if(|name| name.starts_with("localhost") || shared.contains(name));
    }
}
