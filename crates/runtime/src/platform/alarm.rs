//! The timer that wakes a node's event loop at the node's next deadline. A
//! [`Transport`](crate::Transport) chooses between tokio's timer and a kernel timer.

use std::future::pending;
use std::pin::Pin;

use tokio::time::{self, Instant, Sleep};

#[cfg(target_os = "linux")]
use super::{Variant, linux::Timer};

/// Wakes a loop at its node's next deadline.
///
/// By default this uses tokio's timers, which follow tokio's clock even when a test or simulation
/// moves it.
#[derive(Debug, Default)]
pub struct Alarm {
    /// A timerfd; `None` if tokio's timers are used.
    #[cfg(target_os = "linux")]
    kernel: Option<Timer>,
    /// tokio's timer. It is kept, because most turns of the loop leave the deadline as it is.
    sleep: Option<Pin<Box<Sleep>>>,
}

impl Alarm {
    /// Creates an alarm that uses a kernel timer if there is one, for a loop on the real clock. A
    /// kernel timer wakes the process once per deadline, whereas tokio's timer wheel wakes it
    /// several times on the way.
    #[must_use]
    pub fn kernel() -> Self {
        Self {
            #[cfg(target_os = "linux")]
            // A timerfd follows the real clock, which a simulation doesn't move.
            kernel: match (crate::host::simulated(), Variant::selected()) {
                (None, Ok(Variant::Linux)) => Timer::new().ok(),
                _ => None,
            },
            sleep: None,
        }
    }

    /// Waits for the deadline, or forever without one. Cancel safe.
    pub(crate) async fn sleep_until(&mut self, deadline: Option<Instant>) {
        let Some(deadline) = deadline else {
            self.sleep = None;
            return pending().await;
        };
        #[cfg(target_os = "linux")]
        if let Some(timer) = &mut self.kernel
            && timer.until(deadline).await.is_ok()
        {
            return;
        }
        let new = || time::sleep_until(deadline);
        let sleep = self.sleep.get_or_insert_with(|| Box::pin(new()));
        if sleep.deadline() != deadline {
            sleep.set(new());
        }
        sleep.await;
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
        assert_eq!(
            alarm.kernel.is_some(),
            Variant::selected().unwrap() == Variant::Linux
        );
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
