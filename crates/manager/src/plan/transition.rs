//! Plans after each change, runs this node's steps, and processes the reports of all members.

use alloc::collections::BTreeSet;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_cib::primitive::base_id;

use super::{Planned, plan};
use crate::fencing::{FenceReport, NotFenced};
use crate::graph::{Limits, Step, Transition, Work};
use crate::io::{AbandonReason, Event, Output};
use crate::lease::wait_of;
use crate::local::delay::delay;
use crate::local::own::LEASE_EXPIRED;
use crate::local::pause::PAUSE_MAX;
use crate::local::{ExecutorRequest, GRACE, Job};
use crate::resource::{ExitCode, Operation, Outcome};
use crate::shared::report::Report;
use crate::sync::message::Message;
use crate::{Manager, NodeId, Situation};

/// Maximum number of consecutive plans that end at once, before a pause. Two are normal: one clears old failures.
const PLANS_MAX: u32 = 10;
const PLANS_PAUSE: Duration = Duration::from_secs(10);

/// Maximum number of consecutive transitions abandoned because of attributes. The next one completes: otherwise, an agent that sets an
/// attribute in each `notify` would block everything else.
const DISTURBED_MAX: u32 = 3;

/// Maximum time for a report to pass through the ring before the DC declares an action overdue.
const REPORT_MAX: Duration = Duration::from_secs(30);

impl Manager {
    /// Handles a message in a settled membership. All members see the same messages in the same order.
    pub(crate) fn on_settled_message(&mut self, from: NodeId, message: Message) {
        match message {
            Message::Quorate(quorate) => {
                if let Some(view) = &mut self.view {
                    view.quorate.insert(from, quorate);
                }
                self.abandon(AbandonReason::Quorum);
                if !self.is_quorate() {
                    return;
                }
                self.ring.last_quorate = self.ring.id.seq;
                self.shared.base = self.shared.base.agreed(self.ring.id.seq);
                self.store_config();
                self.resend_changes();
            }
            Message::Change { id, change } => self.on_change(from, id, &change),
            Message::Lease(terms) => self.shared.on_terms(from, &terms),
            Message::Stored { term, version } => {
                if let Some(view) = &mut self.view {
                    view.stored.insert(from, (term, version));
                }
                self.on_stored();
            }
            Message::Report(report) => self.on_report(from, &report),
            Message::Overdue { step } => self.on_overdue(step),
            Message::Fenced {
                step,
                target,
                failure,
                attempt,
                nobody,
            } => {
                let result = failure.map_or(Ok(()), |why| Err(NotFenced { why, nobody }));
                let report = FenceReport {
                    step,
                    target,
                    attempt,
                    result,
                };
                self.on_fenced(from, report);
            }
            Message::FenceFailed { target, why } => self.on_fence_failure(target, why),
            Message::Supplies { target, off } => self.on_supplies(from, target, off),
            Message::Tick { now } => {
                self.shared.on_tick(now);
                self.planning.recheck = None;
                self.fencing.retry_at = None;
                self.retry_fencing();
                self.abandon(AbandonReason::Time);
            }
            Message::Proceed => self.on_proceed(),
            Message::Ticket(ticket) => self.tickets.on_ticket(from, ticket),
            Message::Watchdog(promise) => self.on_watchdog(from, promise),
            Message::Reset { target } => self.on_reset_request(target),
            Message::Hello(_) | Message::Snapshot { .. } => {}
        }
    }

    /// Requests a new plan. Running actions complete, and the other steps are dropped.
    pub(crate) fn abandon(&mut self, why: AbandonReason) {
        self.planning.dirty = true;
        let disturbed = self.view.as_ref().map_or(0, |view| view.disturbed);
        if why == AbandonReason::Attribute && disturbed >= DISTURBED_MAX {
            return;
        }
        let Some(transition) = &mut self.planning.transition else {
            return;
        };
        transition.abandon(why);
        // Actions that this node hasn't started are no longer needed.
        for step in self.drop_waiting() {
            self.send(&Message::Report(Report {
                step: Some(step),
                ..Report::default()
            }));
        }
    }

    fn on_report(&mut self, from: NodeId, report: &Report) {
        let view = self.view.as_mut();
        let in_flight = view.and_then(|view| view.in_flight.remove(&(from, report.attempt)));
        let unexpected = self.shared.report(from, report);
        let failed = report
            .done
            .as_ref()
            .is_some_and(|done| done.record.failed());
        let current = self.planning.transition.as_ref().map(Transition::number);
        let is_done = report.carried_out && !failed;
        let ended = report.step;
        let ended = ended.is_some_and(|step| self.planning.unfinished.end(step, is_done));
        let is_unfinished = ended || in_flight.is_some();
        let own_step = report.step.filter(|(number, _)| Some(*number) == current);
        let known = own_step.is_some_and(|(_, step)| {
            let transition = self.planning.transition.as_mut();
            let ended = transition.and_then(|t| t.end(step, is_done));
            ended.is_some()
        });
        if is_unfinished {
            self.abandon(AbandonReason::Earlier);
        }
        if let Some(done) = &report.done {
            let record = &done.record;
            if record.operation == Operation::Start && !failed {
                self.retries.started(&done.resource);
            }
            self.event(Event::Done {
                node: from,
                resource: done.resource.clone(),
                operation: record.operation,
                interval: Duration::from_millis(record.interval_ms.into()),
                result: (record.status, record.code),
                expected: record.expected,
                reason: record.reason.clone(),
            });
            if unexpected {
                self.abandon(AbandonReason::Unexpected);
            } else if !known {
                self.abandon(AbandonReason::Earlier);
            }
        } else if !report.attributes.is_empty() {
            self.abandon(AbandonReason::Attribute);
        } else if known
            && !report.carried_out
            && self
                .planning
                .transition
                .as_ref()
                .is_some_and(|t| t.abandoned().is_none())
        {
            self.abandon(AbandonReason::Late);
        }
    }

    fn on_overdue(&mut self, (number, step): (u32, u32)) {
        if self.planning.unfinished.end((number, step), false) {
            self.abandon(AbandonReason::Overdue);
        }
        let Some(transition) = self
            .planning
            .transition
            .as_mut()
            .filter(|t| t.number() == number)
        else {
            return;
        };
        if transition.end(step, false).is_some() {
            self.abandon(AbandonReason::Overdue);
        }
    }

    /// Plans, starts and outputs everything that can be done now.
    pub(crate) fn run_pending(&mut self) {
        self.poll_fencing();
        self.planning.plans = 0;
        while self.advance() {}
        self.begin_local();
        self.renew();
        self.state_terms();
        self.update_watchdog();
        self.replace_ticket();
        self.try_again();
    }

    /// Advances the transition. Returns true if anything changed.
    fn advance(&mut self) -> bool {
        if !self.is_settled() {
            return false;
        }
        let ready = self.planning.unfinished.begin(self.now);
        if !ready.is_empty() {
            for (number, step) in ready {
                self.begin_step(number, &step);
            }
            return true;
        }
        if let Some(transition) = &mut self.planning.transition {
            let number = transition.number();
            let ready = transition.begin(self.now);
            if ready.is_empty() {
                if !transition.is_over() {
                    if transition.abandoned().is_some() {
                        self.wait_for_running();
                    }
                    return false;
                }
                if let Some(transition) = self.planning.transition.take() {
                    self.end_transition(&transition);
                }
                return true;
            }
            for step in ready {
                self.begin_step(number, &step);
            }
            return true;
        }
        if !self.planning.dirty || self.join_deadline().is_some() || !self.may_plan() {
            return false;
        }
        self.planning.dirty = false;
        self.planning.plans += 1;
        if self.planning.plans > PLANS_MAX {
            self.plan_later();
            return false;
        }
        self.plan();
        self.planning.dirty || self.planning.transition.is_some()
    }

    /// Pauses planning. An endless series of plans would block this node, including its ring.
    fn plan_later(&mut self) {
        let why = "each plan needs another at once; planning again in 10 s".to_string();
        self.event(Event::NotPlaced(why.clone()));
        self.planning.impossible.insert(why);
        self.fencing.retry_at = Some(self.now + PLANS_PAUSE);
    }

    pub(crate) fn end_transition(&mut self, transition: &Transition) {
        let (number, abandoned) = (transition.number(), transition.abandoned());
        if self.planning.unfinished.is_empty() {
            self.planning.reported_overdue.clear();
        }
        if abandoned.is_none() && self.busy().is_empty() {
            // A later holder of a resource that no node has taken over doesn't succeed the old one.
            self.shared.legacy.clear();
        }
        if let Some(view) = &mut self.view {
            match abandoned {
                None if transition.acts() => view.disturbed = 0,
                Some(AbandonReason::Attribute) => view.disturbed += 1,
                _ => {}
            }
        }
        self.event(Event::Ended {
            transition: number,
            abandoned,
        });
        self.clean_up();
    }

    fn plan(&mut self) {
        let busy = self.busy();
        let (Some(view), Some(dc)) = (&self.view, self.dc()) else {
            return;
        };
        let planned = plan(&Situation {
            shared: &self.shared,
            quorate: view.is_quorate(),
            dc,
            members: &view.id.members,
            heard: &self.ring.members,
            features: view.features(),
            busy: &busy,
        });
        let limits = self.limits();
        let Planned {
            graph,
            spared,
            impossible,
        } = planned.unwrap_or_else(|why| Planned {
            impossible: BTreeSet::from([why]),
            ..Planned::default()
        });
        self.fencing.spared = spared;
        if self.drop_refused_requests() {
            // This plan counts on the fencings.
            self.planning.dirty = true;
            return;
        }
        for why in &impossible {
            if !self.planning.impossible.contains(why) {
                self.event(Event::NotPlaced(why.clone()));
            }
        }
        self.planning.impossible = impossible;
        self.planning.recheck = graph.recheck;
        if graph.steps.is_empty() {
            if busy.is_empty() {
                self.shared.legacy.clear();
            }
            return;
        }
        self.shared.transition = self.shared.transition.wrapping_add(1);
        let transition = self.shared.transition;
        let steps = graph.steps.len();
        self.expect_leases(&graph);
        self.planning.transition = Some(Transition::new(transition, graph, limits));
        self.event(Event::Planned { transition, steps });
    }

    /// Returns the limits on concurrent actions.
    fn limits(&self) -> Limits {
        let base = &self.shared.base;
        let limit = base.setting("node-action-limit").limit();
        let jobs = self
            .view
            .iter()
            .flat_map(crate::sync::membership::View::jobs);
        let own = |jobs: u32| {
            if jobs == 0 {
                crate::JOBS
            } else {
                jobs as usize
            }
        };
        Limits {
            all: base.setting("batch-limit").limit(),
            nodes: jobs
                .map(|(node, jobs)| (node, limit.unwrap_or_else(|| own(jobs))))
                .collect(),
            migrations: base.setting("migration-limit").limit(),
        }
    }

    /// Ends a step that needs no further work.
    fn end_step(&mut self, number: u32, step: &Step) {
        let current = self.planning.transition.as_mut();
        match current.filter(|transition| transition.number() == number) {
            Some(transition) => {
                transition.end(step.id, true);
            }
            None => {
                self.planning.unfinished.end((number, step.id), true);
            }
        }
    }

    fn begin_step(&mut self, number: u32, step: &Step) {
        match &step.work {
            Work::Point(_) => self.end_step(number, step),
            Work::Agent {
                node,
                action,
                expected,
                digests,
            } => {
                if action.operation == Operation::Stop {
                    self.shared.offer_to_successor(*node, &action.resource);
                }
                if *node == self.me {
                    let leased = &self.shared.base.dependents().leased;
                    let leased = leased.contains(base_id(&action.resource));
                    let job = Job {
                        step: Some((number, step.id)),
                        action: self.local.with_started_agent(action),
                        expected: *expected,
                        digests: digests.clone(),
                        leased,
                    };
                    self.queue_job(job);
                }
            }
            Work::Cancel {
                node,
                resource,
                key,
            } => {
                self.forget_record(*node, resource, key);
                if *node == self.me {
                    let ended = self.local.cancel_recurring(resource, |name| name == *key);
                    self.emit(ended);
                }
                self.end_step(number, step);
            }
            Work::Forgive { node, resource } => {
                let forgive = |status: &mut crate::NodeStatus| status.forgive(Some(resource));
                if let Some(status) = self.shared.nodes.get_mut(node) {
                    forgive(status);
                }
                if *node == self.me {
                    forgive(&mut self.own);
                }
                // Plan again: a resource that had failed can be started now.
                self.planning.dirty = true;
                self.end_step(number, step);
            }
            Work::Forget { node, resource } => {
                if let Some(status) = self.shared.nodes.get_mut(node) {
                    status.resources.remove(resource);
                }
                if *node == self.me {
                    self.own.resources.remove(resource);
                }
                self.end_step(number, step);
            }
            Work::Fence {
                target,
                operation,
                plan,
            } => {
                if plan.by == self.me {
                    self.fence((number, step.id), *target, *operation, plan.clone());
                }
            }
        }
    }

    /// Queues the job of a step, unless it is delayed.
    fn queue_job(&mut self, job: Job) {
        let action = &job.action;
        if action.operation == Operation::Stop {
            // Whatever the outcome, the resource no longer counts as held.
            self.leases.release(&action.resource);
        }
        if let Some(ended) = self.local.delay(self.now, &job, delay(action, self.unix())) {
            return self.on_ended(ended);
        }
        let ended = self.local.push(job);
        self.emit(ended);
    }

    fn forget_record(&mut self, node: NodeId, resource: &str, key: &str) {
        let forget = |status: &mut crate::NodeStatus| {
            if let Some(history) = status.resources.get_mut(resource) {
                history.forget(key);
            }
        };
        if let Some(status) = self.shared.nodes.get_mut(&node) {
            forget(status);
        }
        if node == self.me {
            forget(&mut self.own);
        }
    }

    pub(crate) fn emit(&mut self, list: Vec<ExecutorRequest>) {
        for it in list {
            match it {
                ExecutorRequest::Act(action) => self.outputs.push_back(Output::Act(action)),
                ExecutorRequest::Cancel(attempt) => self.outputs.push_back(Output::Cancel(attempt)),
                ExecutorRequest::Drop(step) => self.send(&Message::Report(Report {
                    step: Some(step),
                    ..Report::default()
                })),
            }
        }
    }

    pub(crate) fn on_time(&mut self) {
        self.on_lapsed();
        self.ask_for_vouchers();
        self.answer_late_stores();
        for mut ended in self.local.overdue(self.now) {
            self.outputs.push_back(Output::Cancel(ended.attempt));
            let action = &ended.job.action;
            let had_lease = self.needs_lease(&action.resource)
                && !self.terms.unleased.contains(&action.resource);
            if action.operation == Operation::Stop
                && had_lease
                && self.leases.has_ended(&action.resource, self.now)
            {
                // The kernel has done what the executor didn't. A failed stop would keep the resource from starting elsewhere.
                ended.outcome = Outcome::done(ExitCode::Ok).because(LEASE_EXPIRED);
            }
            self.on_ended(ended);
        }
        self.drive();
    }

    /// As the DC, sends the announcements that need a single sender.
    fn drive(&mut self) {
        if self.dc() != Some(self.me) || !self.is_settled() {
            return;
        }
        self.announce_proceed();
        let late = self.running().filter(|(number, step, since)| {
            let is_reported = self.planning.reported_overdue.contains(number);
            !is_reported && *since + self.time_limit(step) <= self.now
        });
        let late: Vec<_> = late.map(|(number, ..)| number).collect();
        for step in late {
            self.send(&Message::Overdue { step });
            self.planning.reported_overdue.insert(step);
        }
        let retries = self.fencing.retry_at.is_some_and(|at| at <= self.now);
        if retries
            || self
                .planning
                .recheck
                .is_some_and(|at| self.at_unix(at) <= self.now)
        {
            (self.planning.recheck, self.fencing.retry_at) = (None, None);
            self.send(&Message::Tick { now: self.unix() });
        }
    }

    /// Returns how long a step may take before it is declared overdue.
    pub(crate) fn time_limit(&self, step: &Step) -> Duration {
        let own = match &step.work {
            Work::Agent { action, .. } => {
                action.timeout + PAUSE_MAX + delay(action, self.shared.now)
            }
            Work::Fence { plan, .. } => plan.time_limit(),
            _ => Duration::ZERO,
        };
        let lease = wait_of(self.longest_lease());
        own + lease * 2 + GRACE * 2 + REPORT_MAX
    }
}
