//! Runs resource agents: OCF scripts, init scripts, systemd units and fence agents.
//!
//! [`LinuxExecutor`](crate::linux::LinuxExecutor) passes each action here that isn't for a built-in
//! floating address. This module chooses the submodule for the agent's class, which converts the
//! result to an `Outcome` with an OCF exit code.

mod blocking;
mod environment;
mod fence;
mod log;
mod lsb;
mod ocf;
mod outcome;
mod paths;
mod process;
mod reload;
mod systemd;

use std::time::Duration;

use ringwright_node::unstable::manager::resource::{
    Action, Class, Execution, ExitCode, FenceOperation, Fencing, Operation, Outcome,
};
use tokio::time::timeout;

pub(crate) use fence::FenceAgents;
pub use paths::Paths;
pub(crate) use reload::Reloads;

/// How long after an action's timeout the disk with the agent's files counts as hung. An agent that
/// has started is killed well before.
const DISK_GRACE: Duration = Duration::from_secs(10);

/// Runs an agent for one action. This takes at most a little longer than the action's timeout.
pub(crate) async fn execute(
    paths: &Paths,
    fencers: &FenceAgents,
    reloads: &Reloads,
    action: &Action,
) -> Outcome {
    // A fence device may have to wait for its turn, and keeps its own time limits.
    if action.agent.class == Class::Stonith {
        return device(paths, fencers, action).await;
    }
    let work = async {
        match action.agent.class {
            Class::Ocf => ocf::execute(paths, reloads, action).await,
            Class::Lsb => lsb::execute(paths, action).await,
            Class::Service if lsb::exists(paths, action).await => lsb::execute(paths, action).await,
            _ => systemd::execute(paths, action).await,
        }
    };
    let limit = action.timeout.saturating_add(DISK_GRACE);
    timeout(limit, Box::pin(work)).await.unwrap_or_else(|_| {
        let reason = "the disk with the agent's files does not answer";
        Outcome {
            took: limit,
            ..Outcome::failed(Execution::TimedOut, ExitCode::Error, reason)
        }
    })
}

/// Carries out an action of a fence device's resource. Nothing runs on the node for such a
/// resource: a start or a monitor checks that the device answers, and a stop does nothing.
async fn device(paths: &Paths, fencers: &FenceAgents, action: &Action) -> Outcome {
    if action.is_probe() {
        return Outcome::done(ExitCode::NotRunning);
    }
    if !matches!(action.operation, Operation::Start | Operation::Monitor) {
        return Outcome::done(ExitCode::Ok);
    }
    let request = Fencing {
        agent: action.agent.kind.clone(),
        operation: FenceOperation::Monitor,
        target: None,
        parameters: action.parameters.clone(),
        timeout: action.timeout,
    };
    fencers.fence(paths, &request).await
}
