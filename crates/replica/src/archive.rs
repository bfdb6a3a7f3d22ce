//! The entries that a member's snapshot has replaced, but that other members may still need.
//!
//! The newest of them are always kept in memory. Without them, a member that is only a little
//! behind when a snapshot is made would have to fetch the whole state. Older entries are only kept
//! while a transfer pins them, in a file that is used as a ring buffer.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use xxhash_rust::xxh3::xxh3_64;

use crate::Output;
use crate::format::message::encode;
use crate::format::stored::{Entry, Log, Position};
use crate::log::to_usize;
use crate::tail::Tail;

/// Consecutive entries of one term in the file.
#[derive(Clone, Copy, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Chunk {
    /// The position before the first entry.
    before: Position,
    /// The position of the last entry.
    last: Position,
    /// Where the chunk begins in the file, in bytes.
    pub(crate) offset: u64,
    /// Its length in bytes.
    pub(crate) len: usize,
    /// The checksum of its bytes.
    sum: u64,
}

impl Chunk {
    fn end(&self) -> u64 {
        self.offset + self.len as u64
    }

    /// Decodes the entries after an index; `None` if these aren't the bytes that were written.
    pub(crate) fn decode(&self, bytes: &[u8], after: u64) -> Option<Vec<Entry>> {
        let mut entries: Vec<Entry> =
            postcard::from_bytes(Some(bytes).filter(|it| xxh3_64(it) == self.sum)?).ok()?;
        Some(entries.split_off(to_usize(after - self.before.index)))
    }
}

/// The limits of an archive, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// What is kept in memory without a pin.
    pub(crate) kept: usize,
    /// What may wait in memory for a slow disk.
    pub(crate) memory: usize,
    /// The size of a chunk.
    pub(crate) chunk: usize,
    /// The size of the file.
    pub(crate) file: u64,
}

/// Consecutive entries that end where the log begins.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Archive {
    /// The older entries, in the file.
    chunks: VecDeque<Chunk>,
    /// The newer entries, in memory.
    pub(crate) recent: Tail,
    /// The chunk that the caller is writing. Its entries are still in memory.
    writing: Option<Chunk>,
}

impl Archive {
    /// Returns true while the file is in use.
    pub(crate) fn has_file(&self) -> bool {
        self.writing.is_some() || !self.chunks.is_empty()
    }

    /// Returns the size of the entries in the file, in bytes.
    pub(crate) fn file_bytes(&self) -> u64 {
        self.chunks.iter().map(|it| it.len as u64).sum()
    }

    /// Returns the index after which this member has all entries, here or in its log.
    pub(crate) fn start(&self, log: &Log) -> u64 {
        let recent = (self.recent.bytes > 0).then(|| self.recent.before());
        self.chunks
            .front()
            .map(|it| it.before)
            .or(recent)
            .map_or(log.snapshot_index(), |it| it.index)
    }

    /// Forgets all entries.
    pub(crate) fn clear(&mut self) {
        *self = Self {
            writing: self.writing,
            ..Self::default()
        };
    }

    /// Takes the log's entries up to this index, which a new snapshot is about to replace.
    pub(crate) fn extend(&mut self, log: &Log, until: u64) {
        self.recent
            .resume(log.position(log.snapshot_index()).unwrap_or_default());
        assert!(
            self.chunks
                .back()
                .is_none_or(|it| it.last == self.recent.before()),
            "the archive has a gap"
        );
        for entry in log.between(0, until) {
            self.recent.push(entry.clone());
        }
    }

    /// Returns the last position that the archive shares with a log whose terms end at the
    /// positions `others`.
    pub(crate) fn last_common_position(&self, others: &[Position]) -> Option<Position> {
        let common = |chunk: &Chunk| {
            let shared = |own: Position| {
                others
                    .iter()
                    .find(|it| it.term == own.term && it.index >= chunk.before.index)
                    .map(|it| own.min(*it))
            };
            shared(chunk.last).or_else(|| shared(chunk.before))
        };
        self.recent
            .last_common_position(others)
            .or_else(|| self.chunks.iter().rev().find_map(common))
    }

    /// Returns the chunk with the entry after this index, if that entry is in the file.
    pub(crate) fn chunk_after(&self, index: u64) -> Option<Chunk> {
        let at = self.chunks.partition_point(|it| it.last.index <= index);
        self.chunks
            .get(at)
            .copied()
            .filter(|it| it.before.index <= index)
    }

    /// Drops the entries that aren't needed if all entries after the index `pin` are, and returns
    /// the next write to the file.
    pub(crate) fn tidy(&mut self, pin: u64, limits: Limits) -> Option<Output> {
        while self
            .chunks
            .pop_front_if(|it| it.last.index <= pin)
            .is_some()
        {}
        self.recent.trim(limits.kept, pin);
        if self.recent.bytes > limits.memory {
            // The disk doesn't keep up, so the pinning member will need another snapshot.
            self.chunks.clear();
            self.recent.trim(limits.kept, u64::MAX);
        }
        if self.recent.bytes <= limits.kept || self.writing.is_some() {
            return None;
        }
        let (before, term, mut size) = (self.recent.before(), self.recent.after(0).next()?.term, 0);
        let fits = |entry: &&Entry| {
            let has_room = size < limits.chunk;
            size += entry.size();
            has_room && entry.term == term
        };
        let entries: Vec<&Entry> = self.recent.after(0).take_while(fits).collect();
        let bytes = encode(&entries);
        let offset = self
            .chunks
            .back()
            .map(Chunk::end)
            .filter(|it| *it < limits.file)
            .unwrap_or(0);
        let last = Position {
            term,
            index: before.index + entries.len() as u64,
        };
        let chunk = *self.writing.insert(Chunk {
            before,
            last,
            offset,
            len: bytes.len(),
            sum: xxh3_64(&bytes),
        });
        let overwritten = self
            .chunks
            .iter()
            .rposition(|it| it.offset < chunk.end() && chunk.offset < it.end());
        self.chunks.drain(..overwritten.map_or(0, |at| at + 1));
        Some(Output::WriteArchive {
            offset,
            bytes: bytes.into(),
        })
    }

    /// Handles the end of a write. After an error, the chunk's entries and all earlier entries are
    /// given up.
    pub(crate) fn on_written(&mut self, is_written: bool) {
        // The entries may have been dropped meanwhile.
        if let Some(chunk) = self.writing.take().filter(|it| {
            it.before == self.recent.before()
                && self.recent.last_common_position(&[it.last]) == Some(it.last)
        }) {
            self.recent.trim(0, chunk.last.index);
            if is_written {
                self.chunks.push_back(chunk);
            } else {
                self.chunks.clear();
            }
        }
    }
}
