//! The receive window: a ring's messages, stored by sequence number.
//!
//! A message stays here until it is delivered and all members are known to have it, since until
//! then a member may request it again. The gaps tell this node what to request.

use alloc::collections::VecDeque;

use bytes::Bytes;

use super::seq::Seq;
use crate::NodeId;

/// Maximum distance between the oldest stored message and the newest, as in corosync's sort queue.
pub(super) const WINDOW_MAX: u32 = 16384;

/// A received message, as its datagram.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct StoredMessage {
    /// The whole frame, ready to be resent.
    pub(super) datagram: Bytes,
    /// The node that first sent the message.
    pub(super) from: NodeId,
    /// True if the message wraps a message of an older ring, as in recovery.
    pub(super) encapsulated: bool,
}

/// The place of one sequence number in the window.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Slot {
    /// Not received; seen missing at this many token visits.
    Missing(u32),
    Have(StoredMessage),
}

/// The result of storing a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InsertResult {
    New,
    Duplicate,
    /// Too far ahead to be stored.
    OutOfWindow,
}

/// Messages ordered by sequence number, with gaps.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Window {
    /// All messages up to this sequence number have been freed.
    freed: Seq,
    /// One slot for each sequence number after `freed`.
    slots: VecDeque<Slot>,
    /// "All received up to": this node has every message up to this sequence number.
    aru: Seq,
    /// The highest sequence number that has been received.
    high: Seq,
}

impl Window {
    /// Creates an empty window whose first message follows `origin`.
    pub(super) fn starting_after(origin: Seq) -> Self {
        Self {
            freed: origin,
            slots: VecDeque::new(),
            aru: origin,
            high: origin,
        }
    }

    /// Returns the number up to which all messages were received.
    pub(super) fn aru(&self) -> Seq {
        self.aru
    }

    pub(super) fn high(&self) -> Seq {
        self.high
    }

    /// Returns the number up to which all messages were freed.
    pub(super) fn freed(&self) -> Seq {
        self.freed
    }

    /// Returns true if no message is missing below the highest received one.
    pub(super) fn is_complete(&self) -> bool {
        self.aru == self.high
    }

    pub(super) fn get(&self, seq: Seq) -> Option<&StoredMessage> {
        match self.slots.get(self.index(seq)?)? {
            Slot::Have(stored) => Some(stored),
            Slot::Missing(_) => None,
        }
    }

    pub(super) fn insert(&mut self, seq: Seq, stored: StoredMessage) -> InsertResult {
        // Only messages that were received are freed, so this one is a late retransmission.
        if !seq.follows(self.freed) {
            return InsertResult::Duplicate;
        }
        if seq.ahead_of(self.freed) > WINDOW_MAX {
            return InsertResult::OutOfWindow;
        }
        let index = self.slot_index(seq);
        if matches!(self.slots[index], Slot::Have(_)) {
            return InsertResult::Duplicate;
        }
        self.slots[index] = Slot::Have(stored);
        self.high = self.high.later(seq);
        while self.get(self.aru.next()).is_some() {
            self.aru = self.aru.next();
        }
        InsertResult::New
    }

    /// Frees all messages up to `seq`.
    pub(super) fn free(&mut self, seq: Seq) {
        while seq.follows(self.freed) && self.slots.pop_front().is_some() {
            self.freed = self.freed.next();
        }
    }

    /// Counts one more token visit for each message up to `last` that is missing. Returns the
    /// messages to request: at most `capacity` of those that have been missing for `visits` visits,
    /// leaving out those for which `asked` returns true.
    pub(super) fn count_missing_visits(
        &mut self,
        last: Seq,
        visits: u32,
        capacity: usize,
        asked: impl Fn(Seq) -> bool,
    ) -> alloc::vec::Vec<Seq> {
        let mut overdue = alloc::vec::Vec::new();
        let mut seq = self.aru.next();
        while !seq.follows(last) && overdue.len() < capacity {
            let index = self.slot_index(seq);
            if let Slot::Missing(seen) = &mut self.slots[index] {
                *seen += 1;
                if *seen >= visits && !asked(seq) {
                    overdue.push(seq);
                }
            }
            seq = seq.next();
        }
        overdue
    }

    /// Returns the messages after `seq` in order, skipping gaps.
    pub(super) fn after(&self, seq: Seq) -> impl Iterator<Item = (Seq, &StoredMessage)> {
        let skip = if seq.follows(self.freed) {
            seq.ahead_of(self.freed)
        } else {
            0
        };
        let first = self.freed.plus(skip).next();
        let mut next = first;
        self.slots
            .iter()
            .skip(skip as usize)
            .filter_map(move |slot| {
                let seq = next;
                next = next.next();
                match slot {
                    Slot::Have(stored) => Some((seq, stored)),
                    Slot::Missing(_) => None,
                }
            })
    }

    fn index(&self, seq: Seq) -> Option<usize> {
        seq.follows(self.freed)
            .then(|| seq.ahead_of(self.freed) as usize - 1)
    }

    /// Returns the index of `seq`'s slot, creating it if necessary. `seq` must be within the
    /// window.
    fn slot_index(&mut self, seq: Seq) -> usize {
        let ahead = seq.ahead_of(self.freed);
        assert!(
            (1..=WINDOW_MAX).contains(&ahead),
            "{seq:?} is outside the window after {:?}",
            self.freed
        );
        let index = ahead as usize - 1;
        if index >= self.slots.len() {
            self.slots.resize(index + 1, Slot::Missing(0));
        }
        index
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message() -> StoredMessage {
        StoredMessage {
            datagram: Bytes::new(),
            from: NodeId(1),
            encapsulated: false,
        }
    }

    #[test]
    fn aru_stops_before_the_first_gap() {
        let mut w = Window::default();
        for seq in [1, 2, 4] {
            assert_eq!(w.insert(Seq(seq), message()), InsertResult::New);
        }
        assert_eq!(
            (w.aru(), w.high(), w.is_complete()),
            (Seq(2), Seq(4), false)
        );
        assert_eq!(w.insert(Seq(3), message()), InsertResult::New);
        assert_eq!((w.aru(), w.is_complete()), (Seq(4), true));
        assert_eq!(w.insert(Seq(3), message()), InsertResult::Duplicate);
    }

    #[test]
    fn messages_beyond_the_window_are_rejected() {
        let mut w = Window::default();
        assert_eq!(
            w.insert(Seq(WINDOW_MAX + 1), message()),
            InsertResult::OutOfWindow
        );
        assert_eq!(w.insert(Seq(WINDOW_MAX), message()), InsertResult::New);
        assert_eq!(w.insert(Seq(u32::MAX), message()), InsertResult::Duplicate);
    }

    #[test]
    fn missing_message_is_overdue_at_the_fifth_visit() {
        let mut w = Window::default();
        w.insert(Seq(2), message());
        for _ in 0..4 {
            assert!(w.count_missing_visits(Seq(2), 5, 30, |_| false).is_empty());
        }
        assert_eq!(w.count_missing_visits(Seq(2), 5, 30, |_| false), [Seq(1)]);
        assert!(
            w.count_missing_visits(Seq(2), 5, 30, |seq| seq == Seq(1))
                .is_empty()
        );
    }

    #[test]
    fn freeing_advances_the_window() {
        let mut w = Window::default();
        for seq in 1..=3 {
            w.insert(Seq(seq), message());
        }
        w.free(Seq(2));
        assert!(w.get(Seq(2)).is_none());
        assert_eq!(
            w.after(Seq(0))
                .map(|(seq, _)| seq)
                .collect::<alloc::vec::Vec<_>>(),
            [Seq(3)]
        );
        assert_eq!(w.after(Seq(3)).count(), 0);
    }

    #[test]
    fn sequence_numbers_wrap() {
        let mut w = Window::starting_after(Seq(u32::MAX - 1));
        for seq in [u32::MAX, 0, 1] {
            assert_eq!(w.insert(Seq(seq), message()), InsertResult::New);
        }
        assert_eq!(w.aru(), Seq(1));
    }
}
