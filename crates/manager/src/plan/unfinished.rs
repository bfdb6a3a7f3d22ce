//! Actions of earlier transitions that are still running when the cluster plans again.
//!
//! A new plan normally waits until the last one's running actions have ended, so that it knows their results. An agent may need
//! minutes, though, and a lost node's address would be missing all that time. So after a short time the DC tells all members to plan
//! without the results: resources with a running action, and those that wait for them, are left as they are until it ends.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_cib::primitive::base_id;
use serde::{Deserialize, Serialize};

use crate::Instant;
use crate::graph::{Step, Transition, Work};
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;

/// Time for running actions to end before the cluster plans without them. Most end within this, and one plan is better than
/// two.
const RESULTS_TIMEOUT: Duration = Duration::from_millis(100);

/// Earlier transitions with running steps.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Unfinished {
    /// Abandoned transitions with running steps, by number. They still send post-notifications.
    transitions: BTreeMap<u32, Transition>,
    /// Since when a new plan has been waiting for running actions, and whether the DC has announced to proceed.
    waits: Option<(Instant, bool)>,
    /// True if the next plan doesn't wait for actions from an earlier membership.
    proceeds: bool,
}

impl Unfinished {
    /// The membership has changed, and members report their running actions again.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// A step has ended. Returns false if it is unknown here.
    pub(crate) fn end(&mut self, (number, step): (u32, u32), done: bool) -> bool {
        let transition = self.transitions.get_mut(&number);
        transition.is_some_and(|transition| transition.end(step, done).is_some())
    }

    /// Returns the steps that can start now, with the numbers of their transitions, and forgets transitions that are over.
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

    /// A new plan is needed, and running actions prevent it.
    pub(crate) fn wait_for_running(&mut self, cx: &Context) {
        self.waits.get_or_insert((cx.now, false));
    }

    /// Returns when the DC has to announce to proceed.
    pub(super) fn proceed_timeout(&self) -> Option<Instant> {
        let (since, is_announced) = self.waits?;
        (!is_announced).then(|| since + RESULTS_TIMEOUT)
    }

    /// Tells all members to proceed, if it is time.
    pub(super) fn announce_proceed(&mut self, cx: &Context, out: &mut Effects) {
        if self.proceed_timeout().is_some_and(|at| at <= cx.now) {
            self.waits = Some((cx.now, true));
            out.send(&Message::Proceed);
        }
    }

    /// The DC announced to proceed: the next plan doesn't wait for actions from an earlier membership.
    pub(crate) fn proceed(&mut self) {
        self.proceeds = true;
    }

    /// Keeps an abandoned transition until its running steps have ended.
    pub(crate) fn keep(&mut self, transition: Transition) {
        let number = transition.number();
        self.transitions.insert(number, transition);
    }

    /// Returns true if a plan may be made now.
    pub(crate) fn may_plan(&mut self, cx: &Context) -> bool {
        let view = cx.view.as_ref();
        let is_free = self.proceeds || view.is_some_and(|view| view.in_flight.is_empty());
        if is_free {
            self.waits = None;
            self.proceeds = false;
        } else {
            self.wait_for_running(cx);
        }
        is_free
    }

    /// Returns the resources with a running action, without instance numbers, which each plan assigns again. An empty name
    /// stands for fencing.
    pub(super) fn busy(&self, cx: &Context) -> BTreeSet<String> {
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

pub(super) fn resource_of(work: &Work) -> Option<&str> {
    match work {
        Work::Point(_) => None,
        Work::Agent { action, .. } => Some(&action.resource),
        Work::Cancel { resource, .. }
        | Work::Forgive { resource, .. }
        | Work::Forget { resource, .. } => Some(resource),
        Work::Fence { .. } => Some(""),
    }
}
