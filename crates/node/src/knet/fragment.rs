//! Reassembles knet's fragments into messages.
//!
//! Some fragments may arrive much later than others, for example behind a scanner that delays long
//! packets, or on the slower of two links. The ring resends the message meanwhile, and each copy
//! takes a buffer here. If the oldest buffer were always evicted, no copy would ever be completed.
//! So one message in four is kept four times as long, one in sixteen sixteen times as long, and so
//! on. Whatever the delay is, some copies outlast it.

use alloc::vec::Vec;

use ringwright_totem::tuning::REASSEMBLY_EVICTION_AGE;

use crate::knet::MESSAGE_LEN_MAX;
use crate::knet::packet::Data;

/// The maximum number of partly received messages from each node.
const UNFINISHED_MAX: usize = 256;
/// The maximum memory for the partly received messages from each node, in bytes.
const BYTES_MAX: usize = 32 * MESSAGE_LEN_MAX;

/// 2⁶⁴ divided by the golden ratio. Its multiples choose which messages are kept longer. They have
/// no period, so they don't favour the same position in each burst of copies.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// A message's lifetime is multiplied by four at most this many times. Older messages expire with
/// their sequence number anyway.
const LEVELS_MAX: u32 = 4;

/// A partly received message. All fragments but the last have the same length, which gives each its
/// offset.
#[derive(Debug)]
struct PartialMessage {
    seq: u16,
    /// The value of [`Reassembly::begun`] until which the message should be kept. The message with
    /// the lowest value is evicted first.
    until: u64,
    /// The total number of fragments.
    fragments: u8,
    /// The number of fragments that haven't arrived yet.
    missing: u8,
    /// One bit for each fragment that has arrived.
    arrived: [u64; 4],
    /// Length of all fragments but the last; 0 until one of them has arrived.
    len: usize,
    last: Vec<u8>,
    /// All other fragments, each at its offset.
    message: Vec<u8>,
}

/// The partly received messages of one node.
#[derive(Debug, Default)]
pub(crate) struct Reassembly {
    /// The incomplete messages, in no particular order.
    unfinished: Vec<PartialMessage>,
    /// The number of messages begun so far.
    begun: u64,
}

/// Result of adding a fragment.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// More fragments are missing.
    Missing,
    /// The whole message.
    Complete(Vec<u8>),
    /// The fragment contradicts earlier ones, or the message is too long.
    Contradiction,
}

impl Reassembly {
    /// Returns true if fragments of this message have arrived.
    pub(crate) fn has(&self, seq: u16) -> bool {
        self.unfinished.iter().any(|message| message.seq == seq)
    }

    /// Drops the messages for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(u16) -> bool) {
        self.unfinished.retain(|message| keep(message.seq));
    }

    /// Adds a fragment. If the limits are exceeded, this evicts the message that is furthest beyond
    /// its lifetime.
    pub(crate) fn add(&mut self, data: &Data<'_>) -> Progress {
        let found = self
            .unfinished
            .iter()
            .rposition(|message| message.seq == data.seq);
        let index = found.unwrap_or_else(|| self.begin(data));
        let before = self.unfinished[index].bytes();
        let is_complete = self.unfinished[index].add(data);
        if is_complete != Some(true) && self.unfinished[index].bytes() > before {
            while self.bytes() > BYTES_MAX {
                self.drop_overdue();
            }
        }
        match is_complete {
            None => Progress::Contradiction,
            Some(false) => Progress::Missing,
            Some(true) => {
                let mut done = self.unfinished.swap_remove(index);
                done.message.extend_from_slice(&done.last);
                Progress::Complete(done.message)
            }
        }
    }

    fn bytes(&self) -> usize {
        self.unfinished.iter().map(PartialMessage::bytes).sum()
    }

    fn drop_overdue(&mut self) {
        let waiting = self.unfinished.iter().enumerate();
        let overdue = waiting.min_by_key(|(_, message)| message.until);
        let (overdue, _) = overdue.expect("the list is full");
        self.unfinished.swap_remove(overdue);
    }

    /// Starts a new message and chooses its lifetime. Returns its index.
    fn begin(&mut self, data: &Data<'_>) -> usize {
        if self.unfinished.len() == UNFINISHED_MAX {
            self.drop_overdue();
        }
        self.begun += 1;
        let level = (self.begun.wrapping_mul(GOLDEN).leading_zeros() / 2).min(LEVELS_MAX);
        self.unfinished.push(PartialMessage {
            seq: data.seq,
            until: self.begun + REASSEMBLY_EVICTION_AGE * 4_u64.pow(level),
            fragments: data.fragments,
            missing: data.fragments,
            arrived: [0; 4],
            len: 0,
            last: Vec::new(),
            message: Vec::new(),
        });
        self.unfinished.len() - 1
    }
}

impl PartialMessage {
    fn bytes(&self) -> usize {
        self.message.capacity() + self.last.capacity()
    }

    /// Returns whether the message is complete, or `None` if the fragment contradicts earlier ones.
    fn add(&mut self, data: &Data<'_>) -> Option<bool> {
        let (index, len) = (usize::from(data.fragment - 1), data.payload.len());
        let others = usize::from(self.fragments) - 1;
        let (word, bit) = (index / 64, 1 << (index % 64));
        if data.fragments != self.fragments || len == 0 {
            return None;
        }
        if self.arrived[word] & bit != 0 {
            return Some(false);
        }
        if index == others {
            if len > MESSAGE_LEN_MAX || others * self.len + len > MESSAGE_LEN_MAX {
                return None;
            }
            self.last = data.payload.to_vec();
        } else {
            if self.len == 0 && others * len + self.last.len() <= MESSAGE_LEN_MAX {
                self.len = len;
                self.message.reserve_exact((others + 1) * len);
            }
            if self.len != len {
                return None;
            }
            if let Some(gap) = self.message.get_mut(index * len..(index + 1) * len) {
                gap.copy_from_slice(data.payload);
            } else {
                // Fragments that arrive in order need no zeros first.
                self.message.resize(index * len, 0);
                self.message.extend_from_slice(data.payload);
            }
        }
        self.arrived[word] |= bit;
        self.missing -= 1;
        Some(self.missing == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fragment(seq: u16, fragments: u8, fragment: u8, payload: &[u8]) -> Data<'_> {
        Data {
            epoch: 0,
            seq,
            compression: 0,
            broadcast: true,
            fragments,
            fragment,
            channel: 0,
            payload,
        }
    }

    #[test]
    fn reassembly_accepts_any_order_and_duplicates() {
        for order in [[1, 2, 3], [3, 2, 1], [2, 3, 1]] {
            let mut reassembly = Reassembly::default();
            let payloads: [&[u8]; 3] = [b"abcd", b"efgh", b"ij"];
            for (count, number) in (1..).zip(order) {
                let payload = payloads[usize::from(number - 1)];
                let progress = reassembly.add(&fragment(7, 3, number, payload));
                if count == 3 {
                    assert_eq!(progress, Progress::Complete(b"abcdefghij".to_vec()));
                } else {
                    assert_eq!(progress, Progress::Missing);
                    let again = reassembly.add(&fragment(7, 3, number, payload));
                    assert_eq!(again, Progress::Missing);
                }
            }
            assert!(!reassembly.has(7));
        }
    }

    #[test]
    fn contradictory_and_overlong_fragments_are_refused() {
        let mut reassembly = Reassembly::default();
        assert_eq!(
            reassembly.add(&fragment(1, 3, 1, b"abcd")),
            Progress::Missing
        );
        for (fragments, number, payload) in [(3, 2, &b"abc"[..]), (4, 2, b"abcd"), (3, 3, b"")] {
            let bad = fragment(1, fragments, number, payload);
            assert_eq!(reassembly.add(&bad), Progress::Contradiction);
        }
        let long = [0; 1400];
        assert_eq!(
            reassembly.add(&fragment(2, 255, 1, &long)),
            Progress::Contradiction
        );
        assert_eq!(
            reassembly.add(&fragment(1, 3, 2, b"efgh")),
            Progress::Missing
        );
        assert_eq!(
            reassembly.add(&fragment(1, 3, 3, b"i")),
            Progress::Complete(b"abcdefghi".to_vec())
        );
    }

    #[test]
    fn old_messages_give_way_for_places_and_bytes() {
        for (fragments, kept) in [(2, 256), (46, 32)] {
            let mut reassembly = Reassembly::default();
            for seq in 1..=300 {
                reassembly.add(&fragment(seq, fragments, 1, &[0; 1400]));
            }
            assert_eq!(reassembly.unfinished.len(), kept);
            assert!(!reassembly.has(1) && reassembly.has(300));
        }
    }

    #[test]
    fn each_place_in_a_burst_of_copies_gets_its_turn() {
        for burst in [2, 8, 16, 17] {
            let mut reassembly = Reassembly::default();
            let mut places = alloc::collections::BTreeSet::new();
            for seq in 1..4000 {
                reassembly.add(&fragment(seq, 2, 2, b"b"));
                let late = seq.saturating_sub(300);
                places.extend(reassembly.has(late).then_some(late % burst));
            }
            assert_eq!(places.len(), usize::from(burst));
        }
    }

    #[test]
    fn some_messages_are_completed_however_many_begin_meanwhile() {
        for delay in [1, 8, 31, 32, 100, 400, 1000] {
            let mut reassembly = Reassembly::default();
            let mut completed = 0;
            for seq in 1..=4 * delay {
                reassembly.add(&fragment(seq, 2, 2, b"b"));
                let late = seq.saturating_sub(delay);
                if reassembly.has(late) {
                    let progress = reassembly.add(&fragment(late, 2, 1, b"a"));
                    assert_eq!(progress, Progress::Complete(b"ab".to_vec()));
                    completed += 1;
                }
            }
            let least = if delay < 256 { 3 * delay } else { 8 };
            assert!(completed >= least, "{completed} at {delay}");
        }
    }
}
