//! A kernel timer (timerfd) for [`Alarm`](crate::Alarm).

use std::io;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::time::Duration;

use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::Instant;

/// Timer granularity in nanoseconds: deadlines within the same interval share a wake-up.
const GRANULARITY: u128 = 1_000_000;

/// Wraps the timer's descriptor for tokio.
#[derive(Debug)]
struct Descriptor(TimerFd);

impl AsRawFd for Descriptor {
    fn as_raw_fd(&self) -> RawFd {
        self.0.as_fd().as_raw_fd()
    }
}

/// A timerfd that is registered with tokio.
#[derive(Debug)]
pub(in crate::platform) struct Timer {
    descriptor: AsyncFd<Descriptor>,
    /// Start of the first interval.
    origin: Instant,
    /// The end of the interval that the timer is set to, unless it has already fired.
    set: Option<Instant>,
}

impl Timer {
    pub(in crate::platform) fn new() -> io::Result<Self> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let timer = Descriptor(TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?);
        let descriptor = super::watch(timer, Interest::READABLE)?;
        Ok(Self {
            descriptor,
            origin: Instant::now(),
            set: None,
        })
    }

    pub(in crate::platform) async fn until(&mut self, deadline: Instant) -> io::Result<()> {
        // Each visit of the token moves the deadline, but mostly within the same interval. Skipping
        // the system call then saves a fifth of the cost of a visit.
        let end = self.end_of_interval(deadline);
        if self.set != Some(end) {
            self.set(end)?;
        }
        // The readiness may be left over from an earlier setting of the timer, so the clock decides
        // whether the deadline has come.
        while Instant::now() < deadline {
            self.descriptor.readable().await?.clear_ready();
        }
        self.set = None;
        Ok(())
    }

    /// Rounds a deadline up to the granularity.
    fn end_of_interval(&self, deadline: Instant) -> Instant {
        let since = deadline.saturating_duration_since(self.origin).as_nanos();
        let late = (GRANULARITY - since % GRANULARITY) % GRANULARITY;
        deadline + Duration::from_nanos(u64::try_from(late).expect("less than the granularity"))
    }

    fn set(&mut self, deadline: Instant) -> io::Result<()> {
        let wait = deadline.saturating_duration_since(Instant::now());
        // A zero duration would disarm the timer.
        let wait = TimeSpec::from_duration(wait.max(Duration::from_nanos(1)));
        self.descriptor
            .get_ref()
            .0
            .set(Expiration::OneShot(wait), TimerSetTimeFlags::empty())?;
        self.set = Some(deadline);
        Ok(())
    }
}
