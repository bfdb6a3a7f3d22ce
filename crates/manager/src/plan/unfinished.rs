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

use crate::graph::{Progress, Step, Transition, Work};
use crate::resource::Operation;
use crate::sync::message::Message;
use crate::{Instant, Manager, NodeId};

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

    /// Resources that `node` may hold because of these steps.
    pub(crate) fn may_hold_on(&self, node: NodeId) -> impl Iterator<Item = &str> {
        self.running()
            .filter_map(move |(_, step, _)| step.may_hold_on(node))
    }
}

impl Manager {
    /// Running steps of this transition and of earlier ones, with the number of each and when it started.
    pub fn running(&self) -> impl Iterator<Item = ((u32, u32), &Step, Instant)> {
        let current = self.planning.transition.iter().flat_map(|transition| {
            let number = transition.number();
            let running = transition.running();
            running.map(move |(step, since)| ((number, step.id), step, since))
        });
        current.chain(self.planning.unfinished.running())
    }

    /// Actions that began in an earlier membership and are still running: the node, and the resource and operation; `None` for a
    /// fencing.
    pub fn carried_over(&self) -> impl Iterator<Item = (NodeId, Option<(&str, Operation)>)> {
        let in_flight = self.view.iter().flat_map(|view| &view.in_flight);
        in_flight.map(|((node, _), begun)| {
            let begun = begun.as_ref();
            (
                *node,
                begun.map(|(resource, operation)| (resource.as_str(), *operation)),
            )
        })
    }

    /// A new plan is needed, and running actions prevent it.
    pub(crate) fn wait_for_running(&mut self) {
        self.planning
            .unfinished
            .waits
            .get_or_insert((self.now, false));
    }

    /// Returns when the DC has to announce to proceed.
    pub(crate) fn proceed_timeout(&self) -> Option<Instant> {
        let (since, is_announced) = self.planning.unfinished.waits?;
        (!is_announced).then(|| since + RESULTS_TIMEOUT)
    }

    /// Tells all members to proceed, if it is time.
    pub(crate) fn announce_proceed(&mut self) {
        if self.proceed_timeout().is_some_and(|at| at <= self.now) {
            self.planning.unfinished.waits = Some((self.now, true));
            self.send(&Message::Proceed);
        }
    }

    /// The DC announced to proceed: an abandoned transition's running steps no longer delay the next plan.
    pub(crate) fn on_proceed(&mut self) {
        self.planning.unfinished.proceeds = true;
        if let Some(transition) = self
            .planning
            .transition
            .take_if(|it| it.abandoned().is_some())
        {
            self.end_transition(&transition);
            let number = transition.number();
            self.planning
                .unfinished
                .transitions
                .insert(number, transition);
        }
    }

    /// Returns true if a plan may be made now.
    pub(crate) fn may_plan(&mut self) -> bool {
        let view = self.view.as_ref();
        let is_free =
            self.planning.unfinished.proceeds || view.is_some_and(|view| view.in_flight.is_empty());
        if is_free {
            self.planning.unfinished.waits = None;
            self.planning.unfinished.proceeds = false;
        } else {
            self.wait_for_running();
        }
        is_free
    }

    /// Returns true if an action on the resource is running or planned.
    pub(crate) fn is_at_work_on(&self, resource: &str) -> bool {
        let mut steps = self.planning.transition.iter().flat_map(Transition::steps);
        let is_meant = |(step, progress): (&Step, Progress)| {
            matches!(progress, Progress::Waiting | Progress::Running(_))
                && resource_of(&step.work) == Some(resource)
        };
        steps.any(is_meant) || self.busy().contains(base_id(resource))
    }

    /// Returns the resources with a running action, without instance numbers, which each plan assigns again. An empty name
    /// stands for fencing.
    pub(crate) fn busy(&self) -> BTreeSet<String> {
        let steps = self.planning.unfinished.running();
        let steps = steps.filter_map(|(_, step, _)| resource_of(&step.work));
        let in_flight = self.view.iter().flat_map(|view| view.in_flight.values());
        let in_flight = in_flight.map(|begun| begun.as_ref().map_or("", |(resource, _)| resource));
        let all = steps.chain(in_flight);
        all.map(|id| base_id(id).to_string()).collect()
    }
}

/// Returns true if a step must wait until running actions have ended.
pub(crate) fn is_busy(busy: &BTreeSet<String>, work: &Work) -> bool {
    resource_of(work).is_some_and(|id| busy.contains(base_id(id)))
}

fn resource_of(work: &Work) -> Option<&str> {
    match work {
        Work::Point(_) => None,
        Work::Agent { action, .. } => Some(&action.resource),
        Work::Cancel { resource, .. }
        | Work::Forgive { resource, .. }
        | Work::Forget { resource, .. } => Some(resource),
        Work::Fence { .. } => Some(""),
    }
}
