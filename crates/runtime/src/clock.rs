//! Converts between tokio's clock and the node's time, which is the time that the sans-IO core is
//! given with each input.

use std::time::Duration;

use ringwright_totem::Instant;
use tokio::time;

use crate::{host, platform};

const MILLION: i128 = 1_000_000;

/// The node's clock. It counts from the start of the event loop, and follows tokio's clock, which
/// tests and simulations may move. Unlike tokio's clock, it also counts the time in which a real
/// machine is suspended.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The instant at which the node's time is zero.
    origin: time::Instant,
    /// How much faster than tokio's clock a simulated machine's clock runs, in parts per million.
    drift_ppm: i32,
    /// How long the machine had been suspended before `origin`; `None` on a simulated machine.
    suspended_before: Option<Duration>,
    /// How long a simulated machine's clock had stood still before `origin`.
    stopped_before: Duration,
}

impl Clock {
    /// Starts a clock at zero.
    pub fn start() -> Self {
        let simulated = host::simulated();
        Self {
            suspended_before: simulated.is_none().then(platform::time_suspended),
            stopped_before: time_stopped(),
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
        let elapsed = self.shifted_origin().elapsed();
        match self.drift_ppm {
            0 => self.suspended() + elapsed,
            error => scaled(elapsed, MILLION + i128::from(error), MILLION),
        }
    }

    /// Returns the origin, moved by the time for which a simulated clock has stood still since.
    fn shifted_origin(self) -> time::Instant {
        self.origin + time_stopped().saturating_sub(self.stopped_before)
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

    /// Returns the instant of tokio's clock at which this clock shows that `time` has elapsed since
    /// its start. A later suspension makes that instant too late, so a lease must be compared with
    /// [`Clock::elapsed`] instead.
    pub fn after(self, time: Duration) -> time::Instant {
        let origin = self.shifted_origin();
        match self.drift_ppm {
            0 => origin + time.saturating_sub(self.suspended()),
            error => origin + scaled(time, MILLION, MILLION + i128::from(error)),
        }
    }
}

/// Returns how long a simulated machine's clock has stood still; zero on a real machine.
fn time_stopped() -> Duration {
    host::simulated().map_or(Duration::ZERO, |host| host.time_stopped())
}

/// Multiplies a duration by `by / of`. The result is rounded up, so that no deadline comes early.
fn scaled(time: Duration, by: i128, of: i128) -> Duration {
    let nanos = (time.as_nanos().cast_signed() * by + of - 1) / of;
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}
