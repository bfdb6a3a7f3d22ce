//! Replays the operation history of one resource on one node, from the oldest entry to the newest.
//!
//! The result is the resource's current role on the node, whether it has failed, and how to
//! recover. The module `running` then draws the consequences.

use super::on_fail::{OnFail, Recovery, recovery};
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::leading_integer;
use crate::cib::{HistoryEntry, HistoryResource, INFINITY};
use crate::reason::Cause;
use crate::state::action::Actions;
use crate::state::builder::ActionBuilder;
use crate::state::cluster::{Cluster, History};
use crate::state::digest::{Invocation, ParamChange};
use crate::state::entry::{entries_by_age, last_start_and_stop};
use crate::state::failcount::Failures;
use crate::state::order_flags::OrderFlags;
use crate::state::result::{rc, status};
use crate::state::role::Role;
use crate::state::scores::Scores;
use crate::state::status::{ResourceStatus, Status};
use crate::state::task::Task;

pub(super) struct Replay<'r> {
    pub(super) cluster: &'r Cluster<'r>,
    pub(super) status: &'r mut Status,
    pub(super) scores: &'r mut Scores,
    pub(super) actions: &'r mut Actions,
    pub(super) resource: ResourceId,
    pub(super) node: NodeId,
    /// The most severe reaction that the failures so far call for. A later success can reset it.
    pub(super) on_fail: OnFail,
    last_failure: Option<&'r HistoryEntry>,
}

/// The result of an operation, as it is interpreted.
#[derive(Clone, Copy)]
struct Outcome {
    /// The agent's exit code, with degraded results mapped to success.
    code: i32,
    expected: i32,
    /// One of the constants in `status`.
    status: i32,
    /// True if a failure no longer counts, because of `failure-timeout`.
    expired: bool,
}

impl<'r> Replay<'r> {
    pub(super) fn new(
        cluster: &'r Cluster<'r>,
        status: &'r mut Status,
        scores: &'r mut Scores,
        actions: &'r mut Actions,
        History { node, resource, .. }: History<'_>,
    ) -> Self {
        Self {
            cluster,
            status,
            scores,
            actions,
            resource,
            node,
            on_fail: OnFail::Ignore,
            last_failure: None,
        }
    }

    /// Replays the history. Returns the container of a bundle that must be stopped, if any.
    pub(super) fn run(mut self, record: &'r HistoryResource) -> Option<ResourceId> {
        if let Some(lock) = record.extra.get("shutdown-lock") {
            self.read_lock(leading_integer(lock));
        }
        // The role is determined anew for this node. Afterwards, the resource keeps the highest
        // role that it has on any node.
        let role_elsewhere = core::mem::replace(&mut self.own().role, Role::Unknown);
        let entries = entries_by_age(&record.ops);
        for entry in &entries {
            self.replay_entry(entry);
        }
        self.add_running_operations(&entries);
        let container_to_stop = self.conclude();
        let target_role = self.cluster.target_role(self.resource);
        let own = self.own();
        own.role = own.role.max(role_elsewhere);
        if let Some(target) = target_role
            && (own.next_role == Role::Unknown || target < own.next_role)
        {
            own.next_role = target;
        }
        container_to_stop
    }

    /// Returns the status of the resource whose history this is.
    pub(super) fn own(&mut self) -> &mut ResourceStatus {
        &mut self.status.resources[self.resource]
    }

    pub(super) fn builder(&mut self) -> ActionBuilder<'_> {
        ActionBuilder {
            cluster: self.cluster,
            scores: self.scores,
            status: self.status,
            actions: self.actions,
        }
    }

    /// Handles a `shutdown-lock`, which keeps a resource from moving while its node is shut down.
    /// `since` is in seconds since the Unix epoch.
    fn read_lock(&mut self, since: i64) {
        let (resource, node, config) = (self.resource, self.node, &self.cluster.config);
        if !config.shutdown_lock || since <= 0 {
            return;
        }
        // The lock is part of the history, so deleting the history ends it.
        let reason = if config.has_lock_expired(since, self.cluster.now) {
            "shutdown lock expired"
        } else if self.status[node].online && !self.status[node].shutdown {
            "shutdown lock cleared"
        } else {
            self.own().lock = Some((node, since));
            return;
        };
        self.builder()
            .delete_history(resource, node, OrderFlags::REQUIRES_THEN, reason);
    }

    fn replay_entry(&mut self, entry: &'r HistoryEntry) {
        let (resource, node, release) = (self.resource, self.node, self.cluster.release);
        let task = entry.task();
        let is_ignored = if release.validates_history_entries() {
            !reports_state(&task) || !(-1..=255).contains(&entry.rc)
        } else {
            task == Task::Notify || matches!(task.name(), "meta-data" | "meta_data")
        };
        if is_ignored || entry.status == status::CANCELLED {
            return;
        }
        let may_degrade = task == Task::Monitor || release.any_result_may_be_degraded();
        // An entry that no transition asked for has no expectation to disappoint.
        let expected = entry.transition().map(|(_, expected, _)| expected);
        let mut outcome = Outcome {
            code: match entry.rc {
                rc::DEGRADED if may_degrade => rc::OK,
                rc::DEGRADED_PROMOTED if may_degrade => rc::RUNNING_PROMOTED,
                other => other,
            },
            expected: expected.filter(|code| *code >= 0).unwrap_or(entry.rc),
            status: entry.status,
            expired: self.check_expiry(entry),
        };
        let cannot_run_here = shows_cannot_run(entry);
        if !cannot_run_here && matches!(entry.status, status::DONE | status::ERROR) {
            outcome.status = self.judge_exit_code(entry, outcome);
        }
        // An expired failure is ignored. If it was that of a recurring monitor, the monitor is
        // started anew, so that a lasting failure is reported again.
        if outcome.expired && outcome.code != outcome.expected && outcome.code == entry.rc {
            if entry.interval_ms == 0 {
                return;
            }
            if self.status[node].is_healthy() {
                if entry.digest.is_some() {
                    self.builder()
                        .reschedule(resource, node, &task, entry.interval_ms);
                }
                return;
            }
        }
        if cannot_run_here {
            // This is no failure to recover: the resource is stopped, and stays off this node.
            self.own().role = Role::Stopped;
            self.ban(Some(node), || Cause::Failure(entry.operation_key()));
        } else {
            self.apply_outcome(entry, outcome);
        }
    }

    /// Returns true if the entry's failure has expired. Also schedules clearing the fail count, if
    /// that has expired or the parameters have changed since the failure.
    fn check_expiry(&mut self, entry: &HistoryEntry) -> bool {
        let (resource, node) = (self.resource, self.node);
        let failures = Failures::on(self.cluster, self.status, node);
        let timeout = self.cluster[resource].failure_timeout;
        let changed_at = entry.last_rc_change.unwrap_or(0);
        // A failure only expires together with all newer failures on the node.
        let is_old = timeout > 0
            && changed_at > 0
            && self.cluster.now >= changed_at.saturating_add(timeout)
            && !failures.never_expire(resource)
            && failures.count(resource) == 0;
        // What a successful probe found stays true, however unexpected it was.
        let expired = is_old && !(entry.is_probe() && is_valid_state(entry.rc));
        if is_old && failures.count_with_expired(resource) != 0
            || !expired && self.failed_with_other_params(entry)
        {
            self.builder().clear_fail_count(resource, node);
        }
        expired
    }

    /// Returns true for a failed start or monitor whose parameters have changed since.
    fn failed_with_other_params(&self, entry: &HistoryEntry) -> bool {
        if !entry.is_last_failure() || self.cluster.awaits_host(self.resource) {
            return false;
        }
        let task = match entry.task() {
            _ if entry.is_probe() => Task::Start,
            task @ (Task::Start | Task::Monitor) => task,
            _ => return false,
        };
        let invocation = Invocation {
            cluster: self.cluster,
            resource: self.resource,
            node: self.node,
            task: &task,
            interval_ms: entry.interval_ms,
            container_host: None,
        };
        matches!(
            invocation.compare_digests(entry),
            ParamChange::Restart | ParamChange::Reload
        )
    }

    /// Returns the status of an operation whose agent has run, and records the role that its exit
    /// code shows.
    fn judge_exit_code(&mut self, entry: &HistoryEntry, outcome: Outcome) -> i32 {
        let is_expected = outcome.code == outcome.expected;
        let is_outdated = outcome.expired && !is_expected;
        let ignores_expired = self.cluster.release.expired_results_keep_role();
        let done_if = |succeeded| {
            if succeeded {
                status::DONE
            } else {
                status::ERROR
            }
        };
        match outcome.code {
            // A probe that finds the resource running hasn't failed, even though it expected
            // otherwise.
            rc::OK if entry.is_probe() && outcome.expected == rc::NOT_RUNNING => status::DONE,
            // The operator may stop an unmanaged resource by hand.
            rc::NOT_RUNNING if entry.is_probe() || is_expected || !self.own().managed => {
                if !(is_outdated && ignores_expired) {
                    self.own().role = Role::Stopped;
                    self.forget_failures();
                }
                status::DONE
            }
            rc::RUNNING_PROMOTED | rc::FAILED_PROMOTED => {
                if !is_outdated {
                    self.own().role = Role::Promoted;
                }
                done_if(outcome.code == rc::RUNNING_PROMOTED && (is_expected || entry.is_probe()))
            }
            rc::NOT_CONFIGURED => status::ERROR_FATAL,
            rc::UNIMPLEMENTED if entry.interval_ms != 0 => status::NOT_SUPPORTED,
            rc::UNIMPLEMENTED | rc::NOT_INSTALLED | rc::INVALID_PARAM | rc::INSUFFICIENT_PRIV => {
                // Another stop would fail in the same way, so only fencing could end the resource.
                if entry.task() == Task::Stop
                    && !(outcome.expired && ignores_expired)
                    && !self.status.can_fence(self.cluster, self.scores, self.node)
                {
                    self.status.block(self.resource);
                }
                status::ERROR_HARD
            }
            _ => done_if(is_expected),
        }
    }

    /// Applies an interpreted entry as a pending operation, a success or a failure.
    fn apply_outcome(&mut self, entry: &'r HistoryEntry, outcome: Outcome) {
        let (cluster, node) = (self.cluster, self.node);
        match outcome.status {
            status::PENDING => return self.apply_pending(entry),
            status::DONE => return self.apply_success(entry, outcome.code),
            // The connection to the remote node must have failed, whatever its own history says.
            status::NOT_CONNECTED => {
                if let Some(id) = cluster[node]
                    .connection
                    .filter(|id| self.status[*id].managed)
                {
                    self.status.resources[id].fail();
                }
            }
            _ => {}
        }
        let task = entry.task();
        let recovery = recovery(
            cluster,
            self.status,
            self.resource,
            &task,
            entry.interval_ms,
        );
        let cause = || Cause::Failure(entry.operation_key());
        if outcome.status == status::NOT_INSTALLED {
            // A missing agent can't be ignored.
            if recovery.on_fail == OnFail::Ignore {
                self.on_fail = OnFail::Migrate;
            }
            self.ban(Some(node), cause);
            return self.apply_failure(entry, outcome.code, recovery);
        }
        // A failed stop in a container counts as done, because restarting the container ends the
        // resource too.
        let stops_container = recovery.on_fail == OnFail::RestartContainer && task == Task::Stop;
        if recovery.on_fail == OnFail::Ignore || stops_container {
            self.apply_success(entry, outcome.expected);
            self.own().failure_ignored = true;
            self.on_fail = self.on_fail.max(recovery.on_fail);
            return;
        }
        self.apply_failure(entry, outcome.code, recovery);
        match outcome.status {
            status::ERROR_HARD => self.ban(Some(node), cause),
            status::ERROR_FATAL => self.ban(None, cause),
            _ => {}
        }
    }

    /// Bans the resource, or its whole clone if that is anonymous, from one node or from all.
    fn ban(&mut self, node: Option<NodeId>, cause: impl FnOnce() -> Cause) {
        let cluster = self.cluster;
        let banned = cluster.failure_owner(self.resource);
        self.scores
            .with_cause(cluster, banned, cause, |scores| match node {
                Some(node) => scores.add(cluster, banned, node, -INFINITY),
                None => scores.ban_everywhere(cluster, banned),
            });
    }

    /// Applies an operation that is still in progress.
    fn apply_pending(&mut self, entry: &HistoryEntry) {
        let (resource, node) = (self.resource, self.node);
        let has_failed = self.last_failure.is_some_and(|failure| {
            failure.operation == entry.operation
                && failure.interval_ms == entry.interval_ms
                && failure.last_rc_change >= entry.last_rc_change
        });
        if has_failed && self.cluster.release.failures_end_pending_monitors() {
            return;
        }
        // An operation in progress may succeed at any moment, so its result is assumed.
        match entry.task() {
            Task::Start => {
                self.own().start_pending = true;
                self.set_active();
            }
            Task::Promote => self.own().role = Role::Promoted,
            // The source is lost, so nobody can tell how much of the resource reached the target.
            Task::MigrateTo if self.status[node].unclean => {
                let target = entry.migrate_target();
                if let Some(target) = target.and_then(|name| self.cluster.node_by_name(name)) {
                    self.builder().required(resource, &Task::Stop, target);
                }
            }
            _ => {}
        }
        let own = self.own();
        if own.pending_task.is_none() && !entry.is_probe() {
            own.pending_task = Some(entry.operation.clone());
            own.pending_node = Some(node);
        }
    }

    /// Gives the resource the lowest running role.
    fn set_active(&mut self) {
        let outermost = self.cluster.outermost_group_or_clone(self.resource);
        self.own().role = if self.cluster[outermost].is_promotable() {
            Role::Unpromoted
        } else {
            Role::Started
        };
    }

    /// Applies a successful operation with the exit code `code`.
    fn apply_success(&mut self, entry: &'r HistoryEntry, code: i32) {
        let task = entry.task();
        match task {
            _ if code == rc::NOT_INSTALLED => return self.own().role = Role::Stopped,
            // `judge_exit_code` has already recorded the role.
            _ if code == rc::NOT_RUNNING => return self.recover(),
            Task::Start | Task::MigrateFrom => self.own().role = Role::Started,
            Task::Stop => self.own().role = Role::Stopped,
            Task::Promote => self.own().role = Role::Promoted,
            Task::Demote => self.own().role = Role::Unpromoted,
            Task::MigrateTo => self.migrate_to_succeeded(entry),
            _ if self.own().role < Role::Started => self.set_active(),
            _ => {}
        }
        let recovers = match task {
            Task::Start | Task::MigrateFrom | Task::Stop | Task::Promote => true,
            // A demotion is only a full recovery if it was all that the failure asked for.
            Task::Demote => self.on_fail == OnFail::Demote,
            Task::Monitor => self
                .last_failure
                .is_some_and(|failure| failure.operation_key() == entry.operation_key()),
            _ => false,
        };
        if recovers {
            self.recover();
        }
    }

    /// Forgets earlier failures after a success, unless their reaction is too severe for that.
    fn recover(&mut self) {
        let lasts = match self.on_fail {
            OnFail::Block
            | OnFail::Ignore
            | OnFail::Demote
            | OnFail::Restart
            | OnFail::RestartContainer => false,
            OnFail::ResetRemote => self.cluster.reconnect_interval(self.resource) != 0,
            OnFail::Stop | OnFail::Fence | OnFail::Standby | OnFail::Migrate => true,
        };
        if !lasts {
            self.forget_failures();
        }
    }

    fn forget_failures(&mut self) {
        self.on_fail = OnFail::Ignore;
        self.own().next_role = Role::Unknown;
    }

    fn apply_failure(&mut self, entry: &'r HistoryEntry, code: i32, recovery: Recovery) {
        let (cluster, resource, node) = (self.cluster, self.resource, self.node);
        self.last_failure = Some(entry);
        self.on_fail = self.on_fail.max(recovery.on_fail);
        // A failed operation may have done any part of its work, so assume the role that needs the
        // most cleaning up.
        match entry.task() {
            Task::Stop => {
                let cause = || Cause::Failure(entry.operation_key());
                self.scores.with_cause(cluster, resource, cause, |scores| {
                    scores.add(cluster, resource, node, -INFINITY);
                });
            }
            Task::MigrateFrom => self.migrate_from_failed(entry),
            Task::MigrateTo => self.migrate_to_failed(entry),
            Task::Promote => self.own().role = Role::Promoted,
            Task::Demote if recovery.on_fail == OnFail::Block => {
                self.own().role = Role::Promoted;
                self.own().next_role = Role::Stopped;
            }
            Task::Demote if code == rc::NOT_RUNNING => self.own().role = Role::Stopped,
            // Counting it as promoted would make the recovery repeat the demotion without end.
            Task::Demote => self.own().role = Role::Unpromoted,
            _ => {}
        }
        if self.own().role < Role::Started {
            self.set_active();
        }
        if let Some(role) = recovery.role {
            self.own().next_role = self.own().next_role.max(role);
        }
        if recovery.role == Some(Role::Stopped) {
            self.ban(None, || Cause::OnFail(entry.operation_key()));
        }
    }

    /// Adds an optional action for each recurring operation that is still running, so that it isn't
    /// started again.
    fn add_running_operations(&mut self, entries: &[&HistoryEntry]) {
        let (resource, node) = (self.resource, self.node);
        if !self.status[node].online {
            return;
        }
        // A stop ends all recurring operations, and a start is preceded by one.
        let (start, stop) = last_start_and_stop(entries);
        let first = start.max(stop.map(|stop| stop + 1)).unwrap_or(0);
        for entry in &entries[first..] {
            if entry.interval_ms != 0 && entry.status != status::PENDING {
                self.builder()
                    .action(resource, &entry.task(), entry.interval_ms, Some(node), true);
            }
        }
    }
}

/// Returns true if a probe failed for a reason that means the resource can't run on the node, for
/// example because it isn't installed.
fn shows_cannot_run(entry: &HistoryEntry) -> bool {
    let is_missing = matches!(entry.rc, rc::NOT_INSTALLED | rc::INVALID_PARAM)
        || entry.status == status::NOT_INSTALLED;
    is_missing && entry.is_probe()
}

/// Returns true for the exit codes with which a monitor reports a state instead of an error.
fn is_valid_state(code: i32) -> bool {
    matches!(
        code,
        rc::OK | rc::NOT_RUNNING | rc::RUNNING_PROMOTED | rc::DEGRADED | rc::DEGRADED_PROMOTED
    )
}

/// Returns true for the tasks that can change the known state of a resource.
fn reports_state(task: &Task) -> bool {
    match task {
        Task::Start
        | Task::Stop
        | Task::Monitor
        | Task::Promote
        | Task::Demote
        | Task::MigrateTo
        | Task::MigrateFrom => true,
        // `crm_resource --fail` records its failure under this name.
        other => other.name() == "asyncmon",
    }
}
