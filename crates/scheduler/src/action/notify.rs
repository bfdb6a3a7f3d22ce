//! Schedules notifications for clones with `notify=true`.
//!
//! The agent of each instance is called with `notify` before ("pre") and after ("post") any
//! instance starts, stops, or changes its role. Four pseudo actions of the clone mark the beginning
//! and the end of these two phases.

use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, RscId};
use crate::state::{Action, NotifyActions, NotifyKey, OrderFlags, Role, WorkingSet};

impl WorkingSet<'_> {
    /// Orders two actions if both exist.
    pub(super) fn order_maybe(
        &mut self,
        first: Option<ActionId>,
        then: Option<ActionId>,
        flags: OrderFlags,
    ) {
        if let (Some(f), Some(t)) = (first, then) {
            self.order_actions(f, t, flags);
        }
    }

    /// Returns the pseudo action for the notification phase `kind` of the action `of`. It is
    /// required if `of` is.
    fn notification_boundary(
        &mut self,
        rsc: RscId,
        task: &'static str,
        kind: &'static str,
        of: ActionId,
    ) -> ActionId {
        let optional = self.actions[of].optional;
        let key = NotifyKey {
            kind,
            of: self.actions[of].task.clone(),
        };
        let id = self.notify_pseudo(rsc, task, key);
        let a = &mut self.actions[id];
        if !optional {
            a.optional = false;
        }
        id
    }

    /// Creates the pseudo actions for the "pre" phase before `action`, and for the "post" phase
    /// after `complete`. Returns `None` if the clone has no notifications.
    pub(super) fn notify_boundaries(
        &mut self,
        rsc: RscId,
        _task: &'static str,
        action: Option<ActionId>,
        complete: Option<ActionId>,
    ) -> Option<NotifyActions> {
        if !self.rscs[rsc].notify {
            return None;
        }
        let mut made = NotifyActions::default();
        if let Some(action) = action {
            let pre = self.notification_boundary(rsc, "notify", "pre", action);
            let done = self.notification_boundary(rsc, "notified", "confirmed-pre", action);
            self.actions[pre].runnable = true;
            self.actions[done].runnable = true;
            self.order_actions(pre, done, OrderFlags::OPTIONAL);
            self.order_actions(done, action, OrderFlags::OPTIONAL);
            made.pre = Some(pre);
            made.pre_done = Some(done);
        }
        if let Some(complete) = complete {
            let post = self.notification_boundary(rsc, "notify", "post", complete);
            let done = self.notification_boundary(rsc, "notified", "confirmed-post", complete);
            let runnable = self.actions[complete].runnable;
            self.actions[post].runnable = runnable;
            self.actions[done].runnable = runnable;
            self.order_actions(complete, post, OrderFlags::REQUIRES_THEN);
            self.order_actions(post, done, OrderFlags::REQUIRES_THEN);
            made.post = Some(post);
            made.post_done = Some(done);
        }
        self.order_maybe(made.pre_done, made.post, OrderFlags::OPTIONAL);
        Some(made)
    }

    /// Creates the notifications of all instances, once all changes are known.
    pub(crate) fn notify_instances(&mut self) {
        for clone in self.rscs.ids() {
            if self.rscs[clone].clone.is_none() {
                continue;
            }
            // An action that was optional when its notifications were planned may have become
            // required since. Refresh the flags.
            for id in self.rscs[clone].actions.clone() {
                self.flags(id, None);
            }
            let data = self.rscs[clone].clone.as_ref().expect("a clone");
            let made = [
                ("start", data.start_notify),
                ("stop", data.stop_notify),
                ("promote", data.promote_notify),
                ("demote", data.demote_notify),
            ];
            let mut instances = Vec::new();
            self.primitives_of(clone, &mut instances);
            for (task, around) in made {
                let is_due = |rsc: &RscId| {
                    let mut actions = self.rscs[*rsc].actions.iter().map(|id| &self.actions[*id]);
                    actions.any(|a| a.is(task) && !a.optional && a.node.is_some())
                };
                // Stops are never skipped here, because fencing may imply one.
                if task != "stop" && !instances.iter().any(is_due) {
                    continue;
                }
                for rsc in around.iter().flat_map(|_| &instances) {
                    let around = around.unwrap_or_default();
                    match task {
                        "start" | "promote" => self.notify_arrival(*rsc, task, around),
                        _ => self.notify_departure(*rsc, task, around),
                    }
                }
            }
        }
    }

    pub(crate) fn primitives_of(&self, rsc: RscId, found: &mut Vec<RscId>) {
        if self.rscs[rsc].is_primitive() {
            found.push(rsc);
        }
        for child in &self.rscs[rsc].children {
            self.primitives_of(*child, found);
        }
    }

    /// Notifies an instance of stops or demotions. An instance that keeps running is notified
    /// before and after; one that stops itself is only notified before.
    fn notify_departure(&mut self, rsc: RscId, task: &'static str, around: NotifyActions) {
        if self.rscs[rsc].role == Role::Stopped {
            return;
        }
        let stop = self
            .first_action(rsc, "stop", None)
            .map(|id| &self.actions[id]);
        let is_implied = stop.is_some_and(|stop| stop.pseudo);
        let stays = task == "demote" || stop.is_none_or(|stop| stop.optional);
        for node in self.rscs[rsc].running_on.clone() {
            let n = &self.nodes[node];
            if is_implied && (n.unclean || n.remote_requires_reset) {
                continue;
            }
            self.notify_instance(rsc, node, task, (around.pre, around.pre_done));
            if stays {
                self.notify_after(rsc, node, task, around);
            }
        }
    }

    /// Notifies an instance of starts or promotions. An instance that is already running is
    /// notified before and after; one that starts itself is only notified after.
    fn notify_arrival(&mut self, rsc: RscId, task: &'static str, around: NotifyActions) {
        let r = &self.rscs[rsc];
        let Some(node) = r.assigned.filter(|_| r.next_role != Role::Stopped) else {
            return;
        };
        let start = self.first_action(rsc, "start", None);
        let starts = start.is_some_and(|id| !self.actions[id].optional);
        if task != "start" || !starts {
            self.notify_instance(rsc, node, task, (around.pre, around.pre_done));
        }
        self.notify_after(rsc, node, task, around);
    }

    /// Creates an instance's "post" notification, and makes its recurring operations wait until
    /// that phase is complete.
    fn notify_after(
        &mut self,
        rsc: RscId,
        node: NodeId,
        task: &'static str,
        around: NotifyActions,
    ) {
        self.notify_instance(rsc, node, task, (around.post, around.post_done));
        let Some(done) = around.post_done else {
            return;
        };
        for id in self.rscs[rsc].actions.clone() {
            if self.actions[id].interval_ms != 0 && !self.actions[id].is("cancel") {
                self.order_actions(done, id, OrderFlags::OPTIONAL);
            }
        }
    }

    /// Creates one notification between two pseudo actions of the clone.
    fn notify_instance(
        &mut self,
        rsc: RscId,
        node: NodeId,
        task: &'static str,
        (begin, done): (Option<ActionId>, Option<ActionId>),
    ) {
        let (Some(begin), Some(done)) = (begin, done) else {
            return;
        };
        let a = &self.actions[begin];
        let Some(key) = a.notify.clone().filter(|_| a.runnable) else {
            return;
        };
        if !self.nodes[node].online {
            return;
        }
        let optional = a.optional || !self.rscs[rsc].managed;
        let key = NotifyKey {
            kind: key.kind,
            of: task.into(),
        };
        let id = self.actions.push(Action {
            task: "notify".into(),
            rsc: Some(rsc),
            node: Some(node),
            notify: Some(key),
            optional,
            runnable: true,
            ..Action::default()
        });
        self.rscs[rsc].actions.push(id);
        self.order_actions(begin, id, OrderFlags::OPTIONAL);
        self.order_actions(id, done, OrderFlags::OPTIONAL);
    }
}
