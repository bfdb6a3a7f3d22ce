//! Schedules recurring operations, which are normally monitors.
//!
//! A monitor is started after its resource, is left alone if it already runs, and is cancelled if
//! it is meant for a role that the resource no longer has.

use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, RscId};
use crate::state::{Action, Endpoint, OpSpec, OrderFlags, Role, WorkingSet, task};

impl WorkingSet<'_> {
    pub(super) fn create_recurring(&mut self, rsc: RscId) {
        let r = &self.rscs[rsc];
        if r.blocked || r.maintenance {
            return;
        }
        let node = r.assigned;
        if node.is_some_and(|n| self.nodes[n].maintenance) {
            return;
        }
        let ops: Vec<OpSpec> = self
            .operations(rsc)
            .filter(|o| {
                o.interval_ms > 0 && !matches!(&*o.name, "start" | "stop" | "promote" | "demote")
            })
            .collect();
        let active = node.is_some()
            && (self.rscs[rsc].next_role != Role::Stopped || !self.rscs[rsc].managed);
        let start = match node {
            Some(n) if active => Some(self.start_action(rsc, Some(n), true)),
            _ => None,
        };
        for op in &ops {
            if let (Some(start), Some(node)) = (start, node) {
                self.recur_active(rsc, start, node, op);
            }
            if op.role == Some(Role::Stopped) && self.rscs[rsc].unique {
                self.recur_inactive(rsc, node, op);
            }
        }
    }

    /// Returns the actions that the history has for this operation on the node. If there is one,
    /// the operation is already running.
    fn recorded_actions(&self, rsc: RscId, op: &OpSpec, node: NodeId) -> Vec<ActionId> {
        self.actions_of(rsc, &op.name, op.interval_ms)
            .into_iter()
            .filter(|a| self.actions[*a].node == Some(node))
            .collect()
    }

    /// Schedules or cancels a recurring operation on the node where the resource will be active.
    fn recur_active(&mut self, rsc: RscId, start: ActionId, node: NodeId, op: &OpSpec) {
        if op.role == Some(Role::Stopped) {
            return;
        }
        let recorded = self.recorded_actions(rsc, op, node);
        let optional = self.actions[start].optional
            && !recorded.is_empty()
            && !recorded.iter().any(|a| self.actions[*a].reschedule);
        let next = self.rscs[rsc].next_role;
        let fits = match op.role {
            Some(role) => next == role,
            None => next != Role::Promoted,
        };
        if !fits {
            if optional {
                self.cancel(rsc, op, node);
            }
            return;
        }
        let monitor = self.rsc_action(rsc, &op.name, op.interval_ms, Some(node), optional);
        let n = &self.nodes[node];
        if !self.actions[start].runnable || !n.online || n.unclean {
            self.actions[monitor].runnable = false;
        }
        if next == Role::Promoted {
            self.actions[monitor].expects = Some(8);
        }
        if !self.rscs[rsc].managed {
            return;
        }
        self.order_monitor(rsc, monitor, next);
    }

    fn order_monitor(&mut self, rsc: RscId, monitor: ActionId, next: Role) {
        let after = |task: &'static str| Endpoint::task(rsc, task.into());
        let flags = OrderFlags::REQUIRES_THEN | OrderFlags::NEEDS_RUNNABLE_FIRST;
        self.record_order(after("start"), Endpoint::Action(monitor), flags);
        self.record_order(after("reload-agent"), Endpoint::Action(monitor), flags);
        let flags = OrderFlags::OPTIONAL | OrderFlags::NEEDS_RUNNABLE_FIRST;
        if next == Role::Promoted {
            self.record_order(after("promote"), Endpoint::Action(monitor), flags);
        } else if self.rscs[rsc].role == Role::Promoted {
            self.record_order(after("demote"), Endpoint::Action(monitor), flags);
        }
    }

    /// Schedules a monitor with `role=Stopped`, which checks that the resource stays stopped on all
    /// nodes but `active`.
    fn recur_inactive(&mut self, rsc: RscId, active: Option<NodeId>, op: &OpSpec) {
        for node in self.node_order.clone() {
            if Some(node) == active {
                if !self.recorded_actions(rsc, op, node).is_empty() {
                    self.cancel(rsc, op, node);
                }
                continue;
            }
            let optional = !self.recorded_actions(rsc, op, node).is_empty();
            let monitor = self.rsc_action(rsc, &op.name, op.interval_ms, Some(node), optional);
            self.actions[monitor].expects = Some(7);
            self.order_after_stop(rsc, node, monitor);
            let n = &self.nodes[node];
            if !n.online || n.unclean {
                self.actions[monitor].runnable = false;
            }
        }
    }

    fn order_after_stop(&mut self, rsc: RscId, node: NodeId, monitor: ActionId) {
        let on_node = |c: &Self, task: &str| -> Vec<ActionId> {
            c.actions_of(rsc, task, 0)
                .into_iter()
                .filter(|a| c.actions[*a].node == Some(node))
                .collect()
        };
        let managed = self.rscs[rsc].managed;
        for probe in on_node(self, "monitor").into_iter().filter(|_| managed) {
            self.order_actions(probe, monitor, OrderFlags::NEEDS_RUNNABLE_FIRST);
        }
        for stop in on_node(self, "stop") {
            if !self.actions[stop].optional && self.actions[monitor].optional {
                self.actions[monitor].optional = false;
            }
            if !self.actions[stop].runnable {
                self.actions[monitor].runnable = false;
            }
            if managed {
                self.order_actions(
                    stop,
                    monitor,
                    OrderFlags::REQUIRES_THEN | OrderFlags::NEEDS_RUNNABLE_FIRST,
                );
            }
        }
    }

    /// Cancels a recurring operation before the change of role that makes it obsolete.
    fn cancel(&mut self, rsc: RscId, op: &OpSpec, node: NodeId) {
        let cancel = self.cancel_action(rsc, &op.name, op.interval_ms, node);
        let (role, next) = (self.rscs[rsc].role, self.rscs[rsc].next_role);
        let then = match (role, next) {
            (Role::Started | Role::Unpromoted, Role::Promoted) => "promote",
            (Role::Started | Role::Unpromoted | Role::Promoted, Role::Stopped) => "stop",
            (Role::Promoted, Role::Started | Role::Unpromoted) => "demote",
            _ => return,
        };
        self.record_order(
            Endpoint::Action(cancel),
            Endpoint::task(rsc, then.into()),
            OrderFlags::NEEDS_RUNNABLE_FIRST,
        );
    }

    /// Cancels a recurring operation.
    pub(crate) fn cancel_action(
        &mut self,
        rsc: RscId,
        task: &str,
        interval: u32,
        node: NodeId,
    ) -> ActionId {
        let key = (task::from_name(task), interval);
        let found = self.rscs[rsc].actions.iter().copied().find(|a| {
            let a = &self.actions[*a];
            a.node == Some(node) && a.cancel.as_ref() == Some(&key)
        });
        found.unwrap_or_else(|| {
            let id = self.actions.push(Action {
                task: "cancel".into(),
                interval_ms: interval,
                rsc: Some(rsc),
                node: Some(node),
                runnable: self.nodes[node].online,
                cancel: Some(key),
                ..Action::default()
            });
            self.rscs[rsc].actions.push(id);
            id
        })
    }
}
