//! The state of planning: the current transition, earlier transitions that still have running
//! steps, and what decides when the next plan is made.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_scheduler::cib::primitive::base_id;

use super::unfinished::{Unfinished, resource_of};
use crate::graph::{Progress, Step, Transition, Work};
use crate::shared::change::Change;
use crate::sync::context::Context;
use crate::{Instant, NodeId};

/// The transitions in progress, and the triggers for the next plan.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Planning {
    /// The transition that is being carried out, if any.
    pub(crate) transition: Option<Transition>,
    /// Abandoned transitions whose steps are still running.
    pub(crate) unfinished: Unfinished,
    /// True if something has changed since the last plan, so that a new plan is needed.
    pub(crate) needs_plan: bool,
    /// The moment at which time alone may change the plan, in seconds since 1970.
    pub(crate) recheck: Option<u64>,
    /// The number of plans that were made since the last input.
    pub(crate) plans: u32,
    /// Reasons why the last plan failed, or parts of it did.
    pub(crate) errors: BTreeSet<String>,
    /// Cleanups that wait for the end of the current transition, because it starts their resource.
    pub(crate) postponed: Vec<Change>,
    /// The resources whose wait for a lease has already been logged.
    pub(crate) reported_waits: BTreeSet<String>,
    /// The steps that this node, as the DC, has already announced as overdue.
    pub(super) reported_overdue: BTreeSet<(u32, u32)>,
}

impl Planning {
    /// Returns true if no action is running or about to be planned.
    pub(crate) fn is_idle(&self) -> bool {
        self.transition.is_none() && self.unfinished.is_empty() && !self.needs_plan
    }

    /// Returns the running steps of the current and of earlier transitions. Each has its transition
    /// number and step number, and the time at which it started.
    pub(crate) fn running(&self) -> impl Iterator<Item = ((u32, u32), &Step, Instant)> {
        let current = self.transition.iter().flat_map(|transition| {
            let number = transition.number();
            let running = transition.running();
            running.map(move |(step, since)| ((number, step.id), step, since))
        });
        current.chain(self.unfinished.running())
    }

    /// Returns the running steps that fence a node.
    pub(crate) fn fence_steps(&self, target: NodeId) -> impl Iterator<Item = (u32, u32)> {
        let is_its = move |work: &Work| match work {
            Work::Fence { target: fenced, .. } => *fenced == target,
            _ => false,
        };
        let steps = self
            .running()
            .filter(move |(_, step, _)| is_its(&step.work));
        steps.map(|(number, ..)| number)
    }

    /// Resources that `node` may hold because of running steps.
    pub(crate) fn may_hold_on(&self, node: NodeId) -> impl Iterator<Item = &str> {
        self.running()
            .filter_map(move |(_, step, _)| step.may_hold_on(node))
    }

    /// Returns true if an action on the resource is running or planned.
    pub(crate) fn has_step_for(&self, cx: &Context, resource: &str) -> bool {
        let mut steps = self.transition.iter().flat_map(Transition::steps);
        let is_meant = |(step, progress): (&Step, Progress)| {
            matches!(progress, Progress::Waiting | Progress::Running(_))
                && resource_of(&step.work) == Some(resource)
        };
        steps.any(is_meant)
            || self
                .unfinished
                .busy_resources(cx)
                .contains(base_id(resource))
    }

    /// Ends a step of the current transition. Returns false if that transition has no such running
    /// step.
    pub(crate) fn end_current(&mut self, (number, step): (u32, u32), is_done: bool) -> bool {
        let current = self.transition.as_mut();
        let current = current.filter(|transition| transition.number() == number);
        current.is_some_and(|transition| transition.end(step, is_done).is_some())
    }

    /// Ends a step that needs no further work.
    pub(super) fn end_step(&mut self, number: u32, step: &Step) {
        let current = self.transition.as_mut();
        match current.filter(|transition| transition.number() == number) {
            Some(transition) => {
                transition.end(step.id, true);
            }
            None => {
                self.unfinished.end((number, step.id), true);
            }
        }
    }

    /// Ends a fencing step, in whichever transition it is.
    pub(crate) fn end_fence_step(&mut self, step: (u32, u32), is_fenced: bool) {
        self.unfinished.end(step, is_fenced);
        self.end_current(step, is_fenced);
    }
}
