//! An entry: one line in the description of a replayed journal.
//!
//! The module `story` creates entries from the steps of a replay, and `show` prints them.

use std::time::Duration;

use jiff::{Timestamp, ZonedDateTime, tz::TimeZone};
use serde_json::{Map, Value};

/// The level of detail from which an entry is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// Rings, quorum, phases, dropped datagrams, and events around the node.
    Rings,
    /// Also groups, operator calls, and where digests were compared.
    Groups,
    /// Also every datagram, timeout and message.
    Inputs,
}

/// The severity of an entry, which decides its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Neither good nor bad.
    Plain,
    /// A recovery, such as a new ring or regained quorum.
    Good,
    /// Something unusual that may do harm.
    Warning,
    /// A failure, such as a lost node or lost quorum.
    Bad,
}

/// The description of one event in a journal.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The time since the node's start.
    pub at: Duration,
    /// Clock of the host, in nanoseconds since 1970.
    pub wall: u64,
    /// The level of detail from which it is shown.
    pub detail: Detail,
    /// Whether it is good or bad.
    pub severity: Severity,
    /// Name of the event's type.
    pub kind: &'static str,
    /// Description.
    pub text: String,
    /// Values for JSON.
    pub values: Map<String, Value>,
}

impl Entry {
    /// Returns the local time by the host's clock.
    pub fn local(&self) -> ZonedDateTime {
        local(self.wall)
    }
}

/// Converts nanoseconds since 1970 to the local time zone.
pub fn local(wall: u64) -> ZonedDateTime {
    let nanos = i128::from(wall);
    let time = Timestamp::from_nanosecond(nanos).unwrap_or(Timestamp::UNIX_EPOCH);
    time.to_zoned_datetime(TimeZone::system())
}

/// An entry without its time.
#[derive(Debug)]
pub(super) struct EntryBody {
    /// The level of detail from which it is shown.
    pub(super) detail: Detail,
    /// Whether it is good or bad.
    pub(super) severity: Severity,
    /// The name of the event's type.
    pub(super) kind: &'static str,
    /// The description.
    pub(super) text: String,
    /// Further values for JSON.
    pub(super) values: Map<String, Value>,
}

impl EntryBody {
    /// Creates an entry that is always shown and neither good nor bad.
    pub(super) fn new(kind: &'static str, text: impl Into<String>) -> Self {
        Self {
            detail: Detail::Rings,
            severity: Severity::Plain,
            kind,
            text: text.into(),
            values: Map::new(),
        }
    }

    /// Sets the level of detail from which the entry is shown.
    pub(super) fn with_detail(self, detail: Detail) -> Self {
        Self { detail, ..self }
    }

    pub(super) fn severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    pub(super) fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.values.insert(key.to_owned(), value.into());
        self
    }

    pub(super) fn timed(self, at: Duration, wall: u64) -> Entry {
        let Self {
            detail,
            severity,
            kind,
            text,
            values,
        } = self;
        Entry {
            at,
            wall,
            detail,
            severity,
            kind,
            text,
            values,
        }
    }
}
