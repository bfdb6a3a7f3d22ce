//! Runs fence agents by their calling convention: `name=value` lines on standard input, one process
//! per request. Device parameters are interpreted as by Pacemaker's fencer.

mod hosts;
mod input;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringwright_node::unstable::manager::resource::{
    Execution, ExitCode, FenceOperation, Fencing, Outcome,
};
use ringwright_scheduler::cib::agent::MetaData;
use ringwright_scheduler::cib::value::{Strictness, parse_duration};
use tokio::process::Command;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, timeout};

use super::environment::PATH;
use super::ocf::outcome_if_missing;
use super::outcome::outcome;
use super::paths::Paths;
use super::process::run;
use hosts::HostCheck;

/// The exit status of a fence agent for a target that is off.
const OFF: u8 = 2;
/// The number of attempts, unless `pcmk_reboot_retries` or the like is set.
const ATTEMPTS: u32 = 2;
/// Delay before another attempt.
const PAUSE: Duration = Duration::from_secs(1);
/// Time limit for an agent to describe itself.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(20);

/// A device: its agent and its parameters.
type Device = (String, BTreeMap<String, String>);

/// Cached descriptions of fence agents by name, and the semaphore of each device.
#[derive(Debug, Default)]
pub(crate) struct FenceAgents {
    /// The description of each agent that has given one, by the agent's name.
    known: Mutex<BTreeMap<String, Arc<MetaData>>>,
    /// For each device in use, the semaphore that limits its concurrent requests.
    semaphores: Mutex<BTreeMap<Device, Arc<Semaphore>>>,
}

impl FenceAgents {
    /// Carries out one request with its fence agent.
    pub(crate) async fn fence(&self, paths: &Paths, request: &Fencing) -> Outcome {
        let plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
        if request.agent.is_empty() || !request.agent.chars().all(plain) {
            let reason = format!("invalid fence agent name '{}'", request.agent);
            return Outcome::done(ExitCode::NotConfigured).because(&reason);
        }
        // If the disk hangs, the attempt to start the agent times out as well, and is reported.
        let path = paths.fence.join(&request.agent);
        if let Ok(Some(refused)) = timeout(request.timeout, outcome_if_missing(&path)).await {
            return refused;
        }
        let start = Instant::now();
        let outcome = match request.operation {
            FenceOperation::Metadata => self.describe(paths, request).await.0,
            FenceOperation::Serves => self.serves(paths, request).await,
            _ => self.ask(paths, request).await,
        };
        Outcome {
            took: start.elapsed(),
            ..outcome
        }
    }

    /// Returns the agent's description, which is requested only once.
    async fn metadata(&self, paths: &Paths, request: &Fencing) -> Arc<MetaData> {
        let known = lock(&self.known).get(&request.agent).cloned();
        match known {
            Some(known) => known,
            None => self.describe(paths, request).await.1,
        }
    }

    /// Asks the agent for its description, and caches it if it is usable.
    async fn describe(&self, paths: &Paths, request: &Fencing) -> (Outcome, Arc<MetaData>) {
        let limit = request.timeout.min(DESCRIBE_TIMEOUT);
        let outcome = run_once(paths, request, "action=metadata\n", limit).await;
        // An agent that doesn't describe itself is assumed to support everything.
        let known = Arc::new(MetaData::parse(&outcome.output).unwrap_or_default());
        if !known.actions.is_empty() {
            lock(&self.known).insert(request.agent.clone(), Arc::clone(&known));
        }
        (outcome, known)
    }

    /// Asks whether the device can fence the target.
    async fn serves(&self, paths: &Paths, request: &Fencing) -> Outcome {
        let target = request.target.as_deref().unwrap_or("");
        let known = self.metadata(paths, request).await;
        let check = match HostCheck::choose(&request.parameters, &known) {
            Ok(check) => check,
            Err(reason) => return Outcome::done(ExitCode::NotConfigured).because(&reason),
        };
        let other = |operation| Fencing {
            operation,
            ..request.clone()
        };
        if check == HostCheck::DynamicList {
            let listed = self.ask(paths, &other(FenceOperation::List)).await;
            if listed.execution == Execution::Done && listed.code == ExitCode::Ok {
                let names = hosts::parse_host_list(&listed.output);
                let port = hosts::port(&request.parameters, target);
                let port = port.unwrap_or_else(|| target.to_owned());
                return serves_outcome(
                    names.iter().any(|name| name.eq_ignore_ascii_case(&port)),
                    target,
                );
            }
            return listed;
        }
        match check {
            HostCheck::StaticList => {
                serves_outcome(hosts::serves(&request.parameters, target), target)
            }
            HostCheck::Status => {
                let status = self.ask(paths, &other(FenceOperation::Status)).await;
                let is_known = matches!(status.code, ExitCode::Ok | ExitCode::NotRunning);
                if is_known {
                    serves_outcome(true, target)
                } else {
                    status
                }
            }
            HostCheck::None | HostCheck::DynamicList => serves_outcome(true, target),
        }
    }

    /// Waits for a permit to use the device, which accepts `pcmk_action_limit` requests at a time;
    /// 1 by default.
    async fn acquire_permit(&self, request: &Fencing) -> Option<OwnedSemaphorePermit> {
        let limit = request.parameters.get("pcmk_action_limit");
        let limit = limit.map_or(Ok(1), |text| text.parse::<i64>()).unwrap_or(1);
        // A negative number means no limit.
        let limit = usize::try_from(limit).ok()?.max(1);
        let device = (request.agent.clone(), request.parameters.clone());
        let semaphores = {
            let mut all = lock(&self.semaphores);
            // Forget devices that are not in use.
            all.retain(|known, semaphores| *known == device || Arc::strong_count(semaphores) > 1);
            let semaphores = all
                .entry(device)
                .or_insert_with(|| Arc::new(Semaphore::new(limit)));
            Arc::clone(semaphores)
        };
        semaphores.acquire_owned().await.ok()
    }

    /// Runs an agent until it succeeds, the attempts are used up, or no time is left.
    async fn ask(&self, paths: &Paths, request: &Fencing) -> Outcome {
        let known = self.metadata(paths, request).await;
        let operation = input::operation(request.operation, &known);
        let parameter = |name: &str| request.parameters.get(&format!("pcmk_{operation}_{name}"));
        let limit =
            parameter("timeout").and_then(|text| parse_duration(text, Strictness::Documented));
        let limit = limit.unwrap_or(request.timeout);
        let tries = parameter("retries").and_then(|text| text.parse().ok());
        let input = match input::input(request, operation, &known) {
            Ok(input) => input,
            Err(name) => {
                let reason = format!("parameter '{name}' does not fit on one line");
                return Outcome::done(ExitCode::NotConfigured).because(&reason);
            }
        };
        let start = Instant::now();
        let Ok(_permit) = timeout(limit, self.acquire_permit(request)).await else {
            let reason = "the device was busy with another request";
            return Outcome::failed(Execution::TimedOut, ExitCode::Error, reason);
        };
        let mut left = tries.unwrap_or(ATTEMPTS);
        loop {
            let outcome = run_once(
                paths,
                request,
                &input,
                limit.saturating_sub(start.elapsed()),
            )
            .await;
            let is_answer = matches!(outcome.code, ExitCode::Ok | ExitCode::NotRunning);
            left = left.saturating_sub(1);
            // Like Pacemaker, only try again if a third of the time is left.
            let has_time = start.elapsed() < limit.mul_f32(0.7);
            if is_answer || outcome.execution != Execution::Done || left == 0 || !has_time {
                return outcome;
            }
            sleep(PAUSE).await;
        }
    }
}

fn lock<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the outcome that says whether the device can fence `target`.
fn serves_outcome(serves: bool, target: &str) -> Outcome {
    if serves {
        return Outcome::done(ExitCode::Ok);
    }
    Outcome::done(ExitCode::NotConfigured).because(&format!("the device does not serve {target}"))
}

/// Returns the last line that an agent printed, except the advice to read its help.
fn reason(stderr: &str) -> &str {
    let lines = stderr.lines().map(str::trim);
    let mut lines = lines.filter(|line| !line.is_empty() && !line.contains("Please use '-h'"));
    lines.next_back().unwrap_or_default()
}

/// Runs an agent once.
async fn run_once(paths: &Paths, request: &Fencing, input: &str, limit: Duration) -> Outcome {
    let path = paths.fence.join(&request.agent);
    let mut command = Command::new(&path);
    command
        .env_clear()
        .env("PATH", PATH)
        .env("LC_ALL", "C")
        .current_dir("/");
    let finished = run(command, input.as_bytes(), limit, |_| {}).await;
    let last = reason(&finished.stderr).to_owned();
    let is_status = request.operation == FenceOperation::Status;
    let asked = outcome(finished, &path, limit, |status| match status {
        0 => ExitCode::Ok,
        OFF if is_status => ExitCode::NotRunning,
        // Exit statuses of fence agents aren't OCF's; the kind of failure is only in the output.
        _ => ExitCode::Error,
    });
    match asked.code {
        ExitCode::Error if asked.reason.is_empty() => asked.because(&last),
        _ => asked,
    }
}
