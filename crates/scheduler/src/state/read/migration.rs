//! Interprets the history of live migrations that are in progress or were interrupted.
//!
//! A migration consists of `migrate_to` on the source, `migrate_from` on the target, and a stop on
//! the source. The resource may be active on either node or both, depending on which of these have
//! been recorded.

use super::history::Replay;
use crate::arena::NodeId;
use crate::cib::HistoryEntry;
use crate::state::result::{rc, status};
use crate::state::role::Role;
use crate::state::task::Task;

/// The history of the migrating resource on the source or on the target.
#[derive(Clone, Copy)]
struct Side<'h> {
    node: NodeId,
    name: &'h str,
    entries: &'h [HistoryEntry],
}

impl<'r> Replay<'r> {
    /// Returns the source and the target of a migration, as named by an entry on one of them.
    fn sides(&self, entry: &HistoryEntry) -> Option<(Side<'r>, Side<'r>)> {
        let (cluster, resource) = (self.cluster, self.resource);
        let names = [
            &cluster[resource].id,
            self.status.history_name(cluster, resource),
        ];
        let side = |name: &str| {
            let node = cluster.node_by_name(name)?;
            let record = cluster
                .records_on(node)
                .find(|record| names.contains(&&*record.id));
            Some(Side {
                node,
                name: &cluster[node].name,
                entries: record.map_or(&[], |record| &record.ops),
            })
        };
        Some((
            side(entry.migrate_source()?)?,
            side(entry.migrate_target()?)?,
        ))
    }

    /// Handles a successful `migrate_to` on the source.
    pub(super) fn migrate_to_succeeded(&mut self, entry: &HistoryEntry) {
        let Some((source, target)) = self.sides(entry).filter(|sides| sides.0.node == self.node)
        else {
            return;
        };
        let arrival = target.arrival_from(source);
        let source_moved_on = source.has_newer_action(entry, true);
        let target_moved_on = target.has_newer_state(arrival, entry);
        // Later entries on both nodes have overtaken the migration.
        if source_moved_on && (arrival.is_some() || target_moved_on) {
            return;
        }
        if arrival.is_some_and(|arrival| succeeded_with(arrival, rc::OK)) {
            // The migration succeeded; only the source still has to be cleaned up.
            self.own().role = Role::Stopped;
            self.own().uncleaned_sources.push(source.node);
            return;
        }
        self.own().role = Role::Started;
        let target_is_online = self.status[target.node].online;
        let is_on_target = target_is_online && !target_moved_on;
        let has_failed = arrival.is_some_and(|arrival| arrival.status != status::PENDING);
        // The history of the target has been cleared: a probe will determine its state.
        if !has_failed && target_is_online && target.is_unknown() {
            return;
        }
        if is_on_target {
            self.add_running(target.node, has_failed);
            // The migration can only be completed while the source is there to clean up.
            if !has_failed && self.status[source.node].online {
                self.own().begin_migration(source.node, target.node);
            }
        } else if !source_moved_on {
            // The resource has left the source without arriving, so only a restart recovers it.
            self.own().fail();
            self.own().may_migrate = false;
        }
    }

    /// Handles a failed `migrate_to`: the resource may also be running on the target.
    pub(super) fn migrate_to_failed(&mut self, entry: &HistoryEntry) {
        let Some((source, target)) = self.sides(entry).filter(|sides| sides.0.node == self.node)
        else {
            return;
        };
        self.own().role = Role::Started;
        let arrival = target.arrival_from(source);
        let arrival = arrival.filter(|arrival| succeeded_with(arrival, rc::OK));
        if !target.is_unknown() && !target.has_newer_state(arrival, entry) {
            if self.status[target.node].online {
                self.add_running(target.node, false);
            }
        } else if !source.has_newer_action(entry, true) {
            self.own().uncleaned_sources.push(source.node);
        }
    }

    /// Handles a failed `migrate_from`: the resource may still be running on the source.
    pub(super) fn migrate_from_failed(&mut self, entry: &HistoryEntry) {
        let Some((source, target)) = self.sides(entry).filter(|sides| sides.1.node == self.node)
        else {
            return;
        };
        self.own().role = Role::Started;
        let departure = source.departure_to(target);
        let departure = departure.filter(|departure| succeeded_with(departure, rc::OK));
        if !source.has_newer_state(departure, entry) && self.status[source.node].online {
            self.add_running(source.node, true);
        }
    }
}

impl<'h> Side<'h> {
    fn arrival_from(self, source: Self) -> Option<&'h HistoryEntry> {
        let mut arrivals = self.one_time(Task::MigrateFrom);
        arrivals.find(|entry| entry.migrate_source() == Some(source.name))
    }

    fn departure_to(self, target: Self) -> Option<&'h HistoryEntry> {
        let mut departures = self.one_time(Task::MigrateTo);
        departures.find(|entry| entry.migrate_target() == Some(target.name))
    }

    fn one_time(self, task: Task) -> impl Iterator<Item = &'h HistoryEntry> {
        let entries = self.entries.iter();
        entries.filter(move |entry| entry.task() == task && entry.interval_ms == 0)
    }

    fn is_unknown(self) -> bool {
        self.entries.iter().all(|entry| entry.rc == rc::UNKNOWN)
    }

    /// Returns true if the node has started, stopped or migrated the resource after `since`.
    fn has_newer_action(self, since: &HistoryEntry, same_node: bool) -> bool {
        use Task::{MigrateFrom, MigrateTo, Start, Stop};
        self.entries.iter().any(|entry| {
            matches!(entry.task(), Start | Stop | MigrateFrom | MigrateTo)
                && is_newer(entry, since, same_node)
        })
    }

    /// Returns true if the node has a result for the resource that is newer than the migration.
    /// `own` is the migration's entry on this node, and `other` its entry on the other node. `own`
    /// is preferred, because call ids are only comparable on the same node.
    fn has_newer_state(self, own: Option<&HistoryEntry>, other: &HistoryEntry) -> bool {
        let (since, same_node) = (own.unwrap_or(other), own.is_some());
        let found_stopped = self
            .entries
            .iter()
            .find(|entry| entry.task() == Task::Monitor && succeeded_with(entry, rc::NOT_RUNNING));
        self.has_newer_action(since, same_node)
            || found_stopped.is_some_and(|entry| is_newer(entry, since, same_node))
    }
}

fn succeeded_with(entry: &HistoryEntry, code: i32) -> bool {
    entry.status == status::DONE && entry.rc == code
}

/// Returns true if `entry` is newer than `other`. Call ids are only comparable on the same node.
fn is_newer(entry: &HistoryEntry, other: &HistoryEntry, same_node: bool) -> bool {
    // A pending operation has a negative call id, and is newer than any that is complete.
    let rank = |entry: &HistoryEntry| (entry.call_id < 0, entry.call_id);
    if same_node && (entry.call_id < 0 || entry.call_id != other.call_id) {
        return rank(entry) > rank(other);
    }
    let times = entry.last_rc_change.zip(other.last_rc_change);
    times.is_some_and(|(time, other_time)| time > other_time)
}
