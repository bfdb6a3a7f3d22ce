//! Works out which actions are required and which can run, by propagating both properties along the
//! orderings until nothing changes.
//!
//! For example, if a database must restart, a mandatory ordering makes the restart of its web
//! server required too. If the database can't start, the web server's start becomes unrunnable. The
//! traversal is depth first, with an explicit stack so that long chains can't overflow the call
//! stack.

mod block;
mod collective;
mod effect;

use alloc::vec::Vec;

use block::Block;

use crate::arena::{ActionId, NodeId};
use crate::state::{Kind, OrderFlags, WorkingSet};

/// The two properties of an action that are propagated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Flags {
    /// True if nothing requires the action so far. An optional action isn't executed.
    pub(crate) optional: bool,
    /// True if nothing prevents the action from running.
    pub(crate) runnable: bool,
}

/// Which of an ordering's two actions have changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Changed {
    /// True if the earlier action has changed.
    pub(crate) first: bool,
    /// True if the later action has changed.
    pub(crate) then: bool,
}

impl Changed {
    pub(crate) fn merge(&mut self, other: Self) {
        self.first |= other.first;
        self.then |= other.then;
    }
}

/// The limit on the steps of one propagation. It is only reached if orderings contradict each
/// other, so that the flags never settle.
const ROUNDS_MAX: usize = 2_000_000;

/// An action whose orderings are being processed.
struct Visit {
    /// The action whose incoming orderings are applied.
    then: ActionId,
    /// The number of orderings still to apply. They are applied from the newest to the oldest;
    /// those added during the visit are left out.
    left: usize,
    /// True if an ordering has changed the action during this visit.
    changed: bool,
    /// The action's flags before the visit.
    flags_before: Flags,
}

/// An item on the stack of pending work.
enum Step {
    /// Start to visit this action.
    Begin(ActionId),
    /// Continue a visit with its next ordering.
    Follow(Visit),
    /// Block a dependent resource and its children.
    Block(Block),
    /// Make one action of a blocked resource unrunnable.
    BlockAction(Block, ActionId),
}

impl WorkingSet<'_> {
    /// Applies all orderings that end in an action, and then everything affected by the changes,
    /// depth first.
    pub(crate) fn update(&mut self, start: ActionId) {
        self.drain_stack(alloc::vec![Step::Begin(start)]);
    }

    /// Blocks mandatory dependents of a resource that cannot be started or promoted.
    pub(crate) fn block_dependents_of(&mut self, id: ActionId) {
        let blocks = self.dependents_to_block(id);
        self.drain_stack(blocks.into_iter().rev().map(Step::Block).collect());
    }

    /// Processes the stack until it is empty.
    fn drain_stack(&mut self, mut steps: Vec<Step>) {
        let mut next = Vec::new();
        for _ in 0..ROUNDS_MAX {
            let Some(step) = steps.pop() else {
                return;
            };
            let mut visit = match step {
                Step::Begin(then) => self.begin(then),
                Step::Follow(visit) => visit,
                Step::Block(block) => {
                    self.block(&block, &mut steps);
                    continue;
                }
                Step::BlockAction(block, action) => {
                    self.block_action(&block, action, &mut steps);
                    continue;
                }
            };
            if visit.left > 0 {
                visit.left -= 1;
                self.follow_next(&mut visit, &mut next);
                steps.push(Step::Follow(visit));
                steps.extend(next.drain(..).rev().map(Step::Begin));
            } else {
                self.end(&visit, &mut steps);
            }
        }
    }

    fn begin(&mut self, then: ActionId) -> Visit {
        let flags_before = self.own_flags(then);
        let action = &mut self.actions[then];
        if action.needs_only_some {
            // This action only needs some of its predecessors, so count the runnable ones anew.
            action.runnable_predecessors = 0;
            action.required_predecessors = action.required_predecessors.max(1);
            action.runnable = false;
        }
        Visit {
            then,
            left: action.before.len(),
            changed: false,
            flags_before,
        }
    }

    fn follow_next(&mut self, visit: &mut Visit, next: &mut Vec<ActionId>) {
        let first = self.actions[visit.then].before[visit.left].action;
        let changed = self.propagate_ordering(visit.then, visit.left, next);
        visit.changed |= changed.then;
        if changed.first {
            next.extend(self.actions[first].after.iter().rev().copied());
            next.push(first);
        }
    }

    /// Completes a visit. If the action has changed, everything that waits for it is visited again.
    fn end(&mut self, visit: &Visit, steps: &mut Vec<Step>) {
        let flags_now = self.own_flags(visit.then);
        // `begin` has reset such an action, so a change during the visit may only have restored it.
        let has_changed = if self.actions[visit.then].needs_only_some {
            flags_now != visit.flags_before
        } else {
            visit.changed
        };
        if !has_changed {
            return;
        }
        let mut next = Vec::new();
        self.revisit(visit.then, &mut next);
        steps.extend(next.into_iter().rev().map(Step::Begin));
        if visit.flags_before.runnable && !flags_now.runnable {
            let blocks = self.dependents_to_block(visit.then);
            steps.extend(blocks.into_iter().rev().map(Step::Block));
        }
    }

    /// Schedules another update of an action and everything that waits for it.
    fn revisit(&self, action: ActionId, next: &mut Vec<ActionId>) {
        next.push(action);
        next.extend(self.actions[action].after.iter().rev().copied());
    }

    /// Returns the node of an action. For the start of a group, which has none itself, returns the
    /// node to which the group is assigned.
    fn place_of(&self, id: ActionId) -> Option<NodeId> {
        let action = &self.actions[id];
        match action.rsc {
            Some(rsc) if self.rscs[rsc].kind == Kind::Group && action.is("start") => {
                self.location(rsc, false)
            }
            _ => action.node,
        }
    }

    /// Applies the ordering at `index` among those that end in `then`. Actions that need another
    /// visit are added to `next`.
    fn propagate_ordering(
        &mut self,
        then: ActionId,
        index: usize,
        next: &mut Vec<ActionId>,
    ) -> Changed {
        let wait = self.actions[then].before[index];
        if wait.flags == OrderFlags::NONE {
            return Changed::default();
        }
        let (first_node, then_node) = (self.place_of(wait.action), self.place_of(then));
        if wait.flags.has(OrderFlags::SAME_NODE)
            && first_node.is_some()
            && then_node.is_some()
            && first_node != then_node
        {
            self.actions[then].before[index].flags = OrderFlags::NONE;
            return Changed::default();
        }
        let (first_rsc, then_rsc) = (self.actions[wait.action].rsc, self.actions[then].rsc);
        if first_rsc.is_some()
            && wait.flags.has(OrderFlags::THEN_CANCELS_FIRST)
            && !self.actions[then].optional
        {
            self.actions[wait.action].optional = true;
            if let Some(rsc) = first_rsc.filter(|_| self.actions[wait.action].is("reload-agent")) {
                self.rscs[rsc].reload = false;
            }
        }
        let mut first = wait.action;
        if let (Some(first_rsc), Some(then_rsc)) = (first_rsc, then_rsc)
            && first_rsc != then_rsc
            && !self.is_inside(then_rsc, first_rsc)
        {
            first = self.expand_first(first);
        }
        // The first action belongs to a group or clone, so wait for its completion instead, and
        // disable the original ordering.
        if first != wait.action {
            let is_new = self.order_actions(first, then, wait.flags);
            if is_new {
                self.actions[then].before[index].flags = OrderFlags::NONE;
            }
            return Changed {
                first: false,
                then: is_new,
            };
        }
        let first_flags = self.flags_for_order(first, then_node);
        let then_flags = self.flags_for_order(then, first_node);
        self.take_effect((first, first_flags), (then, then_flags), index, next)
    }
}
