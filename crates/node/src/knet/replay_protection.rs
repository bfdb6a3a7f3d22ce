//! Protection against replayed packets.
//!
//! Anybody can record a datagram and send it again, so a packet only proves that its sender is
//! alive if it answers a recent ping. A ringwright node numbers its messages from a random start,
//! and each of its pongs carries its latest number. Only such a pong can move the range of accepted
//! numbers to another place. Any other packet can at most cause another ping.

use alloc::collections::VecDeque;

use ringwright_totem::Instant;

use crate::knet::seen::WINDOW;

/// The number of unanswered pings that are remembered. Fewer than this are sent within a ping
/// timeout.
const QUESTIONS_MAX: usize = 64;
/// How far a message's number may be ahead of the newest number seen. Gaps are normal, since the
/// sender also counts its messages to other nodes.
const AHEAD_MAX: u32 = 1 << 18;

/// The times at which the unanswered pings were sent, oldest first. A pong must repeat one of these
/// times to the nanosecond. A pong that was recorded before a reboot, or that was meant for another
/// node, doesn't.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingPings(VecDeque<Instant>);

impl PendingPings {
    /// Records a ping that is sent now.
    pub(crate) fn on_ping_sent(&mut self, now: Instant) {
        if self.0.len() == QUESTIONS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(now);
    }

    /// Returns true if the ping that was sent at `sent` was still unanswered. Later answers to that
    /// ping or to older pings are no longer accepted.
    pub(crate) fn take_pending_ping(&mut self, sent: Instant) -> bool {
        let is_asked = self.0.contains(&sent);
        if is_asked {
            self.0.retain(|&asked| asked > sent);
        }
        is_asked
    }
}

/// The window of message numbers that are accepted from one node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReplayWindow {
    /// When the last valid pong arrived, and the value of `newest` at that time.
    proof: Option<(Instant, u32)>,
    /// The highest number that the node has used. It is 0 before the first pong, and for libknet,
    /// which doesn't number its messages this way.
    newest: u32,
    /// Messages with numbers up to this one are refused.
    refused_up_to: u32,
    /// The number of the node's last advertisement of routes.
    routes: u32,
}

/// Returns true if `number` is the same as `than` or a later one; numbers wrap.
fn is_at_or_after(number: u32, than: u32) -> bool {
    number.wrapping_sub(than) <= u32::MAX / 2
}

impl ReplayWindow {
    /// Returns true if the node has ever answered.
    pub(crate) fn is_known(&self) -> bool {
        self.proof.is_some()
    }

    /// Returns true if the node numbers its messages, which means that it runs ringwright.
    pub(crate) fn is_checked(&self) -> bool {
        self.newest != 0
    }

    /// Handles the node's answer to the ping that was sent at `sent`. `number` is the node's latest
    /// message number. Returns true if the node has restarted since its last answer.
    pub(crate) fn on_fresh_pong(&mut self, now: Instant, sent: Instant, number: u32) -> bool {
        let is_same = match self.proof {
            // This pong took a slower path than the last one, so its number may be outdated.
            Some((at, _)) if sent < at => return false,
            Some(_) if number == 0 || !self.is_checked() => number == self.newest,
            Some((_, then)) => is_at_or_after(number, then) && !self.is_beyond(number),
            None => false,
        };
        let was_known = self.is_known();
        if is_same {
            self.advance(number);
        } else {
            (self.newest, self.refused_up_to, self.routes) = (number, number, number);
        }
        self.proof = Some((now, self.newest));
        was_known && !is_same
    }

    /// Returns true if a message with this number may be new. libknet's messages have none: 0.
    pub(crate) fn accept(&mut self, number: u32) -> bool {
        // An unnumbered message is only accepted from a node that doesn't number its messages, and
        // a numbered one only after a pong has shown the node's range.
        if number == 0 || !self.is_checked() {
            return number == self.newest;
        }
        let is_new = !is_at_or_after(self.refused_up_to, number) && !self.is_beyond(number);
        if is_new {
            self.advance(number);
        }
        is_new
    }

    /// Returns true if an advertisement of routes with this number is the newest.
    pub(crate) fn accept_routes(&mut self, number: u32) -> bool {
        let is_newest = number != 0 && !is_at_or_after(self.routes, number) && self.accept(number);
        if is_newest {
            self.routes = number;
        }
        is_newest
    }

    /// Returns true if a node that says it is at this number may have restarted.
    pub(crate) fn is_surprising(&self, number: u32) -> bool {
        number.wrapping_sub(self.newest) > AHEAD_MAX
    }

    /// Like [`ReplayWindow::is_surprising`] for a ping, which carries only the lower half of the
    /// number.
    pub(crate) fn is_surprising_seq(&self, seq: u16) -> bool {
        let (_, newest) = split_number(self.newest);
        seq != newest && (seq == 0 || seq.wrapping_sub(newest) > u16::MAX / 2)
    }

    /// Refuses all numbers so far, since it is no longer known which of them have arrived.
    pub(crate) fn close(&mut self) {
        self.refused_up_to = self.newest;
    }

    fn is_beyond(&self, number: u32) -> bool {
        is_at_or_after(number, self.newest) && self.is_surprising(number)
    }

    fn advance(&mut self, number: u32) {
        if is_at_or_after(number, self.newest) {
            self.newest = number;
        }
        if self.newest.wrapping_sub(self.refused_up_to) > WINDOW.into() {
            self.refused_up_to = self.newest.wrapping_sub(WINDOW.into());
        }
        if is_at_or_after(self.refused_up_to, self.routes) {
            self.routes = self.refused_up_to;
        }
    }
}

/// Splits a message's number into its epoch, and the sequence number that libknet knows.
pub(crate) fn split_number(number: u32) -> (u16, u16) {
    let [e0, e1, s0, s1] = number.to_be_bytes();
    (u16::from_be_bytes([e0, e1]), u16::from_be_bytes([s0, s1]))
}

/// Returns the number of the next message. Neither half is ever 0.
pub(crate) fn next(number: u32) -> u32 {
    let (epoch, seq) = split_number(number.wrapping_add(1));
    u32::from(epoch.max(1)) << 16 | u32::from(seq.max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_accepted_across_the_wrap() {
        let (mut numbers, mut number) = (ReplayWindow::default(), u32::MAX - 3);
        assert!(!numbers.accept(next(number)), "no answer yet");
        numbers.on_fresh_pong(Instant::ZERO, Instant::ZERO, number);
        assert!(!numbers.accept(number) && !numbers.accept(0));
        for _ in 0..70_000 {
            number = next(number);
            assert!(numbers.accept(number), "{number:x}");
        }
        assert!(!numbers.on_fresh_pong(Instant::ZERO, Instant::ZERO, number));
        assert!(
            !numbers.accept(number - 0x1_0000),
            "the same in the last epoch"
        );
    }

    #[test]
    fn an_overtaken_answer_is_no_restart() {
        let at = Instant::from_nanos;
        let mut numbers = ReplayWindow::default();
        assert!(!numbers.on_fresh_pong(at(5), at(2), 0x7_0009));
        assert!(!numbers.on_fresh_pong(at(6), at(1), 0x7_0001));
        assert!(numbers.on_fresh_pong(at(8), at(7), 0x7_0001));
        assert!(
            numbers.on_fresh_pong(at(10), at(9), 0),
            "now it runs corosync"
        );
        assert!(numbers.accept(0) && !numbers.accept(0x7_0002));
    }
}
