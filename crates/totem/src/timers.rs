//! The ring's timers: a table of deadlines.

use core::time::Duration;

use crate::Instant;

/// A named deadline. Timers due at the same time expire in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timer {
    /// No token for the whole token timeout.
    TokenLoss,
    /// No token for a while: resend the last one.
    TokenRetransmit,
    /// The representative has held an idle token long enough.
    Hold,
    /// Announce this ring to other rings.
    Merge,
    /// Repeat the JOIN.
    Join,
    /// A JOIN delayed by `send_join` is due.
    DelayedJoin,
    /// Declare nodes that did not agree failed.
    Consensus,
    /// Check that this process is running.
    Pause,
    /// The heartbeat has missed too many tokens.
    Heartbeat,
    /// Declare suspected nodes that did not answer failed.
    Suspicion,
    /// Reinstate failed nodes that are heard.
    Reinstate,
    /// Another member may take the token for overdue: show it that this node is alive.
    Call,
    /// The token is overdue: ping the other hosts.
    Ping,
    /// This node has the floor, and something to send or to answer.
    Floor,
    /// The token has waited long enough for more messages of this node.
    Linger,
}

const ALL: [Timer; 15] = [
    Timer::TokenLoss,
    Timer::TokenRetransmit,
    Timer::Hold,
    Timer::Merge,
    Timer::Join,
    Timer::DelayedJoin,
    Timer::Consensus,
    Timer::Pause,
    Timer::Heartbeat,
    Timer::Suspicion,
    Timer::Reinstate,
    Timer::Call,
    Timer::Ping,
    Timer::Floor,
    Timer::Linger,
];

#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Timers([Option<Instant>; ALL.len()]);

impl Timers {
    pub(crate) fn set(&mut self, timer: Timer, at: Instant) {
        self.0[timer as usize] = Some(at);
    }

    /// Moves a timer to `to` if its deadline is within `shortly` before or after that.
    pub(crate) fn align(&mut self, timer: Timer, to: Instant, shortly: Duration) {
        let deadline = &mut self.0[timer as usize];
        if deadline.is_some_and(|at| at.since(to).max(to.since(at)) <= shortly) {
            *deadline = Some(to);
        }
    }

    pub(crate) fn cancel(&mut self, timer: Timer) {
        self.0[timer as usize] = None;
    }

    pub(crate) fn is_set(&self, timer: Timer) -> bool {
        self.0[timer as usize].is_some()
    }

    pub(crate) fn at(&self, timer: Timer) -> Option<Instant> {
        self.0[timer as usize]
    }

    pub(crate) fn next(&self) -> Option<Instant> {
        self.0.iter().flatten().min().copied()
    }

    /// Removes and returns the earliest timer that is due at `now`.
    pub(crate) fn expire(&mut self, now: Instant) -> Option<Timer> {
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
        timers.set(Timer::Consensus, at(5));
        timers.set(Timer::TokenLoss, at(5));
        timers.set(Timer::Join, at(3));
        assert_eq!(timers.next(), Some(at(3)));
        let order = [(); 4].map(|()| timers.expire(at(5)));
        assert_eq!(
            order,
            [
                Some(Timer::Join),
                Some(Timer::TokenLoss),
                Some(Timer::Consensus),
                None
            ]
        );
    }
}
