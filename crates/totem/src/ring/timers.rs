//! The ring's timers, as a table with one deadline for each [`Timer`]. The earliest deadline is
//! what the ring tells its caller to wait for.

use core::time::Duration;

use crate::Instant;

/// A named deadline. Timers due at the same time expire in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timer {
    /// No token for the whole token timeout.
    TokenLoss,
    /// No token for a while: resend the last one.
    TokenRetransmit,
    /// The representative has held an idle token long enough.
    Hold,
    /// Announce this ring to other rings.
    Merge,
    Join,
    /// A JOIN delayed by `send_join` is due.
    DelayedJoin,
    /// The failure detector's next deadline.
    Detector,
    /// The heartbeat has missed too many tokens.
    Heartbeat,
    /// This node has the sender lease, and has a message to send or a request for the lease to
    /// answer.
    SenderLease,
    /// This node has delayed the token long enough for more of its own messages.
    TokenDelay,
}

const ALL: [Timer; 10] = [
    Timer::TokenLoss,
    Timer::TokenRetransmit,
    Timer::Hold,
    Timer::Merge,
    Timer::Join,
    Timer::DelayedJoin,
    Timer::Detector,
    Timer::Heartbeat,
    Timer::SenderLease,
    Timer::TokenDelay,
];

/// The deadline of each timer; `None` if the timer isn't running.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Timers([Option<Instant>; ALL.len()]);

impl Timers {
    pub(super) fn set(&mut self, timer: Timer, at: Instant) {
        self.0[timer as usize] = Some(at);
    }

    /// Moves a timer to the time `to` if its deadline is at most `shortly` before or after that
    /// time, so that two timers share a wakeup.
    pub(super) fn align(&mut self, timer: Timer, to: Instant, shortly: Duration) {
        let deadline = &mut self.0[timer as usize];
        if deadline.is_some_and(|at| at.since(to).max(to.since(at)) <= shortly) {
            *deadline = Some(to);
        }
    }

    pub(super) fn cancel(&mut self, timer: Timer) {
        self.0[timer as usize] = None;
    }

    pub(super) fn is_set(&self, timer: Timer) -> bool {
        self.0[timer as usize].is_some()
    }

    pub(super) fn at(&self, timer: Timer) -> Option<Instant> {
        self.0[timer as usize]
    }

    pub(super) fn next(&self) -> Option<Instant> {
        self.0.iter().flatten().min().copied()
    }

    /// Removes and returns the earliest timer that is due at `now`.
    pub(super) fn expire(&mut self, now: Instant) -> Option<Timer> {
        let due = ALL
            .into_iter()
            .filter(|&t| self.0[t as usize].is_some_and(|at| at <= now));
        let timer = due.min_by_key(|&t| self.0[t as usize])?;
        self.cancel(timer);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_expire_by_time_then_priority() {
        let at = Instant::from_nanos;
        let mut timers = Timers::default();
        timers.set(Timer::Detector, at(5));
        timers.set(Timer::TokenLoss, at(5));
        timers.set(Timer::Join, at(3));
        assert_eq!(timers.next(), Some(at(3)));
        let order = [(); 4].map(|()| timers.expire(at(5)));
        assert_eq!(
            order,
            [
                Some(Timer::Join),
                Some(Timer::TokenLoss),
                Some(Timer::Detector),
                None
            ]
        );
    }
}
