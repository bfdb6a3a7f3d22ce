//! Applies one ordering to its two actions. Each of its [`OrderFlags`] has its own effect, such as
//! making the second action required or unrunnable.

use alloc::vec::Vec;

use super::{Changed, Flags};
use crate::arena::{ActionId, NodeId};
use crate::state::{Kind, OrderFlags, Reason, Role, WorkingSet};

/// One effect of an ordering on its two actions.
#[derive(Clone, Copy)]
pub(super) struct Effect {
    /// The action that comes first.
    pub(super) first: ActionId,
    /// The action that waits.
    pub(super) then: ActionId,
    /// The node to consider, if the resource runs on several.
    pub(super) node: Option<NodeId>,
    /// Flags of `first` for this ordering.
    pub(super) flags: Flags,
    /// The flag whose effect is applied.
    pub(super) kind: OrderFlags,
}

impl WorkingSet<'_> {
    /// Applies all effects of the ordering at `index` among those that end in `then`.
    pub(super) fn take_effect(
        &mut self,
        (first, first_flags): (ActionId, Flags),
        (then, then_flags): (ActionId, Flags),
        index: usize,
        next: &mut Vec<ActionId>,
    ) -> Changed {
        let mut changed = Changed::default();
        let mut order_flags = self.actions[then].before[index].flags;
        let mut node = self.actions[then].node;
        if order_flags.has(OrderFlags::REQUIRES_THEN_ON_NODE) {
            order_flags =
                (order_flags & !OrderFlags::REQUIRES_THEN_ON_NODE) | OrderFlags::REQUIRES_THEN;
            node = self.actions[first].node;
        }
        let effect = |kind| Effect {
            first,
            then,
            node,
            flags: first_flags,
            kind,
        };
        let of_rsc = self.actions[then].rsc.is_some();
        let first_of_rsc = self.actions[first].rsc.is_some();
        if order_flags.has(OrderFlags::REQUIRES_THEN) {
            if of_rsc {
                changed.merge(self.update_then(effect(OrderFlags::REQUIRES_THEN), next));
            } else if !first_flags.optional && self.actions[then].optional {
                self.actions[then].optional = false;
                changed.then = true;
            }
        }
        if order_flags.has(OrderFlags::RESTART) && of_rsc {
            changed.merge(self.update_then(effect(OrderFlags::RESTART), next));
        }
        if order_flags.has(OrderFlags::REQUIRES_FIRST) {
            if first_of_rsc {
                changed.merge(self.update_then(effect(OrderFlags::REQUIRES_FIRST), next));
            } else if !first_flags.optional && self.actions[first].runnable {
                self.actions[first].runnable = false;
                changed.first = true;
            }
        }
        if order_flags.has(OrderFlags::PROMOTED_REQUIRES_FIRST) && of_rsc {
            changed.merge(self.update_then(effect(OrderFlags::PROMOTED_REQUIRES_FIRST), next));
        }
        if order_flags.has(OrderFlags::ONE_OR_MORE) {
            changed.merge(self.count_runnable(effect(OrderFlags::ONE_OR_MORE), next));
        }
        changed.merge(self.runnable_effects(effect(order_flags), index, next));
        self.keep_in_graph(first, then, first_flags, then_flags, order_flags);
        changed.then |= self.blocked_stop(first, then, order_flags);
        changed
    }

    /// Counts runnable first actions, if one of several is enough.
    fn count_runnable(&mut self, effect: Effect, next: &mut Vec<ActionId>) -> Changed {
        let mut changed = Changed::default();
        if self.actions[effect.then].rsc.is_some() {
            return self.update_then(effect, next);
        }
        if effect.flags.runnable {
            let then = &mut self.actions[effect.then];
            then.runnable_predecessors += 1;
            if then.runnable_predecessors >= then.required_predecessors && !then.runnable {
                then.runnable = true;
                changed.then = true;
            }
        }
        changed
    }

    /// Applies the effects of an ordering on whether actions are runnable.
    fn runnable_effects(&mut self, all: Effect, index: usize, next: &mut Vec<ActionId>) -> Changed {
        let mut changed = Changed::default();
        let (first, then, order_flags) = (all.first, all.then, all.kind);
        let effect = |kind| Effect { kind, ..all };
        let of_rsc = self.actions[then].rsc.is_some();
        if order_flags.has(OrderFlags::PROBE) && of_rsc {
            let active = self.actions[first]
                .rsc
                .is_some_and(|rsc| !self.rscs[rsc].running_on.is_empty());
            if !all.flags.runnable && active {
                self.actions[then].before[index].flags = OrderFlags::NONE;
                return changed;
            }
            changed.merge(self.update_then(effect(OrderFlags::NEEDS_RUNNABLE_FIRST), next));
        }
        if order_flags.has(OrderFlags::NEEDS_RUNNABLE_FIRST) {
            if of_rsc {
                changed.merge(self.update_then(effect(OrderFlags::NEEDS_RUNNABLE_FIRST), next));
            } else if !all.flags.runnable && self.actions[then].runnable {
                self.actions[then].runnable = false;
                changed.then = true;
            }
        }
        for kind in [
            OrderFlags::MIGRATION_REQUIRES_FIRST,
            OrderFlags::PSEUDO_IF_FIRST_RUNS,
            OrderFlags::OPTIONAL,
            OrderFlags::ASYMMETRICAL,
        ] {
            if order_flags.has(kind) && of_rsc {
                changed.merge(self.update_then(effect(kind), next));
            }
        }
        changed
    }

    /// Keeps an optional action in the graph if the other action is required and the ordering has a
    /// `KEEPS_*` flag.
    fn keep_in_graph(
        &mut self,
        first: ActionId,
        then: ActionId,
        first_flags: Flags,
        then_flags: Flags,
        order_flags: OrderFlags,
    ) {
        if self.actions[first].runnable
            && order_flags.has(OrderFlags::KEEPS_THEN_IN_GRAPH)
            && !first_flags.optional
        {
            self.actions[then].always_in_graph = true;
        }
        if order_flags.has(OrderFlags::KEEPS_FIRST_IN_GRAPH) && !then_flags.optional {
            self.actions[first].always_in_graph = true;
        }
    }

    /// Makes an action unrunnable if it depends on a stop that is blocked.
    fn blocked_stop(&mut self, first: ActionId, then: ActionId, order_flags: OrderFlags) -> bool {
        let stop = &self.actions[first];
        let Some(rsc) = stop.rsc else {
            return false;
        };
        let resource = &self.rscs[rsc];
        let relevant = order_flags
            .any(OrderFlags::REQUIRES_THEN | OrderFlags::REQUIRES_FIRST | OrderFlags::RESTART);
        if relevant
            && !resource.managed
            && resource.blocked
            && !stop.runnable
            && stop.is("stop")
            && self.actions[then].runnable
        {
            self.actions[then].runnable = false;
            if self.actions[then].reason.is_none() {
                self.actions[then].reason = Some(Reason::Because("unrunnable", first));
            }
            return true;
        }
        false
    }

    /// Applies an effect according to the kind of the affected resource.
    pub(super) fn update_then(&mut self, effect: Effect, next: &mut Vec<ActionId>) -> Changed {
        let acting = if effect.kind == OrderFlags::REQUIRES_FIRST {
            effect.first
        } else {
            effect.then
        };
        let rsc = self.actions[acting].rsc.expect("of a resource");
        match self.rscs[rsc].kind {
            Kind::Primitive => self.update_pair(effect, next),
            Kind::Group => self.update_group(effect, next),
            Kind::Clone | Kind::Bundle => self.update_collective(effect, next),
        }
    }

    /// Applies an effect to the two actions themselves.
    pub(super) fn update_pair(&mut self, effect: Effect, next: &mut Vec<ActionId>) -> Changed {
        let Effect {
            first,
            then,
            flags,
            kind,
            ..
        } = effect;
        let before = (self.state_of(first), self.state_of(then));
        match kind {
            OrderFlags::ASYMMETRICAL => self.apply_asymmetric(first, then),
            OrderFlags::REQUIRES_FIRST if !self.actions[then].optional => {
                if !flags.optional {
                    self.require(first, then);
                }
                if !self.actions[then].may_migrate {
                    self.clear_migrate(first, then);
                }
            }
            OrderFlags::PROMOTED_REQUIRES_FIRST => {
                let promoted = self.actions[then]
                    .rsc
                    .is_some_and(|rsc| self.rscs[rsc].role == Role::Promoted);
                if promoted && !self.actions[then].optional {
                    self.require(first, then);
                    if !self.actions[then].may_migrate {
                        self.clear_migrate(first, then);
                    }
                }
            }
            OrderFlags::MIGRATION_REQUIRES_FIRST => self.migrate_with(first, then),
            OrderFlags::PSEUDO_IF_FIRST_RUNS if !self.actions[first].runnable => {
                self.clear_migrate(then, first);
                self.actions[then].pseudo = false;
            }
            OrderFlags::NEEDS_RUNNABLE_FIRST if self.actions[then].runnable && !flags.runnable => {
                self.forbid(then, first);
                self.clear_migrate(then, first);
            }
            OrderFlags::REQUIRES_THEN
                if self.actions[then].optional
                    && !flags.optional
                    && !self.actions[first].may_migrate =>
            {
                self.require(then, first);
            }
            OrderFlags::RESTART => self.restart(first, then),
            _ => {}
        }
        let changed = Changed {
            first: before.0 != self.state_of(first),
            then: before.1 != self.state_of(then),
        };
        if changed.then
            && self.actions[then]
                .rsc
                .is_some_and(|rsc| self.rscs[rsc].parent.is_some())
        {
            next.push(then);
        }
        changed
    }

    fn state_of(&self, id: ActionId) -> [bool; 4] {
        let action = &self.actions[id];
        [
            action.optional,
            action.runnable,
            action.may_migrate,
            action.pseudo,
        ]
    }

    /// Records that the action `cause` has changed the action `id`, unless `id` already has a
    /// reason.
    fn record_cause(&mut self, id: ActionId, change: &'static str, cause: ActionId) {
        let same =
            self.actions[id].rsc.is_some() && self.actions[id].rsc == self.actions[cause].rsc;
        let own = self.actions[cause].reason.clone();
        let slot = &mut self.actions[id].reason;
        if slot.is_none() {
            *slot = if same {
                own
            } else {
                Some(Reason::Because(change, cause))
            };
        }
    }

    /// Makes the action `id` required because of `cause`.
    fn require(&mut self, id: ActionId, cause: ActionId) {
        if self.actions[id].optional {
            self.actions[id].optional = false;
            self.record_cause(id, "required", cause);
        }
    }

    /// Makes the action `id` unrunnable because of `cause`.
    fn forbid(&mut self, id: ActionId, cause: ActionId) {
        self.forbid_because(id, "unrunnable", cause);
    }

    fn forbid_because(&mut self, id: ActionId, why: &'static str, cause: ActionId) {
        if self.actions[id].runnable {
            self.actions[id].runnable = false;
            self.record_cause(id, why, cause);
        }
    }

    /// Rules out that the action `id` is part of a live migration, because of `cause`.
    fn clear_migrate(&mut self, id: ActionId, cause: ActionId) {
        if self.actions[id].may_migrate {
            self.actions[id].may_migrate = false;
            self.record_cause(id, "unmigrateable", cause);
        }
    }

    /// Applies a one-way ordering: if `first` can't run, `then` is blocked, unless its resource is
    /// already in the state that `then` leads to.
    fn apply_asymmetric(&mut self, first: ActionId, then: ActionId) {
        let Some(rsc) = self.actions[then].rsc else {
            return;
        };
        if self.actions[first].runnable {
            return;
        }
        let later = &self.actions[then];
        if later.optional {
            let role = self.role(rsc, true);
            if role == Role::Stopped && later.is("stop") {
                return;
            }
            if role >= Role::Started && later.is("start") && later.node.is_some() {
                let running = &self.rscs[rsc].running_on;
                if running.len() == 1 && running.first().copied() == later.node {
                    return;
                }
            }
        }
        self.require(then, first);
        self.forbid(then, first);
    }

    /// Ties a step of a live migration to the next: `first` can only run if `then` can be part of
    /// the migration.
    fn migrate_with(&mut self, first: ActionId, then: ActionId) {
        let later = &self.actions[then];
        let (runnable, required) = (later.runnable, !later.optional);
        if !runnable {
            self.forbid(first, then);
        } else if !later.may_migrate {
            self.forbid_because(first, self.rules.cannot_migrate(), then);
        }
        if required {
            self.require(first, then);
        }
    }

    /// Applies a restart: the stop and start of one resource, or of two that depend on each other.
    fn restart(&mut self, first: ActionId, then: ActionId) {
        let (earlier, later) = (&self.actions[first], &self.actions[then]);
        let same = earlier.rsc == later.rsc;
        let managed = later.rsc.is_some_and(|rsc| self.rscs[rsc].managed);
        let required = !later.optional;
        let cannot_start = !later.runnable && managed && same;
        if !required && !cannot_start {
            return;
        }
        if earlier.runnable {
            self.require(first, then);
        }
        if !self.actions[then].optional {
            self.require(first, then);
        }
        if !self.actions[then].may_migrate {
            self.clear_migrate(first, then);
        }
        let earlier = &self.actions[first];
        if !earlier.optional && !earlier.runnable {
            self.forbid(then, first);
        }
    }
}
