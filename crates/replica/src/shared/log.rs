//! Changes of the log, which the caller has to store, and the limits on what may wait in memory.

use alloc::collections::{BTreeSet, VecDeque};
use core::time::Duration;

use super::Shared;
use crate::format::stored::{Change, Record, Snapshot, SnapshotFile, Term, Voters};
use crate::log::to_usize;
use crate::output::Output;

/// If the program's state can't keep up, the log may hold this many times `buffer_bytes` of
/// unapplied entries.
const UNAPPLIED_BUFFERS: usize = 8;

/// The records that are being stored.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Saves {
    /// The number of the last record that was given to the caller.
    pub(crate) issued: u64,
    /// The number of the last record that the caller has stored.
    pub(crate) done: u64,
    /// The records between `done` and `issued`.
    pub(crate) pending: VecDeque<Save>,
    /// The total size of the entries in the pending records, in bytes.
    pub(crate) bytes: usize,
    /// How long the last record took to be stored.
    pub(crate) sync_time: Duration,
}

/// A record that is being stored.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Save {
    /// When it was issued.
    pub(crate) at: Duration,
    /// The size of its entry.
    pub(crate) bytes: usize,
    /// The term and the index up to which this member may acknowledge the log once the record is
    /// stored.
    pub(crate) stores: Option<(Term, u64)>,
    /// The old snapshot file, which has to be kept until the record is stored.
    pub(crate) replaces: Option<SnapshotFile>,
}

impl Shared {
    /// Returns the index of the last entry in the log that is known to be committed.
    pub(crate) fn known_committed(&self) -> u64 {
        self.progress.apply_limit.max(self.log.committed)
    }

    pub(crate) fn unapplied_bytes(&self) -> usize {
        self.log.bytes().saturating_sub(self.progress.applied_bytes)
    }

    /// Returns how many bytes of applied entries the log may keep.
    pub(crate) fn log_bytes(&self) -> usize {
        let file = self.log.file().filter(|_| !self.config.has_own_store);
        self.config
            .log_bytes
            .max(self.progress.request_bytes)
            .max(file.map_or(0, |it| to_usize(it.len) / 5))
    }

    /// Returns true if the log may take more entries.
    pub(crate) fn can_append(&self) -> bool {
        self.saves.bytes < self.config.buffer_bytes
            && !self.is_left_behind()
            && !self.waits_for_state()
    }

    /// Returns true if the program is so slow that the entries that wait for it have used up their
    /// share of the memory.
    pub(crate) fn waits_for_state(&self) -> bool {
        self.unapplied_bytes() > self.config.buffer_bytes * UNAPPLIED_BUFFERS
            && self.progress.applied < self.progress.apply_limit
            && self.progress.stall.is_none()
    }

    /// Returns true if this member is stuck at a command that it can't apply, and the entries
    /// behind that command have used up their share of the memory.
    pub(crate) fn is_stalled_for_long(&self) -> bool {
        self.progress.stall.is_some()
            && self.log.bytes() > self.log_bytes() + self.config.buffer_bytes * UNAPPLIED_BUFFERS
    }

    /// Returns true if this member is stalled for long, while other members have moved on. It then
    /// takes no more entries, and fetches a snapshot. If nobody has moved on, the log stays open
    /// for the entry that skips the command.
    pub(crate) fn is_left_behind(&self) -> bool {
        let Some(following) = self
            .following
            .as_ref()
            .filter(|_| self.is_stalled_for_long())
        else {
            return false;
        };
        let is_ahead = |node| following.stored_by(node) > self.log.last().index;
        following.is_majority(&self.voters, is_ahead) || !self.members_past_stall().is_empty()
    }

    /// Returns the members that have applied the command at which this member is stuck.
    pub(crate) fn members_past_stall(&self) -> BTreeSet<u32> {
        let stall = self.progress.stall.as_ref();
        stall.map_or_else(BTreeSet::new, |(command, _)| {
            self.members_past(command.index)
        })
    }

    /// Returns the latest voters in the log, or else the first voters.
    pub(crate) fn logged_voters(&self) -> Voters {
        let first = || Voters::first(self.config.voters.iter().map(|node| (*node, None)));
        self.log.voters().map_or_else(first, Voters::clone)
    }

    /// Stores how far the log is committed, if that is news.
    pub(crate) fn save_committed(&mut self) {
        if self.progress.apply_limit > self.log.committed {
            self.save(Change::Committed(self.progress.apply_limit));
        }
    }

    /// Applies a change to the log in memory, and has it stored.
    pub(crate) fn save(&mut self, change: Change) {
        let bytes = match &change {
            Change::Append(entry) => entry.size(),
            _ => 0,
        };
        match change {
            Change::Promise(term) => assert!(term > self.log.promised, "a promise is taken back"),
            Change::Truncate(index) => {
                assert!(
                    index >= self.known_committed(),
                    "a committed entry is dropped"
                );
            }
            _ => {}
        }
        let record = Record(change);
        self.log.replay(record.clone());
        self.request_save(record, bytes, None);
    }

    /// Replaces the log's snapshot.
    pub(crate) fn rebase(&mut self, base: Option<Snapshot>) {
        let replaces = self.log.file();
        self.damaged = None;
        self.log.rebase(base);
        self.request_save(self.log.to_record(), 0, replaces);
        self.announce_snapshot();
    }

    /// Gives a record to the caller to store, and remembers what may be acknowledged afterwards.
    pub(crate) fn request_save(
        &mut self,
        record: Record,
        bytes: usize,
        replaces: Option<SnapshotFile>,
    ) {
        // Every change of the log comes through here.
        let time = self.log.last_time().unwrap_or(self.config.time);
        self.clock.on_log(self.now, self.log.last(), time);
        let stores = match &self.following {
            Some(it) if it.is_matched => Some((it.term, self.log.last().index)),
            _ => None,
        };
        self.saves.pending.push_back(Save {
            at: self.now,
            bytes,
            stores,
            replaces,
        });
        self.saves.bytes += bytes;
        self.saves.issued += 1;
        let id = self.saves.issued;
        self.outputs.push_back(Output::Save { id, record });
    }
}
