//! How slow the ring and this process have recently been. Deadlines and leases follow it.

use core::time::Duration;

use crate::{Instant, RingId};

/// The recorded maximum decays to zero within this many times its own length.
const MEMORY: u32 = 64;

/// A delay is forgotten within 256 times its length, or within this time if that is shorter.
const PEAK_MEMORY_MAX: Duration = Duration::from_mins(1);

/// A process that is this late once was paused. Only a repetition shows that its host is busy.
const PAUSE_MIN: Duration = Duration::from_millis(400);

/// The longest recent delay of one kind.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Peak {
    length: Duration,
    noted: Instant,
}

impl Peak {
    fn get(&self, now: Instant) -> Duration {
        let memory = (self.length * 256).min(PEAK_MEMORY_MAX);
        match memory.checked_sub(now.since(self.noted)) {
            Some(left) if left >= memory / 2 => self.length,
            Some(_) => self.length / 2,
            None => Duration::ZERO,
        }
    }

    fn note(&mut self, now: Instant, length: Duration) {
        if length >= self.get(now) {
            *self = Self { length, noted: now };
        }
    }
}

/// Recent silences and delays that were not caused by a failure, across rings.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Pace {
    longest: Duration,
    noted: Instant,
    /// Last visit and ring of a token that was declared lost.
    alarm: Option<(Instant, RingId)>,
    /// The time of a rotation without the token's rest, and that of the last two.
    transit: Peak,
    last_transits: [Duration; 2],
    /// How late this process handles its timers.
    lateness: Peak,
    /// The same without single pauses.
    usual_lateness: Peak,
    /// The longest delay behind messages that the members' leases have followed so far.
    pub(crate) queueing_max: Option<Duration>,
}

impl Pace {
    /// Records a token rotation or process pause of this length.
    pub(crate) fn note(&mut self, now: Instant, silence: Duration) {
        let faded = self.longest.saturating_sub(now.since(self.noted) / MEMORY);
        self.longest = faded.max(silence);
        self.noted = now;
    }

    /// Records a rotation without the token's rest. A single slow one is a pause or a loss; two in a row show the ring's speed.
    pub(crate) fn note_transit(&mut self, now: Instant, transit: Duration) {
        let before = self.last_transits[1];
        self.last_transits = [before, transit];
        self.transit.note(now, transit.min(before));
    }

    /// Only quicker rotations let a slow one be forgotten. The members are no nearer for having long been without a ring.
    fn transit(&self, now: Instant) -> Duration {
        self.transit.get(now).max(self.last_transit())
    }

    /// Returns the shorter of the last two rotations, without the token's rest.
    pub(crate) fn last_transit(&self) -> Duration {
        self.last_transits[0].min(self.last_transits[1])
    }

    /// Records that a timer was handled this late.
    pub(crate) fn note_lateness(&mut self, now: Instant, lateness: Duration) {
        let is_another = self.lateness.noted + lateness < now;
        let before = self.lateness.get(now);
        if lateness < PAUSE_MIN || is_another && before >= lateness / 2 {
            self.usual_lateness.note(now, lateness);
        }
        self.lateness.note(now, lateness);
    }

    pub(crate) fn lateness(&self, now: Instant) -> Duration {
        self.lateness.get(now)
    }

    /// Returns the same as `lateness`, without single pauses.
    pub(crate) fn usual_lateness(&self, now: Instant) -> Duration {
        self.usual_lateness.get(now)
    }

    /// Returns how long an answer from any member may take. No round trip is longer than a rotation.
    pub(crate) fn delay(&self, now: Instant) -> Duration {
        self.transit(now) + self.lateness.get(now)
    }

    /// Returns the same as `delay`, without single pauses of this process.
    pub(crate) fn usual_delay(&self, now: Instant) -> Duration {
        self.transit(now) + self.usual_lateness(now)
    }

    /// Records that the token of a ring, last seen at `last`, was declared lost.
    pub(crate) fn lose(&mut self, last: Instant, ring_id: RingId) {
        self.alarm = Some((last, ring_id));
    }

    /// Records a new ring. Its members come from `rings`, and this node from `own`, which had `members`. If all members of the
    /// ring whose token was declared lost return, that was too early. If one returns after the others have been on another ring,
    /// it was only paused. Silences longer than `token` are ignored.
    pub(crate) fn form(
        &mut self,
        now: Instant,
        token: Duration,
        (own, members): (RingId, usize),
        rings: impl Iterator<Item = RingId>,
    ) {
        let Some((since, lost)) = self.alarm else {
            return;
        };
        let back = rings.filter(|&ring| ring == lost).count();
        let silence = now.since(since);
        let too_early = if own == lost {
            back == members
        } else {
            back > 0
        };
        if too_early && silence <= token {
            self.note(now, silence);
            self.alarm = None;
        }
    }

    pub(crate) fn longest(&self) -> Duration {
        self.longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;

    #[test]
    fn only_repeated_pauses_are_usual() {
        let (mut pace, pause) = (Pace::default(), Duration::from_secs(1));
        let now = Instant::ZERO + pause * 100;
        pace.note_lateness(now, pause);
        pace.note_lateness(now, pause);
        assert_eq!(pace.delay(now), pause);
        assert_eq!(pace.usual_delay(now), Duration::ZERO);
        pace.note_lateness(now + pause * 5, pause);
        assert_eq!(pace.usual_delay(now + pause * 5), pause);
    }

    const TOKEN: Duration = Duration::from_secs(5);

    fn at(secs: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(secs)
    }

    fn ring(seq: u64) -> RingId {
        RingId::new(NodeId(1), seq)
    }

    #[test]
    fn false_alarm_raises_longest_and_decays() {
        let mut pace = Pace::default();
        pace.lose(at(1), ring(4));
        pace.form(at(2), TOKEN, (ring(4), 3), [ring(4); 3].into_iter());
        assert_eq!(pace.longest(), Duration::from_secs(1));
        pace.note(at(34), Duration::from_millis(100));
        assert_eq!(pace.longest(), Duration::from_millis(500));
        pace.note(at(100), Duration::from_millis(100));
        assert_eq!(pace.longest(), Duration::from_millis(100));
    }

    #[test]
    fn only_lasting_slowness_counts_as_delay_and_is_forgotten() {
        let (mut pace, second) = (Pace::default(), Duration::from_secs(1));
        pace.note_transit(at(1), second);
        assert_eq!(pace.delay(at(1)), Duration::ZERO);
        pace.note_transit(at(2), second);
        assert_eq!(pace.delay(at(100)), second, "no token since");
        pace.note_transit(at(2), Duration::ZERO);
        let delays = [2, 31, 33, 63].map(|secs| pace.delay(at(secs)));
        assert_eq!(delays, [second, second, second / 2, Duration::ZERO]);
    }

    #[test]
    fn member_returning_from_the_lost_ring_was_paused() {
        let mut pace = Pace::default();
        pace.lose(at(1), ring(4));
        pace.form(at(2), TOKEN, (ring(4), 3), [ring(4); 2].into_iter());
        pace.form(
            at(3),
            TOKEN,
            (ring(8), 2),
            [ring(8), ring(8), ring(12)].into_iter(),
        );
        assert_eq!(pace.longest(), Duration::ZERO);
        pace.form(
            at(4),
            TOKEN,
            (ring(8), 2),
            [ring(8), ring(8), ring(4)].into_iter(),
        );
        assert_eq!(pace.longest(), Duration::from_secs(3));
        pace.lose(at(10), ring(16));
        pace.form(
            at(16),
            TOKEN,
            (ring(20), 2),
            [ring(20), ring(16)].into_iter(),
        );
        assert_eq!(
            pace.longest(),
            Duration::from_secs(3),
            "longer than the token"
        );
    }
}
