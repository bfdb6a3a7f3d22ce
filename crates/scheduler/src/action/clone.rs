//! Creates the actions and implicit orderings of clones. Besides the actions of its instances, a
//! clone has pseudo actions such as `start` and `running`, which mark when the first instance may
//! begin and when all have finished.

use alloc::vec::Vec;

use crate::arena::RscId;
use crate::state::{OrderFlags, WorkingSet, natural_order};

/// A summary of what the instances of a clone are about to do.
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent of each other"
)]
#[derive(Clone, Copy, Default)]
struct PendingActions {
    /// True if an instance will start.
    starting: bool,
    /// True if an instance will stop.
    stopping: bool,
    /// True if an instance is running now.
    active: bool,
    /// True if an instance will be promoted.
    promoting: bool,
    /// True if an instance will be demoted.
    demoting: bool,
}

impl WorkingSet<'_> {
    pub(super) fn create_clone_actions(&mut self, rsc: RscId) {
        for child in self.children(rsc) {
            self.create_actions(child);
        }
        self.create_collective_actions(rsc, &self.children(rsc));
        if self.rscs[rsc].promotable {
            self.create_promotable_actions(rsc);
        }
    }

    /// Creates the pseudo actions for starting and stopping a clone or bundle as a whole, and the
    /// notifications around them.
    pub(super) fn create_collective_actions(&mut self, rsc: RscId, instances: &[RscId]) {
        let mut pending = PendingActions::default();
        for &i in instances {
            self.collect_pending(i, &mut pending);
        }
        let start = self.collective_action(rsc, "start", !pending.starting, true);
        let started = self.collective_action(rsc, "running", !pending.starting, false);
        if pending.active || pending.starting {
            self.actions[started].runnable = true;
        }
        let start_notify = self.notify_boundaries(rsc, "start", Some(start), Some(started));
        let stop = self.collective_action(rsc, "stop", !pending.stopping, true);
        let stopped = self.collective_action(rsc, "stopped", !pending.stopping, true);
        // An instance that moves or restarts is away for a while, so the resources ordered after
        // the clone restart instead of migrating.
        self.actions[stop].may_migrate = !instances.iter().any(|instance| {
            let mut own = PendingActions::default();
            self.collect_pending(*instance, &mut own);
            own.stopping && own.starting
        });
        let stop_notify = self.notify_boundaries(rsc, "stop", Some(stop), Some(stopped));
        if let (Some(up), Some(down)) = (start_notify, stop_notify) {
            self.order_maybe(down.post_done, up.pre, OrderFlags::OPTIONAL);
        }
        if let Some(data) = &mut self.rscs[rsc].clone {
            data.start_notify = start_notify;
            data.stop_notify = stop_notify;
        }
    }

    fn collect_pending(&self, rsc: RscId, pending: &mut PendingActions) {
        let r = &self.rscs[rsc];
        for c in &r.children {
            self.collect_pending(*c, pending);
        }
        if !r.children.is_empty() {
            return;
        }
        for a in &r.actions {
            let a = &self.actions[*a];
            if a.optional {
                continue;
            }
            let able = a.pseudo || a.runnable;
            match &*a.task {
                "stop" if able => pending.stopping = true,
                "start" if a.runnable => pending.starting = true,
                "promote" => pending.promoting = true,
                "demote" => pending.demoting = true,
                _ => {}
            }
        }
        pending.active |= !r.running_on.is_empty();
    }

    fn create_promotable_actions(&mut self, rsc: RscId) {
        let mut pending = PendingActions::default();
        self.collect_pending(rsc, &mut pending);
        let promote = self.collective_action(rsc, "promote", !pending.promoting, true);
        let promoted = self.collective_action(rsc, "promoted", !pending.promoting, true);
        let up = self.notify_boundaries(rsc, "promote", Some(promote), Some(promoted));
        let demote = self.collective_action(rsc, "demote", !pending.demoting, true);
        let demoted = self.collective_action(rsc, "demoted", !pending.demoting, true);
        let down = self.notify_boundaries(rsc, "demote", Some(demote), Some(demoted));
        let data = self.rscs[rsc].clone.as_mut().expect("a clone");
        data.promote_notify = up;
        data.demote_notify = down;
        let (start, stop) = (data.start_notify, data.stop_notify);
        if let (Some(up), Some(down), Some(start), Some(stop)) = (up, down, start, stop) {
            self.order_maybe(stop.post_done, up.pre, OrderFlags::OPTIONAL);
            self.order_maybe(start.post_done, up.pre, OrderFlags::OPTIONAL);
            self.order_maybe(down.post_done, up.pre, OrderFlags::OPTIONAL);
            self.order_maybe(down.post_done, start.pre, OrderFlags::OPTIONAL);
            self.order_maybe(down.post_done, stop.pre, OrderFlags::OPTIONAL);
        }
    }

    /// Adds the orderings between a clone's pseudo actions and its instances, and among the
    /// instances of an ordered clone.
    pub(super) fn clone_constraints(&mut self, rsc: RscId) {
        self.order_known((rsc, "stopped"), (rsc, "start"), OrderFlags::OPTIONAL);
        self.order_known(
            (rsc, "start"),
            (rsc, "running"),
            OrderFlags::NEEDS_RUNNABLE_FIRST,
        );
        self.order_known(
            (rsc, "stop"),
            (rsc, "stopped"),
            OrderFlags::NEEDS_RUNNABLE_FIRST,
        );
        if self.rscs[rsc].promotable {
            self.order_known((rsc, "demoted"), (rsc, "stop"), OrderFlags::OPTIONAL);
            self.order_known(
                (rsc, "running"),
                (rsc, "promote"),
                OrderFlags::NEEDS_RUNNABLE_FIRST,
            );
        }
        let ordered = self.rscs[rsc].clone.as_ref().is_some_and(|c| c.ordered);
        if ordered {
            let mut children = core::mem::take(&mut self.rscs[rsc].children);
            children.sort_by(|a, b| natural_order(&self.rscs[*a].id, &self.rscs[*b].id));
            self.rscs[rsc].children = children;
        }
        let mut before: Vec<RscId> = Vec::new();
        for child in self.children(rsc) {
            self.internal_constraints(child);
            let flags = OrderFlags::NEEDS_RUNNABLE_FIRST | OrderFlags::KEEPS_FIRST_IN_GRAPH;
            self.order_known((rsc, "start"), (child, "start"), flags);
            self.order_known(
                (child, "start"),
                (rsc, "running"),
                OrderFlags::KEEPS_THEN_IN_GRAPH,
            );
            self.order_known(
                (rsc, "stop"),
                (child, "stop"),
                OrderFlags::KEEPS_FIRST_IN_GRAPH,
            );
            self.order_known(
                (child, "stop"),
                (rsc, "stopped"),
                OrderFlags::KEEPS_THEN_IN_GRAPH,
            );
            for earlier in &before {
                self.order_known((*earlier, "start"), (child, "start"), OrderFlags::OPTIONAL);
                self.order_known((child, "stop"), (*earlier, "stop"), OrderFlags::OPTIONAL);
            }
            if ordered {
                if !self.rules.ordered_instances_wait_for_all() {
                    before.clear();
                }
                before.push(child);
            }
        }
        if self.rscs[rsc].promotable {
            self.promotable_constraints(rsc, ordered);
        }
    }

    fn promotable_constraints(&mut self, rsc: RscId, ordered: bool) {
        self.order_known((rsc, "stopped"), (rsc, "promote"), OrderFlags::OPTIONAL);
        self.order_known((rsc, "demoted"), (rsc, "start"), OrderFlags::OPTIONAL);
        self.order_known((rsc, "demote"), (rsc, "demoted"), OrderFlags::OPTIONAL);
        self.order_known((rsc, "demoted"), (rsc, "promote"), OrderFlags::OPTIONAL);
        let mut last = None;
        for child in self.children(rsc) {
            self.order_known((child, "demote"), (child, "promote"), OrderFlags::OPTIONAL);
            self.order_known((rsc, "promote"), (child, "promote"), OrderFlags::OPTIONAL);
            self.order_known((child, "promote"), (rsc, "promoted"), OrderFlags::OPTIONAL);
            self.order_known(
                (rsc, "demote"),
                (child, "demote"),
                OrderFlags::KEEPS_FIRST_IN_GRAPH,
            );
            self.order_known(
                (child, "demote"),
                (rsc, "demoted"),
                OrderFlags::KEEPS_THEN_IN_GRAPH,
            );
            if let Some(l) = last.filter(|_| ordered) {
                self.order_known((l, "promote"), (child, "promote"), OrderFlags::OPTIONAL);
                self.order_known((child, "demote"), (l, "demote"), OrderFlags::OPTIONAL);
            }
            last = Some(child);
        }
    }
}
