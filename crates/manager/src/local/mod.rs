//! The job queue for this node's resources, which corresponds to Pacemaker's executor daemon.
//!
//! It runs one action at a time on each resource, repeats recurring operations such as monitors,
//! and ends actions that the executor doesn't answer. `plan::gate` decides when a queued start may
//! begin, and `plan::resources` handles the results.

pub(crate) mod delay;
pub(crate) mod instances;
pub(crate) mod pause;
pub(crate) mod retry;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use self::delay::Delays;
use self::instances::StartedParameters;
use self::pause::FailureStreaks;
use crate::Instant;
use crate::io::Output;
use crate::resource::{Action, AttemptId, Execution, ExitCode, Lease, Operation, Outcome};
use crate::shared::history::Record;
use crate::shared::report::Report;
use crate::sync::message::{InFlight, Message};
use crate::sync::outbox::Effects;

/// How long to wait for the executor's answer after an action's timeout.
pub(crate) const ANSWER_GRACE: Duration = Duration::from_secs(5);
/// An agent counts against the limit on concurrent monitors for this long after its start, which is
/// when it uses the most processor time.
const AGENT_STARTUP: Duration = Duration::from_secs(1);
/// No further recurring operation starts while this many actions are running, however long they
/// take.
const RUNNING_MAX: usize = 64;

/// If a deadline is found to have passed this long ago, this process must have been paused.
const PAUSE_THRESHOLD: Duration = Duration::from_secs(1);

/// An action that is queued or running on this node.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Job {
    /// The transition number and step number that the job belongs to. It is `None` for a repetition
    /// of a recurring operation, and for other unplanned actions.
    pub(crate) step: Option<(u32, u32)>,
    /// The request for the executor.
    pub(crate) action: Action,
    /// The exit code that the plan expects.
    pub(crate) expected: u8,
    /// Digests of the resource's parameters, which are stored with the result.
    pub(crate) digests: BTreeMap<String, String>,
    /// True if the resource is of a kind that is held on a lease, unless leases are off or it is in
    /// maintenance.
    pub(crate) leased: bool,
}

impl Job {
    /// Returns the key that identifies this job's operation.
    fn key(&self) -> OperationKey {
        let interval = self.action.interval.as_millis();
        OperationKey {
            resource: self.action.resource.clone(),
            operation: self.action.operation,
            interval_ms: u32::try_from(interval).unwrap_or(u32::MAX),
        }
    }

    /// Creates the history record for this action, without its outcome. `call` is the call id, and
    /// `changed` the time in seconds since 1970.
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

/// Identifies an operation of a resource, such as the monitor of `ClusterIP` every 30 s.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct OperationKey {
    resource: String,
    operation: Operation,
    /// The interval in milliseconds; 0 if the operation doesn't recur.
    interval_ms: u32,
}

/// A job that was passed to the executor and hasn't been answered yet.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct RunningJob {
    job: Job,
    /// When the job was passed to the executor.
    since: Instant,
    /// When the job counts as failed if the executor hasn't answered.
    deadline: Instant,
}

/// A recurring operation.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct RecurringOp {
    /// The job that is run at each repetition.
    job: Job,
    /// The transition number and step number that started the operation.
    transition: (u32, u32),
    /// When the next repetition is due. While a repetition is queued or running, this is the
    /// largest possible time.
    due: Instant,
    /// The last result that was reported.
    last_reported: Option<MonitorResult>,
}

/// The result of a recurring operation. It is only reported to the members if it differs from the
/// previous result.
#[derive(Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct MonitorResult {
    /// The execution status, as `op-status` in a CIB.
    status: u8,
    /// The agent's exit code.
    code: u8,
    /// The reason that the agent gave with a success. Reasons for failures aren't compared, because
    /// they may contain changing figures.
    warning: String,
}

/// A job that has ended, and its outcome.
#[derive(Debug)]
pub(crate) struct EndedJob {
    /// The id of the request to the executor.
    pub(crate) attempt: AttemptId,
    pub(crate) job: Job,
    /// The executor's answer.
    pub(crate) outcome: Outcome,
    /// True if there is nothing to report, because a recurring operation had the same result as
    /// last time.
    pub(crate) is_unchanged: bool,
}

/// The decision whether a queued job may start.
pub(crate) enum Gate {
    /// The job may start now.
    Open {
        /// The lease to start the resource with, if it needs one.
        lease: Option<Lease>,
    },
    /// The job has to wait until this time.
    Until(Instant),
    /// The job has to wait for an event, such as the next visit of the token.
    Shut,
}

/// The queued, running and recurring actions on this node's resources.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct JobQueue {
    /// How many agents may be in their first second (`AGENT_STARTUP`) when a recurring operation
    /// starts; 0 for no limit.
    jobs: usize,
    /// The last attempt id that was given out.
    attempts: u64,
    /// Jobs that haven't started, in the order in which they were queued.
    waiting: VecDeque<Job>,
    /// Repetitions that are due but haven't started.
    due: VecDeque<Job>,
    /// The jobs that the executor is working on.
    running: BTreeMap<AttemptId, RunningJob>,
    recurring: BTreeMap<OperationKey, RecurringOp>,
    /// The last job that was queued for each resource. Unplanned stops and starts take their agent
    /// and parameters from it.
    last_jobs: BTreeMap<String, Job>,
    /// The agent and parameters that each running resource was started with.
    instances: StartedParameters,
    /// The consecutive failures of each resource, which delay its next start.
    streaks: FailureStreaks,
    /// When the actions with a `start-delay` are due.
    delays: Delays,
    /// The earliest time at which a waiting job may be able to start.
    next_wakeup: Option<Instant>,
}

/// A request to the executor.
#[derive(Debug)]
pub(crate) enum ExecutorRequest {
    Act(Action),
    /// Abandon the running action with this id.
    Cancel(AttemptId),
    /// Report to the members that the step with this transition number and step number won't be
    /// carried out.
    Drop((u32, u32)),
}

impl Effects {
    /// Passes requests on to the executor, and reports dropped steps to the members.
    pub(crate) fn emit(&mut self, list: Vec<ExecutorRequest>) {
        for request in list {
            match request {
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

impl JobQueue {
    /// Creates an empty queue that runs at most `jobs` agents at once.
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

    /// Counts a failure of a resource. Returns the number of consecutive failures, and the pause
    /// before a restart.
    pub(crate) fn count_failure(&mut self, now: Instant, resource: &str) -> (u32, Duration) {
        self.streaks.count_failure(now, resource)
    }

    /// Forgets all failures, since their cause may be fixed.
    pub(crate) fn reset_failure_streaks(&mut self) {
        self.streaks = FailureStreaks::default();
    }

    /// Returns until when a job has to wait, if it has to: for its `start-delay`, or, for a start,
    /// for the pause after consecutive failures.
    fn pauses_until(&self, now: Instant, job: &Job) -> Option<Instant> {
        let pause = self.streaks.pauses_until(&job.action.resource);
        let pause = pause.filter(|_| job.action.operation == Operation::Start);
        pause
            .max(self.delays.due(&job.action))
            .filter(|until| *until > now)
    }

    /// Applies a start delay to a job that is about to be queued.
    ///
    /// A delayed recurring operation counts as started at once, so that it doesn't hold up the
    /// transition. In that case this returns its end, with the expected result, and the job must
    /// not be queued.
    pub(crate) fn delay(&mut self, now: Instant, job: &Job, delay: Duration) -> Option<EndedJob> {
        if job.action.interval.is_zero() {
            self.delays.begin(now, &job.action, delay);
            return None;
        }
        if delay.is_zero() {
            return None;
        }
        let outcome = Outcome::done(job.expected.into());
        self.recurring.remove(&job.key());
        self.schedule_repetition(now, job, &outcome);
        self.recurring.get_mut(&job.key())?.due = now + delay;
        Some(EndedJob {
            attempt: self.next_attempt(),
            job: job.clone(),
            outcome,
            is_unchanged: false,
        })
    }

    /// Returns when another recurring operation may start, or `None` if it may start now.
    fn next_slot(&self, now: Instant) -> Option<Instant> {
        if self.jobs == 0 {
            return None;
        }
        let starting = self
            .running
            .values()
            .map(|running| running.since + AGENT_STARTUP);
        let starting = starting.filter(|grown| *grown > now);
        let is_full = starting.clone().count() >= self.jobs || self.running.len() >= RUNNING_MAX;
        is_full.then(|| starting.min().unwrap_or(now + AGENT_STARTUP))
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
            // An unplanned start may be waiting for a condition that never comes, and this job
            // would wait behind it.
            self.drop_unplanned(&job.action.resource);
            ended = self.cancel_recurring(&job.action.resource, |_| true);
        } else if !job.action.interval.is_zero() {
            // A new recurring operation replaces the old one.
            let key = job.key();
            ended = self.cancel_recurring(&job.action.resource, |name| name == key_name(&key));
        }
        self.last_jobs
            .insert(job.action.resource.clone(), job.clone());
        self.waiting.push_back(job);
        ended
    }

    /// Cancels the recurring operations of a resource for whose name, such as `monitor_30000`,
    /// `which` returns true.
    pub(crate) fn cancel_recurring(
        &mut self,
        resource: &str,
        which: impl Fn(String) -> bool,
    ) -> Vec<ExecutorRequest> {
        let is_meant = |key: &OperationKey| key.resource == resource && which(key_name(key));
        let is_run = |job: &Job| !job.action.interval.is_zero() && is_meant(&job.key());
        self.recurring.retain(|key, _| !is_meant(key));
        self.due.retain(|job| !is_run(job));
        // An operation enters `recurring` only when its first run ends. A new ring plans without
        // waiting for the first run, which would then bring the operation back after the resource's
        // stop.
        let mut ended = Vec::new();
        for (attempt, running) in self
            .running
            .iter()
            .filter(|(_, running)| is_run(&running.job))
        {
            ended.extend(running.job.step.map(ExecutorRequest::Drop));
            ended.push(ExecutorRequest::Cancel(*attempt));
        }
        self.running.retain(|_, running| !is_run(&running.job));
        let waiting = self.waiting.iter().filter(|job| is_run(job));
        ended.extend(waiting.filter_map(|job| job.step.map(ExecutorRequest::Drop)));
        self.waiting.retain(|job| !is_run(job));
        ended
    }

    /// Drops the jobs that haven't started, and returns them.
    pub(crate) fn drop_waiting(&mut self) -> VecDeque<Job> {
        self.next_wakeup = None;
        core::mem::take(&mut self.waiting)
    }

    /// Drops a queued start that isn't part of a transition.
    pub(crate) fn drop_unplanned(&mut self, resource: &str) {
        self.waiting.retain(|job| {
            let is_start = job.action.operation == Operation::Start;
            job.step.is_some() || !is_start || job.action.resource != resource
        });
    }

    /// Gives a job its attempt id, marks it as running, and returns the request for the executor.
    fn run(&mut self, now: Instant, mut job: Job) -> ExecutorRequest {
        job.action.attempt = self.next_attempt();
        self.delays.end(&job.action);
        let begun = ExecutorRequest::Act(job.action.clone());
        let running = RunningJob {
            since: now,
            deadline: now + job.action.timeout + ANSWER_GRACE,
            job,
        };
        self.running.insert(running.job.action.attempt, running);
        begun
    }

    /// Starts the jobs that can run now: the first waiting job of each resource if `gate` allows
    /// it, and due recurring operations up to the limit.
    pub(crate) fn begin(
        &mut self,
        now: Instant,
        mut gate: impl FnMut(&Job) -> Gate,
    ) -> Vec<ExecutorRequest> {
        self.next_wakeup = None;
        let mut begun = Vec::new();
        let mut left = VecDeque::new();
        while let Some(mut job) = self.waiting.pop_front() {
            let resource = &job.action.resource;
            let busy = self.running.values().map(|running| &running.job);
            let mut before = busy.chain(&left);
            // The jobs of one resource run in order. A job that is held back also holds back the
            // later jobs of its resource.
            if before.any(|other| other.action.resource == *resource) {
                left.push_back(job);
                continue;
            }
            if let Some(at) = self.pauses_until(now, &job) {
                self.next_wakeup = Some(self.next_wakeup.map_or(at, |other| other.min(at)));
                left.push_back(job);
                continue;
            }
            match gate(&job) {
                Gate::Open { lease } => {
                    job.action.lease = lease;
                    begun.push(self.run(now, job));
                }
                Gate::Until(at) => {
                    self.next_wakeup = Some(self.next_wakeup.map_or(at, |other| other.min(at)));
                    left.push_back(job);
                }
                Gate::Shut => left.push_back(job),
            }
        }
        self.waiting = left;
        self.start_due_repetitions(now, &mut begun);
        begun
    }

    fn start_due_repetitions(&mut self, now: Instant, begun: &mut Vec<ExecutorRequest>) {
        for watch in self.recurring.values_mut().filter(|watch| watch.due <= now) {
            // The operation isn't due again until this repetition has ended.
            watch.due = Instant::from_nanos(u64::MAX);
            self.due.push_back(watch.job.clone());
        }
        for _ in 0..self.due.len() {
            if let Some(at) = self.next_slot(now) {
                self.next_wakeup = Some(self.next_wakeup.map_or(at, |other| other.min(at)));
                return;
            }
            let Some(job) = self.due.pop_front() else {
                return;
            };
            let running = self.running.values().map(|running| &running.job);
            let mut others = running.chain(&self.waiting);
            // A monitor beside a start or a stop of the same resource could report a failure that
            // is none.
            if others.any(|other| other.action.resource == job.action.resource) {
                self.due.push_back(job);
            } else {
                begun.push(self.run(now, job));
            }
        }
    }

    /// Handles an executor's answer. Returns `None` if it is no longer awaited.
    pub(crate) fn on_action_done(
        &mut self,
        now: Instant,
        attempt: AttemptId,
        outcome: Outcome,
    ) -> Option<EndedJob> {
        let RunningJob { job, .. } = self.running.remove(&attempt)?;
        self.instances.on_done(&job.action, &outcome);
        let quiet = !job.action.interval.is_zero() && self.schedule_repetition(now, &job, &outcome);
        Some(EndedJob {
            attempt,
            job,
            outcome,
            is_unchanged: quiet,
        })
    }

    /// Schedules the next repetition of a recurring operation. Returns true if this repetition had
    /// the same result as the last.
    fn schedule_repetition(&mut self, now: Instant, job: &Job, outcome: &Outcome) -> bool {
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
        let watch = self.recurring.entry(key).or_insert_with(|| RecurringOp {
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

    /// Returns the action to run. A stop gets the agent and parameters that the resource was
    /// started with. If the resource is no longer configured, the action gets the parameters of the
    /// last job.
    pub(crate) fn with_started_agent(&self, action: &Action) -> Action {
        let mut action = action.clone();
        if action.parameters.is_empty()
            && let Some(last) = self.last_jobs.get(&action.resource)
            && last.action.agent == action.agent
        {
            action.parameters.clone_from(&last.action.parameters);
        }
        self.instances.apply_to_stop(&mut action);
        action
    }

    /// Creates an unplanned job for `operation` from the last job on the resource; `None` if there
    /// was none.
    pub(crate) fn last_action_as(&self, resource: &str, operation: Operation) -> Option<Job> {
        let last = self.last_jobs.get(resource)?;
        let mut action = Action {
            operation,
            interval: Duration::ZERO,
            lease: None,
            ..last.action.clone()
        };
        self.instances.apply_to_stop(&mut action);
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
        let watches = self.recurring.values().map(|watch| &watch.job);
        watches
            .into_iter()
            .find(|job| job.action.resource == resource)
            .cloned()
    }

    /// Returns the transition step that started a recurring operation.
    pub(crate) fn starting_step(&self, job: &Job) -> (u32, u32) {
        let watch = self.recurring.get(&job.key());
        job.step
            .or(watch.map(|watch| watch.transition))
            .unwrap_or_default()
    }

    /// Ends and returns actions that the executor should have answered by now.
    pub(crate) fn take_overdue(&mut self, now: Instant) -> Vec<EndedJob> {
        for running in self.running.values_mut() {
            // This process was paused, and the executor's answer may still be queued. So the wait
            // starts again.
            if running.deadline + PAUSE_THRESHOLD <= now {
                running.deadline = now + ANSWER_GRACE;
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
            // This isn't reported as a timeout, which could get the node fenced: the agent may
            // never have run.
            let outcome = Outcome::failed(Execution::Error, ExitCode::Error, reason);
            ended.extend(self.on_action_done(now, attempt, outcome));
        }
        ended
    }

    /// Returns the running actions that may change a resource's state, by attempt id.
    pub(crate) fn in_flight(&self) -> BTreeMap<u64, InFlight> {
        let running = self.running.iter();
        let actions = running.map(|(id, running)| (id.0, &running.job.action));
        let changing = actions.filter(|(_, action)| action.interval.is_zero());
        let begun = |action: &Action| Some((action.resource.clone(), action.operation));
        changing.map(|(id, action)| (id, begun(action))).collect()
    }

    /// Returns true if any queued job hasn't started.
    pub(crate) fn has_waiting_jobs(&self) -> bool {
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
    pub(crate) fn has_job_for(&self, resource: &str) -> bool {
        let running = self.running.values().map(|running| &running.job);
        running
            .chain(&self.waiting)
            .any(|job| job.action.resource == resource)
    }

    /// Returns true if no action is running or queued.
    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.in_flight().is_empty()
    }

    /// Returns the next time at which a job is due or overdue.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let deadlines = self.running.values().map(|running| running.deadline);
        let due = self.recurring.values().map(|watch| watch.due);
        deadlines.chain(due).chain(self.next_wakeup).min()
    }
}

/// Returns the name of an operation as a CIB has it, such as `monitor_30000`.
fn key_name(key: &OperationKey) -> String {
    alloc::format!("{}_{}", key.operation, key.interval_ms)
}

#[cfg(test)]
mod tests;
