//! Queues this node's actions and handles the answers of its executor: updates its leases, and reports to the other members.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_cib::primitive::base_id;

use crate::Instant;
use crate::fencing::watchdog::Watchdog;
use crate::io::{Event, Output};
use crate::lease::Leases;
use crate::lease::terms::Terms;
use crate::local::delay::delay;
use crate::local::retry::Retries;
use crate::local::{Ended, Job, Local};
use crate::resource::{Action, AttemptId, Execution, ExitCode, Operation, Outcome, Renewal};
use crate::shared::SharedState;
use crate::shared::history::History;
use crate::shared::report::{Done, Report};
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;

/// The reason in the history of a resource whose lease expired.
const LEASE_EXPIRED: &str = "the lease expired";

/// The failure count that bans a resource from a node.
const FOR_GOOD: &str = "INFINITY";

/// Queues the actions on this node's resources, and records and reports their results.
pub(crate) struct ResourceHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration.
    pub(crate) shared: &'a SharedState,
    /// This node's status, which records each result.
    pub(crate) own: &'a mut NodeStatus,
    /// This node's jobs.
    pub(crate) local: &'a mut Local,
    /// The number of the last result.
    pub(crate) calls: &'a mut u32,
    /// Counts late starts and failures.
    pub(crate) retries: &'a mut Retries,
    /// The leases that starts take and stops release.
    pub(crate) leases: &'a mut Leases,
    /// Tracks the resources that are here without a lease.
    pub(crate) terms: &'a mut Terms,
    /// Resources whose lease has expired, but which aren't reported as stopped yet.
    pub(crate) suspended: &'a mut BTreeSet<String>,
    /// Tracks the services that may run here.
    pub(crate) watchdog: &'a mut Watchdog,
    /// Takes requests to the executor, and reports to the members.
    pub(crate) out: &'a mut Effects,
}

impl ResourceHandler<'_> {
    /// Queues the job of a step, unless it is delayed.
    pub(crate) fn queue_job(&mut self, job: Job) {
        let action = &job.action;
        if action.operation == Operation::Stop {
            // Whatever the outcome, the resource no longer counts as held.
            self.leases.release(&action.resource);
        }
        if let Some(ended) = self
            .local
            .delay(self.cx.now, &job, delay(action, self.cx.unix()))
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
            && self.terms.may_keep.contains(&action.resource)
        {
            // The members haven't heard of the last stop yet, and now mustn't.
            self.terms.unleased.insert(action.resource.clone());
        }
    }

    /// Ends the actions that the executor has not answered in time.
    pub(crate) fn end_overdue(&mut self) {
        for mut ended in self.local.overdue(self.cx.now) {
            self.out.push(Output::Cancel(ended.attempt));
            let action = &ended.job.action;
            let had_lease = self.shared.needs_lease(&action.resource)
                && !self.terms.unleased.contains(&action.resource);
            if action.operation == Operation::Stop
                && had_lease
                && self.leases.has_ended(&action.resource, self.cx.now)
            {
                // The kernel has done what the executor didn't. A failed stop would keep the resource from starting elsewhere.
                ended.outcome = Outcome::done(ExitCode::Ok).because(LEASE_EXPIRED);
            }
            self.on_ended(ended);
        }
    }

    pub(crate) fn on_ended(&mut self, ended: Ended) {
        let Ended {
            attempt,
            job,
            outcome,
            quiet,
        } = ended;
        self.watchdog
            .note_service(self.cx, self.shared, self.terms, &job, &outcome);
        if job.action.operation == Operation::Monitor && !job.action.interval.is_zero() {
            if self.suspended.contains(&job.action.resource) {
                return;
            }
        } else {
            self.suspended.remove(&job.action.resource);
        }
        if self.is_excused(&job, &outcome) {
            let resource = &job.action.resource;
            if self.terms.unleased.contains(resource) {
                // The resource may still be here without a lease, so it isn't reported as stopped. It is started in place again.
                self.leases.release(resource);
            } else {
                self.lapse(resource, &outcome.reason);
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
        *self.calls += 1;
        let mut record = job.record(*self.calls, self.cx.unix());
        record.transition = self.local.origin(&job);
        record.set(&outcome);
        if let Some(restart) = &outcome.restart_parameters {
            record.allow_reload(&job.action.parameters, restart);
        }
        // After a cleanup, a resource still runs with the parameters that it was started with.
        let before = self.own.before.get(&job.action.resource);
        let before = before.and_then(|history| history.records().get("last_0"));
        if let Some(before) = before.filter(|_| job.action.is_probe() && outcome.runs()) {
            record.digests.extend(before.digests.clone());
        }
        let done = Done {
            resource: job.action.resource.clone(),
            agent: job.action.agent.clone(),
            record,
        };
        let attributes = self.count_failure(&done);
        if !attributes.is_empty() {
            self.note_failure(&job);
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
    fn note_failure(&mut self, job: &Job) {
        let resource = &job.action.resource;
        if job.leased {
            self.retries.failed(self.cx.now, resource);
        }
        let (failures, pause) = self.local.failed(self.cx.now, resource);
        if !pause.is_zero() {
            self.out.event(Event::Pauses {
                resource: resource.clone(),
                failures,
                pause,
            });
        }
    }

    /// Returns true if an action came too late for its lease. The resource isn't held then, no failure is counted, and all members plan
    /// again.
    fn is_excused(&mut self, job: &Job, outcome: &Outcome) -> bool {
        let is_start = job.action.operation == Operation::Start;
        let late = job.leased && outcome.execution == Execution::Cancelled;
        late && (!is_start || self.retries.late(self.cx.now, &job.action.resource))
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
            history.keep(done.record.clone());
        }
        // Without a membership, it will be part of the next introduction.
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
                    self.terms.unleased.remove(resource);
                }
                // A start without a lease has replaced any earlier lease.
                None if runs => self.leases.on_gone(resource),
                _ => self.leases.release(resource),
            },
            // A monitor changes nothing about how the resource is held.
            Operation::Monitor
                if runs
                    && (self.leases.is_held(resource)
                        || self.terms.unleased.contains(resource)) => {}
            // Found here, started by an earlier process of this node or from outside the cluster.
            Operation::Monitor if runs && self.shared.needs_lease(resource) => {
                self.leases.hold(resource, None);
            }
            Operation::Monitor if runs && (job.action.agent.is_address() || job.leased) => {
                self.terms.unleased.insert(resource.clone());
            }
            Operation::Monitor if runs => {}
            Operation::Monitor | Operation::Stop | Operation::MigrateTo => {
                let gone = match job.action.operation {
                    Operation::Monitor => ExitCode::NotRunning,
                    _ => ExitCode::Ok,
                };
                if outcome.execution == Execution::Done && outcome.code == gone {
                    self.leases.on_gone(resource);
                    self.terms.unleased.remove(resource);
                } else {
                    self.leases.release(resource);
                }
                self.local.drop_unplanned(resource);
            }
            _ => {}
        }
    }

    /// Returns the attributes that count a failure, as in Pacemaker: a failed start or stop counts as infinite, others one by
    /// one, and a probe not at all.
    fn count_failure(&self, done: &Done) -> Vec<(String, Option<String>)> {
        let record = &done.record;
        let probe = record.operation == Operation::Monitor && record.interval_ms == 0;
        if !record.failed() || probe {
            return Vec::new();
        }
        let suffix = alloc::format!("{}#{}", done.resource, record.key());
        let name = alloc::format!("fail-count-{suffix}");
        let fatal = || self.shared.base.setting("start-failure-is-fatal").is_on();
        let count = match record.operation {
            Operation::Stop => FOR_GOOD.to_string(),
            Operation::Start if fatal() => FOR_GOOD.to_string(),
            _ => match self.own.attributes.get(&name).map(String::as_str) {
                Some(FOR_GOOD) => FOR_GOOD.to_string(),
                Some(count) => {
                    alloc::format!("{}", count.parse::<u32>().unwrap_or(0).saturating_add(1))
                }
                None => "1".to_string(),
            },
        };
        let last = alloc::format!("last-failure-{suffix}");
        let now = alloc::format!("{}", self.cx.unix());
        alloc::vec![(name, Some(count)), (last, Some(now))]
    }

    pub(crate) fn on_renewed(&mut self, resource: &str, until: Instant, renewal: Renewal) {
        let renewed = (renewal == Renewal::Renewed).then_some(until);
        self.leases.renewed(resource, renewed);
        // An executor may be the first to notice that a lease has expired.
        self.on_lapsed();
        if !self.leases.is_held(resource) {
            return;
        }
        match renewal {
            Renewal::Renewed => {}
            Renewal::Lost if self.leases.is_found(resource) => self.start_in_place(resource),
            Renewal::Lost => self.on_taken_away(resource),
            Renewal::Revoked => self.lapse(resource, "another node revoked this host's leases"),
            Renewal::TooLate | Renewal::Failed => self.out.event(Event::NotRenewed {
                resource: resource.to_string(),
                renewal,
            }),
        }
    }

    /// Releases resources whose lease has expired.
    pub(crate) fn on_lapsed(&mut self) {
        for resource in self.leases.lapsed(self.cx.now) {
            self.out.event(Event::Lapsed {
                resource: resource.clone(),
            });
            let is_known = self
                .local
                .last_action_as(&resource, Operation::Start)
                .is_some();
            if is_known && self.shared.has_services(self.own) && self.cx.is_quorate() {
                self.suspended.insert(resource);
            } else {
                self.lapse(&resource, LEASE_EXPIRED);
            }
        }
    }

    /// Starts suspended resources again in place, once the ring is back. No member has missed this node, so all still believe that
    /// they run here, and the services that depend on them are not restarted. Returns true if there are such resources.
    pub(crate) fn resume_suspended(&mut self, lease: Duration) -> bool {
        let is_back = self.cx.ring.synchronised
            && self.cx.is_quorate()
            && self.leases.is_fresh(self.cx.now, lease);
        let resumes = is_back && !self.suspended.is_empty();
        if resumes {
            // They stay suspended until the start begins, as a new transition drops waiting jobs.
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
            self.lapse(&resource, LEASE_EXPIRED);
        }
    }

    /// Returns the history of a resource if all members know that it may be here.
    fn held(&self, resource: &str) -> Option<&History> {
        let history = self.own.resources.get(resource)?;
        history.may_hold().then_some(history)
    }

    /// Starts a resource that is here again, so that it gets a lease from this process, or loses its lease. This start isn't planned, so
    /// it only happens while all members know that the resource is here. If it was forgotten or found stopped, another node may be
    /// its next holder.
    pub(crate) fn start_in_place(&mut self, resource: &str) {
        self.leases.release(resource);
        let Some(history) = self.held(resource) else {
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

    /// Drops the jobs that haven't started, and returns their transition steps. No plan would repeat a start in place, as all members
    /// believe that the resource runs here. So it counts as found again, and the next renewal starts it.
    pub(crate) fn drop_waiting(&mut self) -> Vec<(u32, u32)> {
        let dropped = self.local.drop_waiting();
        for job in dropped.iter().filter(|job| job.step.is_none()) {
            let resource = &job.action.resource;
            // A start that only adds a lease to what runs without one is queued again anyway.
            let is_due_again = self.suspended.contains(resource)
                || self.terms.unleased.contains(resource) && self.shared.needs_lease(resource);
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

    /// Handles a resource that was lost before its lease expired, with the result that its next monitor would have.
    fn on_taken_away(&mut self, resource: &str) {
        let reason = "it was removed from outside the cluster";
        match self.local.recurring_of(resource) {
            Some(job) => self.on_ended(Ended {
                attempt: AttemptId(0),
                job,
                outcome: Outcome::done(ExitCode::NotRunning).because(reason),
                quiet: false,
            }),
            None => self.lapse(resource, reason),
        }
    }

    /// Reports a failure of a resource's instances here, as their monitors would.
    pub(crate) fn fail_on_request(&mut self, resource: &str) {
        let instances = self
            .own
            .holdings()
            .filter(|id| base_id(id) == base_id(resource));
        let monitor = |id| {
            self.local
                .recurring_of(id)
                .or_else(|| self.local.last_action_as(id, Operation::Monitor))
        };
        for job in instances.filter_map(monitor).collect::<Vec<_>>() {
            self.on_ended(Ended {
                attempt: AttemptId(0),
                job,
                outcome: Outcome::done(ExitCode::Error)
                    .because("`crm_resource --fail` has declared it failed"),
                quiet: false,
            });
        }
    }

    /// Clears this node's history of a resource, or of all.
    pub(crate) fn clean_own(&mut self, resource: Option<&str>) {
        let mut cleaned: Vec<_> = self.own.resources.keys().cloned().collect();
        self.own.clean(resource);
        cleaned.retain(|id| !self.own.resources.contains_key(id));
        // If the resource is found again, it gets new recurring operations.
        for id in cleaned {
            let ended = self.local.cancel_recurring(&id, |_| true);
            self.out.emit(ended);
        }
    }

    /// Reports that a resource is no longer held here, as if a probe had found it stopped.
    fn lapse(&mut self, resource: &str, reason: &str) {
        self.leases.release(resource);
        let Some(history) = self.held(resource) else {
            return;
        };
        let agent = history.agent.clone();
        let last = history.records().get("last_0");
        let digests = last.map(|last| last.digests.clone()).unwrap_or_default();
        let ended = self.local.cancel_recurring(resource, |_| true);
        self.out.emit(ended);
        *self.calls += 1;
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
        let mut record = job.record(*self.calls, self.cx.unix());
        record.set(&found);
        let resource = resource.to_string();
        self.send_report(Report {
            done: Some(Done {
                resource,
                agent,
                record,
            }),
            ..Report::default()
        });
    }

    /// Stops everything this node holds, since it can no longer follow the other members.
    pub(crate) fn stop_all(&mut self) {
        self.local.drop_waiting();
        let held: Vec<_> = self.own.holdings().map(ToString::to_string).collect();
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
