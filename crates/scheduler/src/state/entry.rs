//! Sorts the entries of an operation history by age, and finds those that describe the resource
//! since its last start.

use alloc::format;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::result::{rc, status};
use super::task::Task;
use crate::cib::{HistoryEntry, Text};
use crate::sort::merge_sort;

impl HistoryEntry {
    pub(crate) fn task(&self) -> Task {
        Task::from_name(&self.operation)
    }

    pub(super) fn is_probe(&self) -> bool {
        self.interval_ms == 0 && self.task() == Task::Monitor
    }

    /// Returns true for the copy of a failed entry that is kept when later results replace it.
    pub(super) fn is_last_failure(&self) -> bool {
        self.id.ends_with("_last_failure_0")
    }

    /// Returns `RESOURCE_TASK_INTERVAL`, derived from the entry's fields if it isn't recorded.
    pub(super) fn operation_key(&self) -> Text {
        if let Some(key) = &self.key {
            return key.clone();
        }
        let resource = self.id.strip_suffix("_last_failure_0");
        match resource.or_else(|| self.id.strip_suffix("_last_0")) {
            Some(resource) => format!("{resource}_{}_{}", self.operation, self.interval_ms).into(),
            None => self.id.clone(),
        }
    }
}

/// Returns the entries, oldest first. Among entries of equal age, the last in the document comes
/// first.
pub(super) fn entries_by_age(entries: &[HistoryEntry]) -> Vec<&HistoryEntry> {
    let mut entries: Vec<&HistoryEntry> = entries.iter().rev().collect();
    // The comparison isn't transitive if operations are pending, so the standard sort may panic.
    if !entries.is_sorted_by(|one, next| by_age(one, next).is_le()) {
        merge_sort(&mut entries, &mut by_age);
    }
    entries
}

/// Compares entries of one node by age, oldest first.
fn by_age(one: &HistoryEntry, other: &HistoryEntry) -> Ordering {
    // A pending operation has no call id yet.
    let (one_pending, other_pending) = (one.call_id < 0, other.call_id < 0);
    if !one_pending && !other_pending {
        // The results of a recurring operation share its call id.
        let by_time = match (one.last_rc_change, other.last_rc_change) {
            (Some(one), Some(other)) => one.cmp(&other),
            _ => Ordering::Equal,
        };
        return one.call_id.cmp(&other.call_id).then(by_time);
    }
    if one.call_id == other.call_id && one.id == other.id {
        return Ordering::Equal;
    }
    match (one.transition(), other.transition()) {
        // Transitions are only numbered in sequence by the same controller. A result that belongs
        // to no transition has the number −1, and counts as the newest.
        (Some((number, _, controller)), Some((other_number, _, other_controller)))
            if controller == other_controller && number != other_number =>
        {
            (number == -1, number).cmp(&(other_number == -1, other_number))
        }
        _ => one_pending.cmp(&other_pending),
    }
}

/// Returns the indices of the last start and the last successful stop. Without a start, a
/// promotion, demotion or successful monitor counts as one.
pub(super) fn last_start_and_stop(entries: &[&HistoryEntry]) -> (Option<usize>, Option<usize>) {
    let (mut start, mut stop, mut monitor, mut role_change) = (None, None, None, None);
    for (index, entry) in entries.iter().enumerate() {
        let found_running = matches!(entry.rc, rc::OK | rc::RUNNING_PROMOTED);
        match entry.task() {
            Task::Stop if entry.status == status::DONE => stop = Some(index),
            Task::Start | Task::MigrateFrom => start = Some(index),
            // Only the first monitor after a stop says when the resource was back.
            Task::Monitor if monitor <= stop && found_running => monitor = Some(index),
            Task::Promote | Task::Demote => role_change = Some(index),
            _ => {}
        }
    }
    (start.or(role_change).or(monitor), stop)
}

/// Returns the entries since the last start, oldest first; none if the resource was stopped
/// afterwards.
pub(crate) fn active_entries(entries: &[HistoryEntry]) -> Vec<&HistoryEntry> {
    let mut entries = entries_by_age(entries);
    let (start, stop) = last_start_and_stop(&entries);
    if start < stop {
        return Vec::new();
    }
    entries.drain(..start.unwrap_or(0));
    entries
}
