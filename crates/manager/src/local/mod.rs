//! Actions on this node's resources, one at a time per resource, and their recurring operations.

pub(crate) mod delay;
pub(crate) mod instances;
pub(crate) mod pause;
pub(crate) mod retry;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use self::delay::Delays;
use self::instances::Instances;
use self::pause::Streaks;
use crate::Instant;
use crate::io::Output;
use crate::resource::{Action, AttemptId, Execution, ExitCode, Lease, Operation, Outcome};
use crate::shared::history::Record;
use crate::shared::report::Report;
use crate::sync::message::{InFlight, Message};
use crate::sync::outbox::Effects;

/// How long to wait for the executor's answer after an action's timeout.
pub(crate) const GRACE: Duration = Duration::from_secs(5);
/// Time after which another agent may start alongside one that has started: an agent costs most at its start.
const STARTUP: Duration = Duration::from_secs(1);
/// Maximum number of repetitions running at once, however long they take.
const REPEATED_MAX: usize = 64;

/// If a deadline passed this long ago, the process was paused, and the executor's answer may still be queued. The wait then
/// restarts.
const PAUSED: Duration = Duration::from_secs(1);

/// An action on this node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Job {
    /// The transition step it belongs to; `None` for a repetition.
    pub(crate) step: Option<(u32, u32)>,
    pub(crate) action: Action,
    pub(crate) expected: u8,
    pub(crate) digests: BTreeMap<String, String>,
    /// The resource is of a kind that is held on a lease, unless leases are off or it is in maintenance.
    pub(crate) leased: bool,
}

impl Job {
    fn key(&self) -> Key {
        let interval = self.action.interval.as_millis();
        Key {
            resource: self.action.resource.clone(),
            operation: self.action.operation,
            interval_ms: u32::try_from(interval).unwrap_or(u32::MAX),
        }
    }

    /// Creates the action's record, before its outcome is known.
    pub(crate) fn record(&self, call: u32, changed: u64) -> Record {
        Record {
            call,
            operation: self.action.operation,
            interval_ms: self.key().interval_ms,
            status: 0,
            code: 0,
            expected: self.expected,
            transition: self.step.unwrap_or_default(),
            changed,
            took_ms: 0,
            reason: String::new(),
            log: Vec::new(),
            digests: self.digests.clone(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Key {
    resource: String,
    operation: Operation,
    interval_ms: u32,
}

#[derive(Debug, Serialize, Deserialize)]
struct Running {
    job: Job,
    since: Instant,
    deadline: Instant,
}

/// A recurring operation.
#[derive(Debug, Serialize, Deserialize)]
struct RecurringOp {
    job: Job,
    /// The transition step that started it.
    transition: (u32, u32),
    due: Instant,
    /// The last result that was reported.
    last_reported: Option<MonitorResult>,
}

/// Result of a recurring operation. It is reported if it differs from the last one.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct MonitorResult {
    status: u8,
    code: u8,
    /// The reason given with a success. Reasons of failures are ignored, since they may contain changing figures.
    warning: String,
}

/// A job that has ended, and its outcome.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) attempt: AttemptId,
    pub(crate) job: Job,
    pub(crate) outcome: Outcome,
    /// Nothing to report: a repetition with the same result as the last one.
    pub(crate) quiet: bool,
}

/// Condition for starting a job.
pub(crate) enum Gate {
    Open {
        lease: Option<Lease>,
    },
    Until(Instant),
    /// The job has to wait for an event.
    Shut,
}

/// This node's actions.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Local {
    /// Number of repetitions that may start within [`STARTUP`]; 0 for no limit.
    jobs: usize,
    attempts: u64,
    waiting: VecDeque<Job>,
    /// Repetitions that are due but haven't started.
    due: VecDeque<Job>,
    running: BTreeMap<AttemptId, Running>,
    watches: BTreeMap<Key, RecurringOp>,
    /// The last action on each resource.
    last: BTreeMap<String, Job>,
    instances: Instances,
    streaks: Streaks,
    delays: Delays,
    /// When the first job that waits for a certain time may start.
    gate_at: Option<Instant>,
}

/// A request to the executor.
#[derive(Debug)]
pub(crate) enum ExecutorRequest {
    Act(Action),
    Cancel(AttemptId),
    /// Report that this step of the transition won't be carried out.
    Drop((u32, u32)),
}

impl Effects {
    /// Passes requests on to the executor, and reports dropped steps to the members.
    pub(crate) fn emit(&mut self, list: Vec<ExecutorRequest>) {
        for it in list {
            match it {
                ExecutorRequest::Act(action) => self.push(Output::Act(action)),
                ExecutorRequest::Cancel(attempt) => self.push(Output::Cancel(attempt)),
                ExecutorRequest::Drop(step) => self.send(&Message::Report(Report {
                    step: Some(step),
                    ..Report::default()
                })),
            }
        }
    }
}

impl Local {
    /// `jobs` is the number of agents that run at once.
    pub(crate) fn new(jobs: usize) -> Self {
        Self {
            jobs,
            ..Self::default()
        }
    }

    /// Number of agents that run at once.
    pub(crate) fn jobs(&self) -> usize {
        self.jobs
    }

    /// Counts a failure of a resource. Returns the number of consecutive failures, and the pause before a restart.
    pub(crate) fn failed(&mut self, now: Instant, resource: &str) -> (u32, Duration) {
        self.streaks.failed(now, resource)
    }

    /// Forgets all failures, since their cause may be fixed.
    pub(crate) fn forgive(&mut self) {
        self.streaks = Streaks::default();
    }

    /// Returns when a job may begin: after its delay, and a start after the pause that follows consecutive failures.
    fn pauses_until(&self, now: Instant, job: &Job) -> Option<Instant> {
        let pause = self.streaks.pauses_until(&job.action.resource);
        let pause = pause.filter(|_| job.action.operation == Operation::Start);
        pause
            .max(self.delays.due(&job.action))
            .filter(|until| *until > now)
    }

    /// Delays a job that is about to be queued. A recurring operation counts as begun at once, so that it holds up no plan: its end is
    /// returned instead, with the expected result.
    pub(crate) fn delay(&mut self, now: Instant, job: &Job, delay: Duration) -> Option<Ended> {
        if job.action.interval.is_zero() {
            self.delays.begin(now, &job.action, delay);
            return None;
        }
        if delay.is_zero() {
            return None;
        }
        let outcome = Outcome::done(job.expected.into());
        self.watches.remove(&job.key());
        self.watch(now, job, &outcome);
        self.watches.get_mut(&job.key())?.due = now + delay;
        Some(Ended {
            attempt: self.next_attempt(),
            job: job.clone(),
            outcome,
            quiet: false,
        })
    }

    /// Returns when another repetition may start; `None` if it may now.
    fn next_slot(&self, now: Instant) -> Option<Instant> {
        if self.jobs == 0 {
            return None;
        }
        let starting = self.running.values().map(|running| running.since + STARTUP);
        let starting = starting.filter(|grown| *grown > now);
        let is_full = starting.clone().count() >= self.jobs || self.running.len() >= REPEATED_MAX;
        is_full.then(|| starting.min().unwrap_or(now + STARTUP))
    }

    /// Returns a new attempt id. Also used for requests that aren't actions on a resource.
    pub(crate) fn next_attempt(&mut self) -> AttemptId {
        self.attempts += 1;
        AttemptId(self.attempts)
    }

    /// Queues a job. A job that ends a resource's current state also ends its recurring operations.
    pub(crate) fn push(&mut self, job: Job) -> Vec<ExecutorRequest> {
        let ends = matches!(
            job.action.operation,
            Operation::Stop | Operation::Demote | Operation::MigrateTo
        );
        let mut ended = Vec::new();
        if ends {
            // A start in place may wait for ever, and this job behind it.
            self.drop_unplanned(&job.action.resource);
            ended = self.cancel_recurring(&job.action.resource, |_| true);
        } else if !job.action.interval.is_zero() {
            // A new recurring operation replaces the old one.
            let key = job.key();
            ended = self.cancel_recurring(&job.action.resource, |name| name == key_name(&key));
        }
        self.last.insert(job.action.resource.clone(), job.clone());
        self.waiting.push_back(job);
        ended
    }

    /// Ends the recurring operations of a resource that `which` selects by name: `monitor_30000`.
    pub(crate) fn cancel_recurring(
        &mut self,
        resource: &str,
        which: impl Fn(String) -> bool,
    ) -> Vec<ExecutorRequest> {
        let is_meant = |key: &Key| key.resource == resource && which(key_name(key));
        let keys: Vec<_> = self
            .watches
            .keys()
            .filter(|key| is_meant(key))
            .cloned()
            .collect();
        let mut ended = Vec::new();
        for key in keys {
            self.watches.remove(&key);
            self.due.retain(|job| job.key() != key);
            let mut running = self.running.iter();
            let in_progress = running.find(|(_, running)| running.job.key() == key);
            if let Some((&attempt, running)) = in_progress {
                ended.extend(running.job.step.map(ExecutorRequest::Drop));
                ended.push(ExecutorRequest::Cancel(attempt));
                self.running.remove(&attempt);
            }
        }
        ended
    }

    /// Drops the jobs that haven't started, and returns them.
    pub(crate) fn drop_waiting(&mut self) -> VecDeque<Job> {
        self.gate_at = None;
        core::mem::take(&mut self.waiting)
    }

    /// Drops a queued start that isn't part of a transition.
    pub(crate) fn drop_unplanned(&mut self, resource: &str) {
        self.waiting.retain(|job| {
            let is_start = job.action.operation == Operation::Start;
            job.step.is_some() || !is_start || job.action.resource != resource
        });
    }

    fn run(&mut self, now: Instant, mut job: Job) -> ExecutorRequest {
        job.action.attempt = self.next_attempt();
        self.delays.end(&job.action);
        let begun = ExecutorRequest::Act(job.action.clone());
        let running = Running {
            since: now,
            deadline: now + job.action.timeout + GRACE,
            job,
        };
        self.running.insert(running.job.action.attempt, running);
        begun
    }

    /// Starts what can run now: the first waiting job of each resource, and repetitions while there is room.
    pub(crate) fn begin(
        &mut self,
        now: Instant,
        mut gate: impl FnMut(&Job) -> Gate,
    ) -> Vec<ExecutorRequest> {
        self.gate_at = None;
        let mut begun = Vec::new();
        let mut left = VecDeque::new();
        while let Some(mut job) = self.waiting.pop_front() {
            let resource = &job.action.resource;
            let busy = self.running.values().map(|running| &running.job);
            let mut before = busy.chain(&left);
            if before.any(|other| other.action.resource == *resource) {
                left.push_back(job);
                continue;
            }
            if let Some(at) = self.pauses_until(now, &job) {
                self.gate_at = Some(self.gate_at.map_or(at, |other| other.min(at)));
                left.push_back(job);
                continue;
            }
            match gate(&job) {
                Gate::Open { lease } => {
                    job.action.lease = lease;
                    begun.push(self.run(now, job));
                }
                Gate::Until(at) => {
                    self.gate_at = Some(self.gate_at.map_or(at, |other| other.min(at)));
                    left.push_back(job);
                }
                Gate::Shut => left.push_back(job),
            }
        }
        self.waiting = left;
        self.repeat(now, &mut begun);
        begun
    }

    /// Starts repetitions that are due.
    fn repeat(&mut self, now: Instant, begun: &mut Vec<ExecutorRequest>) {
        for watch in self.watches.values_mut().filter(|watch| watch.due <= now) {
            // Not due again until this one has ended.
            watch.due = Instant::from_nanos(u64::MAX);
            self.due.push_back(watch.job.clone());
        }
        for _ in 0..self.due.len() {
            if let Some(at) = self.next_slot(now) {
                self.gate_at = Some(self.gate_at.map_or(at, |other| other.min(at)));
                return;
            }
            let Some(job) = self.due.pop_front() else {
                return;
            };
            let running = self.running.values().map(|running| &running.job);
            let mut others = running.chain(&self.waiting);
            if others.any(|other| other.action.resource == job.action.resource) {
                self.due.push_back(job);
            } else {
                begun.push(self.run(now, job));
            }
        }
    }

    /// Handles an executor's answer. Returns `None` if it is no longer awaited.
    pub(crate) fn done(
        &mut self,
        now: Instant,
        attempt: AttemptId,
        outcome: Outcome,
    ) -> Option<Ended> {
        let Running { job, .. } = self.running.remove(&attempt)?;
        self.instances.on_done(&job.action, &outcome);
        let quiet = !job.action.interval.is_zero() && self.watch(now, &job, &outcome);
        Some(Ended {
            attempt,
            job,
            outcome,
            quiet,
        })
    }

    /// Schedules the next repetition. Returns true if this one has nothing new to report.
    fn watch(&mut self, now: Instant, job: &Job, outcome: &Outcome) -> bool {
        let is_ok = outcome.code == ExitCode::Ok;
        let found = MonitorResult {
            status: outcome.execution.op_status(),
            code: outcome.code.into(),
            warning: if is_ok {
                outcome.reason.clone()
            } else {
                String::new()
            },
        };
        let key = job.key();
        let watch = self.watches.entry(key).or_insert_with(|| RecurringOp {
            job: Job {
                step: None,
                ..job.clone()
            },
            transition: job.step.unwrap_or_default(),
            due: now,
            last_reported: None,
        });
        watch.due = now + job.action.interval;
        let quiet = job.step.is_none() && watch.last_reported.as_ref() == Some(&found);
        watch.last_reported = Some(found);
        quiet
    }

    /// Returns the action. A stop gets the parameters of the start; if its resource is no longer configured, those of the last action.
    pub(crate) fn with_started_agent(&self, action: &Action) -> Action {
        let mut action = action.clone();
        if action.parameters.is_empty()
            && let Some(last) = self.last.get(&action.resource)
            && last.action.agent == action.agent
        {
            action.parameters.clone_from(&last.action.parameters);
        }
        self.instances.find(&mut action);
        action
    }

    /// Creates a job from the last action on a resource; `None` if there was none.
    pub(crate) fn last_action_as(&self, resource: &str, operation: Operation) -> Option<Job> {
        let last = self.last.get(resource)?;
        let mut action = Action {
            operation,
            interval: Duration::ZERO,
            lease: None,
            ..last.action.clone()
        };
        self.instances.find(&mut action);
        Some(Job {
            step: None,
            action,
            expected: 0,
            digests: last.digests.clone(),
            leased: false,
        })
    }

    /// Returns a recurring operation of the resource, if it has one.
    pub(crate) fn recurring_of(&self, resource: &str) -> Option<Job> {
        let watches = self.watches.values().map(|watch| &watch.job);
        watches
            .into_iter()
            .find(|job| job.action.resource == resource)
            .cloned()
    }

    /// Returns the transition step that started a recurring operation.
    pub(crate) fn origin(&self, job: &Job) -> (u32, u32) {
        let watch = self.watches.get(&job.key());
        job.step
            .or(watch.map(|watch| watch.transition))
            .unwrap_or_default()
    }

    /// Ends and returns actions that the executor should have answered by now.
    pub(crate) fn overdue(&mut self, now: Instant) -> Vec<Ended> {
        for running in self.running.values_mut() {
            if running.deadline + PAUSED <= now {
                running.deadline = now + GRACE;
            }
        }
        let late = self
            .running
            .iter()
            .filter(|(_, running)| running.deadline <= now);
        let late: Vec<_> = late.map(|(attempt, _)| *attempt).collect();
        let mut ended = Vec::new();
        for attempt in late {
            let reason = "the executor did not answer";
            // Not a timeout: the agent may never have run.
            let outcome = Outcome::failed(Execution::Error, ExitCode::Error, reason);
            ended.extend(self.done(now, attempt, outcome));
        }
        ended
    }

    /// Running actions that may change a resource's state.
    pub(crate) fn in_flight(&self) -> BTreeMap<u64, InFlight> {
        let running = self.running.iter();
        let actions = running.map(|(id, running)| (id.0, &running.job.action));
        let changing = actions.filter(|(_, action)| action.interval.is_zero());
        let begun = |action: &Action| Some((action.resource.clone(), action.operation));
        changing.map(|(id, action)| (id, begun(action))).collect()
    }

    /// Returns true if any job hasn't started.
    pub(crate) fn waits(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns true if the start of a resource that may need a lease hasn't begun.
    pub(crate) fn awaits_lease(&self) -> bool {
        let starts = |job: &Job| {
            matches!(
                job.action.operation,
                Operation::Start | Operation::MigrateFrom
            )
        };
        self.waiting.iter().any(|job| job.leased && starts(job))
    }

    /// Returns true if any action on the resource is running or queued.
    pub(crate) fn is_at_work_on(&self, resource: &str) -> bool {
        let running = self.running.values().map(|running| &running.job);
        running
            .chain(&self.waiting)
            .any(|job| job.action.resource == resource)
    }

    /// Returns true if no action is running or queued.
    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.in_flight().is_empty()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let deadlines = self.running.values().map(|running| running.deadline);
        let due = self.watches.values().map(|watch| watch.due);
        deadlines.chain(due).chain(self.gate_at).min()
    }
}

fn key_name(key: &Key) -> String {
    alloc::format!("{}_{}", key.operation, key.interval_ms)
}

#[cfg(test)]
mod tests;
