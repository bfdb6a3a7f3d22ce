//! A machine's clock, which may run faster or slower than true time, and stops while the machine is
//! suspended. The engine converts all times that it exchanges with a node, so that tests can show
//! that leases tolerate clock drift.

use std::time::Duration;

use ringwright_totem::Instant;

const MILLION: i64 = 1_000_000;

/// A clock that gains `rate` parts per million on true time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// The parts per million by which the clock runs fast; negative if it runs slow.
    rate: i64,
    /// The total time for which the clock was stopped.
    behind: Duration,
}

impl Clock {
    pub(crate) fn new(rate: i64) -> Self {
        Self {
            rate,
            behind: Duration::ZERO,
        }
    }

    /// Sets the clock back by the time for which the machine was suspended.
    pub(crate) fn subtract_suspension(&mut self, time: Duration) {
        self.behind += time;
    }

    /// Converts true time to this clock.
    pub(crate) fn local(self, at: Instant) -> Instant {
        let at = Instant::ZERO + at.since(Instant::ZERO + self.behind);
        if self.rate == 0 {
            return at;
        }
        scale(at, MILLION + self.rate, MILLION)
    }

    /// Returns the true time at which this clock has reached `at`.
    pub(crate) fn global(self, at: Instant) -> Instant {
        if self.rate == 0 {
            return at + self.behind;
        }
        scale(at, MILLION, MILLION + self.rate) + self.behind + Duration::from_nanos(1)
    }
}

/// Multiplies a time by the fraction `by / of`.
fn scale(at: Instant, by: i64, of: i64) -> Instant {
    let nanos = i128::from(at.as_nanos()) * i128::from(by) / i128::from(of);
    Instant::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_is_never_early() {
        for rate in [-10_000, -1, 0, 1, 10_000] {
            let clock = Clock::new(rate);
            for nanos in [0, 1, 999, 1_000_000_007, 86_400_000_000_000] {
                let at = Instant::from_nanos(nanos);
                assert!(clock.local(clock.global(at)) >= at, "{rate} {nanos}");
            }
        }
    }
}
