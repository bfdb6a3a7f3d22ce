//! The log of a replica, and its records on disk.

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::batch::Batch;

/// The time between two changes of membership. Later terms are greater, and no two are equal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Term {
    pub(crate) number: u64,
    /// A random number, in case two members begin a term with the same number. All terms of one history share its upper half.
    pub(crate) nonce: u64,
}

/// The bits of a nonce that identify the history.
const HISTORY: u64 = u64::MAX << 32;

/// The position of an entry. A log whose last entry has a greater position is more complete. The default precedes the first entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) term: Term,
    pub(crate) index: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: Term,
    pub(crate) kind: EntryKind,
}

impl Entry {
    /// Returns roughly how many bytes of memory the entry takes.
    pub(crate) fn size(&self) -> usize {
        let payload = match &self.kind {
            EntryKind::Commands(batch) => batch.payloads.len(),
            EntryKind::Replicas(_) => 0,
        };
        128 + payload
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum EntryKind {
    Commands(Batch),
    /// These are the replicas from this entry on. Each term begins with one.
    Replicas(BTreeSet<u32>),
}

/// The state after an entry, which replaces all entries up to there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) last: Position,
    pub(crate) replicas: BTreeSet<u32>,
    pub(crate) state: Bytes,
}

/// The stored part of a replica, from which it resumes after a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// This replica follows no earlier term.
    pub(crate) promised: Term,
    /// True once this replica has followed a term. An empty log may result from a lost disk, so it doesn't show what was committed.
    pub(crate) initialized: bool,
    pub(crate) base: Snapshot,
    pub(crate) entries: VecDeque<Entry>,
}

/// A change of a [`Log`]. Storing all records in order stores the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record(pub(crate) Change);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Change {
    /// Follow no earlier term than this one.
    Promise(Term),
    /// Follow a term: keep the entries up to `from`, and append these.
    Adopt {
        term: Term,
        from: u64,
        base: Option<Snapshot>,
        entries: Vec<Entry>,
    },
    Append(Vec<Entry>),
    /// The whole log, compacted.
    All(Box<Log>),
}

impl Record {
    /// Returns true if this record replaces all before it.
    #[must_use]
    pub fn is_whole_log(&self) -> bool {
        matches!(self.0, Change::All(_))
    }

    /// Encodes the record.
    ///
    /// # Panics
    /// Never: memory is the only limit.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        postcard::to_allocvec(self).expect("serialization to a vector never fails")
    }

    /// Decodes a record; `None` if it isn't one.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

impl Log {
    /// Applies a stored record.
    pub fn replay(&mut self, record: Record) {
        match record.0 {
            Change::Adopt {
                term,
                from,
                base,
                entries,
            } => {
                self.promised = term;
                self.initialized = true;
                if let Some(base) = base.filter(|base| base.last.index > self.base.last.index) {
                    self.base = base;
                    self.entries.clear();
                }
                // Entries covered by the snapshot are committed, so they are the same in all logs.
                let covered = self.base.last.index;
                self.entries.truncate(length(from.saturating_sub(covered)));
                let known = length(covered.saturating_sub(from));
                self.entries.extend(entries.into_iter().skip(known));
            }
            Change::Append(entries) => self.entries.extend(entries),
            Change::Promise(term) => self.promised = term,
            Change::All(log) => *self = *log,
        }
    }

    /// Returns the last entry's position.
    pub(crate) fn last(&self) -> Position {
        match self.entries.back() {
            Some(entry) => Position {
                term: entry.term,
                index: self.base.last.index + self.entries.len() as u64,
            },
            None => self.base.last,
        }
    }

    /// Returns the nonce of a term that continues this log.
    pub(crate) fn nonce(&self, random: u64) -> u64 {
        match self.last() {
            Position { index: 0, .. } => random,
            Position { term, .. } => term.nonce & HISTORY | random & !HISTORY,
        }
    }

    /// Returns true if this log is empty, or began with the same first start as that term.
    pub(crate) fn is_related_to(&self, term: Term) -> bool {
        self.nonce(term.nonce) == term.nonce
    }

    /// Returns the latest replicas; `None` before the first term.
    pub(crate) fn replicas(&self) -> Option<&BTreeSet<u32>> {
        let base = Some(&self.base.replicas).filter(|_| self.base.last.index > 0);
        latest(self.entries.iter()).or(base)
    }

    /// Returns all nodes that were replicas since the snapshot.
    pub(crate) fn past_replicas(&self) -> BTreeSet<u32> {
        let changes = self.entries.iter().filter_map(|entry| match &entry.kind {
            EntryKind::Replicas(replicas) => Some(replicas),
            EntryKind::Commands(_) => None,
        });
        let all = changes.chain([&self.base.replicas]);
        all.flatten().copied().collect()
    }

    /// Returns an entry that the snapshot doesn't cover.
    pub(crate) fn entry(&self, index: u64) -> Option<&Entry> {
        let after = index.checked_sub(self.base.last.index + 1)?;
        self.entries.get(length(after))
    }

    /// Returns the entries after `index` that the snapshot doesn't cover.
    pub(crate) fn after(&self, index: u64) -> Vec<Entry> {
        let skipped = length(index.saturating_sub(self.base.last.index));
        self.entries.iter().skip(skipped).cloned().collect()
    }

    /// Replaces the entries up to `index` by a snapshot of the state.
    pub(crate) fn compact(&mut self, index: u64, state: Bytes) {
        if let Some(entry) = self.entry(index) {
            let last = Position {
                term: entry.term,
                index,
            };
            let covered = length(index - self.base.last.index);
            let replicas = latest(self.entries.range(..covered)).unwrap_or(&self.base.replicas);
            self.base = Snapshot {
                last,
                replicas: replicas.clone(),
                state,
            };
            self.entries.drain(..covered);
        }
    }
}

/// Returns the replicas of the last configuration entry.
fn latest<'a>(entries: impl DoubleEndedIterator<Item = &'a Entry>) -> Option<&'a BTreeSet<u32>> {
    entries.rev().find_map(|entry| match &entry.kind {
        EntryKind::Replicas(replicas) => Some(replicas),
        EntryKind::Commands(_) => None,
    })
}

/// Converts a number of entries to `usize`.
fn length(entries: u64) -> usize {
    usize::try_from(entries).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(number: u64) -> Entry {
        let term = Term { number, nonce: 0 };
        Entry {
            term,
            kind: EntryKind::Replicas([1, u32::try_from(number).unwrap()].into()),
        }
    }

    fn adopt(number: u64, from: u64, base: Option<Snapshot>, entries: &[u64]) -> Record {
        Record(Change::Adopt {
            term: entry(number).term,
            from,
            base,
            entries: entries.iter().copied().map(entry).collect(),
        })
    }

    fn terms(log: &Log) -> Vec<u64> {
        log.entries.iter().map(|entry| entry.term.number).collect()
    }

    #[test]
    fn a_new_term_replaces_uncommitted_entries() {
        let mut log = Log::default();
        log.replay(adopt(1, 0, None, &[1, 1, 1]));
        log.replay(adopt(2, 1, None, &[2, 2]));
        assert_eq!(terms(&log), [1, 2, 2]);
        log.compact(2, Bytes::from_static(&[7]));
        assert_eq!((terms(&log), log.last().index), ([2].into(), 3));
        assert_eq!(log.base.replicas, [1, 2].into());
        // Meant for a member that is behind: here, the snapshot covers the first two.
        log.replay(adopt(3, 0, None, &[1, 2, 2, 3]));
        assert_eq!((terms(&log), log.last().index), ([2, 3].into(), 4));
        let all = Record(Change::All(Box::new(log.clone())));
        let read = Record::from_bytes(&all.to_bytes()).unwrap();
        let mut other = Log::default();
        other.replay(adopt(1, 0, None, &[1]));
        other.replay(adopt(3, 2, Some(log.base.clone()), &[2, 3]));
        assert_eq!(other, log);
        other = Log::default();
        other.replay(read);
        assert_eq!(other, log);
    }
}
