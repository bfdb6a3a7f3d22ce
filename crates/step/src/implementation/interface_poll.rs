//! Models how corosync 2.x (up to 2.4.4) polls its network interface, and what happens to the
//! daemon when the interface is gone. Both engines use it for machines that run those versions.
//!
//! While a node is alone or has lost its token, it checks its interface once a second
//! (`totem.downcheck`). If the interface is gone, the node closes its socket and listens on
//! 127.0.0.1 under the same node id, but still sends to the members' real addresses. It is then
//! send-only: it doesn't even receive its own messages, and its view of the membership is frozen.
//! The check that finds the address again restores the socket. If only one check found the
//! interface gone, the daemon continues. After more than one, the node finds itself on its own
//! failed list when the consensus timeout next expires, and aborts.
//!
//! Only this measured behaviour is modelled: a send-only node handles neither datagrams nor timers.

use std::time::Duration;

use ringwright_totem::Instant;

/// How many consensus timeouts a daemon that started without a usable interface needs to form a
/// ring, after the check that finds the interface. Measured: 4.0 to 4.7 s with a token timeout of
/// 1 s, and 6.3 to 7.1 s with 1.65 s, each including up to a second until that check.
const START_CONSENSUSES: u32 = 3;

/// What happens to the daemon when the poll's deadline is handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PollOutcome {
    /// Nothing has changed.
    Unchanged,
    /// The interface is gone, and the daemon stops receiving.
    BecomesSendOnly,
    /// The interface is back, and the daemon receives again.
    Receives,
    /// The interface is back and the socket is bound to it again, but the daemon needs time to
    /// recover.
    Rebinds,
    /// The daemon's assertion fails.
    Aborts,
}

/// Whether the daemon can receive, and if not, what happens next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The daemon receives normally.
    Receiving,
    /// The daemon is bound to 127.0.0.1. The number counts the checks that found the interface
    /// gone; `None` if it was gone from the start.
    SendOnly(Option<u32>),
    /// The daemon is bound to its real address again, and receives from this time on.
    ReceivesAt(Instant),
    /// The daemon is bound to its real address again, and aborts at this time.
    AbortsAt(Instant),
}

/// The interface poll of one daemon.
#[derive(Clone, Debug)]
pub struct InterfacePoll {
    /// The interval between checks, `totem.downcheck`.
    period: Duration,
    /// The daemon's consensus timeout.
    consensus: Duration,
    /// The time of the next check.
    next: Instant,
    /// Whether the daemon can receive.
    state: State,
}

impl InterfacePoll {
    /// Creates the poll of a daemon that starts with or without its interface.
    pub fn start(now: Instant, is_usable: bool, period: Duration, consensus: Duration) -> Self {
        let state = if is_usable {
            State::Receiving
        } else {
            State::SendOnly(None)
        };
        let next = now + period;
        Self {
            period,
            consensus,
            next,
            state,
        }
    }

    /// Returns true if the daemon handles neither datagrams nor deadlines.
    pub fn is_send_only(&self) -> bool {
        self.state != State::Receiving
    }

    /// Returns the next deadline. `is_searching` means that the node is alone or has lost its
    /// token. Otherwise it skips its checks, but later checks stay on the same one-second grid.
    pub fn deadline(&self, now: Instant, is_searching: bool) -> Option<Instant> {
        match self.state {
            State::Receiving if !is_searching => None,
            State::Receiving | State::SendOnly(_) => {
                let (late, period) = (now.since(self.next).as_nanos(), self.period.as_nanos());
                let missed = u32::try_from(late.div_ceil(period)).unwrap_or(u32::MAX);
                Some(self.next + self.period * missed)
            }
            State::ReceivesAt(at) | State::AbortsAt(at) => Some(at),
        }
    }

    /// Handles the loss of the token: the daemon checks at once, and every second from then on.
    pub fn on_token_loss(&mut self, now: Instant) {
        if self.state == State::Receiving {
            self.next = now;
        }
    }

    /// Handles the deadline. `is_usable` tells whether the interface is up and has the daemon's
    /// address.
    pub fn check(&mut self, now: Instant, is_usable: bool) -> PollOutcome {
        match self.state {
            State::ReceivesAt(_) => {
                self.state = State::Receiving;
                self.next = now + self.period;
                return PollOutcome::Receives;
            }
            State::AbortsAt(_) => return PollOutcome::Aborts,
            State::Receiving | State::SendOnly(_) => self.next = now + self.period,
        }
        match (self.state, is_usable) {
            (State::Receiving, false) => {
                self.state = State::SendOnly(Some(1));
                PollOutcome::BecomesSendOnly
            }
            (State::SendOnly(checks), false) => {
                self.state = State::SendOnly(checks.map(|checks| checks + 1));
                PollOutcome::Unchanged
            }
            (State::SendOnly(Some(1)), true) => {
                self.state = State::Receiving;
                PollOutcome::Receives
            }
            (State::SendOnly(Some(_)), true) => {
                self.state = State::AbortsAt(now + self.consensus);
                PollOutcome::Rebinds
            }
            (State::SendOnly(None), true) => {
                self.state = State::ReceivesAt(now + self.consensus * START_CONSENSUSES);
                PollOutcome::Rebinds
            }
            _ => PollOutcome::Unchanged,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::from_nanos(millis * 1_000_000)
    }

    fn checks(gone: std::ops::Range<u64>) -> Vec<(u64, PollOutcome)> {
        let second = Duration::from_secs(1);
        let mut poll = InterfacePoll::start(at(0), true, second, Duration::from_millis(1200));
        let mut seen = Vec::new();
        while let Some(due) = poll.deadline(at(0), true).filter(|&due| due <= at(10_000)) {
            let millis = due.as_nanos() / 1_000_000;
            let outcome = poll.check(due, !gone.contains(&millis));
            if outcome != PollOutcome::Unchanged {
                seen.push((millis, outcome));
            }
            if outcome == PollOutcome::Aborts {
                break;
            }
        }
        seen
    }

    #[test]
    fn a_gap_between_two_checks_is_missed() {
        assert_eq!(checks(2100..2900), []);
    }

    #[test]
    fn one_failed_check_is_survived() {
        assert_eq!(
            checks(1900..2900),
            [
                (2000, PollOutcome::BecomesSendOnly),
                (3000, PollOutcome::Receives)
            ]
        );
    }

    #[test]
    fn two_failed_checks_cause_an_abort() {
        let expected = [
            (2000, PollOutcome::BecomesSendOnly),
            (4000, PollOutcome::Rebinds),
            (5200, PollOutcome::Aborts),
        ];
        assert_eq!(checks(1900..3100), expected);
    }
}
