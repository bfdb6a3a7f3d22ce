//! The life of a program's process on a simulated host: its release, a second process beside it,
//! and its orderly stop.

use std::pin::pin;

use ringwright_runtime::host::in_process;
use tokio::task::LocalSet;

use crate::system::{Conditions, System};

/// Waits until the search asks this host's process to stop, as SIGTERM does. Pass it where
/// production passes `tokio::signal`.
///
/// The program then has 5 s to return. A process that hasn't called this function is killed at
/// once, like a process without a handler for the signal. See
/// [`FaultKind::Stop`](crate::FaultKind::Stop) and
/// [`FaultKind::Upgrade`](crate::FaultKind::Upgrade).
///
/// # Panics
/// Panics outside a host of [`Trial::host`](crate::Trial::host) or
/// [`SimHosts::add`](crate::SimHosts::add).
pub fn shutdown_signal() -> impl Future<Output = ()> + Send + 'static {
    let conditions = own_system("shutdown_signal").conditions;
    conditions.send_modify(|conditions| conditions.process.handles_signal = true);
    async move {
        _ = conditions
            .subscribe()
            .wait_for(|conditions| conditions.process.has_signal)
            .await;
    }
}

/// Returns true if this host's process is to run your program's next release; see
/// [`FaultKind::Upgrade`](crate::FaultKind::Upgrade).
///
/// The answer only changes with a restart.
///
/// # Panics
/// Panics outside a host of [`Trial::host`](crate::Trial::host) or
/// [`SimHosts::add`](crate::SimHosts::add).
#[must_use]
pub fn is_upgraded() -> bool {
    own_system("is_upgraded").conditions.borrow().is_upgraded
}

fn own_system(function: &str) -> System {
    System::current().unwrap_or_else(|| {
        panic!("`{function}` only works on a host from `Trial::host`, within its closure")
    })
}

/// The future of a host's program.
pub(crate) type Program = std::pin::Pin<Box<dyn Future<Output = turmoil::Result>>>;

/// Runs the program of one boot; `first` is `None` for a host without a process. This function only
/// returns if the host is to end.
pub(crate) async fn run(
    system: &System,
    first: Option<Program>,
    second: Option<Program>,
) -> turmoil::Result {
    if let Some(first) = first {
        // In a set of their own, the tasks from `spawn_local` are paused with the program.
        in_process(LocalSet::new().run_until(run_both(system, first, second))).await?;
        if !system.conditions.borrow().process.has_signal {
            return Ok(());
        }
        system
            .conditions
            .send_modify(|conditions| conditions.process.has_exited = true);
    }
    // The kernel goes on.
    std::future::pending().await
}

/// Runs a host's program. If a fault starts the program a second time, both processes run until the
/// fault ends the first process.
async fn run_both(system: &System, first: Program, second: Option<Program>) -> turmoil::Result {
    let Some(second) = second else {
        return first.await;
    };
    let until = |is_started_twice| {
        let mut conditions = system.conditions.subscribe();
        let is_so = move |conditions: &Conditions| conditions.is_started_twice == is_started_twice;
        async move { conditions.wait_for(is_so).await.is_ok() }
    };
    let mut second = pin!(async {
        until(true).await;
        second.await
    });
    tokio::select! {
        biased;
        ended = first => return ended,
        ended = &mut second => return ended,
        _ = async { until(true).await; until(false).await } => {}
    }
    second.await
}
