//! An event of a node.

use std::time::Duration;

use jiff::{Timestamp, ZonedDateTime, tz::TimeZone};
use serde_json::{Map, Value};

/// Level of detail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// Rings, quorum, phases, dropped datagrams, and events around the node.
    Rings,
    /// Also groups, operator calls, and where digests were compared.
    Groups,
    /// Also every datagram, timeout and message.
    Inputs,
}

/// Severity of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    Plain,
    Good,
    Warning,
    Bad,
}

/// An event.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Time of the node.
    pub at: Duration,
    /// Clock of the host, in nanoseconds since 1970.
    pub wall: u64,
    pub detail: Detail,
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

/// Converts to local time.
pub fn local(wall: u64) -> ZonedDateTime {
    let nanos = i128::from(wall);
    let time = Timestamp::from_nanosecond(nanos).unwrap_or(Timestamp::UNIX_EPOCH);
    time.to_zoned_datetime(TimeZone::system())
}

/// An entry without its time.
#[derive(Debug)]
pub(super) struct EntryBody {
    pub(super) detail: Detail,
    pub(super) severity: Severity,
    pub(super) kind: &'static str,
    pub(super) text: String,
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

    pub(super) fn at(self, detail: Detail) -> Self {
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
