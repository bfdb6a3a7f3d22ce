//! The transition graph: the actions to execute, and which of them wait for which.
//!
//! This is the scheduler's main output. It contains only the actions that are required and can run,
//! and refers to nodes and resources by name, so that the caller needs nothing else to execute it.

mod instructions;
mod notify_vars;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::arena::ActionId;
use crate::cib::Text;
use crate::state::{OrderFlags, WorkingSet};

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
        let mut waiting: Vec<usize> = self.steps.iter().map(|s| s.waits_for.len()).collect();
        let mut successors: Vec<Vec<usize>> = alloc::vec![Vec::new(); self.steps.len()];
        for (i, s) in self.steps.iter().enumerate() {
            for w in &s.waits_for {
                successors[*w].push(i);
            }
        }
        let mut ready: BTreeSet<usize> =
            (0..self.steps.len()).filter(|i| waiting[*i] == 0).collect();
        let mut done = alloc::vec![false; self.steps.len()];
        let mut out = Vec::new();
        while out.len() < self.steps.len() {
            let next = ready.pop_first().or_else(|| self.step_in_cycle(&done));
            let Some(next) = next else { break };
            if core::mem::replace(&mut done[next], true) {
                continue;
            }
            out.push(next);
            for f in &successors[next] {
                waiting[*f] = waiting[*f].saturating_sub(1);
                if waiting[*f] == 0 && !done[*f] {
                    ready.insert(*f);
                }
            }
        }
        out
    }
}

impl Graph {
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
        let mut circle: Vec<usize> = first.into_iter().collect();
        while let (Some(&begin), Some(&last)) = (circle.first(), circle.last()) {
            match waits_from(last, places[begin]) {
                Some(next) if next != begin => circle.push(next),
                _ => break,
            }
        }
        circle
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
        let mut at = done.iter().position(|d| !d)?;
        let mut seen = BTreeSet::new();
        while seen.insert(at) {
            let waits = &self.steps[at].waits_for;
            at = *waits.iter().find(|w| !done[**w]).unwrap_or(&at);
        }
        Some(at)
    }
}

impl WorkingSet<'_> {
    /// Builds the graph from the actions that are required and can run.
    pub(crate) fn graph(&mut self, instructions: bool) -> Graph {
        self.notify_instances();
        self.break_load_cycles();
        let mut places: BTreeMap<ActionId, usize> = BTreeMap::new();
        for id in self.actions.ids().collect::<Vec<_>>() {
            if self.is_executed(id) {
                self.actions[id].in_graph = true;
                places.insert(id, places.len());
            }
        }
        let mut notify_vars = BTreeMap::new();
        let steps = places
            .keys()
            .map(|id| {
                let mut step = self.step_of(*id);
                (step.waits_for, step.waits_for_unrunnable) = self.waits(*id, &places);
                step.instructions = instructions
                    .then(|| self.instructions_for(*id, &mut notify_vars))
                    .flatten();
                step
            })
            .collect();
        Graph { steps }
    }

    /// Drops a migration's wait for free capacity if it would create a cycle, as when two resources
    /// migrate to each other's nodes.
    fn break_load_cycles(&mut self) {
        for id in self.actions.ids().rev().collect::<Vec<_>>() {
            if !self.actions[id].is("migrate_to") {
                continue;
            }
            for place in 0..self.actions[id].before.len() {
                let wait = self.actions[id].before[place];
                if wait.flags == OrderFlags::FREES_CAPACITY
                    && self.ordering_applies(wait.action, wait.flags, id)
                    && self.waits_for(wait.action, id)
                {
                    self.actions[id].before[place].flags = OrderFlags::NONE;
                }
            }
        }
    }

    /// Returns true if `then` waits for `first`, directly or indirectly.
    fn waits_for(&self, then: ActionId, first: ActionId) -> bool {
        let (mut next, mut seen) = (alloc::vec![then], BTreeSet::from([then]));
        while let Some(at) = next.pop() {
            for wait in &self.actions[at].before {
                if self.ordering_applies(wait.action, wait.flags, at) && seen.insert(wait.action) {
                    next.push(wait.action);
                }
            }
        }
        seen.contains(&first)
    }

    /// Returns true if an action is carried out: it must be required and runnable.
    fn is_executed(&self, id: ActionId) -> bool {
        let a = &self.actions[id];
        if !a.runnable || a.optional && !a.always_in_graph {
            return false;
        }
        if let Some(rsc) = a.rsc {
            let recurring = a.interval_ms != 0;
            let r = &self.rscs[rsc];
            // This also drops the pseudo actions of an unmanaged group or clone, so that a managed
            // member gets stuck waiting for them.
            if !r.managed && !recurring && !a.is("monitor") && !a.is("cancel") {
                return false;
            }
        }
        if a.pseudo || a.on_dc {
            return true;
        }
        let Some(node) = a.node else {
            return false;
        };
        let n = &self.nodes[node];
        if self.is_guest(node) && !n.remote_requires_reset {
            return true;
        }
        n.online && (!n.unclean || n.pending)
    }

    /// Returns the indices of the steps that an action waits for, and the keys of the actions that
    /// it waits for but that aren't in the graph.
    fn waits(&self, id: ActionId, places: &BTreeMap<ActionId, usize>) -> (Vec<usize>, Vec<String>) {
        let mut inputs: BTreeMap<ActionId, OrderFlags> = BTreeMap::new();
        for wait in &self.actions[id].before {
            *inputs.entry(wait.action).or_default() |= wait.flags;
        }
        let (mut waits, mut unrunnable) = (Vec::new(), Vec::new());
        for (first, flags) in inputs {
            if !self.ordering_applies(first, flags, id) {
                continue;
            }
            match places.get(&first) {
                Some(place) => waits.push(*place),
                None => unrunnable.push(self.action_key(first)),
            }
        }
        (waits, unrunnable)
    }

    /// Returns true if an action waits for another one, given all orderings between the two.
    fn ordering_applies(&self, first: ActionId, flags: OrderFlags, then: ActionId) -> bool {
        let (f, t) = (&self.actions[first], &self.actions[then]);
        if flags == OrderFlags::NONE || f.optional && !f.always_in_graph {
            return false;
        }
        let only_sequence = OrderFlags::OPTIONAL
            | OrderFlags::KEEPS_FIRST_IN_GRAPH
            | OrderFlags::KEEPS_THEN_IN_GRAPH;
        let dispensable = OrderFlags::ONE_OR_MORE | OrderFlags::MIGRATION_REQUIRES_FIRST;
        if !f.runnable && (flags & !only_sequence == OrderFlags::NONE || flags.any(dispensable)) {
            return false;
        }
        if f.may_migrate {
            let stops = flags == OrderFlags::OPTIONAL && f.is("stop");
            if stops || flags.has(OrderFlags::UNLESS_FIRST_MIGRATES) {
                return false;
            }
        }
        // A clone doesn't wait for the stop of a failed resource that has become unmanaged.
        let is_left = f.is("stop")
            && f.rsc != t.rsc
            && f.rsc
                .is_some_and(|r| self.rscs[r].failed && !self.rscs[r].managed);
        if is_left && t.rsc.is_some_and(|r| self.rscs[r].clone.is_some()) {
            return false;
        }
        match flags {
            OrderFlags::FREES_CAPACITY => {
                // Capacity is needed where the resource will run.
                let node = match t.rsc.filter(|_| t.is("migrate_to")) {
                    Some(rsc) => self.rscs[rsc].assigned,
                    None => t.node,
                };
                f.node == node && !f.optional
            }
            OrderFlags::ANTI_COLOCATION => {
                let elsewhere = f.node.is_some() && t.node.is_some() && f.node != t.node;
                !elsewhere && !f.optional
            }
            _ => true,
        }
    }

    fn step_of(&self, id: ActionId) -> Step {
        let a = &self.actions[id];
        let rsc = a.rsc.map(|r| &self.rscs[r]);
        let peer = a.rsc.and_then(|r| match &*a.task {
            "migrate_to" => self.rscs[r].assigned,
            "migrate_from" => self.rscs[r]
                .migrating
                .map(|(s, _)| s)
                .or(self.current_node(r)),
            _ => None,
        });
        Step {
            key: self.action_key(id),
            task: a.task.to_string(),
            interval_ms: a.interval_ms,
            resource: rsc.map(|r| r.id.clone()),
            history: rsc.map(|r| {
                if r.orphan && r.history_name.is_some() {
                    Text::from(r.history_name())
                } else if r.unique {
                    r.id.clone()
                } else {
                    Text::from(crate::state::strip_instance_number(&r.id))
                }
            }),
            recorded_id: rsc.map(|r| {
                if r.unique {
                    r.id.clone()
                } else {
                    Text::from(r.history_name())
                }
            }),
            agent: rsc
                .filter(|r| r.is_primitive())
                .map(|r| (r.class.clone(), r.provider.clone(), r.agent.clone())),
            node: a.node.map(|n| self.nodes[n].uname.clone()),
            fence: a.fence_how.clone(),
            pseudo: a.pseudo,
            expects: a.expects.unwrap_or(0),
            digest: self.digest_to_record(id),
            peer: peer.map(|n| self.nodes[n].uname.clone()),
            waits_for: Vec::new(),
            waits_for_unrunnable: Vec::new(),
            instructions: None,
        }
    }
}
