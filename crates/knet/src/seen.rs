//! The replay window: which of a node's messages have arrived.
//!
//! A message may arrive over several links, and an attacker can replay recorded datagrams. Sequence numbers have only 16 bits, so
//! the time is needed, too: pings carry the sender's clock and its latest number.

/// Size of the window, as in libknet.
const WINDOW: u16 = 4096;
/// How far a message may be ahead of the window. Senders announce their number with an extra ping every 8191 messages, and this allows
/// for the loss of one.
const AHEAD_MAX: u16 = 16384;

/// How much older than the newest a ping may be, in nanoseconds, because it took another link.
const LATE_MAX: i128 = 1_000_000_000;
/// libknet sends pings and messages from several threads: a newer ping may have a number that is lower by less than this.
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

/// The verdict on a sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The message is new.
    New,
    /// The message has arrived before.
    Duplicate,
    /// The number is outside the window: a replay.
    Stale,
}

/// The state of a sender, as derived from its ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SenderState {
    /// The sender is still running.
    Alive,
    /// The sender has restarted, and so have its sequence numbers.
    Restarted,
    /// The ping is so old that it must be a replay.
    Replayed,
}

/// The sequence numbers received from one node.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    /// The newest number, 0 before the first.
    last: u16,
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
    /// Checks a message's number. If it is ahead of the window, the window moves up to it.
    pub(crate) fn check(&mut self, seq: u16) -> Verdict {
        if self.last == 0 {
            self.last = seq;
            return Verdict::New;
        }
        let behind = self.last.wrapping_sub(seq);
        if behind < WINDOW {
            return if self.delivered.has(seq) {
                Verdict::Duplicate
            } else {
                Verdict::New
            };
        }
        if behind.wrapping_neg() > AHEAD_MAX {
            return Verdict::Stale;
        }
        self.advance(seq);
        Verdict::New
    }

    /// Marks a message as delivered.
    pub(crate) fn deliver(&mut self, seq: u16) {
        self.delivered.set(seq);
    }

    /// Marks a message as begun. Returns false if it already was.
    pub(crate) fn begin(&mut self, seq: u16) -> bool {
        let is_first = !self.begun.has(seq);
        self.begun.set(seq);
        is_first
    }

    /// Handles a ping's time and number. A ping that is older than the newest is ignored.
    pub(crate) fn ping(&mut self, time: i128, seq: u16) -> SenderState {
        let before = match self.ping {
            Some((newest, _)) if newest - time >= LATE_MAX => return SenderState::Replayed,
            Some((newest, _)) if newest > time => return SenderState::Alive,
            Some((_, before)) => before,
            None => seq,
        };
        self.ping = Some((time, seq));
        // Numbers only grow, so a sender whose number has fallen has restarted.
        let fallen = before.wrapping_sub(seq);
        if self.last != 0 && seq == 0 || (RACE_MAX..u16::MAX / 2).contains(&fallen) {
            self.restart(seq);
            return SenderState::Restarted;
        }
        let ahead = seq.wrapping_sub(self.last);
        if self.last == 0 {
            self.last = seq;
        } else if ahead.wrapping_neg() >= WINDOW && ahead != 0 {
            // The window is behind, or a replay has moved it.
            if ahead <= AHEAD_MAX {
                self.advance(seq);
            } else {
                self.restart(seq);
            }
        }
        SenderState::Alive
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

    fn advance(&mut self, seq: u16) {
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

    fn take(seen: &mut Seen, seq: u16) -> Verdict {
        let verdict = seen.check(seq);
        if verdict == Verdict::New {
            seen.deliver(seq);
        }
        verdict
    }

    #[test]
    fn each_number_is_new_once_across_the_wrap() {
        let mut seen = Seen::default();
        for round in 0..3 {
            for low in (1..=65_520).step_by(5) {
                for seq in [4, 0, 3, 1, 2].map(|i| low + i) {
                    assert_eq!(take(&mut seen, seq), Verdict::New, "{seq} in round {round}");
                }
                assert_eq!(take(&mut seen, low + 2), Verdict::Duplicate);
            }
        }
    }

    #[test]
    fn a_stale_number_does_not_move_the_window() {
        let mut seen = Seen::default();
        assert_eq!(take(&mut seen, 30_000), Verdict::New);
        assert_eq!(take(&mut seen, 20_000), Verdict::Stale);
        assert_eq!(take(&mut seen, 30_000), Verdict::Duplicate);
        assert_eq!(take(&mut seen, 30_001), Verdict::New);
    }

    #[test]
    fn a_ping_reveals_a_restarted_sender() {
        let mut seen = Seen::default();
        assert_eq!(seen.ping(0, 0), SenderState::Alive);
        for seq in 1..70 {
            assert_eq!(take(&mut seen, seq), Verdict::New);
        }
        assert_eq!(seen.ping(2 * LATE_MAX, 69), SenderState::Alive);
        assert_eq!(take(&mut seen, 3), Verdict::Duplicate);
        assert_eq!(seen.ping(0, 0), SenderState::Replayed);
        assert_eq!(take(&mut seen, 3), Verdict::Duplicate);
        // libknet 1.25 begins at 0, newer ones somewhat higher.
        assert_eq!(seen.ping(3 * LATE_MAX, 2), SenderState::Restarted);
        assert_eq!(take(&mut seen, 3), Verdict::New);
        assert_eq!(seen.ping(4 * LATE_MAX, 0), SenderState::Restarted);
        assert_eq!(take(&mut seen, 3), Verdict::New);
    }

    #[test]
    fn pings_bridge_gaps_in_the_numbers() {
        let mut seen = Seen::default();
        assert_eq!(take(&mut seen, 1), Verdict::New);
        for (time, seq) in [
            (1, 8191),
            (2, 16_382),
            (3, 24_573),
            (4, 32_764),
            (5, 40_955),
        ] {
            assert_eq!(seen.ping(time, seq), SenderState::Alive);
        }
        assert_eq!(take(&mut seen, 40_956), Verdict::New);
        assert_eq!(take(&mut seen, 1), Verdict::Stale);
    }
}
