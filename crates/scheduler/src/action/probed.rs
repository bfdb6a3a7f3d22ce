//! Orders probes before the actions that their results could make unnecessary or wrong.
//!
//! For example, a dependent shouldn't be stopped for a restart before a probe has shown whether its
//! primary is already running.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::arena::{ActionId, RscId};
use crate::cib::value::is_true;
use crate::state::{Endpoint, OrderFlags, Role, WorkingSet};

impl WorkingSet<'_> {
    /// Orders each probe before the stops and demotions of the resources that would restart after
    /// it.
    pub(super) fn order_dependents_after_probes(&mut self) {
        for rsc in self.rscs.ids().collect::<Vec<_>>() {
            if !self.rscs[rsc].is_primitive() {
                continue;
            }
            // Probes on different nodes precede the same actions.
            let mut known: BTreeMap<ActionId, Vec<ActionId>> = BTreeMap::new();
            for probe in self.actions_of(rsc, "monitor", 0) {
                for then in self.actions[probe].after.clone() {
                    let undone = known
                        .entry(then)
                        .or_insert_with(|| self.stops_of_restarts_after(rsc, then));
                    for id in undone.clone() {
                        self.order_actions(probe, id, OrderFlags::OPTIONAL);
                    }
                }
            }
        }
        self.order_probes_as_stops();
    }

    /// Follows the chain of actions that must come after `then`, and returns the stop or demotion
    /// that belongs to each start or promotion in it.
    fn stops_of_restarts_after(&self, probed: RscId, then: ActionId) -> Vec<ActionId> {
        let (mut next, mut seen) = (alloc::vec![then], BTreeSet::from([then]));
        let mut undone = Vec::new();
        while let Some(then) = next.pop() {
            let whole = self.actions[then].rsc;
            if let Some(rsc) = whole.filter(|r| self.rscs[*r].is_primitive() && *r != probed) {
                let undo = match &*self.actions[then].task {
                    "start" => self.actions_of(rsc, "stop", 0),
                    "promote" => self.actions_of(rsc, "demote", 0),
                    _ => Vec::new(),
                };
                undone.extend(undo.into_iter().filter(|id| !self.actions[*id].pseudo));
            }
            // In an interleaved clone, only the instance on the same node as the probed resource is
            // affected.
            let interleaved = whole.filter(|r| {
                self.rscs[*r].is_collective() && is_true(self.rscs[*r].meta("interleave"))
            });
            let beside = interleaved
                .and_then(|clone| self.compatible_instance(probed, clone, Role::Unknown, false));
            for &successor in &self.actions[then].after {
                let mut waits = self.actions[successor].before.iter();
                let must =
                    waits.any(|w| w.action == then && w.flags.has(OrderFlags::REQUIRES_THEN));
                let part = self.actions[successor].rsc;
                let is_part = whole.is_some_and(|whole| self.is_part(part, whole, probed))
                    && (interleaved.is_none() || beside == part);
                if (must || is_part) && seen.insert(successor) {
                    next.push(successor);
                }
            }
        }
        undone
    }

    /// Returns true if `part` is a child of the group or clone `whole`, and the probed resource
    /// isn't.
    fn is_part(&self, part: Option<RscId>, whole: RscId, probed: RscId) -> bool {
        self.rscs[probed].parent != Some(whole)
            && part.is_some_and(|part| {
                self.rscs[part].parent == Some(whole) && !self.rscs[part].is_collective()
            })
    }

    /// Orders a resource's probes before everything that is ordered after its stop, because a probe
    /// may find that it must be stopped.
    fn order_probes_as_stops(&mut self) {
        for place in 0..self.orderings.len() {
            let order = &self.orderings[place];
            let (Some((first, "stop")), then) =
                (self.task_of(&order.first), self.task_of(&order.then))
            else {
                continue;
            };
            let contained = self.rscs[first].container;
            let within = then.is_some_and(|(then, task)| {
                then == first || contained == Some(then) && task == "stop"
            });
            if within || order.flags == OrderFlags::NONE {
                continue;
            }
            let probes = self.actions_of(first, "monitor", 0);
            if probes.is_empty() {
                continue;
            }
            let kept = OrderFlags::UNLESS_FIRST_MIGRATES | OrderFlags::SAME_NODE;
            let flags = match order.flags {
                OrderFlags::ANTI_COLOCATION | OrderFlags::FREES_CAPACITY => order.flags,
                flags => OrderFlags::OPTIONAL | flags & kept,
            };
            let thens = match &order.then {
                Endpoint::Action(id) => alloc::vec![*id],
                Endpoint::Task {
                    rsc,
                    task,
                    interval_ms,
                } => self.actions_of(*rsc, task, *interval_ms),
            };
            for probe in probes {
                for &then in &thens {
                    if !self.is_independent(probe, then) {
                        self.order_actions(probe, then, flags);
                    }
                }
            }
        }
    }

    /// Returns true if `then` must not wait for the probe. Unfencing comes before the probes on its
    /// node, and a shutdown doesn't depend on probes on other nodes.
    fn is_independent(&self, probe: ActionId, then: ActionId) -> bool {
        let (probe, then) = (&self.actions[probe], &self.actions[then]);
        let unfences = then.fence_how.as_deref() == Some("on");
        let same_node = probe.node == then.node;
        unfences && same_node || then.is("do_shutdown") && !same_node
    }

    /// Returns the resource and the task of one side of an ordering; `None` without a resource.
    fn task_of<'a>(&'a self, endpoint: &'a Endpoint) -> Option<(RscId, &'a str)> {
        match endpoint {
            Endpoint::Action(id) => {
                let action = &self.actions[*id];
                Some((action.rsc?, &action.task))
            }
            Endpoint::Task { rsc, task, .. } => Some((*rsc, task)),
        }
    }
}
