//! The timer that wakes a node's event loop at the node's next deadline. A [`Transport`](crate::Transport) chooses between tokio's timer
//! and a kernel timer.

use std::future::pending;

use tokio::time::{self, Instant};

/// Wakes a loop at its node's next deadline.
///
/// By default this uses tokio's timers, which follow tokio's clock even when a test or simulation moves it.
#[derive(Debug, Default)]
pub struct Alarm {
    /// A timerfd; `None` if tokio's timers are used.
    #[cfg(target_os = "linux")]
    kernel: Option<kernel::Timer>,
}

impl Alarm {
    /// Creates an alarm that uses a kernel timer if there is one, for a loop on the real clock. A kernel timer wakes the process once per
    /// deadline, whereas tokio's timer wheel wakes it several times on the way.
    #[must_use]
    pub fn kernel() -> Self {
        Self {
            #[cfg(target_os = "linux")]
            kernel: match crate::host::simulated() {
                Some(_) => None,
                None => kernel::Timer::new().ok(),
            },
        }
    }

    /// Waits for the deadline, or forever without one. Cancel safe.
    pub(crate) async fn sleep_until(&mut self, deadline: Option<Instant>) {
        let Some(deadline) = deadline else {
            return pending().await;
        };
        #[cfg(target_os = "linux")]
        if let Some(timer) = &mut self.kernel
            && timer.until(deadline).await.is_ok()
        {
            return;
        }
        time::sleep_until(deadline).await;
    }
}

#[cfg(target_os = "linux")]
mod kernel {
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
    pub(super) struct Timer {
        /// The timer's file descriptor.
        descriptor: AsyncFd<Descriptor>,
        /// Start of the first interval.
        origin: Instant,
        /// The end of the interval that the timer is set to, unless it has already fired.
        set: Option<Instant>,
    }

    impl Timer {
        pub(super) fn new() -> io::Result<Self> {
            let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
            let timer = Descriptor(TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?);
            #[expect(
                deprecated,
                reason = "the other constructor is unsafe, for types that change their descriptor; this one owns its own"
            )]
            let descriptor = AsyncFd::with_interest(timer, Interest::READABLE)?;
            Ok(Self {
                descriptor,
                origin: Instant::now(),
                set: None,
            })
        }

        pub(super) async fn until(&mut self, deadline: Instant) -> io::Result<()> {
            // Each visit of the token moves the deadline, but mostly within the same interval. Skipping the system call then saves a fifth
            // of the cost of a visit.
            let end = self.end_of_interval(deadline);
            if self.set != Some(end) {
                self.set(end)?;
            }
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
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Also resets the timer while waiting and after it has fired.
    #[tokio::test]
    async fn a_kernel_timer_never_fires_early() {
        let mut alarm = Alarm::kernel();
        assert!(alarm.kernel.is_some());
        let start = Instant::now();
        for ms in [3, 5, 0, 8] {
            let deadline = start + Duration::from_millis(ms);
            let other = alarm.sleep_until(Some(deadline + Duration::from_mins(1)));
            assert!(time::timeout(Duration::ZERO, other).await.is_err());
            alarm.sleep_until(Some(deadline)).await;
            assert!(Instant::now() >= deadline);
        }
    }
}
