//! A replica's log: a snapshot, and the entries after it, as in Raft.
//!
//! The log is changed only through [`Record`]s, which the caller appends to a file. Replaying the
//! stored records in order restores the log after a restart.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use crate::batch::Command;
use crate::format::stored::{
    Batch, Change, Entry, EntryKind, Generation, History, Log, LogCondition, Position, Record,
    Snapshot, SnapshotFile, Voters,
};
use crate::voter::Identity;

impl History {
    /// Returns the generation of a change of the voters that follows the entry with this index.
    pub(crate) fn generation_after(self, index: u64) -> Generation {
        Generation::from(self.forced.number) << 64 | Generation::from(index + 1)
    }
}

impl Entry {
    /// Returns roughly how many bytes of memory the entry takes.
    pub(crate) fn size(&self) -> usize {
        let payload = match &self.kind {
            EntryKind::Commands(batch) => batch.payloads.len(),
            _ => 0,
        };
        128 + payload
    }

    /// Returns the commands in the entry.
    pub(crate) fn commands(&self) -> impl Iterator<Item = Command<'_>> {
        let batch = match &self.kind {
            EntryKind::Commands(batch) => Some(batch),
            _ => None,
        };
        batch.into_iter().flat_map(Batch::commands)
    }

    fn voters(&self) -> Option<&Voters> {
        match &self.kind {
            EntryKind::Voters(voters) | EntryKind::Start(voters, _) => Some(voters),
            _ => None,
        }
    }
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
            Change::Condition(history, trust) => (self.history, self.condition) = (history, trust),
            Change::Truncate(index) => {
                let kept =
                    to_usize(index.saturating_sub(self.snapshot_index())).min(self.entries.len());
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
            Change::Doubt(doubt) => self.doubt = doubt,
        }
    }

    /// Remembers that this disk has a vote, if it is among these voters.
    fn note_vote(&mut self, voters: Option<&Voters>) {
        let generation = voters.and_then(|voters| voters.generation_of(self.disk?));
        self.generation = self.generation.max(generation);
    }

    /// Records the condition in which the log's file was found. Unless that is
    /// [`LogCondition::Sound`], the log loses its identity: it may have lost entries, and the
    /// original of a copy may still be running. Store [`Log::to_record`] before any other record.
    pub fn set_found_condition(&mut self, condition: LogCondition) {
        self.condition = self.condition.min(condition);
        if condition != LogCondition::Sound {
            (self.disk, self.generation) = (None, None);
        }
    }

    /// Returns the identities of the log's cluster and disk, and its committed voters.
    #[must_use]
    pub fn identity(&self) -> Identity {
        let committed = self.voters_at(self.committed.max(self.snapshot_index()));
        Identity {
            history: (!self.is_empty()).then_some(self.history.id),
            disk: self.disk,
            generation: self.generation,
            voters: committed.cloned().unwrap_or_default(),
        }
    }

    /// Drops the snapshot and the entries, because the state is lost. Store [`Log::to_record`]
    /// before any other record.
    pub fn lose_state(&mut self) {
        self.rebase(None);
        self.set_found_condition(LogCondition::Damaged);
    }

    /// Drops the snapshot of an [empty](Log::is_empty) log, so that the state is the initial one.
    /// Store [`Log::to_record`] before any other record.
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

    /// Returns the snapshot's file, which the state is to be loaded from, and the number of
    /// commands in the snapshot; `None` if the state is the initial one.
    #[must_use]
    pub fn snapshot(&self) -> Option<(Option<SnapshotFile>, u64)> {
        let base = self.base.as_ref()?;
        Some((base.file, base.sessions.commands))
    }

    /// Returns the index of the last command that a state's own store must have, to go on from the
    /// snapshot.
    #[must_use]
    pub fn last_executed(&self) -> u64 {
        self.base.as_ref().map_or(0, |base| base.sessions.executed)
    }

    /// Returns the version of the state that was in force at the snapshot; 0 for an
    /// [empty](Log::is_empty) log.
    #[must_use]
    pub fn state_version(&self) -> u32 {
        let base = self.base.as_ref().filter(|_| !self.is_empty());
        base.map_or(0, |base| base.sessions.version)
    }

    /// Returns true if a stored record fits this log. A replica only makes such records.
    pub(crate) fn accepts(&self, record: &Record) -> bool {
        match &record.0 {
            Change::Append(_) => self.base.is_some(),
            Change::All(log) => {
                log.snapshot_index() < u64::MAX / 2
                    && (log.base.is_some() || log.entries.is_empty())
                    && log.bytes == log.entries.iter().map(Entry::size).sum::<usize>()
            }
            _ => true,
        }
    }

    /// Returns true if it has no entry, not even in a snapshot. Such a log may join any history.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.last().index == 0
    }

    pub(crate) fn file(&self) -> Option<SnapshotFile> {
        self.base.as_ref()?.file
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the index of the snapshot's last entry.
    pub(crate) fn snapshot_index(&self) -> u64 {
        self.base.as_ref().map_or(0, |base| base.last.index)
    }

    /// Returns the last entry's position.
    pub(crate) fn last(&self) -> Position {
        let index = self.snapshot_index() + self.entries.len() as u64;
        self.position(index).unwrap_or_default()
    }

    /// Returns the agreed time of the last entry, even if the snapshot has replaced it; `None`
    /// without a snapshot.
    pub(crate) fn last_time(&self) -> Option<Duration> {
        let base = self.base.as_ref()?.sessions.time;
        Some(self.entries.back().map_or(base, |it| it.time))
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
    pub(crate) fn term_ends(&self) -> Vec<Position> {
        let mut ends: Vec<Position> = self.base.iter().map(|base| base.last).collect();
        let mut at = 0;
        while let Some(&Entry { term, .. }) = self.entries.get(at) {
            at = self
                .entries
                .partition_point(|entry| entry.term <= term)
                .max(at + 1);
            ends.pop_if(|end| end.term == term);
            let index = self.snapshot_index() + at as u64;
            ends.push(Position { term, index });
        }
        ends
    }

    /// Returns the last position that this log shares with another log, whose terms end at the
    /// positions `others`. Returns `None` if the snapshot has replaced that position. Within one
    /// term, all logs have the same entries up to where they end.
    pub(crate) fn last_common_position(&self, others: &[Position]) -> Option<Position> {
        let shared = self.term_ends().into_iter().filter_map(|own| {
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
        let before = self
            .entries
            .iter()
            .take(to_usize(index - self.snapshot_index()));
        let base = self.base.as_ref().map(|base| &base.voters);
        before.rev().find_map(Entry::voters).or(base)
    }

    /// Returns an entry that the snapshot doesn't cover.
    pub(crate) fn entry(&self, index: u64) -> Option<&Entry> {
        let after = index.checked_sub(self.snapshot_index() + 1)?;
        self.entries.get(to_usize(after))
    }

    /// Returns the entries after index `after` and up to `until` that the snapshot doesn't cover.
    pub(crate) fn between(&self, after: u64, until: u64) -> impl Iterator<Item = &Entry> {
        let place = |index: u64| {
            to_usize(index.saturating_sub(self.snapshot_index())).min(self.entries.len())
        };
        self.entries.range(place(after)..place(until.max(after)))
    }

    /// Replaces the snapshot. The entries after the new snapshot stay if this log has the
    /// snapshot's last entry.
    pub(crate) fn rebase(&mut self, base: Option<Snapshot>) {
        let last = base.as_ref().map(|base| base.last);
        let dropped = match last.filter(|last| self.contains(*last)) {
            Some(last) => to_usize(last.index - self.snapshot_index()),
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
        let first = self.base.iter().map(|base| base.sessions.time);
        let times = first.chain(self.entries.iter().map(|it| it.time));
        assert!(times.is_sorted(), "the time goes back in the log");
        let bytes: usize = self.entries.iter().map(Entry::size).sum();
        assert_eq!(bytes, self.bytes, "the log's size is miscounted");
    }
}

/// Converts a number of entries or bytes to `usize`.
pub(crate) fn to_usize(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::stored::Term;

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
            let time = Duration::ZERO;
            log.replay(Record(Change::Append(Entry { term, time, kind })));
        }
        log
    }

    #[test]
    fn logs_share_their_last_common_term_up_to_its_earlier_end() {
        let mut own = log(&[1, 1, 2, 2, 2, 4]);
        assert_eq!(own.term_ends(), [at(0, 0), at(1, 2), at(2, 5), at(4, 6)]);
        assert_eq!(
            own.last_common_position(&log(&[1, 1, 2, 3, 3]).term_ends()),
            Some(at(2, 3))
        );
        assert_eq!(
            own.last_common_position(&log(&[3]).term_ends()),
            Some(at(0, 0))
        );
        assert_eq!(own.last_common_position(&Log::default().term_ends()), None);
        own.rebase(Some(snapshot(at(2, 4))));
        assert_eq!(own.last_common_position(&log(&[1, 1, 2]).term_ends()), None);
        assert_eq!(
            own.last_common_position(&log(&[1, 1, 2, 2, 3]).term_ends()),
            Some(at(2, 4))
        );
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
