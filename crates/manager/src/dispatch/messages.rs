//! Handles the messages that members send once their membership has settled.
//!
//! The ring delivers these messages to all members in the same order, so all members change their
//! shared state and their transition in the same way.

use alloc::vec::Vec;
use core::time::Duration;

use crate::fencing::{FenceReport, NotFenced, TERMINATE};
use crate::io::{AbandonReason, Event};
use crate::local::retry::NO_CALLER;
use crate::plan::changes::abandon_reason_of;
use crate::resource::Operation;
use crate::shared::change::Change;
use crate::shared::report::Report;
use crate::shared::status::PRIVATE;
use crate::sync::message::Message;
use crate::{Manager, NodeId};

impl Manager {
    /// Handles a message in a settled membership. All members see the same messages in the same
    /// order.
    pub(super) fn on_settled_message(&mut self, from: NodeId, message: Message) {
        match message {
            Message::Quorate(quorate) => {
                if let Some(view) = &mut self.cx.view {
                    view.quorate.insert(from, quorate);
                }
                self.abandon(AbandonReason::Quorum);
                if !self.cx.is_quorate() {
                    return;
                }
                self.begin_term();
                self.storage
                    .store_config(&self.cx, &self.shared, &mut self.out);
                self.callers
                    .resend_changes(&self.cx, &self.shared, &mut self.out);
            }
            Message::Change { id, change } => self.on_change(from, id, &change),
            Message::Lease(policy) => self.shared.on_lease_policy(from, &policy),
            Message::Stored { term, version } => {
                if let Some(view) = &mut self.cx.view {
                    view.stored.insert(from, (term, version));
                }
                self.callers.on_stored(&self.cx, &mut self.out);
            }
            Message::Report(report) => self.on_report(from, &report),
            Message::Overdue { step } => self.on_overdue(step),
            Message::Fenced {
                step,
                target,
                failure,
                attempt,
                no_device: nobody,
            } => {
                let result = failure.map_or(Ok(()), |why| {
                    Err(NotFenced {
                        why,
                        no_device: nobody,
                    })
                });
                let report = FenceReport {
                    step,
                    target,
                    attempt,
                    result,
                };
                self.on_fenced(from, report);
            }
            Message::FenceFailed { target, why } => {
                self.fence_recorder().on_fence_failure(target, why);
            }
            Message::Supplies { target, off } => self.shared.on_supplies(from, target, off),
            Message::Tick { now } => {
                self.shared.on_tick(now);
                self.planning.recheck = None;
                self.fencing.retry_at = None;
                self.fence_recorder().retry_fencing();
                self.abandon(AbandonReason::Time);
            }
            Message::Proceed => self.on_proceed(),
            Message::RevocationNonce(nonce) => self.revocation_nonces.on_nonce(from, nonce),
            Message::Watchdog(reset_delay) => self.shared.on_watchdog(from, reset_delay),
            Message::Reset { target } => self.watchdog.on_reset_request(
                &self.cx,
                &mut self.shared,
                &mut self.own,
                &mut self.out,
                target,
            ),
            Message::Hello(_) | Message::Snapshot { .. } => {}
        }
    }

    /// Requests a new plan. Running actions complete, and the other steps are dropped.
    fn abandon(&mut self, why: AbandonReason) {
        if self.planning.abandon(&self.cx, why) {
            // The actions that this node has queued but not started are no longer needed.
            self.resources().drop_steps();
        }
    }

    /// Applies a member's report on its resources, and decides whether the current transition can
    /// go on.
    fn on_report(&mut self, from: NodeId, report: &Report) {
        let was_in_flight = self.cx.end_in_flight(from, report.attempt);
        let unexpected = self.shared.apply_report(from, report);
        let failed = report
            .done
            .as_ref()
            .is_some_and(|done| done.record.failed());
        let is_done = report.carried_out && !failed;
        let ended = report.step;
        let ended = ended.is_some_and(|step| self.planning.unfinished.end(step, is_done));
        let is_unfinished = ended || was_in_flight;
        let known = report
            .step
            .is_some_and(|step| self.planning.end_current(step, is_done));
        // The current plan was made without this result.
        if is_unfinished {
            self.abandon(AbandonReason::EarlierResult);
        }
        if let Some(done) = &report.done {
            let record = &done.record;
            if record.operation == Operation::Start && !failed {
                self.retries.on_started(&done.resource);
            }
            self.out.event(Event::Done {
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
                self.abandon(AbandonReason::EarlierResult);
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
            // The step was dropped although the transition is still valid. The lease of its start
            // or first monitor had expired.
            self.abandon(AbandonReason::StartTooLate);
        }
    }

    /// Counts a step as failed, because the DC has announced that its result is overdue.
    fn on_overdue(&mut self, step: (u32, u32)) {
        if self.planning.unfinished.end(step, false) {
            self.abandon(AbandonReason::Overdue);
        }
        if self.planning.end_current(step, false) {
            self.abandon(AbandonReason::Overdue);
        }
    }

    /// Handles the DC's announcement that the running steps of an abandoned transition shall no
    /// longer delay the next plan.
    fn on_proceed(&mut self) {
        self.planning.unfinished.on_announcement();
        if let Some(transition) = self
            .planning
            .transition
            .take_if(|transition| transition.abandoned().is_some())
        {
            self.end_transition(&transition);
            self.planning.unfinished.keep(transition);
        }
    }

    /// Applies a change that the ring has delivered, and requests a new plan if the change can
    /// affect placement.
    fn on_change(&mut self, from: NodeId, id: u64, change: &Change) {
        if self.planning.must_postpone(&self.cx, &self.shared, change) {
            return self.postpone_cleanup(from, id, change);
        }
        let is_unchanged = self.shared.has_attribute(change);
        let before = matches!(change, Change::Replace { .. }).then(|| self.shared.config.clone());
        if !self.changes().apply(from, id, change) {
            return;
        }
        self.fencing.notes.on_change(change);
        match change {
            Change::Replace { .. } => {
                self.own.forget_missing_agents(&self.shared.config);
                self.lease_policy_handler().note_new_leases();
                self.out
                    .event(Event::Configured(self.shared.config.version()));
            }
            Change::Cleanup { resource, node } => {
                if node.as_ref().is_none_or(|name| *name == self.own.name) {
                    self.resources().clean_own(resource.as_deref());
                }
            }
            Change::Attribute { node, name, value } => {
                if *node == self.own.name {
                    self.own.set(name, value.as_deref());
                }
                if name == TERMINATE && value.is_some() {
                    self.shared.on_fence_request(node);
                }
                // Neither a private attribute nor an unchanged value can change the plan.
                if name.starts_with(PRIVATE) || is_unchanged {
                    return;
                }
            }
            Change::Fail { resource, node } => {
                if *node == self.own.name {
                    self.resources().fail_on_request(resource);
                }
                return;
            }
            Change::ConfirmFenced { node } => {
                if let Some(node) = self.shared.node_of(node) {
                    self.on_confirmed(from, node);
                }
            }
            Change::Introduce(_) | Change::Forget(_) => {}
        }
        if id != NO_CALLER && !matches!(change, Change::Attribute { .. }) {
            // An operator's change may have removed the cause of a failed fencing or start, so both
            // are tried again at once.
            self.shared.unfenced.clear();
            self.local.reset_failure_streaks();
        }
        let why = abandon_reason_of(&self.shared, change, before.as_ref());
        self.abandon(why);
        self.storage
            .store_config(&self.cx, &self.shared, &mut self.out);
    }

    /// Keeps a cleanup until the current transition has ended. The caller is answered at once.
    fn postpone_cleanup(&mut self, from: NodeId, id: u64, change: &Change) {
        if from == self.cx.me && self.callers.pending.contains_key(&id) {
            self.callers
                .answer(&mut self.out, id, Ok(self.shared.config.version()));
        }
        if !self.planning.postponed.contains(change) {
            self.planning.postponed.push(change.clone());
        }
        // The start that the cleanup waits for may itself be waiting in a pause after failures.
        self.local.reset_failure_streaks();
    }

    /// Applies the cleanups postponed until the end of a transition.
    pub(super) fn apply_postponed_cleanups(&mut self) {
        for change in core::mem::take(&mut self.planning.postponed) {
            self.on_change(self.cx.me, NO_CALLER, &change);
        }
    }

    /// Handles a member's report on a fencing.
    fn on_fenced(&mut self, from: NodeId, reported: FenceReport) {
        let FenceReport {
            step,
            target,
            attempt,
            result,
        } = reported;
        self.cx.end_in_flight(from, attempt);
        if from == self.cx.me {
            self.fencing.forget(attempt);
        }
        // A node that was fenced and has already rejoined may hold resources again, so the steps
        // after the fencing must not run.
        let is_back = self.cx.members().contains(&target);
        if let Some(step) = step {
            self.planning
                .end_fence_step(step, result.is_ok() && !is_back);
        }
        let (is_confirmed, has_succeeded) = (self.shared.is_fenced(target), result.is_ok());
        let failure = self.fence_recorder().on_result(target, result);
        if has_succeeded {
            self.planning.needs_plan = true;
        } else if failure.is_some() {
            self.abandon(AbandonReason::NotFenced);
        }
        if !is_confirmed {
            self.fence_recorder().note_end(target, from, failure);
        }
    }

    /// Handles an operator's confirmation that `target` is off. Its fencing ends, and a fence agent
    /// that is still running is cancelled, because it could switch the node off after the node has
    /// returned.
    fn on_confirmed(&mut self, by: NodeId, target: NodeId) {
        self.fence_recorder().note_confirmed(by, target);
        for step in self.planning.fence_steps(target).collect::<Vec<_>>() {
            self.planning.end_fence_step(step, true);
        }
        self.fence_recorder().end_confirmed(target);
    }
}
