//! Determines the reaction to a failed operation: its `on-fail`, or the default for its task.

use alloc::string::String;

use crate::arena::ResourceId;
use crate::state::cluster::Cluster;
use crate::state::role::Role;
use crate::state::status::Status;
use crate::state::task::Task;

/// The reaction to a failed operation, ordered from the mildest to the most severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OnFail {
    /// Pretend that the operation succeeded.
    Ignore,
    /// Demote the resource without restarting it.
    Demote,
    /// Stop the resource and start it again.
    Restart,
    /// Restart the container in which the resource runs.
    RestartContainer,
    /// A remote connection failed: recover or fence the node.
    ResetRemote,
    /// Move the resource to another node.
    Migrate,
    /// Do nothing more with the resource.
    Block,
    /// Stop the resource, and don't start it elsewhere.
    Stop,
    /// Put the node on standby.
    Standby,
    /// Fence the node.
    Fence,
}

#[derive(Clone, Copy)]
pub(super) struct Recovery {
    pub(super) on_fail: OnFail,
    /// The role to which the failure limits the resource, if any.
    pub(super) role: Option<Role>,
}

pub(super) fn recovery(
    cluster: &Cluster<'_>,
    status: &Status,
    resource: ResourceId,
    task: &Task,
    interval_ms: u32,
) -> Recovery {
    let in_container = cluster[resource].nesting.container.is_some();
    let on_fail = match configured(cluster, resource, task, interval_ms).as_deref() {
        Some("block") => OnFail::Block,
        Some("fence") if cluster.config.fencing => OnFail::Fence,
        Some("fence" | "stop") => OnFail::Stop,
        Some("standby") => OnFail::Standby,
        Some("ignore" | "nothing") => OnFail::Ignore,
        Some("migrate") => OnFail::Migrate,
        Some("restart-container") if in_container => OnFail::RestartContainer,
        Some("restart" | "restart-container") => OnFail::Restart,
        Some("demote") => OnFail::Demote,
        _ => default(cluster, status, resource, task),
    };
    // A connection with a `reconnect_interval` stays down until its failure has expired.
    let waits = on_fail == OnFail::ResetRemote && cluster.reconnect_interval(resource) != 0;
    let role = if on_fail == OnFail::Stop || waits {
        Some(Role::Stopped)
    } else {
        (*task == Task::Promote).then_some(Role::Unpromoted)
    };
    Recovery { on_fail, role }
}

fn default(cluster: &Cluster<'_>, status: &Status, resource: ResourceId, task: &Task) -> OnFail {
    let is_connection = cluster[resource].is_connection();
    let is_stop = *task == Task::Stop;
    if cluster[resource].nesting.container.is_some() {
        if !(is_connection && is_stop) {
            return OnFail::RestartContainer;
        }
    } else if is_connection && *task != Task::Start && (!is_stop || status[resource].managed) {
        // A connection that never started has left nothing running on its node.
        return OnFail::ResetRemote;
    }
    match (is_stop, cluster.config.fencing) {
        (false, _) => OnFail::Restart,
        // After a failed stop the resource may still be running, so it can only be recovered by
        // fencing the node.
        (true, true) => OnFail::Fence,
        (true, false) => OnFail::Block,
    }
}

/// Returns the operation's `on-fail` in lower case, unless that value isn't allowed for its task.
fn configured(
    cluster: &Cluster<'_>,
    resource: ResourceId,
    task: &Task,
    interval_ms: u32,
) -> Option<String> {
    // Disabling an operation doesn't change how its recorded failure is handled.
    let spec = cluster
        .all_operations(resource)
        .find(|spec| spec.is(task, interval_ms));
    let meta = cluster.operation_meta(resource, spec.as_ref(), task, interval_ms);
    let Some(value) = meta.get("on-fail") else {
        return (*task == Task::Demote).then(|| of_promoted_monitor(cluster, resource))?;
    };
    let value = value.to_ascii_lowercase();
    let role = meta.get("role").and_then(|role| Role::parse(role));
    let is_allowed = match (value.as_str(), task) {
        // Each of these reactions needs the stop that has just failed.
        ("standby" | "demote" | "stop", Task::Stop) => false,
        ("demote", Task::Monitor) => interval_ms > 0 && role == Some(Role::Promoted),
        ("demote", task) => *task == Task::Promote,
        _ => true,
    };
    is_allowed.then_some(value)
}

/// Returns the `on-fail` of the promoted role's monitor, which is the default for a demotion.
fn of_promoted_monitor(cluster: &Cluster<'_>, resource: ResourceId) -> Option<String> {
    let mut monitors = cluster.operations(resource).filter(|spec| {
        spec.task == Task::Monitor && spec.role == Some(Role::Promoted) && spec.interval_ms > 0
    });
    monitors.find_map(|spec| {
        let meta = cluster.operation_meta(resource, Some(&spec), &spec.task, spec.interval_ms);
        // A failed demotion can't be recovered by demoting.
        Some(meta.get("on-fail")?.to_ascii_lowercase()).filter(|value| value != "demote")
    })
}
