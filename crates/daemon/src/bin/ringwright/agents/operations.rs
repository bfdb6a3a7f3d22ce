//! Imitates `crm_resource --list-operations`, which lists the finished and the pending operations
//! of resources. Agents use it to see whether an operation is still in progress.

use std::fmt::Write;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use ringwright_daemon::control::resources::Resource;
use ringwright_scheduler::cib::HistoryEntry;
use ringwright_scheduler::cib::primitive::base_id;

use super::{CommandResult, configuration, control_socket};
use crate::text::TIME;

/// Returns a line for each operation of the resource `wanted`, or of all resources if `wanted` is
/// empty. Agents only read the last word of each line, the status.
pub(super) fn list(wanted: &str, node: Option<&str>) -> CommandResult {
    let (state, cib) = (control_socket().resources()?, configuration().read()?);
    let mut output = String::new();
    let mut print = |resource: &Resource, on: &str, entry: &HistoryEntry| {
        let is_wanted = wanted.is_empty() || base_id(&resource.id) == wanted;
        if is_wanted && node.is_none_or(|node| node == on) {
            let _ = writeln!(output, "{}", line(resource, on, entry));
        }
    };
    for status in &cib.status.nodes {
        let on = status.attrs.get("uname").unwrap_or_default();
        for history in &status.history {
            let all = state.resources.iter();
            let instances = all.filter(|it| base_id(&it.id) == base_id(&history.id));
            // Of a clone's instances, prefer the one that runs on the node whose history this is.
            let nearest = instances.min_by_key(|it| !it.nodes.iter().any(|node| node == on));
            if let Some(resource) = nearest {
                history.ops.iter().for_each(|it| print(resource, on, it));
            }
        }
    }
    for resource in &state.resources {
        if let Some(changing) = &resource.changing {
            let entry = HistoryEntry {
                call_id: -1,
                status: PENDING,
                ..HistoryEntry::completed(&changing.operation, 0, UNKNOWN)
            };
            print(resource, &changing.node, &entry);
        }
    }
    Ok(output)
}

/// Pacemaker's status of an operation that hasn't finished.
const PENDING: i32 = -1;
/// Pacemaker's exit code of an operation that hasn't finished.
const UNKNOWN: i32 = 193;

/// Formats one operation as `crm_resource` does.
fn line(resource: &Resource, node: &str, entry: &HistoryEntry) -> String {
    let (id, operation) = (base_id(&resource.id), &entry.operation);
    let changed = entry
        .last_rc_change
        .and_then(|at| Timestamp::from_second(at).ok());
    let times = changed.map_or_else(String::new, |at| {
        let at = at.to_zoned_datetime(TimeZone::system());
        let (at, took) = (at.strftime(TIME), entry.exec_time.unwrap_or(0));
        format!(", last-rc-change='{at}', exec={took}ms")
    });
    let status = match entry.status {
        PENDING => "pending",
        0 => "complete",
        1 => "Cancelled",
        2 => "Timed Out",
        _ => "Error",
    };
    format!(
        "{id}\t({}):\t {}: {id}_{operation}_{} (node={node}, call={}, rc={}{times}): {status}",
        resource.agent, resource.role, entry.interval_ms, entry.call_id, entry.rc
    )
}
