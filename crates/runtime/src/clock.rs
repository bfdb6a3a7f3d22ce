//! Converts between tokio's clock and the node's time, which is the time that the sans-IO core is given with each input.

use std::time::Duration;

use ringwright_totem::Instant;
use tokio::time;

use crate::{host, platform};

const MILLION: i128 = 1_000_000;

/// The node's clock. It counts from the start of the event loop, and follows tokio's clock, which tests and simulations may move. Unlike
/// tokio's clock, it also counts the time in which a real machine is suspended.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The instant at which the node's time is zero.
    origin: time::Instant,
    /// How much faster than tokio's clock a simulated machine's clock runs, in parts per million.
    drift_ppm: i32,
    /// How long the machine had been suspended before `origin`; `None` on a simulated machine.
    suspended_before: Option<Duration>,
}

impl Clock {
    /// Starts a clock at zero.
    pub fn start() -> Self {
        let simulated = host::simulated();
        Self {
            suspended_before: simulated.is_none().then(platform::time_suspended),
            origin: time::Instant::now(),
            drift_ppm: simulated.map_or(0, |host| host.clock_error()),
        }
    }

    /// Returns the node's time.
    pub fn now(self) -> Instant {
        Instant::ZERO + self.elapsed()
    }

    /// Returns the time since the clock's start.
    pub fn elapsed(self) -> Duration {
        match self.drift_ppm {
            0 => self.suspended() + self.origin.elapsed(),
            error => scaled(self.origin.elapsed(), MILLION + i128::from(error), MILLION),
        }
    }

    /// Returns how long the machine has been suspended since the clock's start.
    fn suspended(self) -> Duration {
        self.suspended_before.map_or(Duration::ZERO, |before| {
            platform::time_suspended().saturating_sub(before)
        })
    }

    /// Converts a node time to an instant of tokio's clock.
    pub fn at(self, at: Instant) -> time::Instant {
        self.after(at.since(Instant::ZERO))
    }

    /// Returns the instant of tokio's clock at which this clock shows that `time` has elapsed since its start. A later suspension
    /// makes that instant too late, so a lease must be compared with [`Clock::elapsed`] instead.
    pub fn after(self, time: Duration) -> time::Instant {
        match self.drift_ppm {
            0 => self.origin + time.saturating_sub(self.suspended()),
            error => self.origin + scaled(time, MILLION, MILLION + i128::from(error)),
        }
    }
}

/// Multiplies a duration by `by / of`. The result is rounded up, so that no deadline comes early.
fn scaled(time: Duration, by: i128, of: i128) -> Duration {
    let nanos = (time.as_nanos().cast_signed() * by + of - 1) / of;
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}
