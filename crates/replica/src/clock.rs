//! Agreed time: a clock that is the same on all replicas, never goes back, and never runs faster
//! than real time.
//!
//! The sequencer writes the time into each entry. A new sequencer continues from the last entry of
//! its log, and adds what its own clock has measured since it received that entry. No member reads
//! the time of day, and no two clocks are ever compared.
//!
//! So the times of two entries differ by no more than the real time between their appends. That
//! holds within a term, because one clock measures both. It holds across terms, because an entry is
//! received after it was appended.
//!
//! Source: the "cluster time" of Ongaro's Raft implementation.

use alloc::vec::Vec;
use core::time::Duration;

use crate::format::stored::Position;

/// Agreed time advances by this many percent of what a member's clock measures, because that clock
/// may be 3 % faster than a client's.
const RATE_PERCENT: u32 = 97;
/// Only the sequencer issues a timer's command at once. The other members wait this much longer, so
/// they only issue the command if the sequencer's copy of the state is stuck or slow. If a commit
/// takes longer than this delay, every member may issue the command. That only costs one needless
/// command for each member, because a member waits for its own timer command before it issues the
/// next.
const FOLLOWER_DELAY: Duration = Duration::from_millis(250);
/// While a timer is pending, an entry is appended at least this often. A restart of all members
/// loses the time since the last entry, so frequent restarts could otherwise postpone a deadline
/// for ever. With slower commits the entries are rarer, and deadlines only later.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// If a timer's command leaves the timer as it was, the command is repeated after this time, but
/// never before it has been applied.
const REPEAT_PAUSE: Duration = Duration::from_secs(1);

/// A state's request to be woken: see [`State::timer`](crate::State::timer).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Timer {
    /// The agreed time from which the command may be applied.
    pub deadline: Duration,
    /// The encoded command.
    pub command: Vec<u8>,
}

/// An agreed time, and a moment on this member's clock at which that time had been reached.
#[derive(Clone, Copy, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Reading {
    /// The agreed time.
    agreed: Duration,
    /// The time on this member's clock.
    local: Duration,
}

impl Reading {
    /// Returns the agreed time at a later moment of this member's clock.
    pub(crate) fn agreed_at(self, now: Duration) -> Duration {
        self.agreed + now.saturating_sub(self.local) * RATE_PERCENT / 100
    }

    /// Returns the moment of this member's clock at which an agreed time is reached.
    fn local_at(self, agreed: Duration) -> Duration {
        // Two nanoseconds make up for rounding down here and in `agreed_at`.
        let rest = agreed.saturating_sub(self.agreed) * 100 / RATE_PERCENT;
        self.local + rest + Duration::from_nanos(if rest.is_zero() { 0 } else { 2 })
    }
}

/// This member's estimate of the agreed time, and its state's timer.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Clock {
    /// The position of the log's last entry.
    last: Position,
    /// The time in that entry, and when the entry became the last one here.
    pub(crate) reading: Reading,
    /// The timer that the state had after its last batch of commands.
    pub(crate) timer: Option<Timer>,
    /// The last timer that has gone off, and the earliest moment of this member's clock at which to
    /// issue its command again. This outlives other timers, because the state goes through earlier
    /// timers again after the command has panicked.
    fired: Option<(Timer, Duration)>,
    /// The number of the last timer command that this process has issued.
    pub(crate) issued: u64,
}

impl Clock {
    /// Creates the clock of a replica that starts now, with a log that ends at this agreed time.
    pub(crate) fn new(local: Duration, last: Position, agreed: Duration) -> Self {
        Self {
            last,
            reading: Reading { agreed, local },
            ..Self::default()
        }
    }

    /// Follows a change of the log, which now ends with this position and agreed time.
    pub(crate) fn on_log(&mut self, local: Duration, last: Position, agreed: Duration) {
        // An earlier reading may give a later time, but must not be kept. The new entry may come
        // from a sequencer that has lost time in a restart, and deadlines that were computed from
        // that entry would then come early.
        if (last, agreed) != (self.last, self.reading.agreed) {
            (self.last, self.reading) = (last, Reading { agreed, local });
        }
    }

    /// Returns when to issue the timer's command, on this member's clock.
    pub(crate) fn due(&self, is_sequencer: bool) -> Option<Duration> {
        let timer = self.timer.as_ref()?;
        let repeat_at = self
            .fired
            .as_ref()
            .filter(|it| it.0 == *timer)
            .map(|it| it.1);
        let mut agreed = timer.deadline.min(self.reading.agreed + SAVE_INTERVAL);
        if !is_sequencer {
            agreed += FOLLOWER_DELAY;
        }
        Some(
            self.reading
                .local_at(agreed)
                .max(repeat_at.unwrap_or_default()),
        )
    }

    /// Returns the timer whose command is to be issued now. Before the deadline, that command only
    /// saves the time in the log.
    pub(crate) fn fire(&mut self, now: Duration) -> Option<Timer> {
        let timer = self.timer.clone()?;
        if self.reading.agreed_at(now) >= timer.deadline {
            self.fired = Some((timer.clone(), now + REPEAT_PAUSE));
        }
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn clock_with_deadline(deadline: Duration) -> Clock {
        let mut clock = Clock::new(500 * SECOND, Position::default(), 20 * SECOND);
        let command = Vec::new();
        clock.timer = Some(Timer { deadline, command });
        clock
    }

    #[test]
    fn a_timer_is_due_once_its_deadline_is_reached() {
        for nanos in (1..3000).map(|it| it * 1_000_003) {
            let deadline = 20 * SECOND + Duration::from_nanos(nanos);
            let clock = clock_with_deadline(deadline);
            let late = clock.reading.agreed_at(clock.due(true).unwrap());
            assert!(late.checked_sub(deadline).unwrap() < Duration::from_micros(1));
        }
    }

    #[test]
    fn a_distant_deadline_only_has_the_time_saved() {
        let clock = clock_with_deadline(Duration::MAX);
        assert_eq!(clock.due(false).unwrap().as_secs(), 510);
    }

    #[test]
    fn a_timer_that_its_command_leaves_unchanged_is_repeated_slowly() {
        let mut clock = clock_with_deadline(SECOND);
        clock.fire(500 * SECOND);
        assert_eq!(clock.due(true), Some(501 * SECOND));
    }
}
