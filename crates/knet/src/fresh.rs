//! Tells a node's new packets from recorded ones.
//!
//! Anybody can replay a datagram, so a packet proves nothing about the present unless it answers a question that was just asked. A
//! ringwright node numbers its messages from a random start, and every answer holds the latest number. Only answers move the range of
//! accepted numbers to another place; all other packets can at most cause a question.

use alloc::collections::VecDeque;

use ringwright_totem::Instant;

use crate::seen::WINDOW;

/// Unanswered pings that are remembered: more than leave within a ping timeout.
const QUESTIONS_MAX: usize = 64;
/// How far a number may be ahead of the newest: its sender counts messages to other nodes too.
const AHEAD_MAX: u32 = 1 << 18;

/// When the unanswered pings left, oldest first. An answer must repeat one of these times to the nanosecond, which one that was recorded
/// before a reboot, or meant for another node, doesn't.
#[derive(Clone, Debug, Default)]
pub(crate) struct Questions(VecDeque<Instant>);

impl Questions {
    pub(crate) fn ask(&mut self, now: Instant) {
        if self.0.len() == QUESTIONS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(now);
    }

    /// Returns true if a ping that left at `sent` was unanswered. Answers to it and to older ones are then no longer accepted.
    pub(crate) fn answer(&mut self, sent: Instant) -> bool {
        let is_asked = self.0.contains(&sent);
        if is_asked {
            self.0.retain(|&asked| asked > sent);
        }
        is_asked
    }
}

/// The message numbers that are accepted from a node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Numbers {
    /// When the last answer that counted arrived, and `newest` then.
    proof: Option<(Instant, u32)>,
    /// The highest number that the node has used. 0 for libknet, which tells none, and before the first answer.
    newest: u32,
    /// Numbers up to this one are refused.
    floor: u32,
    /// The number of the node's last advertisement of routes.
    routes: u32,
}

/// Returns true if `number` is the same as `than` or a later one; numbers wrap.
fn is_from(number: u32, than: u32) -> bool {
    number.wrapping_sub(than) <= u32::MAX / 2
}

impl Numbers {
    /// Returns true if the node has ever answered.
    pub(crate) fn is_known(&self) -> bool {
        self.proof.is_some()
    }

    /// Returns true if the node tells its numbers, as ringwright does.
    pub(crate) fn is_checked(&self) -> bool {
        self.newest != 0
    }

    /// The node has answered the ping that left at `sent` with this number. Returns true if it has restarted since its last answer.
    pub(crate) fn prove(&mut self, now: Instant, sent: Instant, number: u32) -> bool {
        let is_same = match self.proof {
            // It may be older than the last answer, if it took another path.
            Some((at, _)) if sent < at => return false,
            Some(_) if number == 0 || !self.is_checked() => number == self.newest,
            Some((_, then)) => is_from(number, then) && !self.is_beyond(number),
            None => false,
        };
        let was_known = self.is_known();
        if is_same {
            self.advance(number);
        } else {
            (self.newest, self.floor, self.routes) = (number, number, number);
        }
        self.proof = Some((now, self.newest));
        was_known && !is_same
    }

    /// Returns true if a message with this number may be new. libknet's messages have none: 0.
    pub(crate) fn accept(&mut self, number: u32) -> bool {
        if number == 0 || !self.is_checked() {
            return number == self.newest;
        }
        let is_new = !is_from(self.floor, number) && !self.is_beyond(number);
        if is_new {
            self.advance(number);
        }
        is_new
    }

    /// Returns true if an advertisement of routes with this number is the newest.
    pub(crate) fn accept_routes(&mut self, number: u32) -> bool {
        let is_newest = number != 0 && !is_from(self.routes, number) && self.accept(number);
        if is_newest {
            self.routes = number;
        }
        is_newest
    }

    /// Returns true if a node that says it is at this number may have restarted.
    pub(crate) fn is_surprising(&self, number: u32) -> bool {
        number.wrapping_sub(self.newest) > AHEAD_MAX
    }

    /// The same for a ping, which holds only the lower half of the number.
    pub(crate) fn is_surprising_seq(&self, seq: u16) -> bool {
        let (_, newest) = halves(self.newest);
        seq != newest && (seq == 0 || seq.wrapping_sub(newest) > u16::MAX / 2)
    }

    /// Refuses all numbers so far, since it is no longer known which of them have arrived.
    pub(crate) fn close(&mut self) {
        self.floor = self.newest;
    }

    fn is_beyond(&self, number: u32) -> bool {
        is_from(number, self.newest) && self.is_surprising(number)
    }

    fn advance(&mut self, number: u32) {
        if is_from(number, self.newest) {
            self.newest = number;
        }
        if self.newest.wrapping_sub(self.floor) > WINDOW.into() {
            self.floor = self.newest.wrapping_sub(WINDOW.into());
        }
        if is_from(self.floor, self.routes) {
            self.routes = self.floor;
        }
    }
}

/// Splits a message's number into its epoch, and the sequence number that libknet knows.
pub(crate) fn halves(number: u32) -> (u16, u16) {
    let [e0, e1, s0, s1] = number.to_be_bytes();
    (u16::from_be_bytes([e0, e1]), u16::from_be_bytes([s0, s1]))
}

/// Returns the number of the next message. Neither half is ever 0.
pub(crate) fn next(number: u32) -> u32 {
    let (epoch, seq) = halves(number.wrapping_add(1));
    u32::from(epoch.max(1)) << 16 | u32::from(seq.max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_accepted_across_the_wrap() {
        let (mut numbers, mut number) = (Numbers::default(), u32::MAX - 3);
        assert!(!numbers.accept(next(number)), "no answer yet");
        numbers.prove(Instant::ZERO, Instant::ZERO, number);
        assert!(!numbers.accept(number) && !numbers.accept(0));
        for _ in 0..70_000 {
            number = next(number);
            assert!(numbers.accept(number), "{number:x}");
        }
        assert!(!numbers.prove(Instant::ZERO, Instant::ZERO, number));
        assert!(
            !numbers.accept(number - 0x1_0000),
            "the same in the last epoch"
        );
    }

    #[test]
    fn an_overtaken_answer_is_no_restart() {
        let at = Instant::from_nanos;
        let mut numbers = Numbers::default();
        assert!(!numbers.prove(at(5), at(2), 0x7_0009));
        assert!(!numbers.prove(at(6), at(1), 0x7_0001));
        assert!(numbers.prove(at(8), at(7), 0x7_0001));
        assert!(numbers.prove(at(10), at(9), 0), "now it runs corosync");
        assert!(numbers.accept(0) && !numbers.accept(0x7_0002));
    }
}
