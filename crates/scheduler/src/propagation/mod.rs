//! Stage 4, second half: works out which actions are required and which can run, by propagating
//! both properties along the dependencies until nothing changes.
//!
//! For example, if a database must restart, a mandatory ordering makes the restart of its web
//! server required too. If the database can't start, the web server's start becomes unrunnable. The
//! traversal is depth first, with an explicit stack so that long chains can't overflow the call
//! stack.

mod block;
mod collective;
mod effect;
mod probe;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, ResourceId};
use crate::assign::Assignment;
use crate::error::ContradictoryOrderings;
use crate::state::{Actions, Cluster, NotifyKey, NotifyPhase, OrderFlags, Status, Task};

/// How often one dependency may change its actions, for each action that exists. An action has four
/// flags that are each meant to change once, and an interleaved clone adds a few dependencies per
/// instance. More changes than that mean that another dependency keeps undoing them.
const CHANGES_PER_ACTION_MAX: usize = 8;

/// Settles the flags of all actions.
///
/// An instance of an interleaved clone can't run on a node where the clone that it is ordered after
/// has no instance. That only shows here, so such an instance loses its node in `assignment`, and
/// its next role in `status`.
pub(crate) fn propagate<'c>(
    cluster: &'c Cluster<'c>,
    actions: Actions,
    assignment: &mut Assignment<'c>,
    status: &mut Status,
) -> Result<Actions, ContradictoryOrderings> {
    let mut propagator = Propagator {
        cluster,
        assignment,
        status,
        actions,
        stack: Vec::new(),
        affected: Vec::new(),
        runnable_predecessors: BTreeMap::new(),
        changes: BTreeMap::new(),
    };
    for id in propagator.actions.ids().rev() {
        propagator.block_dependents_of(id);
        propagator.drain_stack()?;
    }
    probe::link_probes(
        cluster,
        propagator.status,
        propagator.assignment,
        &mut propagator.actions,
    );
    for id in propagator.actions.ids().rev() {
        propagator.stack.push(Work::Begin(id));
        propagator.drain_stack()?;
    }
    // A phase of notifications may not have been visited since an instance's action became
    // required. Asking for its flags brings them up to date.
    for clone in cluster.resources.ids().filter(|id| cluster[*id].is_clone()) {
        for id in propagator.actions.of(clone).to_vec() {
            propagator.derive_flags(id, None);
        }
    }
    Ok(propagator.actions)
}

/// The stage at work.
struct Propagator<'p, 'c> {
    cluster: &'c Cluster<'c>,
    assignment: &'p mut Assignment<'c>,
    status: &'p mut Status,
    actions: Actions,
    stack: Vec<Work>,
    /// The actions that need another visit because of the current dependency, in that order.
    affected: Vec<ActionId>,
    /// For an action that only needs some of its predecessors, how many have been found runnable.
    runnable_predecessors: BTreeMap<ActionId, u32>,
    /// How often each dependency, given by its first and second action, has changed anything since
    /// the stack was last empty.
    changes: BTreeMap<(ActionId, ActionId), usize>,
}

/// The two properties of an action that are propagated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Flags {
    optional: bool,
    runnable: bool,
}

/// Which of a dependency's two actions have changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Changed {
    first: bool,
    then: bool,
}

impl core::ops::BitOrAssign for Changed {
    fn bitor_assign(&mut self, other: Self) {
        self.first |= other.first;
        self.then |= other.then;
    }
}

/// An action whose dependencies are being applied.
struct Visit {
    action: ActionId,
    /// The number of dependencies still to apply. They are applied from the newest to the oldest;
    /// those added during the visit are left out.
    left: usize,
    /// True if a dependency has changed the action during this visit.
    has_changed: bool,
    flags_before: Flags,
}

/// An item on the stack.
enum Work {
    /// Start to visit this action.
    Begin(ActionId),
    /// Continue a visit with its next dependency.
    Continue(Visit),
    /// Make a start or promotion unrunnable, because it must run with `primary`, which can't.
    Block {
        action: ActionId,
        primary: ResourceId,
    },
}

impl Propagator<'_, '_> {
    fn drain_stack(&mut self) -> Result<(), ContradictoryOrderings> {
        self.changes.clear();
        while let Some(work) = self.stack.pop() {
            match work {
                Work::Begin(action) => {
                    let visit = self.begin(action);
                    self.step(visit)?;
                }
                Work::Continue(visit) => self.step(visit)?,
                Work::Block { action, primary } => self.block(action, primary),
            }
        }
        Ok(())
    }

    fn begin(&mut self, action: ActionId) -> Visit {
        let flags_before = self.own_flags(action);
        // This action only needs some of its predecessors, so count the runnable ones anew.
        if self.actions[action].predecessors_needed.is_some() {
            self.runnable_predecessors.insert(action, 0);
            self.actions[action].runnable = false;
        }
        Visit {
            action,
            left: self.actions[action].before.len(),
            has_changed: false,
            flags_before,
        }
    }

    /// Applies the next dependency of a visit, or completes the visit.
    fn step(&mut self, mut visit: Visit) -> Result<(), ContradictoryOrderings> {
        let Some(index) = visit.left.checked_sub(1) else {
            self.end(&visit);
            return Ok(());
        };
        let (first, then) = (
            self.actions[visit.action].before[index].action,
            visit.action,
        );
        let changed = self.apply_dependency(then, index);
        if changed.first {
            self.affected.extend(self.actions[first].after.iter().rev());
            self.affected.push(first);
        }
        // Counting predecessors anew always looks like a change, but `end` sees through that.
        if changed.first || changed.then && self.actions[then].predecessors_needed.is_none() {
            self.count_change(first, then)?;
        }
        visit.left = index;
        visit.has_changed |= changed.then;
        self.stack.push(Work::Continue(visit));
        self.visit_affected();
        Ok(())
    }

    /// Completes a visit. If the action has changed, everything that waits for it is visited again.
    fn end(&mut self, visit: &Visit) {
        let flags = self.own_flags(visit.action);
        // `begin` has reset such an action, so a change during the visit may only have restored it.
        let has_changed = match self.actions[visit.action].predecessors_needed {
            Some(_) => flags != visit.flags_before,
            None => visit.has_changed,
        };
        if !has_changed {
            return;
        }
        self.mark_affected(visit.action);
        self.visit_affected();
        if visit.flags_before.runnable && !flags.runnable {
            self.block_dependents_of(visit.action);
        }
    }

    /// Marks an action and everything that waits for it for another visit.
    fn mark_affected(&mut self, action: ActionId) {
        self.affected.push(action);
        self.affected
            .extend(self.actions[action].after.iter().rev());
    }

    fn visit_affected(&mut self) {
        self.stack
            .extend(self.affected.drain(..).rev().map(Work::Begin));
    }

    /// Fails once a dependency has changed its actions more often than settling flags can explain.
    fn count_change(
        &mut self,
        first: ActionId,
        then: ActionId,
    ) -> Result<(), ContradictoryOrderings> {
        let limit = CHANGES_PER_ACTION_MAX * self.actions.len();
        let count = self.changes.entry((first, then)).or_insert(0);
        *count += 1;
        if *count <= limit {
            return Ok(());
        }
        // The dependencies of the contradiction take turns, so each is near the limit.
        let restless = self.changes.iter().filter(|(_, count)| **count > limit / 2);
        let key = |id: ActionId| self.actions[id].key(self.cluster);
        let orderings = restless.map(|((first, then), _)| (key(*first), key(*then)));
        Err(ContradictoryOrderings {
            orderings: orderings.collect(),
        })
    }

    /// Applies the dependency at `index` among those of `then`.
    fn apply_dependency(&mut self, then: ActionId, index: usize) -> Changed {
        let wait = self.actions[then].before[index];
        let first = wait.action;
        if wait.flags == OrderFlags::NONE {
            return Changed::default();
        }
        let (first_node, then_node) = (self.node_of(first), self.node_of(then));
        let are_apart = first_node
            .zip(then_node)
            .is_some_and(|(one, other)| one != other);
        if wait.flags.has(OrderFlags::SAME_NODE) && are_apart {
            self.actions[then].before[index].flags = OrderFlags::NONE;
            return Changed::default();
        }
        let cancelled = wait.flags.has(OrderFlags::THEN_CANCELS_FIRST) && self.cancel(first, then);
        let completion = self.completion_awaited(first, then);
        let changed = if let Some(completion) = completion {
            // The dependency moves to the completion, where it takes effect at the next visit.
            let is_new = self.actions.link(completion, then, wait.flags);
            if is_new {
                self.actions[then].before[index].flags = OrderFlags::NONE;
            }
            Changed {
                first: false,
                then: is_new,
            }
        } else {
            let first_flags = self.flags_towards(first, then_node);
            let then_flags = self.flags_towards(then, first_node);
            self.apply_effects(then, index, first_flags, then_flags)
        };
        // A cancellation causes no further visits, but it is what a contradiction keeps undoing.
        if cancelled && changed == Changed::default() {
            *self.changes.entry((first, then)).or_insert(0) += 1;
        }
        changed
    }

    /// Makes `first` optional if `then` is required. Returns true if that is a change.
    fn cancel(&mut self, first: ActionId, then: ActionId) -> bool {
        if self.actions[then].optional {
            return false;
        }
        if self.actions[first].task == Task::ReloadAgent
            && let Some(resource) = self.actions[first].resource
        {
            self.actions.reloading.remove(&resource);
        }
        !core::mem::replace(&mut self.actions[first].optional, true)
    }

    /// If `first` begins a task of a group, clone or bundle, and `then` is outside of it, returns
    /// the pseudo action that `then` must really wait for, such as `running` for `start`.
    fn completion_awaited(&self, first: ActionId, then: ActionId) -> Option<ActionId> {
        let (cluster, action) = (self.cluster, &self.actions[first]);
        let whole = action.resource.filter(|id| !cluster[*id].is_primitive())?;
        let waiting = self.actions[then].resource?;
        if action.notify.is_some() || cluster.lineage(waiting).any(|id| id == whole) {
            return None;
        }
        let done = action.task.completion()?;
        // With notifications, the task is only complete once all instances have been told.
        let completion = if cluster[whole].notify && cluster[whole].is_collective() {
            let key = NotifyKey {
                phase: NotifyPhase::PostDone,
                of: done,
            };
            self.actions.notify_phase(whole, &key)
        } else {
            self.actions.newest(whole, &done, None)
        };
        completion.filter(|completion| *completion != first)
    }

    /// Returns the node of an action. For the start of a group, which has none itself, returns the
    /// node to which the group is assigned.
    fn node_of(&self, id: ActionId) -> Option<NodeId> {
        let action = &self.actions[id];
        match action.resource {
            Some(group) if action.task == Task::Start && self.cluster[group].is_group() => {
                self.assignment.single_node(group)
            }
            _ => action.node,
        }
    }
}
