//! Queues the actions on this node's resources, and handles the executor's answers.
//!
//! Each answer updates this node's leases and its own status, and is then reported to the other
//! members over the ring.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_scheduler::cib::primitive::base_id;

use crate::Instant;
use crate::embedded;
use crate::fencing::watchdog::Watchdog;
use crate::io::{Event, Output};
use crate::lease::Leases;
use crate::lease::policy::OwnLeasePolicy;
use crate::local::delay::delay;
use crate::local::retry::Retries;
use crate::local::{EndedJob, ExecutorRequest, Job, JobQueue};
use crate::resource::{Action, AttemptId, Execution, ExitCode, Operation, Outcome, Renewal};
use crate::shared::SharedState;
use crate::shared::history::History;
use crate::shared::report::{ActionResult, Report};
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;

/// The reason in the history of a resource whose lease expired.
const LEASE_EXPIRED: &str = "the lease expired";

/// The fail count that bans a resource from a node.
const FAIL_COUNT_INFINITY: &str = "INFINITY";

/// Queues the actions on this node's resources, and records and reports their results.
pub(crate) struct ResourceHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration.
    pub(crate) shared: &'a SharedState,
    /// This node's status, which records each result.
    pub(crate) own: &'a mut NodeStatus,
    /// This node's jobs.
    pub(crate) local: &'a mut JobQueue,
    /// The call id of the last result.
    pub(crate) last_call_id: &'a mut u32,
    /// Counts late starts and failures.
    pub(crate) retries: &'a mut Retries,
    /// The leases that starts take and stops release.
    pub(crate) leases: &'a mut Leases,
    /// Tracks the resources that are here without a lease.
    pub(crate) lease_policy: &'a mut OwnLeasePolicy,
    /// Resources whose lease has expired, but which aren't reported as stopped yet.
    pub(crate) suspended: &'a mut BTreeSet<String>,
    /// Tracks the services that may run here.
    pub(crate) watchdog: &'a mut Watchdog,
    /// The output queues, which take requests to the executor, and reports to the members.
    pub(crate) out: &'a mut Effects,
}

impl ResourceHandler<'_> {
    /// Queues the job of a step, unless it is delayed.
    pub(crate) fn queue_job(&mut self, job: Job) {
        let action = &job.action;
        // A program's resource may use its lease to finish its work, and the node ends that lease
        // with the stop or at the stop's timeout. Any other resource no longer counts as held,
        // whatever the outcome.
        if action.operation == Operation::Stop && action.agent.provider != embedded::PROVIDER {
            self.leases.release(&action.resource);
        }
        if let Some(ended) =
            self.local
                .delay(self.cx.now, &job, delay(action, self.cx.unix_seconds()))
        {
            return self.on_ended(ended);
        }
        let ended = self.local.push(job);
        self.out.emit(ended);
    }

    /// Notes that an action begins, with a lease or without.
    pub(crate) fn on_begun(&mut self, action: &Action) {
        self.watchdog.guard_service(action);
        if action.operation == Operation::Start {
            self.suspended.remove(&action.resource);
        }
        if let Some(lease) = action.lease {
            self.leases.begin(&action.resource, lease.until);
        } else if action.operation == Operation::Start
            && self
                .lease_policy
                .allowed_unleased
                .contains(&action.resource)
        {
            // The members still have the address on this node's list of unleased resources, because
            // its last stop wasn't announced yet. It has to stay on that list.
            self.lease_policy.unleased.insert(action.resource.clone());
        }
    }

    /// Ends the actions that the executor has not answered in time.
    pub(crate) fn end_overdue(&mut self) {
        for mut ended in self.local.take_overdue(self.cx.now) {
            self.out.push(Output::Cancel(ended.attempt));
            let action = &ended.job.action;
            let had_lease = self.shared.needs_lease(&action.resource)
                && !self.lease_policy.unleased.contains(&action.resource);
            if action.operation == Operation::Stop
                && had_lease
                && self.leases.has_ended(&action.resource, self.cx.now)
            {
                // The lease has ended, so the kernel has already removed the address. Reporting a
                // failed stop would keep it from starting elsewhere.
                ended.outcome = Outcome::done(ExitCode::Ok).because(LEASE_EXPIRED);
            }
            self.on_ended(ended);
        }
    }

    /// Records the result of an action in this node's leases and status, and reports it to the
    /// members.
    pub(crate) fn on_ended(&mut self, ended: EndedJob) {
        let EndedJob {
            attempt,
            job,
            outcome,
            is_unchanged: quiet,
        } = ended;
        self.watchdog
            .note_service(self.cx, self.shared, self.lease_policy, &job, &outcome);
        if job.action.operation == Operation::Monitor && !job.action.interval.is_zero() {
            // A monitor can't find a suspended resource, which must not be reported as stopped yet.
            if self.suspended.contains(&job.action.resource) {
                // The members wait for a monitor's first run, and would plan nothing for the
                // resource until that step is overdue.
                self.out
                    .emit(Vec::from_iter(job.step.map(ExecutorRequest::Drop)));
                return;
            }
        } else {
            self.suspended.remove(&job.action.resource);
        }
        if self.is_excused(&job, &outcome) {
            let resource = &job.action.resource;
            if self.lease_policy.unleased.contains(resource) {
                // The resource may still be here without a lease, so it isn't reported as stopped.
                // It is started in place again.
                self.leases.release(resource);
            } else {
                self.report_as_stopped(resource, &outcome.reason);
            }
            self.send_report(Report {
                attempt: attempt.0,
                step: job.step,
                ..Report::default()
            });
            return;
        }
        self.note_lease(&job, &outcome);
        if quiet {
            return;
        }
        *self.last_call_id += 1;
        let mut record = job.record(*self.last_call_id, self.cx.unix_seconds());
        record.transition = self.local.starting_step(&job);
        record.set(&outcome);
        if let Some(restart) = &outcome.restart_parameters {
            record.allow_reload(&job.action.parameters, restart);
        }
        // After a cleanup, a resource still runs with the parameters that it was started with.
        let before = self.own.history_before_cleanup.get(&job.action.resource);
        let before = before.and_then(|history| history.records().get("last_0"));
        if let Some(before) = before.filter(|_| job.action.is_probe() && outcome.runs()) {
            record.digests.extend(before.digests.clone());
        }
        let done = ActionResult {
            resource: job.action.resource.clone(),
            agent: job.action.agent.clone(),
            record,
        };
        let attributes = self.count_failure(&done);
        if !attributes.is_empty() {
            self.note_failure(&job, &outcome);
        }
        self.send_report(Report {
            attempt: attempt.0,
            step: job.step,
            carried_out: true,
            done: Some(done),
            attributes,
        });
    }

    /// Delays the next start of a resource whose action has failed.
    fn note_failure(&mut self, job: &Job, outcome: &Outcome) {
        let resource = &job.action.resource;
        // A stop that the executor couldn't carry out gets no node fenced, so without a retry it
        // would block its resource for ever.
        let is_undone_stop =
            job.action.operation == Operation::Stop && outcome.execution == Execution::Error;
        if job.leased || is_undone_stop {
            self.retries.count_failure(self.cx.now, resource);
        }
        let (failures, pause) = self.local.count_failure(self.cx.now, resource);
        if !pause.is_zero() {
            self.out.event(Event::RestartDelayed {
                resource: resource.clone(),
                failures,
                pause,
            });
        }
    }

    /// Returns true if an action was cancelled because its lease had expired before it ran. The
    /// resource then isn't held, no failure is counted, and all members plan again.
    fn is_excused(&mut self, job: &Job, outcome: &Outcome) -> bool {
        let is_start = job.action.operation == Operation::Start;
        let late = job.leased && outcome.execution == Execution::Cancelled;
        late && (!is_start
            || self
                .retries
                .on_late_start(self.cx.now, &job.action.resource))
    }

    /// Records a report in this node's status, and sends it to the other members.
    fn send_report(&mut self, report: Report) {
        for (name, value) in &report.attributes {
            self.own.set(name, value.as_deref());
        }
        if let Some(done) = &report.done {
            let new = || History::new(done.agent.clone());
            let resources = &mut self.own.resources;
            let history = resources.entry(done.resource.clone()).or_insert_with(new);
            history.agent.clone_from(&done.agent);
            history.insert(done.record.clone());
        }
        // Without a membership there is no one to tell. The result will be part of this node's next
        // `Hello`.
        if self.cx.view.is_some() {
            self.out.send(&Message::Report(report));
        }
    }

    /// Updates the lease after a success or a failure.
    fn note_lease(&mut self, job: &Job, outcome: &Outcome) {
        let resource = &job.action.resource;
        let runs = outcome.runs();
        match job.action.operation {
            Operation::Start | Operation::MigrateFrom => match job.action.lease {
                Some(lease) if runs => {
                    self.leases.hold(resource, Some(lease.until));
                    self.lease_policy.unleased.remove(resource);
                }
                // A start without a lease has replaced any earlier lease.
                None if runs => self.leases.on_gone(resource),
                _ => self.leases.release(resource),
            },
            // A monitor changes nothing about how the resource is held.
            Operation::Monitor
                if runs
                    && (self.leases.is_held(resource)
                        || self.lease_policy.unleased.contains(resource)) => {}
            // A probe has found a resource that an earlier process of this node started, or that
            // was started outside the cluster.
            Operation::Monitor if runs && self.shared.needs_lease(resource) => {
                self.leases.hold(resource, None);
            }
            Operation::Monitor if runs && (job.action.agent.is_address() || job.leased) => {
                self.lease_policy.unleased.insert(resource.clone());
            }
            Operation::Monitor if runs => {}
            Operation::Monitor | Operation::Stop | Operation::MigrateTo => {
                let gone = match job.action.operation {
                    Operation::Monitor => ExitCode::NotRunning,
                    _ => ExitCode::Ok,
                };
                if outcome.execution == Execution::Done && outcome.code == gone {
                    self.leases.on_gone(resource);
                    self.lease_policy.unleased.remove(resource);
                } else {
                    self.leases.release(resource);
                }
                self.local.drop_unplanned(resource);
            }
            _ => {}
        }
    }

    /// Returns the node attributes that count a failure, as Pacemaker sets them. A failed start or
    /// stop makes the fail count infinite, other failures add one, and a failed probe doesn't
    /// count.
    fn count_failure(&self, done: &ActionResult) -> Vec<(String, Option<String>)> {
        let record = &done.record;
        let probe = record.operation == Operation::Monitor && record.interval_ms == 0;
        if !record.failed() || probe {
            return Vec::new();
        }
        let suffix = alloc::format!("{}#{}", done.resource, record.key());
        let name = alloc::format!("fail-count-{suffix}");
        let fatal = || self.shared.config.setting("start-failure-is-fatal").is_on();
        let count = match record.operation {
            Operation::Stop => FAIL_COUNT_INFINITY.to_string(),
            Operation::Start if fatal() => FAIL_COUNT_INFINITY.to_string(),
            _ => match self.own.attributes.get(&name).map(String::as_str) {
                Some(FAIL_COUNT_INFINITY) => FAIL_COUNT_INFINITY.to_string(),
                Some(count) => {
                    alloc::format!("{}", count.parse::<u32>().unwrap_or(0).saturating_add(1))
                }
                None => "1".to_string(),
            },
        };
        let last = alloc::format!("last-failure-{suffix}");
        let now = alloc::format!("{}", self.cx.unix_seconds());
        alloc::vec![(name, Some(count)), (last, Some(now))]
    }

    /// Handles the executor's answer to a lease renewal.
    pub(crate) fn on_renewed(&mut self, resource: &str, until: Instant, renewal: Renewal) {
        let renewed = (renewal == Renewal::Renewed).then_some(until);
        self.leases.on_renewed(resource, renewed);
        // An executor may be the first to notice that a lease has expired.
        self.expire_leases();
        if !self.leases.is_held(resource) {
            return;
        }
        match renewal {
            Renewal::Renewed => {}
            // A probe found the resource, but the earlier process's lease has expired since.
            Renewal::Lost if self.leases.is_found(resource) => self.start_in_place(resource),
            Renewal::Lost => self.on_taken_away(resource),
            Renewal::Revoked => {
                self.report_as_stopped(resource, "another node revoked this host's leases");
            }
            Renewal::TooLate | Renewal::Failed => self.out.event(Event::NotRenewed {
                resource: resource.to_string(),
                renewal,
            }),
        }
    }

    /// Handles the resources whose lease has expired: they are either suspended or reported as
    /// stopped.
    pub(crate) fn expire_leases(&mut self) {
        for resource in self.leases.take_expired(self.cx.now) {
            self.out.event(Event::LeaseExpired {
                resource: resource.clone(),
            });
            let is_known = self
                .local
                .last_action_as(&resource, Operation::Start)
                .is_some();
            // Reporting the address as stopped would restart the services that depend on it. While
            // this node is still a member, no other node takes it over.
            if is_known && self.shared.has_services(self.own) && self.cx.is_quorate() {
                self.suspended.insert(resource);
            } else {
                self.report_as_stopped(&resource, LEASE_EXPIRED);
            }
        }
    }

    /// Starts suspended resources again in place, once the ring is back. Returns true if there are
    /// such resources.
    ///
    /// This node has stayed a member, so all members still believe that the resources run here, and
    /// the services that depend on them are not restarted.
    pub(crate) fn resume_suspended(&mut self, lease: Duration) -> bool {
        let is_back = self.cx.ring.synchronised
            && self.cx.is_quorate()
            && self.leases.is_fresh(self.cx.now, lease);
        let resumes = is_back && !self.suspended.is_empty();
        if resumes {
            // The resources stay suspended until their start begins, because a new transition drops
            // waiting jobs.
            for resource in self.suspended.clone() {
                self.local.drop_unplanned(&resource);
                self.start_in_place(&resource);
            }
        }
        resumes
    }

    /// Reports suspended resources as stopped, as another node may have them now.
    pub(crate) fn give_up_suspended(&mut self) {
        for resource in core::mem::take(self.suspended) {
            self.local.drop_unplanned(&resource);
            self.report_as_stopped(&resource, LEASE_EXPIRED);
        }
    }

    /// Returns the history of a resource if all members know that it may be here.
    fn history_if_held(&self, resource: &str) -> Option<&History> {
        let history = self.own.resources.get(resource)?;
        history.may_hold().then_some(history)
    }

    /// Runs the start of a resource that is already here again, so that it gets a lease from this
    /// process, or loses its lease.
    pub(crate) fn start_in_place(&mut self, resource: &str) {
        self.leases.release(resource);
        // This start isn't planned, so it only happens while all members know that the resource is
        // here. If the resource was cleaned up or found stopped, another node may be about to start
        // it.
        let Some(history) = self.history_if_held(resource) else {
            return;
        };
        // The last action may be a recurring one, whose parameters differ.
        let found = history.records().get("last_0");
        let digests = found.map(|found| found.digests.clone()).unwrap_or_default();
        if let Some(start) = self.local.last_action_as(resource, Operation::Start) {
            let ended = self.local.push(Job {
                leased: true,
                digests,
                ..start
            });
            self.out.emit(ended);
        }
    }

    /// Drops the jobs that haven't started, and returns their transition steps.
    pub(crate) fn drop_waiting(&mut self) -> Vec<(u32, u32)> {
        let dropped = self.local.drop_waiting();
        // No plan would repeat a dropped start in place, because all members believe that the
        // resource runs here. So such a resource is marked as found by a probe, and the next
        // renewal starts it again.
        for job in dropped.iter().filter(|job| job.step.is_none()) {
            let resource = &job.action.resource;
            // A start that only adds a lease to a running resource is queued again anyway.
            let is_due_again = self.suspended.contains(resource)
                || self.lease_policy.unleased.contains(resource)
                    && self.shared.needs_lease(resource);
            if job.action.operation == Operation::Start && !is_due_again {
                self.leases.hold(resource, None);
            }
        }
        dropped.into_iter().filter_map(|job| job.step).collect()
    }

    /// Drops the jobs that haven't started, and reports their steps as not carried out.
    pub(crate) fn drop_steps(&mut self) {
        for step in self.drop_waiting() {
            self.out.send(&Message::Report(Report {
                step: Some(step),
                ..Report::default()
            }));
        }
    }

    /// Handles a resource that disappeared before its lease expired. It is reported with the result
    /// that its next monitor would have.
    fn on_taken_away(&mut self, resource: &str) {
        let reason = "it was removed from outside the cluster";
        match self.local.recurring_of(resource) {
            Some(job) => self.on_ended(EndedJob {
                attempt: AttemptId(0),
                job,
                outcome: Outcome::done(ExitCode::NotRunning).because(reason),
                is_unchanged: false,
            }),
            None => self.report_as_stopped(resource, reason),
        }
    }

    /// Reports a failure of a resource's instances here, as their monitors would.
    pub(crate) fn fail_on_request(&mut self, resource: &str) {
        let instances = self
            .own
            .possibly_held()
            .filter(|id| base_id(id) == base_id(resource));
        let monitor = |id| {
            self.local
                .recurring_of(id)
                .or_else(|| self.local.last_action_as(id, Operation::Monitor))
        };
        for job in instances.filter_map(monitor).collect::<Vec<_>>() {
            self.on_ended(EndedJob {
                attempt: AttemptId(0),
                job,
                outcome: Outcome::done(ExitCode::Error)
                    .because("`crm_resource --fail` has declared it failed"),
                is_unchanged: false,
            });
        }
    }

    /// Clears this node's history of a resource, or of all.
    pub(crate) fn clean_own(&mut self, resource: Option<&str>) {
        let mut removed: Vec<_> = self.own.resources.keys().cloned().collect();
        self.own.clean(resource);
        removed.retain(|id| !self.own.resources.contains_key(id));
        // If the resource is found again, it gets new recurring operations.
        for id in removed {
            let ended = self.local.cancel_recurring(&id, |_| true);
            self.out.emit(ended);
        }
    }

    /// Reports that a resource is no longer held here, as if a probe had found it stopped.
    fn report_as_stopped(&mut self, resource: &str, reason: &str) {
        self.leases.release(resource);
        // Also if the stop is known already: a monitor that was planned before the stop may have
        // begun since.
        let ended = self.local.cancel_recurring(resource, |_| true);
        self.out.emit(ended);
        let Some(history) = self.history_if_held(resource) else {
            return;
        };
        let agent = history.agent.clone();
        let last = history.records().get("last_0");
        let digests = last.map(|last| last.digests.clone()).unwrap_or_default();
        *self.last_call_id += 1;
        let found = Outcome::done(ExitCode::NotRunning).because(reason);
        let job = Job {
            step: None,
            action: Action {
                attempt: AttemptId(0),
                resource: resource.to_string(),
                agent: agent.clone(),
                operation: Operation::Monitor,
                interval: Duration::ZERO,
                timeout: Duration::ZERO,
                parameters: BTreeMap::new(),
                meta: BTreeMap::new(),
                lease: None,
            },
            expected: ExitCode::NotRunning.into(),
            digests,
            leased: true,
        };
        let mut record = job.record(*self.last_call_id, self.cx.unix_seconds());
        record.set(&found);
        let resource = resource.to_string();
        self.send_report(Report {
            done: Some(ActionResult {
                resource,
                agent,
                record,
            }),
            ..Report::default()
        });
    }

    /// Stops everything that this node holds, because it can no longer understand the other
    /// members' messages.
    pub(crate) fn stop_all(&mut self) {
        self.local.drop_waiting();
        let held: Vec<_> = self.own.possibly_held().map(ToString::to_string).collect();
        for resource in held {
            self.stop_unplanned(&resource);
        }
    }

    /// Stops a resource outside any transition, and renews its lease no more.
    pub(crate) fn stop_unplanned(&mut self, resource: &str) {
        self.leases.release(resource);
        if let Some(stop) = self.local.last_action_as(resource, Operation::Stop) {
            let ended = self.local.push(stop);
            self.out.emit(ended);
        }
    }
}
