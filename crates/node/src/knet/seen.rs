//! The filter for duplicates: a message may arrive over several links, and is only delivered once.
//!
//! This is not the protection against replays, which is in `replay_protection`. When in doubt, a
//! message counts as new: the ring ignores what it already has, but nothing may keep a live node's
//! messages out.

/// Size of the window, as in libknet.
pub(crate) const WINDOW: u16 = 4096;

/// How much older than the newest a ping may be, in nanoseconds, because it took another link.
const LATE_MAX: i128 = 1_000_000_000;
/// libknet sends pings and messages from several threads, so a newer ping may carry a slightly
/// lower sequence number. A drop by less than this is no restart.
const RACE_MAX: u16 = 5;

/// A set of the last [`WINDOW`] numbers.
#[derive(Clone, Debug)]
struct Bits([u64; WINDOW as usize / 64]);

impl Bits {
    const NONE: Self = Self([0; WINDOW as usize / 64]);

    fn place(seq: u16) -> (usize, u64) {
        let index = usize::from(seq % WINDOW);
        (index / 64, 1 << (index % 64))
    }

    fn has(&self, seq: u16) -> bool {
        let (word, bit) = Self::place(seq);
        self.0[word] & bit != 0
    }

    fn set(&mut self, seq: u16) {
        let (word, bit) = Self::place(seq);
        self.0[word] |= bit;
    }

    fn clear(&mut self, seq: u16) {
        let (word, bit) = Self::place(seq);
        self.0[word] &= !bit;
    }
}

/// The sequence numbers received from one node.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    /// The newest number.
    last: u16,
    /// The messages that have been delivered.
    delivered: Bits,
    /// Messages of which a fragment has arrived.
    begun: Bits,
    /// The newest ping: its sender's clock in nanoseconds, and its sequence number.
    ping: Option<(i128, u16)>,
}

impl Default for Seen {
    fn default() -> Self {
        Self {
            last: 0,
            delivered: Bits::NONE,
            begun: Bits::NONE,
            ping: None,
        }
    }
}

impl Seen {
    /// Returns true if a message hasn't been delivered. If its number is outside the window, the
    /// window moves there.
    pub(crate) fn is_new(&mut self, seq: u16) -> bool {
        self.advance_to(seq);
        !self.delivered.has(seq)
    }

    pub(crate) fn mark_delivered(&mut self, seq: u16) {
        self.delivered.set(seq);
    }

    /// Marks a message as begun. Returns false if it already was.
    pub(crate) fn mark_begun(&mut self, seq: u16) -> bool {
        let is_first = !self.begun.has(seq);
        self.begun.set(seq);
        is_first
    }

    /// Handles the time and the sequence number in a ping. The time only serves to ignore pings
    /// that a newer ping has overtaken.
    pub(crate) fn on_ping(&mut self, time: i128, seq: u16) {
        let (newest, before) = self.ping.unwrap_or((time, seq));
        if (1..LATE_MAX).contains(&(newest - time)) {
            return;
        }
        self.ping = Some((time, seq));
        // Numbers only grow, so a sender whose number has fallen has restarted.
        if seq == 0 || (RACE_MAX..u16::MAX / 2).contains(&before.wrapping_sub(seq)) {
            self.restart(seq);
        }
        self.advance_to(seq);
    }

    /// Returns true if the number is so old that its message can't be completed any more.
    pub(crate) fn is_expired(&self, seq: u16) -> bool {
        self.last.wrapping_sub(seq) >= WINDOW
    }

    fn restart(&mut self, seq: u16) {
        self.last = seq;
        self.delivered = Bits::NONE;
        self.begun = Bits::NONE;
    }

    /// Moves the window so that it holds the number.
    fn advance_to(&mut self, seq: u16) {
        if !self.is_expired(seq) {
            return;
        }
        // The number is far from the window in both directions, so nothing is known about its
        // neighbours.
        if seq.wrapping_sub(self.last) >= WINDOW {
            return self.restart(seq);
        }
        while self.last != seq {
            self.last = self.last.wrapping_add(1);
            self.delivered.clear(self.last);
            self.begun.clear(self.last);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(seen: &mut Seen, seq: u16) -> bool {
        let is_new = seen.is_new(seq);
        seen.mark_delivered(seq);
        is_new
    }

    #[test]
    fn each_number_is_new_once_across_the_wrap() {
        let mut seen = Seen::default();
        for round in 0..3 {
            for low in (1..=65_520).step_by(5) {
                for seq in [4, 0, 3, 1, 2].map(|i| low + i) {
                    assert!(take(&mut seen, seq), "{seq} in round {round}");
                }
                assert!(!take(&mut seen, low + 2));
            }
        }
    }

    #[test]
    fn a_ping_reveals_a_restarted_sender_whatever_its_clock() {
        let mut seen = Seen::default();
        assert!((1..70).all(|seq| take(&mut seen, seq)));
        seen.on_ping(9 * LATE_MAX, 69);
        seen.on_ping(9 * LATE_MAX - 1, 0);
        assert!(!take(&mut seen, 3), "the ping was overtaken");
        // After a restart, libknet 1.25 numbers its messages from 0. Newer versions begin somewhat
        // higher.
        for (seconds, seq) in [(10, 2), (11, 0), (1, 0)] {
            seen.on_ping(seconds * LATE_MAX, seq);
            assert!(take(&mut seen, 3), "at {seconds}");
        }
    }

    #[test]
    fn no_old_ping_or_number_keeps_the_sender_out() {
        let mut seen = Seen::default();
        for seq in 1..10 {
            seen.on_ping(900 * LATE_MAX, 30_000);
            take(&mut seen, 30_001);
            assert!(take(&mut seen, seq));
        }
    }
}
