//! The log of a replica, and its records on disk.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::batch::{Batch, Command};
use crate::sessions::Sessions;
use crate::voter::{DiskId, Generation, Identity, Voters};

/// The time in which one sequencer orders the entries. Later terms are greater, and no two are equal.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) struct Term {
    pub(crate) number: u64,
    /// A random number, in case two members begin a term with the same number.
    pub(crate) nonce: u64,
}

/// The identity of all logs that go back to one first start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct History {
    pub(crate) id: u64,
    /// The last term that an operator has forced. It supersedes all logs with an earlier one.
    pub(crate) forced: Term,
}

impl History {
    /// Returns the generation of a change of the voters that follows the entry with this index.
    pub(crate) fn generation_after(self, index: u64) -> Generation {
        Generation::from(self.forced.number) << 64 | Generation::from(index + 1)
    }
}

/// The position of an entry. A log whose last entry has a greater position is more complete. The default precedes the first entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) struct Position {
    pub(crate) term: Term,
    pub(crate) index: u64,
}

/// Whether a log still has everything that its replica has acknowledged.
///
/// A log that is found in any other condition than sound gets a new identity, and so loses its vote. A log that is damaged while its
/// replica runs keeps its vote, but is no witness of what was committed. Each log becomes sound once it has stored the beginning of a term
/// that witnesses have agreed on.
///
/// Source: Alagappan and others, "Protocol-Aware Recovery for Consensus-Based Storage", 2018.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub enum Trust {
    /// A part of it is lost.
    Damaged,
    /// It is new, or its disk was wiped.
    #[default]
    Blank,
    /// Another program has written its file, which may be an old backup.
    Copied,
    /// It has everything.
    Sound,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: Term,
    pub(crate) kind: EntryKind,
}

impl Entry {
    /// Returns roughly how many bytes of memory the entry takes.
    pub(crate) fn size(&self) -> usize {
        let payload = match &self.kind {
            EntryKind::Commands(batch) => batch.payloads.len(),
            EntryKind::Voters(_) | EntryKind::Skip(_) => 0,
        };
        128 + payload
    }

    /// Returns the commands in the entry.
    pub(crate) fn commands(&self) -> impl Iterator<Item = Command<'_>> {
        let batch = match &self.kind {
            EntryKind::Commands(batch) => Some(batch),
            EntryKind::Voters(_) | EntryKind::Skip(_) => None,
        };
        batch.into_iter().flat_map(Batch::commands)
    }

    fn voters(&self) -> Option<&Voters> {
        match &self.kind {
            EntryKind::Voters(voters) => Some(voters),
            EntryKind::Commands(_) | EntryKind::Skip(_) => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum EntryKind {
    Commands(Batch),
    /// These are the voters from this entry on. Each term begins with one.
    Voters(Voters),
    /// The command with this index, in an earlier entry, isn't applied.
    Skip(u64),
}

/// The bytes of a snapshot, which the caller keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct File {
    /// Their number.
    pub len: u64,
    /// Their checksum.
    pub sum: u64,
    /// The [version](crate::Config::with_version) of the state in them.
    pub version: u32,
}

/// The state after an entry, which replaces all entries up to there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) last: Position,
    pub(crate) voters: Voters,
    pub(crate) sessions: Sessions,
    /// `None` if the state's own store has it.
    pub(crate) file: Option<File>,
}

/// The stored part of a replica, from which it resumes after a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Log {
    /// Its identity; `None` until a replica has drawn one.
    pub(crate) disk: Option<DiskId>,
    /// When this disk last got a vote, by any entry that the log has ever had.
    pub(crate) generation: Option<Generation>,
    pub(crate) history: History,
    /// This replica follows no earlier term.
    pub(crate) promised: Term,
    pub(crate) trust: Trust,
    /// `None` until the replica has its history's first state, or a later one. There are no entries without it.
    pub(crate) base: Option<Snapshot>,
    entries: VecDeque<Entry>,
    /// The entries up to this index were committed. It only serves to notice that the others have lost them, and may lag behind.
    pub(crate) committed: u64,
    /// The sum of the entries' sizes.
    bytes: usize,
}

/// A change of a [`Log`]. Storing all records in order stores the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record(pub(crate) Change);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Change {
    /// The log has this identity.
    Disk(DiskId),
    /// Follow no earlier term than this one.
    Promise(Term),
    Trust(History, Trust),
    /// Drop the entries after this index.
    Truncate(u64),
    Append(Entry),
    Committed(u64),
    /// The whole log.
    All(Box<Log>),
}

impl Record {
    /// Returns true if this record replaces all before it.
    #[must_use]
    pub fn is_whole_log(&self) -> bool {
        matches!(self.0, Change::All(_))
    }
}

impl Log {
    /// Applies a stored record.
    pub fn replay(&mut self, record: Record) {
        match record.0 {
            Change::Disk(disk) => self.disk = Some(disk),
            Change::Promise(term) => self.promised = term,
            Change::Trust(history, trust) => (self.history, self.trust) = (history, trust),
            Change::Truncate(index) => {
                let kept = length(index.saturating_sub(self.covered())).min(self.entries.len());
                self.bytes -= self
                    .entries
                    .drain(kept..)
                    .map(|it| it.size())
                    .sum::<usize>();
            }
            Change::Append(entry) => {
                self.note_vote(entry.voters());
                self.bytes += entry.size();
                self.entries.push_back(entry);
            }
            Change::Committed(index) => self.committed = index,
            Change::All(log) => *self = *log,
        }
    }

    /// Remembers that this disk has a vote, if it is among these voters.
    fn note_vote(&mut self, voters: Option<&Voters>) {
        let generation = voters.and_then(|voters| voters.generation_of(self.disk?));
        self.generation = self.generation.max(generation);
    }

    /// Says in which condition the log was found. Unless that is [`Trust::Sound`], the log loses its identity, because it may have lost
    /// something, and a copy's original may still be running. Store [`Log::to_record`] before any other record.
    pub fn doubt(&mut self, trust: Trust) {
        self.trust = self.trust.min(trust);
        if trust != Trust::Sound {
            (self.disk, self.generation) = (None, None);
        }
    }

    /// Returns what the log is.
    #[must_use]
    pub fn identity(&self) -> Identity {
        let committed = self.voters_at(self.committed.max(self.covered()));
        Identity {
            history: (!self.is_empty()).then_some(self.history.id),
            disk: self.disk,
            generation: self.generation,
            voters: committed.cloned().unwrap_or_default(),
        }
    }

    /// Drops the snapshot and the entries, because the state is lost. Store [`Log::to_record`] before any other record.
    pub fn lose_state(&mut self) {
        self.rebase(None);
        self.doubt(Trust::Damaged);
    }

    /// Drops the snapshot of an [empty](Log::is_empty) log, so that the state is the initial one. Store [`Log::to_record`] before any other
    /// record.
    pub fn forget_snapshot(&mut self) {
        if self.is_empty() {
            self.rebase(None);
        }
    }

    /// Returns a record that replaces all before it.
    #[must_use]
    pub fn to_record(&self) -> Record {
        Record(Change::All(Box::new(self.clone())))
    }

    /// Returns the snapshot's file, which the state is to be loaded from, and the number of commands in the snapshot; `None` if the
    /// state is the initial one. Without a file, the state's own store must have at least these commands.
    #[must_use]
    pub fn snapshot(&self) -> Option<(Option<File>, u64)> {
        let base = self.base.as_ref()?;
        Some((base.file, base.sessions.commands))
    }

    /// Returns true if it has no entry, not even in a snapshot. Such a log may join any history.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.last().index == 0
    }

    pub(crate) fn file(&self) -> Option<File> {
        self.base.as_ref()?.file
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the index of the snapshot's last entry.
    pub(crate) fn covered(&self) -> u64 {
        self.base.as_ref().map_or(0, |base| base.last.index)
    }

    /// Returns the last entry's position.
    pub(crate) fn last(&self) -> Position {
        let index = self.covered() + self.entries.len() as u64;
        self.position(index).unwrap_or_default()
    }

    /// Returns the position of an entry, or of the snapshot's last one.
    pub(crate) fn position(&self, index: u64) -> Option<Position> {
        let base = self.base.as_ref()?.last;
        let term = self.entry(index).map(|entry| entry.term);
        let term = term.or((index == base.index).then_some(base.term))?;
        Some(Position { term, index })
    }

    pub(crate) fn contains(&self, position: Position) -> bool {
        self.position(position.index) == Some(position)
    }

    /// Returns the last position of each term, from the snapshot's on.
    pub(crate) fn ends(&self) -> Vec<Position> {
        let mut ends: Vec<Position> = self.base.iter().map(|base| base.last).collect();
        let mut at = 0;
        while let Some(&Entry { term, .. }) = self.entries.get(at) {
            at = self
                .entries
                .partition_point(|entry| entry.term <= term)
                .max(at + 1);
            ends.pop_if(|end| end.term == term);
            let index = self.covered() + at as u64;
            ends.push(Position { term, index });
        }
        ends
    }

    /// Returns the last position that this log shares with one whose terms have these [ends](Self::ends), if it still knows it. All logs
    /// have the same entries in a term, up to where they end.
    pub(crate) fn shared(&self, others: &[Position]) -> Option<Position> {
        let shared = self.ends().into_iter().filter_map(|own| {
            let other = others.iter().find(|other| other.term == own.term)?;
            Some(own.min(*other))
        });
        shared.max().filter(|position| self.contains(*position))
    }

    /// Returns the latest voters; `None` before the first term.
    pub(crate) fn voters(&self) -> Option<&Voters> {
        self.voters_at(self.last().index)
            .filter(|_| !self.is_empty())
    }

    pub(crate) fn voters_at(&self, index: u64) -> Option<&Voters> {
        let before = self.entries.iter().take(length(index - self.covered()));
        let base = self.base.as_ref().map(|base| &base.voters);
        before.rev().find_map(Entry::voters).or(base)
    }

    /// Returns an entry that the snapshot doesn't cover.
    pub(crate) fn entry(&self, index: u64) -> Option<&Entry> {
        let after = index.checked_sub(self.covered() + 1)?;
        self.entries.get(length(after))
    }

    /// Returns the entries after index `after` and up to `until` that the snapshot doesn't cover.
    pub(crate) fn between(&self, after: u64, until: u64) -> impl Iterator<Item = &Entry> {
        let place =
            |index: u64| length(index.saturating_sub(self.covered())).min(self.entries.len());
        self.entries.range(place(after)..place(until.max(after)))
    }

    /// Replaces the snapshot. The entries after the new one stay if they follow from it.
    pub(crate) fn rebase(&mut self, base: Option<Snapshot>) {
        let last = base.as_ref().map(|base| base.last);
        let dropped = match last.filter(|last| self.contains(*last)) {
            Some(last) => length(last.index - self.covered()),
            None => self.entries.len(),
        };
        self.bytes -= self
            .entries
            .drain(..dropped)
            .map(|it| it.size())
            .sum::<usize>();
        // The first state is made before any entry has confirmed its voters.
        let confirmed = base.as_ref().filter(|base| base.last.index > 0);
        self.note_vote(confirmed.map(|base| &base.voters));
        self.base = base;
        self.committed = self.committed.min(self.last().index);
    }

    /// Panics if the log contradicts itself.
    pub(crate) fn check(&self) {
        assert!(
            self.base.is_some() || self.entries.is_empty(),
            "entries have no state to follow"
        );
        assert!(
            self.committed <= self.last().index,
            "a committed entry is gone"
        );
        let terms = self.entries.iter().map(|it| it.term);
        let first = self.base.iter().map(|base| base.last.term);
        assert!(first.chain(terms).is_sorted(), "terms go back in the log");
        let bytes: usize = self.entries.iter().map(Entry::size).sum();
        assert_eq!(bytes, self.bytes, "the log's size is miscounted");
    }
}

/// Converts a number of entries or bytes to `usize`.
pub(crate) fn length(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(number: u64, index: u64) -> Position {
        let term = Term { number, nonce: 0 };
        Position { term, index }
    }

    fn snapshot(last: Position) -> Snapshot {
        Snapshot {
            last,
            ..Snapshot::default()
        }
    }

    /// Returns a log with one entry for each of these terms.
    fn log(terms: &[u64]) -> Log {
        let mut log = Log::default();
        log.rebase(Some(Snapshot::default()));
        for &number in terms {
            let (term, kind) = (at(number, 0).term, EntryKind::Skip(0));
            log.replay(Record(Change::Append(Entry { term, kind })));
        }
        log
    }

    #[test]
    fn logs_share_their_last_common_term_up_to_its_earlier_end() {
        let mut own = log(&[1, 1, 2, 2, 2, 4]);
        assert_eq!(own.ends(), [at(0, 0), at(1, 2), at(2, 5), at(4, 6)]);
        assert_eq!(own.shared(&log(&[1, 1, 2, 3, 3]).ends()), Some(at(2, 3)));
        assert_eq!(own.shared(&log(&[3]).ends()), Some(at(0, 0)));
        assert_eq!(own.shared(&Log::default().ends()), None);
        own.rebase(Some(snapshot(at(2, 4))));
        assert_eq!(own.shared(&log(&[1, 1, 2]).ends()), None);
        assert_eq!(own.shared(&log(&[1, 1, 2, 2, 3]).ends()), Some(at(2, 4)));
    }

    #[test]
    fn a_snapshot_keeps_only_the_entries_that_follow_from_it() {
        let mut own = log(&[1, 1, 2, 2]);
        own.rebase(Some(snapshot(at(1, 2))));
        assert_eq!((own.last(), own.bytes()), (at(2, 4), 256));
        own.rebase(Some(snapshot(at(3, 3))));
        assert_eq!((own.last(), own.bytes()), (at(3, 3), 0));
    }
}
