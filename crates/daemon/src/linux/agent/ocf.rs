//! Runs OCF resource agents, the scripts in `/usr/lib/ocf/resource.d`.
//!
//! An agent gets the operation as its argument and the resource's parameters in its environment
//! (`environment`), and answers with an OCF exit code.

use std::fs::{self, DirBuilder, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_node::unstable::manager::resource::{
    Action, Execution, ExitCode, Operation, Outcome,
};
use ringwright_scheduler::cib::agent::MetaData;
use tokio::process::Command;
use tokio::time::Instant;
use tracing::warn;

use super::blocking::on_disk;
use super::environment::{InvalidName, environment};
use super::log::AgentLog;
use super::outcome::outcome;
use super::paths::Paths;
use super::process::run;
use super::reload::Reloads;

/// Returns the path of the script for an action's agent.
fn script(paths: &Paths, action: &Action) -> PathBuf {
    let root = paths.ocf.join("resource.d");
    root.join(&action.agent.provider).join(&action.agent.kind)
}

/// Runs an OCF agent for one action. If the resource runs afterwards, the outcome says which
/// parameters the agent can reload.
pub(crate) async fn execute(paths: &Paths, reloads: &Reloads, action: &Action) -> Outcome {
    let end = Instant::now() + action.timeout;
    let left = || end.saturating_duration_since(Instant::now());
    let path = script(paths, action);
    let describe = || async {
        let described = Box::pin(call(paths, action, Operation::MetaData, left())).await;
        // An agent without a readable description can't reload, and isn't asked again.
        (described.execution == Execution::Done)
            .then(|| MetaData::parse(&described.output).unwrap_or_default())
    };
    let operation = match action.operation {
        // An agent of API 1.0 calls this operation `reload`.
        Operation::ReloadAgent => reloads
            .get(&path, describe())
            .await
            .map_or(Operation::ReloadAgent, |it| it.operation),
        other => other,
    };
    let mut outcome = call(paths, action, operation, left()).await;
    let sets_parameters = action.is_probe()
        || matches!(
            action.operation,
            Operation::Start
                | Operation::Promote
                | Operation::Demote
                | Operation::MigrateFrom
                | Operation::ReloadAgent
        );
    if sets_parameters && outcome.runs() {
        outcome.restart_parameters = reloads
            .get(&path, describe())
            .await
            .map(|it| it.restart_parameters);
    }
    outcome
}

/// Runs the agent's script once for `operation`, and kills it after `limit`.
async fn call(paths: &Paths, action: &Action, operation: Operation, limit: Duration) -> Outcome {
    let path = script(paths, action);
    if let Some(refused) = outcome_if_missing(&path).await {
        return refused;
    }
    let variables = match environment(action, paths) {
        Ok(variables) => variables,
        Err(InvalidName(name)) => {
            let reason = format!("invalid parameter name '{name}'");
            return Outcome::done(ExitCode::NotConfigured).because(&reason);
        }
    };
    let scratch = paths.scratch.clone();
    on_disk(move || make_scratch(&scratch)).await;
    let mut command = Command::new(&path);
    command.arg(operation.name());
    command.env_clear().envs(variables).current_dir("/");
    let mut log = AgentLog::of(action);
    let finished = run(command, b"", limit, |line| log.add(line)).await;
    log.attach(outcome(finished, &path, limit, ExitCode::from))
}

/// Returns a failed outcome if the program at `path` can't be run, or `None` if it can.
pub(crate) async fn outcome_if_missing(path: &Path) -> Option<Outcome> {
    let script = path.to_owned();
    let (execution, code, problem) = match on_disk(move || fs::metadata(script)).await {
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => (
            Execution::Error,
            ExitCode::InsufficientPrivileges,
            "cannot be accessed",
        ),
        Err(_) => (
            Execution::NotInstalled,
            ExitCode::NotInstalled,
            "is not installed on this host",
        ),
        Ok(found) if !found.is_file() => (
            Execution::NotInstalled,
            ExitCode::NotInstalled,
            "is not a file",
        ),
        Ok(found) if found.permissions().mode() & 0o111 == 0 => (
            Execution::Error,
            ExitCode::InsufficientPrivileges,
            "is not executable",
        ),
        Ok(_) => return None,
    };
    let reason = format!("{} {problem}", path.display());
    Some(Outcome::failed(execution, code, &reason))
}

/// Creates the directory that agents expect, with the mode from Debian's package; systemd would
/// have created it at boot.
fn make_scratch(path: &Path) {
    if path.exists() {
        return;
    }
    let made = DirBuilder::new().recursive(true).create(path);
    let made = made.and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o1755)));
    if let Err(error) = made {
        warn!(
            "cannot create {}, which agents need: {error}",
            path.display()
        );
    }
}
