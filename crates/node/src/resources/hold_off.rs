//! Keeps a resource away from a node on which it fails again and again.
//!
//! The scheduler forgets a failure after a minute. If the resource prefers the node, it would then
//! be stopped on a healthy node every minute, for another start that fails.

use alloc::string::String;
use core::time::Duration;

/// The time for which a node avoids a resource after the first failure, and the longest such time.
const PAUSES: (Duration, Duration) = (Duration::from_mins(1), Duration::from_hours(24));
/// Each further failure makes the pause this many times as long.
const GROWTH: u32 = 4;
/// A failure that comes this long after the end of the last pause counts as a first failure.
const MEMORY: Duration = Duration::from_hours(1);
/// A reason is cut to this many characters, because all members get it.
const REASON_MAX: usize = 200;

/// What this node's status says about a resource.
#[derive(Clone, Copy, Debug)]
pub(super) struct Observation {
    /// True while failures ban the resource from this node.
    pub(super) is_banned: bool,
    /// True if the resource runs on this node.
    pub(super) runs: bool,
    /// True if the members know that this node avoids the resource.
    pub(super) is_published: bool,
}

/// The failures of one resource on this node.
#[derive(Clone, Debug, Default)]
pub(super) struct HoldOff {
    /// The last pause; zero if there was none.
    pause: Duration,
    /// When that pause ends.
    until: Duration,
    /// The failure that has begun the pause, in the words of [`Failure`](crate::Failure).
    pub(super) reason: String,
    was_banned: bool,
    was_working: bool,
    was_published: bool,
}

impl HoldOff {
    /// Returns the end of the present pause; `None` outside a pause.
    pub(super) fn end(&self, now: Duration) -> Option<Duration> {
        Some(self.until).filter(|until| *until > now)
    }

    /// Begins a pause. Retries during a pause don't count, as they happen while no other node can
    /// help.
    pub(super) fn on_failure(&mut self, now: Duration, reason: &str) {
        if self.end(now).is_none() {
            let is_recent = now < self.until + MEMORY;
            // After a quiet spell the product is zero, so the pause starts again at its minimum.
            self.pause = (self.pause * GROWTH * u32::from(is_recent)).clamp(PAUSES.0, PAUSES.1);
            self.until = now + self.pause;
            self.reason = reason.chars().take(REASON_MAX).collect();
        }
    }

    pub(super) fn observe(&mut self, now: Duration, seen: Observation) {
        let works = seen.runs && !seen.is_banned;
        let was_working = core::mem::replace(&mut self.was_working, works);
        let was_banned = core::mem::replace(&mut self.was_banned, seen.is_banned);
        let was_published = core::mem::replace(&mut self.was_published, seen.is_published);
        if self.end(now).is_none() {
            if seen.is_banned && !was_banned {
                self.on_failure(now, "it has failed here repeatedly");
            }
        } else if was_published && !seen.is_published {
            // A cleanup has removed the attribute.
            (self.pause, self.until) = Default::default();
        } else if works && !was_working {
            // The resource had nowhere else to go, and works now, so it needn't move again. Only a
            // new start shows that, because the status lags behind a stop that has just failed.
            self.until = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_up_to_a_day_and_begin_anew_after_a_good_hour() {
        let (mut hold_off, mut now) = (HoldOff::default(), Duration::ZERO);
        let mut fail_after = |minutes| {
            now += Duration::from_mins(minutes);
            for is_banned in [false, true] {
                let seen = Observation {
                    is_banned,
                    runs: false,
                    is_published: false,
                };
                hold_off.observe(now, seen);
            }
            let pause = hold_off.end(now).unwrap().saturating_sub(now);
            now += pause;
            pause.as_secs() / 60
        };
        let pauses = [0, 0, 0, 0, 0, 0, 59, 60].map(&mut fail_after);
        assert_eq!(pauses, [1, 4, 16, 64, 256, 1024, 1440, 1]);
    }
}
