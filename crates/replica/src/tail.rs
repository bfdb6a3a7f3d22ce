//! A queue of a term's latest entries. A member keeps one for the entries that its log can't take
//! yet, and one for the entries that its snapshot has just replaced. The sequencer keeps one for
//! each follower whose stream is full.

use alloc::collections::VecDeque;

use crate::format::stored::{Entry, Position};
use crate::log::to_usize;

/// Consecutive entries.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Tail {
    /// The position of the entry before the first queued entry.
    before: Position,
    /// The entries.
    entries: VecDeque<Entry>,
    /// The sum of their sizes.
    pub(crate) bytes: usize,
}

impl Tail {
    pub(crate) fn before(&self) -> Position {
        self.before
    }

    /// Returns the position of the term's latest entry.
    pub(crate) fn end(&self) -> Position {
        Position {
            term: self.entries.back().map_or(self.before.term, |it| it.term),
            index: self.before.index + self.entries.len() as u64,
        }
    }

    /// Returns the last position that this queue shares with a log whose terms end at the positions
    /// `others`.
    pub(crate) fn last_common_position(&self, others: &[Position]) -> Option<Position> {
        let shared = others.iter().filter_map(|other| {
            let count = self.entries.partition_point(|it| it.term <= other.term);
            let own = Position {
                term: count
                    .checked_sub(1)
                    .map_or(self.before.term, |at| self.entries[at].term),
                index: self.before.index + count as u64,
            };
            (own.term == other.term && other.index >= self.before.index).then(|| own.min(*other))
        });
        shared.max().filter(|_| !self.entries.is_empty())
    }

    /// Returns the entries after this index.
    pub(crate) fn after(&self, index: u64) -> impl Iterator<Item = &Entry> {
        let known = to_usize(index.saturating_sub(self.before.index));
        self.entries.range(known.min(self.entries.len())..)
    }

    /// Makes the next entry follow the position `last`. The queued entries are dropped unless they
    /// end there.
    pub(crate) fn resume(&mut self, last: Position) {
        if self.end() != last {
            *self = Self {
                before: last,
                ..Self::default()
            };
        }
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        self.bytes += entry.size();
        self.entries.push_back(entry);
    }

    /// Drops the oldest entries while the queue has more than `limit` bytes, but none after the
    /// index `stored`. A majority has the dropped entries, so they can be fetched later.
    pub(crate) fn trim(&mut self, limit: usize, stored: u64) {
        while self.bytes > limit && self.before.index < stored && self.pop().is_some() {}
    }

    pub(crate) fn pop(&mut self) -> Option<Entry> {
        let entry = self.entries.pop_front()?;
        self.bytes -= entry.size();
        (self.before.term, self.before.index) = (entry.term, self.before.index + 1);
        Some(entry)
    }
}
