//! Measures how slow the ring and this process have recently been, and derives the deadlines from that. Leases follow it too.

use core::time::Duration;

use super::estimator::Estimator;
use crate::Instant;
use crate::timing::Timing;
use crate::tuning::{
    AGREED_FACTOR, DOUBLINGS_MAX, LONG_MEMORY, MARGIN, PAUSE_MIN, REPEATS, WINDOW_MAX,
};

/// The measurements that concern no single peer. They outlast changes of the ring.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Pace {
    /// Times without a token that turned out to be harmless.
    silence: Estimator<LONG_MEMORY>,
    /// The time of a rotation, without the token's rest.
    rotation: Estimator,
    /// The last two rotations, without the token's rest.
    last_rotations: [Duration; 2],
    /// How late this process handles its timers, not counting single pauses.
    lateness: Estimator,
    /// The end and the length of this process's last pause.
    pub(super) last_pause: Option<(Instant, Duration)>,
    /// The attempts to form a ring whose token was lost, since the last ring was installed.
    pub(super) failed_attempts: u32,
}

impl Pace {
    /// Records a time without a token that no failure has caused.
    pub(super) fn note_silence(&mut self, now: Instant, silence: Duration) {
        self.silence.note(now, silence);
    }

    /// Records the time between two visits of the token, of which the token may have rested for `rest`.
    pub(crate) fn note_rotation(&mut self, now: Instant, length: Duration, rest: Duration) {
        self.silence.note(now, length);
        self.last_rotations = [self.last_rotations[1], length.saturating_sub(rest)];
        self.rotation.note(now, self.usual_rotation());
    }

    /// A single slow rotation is a pause or a loss. Two in a row show the ring's speed.
    fn usual_rotation(&self) -> Duration {
        self.last_rotations[0].min(self.last_rotations[1])
    }

    /// Returns the longer of the last two rotations. All members have seen them, so all expect the next token at the same time.
    pub(super) fn expected_rotation(&self) -> Duration {
        self.last_rotations[0].max(self.last_rotations[1])
    }

    /// Records that this process has woken up so long after a timer was due.
    pub(crate) fn note_lateness(&mut self, now: Instant, lateness: Duration, timing: &Timing) {
        let mut is_usual = true;
        if lateness >= PAUSE_MIN {
            let before = self.last_pause.replace((now, lateness));
            is_usual = before.is_some_and(|(end, length)| {
                end + lateness < now && now < end + WINDOW_MAX && length >= lateness / 2
            });
            if lateness <= timing.token {
                self.silence.note(now, lateness + timing.rest());
            }
        }
        if is_usual {
            self.lateness.note(now, lateness.min(timing.token));
        }
    }

    /// Returns how long an answer from any member may take. No round trip is longer than a rotation.
    pub(crate) fn delay(&self, now: Instant) -> Duration {
        // Only quicker rotations let a slow one be forgotten. The members are no nearer for having long been without a ring.
        self.rotation.get(now).max(self.usual_rotation()) + self.lateness(now)
    }

    fn lateness(&self, now: Instant) -> Duration {
        self.lateness.get(now)
    }

    /// Returns the deadlines for a ring of so many candidates.
    pub(crate) fn deadlines<'a>(
        &'a self,
        now: Instant,
        timing: &'a Timing,
        candidates: usize,
    ) -> Deadlines<'a> {
        let steps = candidates.div_ceil(timing.candidates_per_step).max(1);
        let size = u32::try_from(steps).unwrap_or(1);
        Deadlines {
            pace: self,
            now,
            timing,
            size,
        }
    }
}

/// The formulas of all deadlines.
#[derive(Clone, Copy)]
pub(crate) struct Deadlines<'a> {
    pace: &'a Pace,
    now: Instant,
    timing: &'a Timing,
    /// 1 for a small ring, and one more for each further `candidates_per_step` candidates.
    size: u32,
}

impl Deadlines<'_> {
    pub(crate) fn is_large(self) -> bool {
        self.size > 1
    }

    /// Returns twice the usual lateness of this process if the ring is large. There the nodes' own datagrams may be the cause.
    fn overload(self) -> Duration {
        self.pace.lateness(self.now) * 2 * u32::from(self.is_large())
    }

    fn doubled(self, wait: Duration) -> Duration {
        wait * (1 << self.pace.failed_attempts.min(DOUBLINGS_MAX))
    }

    /// Returns the time after which a JOIN is repeated.
    pub(crate) fn join_interval(self) -> Duration {
        let Timing {
            join, consensus, ..
        } = *self.timing;
        (join * self.size)
            .max(self.overload())
            .min(consensus / REPEATS)
            .max(join)
    }

    /// Returns the time within which a node that is up and connected answers a JOIN.
    pub(super) fn answer(self) -> Duration {
        let repeats = self.join_interval() * (AGREED_FACTOR + 1) + self.timing.send_join;
        repeats
            .max(self.pace.delay(self.now) * MARGIN)
            .min(self.timing.consensus / 2)
    }

    /// Returns the time without a token after which it is declared lost, not counting its rest.
    pub(crate) fn token(self) -> Duration {
        let timeout = self.timing.loss(self.pace.silence.get(self.now));
        // An overloaded token waits for a processor at many of its hops.
        self.doubled(timeout.max(self.overload() * self.size))
            .min(self.timing.token)
    }

    /// Returns how long a suspect may take to answer, given the time that it gets on a small, fast and quiet ring.
    pub(super) fn suspect(self, configured: Duration) -> Duration {
        let wait = (configured * self.size).max(self.overload() * 3);
        self.doubled(wait.max(self.pace.delay(self.now) * MARGIN))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn at(seconds: u32) -> Instant {
        Instant::ZERO + SECOND * seconds
    }

    #[test]
    fn only_repeated_pauses_count_as_delay() {
        let (mut pace, timing) = (Pace::default(), Timing::new(3));
        pace.note_lateness(at(100), SECOND, &timing);
        assert_eq!(pace.delay(at(100)), Duration::ZERO);
        pace.note_lateness(at(105), SECOND, &timing);
        assert_eq!(pace.delay(at(105)), SECOND);
    }

    #[test]
    fn only_lasting_slowness_counts_as_delay_until_rotations_are_quicker() {
        let mut pace = Pace::default();
        pace.note_rotation(at(1), SECOND, Duration::ZERO);
        assert_eq!(pace.delay(at(1)), Duration::ZERO);
        pace.note_rotation(at(2), SECOND, Duration::ZERO);
        assert_eq!(pace.delay(at(100)), SECOND, "no token since");
        pace.note_rotation(at(3), Duration::ZERO, Duration::ZERO);
        assert_eq!(
            [31, 63].map(|seconds| pace.delay(at(seconds))),
            [SECOND, Duration::ZERO]
        );
    }
}
