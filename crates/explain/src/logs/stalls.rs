//! Collects each host's stalls, and the time that its logs cover, for `ringwright bench timers`.
//!
//! The rest of this crate looks at one incident, so it ignores years and drops old events. A rate
//! of stalls needs both.

use std::collections::BTreeMap;
use std::path::Path;

use ringwright_conf::CorosyncVersion;

use super::event::LogEvent;
use super::line::{Line, Place};
use super::time::{Moment, YEAR};

/// The most hosts, and the most stalls of one host.
const KEPT_MAX: usize = 10_000;
/// A line from before this year is from a clock that wasn't set yet.
const YEAR_MIN: u16 = 2005;
/// Lines within this many seconds are about the same stall: corosync's main loop and its ring both
/// report it, perhaps to several logs.
const SAME_STALL: f64 = 1.5;

/// A time in which a daemon wasn't scheduled.
#[derive(Clone, Copy, Debug)]
pub struct Stall {
    /// The logged length in seconds, which is never shorter than the stall; 0 if the line has none.
    pub seconds: f64,
    /// The line that reports it.
    pub place: Place,
    /// The year in the line's timestamp; `None` for formats without a year, such as syslog's.
    year: Option<u16>,
    /// The time in the line's timestamp; `None` for a line without a timestamp.
    at: Option<Moment>,
}

/// What one host's logs say about its stalls.
#[derive(Debug, Default)]
pub struct HostStalls {
    /// The stalls, in the order in which they were read.
    pub stalls: Vec<Stall>,
    /// The highest threshold for logging a stall that a line names, in seconds; 0 if there is none.
    pub threshold: f64,
    /// True if the host has lost its token or a member.
    pub has_losses: bool,
    /// The times of the first and the last line in seconds, by whether they include years, and by
    /// the file.
    spans: BTreeMap<(bool, usize), (f64, f64)>,
}

impl HostStalls {
    /// Returns the seconds that the logs cover. Logs with and without years may overlap, so only
    /// the longer kind counts.
    pub fn covered(&self) -> f64 {
        let union = |has_years| {
            let mut spans: Vec<_> = self
                .spans
                .iter()
                .filter(|(key, _)| key.0 == has_years)
                .map(|(_, span)| *span)
                .collect();
            spans.sort_by(|one, other| one.0.total_cmp(&other.0));
            spans
                .iter()
                .fold((0.0, 0.0), |(sum, end), (from, to)| {
                    (sum + (to - from.max(end)).max(0.0), to.max(end))
                })
                .0
        };
        f64::max(union(true), union(false))
    }

    fn add_stall(&mut self, stall: Stall) {
        let is_same = |known: &&mut Stall| {
            let is_near =
                |(one, other): (Moment, Moment)| (one.0 % YEAR - other.0 % YEAR).abs() < SAME_STALL;
            known.at.zip(stall.at).is_some_and(is_near)
                && known
                    .year
                    .zip(stall.year)
                    .is_none_or(|(one, other)| one == other)
        };
        match self.stalls.iter_mut().find(is_same) {
            Some(known) => known.seconds = known.seconds.max(stall.seconds),
            None => self.stalls.push(stall),
        }
    }
}

/// The stalls in all logs.
#[derive(Debug, Default)]
pub struct Stalls {
    /// The stalls by the host's name, or by the file's name if its lines name no host.
    pub hosts: BTreeMap<String, HostStalls>,
    /// True if there were too many hosts or stalls to keep.
    pub is_incomplete: bool,
    /// The highest version with which corosync has logged a start.
    pub version: Option<CorosyncVersion>,
    /// The number of stalls and spans of all hosts.
    kept: usize,
}

impl Stalls {
    /// Takes in a line of corosync or ringwright, and its events.
    pub(crate) fn add(
        &mut self,
        (path, place): (&Path, Place),
        (whole, line): (&str, &Line<'_>),
        events: &[LogEvent],
    ) {
        if self.is_incomplete {
            return;
        }
        // Rotated files belong to one host.
        let of_file = || {
            path.with_file_name(path.file_prefix().unwrap_or_default())
                .display()
                .to_string()
        };
        let name = line
            .host
            .and_then(|it| it.split('.').next())
            .map_or_else(of_file, str::to_lowercase);
        let host = self.hosts.entry(name).or_default();
        self.kept -= host.stalls.len() + host.spans.len();
        let year = whole
            .split_once('-')
            .and_then(|(year, _)| year.parse::<u16>().ok());
        if let Some(at) = line.at.filter(|_| year.is_none_or(|it| it >= YEAR_MIN)) {
            let at = year.map_or(at.0, |year| f64::from(year) * YEAR + at.0 % YEAR);
            let span = host
                .spans
                .entry((year.is_some(), place.file))
                .or_insert((at, at));
            *span = (span.0.min(at), span.1.max(at));
        }
        for event in events {
            if matches!(event, LogEvent::Starts) {
                // corosync 2 puts its version in quotes, and a package may append its own.
                let mut words = line.text.split([' ', '\'', '-']);
                self.version = self.version.max(words.find_map(|word| word.parse().ok()));
            }
            host.has_losses |= matches!(event, LogEvent::Vanished(_))
                || line.text.starts_with("A processor failed");
            if let LogEvent::Paused(ms) = event {
                let threshold = whole
                    .split_once("threshold is ")
                    .and_then(|(_, rest)| rest.split(['.', ' ']).next()?.parse::<u32>().ok());
                host.threshold = host
                    .threshold
                    .max(f64::from(threshold.unwrap_or(0)) / 1000.0);
                host.add_stall(Stall {
                    seconds: ms / 1000.0,
                    place,
                    year,
                    at: line.at,
                });
            }
        }
        self.kept += host.stalls.len() + host.spans.len();
        self.is_incomplete =
            host.stalls.len().max(self.hosts.len()) > KEPT_MAX || self.kept > 32 * KEPT_MAX;
    }
}
