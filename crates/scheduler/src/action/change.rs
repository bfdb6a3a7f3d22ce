//! Reacts to changes of the configuration since a resource was started.
//!
//! Each history entry has a digest of the parameters that it was run with. If they have changed,
//! the resource is restarted or reloaded, or the monitor is rescheduled. Monitors that are no
//! longer configured are cancelled.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, RscId};
use crate::cib::{HistoryEntry, HistoryResource, Text};
use crate::state::{Endpoint, OrderFlags, ParamChange, WorkingSet, active_entries};

impl WorkingSet<'_> {
    /// Compares the history of every resource on every usable node with the current configuration.
    pub(crate) fn handle_changes(&mut self) {
        let histories = core::mem::take(&mut self.histories);
        let named = self.instances_by_name();
        let cib = self.cib;
        for &(node, rsc, state, index) in &histories {
            let n = &self.nodes[node];
            if !n.maintenance && !self.available(node) {
                continue;
            }
            let history = &cib.status.nodes[state].history[index];
            // Only the instances of a clone or bundle can share one name in a history.
            if self.rscs[rsc].orphan || !self.in_collective(rsc) {
                self.handle_history(node, rsc, history);
                continue;
            }
            for &rsc in named.get(&*history.id).into_iter().flatten() {
                self.handle_history(node, rsc, history);
            }
        }
        self.histories = histories;
    }

    /// Returns the instances of clones and bundles, indexed both by their id and by their name in
    /// the history.
    fn instances_by_name(&self) -> BTreeMap<Text, Vec<RscId>> {
        let mut named: BTreeMap<Text, Vec<RscId>> = BTreeMap::new();
        let primitives = self.rscs.ids().filter(|r| self.rscs[*r].is_primitive());
        for rsc in primitives.filter(|r| self.in_collective(*r)) {
            let r = &self.rscs[rsc];
            named.entry(r.id.clone()).or_default().push(rsc);
            if let Some(name) = r.history_name.as_ref().filter(|n| **n != r.id) {
                named.entry(name.clone()).or_default().push(rsc);
            }
        }
        named
    }

    /// Handles the history of one resource on one node.
    fn handle_history(&mut self, node: NodeId, rsc: RscId, history: &HistoryResource) {
        if history.ops.is_empty() {
            return;
        }
        if self.rscs[rsc].orphan {
            if !self.in_collective(rsc) {
                self.schedule_history_deletion(rsc, node, false, "orphan");
            }
            return;
        }
        let r = &self.rscs[rsc];
        let other_agent =
            history.class != r.class || history.provider != r.provider || history.kind != r.agent;
        let active = r.running_on.contains(&node);
        if other_agent {
            if active {
                let stop = self.stop_action(rsc, node, false);
                self.set_reason(stop, "resource definition change");
            }
            self.schedule_history_deletion(rsc, node, false, "resource definition change");
        }
        if !active {
            return;
        }
        // The address of a bundle's connection is its container's host, which isn't assigned yet.
        // `handle_late_changes` compares it.
        let later = self.awaits_host(rsc).is_some() && !self.assigned_all;
        if !later {
            for entry in active_entries(&history.ops) {
                self.handle_entry(rsc, node, entry);
            }
        }
    }

    /// Handles changes that depend on where containers will run.
    pub(crate) fn handle_late_changes(&mut self) {
        self.assigned_all = true;
        let histories = core::mem::take(&mut self.histories);
        let cib = self.cib;
        for &(node, rsc, state, index) in &histories {
            let r = &self.rscs[rsc];
            if r.remote_node.is_some() && self.available(node) && self.awaits_host(rsc).is_some() {
                self.handle_history(node, rsc, &cib.status.nodes[state].history[index]);
            }
        }
        self.histories = histories;
    }

    fn handle_entry(&mut self, rsc: RscId, node: NodeId, entry: &HistoryEntry) {
        let task = &*entry.operation;
        let maintenance = self.rscs[rsc].maintenance || self.nodes[node].maintenance;
        if entry.interval_ms > 0 && maintenance {
            self.cancel_recorded(rsc, node, entry);
        } else if entry.interval_ms > 0
            || matches!(task, "monitor" | "start" | "promote" | "migrate_from")
        {
            let changed = self.check_entry(rsc, node, entry);
            if changed && self.fail_count(rsc, node, true).0 != 0 {
                self.clear_fail_count(rsc, node);
            }
        }
    }

    fn cancel_recorded(&mut self, rsc: RscId, node: NodeId, entry: &HistoryEntry) {
        let cancel = self.cancel_action(rsc, &entry.operation, entry.interval_ms, node);
        self.record_order(
            Endpoint::task(rsc, "stop".into()),
            Endpoint::Action(cancel),
            OrderFlags::OPTIONAL,
        );
    }

    /// Schedules what a changed definition of this operation requires. Returns true if the
    /// definition has changed.
    fn check_entry(&mut self, rsc: RscId, node: NodeId, entry: &HistoryEntry) -> bool {
        let task = &*entry.operation;
        if entry.interval_ms > 0 && self.find_operation(rsc, task, entry.interval_ms).is_none() {
            if self.config.stop_orphan_actions {
                self.cancel_recorded(rsc, node, entry);
            }
            return true;
        }
        let expired = self.expired_recurring(rsc, node, entry);
        // These one-time operations show that the resource is running, so their parameters are
        // compared with those of a start.
        let compared = match task {
            "monitor" | "promote" | "migrate_from" if entry.interval_ms == 0 => "start",
            other => other,
        };
        let change = if expired {
            ParamChange::Restart
        } else {
            self.params_change(rsc, node, entry, compared, entry.interval_ms)
        };
        match change {
            ParamChange::Same => false,
            _ if entry.interval_ms > 0 => {
                self.reschedule_action(rsc, node, task, entry.interval_ms);
                true
            }
            ParamChange::Reload => {
                self.reload(rsc, node);
                true
            }
            ParamChange::Restart | ParamChange::Unknown => {
                // The restart may happen on any node.
                let id = self.rsc_action(rsc, compared, 0, None, false);
                self.replace_reason(id, "resource definition change");
                true
            }
        }
    }

    /// Returns true if the operation's failure has expired: it was then marked for rescheduling
    /// when the history was read.
    fn expired_recurring(&self, rsc: RscId, node: NodeId, entry: &HistoryEntry) -> bool {
        entry.interval_ms > 0
            && self
                .actions_of(rsc, &entry.operation, entry.interval_ms)
                .iter()
                .any(|a: &ActionId| {
                    self.actions[*a].node == Some(node) && self.actions[*a].reschedule
                })
    }

    /// Lets the agent apply new parameters without a restart.
    fn reload(&mut self, rsc: RscId, node: NodeId) {
        let r = &self.rscs[rsc];
        if !r.managed || r.failed {
            return;
        }
        if r.start_pending {
            self.stop_action(rsc, node, false);
            return;
        }
        self.rscs[rsc].reload = true;
        let reload = self.rsc_action(rsc, "reload-agent", 0, Some(node), false);
        self.replace_reason(reload, "resource definition change");
        let flags = OrderFlags::OPTIONAL | OrderFlags::THEN_CANCELS_FIRST;
        self.record_order(
            Endpoint::Action(reload),
            Endpoint::task(rsc, "stop".into()),
            flags,
        );
        self.record_order(
            Endpoint::Action(reload),
            Endpoint::task(rsc, "demote".into()),
            flags,
        );
    }
}
