//! Applies one dependency to its two actions. Each of its [`OrderFlags`] has its own effect, such
//! as making the second action required or unrunnable.

use super::{Changed, Flags, Propagator};
use crate::arena::{ActionId, NodeId};
use crate::state::{ActionReason, OrderFlags, ResourceKind, Role, Task, Wait};

/// One effect of a dependency on its two actions.
#[derive(Clone, Copy)]
pub(super) struct Effect {
    pub(super) first: ActionId,
    pub(super) then: ActionId,
    /// The node to consider, if the resource runs on several.
    pub(super) node: Option<NodeId>,
    /// The flags of `first`, as far as they concern `then`.
    pub(super) first_flags: Flags,
    /// The one flag whose effect is applied.
    pub(super) kind: OrderFlags,
}

impl Propagator<'_, '_> {
    /// Applies all effects of the dependency at `index` among those of `then`.
    pub(super) fn apply_effects(
        &mut self,
        then: ActionId,
        index: usize,
        first_flags: Flags,
        then_flags: Flags,
    ) -> Changed {
        let Wait {
            action: first,
            mut flags,
        } = self.actions[then].before[index];
        let mut node = self.actions[then].node;
        if flags.has(OrderFlags::REQUIRES_THEN_ON_NODE) {
            flags |= OrderFlags::REQUIRES_THEN;
            node = self.actions[first].node;
        }
        let mut changed = Changed::default();
        // Each effect sees the result of the effects before it, so their order matters.
        for mut kind in [
            OrderFlags::REQUIRES_THEN,
            OrderFlags::RESTART,
            OrderFlags::REQUIRES_FIRST,
            OrderFlags::PROMOTED_REQUIRES_FIRST,
            OrderFlags::ONE_OR_MORE,
            OrderFlags::PROBE,
            OrderFlags::NEEDS_RUNNABLE_FIRST,
            OrderFlags::MIGRATION_REQUIRES_FIRST,
            OrderFlags::PSEUDO_IF_FIRST_RUNS,
            OrderFlags::OPTIONAL,
            OrderFlags::ASYMMETRICAL,
        ] {
            if !flags.has(kind) {
                continue;
            }
            if kind == OrderFlags::PROBE {
                // A container that is already running can be probed although it can't be started.
                let container = self.actions[first].resource;
                if !first_flags.runnable && container.is_some_and(|id| self.status[id].is_running())
                {
                    self.actions[then].before[index].flags = OrderFlags::NONE;
                    break;
                }
                kind = OrderFlags::NEEDS_RUNNABLE_FIRST;
            }
            changed |= self.apply_effect(Effect {
                first,
                then,
                node,
                first_flags,
                kind,
            });
        }
        let first_happens = self.actions[first].runnable && !first_flags.optional;
        if flags.has(OrderFlags::KEEPS_THEN_IN_GRAPH) && first_happens {
            self.actions[then].always_in_graph = true;
        }
        if flags.has(OrderFlags::KEEPS_FIRST_IN_GRAPH) && !then_flags.optional {
            self.actions[first].always_in_graph = true;
        }
        let mandatory =
            OrderFlags::REQUIRES_THEN | OrderFlags::REQUIRES_FIRST | OrderFlags::RESTART;
        changed.then |= flags.any(mandatory) && self.wait_for_blocked_stop(first, then);
        changed
    }

    /// Applies an effect according to the kind of the resource that it changes.
    pub(super) fn apply_effect(&mut self, effect: Effect) -> Changed {
        let changes_first = effect.kind == OrderFlags::REQUIRES_FIRST;
        let affected = if changes_first {
            effect.first
        } else {
            effect.then
        };
        match self.actions[affected]
            .resource
            .map(|id| self.cluster[id].kind())
        {
            None => self.apply_without_resource(effect),
            Some(ResourceKind::Primitive) => self.apply_to_pair(effect),
            Some(ResourceKind::Group) => self.apply_to_group(effect),
            Some(ResourceKind::Clone | ResourceKind::Bundle) => self.apply_to_collective(effect),
        }
    }

    /// Applies an effect to a fencing, a shutdown, or one of the cluster's own pseudo actions.
    fn apply_without_resource(&mut self, effect: Effect) -> Changed {
        let before = self.own_flags(effect.then);
        let then = &mut self.actions[effect.then];
        match effect.kind {
            OrderFlags::REQUIRES_THEN => then.optional &= effect.first_flags.optional,
            OrderFlags::NEEDS_RUNNABLE_FIRST => then.runnable &= effect.first_flags.runnable,
            OrderFlags::ONE_OR_MORE if effect.first_flags.runnable => {
                let count = self.runnable_predecessors.entry(effect.then).or_insert(0);
                *count += 1;
                then.runnable |= then
                    .predecessors_needed
                    .is_some_and(|needed| *count >= needed);
            }
            _ => {}
        }
        Changed {
            first: false,
            then: self.own_flags(effect.then) != before,
        }
    }

    /// Applies an effect to the two actions themselves.
    pub(super) fn apply_to_pair(&mut self, effect: Effect) -> Changed {
        let Effect {
            first,
            then,
            first_flags,
            ..
        } = effect;
        let (first_before, then_before) = (self.all_flags(first), self.all_flags(then));
        let then_is_required = !self.actions[then].optional;
        match effect.kind {
            // A live migration doesn't interrupt the resource, so nothing has to restart after it.
            OrderFlags::REQUIRES_THEN
                if !first_flags.optional && !self.actions[first].may_migrate =>
            {
                self.require(then, first);
            }
            OrderFlags::REQUIRES_FIRST if then_is_required => {
                if !first_flags.optional {
                    self.require(first, then);
                }
                self.migrate_only_together(first, then);
            }
            OrderFlags::PROMOTED_REQUIRES_FIRST if then_is_required => {
                let resource = self.actions[then].resource;
                if resource.is_some_and(|id| self.status[id].role == Role::Promoted) {
                    self.require(first, then);
                    self.migrate_only_together(first, then);
                }
            }
            OrderFlags::NEEDS_RUNNABLE_FIRST
                if self.actions[then].runnable && !first_flags.runnable =>
            {
                self.forbid(then, "unrunnable", first);
                self.forbid_migration(then, first);
            }
            // The migration is off, so the start that it would have replaced is a real start again.
            OrderFlags::PSEUDO_IF_FIRST_RUNS if !self.actions[first].runnable => {
                self.forbid_migration(then, first);
                self.actions[then].pseudo = false;
            }
            OrderFlags::MIGRATION_REQUIRES_FIRST => self.apply_migration_step(first, then),
            OrderFlags::RESTART => self.apply_restart(first, then),
            OrderFlags::ASYMMETRICAL => self.apply_asymmetrical(first, then),
            _ => {}
        }
        let changed = Changed {
            first: first_before != self.all_flags(first),
            then: then_before != self.all_flags(then),
        };
        // The flags of a group or clone are derived from its parts, when these are visited.
        let is_part = self.actions[then]
            .resource
            .is_some_and(|id| self.cluster[id].parent.is_some());
        if changed.then && is_part {
            self.affected.push(then);
        }
        changed
    }

    fn all_flags(&self, id: ActionId) -> [bool; 4] {
        let action = &self.actions[id];
        [
            action.optional,
            action.runnable,
            action.may_migrate,
            action.pseudo,
        ]
    }

    /// Makes `then` unrunnable if `first` is the stop of a blocked resource, which never happens.
    /// Returns true if that is a change.
    fn wait_for_blocked_stop(&mut self, first: ActionId, then: ActionId) -> bool {
        let stop = &self.actions[first];
        let is_blocked = stop.task == Task::Stop
            && !stop.runnable
            && stop.resource.is_some_and(|id| self.status[id].blocked);
        let then = &mut self.actions[then];
        if !is_blocked || !then.runnable {
            return false;
        }
        then.runnable = false;
        then.reason
            .get_or_insert(ActionReason::Because("unrunnable", first));
        true
    }

    /// Applies a one-way ordering: if `first` can't run, `then` is blocked.
    fn apply_asymmetrical(&mut self, first: ActionId, then: ActionId) {
        let action = &self.actions[then];
        if self.actions[first].runnable {
            return;
        }
        let Some(resource) = action.resource else {
            return;
        };
        // Blocking what has already happened would stop a resource that may keep running.
        let role = self.status.role(self.cluster, resource);
        let has_happened = match (&action.task, action.node) {
            (Task::Stop, _) => role == Role::Stopped,
            (Task::Start, Some(node)) => {
                role >= Role::Started && self.status[resource].running_on == [node]
            }
            _ => false,
        };
        if !(action.optional && has_happened) {
            self.require(then, first);
            self.forbid(then, "unrunnable", first);
        }
    }

    /// Ties a step of a live migration to the next: `first` can only run if `then` can be part of
    /// the migration.
    fn apply_migration_step(&mut self, first: ActionId, then: ActionId) {
        if !self.actions[then].runnable {
            self.forbid(first, "unrunnable", then);
        } else if !self.actions[then].may_migrate {
            self.forbid(first, self.cluster.release.cannot_migrate(), then);
        }
        if !self.actions[then].optional {
            self.require(first, then);
        }
    }

    /// Applies a restart: the stop and start of one resource, or the stops of two members of a
    /// group.
    fn apply_restart(&mut self, first: ActionId, then: ActionId) {
        let (stop, later) = (&self.actions[first], &self.actions[then]);
        // A running resource that may no longer start must stop, if it can.
        let is_managed = later.resource.is_some_and(|id| self.status[id].managed);
        let may_not_start = !later.runnable && is_managed && stop.resource == later.resource;
        if later.optional && !may_not_start {
            return;
        }
        if stop.runnable || !later.optional {
            self.require(first, then);
        }
        self.migrate_only_together(first, then);
        if !self.actions[first].optional && !self.actions[first].runnable {
            self.forbid(then, "unrunnable", first);
        }
    }

    /// Rules out a live migration for `first` unless `then` is part of one too.
    fn migrate_only_together(&mut self, first: ActionId, then: ActionId) {
        if !self.actions[then].may_migrate {
            self.forbid_migration(first, then);
        }
    }

    fn require(&mut self, id: ActionId, cause: ActionId) {
        if core::mem::take(&mut self.actions[id].optional) {
            self.record_cause(id, "required", cause);
        }
    }

    /// Makes an action unrunnable. `state` is the word for `cause` in the reason.
    fn forbid(&mut self, id: ActionId, state: &'static str, cause: ActionId) {
        if core::mem::take(&mut self.actions[id].runnable) {
            self.record_cause(id, state, cause);
        }
    }

    fn forbid_migration(&mut self, id: ActionId, cause: ActionId) {
        if core::mem::take(&mut self.actions[id].may_migrate) {
            self.record_cause(id, "unmigrateable", cause);
        }
    }

    /// Records that the action `cause` has changed the action `id`, unless `id` already has a
    /// reason.
    fn record_cause(&mut self, id: ActionId, state: &'static str, cause: ActionId) {
        let (action, other) = (&self.actions[id], &self.actions[cause]);
        if action.reason.is_some() {
            return;
        }
        // "Because it must start" explains no stop, so the other action's own reason is passed on.
        self.actions[id].reason = if action.resource.is_some() && action.resource == other.resource
        {
            other.reason.clone()
        } else {
            Some(ActionReason::Because(state, cause))
        };
    }
}
