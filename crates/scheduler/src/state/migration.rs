//! Interprets the history of live migrations that are in progress or were interrupted.
//!
//! A migration consists of `migrate_to` on the source, `migrate_from` on the target, and a stop on
//! the source. The resource may be active on either node or both, depending on which of these have
//! been recorded.

use super::Role;
use super::cluster::WorkingSet;
use super::history::HistoryScan;
use super::result::{rc, status};
use crate::arena::{NodeId, RscId};
use crate::cib::HistoryEntry;

impl<'a> WorkingSet<'a> {
    /// Returns the history entries of a resource on a node.
    fn entries_on(&self, rsc: RscId, node: NodeId) -> &'a [HistoryEntry] {
        let names = [&*self.rscs[rsc].id, self.rscs[rsc].history_name()];
        let n = &self.nodes[node];
        self.cib
            .status
            .nodes
            .iter()
            .filter(|s| s.attrs.id() == &*n.id || s.attrs.get("uname") == Some(&*n.uname))
            .flat_map(|s| &s.history)
            .find(|h| names.contains(&&*h.id))
            .map_or(&[], |h| &h.ops)
    }

    /// Returns the resource's entry for the one-time `task` on the node. If `source` is given, the
    /// migration's other node must have that name.
    fn last_entry(
        &self,
        rsc: RscId,
        node: NodeId,
        task: &str,
        source: Option<&str>,
    ) -> Option<&'a HistoryEntry> {
        self.entries_on(rsc, node).iter().find(|e| {
            &*e.operation == task
                && e.interval_ms == 0
                && source.is_none_or(|s| {
                    let peer = if task == "migrate_to" {
                        e.migrate_target()
                    } else {
                        e.migrate_source()
                    };
                    peer == Some(s)
                })
        })
    }

    /// Returns the source and target of a migration, as named by an entry on one of them.
    fn source_and_target(&self, entry: &HistoryEntry) -> Option<(NodeId, NodeId)> {
        let source = self.node_by_name(entry.migrate_source()?)?;
        let target = self.node_by_name(entry.migrate_target()?)?;
        Some((source, target))
    }

    /// Returns true if an operation other than a monitor is newer than `entry`.
    fn has_newer_action(
        &self,
        rsc: RscId,
        node: NodeId,
        entry: &HistoryEntry,
        same_node: bool,
    ) -> bool {
        self.entries_on(rsc, node).iter().any(|e| {
            matches!(
                &*e.operation,
                "start" | "stop" | "migrate_from" | "migrate_to"
            ) && !core::ptr::eq(e, entry)
                && is_newer(e, entry, same_node)
        })
    }

    /// Returns true if a monitor newer than `entry` found the resource not running.
    fn not_running_since(
        &self,
        rsc: RscId,
        node: NodeId,
        entry: &HistoryEntry,
        same_node: bool,
    ) -> bool {
        self.entries_on(rsc, node)
            .iter()
            .find(|e| &*e.operation == "monitor" && succeeded_with(e, rc::NOT_RUNNING))
            .is_some_and(|e| is_newer(e, entry, same_node))
    }

    /// Returns true if the node has a result for the resource that is newer than the migration.
    /// `own` is the migration's entry on this node, and `other` its entry on the other node. `own`
    /// is preferred, because call ids are only comparable on the same node.
    fn state_since(
        &self,
        rsc: RscId,
        node: NodeId,
        own: Option<&HistoryEntry>,
        other: Option<&HistoryEntry>,
    ) -> bool {
        let Some(entry) = own.or(other) else {
            return false;
        };
        let same_node = own.is_some();
        self.has_newer_action(rsc, node, entry, same_node)
            || self.not_running_since(rsc, node, entry, same_node)
    }

    /// Returns true if the state on a node is unknown.
    fn unknown_on(&self, rsc: RscId, node: NodeId) -> bool {
        self.entries_on(rsc, node)
            .iter()
            .all(|e| e.rc == rc::UNKNOWN)
    }

    /// Handles a successful `migrate_to` on the source.
    pub(super) fn migrated_away(&mut self, scan: &HistoryScan<'a>, entry: &'a HistoryEntry) {
        let rsc = scan.rsc;
        let Some((source, target)) = self.source_and_target(entry).filter(|e| e.0 == scan.node)
        else {
            return;
        };
        let source_name = self.nodes[source].uname.clone();
        let source_newer = self.has_newer_action(rsc, source, entry, true);
        let from = self.last_entry(rsc, target, "migrate_from", Some(&source_name));
        if from.is_some() && source_newer {
            return;
        }
        let target_newer = self.state_since(rsc, target, from, Some(entry));
        if source_newer && target_newer {
            return;
        }
        if from.is_some_and(|f| succeeded_with(f, rc::OK)) {
            // The migration succeeded; only the source still has to be cleaned up.
            self.rscs[rsc].role = Role::Stopped;
            self.rscs[rsc].uncleaned_sources.push(source);
            return;
        }
        self.rscs[rsc].role = Role::Started;
        let up = self.nodes[target].online;
        let active = !target_newer && up;
        if from.is_some_and(|f| f.status != status::PENDING) {
            if active {
                self.add_running(rsc, target, true);
            } else {
                self.must_recover(rsc);
            }
            return;
        }
        // The history of the target has been cleared: a probe will determine its state.
        if up && self.unknown_on(rsc, target) {
            return;
        }
        if active {
            self.add_running(rsc, target, false);
            if self.nodes[source].online {
                self.rscs[rsc].migrating = Some((source, target));
            }
        } else if !source_newer {
            self.must_recover(rsc);
        }
    }

    /// Marks a resource as failed, so that it is stopped and not migrated again.
    fn must_recover(&mut self, rsc: RscId) {
        let r = &mut self.rscs[rsc];
        r.failed = true;
        r.must_stop = true;
        r.allow_migrate = false;
    }

    /// Handles a failed `migrate_to`: the resource may also be running on the target.
    pub(super) fn migrate_to_failed(&mut self, scan: &HistoryScan<'a>, entry: &'a HistoryEntry) {
        let rsc = scan.rsc;
        let Some((source, target)) = self.source_and_target(entry).filter(|e| e.0 == scan.node)
        else {
            return;
        };
        self.rscs[rsc].role = Role::Started;
        let source_name = self.nodes[source].uname.clone();
        let from = self
            .last_entry(rsc, target, "migrate_from", Some(&source_name))
            .filter(|f| succeeded_with(f, rc::OK));
        if !self.unknown_on(rsc, target) && !self.state_since(rsc, target, from, Some(entry)) {
            if self.nodes[target].online {
                self.add_running(rsc, target, false);
            }
        } else if !self.has_newer_action(rsc, source, entry, true) {
            self.rscs[rsc].uncleaned_sources.push(source);
        }
    }

    /// Handles a failed `migrate_from`: the resource may still be running on the source.
    pub(super) fn migrate_from_failed(&mut self, scan: &HistoryScan<'a>, entry: &'a HistoryEntry) {
        let rsc = scan.rsc;
        let Some((source, target)) = self.source_and_target(entry).filter(|e| e.1 == scan.node)
        else {
            return;
        };
        self.rscs[rsc].role = Role::Started;
        let target_name = self.nodes[target].uname.clone();
        let to = self
            .last_entry(rsc, source, "migrate_to", Some(&target_name))
            .filter(|t| succeeded_with(t, rc::OK));
        if !self.state_since(rsc, source, to, Some(entry)) && self.nodes[source].online {
            self.add_running(rsc, source, true);
        }
    }
}

fn succeeded_with(entry: &HistoryEntry, code: i32) -> bool {
    entry.status == status::DONE && entry.rc == code
}

/// Returns true if `a` is newer than `b`; call ids are only comparable on the same node.
fn is_newer(a: &HistoryEntry, b: &HistoryEntry, same_node: bool) -> bool {
    if same_node && (a.call_id < 0 || b.call_id < 0 || a.call_id != b.call_id) {
        if (a.call_id < 0) != (b.call_id < 0) {
            return a.call_id < 0;
        }
        return a.call_id > b.call_id;
    }
    match (a.last_rc_change, b.last_rc_change) {
        (Some(x), Some(y)) => x > y,
        _ => false,
    }
}
