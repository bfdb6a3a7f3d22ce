//! Handles the executor's answers, timeouts and this node's departure, and does the work that
//! follows each input: planning, starting steps and jobs, and renewing leases.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use ringwright_scheduler::cib::primitive::base_id;

use crate::graph::{Step, Transition, Work};
use crate::io::{AbandonReason, Event, Input, Output};
use crate::local::{ExecutorRequest, Job};
use crate::plan::PlanResult;
use crate::plan::gate::{Blockers, Gatekeeper};
use crate::plan::leaving::Leaving;
use crate::resource::{AttemptId, Operation, Outcome};
use crate::shared::report::Report;
use crate::sync::message::Message;
use crate::{Instant, Manager, fencing};

/// The maximum number of plans in a row whose transitions end at once, after which planning pauses.
/// Two such plans are normal, because the first plan may only clear old failures.
const PLANS_MAX: u32 = 10;

impl Manager {
    /// Handles an answer from the executor, or a client's request for a change.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        self.cx.now = now;
        match input {
            Input::Done { attempt, outcome } => self.on_done(attempt, outcome),
            Input::Renewed {
                resource,
                until,
                renewal,
            } => self.resources().on_renewed(&resource, until, renewal),
            Input::Revoked { attempt } => {
                if let Some(node) = self.peer_leases.on_revoked(now, attempt) {
                    self.out.event(Event::Revoked { node });
                }
            }
            Input::Stored(mark) => {
                self.storage
                    .on_durable(&self.cx, &self.shared, &mut self.out, mark);
            }
            Input::Change { id, change } => self.changes().submit(id, change),
        }
        self.run_pending();
    }

    /// Returns the latest time at which to call [`Manager::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let lease = self
            .lease_policy
            .own_lease_length(&self.shared, &self.leases);
        [
            self.local
                .poll_timeout()
                // A recurring operation that is running has the largest possible due time, which is
                // no deadline.
                .filter(|at| at.as_nanos() < u64::MAX),
            self.leases.poll_timeout(self.cx.now, lease),
            self.lease_acks.poll_timeout(&self.cx, &self.leases, lease),
            self.revocation_nonces.poll_timeout(),
            self.retries.poll_timeout(self.cx.now),
            self.fencing.poll_timeout(),
            self.planning
                .dc_timeout(&self.cx, &self.shared, &self.fencing),
            self.callers.poll_timeout(),
            self.departure().poll_timeout(),
            self.join_deadline(),
            self.cx
                .ring
                .newcomers
                .poll_timeout()
                .filter(|_| self.cx.ring.synchronised),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Handles expired timers.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.cx.now = now;
        self.end_wait_for_newcomers();
        self.resources().expire_leases();
        if let Some(lease) = self
            .lease_policy
            .own_lease_length(&self.shared, &self.leases)
        {
            self.lease_acks.request_acks(&self.cx, &self.leases, lease);
        }
        self.callers.answer_late_stores(&self.cx, &mut self.out);
        self.resources().end_overdue();
        self.planning
            .announce_as_dc(&self.cx, &self.shared, &mut self.fencing, &mut self.out);
        self.run_pending();
        let stays = self.departure().blocker();
        if let (Some(leaving), Some(stays)) = (&mut self.leaving, stays) {
            leaving.report_once(&mut self.out, stays);
        }
    }

    /// Starts leaving the cluster. The resources held by this node are stopped first.
    pub fn leave(&mut self, now: Instant) {
        self.cx.now = now;
        if self.leaving.is_some() {
            return;
        }
        self.leaving = Some(Leaving::new(now, &self.own));
        let value = Some(alloc::format!("{}", self.cx.unix_seconds()));
        self.own.set("shutdown", value.as_deref());
        self.out.send(&Message::Report(Report {
            attributes: alloc::vec![("shutdown".into(), value)],
            ..Report::default()
        }));
        self.run_pending();
    }

    /// Refuses all changes from now on, because this node is leaving the ring. Until this call,
    /// agents may still set attributes while they stop.
    pub fn finish_leaving(&mut self) {
        if let Some(leaving) = &mut self.leaving {
            leaving.finish();
        }
        self.callers.fail_all(&mut self.out);
    }

    /// Plans, starts and outputs everything that can be done now.
    pub(super) fn run_pending(&mut self) {
        self.cx.catch_up_with(self.shared.now);
        self.fencer().poll();
        self.planning.plans = 0;
        while self.advance() {}
        self.start_queued_jobs();
        self.renew();
        self.lease_policy_handler().update_policy();
        self.watchdog_handler().update();
        self.revocation_nonces
            .replace(&self.cx, &self.local, &self.leases, &mut self.out);
        if self.cx.is_quorate() && !self.planning.needs_plan && self.leaving.is_none() {
            let is_at_work_on = |resource: &str| self.planning.has_step_for(&self.cx, resource);
            self.retries.try_again(
                &self.cx,
                &self.shared,
                &self.own,
                &mut self.out,
                is_at_work_on,
            );
        }
    }

    /// Advances the transition. Returns true if anything changed.
    fn advance(&mut self) -> bool {
        if !self.cx.is_settled() {
            return false;
        }
        // Abandoned transitions still send their post-notifications.
        let ready = self.planning.unfinished.begin(self.cx.now);
        if !ready.is_empty() {
            for (number, step) in ready {
                self.begin_step(number, &step);
            }
            return true;
        }
        if let Some(transition) = &mut self.planning.transition {
            let number = transition.number();
            let ready = transition.begin(self.cx.now);
            if ready.is_empty() {
                if !transition.is_over() {
                    if transition.abandoned().is_some() {
                        self.planning.unfinished.wait_for_running(&self.cx);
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
        if !self.planning.needs_plan
            || self.join_deadline().is_some()
            || !self.planning.unfinished.may_plan(&self.cx)
        {
            return false;
        }
        self.planning.needs_plan = false;
        self.planning.plans += 1;
        // Plans that keep asking for another plan would never return control to the ring.
        if self.planning.plans > PLANS_MAX {
            self.fencing.retry_at = Some(self.transitions().plan_later());
            return false;
        }
        self.plan();
        self.planning.needs_plan || self.planning.transition.is_some()
    }

    /// Makes a plan, and turns its steps into the current transition.
    fn plan(&mut self) {
        let Some(PlanResult {
            graph,
            spared,
            errors: impossible,
        }) = self.transitions().make_plan()
        else {
            return;
        };
        self.fencing.spared = spared;
        let members = self.cx.members().iter().copied();
        let begun: Vec<_> = members
            .filter(|node| self.planning.fence_steps(*node).next().is_some())
            .collect();
        if self.fence_recorder().drop_refused_requests(&begun) {
            // This plan relies on the fencings that were just dropped, so another plan is needed.
            self.planning.needs_plan = true;
            return;
        }
        if self.transitions().accept_plan(&graph, impossible) {
            self.lease_policy_handler().expect_leases(&graph);
            self.transitions().begin_transition(graph);
        }
    }

    /// Reports the end of a transition, and applies the cleanups that waited for it.
    pub(super) fn end_transition(&mut self, transition: &Transition) {
        let (number, abandoned) = (transition.number(), transition.abandoned());
        self.transitions().forget_transition(abandoned);
        if let Some(view) = &mut self.cx.view {
            match abandoned {
                None if transition.has_real_actions() => view.attribute_aborts = 0,
                Some(AbandonReason::Attribute) => view.attribute_aborts += 1,
                _ => {}
            }
        }
        self.out.event(Event::Ended {
            transition: number,
            abandoned,
        });
        self.apply_postponed_cleanups();
    }

    /// Starts a step of transition `number`. Every member calls this for every step, but only the
    /// step's own node runs an agent.
    fn begin_step(&mut self, number: u32, step: &Step) {
        match &step.work {
            Work::Pseudo(_)
            | Work::Cancel { .. }
            | Work::ClearFailCount { .. }
            | Work::DeleteHistory { .. } => {
                self.transitions().apply_step(number, step);
            }
            Work::Agent {
                node,
                action,
                expected,
                digests,
            } => {
                if action.operation == Operation::Stop {
                    self.shared.note_handover(*node, &action.resource);
                }
                if *node == self.cx.me {
                    // A fence device ends the wait by itself. Otherwise an operator has to act.
                    if action.operation == Operation::Start
                        && !self.shared.config.frequent().has_fence_device
                        && let Some(why) = self.lease_refusal(&action.resource)
                    {
                        self.out.event(Event::NotPlaced(why));
                    }
                    let leased = &self.shared.config.resource_kinds().leased;
                    let leased = leased.contains(base_id(&action.resource));
                    let job = Job {
                        step: Some((number, step.id)),
                        action: self.local.with_started_agent(action),
                        expected: *expected,
                        digests: digests.clone(),
                        leased,
                    };
                    self.resources().queue_job(job);
                }
            }
            Work::Fence {
                target,
                operation,
                plan,
            } => {
                if plan.by == self.cx.me {
                    self.fencer()
                        .fence((number, step.id), *target, *operation, plan.clone());
                }
            }
        }
    }

    /// Starts the queued jobs that may start now, and tries to remove what the other jobs are
    /// waiting for.
    pub(super) fn start_queued_jobs(&mut self) {
        let gatekeeper = Gatekeeper {
            cx: &self.cx,
            shared: &self.shared,
            retries: &self.retries,
            leases: &self.leases,
            lease_quorum: &self.lease_quorum,
            lease_policy: &self.lease_policy,
            peer_leases: &self.peer_leases,
            network_checks: &self.network_checks,
            lease_acks: &self.lease_acks,
            watchdog: &self.watchdog,
        };
        let mut blockers = Blockers::default();
        let begun = self
            .local
            .begin(self.cx.now, |job| gatekeeper.gate(job, &mut blockers));
        for request in &begun {
            let ExecutorRequest::Act(action) = request else {
                continue;
            };
            self.planning.reported_waits.remove(&action.resource);
            self.resources().on_begun(action);
        }
        if !begun.is_empty() {
            // The executor must have the watchdog lease for a service before the service's agent
            // runs.
            self.watchdog_handler().update();
        }
        // Some actions on fence devices need no agent, and are answered here.
        let answered = begun.iter().filter_map(|request| match request {
            ExecutorRequest::Act(action) => {
                Some((action.attempt, fencing::outcome_without_agent(action)?))
            }
            ExecutorRequest::Cancel(_) | ExecutorRequest::Drop(_) => None,
        });
        let answered: BTreeMap<_, _> = answered.collect();
        let asked = begun
            .into_iter()
            .filter(|request| !matches!(request, ExecutorRequest::Act(action) if answered.contains_key(&action.attempt)));
        self.out.emit(asked.collect());
        for (attempt, outcome) in answered {
            self.on_done(attempt, outcome);
        }
        self.wait_handler().unblock(blockers);
    }

    fn on_done(&mut self, attempt: AttemptId, outcome: Outcome) {
        // Expire leases first. A resource that is then found stopped has lost its lease, and hasn't
        // failed.
        self.resources().expire_leases();
        if self.fencer().on_answer(attempt, &outcome) || self.network_checks.on_done(attempt) {
            return;
        }
        if let Some(ended) = self.local.on_action_done(self.cx.now, attempt, outcome) {
            self.resources().on_ended(ended);
        }
    }

    /// Renews this node's leases, and starts resources in place whose lease has to begin or end.
    pub(super) fn renew(&mut self) {
        // A running resource is started again in place if it has a lease and shouldn't, or should
        // have a lease and hasn't.
        let changed = self.lease_policy_handler().review_lease_options();
        for resource in &changed {
            self.resources().start_in_place(resource);
        }
        if !changed.is_empty() {
            self.start_queued_jobs();
        }
        let lease = self.lease_policy.current_length;
        if self.resources().resume_suspended(lease) {
            self.start_queued_jobs();
        }
        for (resource, until) in self.leases.renewals(self.cx.now, lease) {
            self.out.push(Output::Renew { resource, until });
        }
    }
}
