//! Estimates a link's round-trip time from its recent pongs. The link's timers use the estimate to
//! decide when a pong is late.

use core::time::Duration;

/// A smoothed round trip and its deviation, weighted as in RFC 6298. The mean that tools show
/// covers half an hour, so it misses a queue or a busy machine.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RoundTrip {
    /// The moving average of the round-trip time.
    smoothed: Duration,
    /// The moving average of the samples' distance from `smoothed`.
    deviation: Duration,
    last: Duration,
}

impl RoundTrip {
    /// Starts from one measurement.
    pub(crate) fn new(first: Duration) -> Self {
        Self {
            smoothed: first,
            deviation: first / 8,
            last: first,
        }
    }

    pub(crate) fn add(&mut self, time: Duration) {
        self.deviation = (self.deviation * 3 + self.smoothed.abs_diff(time)) / 4;
        self.smoothed = (self.smoothed * 7 + time) / 8;
        self.last = time;
    }

    pub(crate) fn last(&self) -> Duration {
        self.last
    }

    /// Returns the time after which an answer is late. It includes the lateness of both processes.
    pub(crate) fn late_after(&self) -> Duration {
        self.smoothed + (self.deviation * 4).max(self.smoothed / 4)
    }
}
