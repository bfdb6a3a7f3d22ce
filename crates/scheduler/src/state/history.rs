//! Replays the operation history of each resource on each node, from the oldest entry to the
//! newest.
//!
//! The result is the resource's current role on the node, whether it has failed, and how to
//! recover. The module `running` then draws the consequences.

use alloc::vec::Vec;

use super::Role;
use super::cluster::WorkingSet;
use super::entry::{active_range, entries_by_age, key_of};
use super::operation::OnFail;
use super::result::{rc, status};
use crate::arena::{NodeId, RscId};
use crate::cib::{HistoryEntry, HistoryResource, INFINITY, Text};
use crate::reason::Cause;

/// The tasks that can change the known state of a resource.
const KNOWN: [&str; 8] = [
    "asyncmon",
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "migrate_to",
    "migrate_from",
];

/// The state of replaying the history of one resource on one node.
pub(super) struct HistoryScan<'a> {
    /// The resource.
    pub(super) rsc: RscId,
    /// The node.
    pub(super) node: NodeId,
    /// Entries sorted by age, oldest first.
    pub(super) entries: Vec<&'a HistoryEntry>,
    /// The most severe reaction that the failures so far call for. A later success can reset it.
    pub(super) on_fail: OnFail,
    /// The newest failed entry so far.
    pub(super) last_failure: Option<&'a HistoryEntry>,
}

impl<'a> WorkingSet<'a> {
    /// Replays all histories of a node. `state` is the index of its entry in the status section.
    pub(super) fn replay_history(&mut self, node: NodeId, state: usize) {
        let cib = self.cib;
        for (index, history) in cib.status.nodes[state].history.iter().enumerate() {
            self.replay_resource_history(node, history, (state, index));
        }
    }

    fn replay_resource_history(
        &mut self,
        node: NodeId,
        history: &'a HistoryResource,
        place: (usize, usize),
    ) {
        let lock = history.extra.get("shutdown-lock");
        if history.ops.is_empty() && lock.is_none() {
            return;
        }
        let rsc = match self.find_in_history(node, &history.id, place.1) {
            Some(rsc) => rsc,
            None if history.ops.is_empty() => return,
            None => self.create_orphan(history),
        };
        if let Some(lock) = lock {
            self.read_lock(rsc, node, lock);
        }
        self.histories.push((node, rsc, place.0, place.1));
        let entries = entries_by_age(&history.ops);
        // The role is determined anew for this node. Afterwards, the resource keeps the highest
        // role that it has on any node.
        let saved = core::mem::replace(&mut self.rscs[rsc].role, Role::Unknown);
        let mut scan = HistoryScan {
            rsc,
            node,
            entries,
            on_fail: OnFail::Ignore,
            last_failure: None,
        };
        for i in 0..scan.entries.len() {
            let entry = scan.entries[i];
            self.replay_entry(&mut scan, entry);
        }
        self.recurring_history(&scan);
        self.state_after(&scan);
        if let Some(wanted) = self.target_role(rsc) {
            let r = &mut self.rscs[rsc];
            if r.next_role == Role::Unknown || wanted < r.next_role {
                r.next_role = wanted;
            }
        }
        let r = &mut self.rscs[rsc];
        r.role = r.role.max(saved);
    }

    /// Handles a `shutdown-lock`, which keeps a resource from moving while its node is shut down,
    /// for a limited time.
    fn read_lock(&mut self, rsc: RscId, node: NodeId, lock: &str) {
        let time = crate::cib::value::leading_integer(lock);
        if !self.config.shutdown_lock || time <= 0 {
            return;
        }
        let limit = self.config.shutdown_lock_limit;
        if limit > 0 && self.now > time + limit {
            self.schedule_history_deletion(rsc, node, true, "shutdown lock expired");
            return;
        }
        let online = self.nodes[node].online;
        let shutting = self.nodes[node].shutdown;
        if !online || shutting {
            self.rscs[rsc].lock_node = Some(node);
            self.rscs[rsc].lock_time = time;
        } else {
            self.schedule_history_deletion(rsc, node, true, "shutdown lock cleared");
        }
    }

    /// Applies one history entry to the state of the resource.
    fn replay_entry(&mut self, scan: &mut HistoryScan<'a>, entry: &'a HistoryEntry) {
        let task = &*entry.operation;
        let ignored = if self.rules.validates_history_entries() {
            !KNOWN.contains(&task) || !(-1..=255).contains(&entry.rc)
        } else {
            matches!(task, "notify" | "meta-data" | "meta_data")
        };
        if ignored || entry.status == status::CANCELLED {
            return;
        }
        let mut op = InterpretedEntry::new(entry);
        let expired = self.expired(scan, entry, &op);
        let real = op.rc;
        let may_degrade = op.is_monitor() || self.rules.any_result_may_be_degraded();
        op.rc = match op.rc {
            rc::DEGRADED if may_degrade => rc::OK,
            rc::DEGRADED_PROMOTED if may_degrade => rc::RUNNING_PROMOTED,
            other => other,
        };
        let masked = masks_probe_failure(entry, op.rc, op.status);
        if !masked && (op.status == status::DONE || op.status == status::ERROR) {
            self.final_status(scan, &mut op, expired);
        }
        // An expired failure is ignored. If it was that of a recurring monitor, the monitor is
        // started anew.
        if expired && op.expected != op.rc && real == op.rc {
            let n = &self.nodes[scan.node];
            if entry.interval_ms == 0 {
                return;
            } else if n.online && !n.unclean {
                self.reschedule(scan.rsc, scan.node, entry);
                return;
            }
        }
        if masked {
            self.mask_probe_failure(scan, entry);
            return;
        }
        self.apply_outcome(scan, entry, &op);
    }

    /// Sets the operation's status by comparing its exit code with the expected one.
    fn final_status(
        &mut self,
        scan: &mut HistoryScan<'a>,
        op: &mut InterpretedEntry<'_>,
        expired: bool,
    ) {
        op.status = if op.rc == op.expected {
            status::DONE
        } else {
            status::ERROR
        };
        let probe = op.is_probe();
        let rsc = scan.rsc;
        match op.rc {
            // A probe that finds the resource running hasn't failed, even though it expected
            // otherwise.
            rc::OK if probe && op.expected == rc::NOT_RUNNING => op.status = status::DONE,
            rc::NOT_RUNNING if probe || op.expected == op.rc || !self.rscs[rsc].managed => {
                op.status = status::DONE;
                if expired && op.rc != op.expected && self.rules.expired_results_keep_role() {
                    return;
                }
                self.rscs[rsc].role = Role::Stopped;
                scan.on_fail = OnFail::Ignore;
                self.rscs[rsc].next_role = Role::Unknown;
            }
            rc::RUNNING_PROMOTED => {
                if probe && op.rc != op.expected {
                    op.status = status::DONE;
                }
                if !expired || op.rc == op.expected {
                    self.rscs[rsc].role = Role::Promoted;
                }
            }
            rc::FAILED_PROMOTED => {
                if !expired || op.rc == op.expected {
                    self.rscs[rsc].role = Role::Promoted;
                }
                op.status = status::ERROR;
            }
            rc::NOT_CONFIGURED => op.status = status::ERROR_FATAL,
            rc::UNIMPLEMENTED if op.entry.interval_ms != 0 => op.status = status::NOT_SUPPORTED,
            rc::UNIMPLEMENTED | rc::NOT_INSTALLED | rc::INVALID_PARAM | rc::INSUFFICIENT_PRIV => {
                if !expired || !self.rules.expired_results_keep_role() {
                    self.block_unless_fenced(scan, op.entry);
                }
                op.status = status::ERROR_HARD;
            }
            _ => {}
        }
    }

    /// Blocks a resource whose stop failed on a node that can't be fenced.
    fn block_unless_fenced(&mut self, scan: &HistoryScan<'a>, entry: &HistoryEntry) {
        if &*entry.operation == "stop" && !self.can_fence(scan.node) {
            let r = &mut self.rscs[scan.rsc];
            r.managed = false;
            r.blocked = true;
        }
    }

    /// Applies an interpreted entry as a pending operation, a success or a failure.
    fn apply_outcome(
        &mut self,
        scan: &mut HistoryScan<'a>,
        entry: &'a HistoryEntry,
        op: &InterpretedEntry<'_>,
    ) {
        match op.status {
            status::PENDING => return self.apply_pending(scan, entry),
            status::DONE => return self.apply_success(scan, entry, op.rc),
            status::NOT_INSTALLED => {
                let (fail, role) = self.on_fail(scan.rsc, &entry.operation, entry.interval_ms);
                if fail == OnFail::Ignore {
                    scan.on_fail = OnFail::Migrate;
                }
                self.ban_for_failure(scan, entry, Some(scan.node));
                return self.apply_failure(scan, entry, op.rc, fail, role);
            }
            // The executor wasn't connected to the remote node, so the connection must have failed,
            // whatever its own history says.
            8 => {
                if let Some(r) = self.nodes[scan.node]
                    .connection
                    .filter(|r| self.rscs[*r].managed)
                {
                    self.rscs[r].failed = true;
                    self.rscs[r].must_stop = true;
                }
            }
            _ => {}
        }
        let (fail, role) = self.on_fail(scan.rsc, &entry.operation, entry.interval_ms);
        let container_stop = fail == OnFail::RestartContainer && &*entry.operation == "stop";
        if fail == OnFail::Ignore || container_stop {
            self.apply_success(scan, entry, op.expected);
            self.rscs[scan.rsc].failure_ignored = true;
            if fail == OnFail::RestartContainer && scan.on_fail <= OnFail::Restart {
                scan.on_fail = fail;
            }
            return;
        }
        self.apply_failure(scan, entry, op.rc, fail, role);
        match op.status {
            status::ERROR_HARD => self.ban_for_failure(scan, entry, Some(scan.node)),
            status::ERROR_FATAL => self.ban_for_failure(scan, entry, None),
            _ => {}
        }
    }

    fn ban_for_failure(
        &mut self,
        scan: &HistoryScan<'a>,
        entry: &HistoryEntry,
        node: Option<NodeId>,
    ) {
        let whole = self.outermost_group_or_clone(scan.rsc);
        let cause = |_: &Self| Cause::Failure(Text::from(key_of(entry)));
        self.with_cause(whole, cause, |c| c.ban_all_instances(scan.rsc, node));
    }

    /// Bans a resource (for an anonymous clone, the whole clone) from one node or all.
    pub(super) fn ban_all_instances(&mut self, rsc: RscId, node: Option<NodeId>) {
        let whole = if self.rscs[rsc].unique {
            rsc
        } else {
            self.outermost_group_or_clone(rsc)
        };
        match node {
            Some(node) => self.add_location_score(whole, node, -INFINITY),
            None => self.ban_everywhere(whole),
        }
    }

    /// Handles a probe that failed because the resource can't run on the node, for example because
    /// it isn't installed. The resource counts as stopped, and the node is banned.
    fn mask_probe_failure(&mut self, scan: &mut HistoryScan<'a>, entry: &'a HistoryEntry) {
        self.apply_success(scan, entry, rc::NOT_INSTALLED);
        self.ban_for_failure(scan, entry, Some(scan.node));
    }

    /// Applies an operation that is still in progress.
    fn apply_pending(&mut self, scan: &HistoryScan<'a>, entry: &'a HistoryEntry) {
        let rsc = scan.rsc;
        let ended = |failure: &HistoryEntry| {
            failure.operation == entry.operation
                && failure.interval_ms == entry.interval_ms
                && failure.last_rc_change >= entry.last_rc_change
        };
        if scan.last_failure.is_some_and(ended) && self.rules.failures_end_pending_monitors() {
            return;
        }
        match &*entry.operation {
            "start" => {
                self.rscs[rsc].start_pending = true;
                self.set_active(rsc);
            }
            "promote" => self.rscs[rsc].role = Role::Promoted,
            "migrate_to" if self.nodes[scan.node].unclean => {
                let target = entry.migrate_target().and_then(|t| self.node_by_name(t));
                if let Some(target) = target {
                    self.stop_action(rsc, target, false);
                }
            }
            _ => {}
        }
        let r = &mut self.rscs[rsc];
        if r.pending_task.is_none() && (entry.interval_ms != 0 || &*entry.operation != "monitor") {
            r.pending_task = Some(entry.operation.clone());
            r.pending_node = Some(scan.node);
        }
    }

    /// Gives the resource the lowest running role: `Unpromoted` in a promotable clone, and
    /// otherwise `Started`.
    pub(super) fn set_active(&mut self, rsc: RscId) {
        let top = self.outermost_group_or_clone(rsc);
        self.rscs[rsc].role = if self.rscs[top].promotable {
            Role::Unpromoted
        } else {
            Role::Started
        };
    }

    /// Applies a successful operation with the exit code `code`.
    fn apply_success(&mut self, scan: &mut HistoryScan<'a>, entry: &'a HistoryEntry, code: i32) {
        let rsc = scan.rsc;
        let mut clears = false;
        let below = self.rscs[rsc].role < Role::Started;
        if code == rc::NOT_INSTALLED || masks_probe_failure(entry, entry.rc, entry.status) {
            self.rscs[rsc].role = Role::Stopped;
        } else if code == rc::NOT_RUNNING {
            clears = true;
        } else {
            match &*entry.operation {
                "monitor" => {
                    clears = scan
                        .last_failure
                        .is_some_and(|f| key_of(f) == key_of(entry));
                    if below {
                        self.set_active(rsc);
                    }
                }
                "start" | "migrate_from" => {
                    self.rscs[rsc].role = Role::Started;
                    clears = true;
                }
                "stop" => {
                    self.rscs[rsc].role = Role::Stopped;
                    clears = true;
                }
                "promote" => {
                    self.rscs[rsc].role = Role::Promoted;
                    clears = true;
                }
                "demote" => {
                    clears = scan.on_fail == OnFail::Demote;
                    self.rscs[rsc].role = Role::Unpromoted;
                }
                "migrate_to" => self.migrated_away(scan, entry),
                _ if below => self.set_active(rsc),
                _ => {}
            }
        }
        if clears {
            self.clear_failure(scan);
        }
    }

    /// Forgets earlier failures after a success, unless their reaction is too severe for that.
    fn clear_failure(&mut self, scan: &mut HistoryScan<'a>) {
        let cleared = match scan.on_fail {
            OnFail::Block
            | OnFail::Ignore
            | OnFail::Demote
            | OnFail::Restart
            | OnFail::RestartContainer => true,
            OnFail::ResetRemote => self.reconnect_interval(scan.rsc) == 0,
            OnFail::Stop | OnFail::Fence | OnFail::Standby | OnFail::Migrate => false,
        };
        if cleared {
            scan.on_fail = OnFail::Ignore;
            self.rscs[scan.rsc].next_role = Role::Unknown;
        }
    }

    /// Returns the `reconnect_interval` of a remote connection, in milliseconds.
    pub(crate) fn reconnect_interval(&self, rsc: RscId) -> u32 {
        let params = self.params(rsc, None);
        crate::cib::value::interval_ms(params.get("reconnect_interval").map(|v| &**v))
    }

    /// Applies a failed operation, whose configured reaction is `fail`.
    fn apply_failure(
        &mut self,
        scan: &mut HistoryScan<'a>,
        entry: &'a HistoryEntry,
        code: i32,
        fail: OnFail,
        fail_role: Option<Role>,
    ) {
        let rsc = scan.rsc;
        scan.last_failure = Some(entry);
        scan.on_fail = scan.on_fail.max(fail);
        match &*entry.operation {
            "stop" => {
                let cause = |_: &Self| Cause::Failure(Text::from(key_of(entry)));
                self.with_cause(rsc, cause, |c| {
                    c.add_location_score(rsc, scan.node, -INFINITY);
                });
            }
            "migrate_from" => self.migrate_from_failed(scan, entry),
            "migrate_to" => self.migrate_to_failed(scan, entry),
            "promote" => self.rscs[rsc].role = Role::Promoted,
            "demote" if fail == OnFail::Block => {
                self.rscs[rsc].role = Role::Promoted;
                self.rscs[rsc].next_role = Role::Stopped;
            }
            "demote" if code == rc::NOT_RUNNING => self.rscs[rsc].role = Role::Stopped,
            "demote" => self.rscs[rsc].role = Role::Unpromoted,
            _ => {}
        }
        let probe = &*entry.operation == "monitor" && entry.interval_ms == 0;
        if probe && code == rc::NOT_INSTALLED {
            self.rscs[rsc].role = Role::Stopped;
        } else if self.rscs[rsc].role < Role::Started {
            self.set_active(rsc);
        }
        if let Some(role) = fail_role {
            let r = &mut self.rscs[rsc];
            if role != Role::Started && r.next_role < role {
                r.next_role = role;
            }
            if role == Role::Stopped {
                let whole = self.outermost_group_or_clone(rsc);
                let cause = |_: &Self| Cause::OnFail(Text::from(key_of(entry)));
                self.with_cause(whole, cause, |c| c.ban_all_instances(rsc, None));
            }
        }
    }

    /// Adds an optional action for each recurring operation that is still running, so that it isn't
    /// started again.
    fn recurring_history(&mut self, scan: &HistoryScan<'a>) {
        if !self.nodes[scan.node].online {
            return;
        }
        let (start, stop) = active_range(&scan.entries);
        for (i, entry) in scan.entries.iter().enumerate() {
            let i = isize::try_from(i).unwrap_or(isize::MAX);
            let past = start < stop && i <= stop || i < start;
            if past || entry.interval_ms == 0 || entry.status == status::PENDING {
                continue;
            }
            self.rsc_action(
                scan.rsc,
                &entry.operation,
                entry.interval_ms,
                Some(scan.node),
                true,
            );
        }
    }
}

/// An entry with its interpreted exit code and status.
pub(super) struct InterpretedEntry<'e> {
    /// The entry in the history.
    pub(super) entry: &'e HistoryEntry,
    /// The agent's exit code, with degraded results mapped to success.
    pub(super) rc: i32,
    /// The exit code that was expected.
    pub(super) expected: i32,
    /// The operation's status, one of the constants in `status`.
    pub(super) status: i32,
}

impl<'e> InterpretedEntry<'e> {
    fn new(entry: &'e HistoryEntry) -> Self {
        let expected = entry
            .transition()
            .map_or(entry.rc, |(_, expected, _)| expected);
        let expected = if expected < 0 { entry.rc } else { expected };
        Self {
            entry,
            rc: entry.rc,
            expected,
            status: entry.status,
        }
    }

    pub(super) fn is_monitor(&self) -> bool {
        &*self.entry.operation == "monitor"
    }

    pub(super) fn is_probe(&self) -> bool {
        self.is_monitor() && self.entry.interval_ms == 0
    }
}

/// Returns true if a probe failed for a reason that means the resource can't run there.
fn masks_probe_failure(entry: &HistoryEntry, code: i32, state: i32) -> bool {
    let probe = &*entry.operation == "monitor" && entry.interval_ms == 0;
    probe
        && (matches!(code, rc::NOT_INSTALLED | rc::INVALID_PARAM) || state == status::NOT_INSTALLED)
}
