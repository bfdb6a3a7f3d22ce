//! Reacts to changes of the configuration since a resource was started.
//!
//! Each history entry has a digest of the parameters that it was run with. If they have changed,
//! the resource is restarted or reloaded, or the monitor is rescheduled. Monitors that are no
//! longer configured are cancelled.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::recurring::cancellation;
use crate::arena::{NodeId, ResourceId};
use crate::assign::Assignment;
use crate::cib::{HistoryEntry, Text};
use crate::state::{
    ActionBuilder, Cluster, Failures, History, Invocation, OrderFlags, ParamChange, Status, Task,
    active_entries,
};

const REASON: &str = "resource definition change";

/// Compares the history of every resource on every usable node with the current configuration.
pub(super) fn compare_histories(mut builder: ActionBuilder<'_>) {
    let cluster = builder.cluster;
    let instances = instances_by_name(cluster, builder.status);
    for &history in &cluster.histories {
        // Resources leave an unavailable node anyway. In maintenance mode they stay, and their
        // monitors must be cancelled.
        let node = &builder.status[history.node];
        if !node.is_available() && !node.maintenance {
            continue;
        }
        if cluster[history.resource].orphan || !cluster.in_collective(history.resource) {
            compare(&mut builder, history, None);
            continue;
        }
        // Several instances of a clone or bundle can share one name in a history.
        for &resource in instances.get(&history.record.id).into_iter().flatten() {
            compare(
                &mut builder,
                History {
                    resource,
                    ..history
                },
                None,
            );
        }
    }
}

/// Compares the histories of the connections whose address is their container's host, which is only
/// known after the assignment.
pub(super) fn compare_connections(mut builder: ActionBuilder<'_>, assignment: &Assignment<'_>) {
    let cluster = builder.cluster;
    if !cluster.has_remote_nodes {
        return;
    }
    for &history in &cluster.histories {
        if cluster.awaits_host(history.resource) && builder.status[history.node].is_available() {
            compare(&mut builder, history, Some(assignment));
        }
    }
}

/// Returns the instances of clones and bundles, both by their id and by their name in the history.
fn instances_by_name(cluster: &Cluster<'_>, status: &Status) -> BTreeMap<Text, Vec<ResourceId>> {
    let mut named: BTreeMap<Text, Vec<ResourceId>> = BTreeMap::new();
    for id in cluster.resources.ids() {
        if cluster[id].is_primitive() && cluster.in_collective(id) {
            for name in [&cluster[id].id]
                .into_iter()
                .chain(&status[id].history_name)
            {
                named.entry(name.clone()).or_default().push(id);
            }
        }
    }
    named
}

/// Compares the history of one resource on one node. `assignment` is `None` before there is one.
fn compare(
    builder: &mut ActionBuilder<'_>,
    history: History<'_>,
    assignment: Option<&Assignment<'_>>,
) {
    let History {
        node,
        resource,
        record,
    } = history;
    let cluster = builder.cluster;
    if record.ops.is_empty() {
        return;
    }
    if cluster[resource].orphan {
        // A surplus instance shares its history with the instances that stay.
        if !cluster.in_collective(resource) {
            builder.delete_history(resource, node, OrderFlags::OPTIONAL, "orphan");
        }
        return;
    }
    let is_running = builder.status[resource].running_on.contains(&node);
    // The history of another agent says nothing about the new agent, so it is deleted.
    if cluster[resource].agent_names()
        != (&*record.class, record.provider.as_deref(), &*record.kind)
    {
        if is_running {
            let stop = builder.required(resource, &Task::Stop, node);
            builder.actions[stop].suggest_reason(REASON);
        }
        builder.delete_history(resource, node, OrderFlags::OPTIONAL, REASON);
    }
    if !is_running || assignment.is_none() && cluster.awaits_host(resource) {
        return;
    }
    let container = assignment.zip(cluster[resource].nesting.container);
    let container_host =
        container.and_then(|(assignment, id)| assignment.container_host(builder.status, id));
    let mut comparison = Comparison {
        builder,
        resource,
        node,
        container_host,
    };
    for entry in active_entries(&record.ops) {
        comparison.compare_entry(entry);
    }
}

/// Compares the entries of a resource that is running on a node.
struct Comparison<'c, 'b> {
    builder: &'c mut ActionBuilder<'b>,
    resource: ResourceId,
    node: NodeId,
    container_host: Option<NodeId>,
}

impl Comparison<'_, '_> {
    fn compare_entry(&mut self, entry: &HistoryEntry) {
        let (cluster, resource, node) = (self.builder.cluster, self.resource, self.node);
        let status = &self.builder.status;
        let has_changed = match entry.task() {
            task if entry.interval_ms > 0 => {
                if status[resource].maintenance || status[node].maintenance {
                    return self.cancel(&task, entry.interval_ms);
                }
                self.compare_recurring(entry, &task)
            }
            // Each of these shows that the resource is running, so it stands for a start.
            Task::Start | Task::Monitor | Task::Promote | Task::MigrateFrom => {
                self.compare_start(entry)
            }
            _ => false,
        };
        // The change may be the repair of what failed, so the resource gets another chance.
        if has_changed && Failures::on(cluster, self.builder.status, node).count(resource) != 0 {
            self.builder.clear_fail_count(resource, node);
        }
    }

    fn change_since(&self, entry: &HistoryEntry, task: &Task) -> ParamChange {
        let invocation = Invocation {
            cluster: self.builder.cluster,
            resource: self.resource,
            node: self.node,
            task,
            interval_ms: entry.interval_ms,
            container_host: self.container_host,
        };
        invocation.change_since(entry)
    }

    /// Cancels or reschedules a recurring operation if it has changed. Returns true if it has.
    fn compare_recurring(&mut self, entry: &HistoryEntry, task: &Task) -> bool {
        let (cluster, resource, node) = (self.builder.cluster, self.resource, self.node);
        if cluster
            .find_operation(resource, task, entry.interval_ms)
            .is_none()
        {
            if cluster.config.stop_orphan_actions {
                self.cancel(task, entry.interval_ms);
            }
            return true;
        }
        // Stage 1 has already marked an operation whose failure has expired.
        let actions = &self.builder.actions;
        let recorded = actions.on_node(resource, task, entry.interval_ms, Some(node));
        let has_changed = recorded.iter().any(|id| actions[*id].reschedule)
            || self.change_since(entry, task) != ParamChange::Same;
        if has_changed {
            self.builder
                .reschedule(resource, node, task, entry.interval_ms);
        }
        has_changed
    }

    /// Restarts or reloads the resource if its parameters have changed. Returns true if they have.
    fn compare_start(&mut self, entry: &HistoryEntry) -> bool {
        match self.change_since(entry, &Task::Start) {
            ParamChange::Same => return false,
            ParamChange::Reload => self.reload(),
            ParamChange::Restart | ParamChange::Unknown => {
                // The restart may happen on any node.
                let start = self.builder.required(self.resource, &Task::Start, None);
                self.builder.actions[start].set_reason(REASON);
            }
        }
        true
    }

    fn cancel(&mut self, task: &Task, interval_ms: u32) {
        let ActionBuilder {
            status, actions, ..
        } = self.builder;
        let cancel = cancellation(status, actions, self.resource, self.node, task, interval_ms);
        actions.order((self.resource, Task::Stop), cancel, OrderFlags::OPTIONAL);
    }

    /// Lets the agent apply new parameters without a restart.
    fn reload(&mut self) {
        let (resource, status) = (self.resource, &self.builder.status[self.resource]);
        // The recovery of a failed resource applies the new parameters anyway.
        if !status.managed || status.failed {
            return;
        }
        // A reload could overtake the start in progress, so restart instead.
        if status.start_pending {
            self.builder.required(resource, &Task::Stop, self.node);
            return;
        }
        let reload = self
            .builder
            .required(resource, &Task::ReloadAgent, self.node);
        let actions = &mut *self.builder.actions;
        actions.reloading.insert(resource);
        actions[reload].set_reason(REASON);
        // If the resource has to stop or be demoted for another reason, the reload is dropped.
        let flags = OrderFlags::OPTIONAL | OrderFlags::THEN_CANCELS_FIRST;
        actions.order(reload, (resource, Task::Stop), flags);
        actions.order(reload, (resource, Task::Demote), flags);
    }
}
