//! Stage 5: the transition graph, which has the actions to execute and says which wait for which.
//!
//! This is the scheduler's main output. It contains only the actions that are required and can run,
//! and refers to nodes and resources by name, so that the caller needs nothing else to execute it.

mod build;
mod instructions;
mod notify_vars;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cib::Text;
pub(crate) use build::build;
pub use instructions::Instructions;

/// The steps to execute and their dependencies. A step may run as soon as all steps in its
/// [`waits_for`](Step::waits_for) are complete.
#[derive(Clone, Debug, Default)]
pub struct Graph {
    /// The steps, in the order in which they were planned. Use [`Graph::sequence`] for an order in
    /// which they can be executed.
    pub steps: Vec<Step>,
}

/// One action in a [`Graph`], such as starting a resource on a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Step {
    /// `RSC_TASK_INTERVAL`, or the name of a cluster action.
    pub key: String,
    /// The task: `start`, `stop`, `monitor`, `stonith` …
    pub task: String,
    /// Interval in milliseconds; 0 if the action does not recur.
    pub interval_ms: u32,
    /// The resource, including the instance number.
    pub resource: Option<Text>,
    /// The id under which a new history record for the resource is created. For an anonymous
    /// instance, it has no instance number.
    pub history: Option<Text>,
    /// The id under which the resource appears in the existing history.
    pub recorded_id: Option<Text>,
    /// Class, provider and type of the resource's agent.
    pub agent: Option<(Text, Option<Text>, Text)>,
    /// The node on which the action runs, or the node to fence.
    pub node: Option<Text>,
    /// For a fencing step, the method: `reboot`, `off` or `on`.
    pub fence: Option<String>,
    /// True for a pseudo action, which executes nothing and only exists for other steps to wait
    /// for.
    pub pseudo: bool,
    /// The exit code that the agent is expected to return: 0, or for a monitor 7 (not running) or 8
    /// (promoted).
    pub expects: i32,
    /// Digest of the agent's parameters, if it is recorded to detect later changes.
    pub digest: Option<Text>,
    /// The other node of a migration: source for `migrate_from`, target for `migrate_to`.
    pub peer: Option<Text>,
    /// Indices in [`Graph::steps`] of the steps that must come first.
    pub waits_for: Vec<usize>,
    /// The keys of actions that this step waits for, but that aren't in the graph because they
    /// can't run. If there are any, Pacemaker never executes this step.
    pub waits_for_unrunnable: Vec<String>,
    /// Instructions for the agent, if requested.
    pub instructions: Option<Instructions>,
}

impl Graph {
    /// Returns the indices of all steps, each after the steps it waits for. Cycles are broken at
    /// their first step.
    pub fn sequence(&self) -> Vec<usize> {
        let mut waiting: Vec<usize> = self.steps.iter().map(|step| step.waits_for.len()).collect();
        let mut successors: Vec<Vec<usize>> = alloc::vec![Vec::new(); self.steps.len()];
        for (index, step) in self.steps.iter().enumerate() {
            for first in &step.waits_for {
                successors[*first].push(index);
            }
        }
        let mut ready: BTreeSet<usize> = (0..self.steps.len())
            .filter(|index| waiting[*index] == 0)
            .collect();
        let mut done = alloc::vec![false; self.steps.len()];
        let mut out = Vec::new();
        while out.len() < self.steps.len() {
            let next = ready.pop_first().or_else(|| self.step_in_cycle(&done));
            let Some(next) = next else { break };
            // A step that broke a cycle becomes ready again when the cycle closes.
            if core::mem::replace(&mut done[next], true) {
                continue;
            }
            out.push(next);
            for then in &successors[next] {
                waiting[*then] = waiting[*then].saturating_sub(1);
                if waiting[*then] == 0 && !done[*then] {
                    ready.insert(*then);
                }
            }
        }
        out
    }

    /// Returns the indices of steps that form a cycle: each waits for the next, and the last for
    /// the first. Empty if there is no cycle.
    pub fn cycle(&self) -> Vec<usize> {
        let places = self.positions();
        // `sequence` broke a cycle wherever a step comes before a step that it waits for.
        let waits_from = |step: usize, from: usize| {
            let mut waits = self.steps[step].waits_for.iter().copied();
            waits.find(|first| places[*first] >= from)
        };
        let begins = |step: &usize| waits_from(*step, places[*step]).is_some();
        let first = (0..self.steps.len())
            .filter(begins)
            .min_by_key(|step| places[*step]);
        let mut cycle: Vec<usize> = first.into_iter().collect();
        while let (Some(&begin), Some(&last)) = (cycle.first(), cycle.last()) {
            match waits_from(last, places[begin]) {
                Some(next) if next != begin => cycle.push(next),
                _ => break,
            }
        }
        cycle
    }

    /// Returns the indices of the steps that Pacemaker would never execute, because they are in a
    /// cycle, wait for an action that can't run, or wait for another such step.
    ///
    /// Pacemaker executes the other steps and then plans again. The next plan may or may not get
    /// stuck too.
    pub fn stuck(&self) -> Vec<usize> {
        let places = self.positions();
        let mut stuck = alloc::vec![false; self.steps.len()];
        for index in self.sequence() {
            let step = &self.steps[index];
            let waits = |first: &usize| stuck[*first] || places[*first] > places[index];
            stuck[index] =
                !step.waits_for_unrunnable.is_empty() || step.waits_for.iter().any(waits);
        }
        (0..self.steps.len()).filter(|step| stuck[*step]).collect()
    }

    /// Removes the dependencies that make steps [`stuck`](Self::stuck), as ringwright's resource
    /// manager does. Each cycle is broken at its first step, and no step waits for an action that
    /// can't run.
    pub fn unstick(&mut self) {
        let places = self.positions();
        for (place, step) in self.steps.iter_mut().enumerate() {
            step.waits_for
                .retain(|first| places[*first] < places[place]);
            step.waits_for_unrunnable.clear();
        }
    }

    /// Returns each step's position in [`sequence`](Self::sequence).
    fn positions(&self) -> Vec<usize> {
        let mut places = alloc::vec![0; self.steps.len()];
        for (place, step) in self.sequence().into_iter().enumerate() {
            places[step] = place;
        }
        places
    }

    /// Returns a step that is part of a cycle; called when no other steps are left.
    fn step_in_cycle(&self, done: &[bool]) -> Option<usize> {
        let mut at = done.iter().position(|is_done| !is_done)?;
        let mut seen = BTreeSet::new();
        while seen.insert(at) {
            let waits = &self.steps[at].waits_for;
            at = *waits.iter().find(|first| !done[**first]).unwrap_or(&at);
        }
        Some(at)
    }
}
