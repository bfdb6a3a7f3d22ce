//! The names of tasks, such as `start`, and the relations between them.
//!
//! A group or clone has a pair of tasks for each change: `start` begins it, and `running` marks
//! that all members or instances have completed it.

use alloc::borrow::Cow;
use alloc::string::ToString;

/// The name of a task. The usual names are static, and need no allocation.
pub(crate) type Task = Cow<'static, str>;

const KNOWN: [&str; 22] = [
    "start",
    "running",
    "stop",
    "stopped",
    "promote",
    "promoted",
    "demote",
    "demoted",
    "monitor",
    "notify",
    "notified",
    "migrate_to",
    "migrate_from",
    "cancel",
    "delete",
    "clear_failcount",
    "stonith",
    "do_shutdown",
    "reload-agent",
    "load_stopped",
    "status",
    "reload",
];

/// Converts a name to a task.
pub(crate) fn from_name(name: &str) -> Task {
    match KNOWN.iter().find(|k| **k == name) {
        Some(known) => Cow::Borrowed(known),
        None => Cow::Owned(name.to_string()),
    }
}

/// Returns the inverse task.
pub(crate) fn inverse(task: &str) -> Option<&'static str> {
    Some(match task {
        "start" => "stop",
        "stop" => "start",
        "promote" => "demote",
        "demote" => "promote",
        "running" => "stopped",
        "stopped" => "running",
        "promoted" => "demoted",
        "demoted" => "promoted",
        _ => return None,
    })
}

/// Returns the task that marks the completion of `task` by all instances, such as `running` for
/// `start`.
pub(crate) fn completion_task(task: &str) -> Option<&'static str> {
    Some(match task {
        "start" | "running" => "running",
        "stop" | "stopped" => "stopped",
        "promote" | "promoted" => "promoted",
        "demote" | "demoted" => "demoted",
        "notify" | "notified" => "notified",
        _ => return None,
    })
}

/// Returns the task of a single instance, given the one that marks completion.
pub(crate) fn of_instance(task: &str) -> &str {
    match task {
        "running" => "start",
        "stopped" => "stop",
        "promoted" => "promote",
        "demoted" => "demote",
        "notified" => "notify",
        other => other,
    }
}
