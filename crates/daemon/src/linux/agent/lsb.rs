//! Runs init scripts (agents of the class `lsb`), as the Linux Standard Base specifies them.
//!
//! A monitor runs the script's `status`, whose exit statuses differ from OCF's and are converted
//! here.

use ringwright_node::unstable::manager::resource::{Action, ExitCode, Operation, Outcome};
use tokio::process::Command;

use super::blocking::on_disk;
use super::environment::PATH;
use super::log::AgentLog;
use super::ocf::outcome_if_missing;
use super::outcome::{not_supported, outcome};
use super::paths::Paths;
use super::process::run;

/// Returns true if this host has the init script for an action's agent.
pub(crate) async fn exists(paths: &Paths, action: &Action) -> bool {
    let path = paths.init.join(&action.agent.kind);
    on_disk(move || path.is_file()).await
}

/// Carries out one action with an init script.
pub(crate) async fn execute(paths: &Paths, action: &Action) -> Outcome {
    let verb = match action.operation {
        Operation::Start => "start",
        Operation::Stop => "stop",
        Operation::Monitor => "status",
        operation => return not_supported(operation, "an init script"),
    };
    let path = paths.init.join(&action.agent.kind);
    if let Some(refused) = outcome_if_missing(&path).await {
        return refused;
    }
    let mut command = Command::new(&path);
    command.arg(verb).current_dir("/");
    command.env_clear().env("PATH", PATH).env("LC_ALL", "C");
    let mut log = AgentLog::of(action);
    let finished = run(command, b"", action.timeout, |line| log.add(line)).await;
    let is_status = action.operation == Operation::Monitor;
    let outcome = outcome(finished, &path, action.timeout, |status| match status {
        // LSB core 5.0, section 22.2: 1 and 2 mean dead with files left behind, 3 means not
        // running.
        1..=3 if is_status => ExitCode::NotRunning,
        4.. if is_status => ExitCode::Error,
        other => ExitCode::from(other),
    });
    log.attach(outcome)
}
