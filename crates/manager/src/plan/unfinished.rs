//! Tracks the actions of earlier transitions that are still running when the cluster plans again.
//!
//! A new plan normally waits until those actions have ended, so that it knows their results. But an
//! agent may need minutes, and a lost node's address would be missing all that time. So after a
//! short wait, the DC tells all members to plan without the results. Resources with a running
//! action, and the resources that wait for them, are left alone until the action ends.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_scheduler::cib::primitive::base_id;

use crate::Instant;
use crate::graph::{Step, Transition, Work};
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;

/// How long a new plan waits for running actions. Most actions end within this time, which saves a
/// second plan.
const RESULTS_TIMEOUT: Duration = Duration::from_millis(100);

/// Earlier transitions with running steps.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Unfinished {
    /// Abandoned transitions with running steps, by number. They still send post-notifications.
    transitions: BTreeMap<u32, Transition>,
    /// Since when a new plan has been waiting for running actions, and whether this node, as the
    /// DC, has announced the end of that wait.
    waiting_since: Option<(Instant, bool)>,
    /// True if the next plan doesn't wait for actions from an earlier membership.
    skip_wait: bool,
}

impl Unfinished {
    /// Forgets everything after a membership change. Members report their running actions again in
    /// their `Hello`.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Ends a step of an earlier transition. Returns false if no such step is running.
    pub(crate) fn end(&mut self, (number, step): (u32, u32), done: bool) -> bool {
        let transition = self.transitions.get_mut(&number);
        transition.is_some_and(|transition| transition.end(step, done).is_some())
    }

    /// Returns the steps that can start now, with the numbers of their transitions, and forgets
    /// transitions that are over.
    pub(crate) fn begin(&mut self, now: Instant) -> Vec<(u32, Step)> {
        let mut ready = Vec::new();
        self.transitions.retain(|number, transition| {
            let steps = transition.begin(now).into_iter();
            ready.extend(steps.map(|step| (*number, step)));
            !transition.is_over()
        });
        ready
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.transitions.is_empty()
    }

    /// Running steps, and when they started.
    pub(crate) fn running(&self) -> impl Iterator<Item = ((u32, u32), &Step, Instant)> {
        self.transitions.values().flat_map(|transition| {
            let running = transition.running();
            running.map(|(step, since)| ((transition.number(), step.id), step, since))
        })
    }

    /// Starts the wait for running actions, because a new plan is needed.
    pub(crate) fn wait_for_running(&mut self, cx: &Context) {
        self.waiting_since.get_or_insert((cx.now, false));
    }

    /// Returns when the DC has to announce that the members shall plan without the missing results.
    pub(super) fn proceed_timeout(&self) -> Option<Instant> {
        let (since, is_announced) = self.waiting_since?;
        (!is_announced).then(|| since + RESULTS_TIMEOUT)
    }

    /// Tells all members to plan without the missing results, if it is time.
    pub(super) fn announce_proceed(&mut self, cx: &Context, out: &mut Effects) {
        if self.proceed_timeout().is_some_and(|at| at <= cx.now) {
            self.waiting_since = Some((cx.now, true));
            out.send(&Message::Proceed);
        }
    }

    /// Handles the DC's announcement: the next plan doesn't wait for actions from an earlier
    /// membership.
    pub(crate) fn on_announcement(&mut self) {
        self.skip_wait = true;
    }

    /// Keeps an abandoned transition until its running steps have ended.
    pub(crate) fn keep(&mut self, transition: Transition) {
        let number = transition.number();
        self.transitions.insert(number, transition);
    }

    /// Returns true if a plan may be made now.
    pub(crate) fn may_plan(&mut self, cx: &Context) -> bool {
        let view = cx.view.as_ref();
        let is_free = self.skip_wait || view.is_some_and(|view| view.in_flight.is_empty());
        if is_free {
            self.waiting_since = None;
            self.skip_wait = false;
        } else {
            self.wait_for_running(cx);
        }
        is_free
    }

    /// Returns the resources with a running action. Clone instances are listed without their
    /// number, because each plan numbers them anew. An empty name stands for a running fencing.
    pub(super) fn busy_resources(&self, cx: &Context) -> BTreeSet<String> {
        let steps = self.running();
        let steps = steps.filter_map(|(_, step, _)| resource_of(&step.work));
        let in_flight = cx.view.iter().flat_map(|view| view.in_flight.values());
        let in_flight = in_flight.map(|begun| begun.as_ref().map_or("", |(resource, _)| resource));
        let all = steps.chain(in_flight);
        all.map(|id| base_id(id).to_string()).collect()
    }
}

/// Returns true if a step must wait until running actions have ended.
pub(crate) fn is_busy(busy: &BTreeSet<String>, work: &Work) -> bool {
    resource_of(work).is_some_and(|id| busy.contains(base_id(id)))
}

/// Returns the resource that a step acts on. A fencing has the empty name, and a pseudo-action has
/// none.
pub(super) fn resource_of(work: &Work) -> Option<&str> {
    match work {
        Work::Pseudo(_) => None,
        Work::Agent { action, .. } => Some(&action.resource),
        Work::Cancel { resource, .. }
        | Work::ClearFailCount { resource, .. }
        | Work::DeleteHistory { resource, .. } => Some(resource),
        Work::Fence { .. } => Some(""),
    }
}
