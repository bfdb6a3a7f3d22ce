//! Waits that a signal ends with an error, so that a command can undo or report its temporary
//! change before it exits.

use std::time::Duration;

use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::Resources;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{Instant, sleep};

/// The time between two queries.
const PAUSE: Duration = Duration::from_millis(200);

/// Catches SIGINT, SIGTERM and SIGHUP from its creation until the process ends.
pub(super) struct Poller {
    /// The longest time for each wait.
    limit: Duration,
    /// Runs the timer and the signal handlers.
    runtime: Runtime,
    /// SIGINT.
    interrupt: Signal,
    /// SIGTERM.
    terminate: Signal,
    /// SIGHUP.
    hangup: Signal,
}

impl Poller {
    pub(super) fn new(limit: Duration) -> Result<Self, Failure> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        // Signal handlers need a runtime context.
        let guard = runtime.enter();
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        let hangup = signal(SignalKind::hangup())?;
        drop(guard);
        Ok(Self {
            limit,
            runtime,
            interrupt,
            terminate,
            hangup,
        })
    }

    /// Polls until `is_done` returns true. Fails on a signal, or with `problem` at the time limit.
    pub(super) fn until(
        &mut self,
        problem: &str,
        mut is_done: impl FnMut() -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        let began = Instant::now();
        while !is_done()? {
            if began.elapsed() >= self.limit {
                let seconds = self.limit.as_secs();
                return Err(Failure::new(format!(
                    "{problem} within {seconds} s: see `ringwright status`"
                )));
            }
            self.pause()?;
        }
        Ok(())
    }

    /// Like [`Control::wait_idle`], whose blocking read would ignore the caught signals.
    pub(super) fn until_idle(&mut self, cluster: &Control) -> Result<Resources, Failure> {
        let mut idle = cluster.connect(&Control::WAIT_IDLE)?;
        self.until("the cluster has not settled", || {
            Ok(idle.is_answered_within(Duration::from_secs(1)))
        })?;
        idle.answer()?.ok_or_else(|| idle.hung_up())
    }

    /// Sleeps until the next query. Fails if a signal arrives.
    fn pause(&mut self) -> Result<(), Failure> {
        let has_elapsed = self.runtime.block_on(async {
            tokio::select! {
                () = sleep(PAUSE) => true,
                _ = self.interrupt.recv() => false,
                _ = self.terminate.recv() => false,
                _ = self.hangup.recv() => false,
            }
        });
        if has_elapsed {
            Ok(())
        } else {
            Err(Failure::new("interrupted"))
        }
    }
}
