//! Converts between tokio's clock and node time.

use std::time::Duration;

use ringwright_node::Instant;
use tokio::time;

use crate::host;

const MILLION: i128 = 1_000_000;

/// Nanoseconds since the loop started, by tokio's clock, which tests and simulations may move.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    origin: time::Instant,
    /// Parts per million that a simulated machine's clock gains.
    error: i32,
}

impl Clock {
    pub(crate) fn start() -> Self {
        Self {
            origin: time::Instant::now(),
            error: host::simulated().map_or(0, |host| host.clock_error()),
        }
    }

    pub(crate) fn now(self) -> Instant {
        Instant::ZERO + self.elapsed()
    }

    pub(crate) fn elapsed(self) -> Duration {
        match self.error {
            0 => self.origin.elapsed(),
            error => scaled(self.origin.elapsed(), MILLION + i128::from(error), MILLION),
        }
    }

    /// Converts `at` to tokio's clock.
    pub(crate) fn at(self, at: Instant) -> time::Instant {
        self.after(at.since(Instant::ZERO))
    }

    /// Returns when `time` will have elapsed, by tokio's clock.
    pub(crate) fn after(self, time: Duration) -> time::Instant {
        match self.error {
            0 => self.origin + time,
            error => self.origin + scaled(time, MILLION, MILLION + i128::from(error)),
        }
    }
}

/// Rounds up, so that no deadline comes early.
fn scaled(time: Duration, by: i128, of: i128) -> Duration {
    let nanos = (time.as_nanos().cast_signed() * by + of - 1) / of;
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}
