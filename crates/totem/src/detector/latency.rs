//! Estimates the recent latency of the ring and of this process, and derives the failure detector's
//! timeouts from it.
//!
//! The ring feeds in each token rotation and each late timer. The resource manager uses the same
//! estimate to lengthen its leases on a slow network.

use core::time::Duration;

use super::estimator::Estimator;
use crate::Instant;
use crate::timing::Timing;
use crate::tuning::{AGREED_FACTOR, DOUBLINGS_MAX, LONG_MEMORY, MARGIN, PAUSE_MIN, WINDOW_MAX};

/// A JOIN is repeated at least this many times within `consensus`, so that packet loss alone
/// excludes no node.
const JOIN_REPEATS: u32 = 16;

/// The latency measurements that concern the whole ring, not a single peer. They outlast changes of
/// the ring.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct LatencyEstimate {
    /// The longest recent time without a token after which all members turned out to be alive.
    silence: Estimator<LONG_MEMORY>,
    /// The longest recent rotation of the token, not counting the time for which it was held.
    rotation: Estimator,
    /// The last two rotations, not counting the time for which the token was held.
    last_rotations: [Duration; 2],
    /// How late this process handles its timers, not counting single pauses.
    lateness: Estimator,
    /// The end and the length of this process's last pause.
    pub(super) last_pause: Option<(Instant, Duration)>,
    /// The attempts to form a ring whose token was lost, since the last ring was installed.
    pub(super) failed_attempts: u32,
}

impl LatencyEstimate {
    /// Records a time without a token that no failure has caused.
    pub(super) fn note_silence(&mut self, now: Instant, silence: Duration) {
        self.silence.record_sample(now, silence);
    }

    /// Records the time between two visits of the token. The representative may have held the token
    /// for `rest` of that time.
    pub(crate) fn note_rotation(&mut self, now: Instant, length: Duration, rest: Duration) {
        self.silence.record_sample(now, length);
        self.last_rotations = [self.last_rotations[1], length.saturating_sub(rest)];
        self.rotation.record_sample(now, self.usual_rotation());
    }

    /// Returns the shorter of the last two rotations. A single slow rotation is a pause or a loss,
    /// but two in a row show the ring's speed.
    pub(crate) fn usual_rotation(&self) -> Duration {
        self.last_rotations[0].min(self.last_rotations[1])
    }

    /// Returns the longer of the last two rotations. All members have seen them, so all expect the
    /// next token at the same time.
    pub(super) fn expected_rotation(&self) -> Duration {
        self.last_rotations[0].max(self.last_rotations[1])
    }

    /// Records that this process woke up `lateness` after a timer was due.
    pub(crate) fn note_lateness(&mut self, now: Instant, lateness: Duration, timing: &Timing) {
        let mut is_usual = true;
        if lateness >= PAUSE_MIN {
            let before = self.last_pause.replace((now, lateness));
            // A long delay only counts as usual if a similar, separate pause happened shortly
            // before.
            is_usual = before.is_some_and(|(end, length)| {
                end + lateness < now && now < end + WINDOW_MAX && length >= lateness / 2
            });
            // The other members have seen this pause as a silence of the token. A pause beyond
            // `token` ends the ring in any mode, so it teaches nothing.
            if lateness <= timing.token {
                self.silence
                    .record_sample(now, lateness + timing.hold_time());
            }
        }
        if is_usual {
            self.lateness.record_sample(now, lateness.min(timing.token));
        }
    }

    /// Returns how long an answer from any member may take. No round trip is longer than a
    /// rotation.
    pub(crate) fn delay(&self, now: Instant) -> Duration {
        // The estimator forgets with time, but the last rotations still count: a long time without
        // a ring doesn't make the network faster.
        self.rotation.get(now).max(self.usual_rotation()) + self.lateness(now)
    }

    fn lateness(&self, now: Instant) -> Duration {
        self.lateness.get(now)
    }

    /// Returns the timeouts for a ring with this number of candidates.
    pub(crate) fn deadlines<'a>(
        &'a self,
        now: Instant,
        timing: &'a Timing,
        candidates: usize,
    ) -> Deadlines<'a> {
        let steps = candidates.div_ceil(timing.candidates_per_step).max(1);
        let size = u32::try_from(steps).unwrap_or(1);
        Deadlines {
            latency: self,
            now,
            timing,
            size,
        }
    }
}

/// Computes the timeouts of the membership protocol from the configured timers and the measured
/// latency.
#[derive(Clone, Copy)]
pub(crate) struct Deadlines<'a> {
    latency: &'a LatencyEstimate,
    /// The time at which the estimators are read.
    now: Instant,
    /// The timers of the present mode.
    timing: &'a Timing,
    /// 1 for a small ring, and one more for each further `candidates_per_step` candidates.
    size: u32,
}

impl Deadlines<'_> {
    /// Returns true if the ring is so large that nodes have to send fewer JOINs: by default, above
    /// 16 candidates.
    pub(crate) fn is_large(self) -> bool {
        self.size > 1
    }

    /// Returns twice the usual lateness of this process in a large ring, and otherwise zero. In a
    /// large ring, the protocol's own datagrams may be what overloads the processor.
    pub(crate) fn overload(self) -> Duration {
        self.latency.lateness(self.now) * 2 * u32::from(self.is_large())
    }

    /// Doubles a timeout for each failed attempt to form a ring (exponential backoff).
    fn doubled(self, wait: Duration) -> Duration {
        wait * (1 << self.latency.failed_attempts.min(DOUBLINGS_MAX))
    }

    /// Returns the time after which a JOIN is repeated.
    pub(crate) fn join_interval(self) -> Duration {
        let Timing {
            join, consensus, ..
        } = *self.timing;
        (join * self.size)
            .max(self.overload())
            .min(consensus / JOIN_REPEATS)
            .max(join)
    }

    /// Returns the time within which a node that is up and connected answers a JOIN.
    pub(super) fn answer_timeout(self) -> Duration {
        let repeats = self.join_interval() * (AGREED_FACTOR + 1) + self.timing.send_join;
        repeats
            .max(self.latency.delay(self.now) * MARGIN)
            .min(self.timing.consensus / 2)
    }

    /// Returns the answer timeout of a node that has measured no delay. No node with the same
    /// timers has a shorter answer timeout.
    pub(super) fn shortest_answer_timeout(self) -> Duration {
        let latency = &LatencyEstimate::default();
        Deadlines { latency, ..self }.answer_timeout()
    }

    /// Returns the time without a token after which the token is declared lost, not counting the
    /// time for which it may be held.
    pub(crate) fn token_timeout(self) -> Duration {
        let timeout = self
            .timing
            .token_loss_timeout(self.latency.silence.get(self.now));
        // An overloaded token waits for a processor at many of its hops.
        self.doubled(timeout.max(self.overload() * self.size))
            .min(self.timing.token)
    }

    /// Returns how long a suspected node may take to answer. `configured` is the time for a small
    /// ring on a fast network.
    pub(super) fn suspect_timeout(self, configured: Duration) -> Duration {
        let wait = (configured * self.size).max(self.overload() * 3);
        self.doubled(wait.max(self.latency.delay(self.now) * MARGIN))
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
        let (mut estimate, timing) = (LatencyEstimate::default(), Timing::new(3));
        estimate.note_lateness(at(100), SECOND, &timing);
        assert_eq!(estimate.delay(at(100)), Duration::ZERO);
        estimate.note_lateness(at(105), SECOND, &timing);
        assert_eq!(estimate.delay(at(105)), SECOND);
    }

    #[test]
    fn only_lasting_slowness_counts_as_delay_until_rotations_are_quicker() {
        let mut estimate = LatencyEstimate::default();
        estimate.note_rotation(at(1), SECOND, Duration::ZERO);
        assert_eq!(estimate.delay(at(1)), Duration::ZERO);
        estimate.note_rotation(at(2), SECOND, Duration::ZERO);
        assert_eq!(estimate.delay(at(100)), SECOND, "no token since");
        estimate.note_rotation(at(3), Duration::ZERO, Duration::ZERO);
        assert_eq!(
            [31, 63].map(|seconds| estimate.delay(at(seconds))),
            [SECOND, Duration::ZERO]
        );
    }
}
