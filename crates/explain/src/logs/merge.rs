//! Merges logs whose clocks differ, or that contain the same messages.
//!
//! All members log a new ring at nearly the same moment, so the ring ids give the offset between
//! two clocks. The module `host` uses that both across hosts and across the several logs of one
//! host.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use super::event::LogEvent;
use super::input::Entry;

/// The times of two copies of a message may differ by this many seconds: not every log has
/// fractions of a second, and the journal stamps a line when it receives it.
const COPY: f64 = 2.0;

/// Clocks that differ by fewer seconds are left alone.
const SAME_CLOCK: f64 = 2.0;

fn at(entry: &Entry) -> f64 {
    entry.at.unwrap_or_default().0
}

/// The time in seconds at which each ring was formed, by ring id.
#[derive(Default)]
pub(crate) struct RingTimes(BTreeMap<String, f64>);

impl RingTimes {
    pub(crate) fn add(&mut self, log: &[Entry]) {
        let rings = log.iter().filter_map(|entry| match &entry.event {
            LogEvent::Ring { id, .. } if !id.is_empty() => Some((id.clone(), entry.at?.0)),
            _ => None,
        });
        self.0.extend(rings);
    }

    /// Returns the seconds by which the clock of a log is behind these times. Returns `None` if the
    /// log has none of these rings.
    pub(crate) fn offset(&self, log: &[Entry]) -> Option<f64> {
        let mut other = Self::default();
        other.add(log);
        let offsets = other
            .0
            .iter()
            .filter_map(|(id, at)| Some(self.0.get(id)? - at));
        let offset = offsets.min_by(|one, other| one.abs().total_cmp(&other.abs()))?;
        Some(if offset.abs() > SAME_CLOCK {
            offset
        } else {
            0.0
        })
    }
}

/// Sets the clock of a log forward by some seconds.
pub(crate) fn shift(log: &mut [Entry], seconds: f64) {
    for at in log.iter_mut().filter_map(|entry| entry.at.as_mut()) {
        at.0 += seconds;
    }
}

/// Sorts a host's log by time, and drops messages that two of its parts have: the journal and
/// corosync's own log overlap.
pub(crate) fn sorted_without_duplicates(log: Vec<Entry>) -> Vec<Entry> {
    let mut parts: Vec<Vec<Entry>> = Vec::new();
    for entry in log {
        let continues =
            |last: &Entry| last.place.file == entry.place.file && at(last) - at(&entry) <= COPY;
        let mut last = parts
            .last_mut()
            .filter(|part| part.last().is_some_and(continues));
        match &mut last {
            Some(part) => part.push(entry),
            None => parts.push(vec![entry]),
        }
    }
    let mut parts = join_across_clock_reset(parts);
    parts.sort_by_key(|part| Reverse(part.len()));
    let mut all: Vec<Entry> = Vec::new();
    for mut part in parts {
        let mut rings = RingTimes::default();
        rings.add(&all);
        let offset = rings.offset(&part).unwrap_or(0.0);
        shift(&mut part, offset);
        drop_copies(&mut part, &all);
        all.append(&mut part);
        all.sort_by(|one, other| at(one).total_cmp(&at(other)));
    }
    all
}

/// Joins the parts of a log whose clock was set back in between. Any other part that begins earlier
/// is a copy or an older log, and stays separate.
fn join_across_clock_reset(parts: Vec<Vec<Entry>>) -> Vec<Vec<Entry>> {
    let mut whole: Vec<Vec<Entry>> = Vec::new();
    for mut part in parts {
        match whole.last_mut() {
            Some(before) if is_continued(before, &part) => {
                let (end, start) = (before.last().map_or(0.0, at), part.first().map_or(0.0, at));
                shift(&mut part, end - start);
                before.append(&mut part);
            }
            _ => whole.push(part),
        }
    }
    whole
}

/// Returns true if `part` is from the same file as `before` and has later rings. Ring numbers only
/// grow, whatever the clock does.
fn is_continued(before: &[Entry], part: &[Entry]) -> bool {
    let is_one_file =
        before.last().map(|last| last.place.file) == part.first().map(|first| first.place.file);
    let last = before.iter().rev().find_map(ring_number);
    let first = part.iter().find_map(ring_number);
    is_one_file && last.zip(first).is_some_and(|(last, first)| first > last)
}

/// Returns the number in a ring's id: `1.1f` since corosync 3, `192.168.56.2:1532` before.
fn ring_number(entry: &Entry) -> Option<u64> {
    let LogEvent::Ring { id, .. } = &entry.event else {
        return None;
    };
    match id.rsplit_once(':') {
        Some((_, number)) => number.parse().ok(),
        None => u64::from_str_radix(id.rsplit_once('.')?.1, 16).ok(),
    }
}

/// Removes the messages that another part of the log has, too.
fn drop_copies(part: &mut Vec<Entry>, all: &[Entry]) {
    let text = |entry: &Entry| format!("{:?}", entry.event);
    let mut known: BTreeMap<String, VecDeque<f64>> = BTreeMap::new();
    for entry in all {
        known.entry(text(entry)).or_default().push_back(at(entry));
    }
    part.retain(|entry| {
        let Some(copies) = known.get_mut(&text(entry)) else {
            return true;
        };
        while copies.front().is_some_and(|copy| *copy < at(entry) - COPY) {
            copies.pop_front();
        }
        let has_copy = copies.front().is_some_and(|copy| *copy <= at(entry) + COPY);
        if has_copy {
            copies.pop_front();
        }
        !has_copy
    });
}
