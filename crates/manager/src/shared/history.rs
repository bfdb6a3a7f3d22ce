//! The operation history of a resource on a node: the last outcome of each operation, as in the
//! status section of a CIB.
//!
//! The scheduler reads the state of each resource from this history, and the manager uses it to
//! tell whether a node may hold a resource.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cell::OnceCell;

use ringwright_scheduler::cib::{HistoryEntry, HistoryResource, shared_text};
use ringwright_scheduler::digest;
use serde::{Deserialize, Serialize};

use crate::resource::{Agent, ExitCode, LOG_LINES_MAX, Operation, Outcome, one_line};

/// The UUID that is written into transition keys where Pacemaker names the controller that made the
/// transition. It is constant, because here all members make each transition.
pub(crate) const CONTROLLER: &str = "72696e67-7772-6967-6874-000000000000";

/// Key of the digest of all parameters in [`Record::digests`].
pub(crate) const DIGEST: &str = "op-digest";

/// The key in [`Record::digests`] of the list of parameters that can't be reloaded.
const FORCE_RESTART: &str = "op-force-restart";
/// The key in [`Record::digests`] of the digest of those parameters.
const RESTART_DIGEST: &str = "op-restart-digest";

/// The outcome of one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Pacemaker's `call-id`: it increases with every operation on the node, and so orders the
    /// records.
    pub call: u32,
    /// The operation.
    pub operation: Operation,
    /// Interval of a recurring operation in milliseconds; 0 for all others.
    pub interval_ms: u32,
    /// `op-status` in a CIB; 0 means done.
    pub status: u8,
    /// OCF exit code.
    pub code: u8,
    /// The exit code that the planner expected.
    pub expected: u8,
    /// The number of the transition, and the number of the step in it.
    pub transition: (u32, u32),
    /// When the outcome last changed, in seconds since 1970.
    pub changed: u64,
    /// Time taken, in milliseconds.
    pub took_ms: u32,
    /// The reason, in one line.
    pub reason: String,
    /// The last lines that the agent logged, if the operation failed.
    pub log: Vec<String>,
    /// Digests of the parameters used: attributes of `lrm_rsc_op` such as `op-digest`.
    pub digests: BTreeMap<String, String>,
}

impl Record {
    pub(crate) fn set(&mut self, outcome: &Outcome) {
        self.status = outcome.execution.op_status();
        self.code = outcome.code.into();
        self.took_ms = u32::try_from(outcome.took.as_millis()).unwrap_or(u32::MAX);
        self.reason.clone_from(&outcome.reason);
        // If an agent returns this for a stop, it found nothing running, which is the desired
        // result.
        if self.operation == Operation::Stop && outcome.code == ExitCode::NotRunning {
            self.code = 0;
        }
        // A probe that finds a resource running has not failed in a way that a log would explain.
        if self.failed() && !outcome.runs() {
            self.log = outcome
                .log
                .iter()
                .take(LOG_LINES_MAX)
                .map(|line| one_line(line))
                .collect();
        }
    }

    /// Records the parameters whose change needs a restart. For a change of any other parameter,
    /// the scheduler then plans a reload.
    pub(crate) fn allow_reload(
        &mut self,
        parameters: &BTreeMap<String, String>,
        restart: &[String],
    ) {
        let kept = parameters.iter().filter(|(name, _)| restart.contains(name));
        let kept = kept.map(|(name, value)| (name.as_str().into(), value.as_str().into()));
        self.digests
            .insert(FORCE_RESTART.into(), format!(" {} ", restart.join(" ")));
        self.digests
            .insert(RESTART_DIGEST.into(), digest(&kept.collect()));
    }

    /// Returns true if the agent itself tried to stop the resource and failed or timed out. An
    /// agent that is missing, lacks privileges or doesn't support the action says nothing about the
    /// machine.
    #[must_use]
    pub fn is_agent_stop_failure(&self) -> bool {
        let tried = matches!((self.status, self.code), (2, _) | (0, 1 | 8..));
        self.operation == Operation::Stop && tried
    }

    /// Returns true if the outcome isn't what the planner expected.
    #[must_use]
    pub fn failed(&self) -> bool {
        let is_other = self.status != 0 || self.code != self.expected;
        // The result of a notification is ignored.
        is_other && self.operation != Operation::Notify
    }

    /// Digest of the parameters used.
    pub(crate) fn digest(&self) -> &str {
        self.digests.get(DIGEST).map_or("", String::as_str)
    }

    /// Returns the operation and interval as in `fail-count-RSC#start_0`.
    #[must_use]
    pub fn key(&self) -> String {
        format!("{}_{}", self.operation, self.interval_ms)
    }

    /// Converts the record to an `lrm_rsc_op` element, whose id ends with `slot`.
    fn entry(&self, resource: &str, slot: &str) -> HistoryEntry {
        let (transition, step) = self.transition;
        let mut entry = HistoryEntry {
            id: format!("{resource}_{slot}").into(),
            operation: shared_text(self.operation.name()),
            key: Some(format!("{resource}_{}", self.key()).into()),
            interval_ms: self.interval_ms,
            call_id: i32::try_from(self.call).unwrap_or(i32::MAX),
            rc: self.code.into(),
            status: self.status.into(),
            transition_key: Some(
                format!("{step}:{transition}:{}:{CONTROLLER}", self.expected).into(),
            ),
            last_rc_change: i64::try_from(self.changed).ok(),
            exec_time: Some(self.took_ms),
            queue_time: Some(0),
            ..HistoryEntry::default()
        };
        if !self.reason.is_empty() {
            entry.rare_mut().exit_reason = Some(self.reason.as_str().into());
        }
        for (name, value) in &self.digests {
            let value = Some(value.as_str().into());
            match name.as_str() {
                DIGEST => entry.digest = value,
                RESTART_DIGEST => entry.rare_mut().restart_digest = value,
                FORCE_RESTART => entry.rare_mut().force_restart = value,
                "migrate_source" => entry.rare_mut().migrate_source = value,
                "migrate_target" => entry.rare_mut().migrate_target = value,
                _ => entry.extra.set(name, value.as_deref().unwrap_or("")),
            }
        }
        entry
    }
}

/// History of a resource on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// The resource's agent.
    pub agent: Agent,
    /// The last outcomes, by the suffix of their id in a CIB.
    records: BTreeMap<String, Record>,
    /// Values that are computed from `records` when they are first needed.
    #[serde(skip)]
    derived: DerivedValues,
}

/// Cached values that follow from the records. They are cached because each plan reads the
/// histories of all resources on all nodes.
#[derive(Clone, Debug, Default)]
struct DerivedValues {
    /// The history as in a CIB.
    converted: OnceCell<Arc<HistoryResource>>,
    /// Whether the last operation was a stop that failed.
    failed_to_stop: OnceCell<bool>,
}

impl PartialEq for DerivedValues {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for DerivedValues {}

impl History {
    pub(crate) fn new(agent: Agent) -> Self {
        Self {
            agent,
            records: BTreeMap::new(),
            derived: DerivedValues::default(),
        }
    }

    /// The last outcomes, by the suffix that a CIB adds to the resource's id: `last_0`,
    /// `last_failure_0`, `monitor_30000`.
    #[must_use]
    pub fn records(&self) -> &BTreeMap<String, Record> {
        &self.records
    }

    /// Returns the records for modification, and clears the cached values.
    fn records_mut(&mut self) -> &mut BTreeMap<String, Record> {
        self.derived = DerivedValues::default();
        &mut self.records
    }

    /// Removes the record with this suffix.
    pub(crate) fn forget(&mut self, slot: &str) {
        self.records_mut().remove(slot);
    }

    /// Stores an outcome under the suffix that a CIB uses for it. A failure is kept beside the last
    /// success. Notifications change nothing, and aren't stored.
    pub(crate) fn insert(&mut self, mut record: Record) {
        let failed = record.failed();
        match record.operation {
            Operation::Notify => return,
            // The scheduler doesn't know records of reloads. A failed reload is recorded as a
            // failed monitor.
            Operation::ReloadAgent if failed => record.operation = Operation::Monitor,
            Operation::ReloadAgent => {
                // The scheduler compares the parameters of every record, also of an old probe that
                // found the resource running.
                let records = self.records_mut().values_mut();
                for last in records.filter(|record| record.interval_ms == 0) {
                    last.digests.extend(record.digests.clone());
                }
                return;
            }
            _ => {}
        }
        if matches!(
            record.operation,
            Operation::MigrateTo | Operation::MigrateFrom
        ) {
            self.records_mut().insert(record.key(), record.clone());
        }
        if record.interval_ms == 0 {
            let found_nothing = record.operation == Operation::Monitor && record.code == 7;
            if !failed && (record.operation == Operation::Stop || found_nothing) {
                self.forget_recurring();
            }
            self.records_mut()
                .insert("last_0".to_string(), record.clone());
        } else if !failed {
            self.records_mut().insert(record.key(), record.clone());
        }
        if failed {
            self.records_mut()
                .insert("last_failure_0".to_string(), record);
        }
    }

    /// Removes the last failure, unless it is the newest record of whether the resource is here.
    pub(crate) fn clear_failure(&mut self) {
        let call = |slot| self.records.get(slot).map(|record| record.call);
        if call("last_0") > call("last_failure_0") {
            self.forget("last_failure_0");
        }
    }

    /// Removes the outcomes of recurring operations, which no longer run.
    pub(crate) fn forget_recurring(&mut self) {
        self.records_mut()
            .retain(|slot, record| record.interval_ms == 0 || slot == "last_failure_0");
    }

    /// Returns true if the resource may be held here, according to the last records. A failed
    /// operation may have had some effect.
    #[must_use]
    pub fn may_hold(&self) -> bool {
        use Operation::{Demote, MigrateFrom, MigrateTo, Monitor, Promote, Start, Stop};
        let verdicts = self.records.values().filter_map(|record| {
            let held = match (record.operation, record.status, record.code) {
                // A missing agent holds nothing either.
                (Stop | MigrateTo, 0, 0) | (Monitor, 0, 7) | (Monitor, _, 5) | (Monitor, 7, _) => {
                    false
                }
                (Start | Stop | Promote | Demote | MigrateFrom | MigrateTo | Monitor, ..) => true,
                _ => return None,
            };
            Some((record.call, held))
        });
        let last = verdicts.max_by_key(|(call, _)| *call);
        last.is_some_and(|(_, held)| held)
    }

    /// Returns true if the scheduler counts the resource as active here. Unlike [`Self::may_hold`],
    /// this includes a resource that a recurring monitor has missed and nobody has stopped since.
    pub(crate) fn counts_as_active(&self) -> bool {
        let last = self.records.values().max_by_key(|record| record.call);
        let is_missed = |record: &Record| record.interval_ms > 0 && record.code == 7;
        self.may_hold() || last.is_some_and(|record| record.failed() && is_missed(record))
    }

    /// Returns true if the resource was at most probed here.
    pub(crate) fn has_only_monitors(&self) -> bool {
        self.records
            .values()
            .all(|record| record.operation == Operation::Monitor)
    }

    /// Returns the digest of the resource's parameters if the resource certainly runs here: it was
    /// started or found here, and since then no stop was tried and no monitor has missed it. A
    /// failed start proves nothing.
    #[must_use]
    pub fn digest_if_running(&self) -> Option<&str> {
        let mut records: Vec<_> = self.records.values().collect();
        records.sort_by_key(|record| record.call);
        let held = records.into_iter().fold(false, |held, record| {
            let well = record.status == 0 && matches!(record.code, 0 | 8 | 190 | 191);
            match record.operation {
                Operation::Start | Operation::MigrateFrom => well,
                Operation::Monitor if well => true,
                Operation::Monitor if record.code == 7 => false,
                Operation::Stop | Operation::MigrateTo => false,
                _ => held,
            }
        });
        let last = self.records.get("last_0").filter(|_| held)?;
        Some(last.digest())
    }

    /// Returns the last operation if it was a stop that failed.
    pub(crate) fn failed_stop(&self) -> Option<&Record> {
        let failed = |record: &&Record| record.operation == Operation::Stop && record.failed();
        let last = || self.records.get("last_0").filter(failed);
        let cached = &self.derived.failed_to_stop;
        cached.get_or_init(|| last().is_some()).then(last).flatten()
    }

    /// Returns the history as an `lrm_resource` element of a CIB. The result is cached, so `id`
    /// must be the same in every call.
    pub(crate) fn resource(&self, id: &str) -> Arc<HistoryResource> {
        let convert = || Arc::new(self.convert(id));
        Arc::clone(self.derived.converted.get_or_init(convert))
    }

    fn convert(&self, id: &str) -> HistoryResource {
        let provider = Some(self.agent.provider.as_str()).filter(|p| !p.is_empty());
        HistoryResource {
            id: id.into(),
            class: shared_text(self.agent.class.name()),
            provider: provider.map(shared_text),
            kind: shared_text(&self.agent.kind),
            ops: self
                .records
                .iter()
                .map(|(slot, record)| record.entry(id, slot))
                .collect(),
            ..HistoryResource::default()
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn record(call: u32, operation: Operation, code: u8) -> Record {
        Record {
            call,
            operation,
            interval_ms: 0,
            status: 0,
            code,
            expected: 0,
            transition: (1, 2),
            changed: 0,
            took_ms: 0,
            reason: String::new(),
            log: Vec::new(),
            digests: BTreeMap::new(),
        }
    }

    fn after(records: &[Record]) -> History {
        let mut history = History::new(Agent::ocf("heartbeat", "IPaddr2"));
        for record in records {
            history.insert(record.clone());
        }
        history
    }

    #[test]
    fn started_resource_is_held_until_stopped() {
        let probe = Record {
            expected: 7,
            ..record(1, Operation::Monitor, 7)
        };
        let start = record(2, Operation::Start, 0);
        let failed_stop = record(3, Operation::Stop, 1);
        let stop = record(4, Operation::Stop, 0);
        let mut known = Vec::new();
        for (record, held) in [
            (probe, false),
            (start, true),
            (failed_stop, true),
            (stop, false),
        ] {
            known.push(record);
            assert_eq!(after(&known).may_hold(), held, "{:?}", known.last());
            let is_certain = known.last().map(|record| record.operation) == Some(Operation::Start);
            assert_eq!(
                after(&known).digest_if_running().is_some(),
                is_certain,
                "{:?}",
                known.last()
            );
        }
    }

    #[test]
    fn failed_start_may_hold_the_resource() {
        let failed = after(&[record(2, Operation::Start, 1)]);
        assert!(failed.may_hold());
        assert_eq!(failed.digest_if_running(), None);
        let stopped = after(&[
            record(2, Operation::Start, 1),
            record(3, Operation::Stop, 0),
        ]);
        assert_eq!(stopped.digest_if_running(), None);
        let digests = BTreeMap::from([(DIGEST.to_string(), "a".to_string())]);
        let found = Record {
            expected: 7,
            digests,
            ..record(2, Operation::Monitor, 0)
        };
        assert_eq!(after(&[found]).digest_if_running(), Some("a"));
    }

    #[test]
    fn failed_monitor_keeps_the_last_success() {
        let well = Record {
            interval_ms: 30_000,
            ..record(3, Operation::Monitor, 0)
        };
        let ill = Record {
            call: 4,
            code: 7,
            ..well.clone()
        };
        let history = after(&[record(2, Operation::Start, 0), well.clone(), ill.clone()]);
        assert_eq!(history.records["monitor_30000"], well);
        assert_eq!(history.records["last_failure_0"], ill);
        assert!(!history.may_hold());
        let stopped = after(&[well, ill, record(5, Operation::Stop, 0)]);
        assert_eq!(
            stopped.records.keys().collect::<Vec<_>>(),
            ["last_0", "last_failure_0"]
        );
    }

    #[test]
    fn missing_agent_is_no_refusal_to_stop() {
        let after_stop = |status, code| {
            let stop = Record {
                status,
                ..record(3, Operation::Stop, code)
            };
            let history = after(&[record(2, Operation::Start, 0), stop]);
            let failed = history.failed_stop()?;
            Some(failed.is_agent_stop_failure())
        };
        assert_eq!(after_stop(0, 0), None);
        for (status, code) in [(0, 1), (0, 8), (0, 137), (2, 1)] {
            assert_eq!(after_stop(status, code), Some(true), "{status} {code}");
        }
        // The exit codes are: unimplemented, no permission, not installed and not configured. The
        // execution statuses are: not supported, error and not installed.
        for (status, code) in [(0, 3), (0, 4), (0, 5), (0, 6), (3, 3), (4, 1), (7, 5)] {
            assert_eq!(after_stop(status, code), Some(false), "{status} {code}");
        }
    }
}
