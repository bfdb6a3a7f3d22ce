//! Records orderings, and turns them into dependencies between actions.
//!
//! An ordering may name a task of a resource ("start of A before start of B") before any action
//! exists. Once all actions have been created, `apply_orderings` resolves each ordering to pairs of
//! actions, and starts the propagation of their effects.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use crate::arena::{ActionId, RscId};
use crate::state::{Endpoint, NotifyKey, OrderFlags, Ordering, Role, Task, Wait, WorkingSet, task};

impl WorkingSet<'_> {
    /// Records an ordering, and its equivalents for live migrations.
    pub(crate) fn record_order(&mut self, first: Endpoint, then: Endpoint, flags: OrderFlags) {
        let order = Ordering { first, then, flags };
        let equivalents = self.for_migration(&order);
        self.orderings.push(order);
        self.orderings.extend(equivalents);
    }

    /// Returns the additional orderings that keep `order` in force if one of its resources migrates
    /// live, using `migrate_to` and `migrate_from` instead of a stop and a start.
    fn for_migration(&self, order: &Ordering) -> Vec<Ordering> {
        let (
            Endpoint::Task {
                rsc: first, task, ..
            },
            Endpoint::Task {
                rsc: then,
                task: then_task,
                ..
            },
        ) = (&order.first, &order.then)
        else {
            return Vec::new();
        };
        let (first, then) = (*first, *then);
        let related = first == then || self.is_inside(first, then) || self.is_inside(then, first);
        if related || !self.rscs[then].allow_migrate {
            return Vec::new();
        }
        let both = self.rscs[first].allow_migrate;
        let known = |one: &'static str, two: &'static str, flags| Ordering {
            first: Endpoint::task(first, one.into()),
            then: Endpoint::task(then, two.into()),
            flags,
        };
        let unless_both = if both {
            OrderFlags::OPTIONAL | OrderFlags::UNLESS_FIRST_MIGRATES
        } else {
            OrderFlags::OPTIONAL
        };
        let (task, flags) = match (&**task, &**then_task) {
            ("start", "start") => ("start", unless_both),
            ("stop", "stop") => ("stop", unless_both),
            ("promote", "start") => ("promote", OrderFlags::OPTIONAL),
            ("demote", "stop") => ("demote", OrderFlags::OPTIONAL),
            _ => return Vec::new(),
        };
        let mut all = Vec::new();
        if both && task == "start" {
            all.push(known("migrate_from", "migrate_to", OrderFlags::OPTIONAL));
        }
        all.push(known(task, "migrate_to", flags));
        // A migration in progress has no `migrate_to` left.
        if matches!(task, "stop" | "demote") && self.rscs[then].migrating.is_some() {
            all.push(known(task, "migrate_from", flags));
        }
        all
    }

    pub(crate) fn order_tasks(
        &mut self,
        first: RscId,
        first_task: Task,
        then: RscId,
        then_task: Task,
        flags: OrderFlags,
    ) {
        self.record_order(
            Endpoint::task(first, first_task),
            Endpoint::task(then, then_task),
            flags,
        );
    }

    /// Orders two tasks whose names are fixed in the code, such as `start` and `stop`, and don't
    /// come from the configuration.
    pub(crate) fn order_known(
        &mut self,
        first: (RscId, &'static str),
        then: (RscId, &'static str),
        flags: OrderFlags,
    ) {
        self.order_tasks(
            first.0,
            Cow::Borrowed(first.1),
            then.0,
            Cow::Borrowed(then.1),
            flags,
        );
    }

    /// Orders two actions. Returns true if the ordering is new.
    pub(crate) fn order_actions(
        &mut self,
        first: ActionId,
        then: ActionId,
        flags: OrderFlags,
    ) -> bool {
        if flags == OrderFlags::NONE || first == then {
            return false;
        }
        let before = &self.actions[then].before;
        let known = before
            .iter()
            .any(|wait| wait.action == first && wait.flags.any(flags));
        if known {
            return false;
        }
        self.actions[first].after.push(then);
        self.actions[then].before.push(Wait {
            action: first,
            flags,
        });
        true
    }

    /// Turns orderings into dependencies between actions, then applies their effects.
    pub(crate) fn apply_orderings(&mut self) {
        let mut i = 0;
        while i < self.orderings.len() {
            let order = self.orderings[i].clone();
            self.apply_ordering(&order);
            i += 1;
        }
        for id in self.actions.ids().rev().collect::<Vec<_>>() {
            self.block_dependents_of(id);
        }
        self.order_instances_after_probes();
        self.order_dependents_after_probes();
        for id in self.actions.ids().rev().collect::<Vec<_>>() {
            self.update(id);
        }
    }

    fn apply_ordering(&mut self, order: &Ordering) {
        let firsts = match &order.first {
            Endpoint::Action(a) => alloc::vec![*a],
            Endpoint::Task {
                rsc,
                task,
                interval_ms,
            } => self.first_actions(*rsc, task, *interval_ms, order),
        };
        for first in firsts {
            match &order.then {
                Endpoint::Action(then) => self.order_with_dangle(first, *then, order.flags, false),
                Endpoint::Task {
                    rsc,
                    task,
                    interval_ms,
                } => {
                    let dangling = self.actions[first].rsc == Some(*rsc)
                        && self.actions[first].cleans_up_migration;
                    for then in self.actions_of(*rsc, task, *interval_ms) {
                        self.order_with_dangle(first, then, order.flags, dangling);
                    }
                }
            }
        }
    }

    fn order_with_dangle(
        &mut self,
        first: ActionId,
        then: ActionId,
        flags: OrderFlags,
        is_cleanup: bool,
    ) {
        let flags = if is_cleanup {
            flags & !OrderFlags::REQUIRES_THEN
        } else {
            flags
        };
        self.order_actions(first, then, flags);
    }

    /// Returns the actions for the first side of an ordering. If there is none, an optional action
    /// is created so that the ordering can still block the second side, unless the resource is
    /// already in the state that the task leads to.
    fn first_actions(
        &mut self,
        rsc: RscId,
        task: &Task,
        interval: u32,
        order: &Ordering,
    ) -> Vec<ActionId> {
        let found = self.actions_of(rsc, task, interval);
        if !found.is_empty() {
            return found;
        }
        let same = match &order.then {
            Endpoint::Task { rsc: then, .. } => *then == rsc,
            Endpoint::Action(a) => self.actions[*a].rsc == Some(rsc),
        };
        let then_exists = match &order.then {
            Endpoint::Task {
                rsc,
                task,
                interval_ms,
            } => !self.actions_of(*rsc, task, *interval_ms).is_empty(),
            Endpoint::Action(_) => true,
        };
        if same || !then_exists {
            return found;
        }
        let role = self.role(rsc, true);
        let moot =
            role == Role::Stopped && task == "stop" || role == Role::Unpromoted && task == "demote";
        if moot {
            return found;
        }
        alloc::vec![self.rsc_action(rsc, task, interval, None, true)]
    }

    /// For an action of a group or clone, returns the pseudo action that marks its completion, such
    /// as `running` for `start`. Other resources must wait for that. Any other action is returned
    /// unchanged.
    pub(crate) fn expand_first(&self, id: ActionId) -> ActionId {
        let a = &self.actions[id];
        let Some(rsc) = a.rsc.filter(|r| !self.rscs[*r].is_primitive()) else {
            return id;
        };
        if a.notify.is_some() {
            return id;
        }
        let Some(done) =
            task::completion_task(&a.task).filter(|_| a.interval_ms == 0 && !a.is("notify"))
        else {
            return id;
        };
        let found = if self.rscs[rsc].notify && self.rscs[rsc].is_collective() {
            let key = NotifyKey {
                kind: "confirmed-post",
                of: Cow::Borrowed(done),
            };
            self.rscs[rsc]
                .actions
                .iter()
                .rev()
                .copied()
                .find(|x| self.actions[*x].notify.as_ref() == Some(&key))
        } else {
            self.first_action(rsc, done, None)
        };
        found.unwrap_or(id)
    }
}
