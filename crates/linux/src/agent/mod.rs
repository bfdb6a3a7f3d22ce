//! Runs agents of all classes as external programs.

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

pub use paths::Paths;

pub(crate) use fence::FenceAgents;
pub(crate) use reload::Reloads;
use ringwright_node::resource::{
    Action, Class, ExitCode, FenceOperation, Fencing, Operation, Outcome,
};

/// Runs an agent for one action. This takes at most a little longer than the action's timeout.
pub(crate) async fn execute(
    paths: &Paths,
    fencers: &FenceAgents,
    reloads: &Reloads,
    action: &Action,
) -> Outcome {
    match action.agent.class {
        Class::Ocf => ocf::execute(paths, reloads, action).await,
        Class::Lsb => lsb::execute(paths, action).await,
        Class::Service if lsb::exists(paths, action) => lsb::execute(paths, action).await,
        Class::Systemd | Class::Service => systemd::execute(paths, action).await,
        Class::Stonith => device(paths, fencers, action).await,
    }
}

/// Fence devices don't run on a node: a device is started if it answers, and there is nothing to stop.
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
