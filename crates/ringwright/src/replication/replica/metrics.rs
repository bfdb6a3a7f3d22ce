//! Measures a replica's latencies, and formats them and its status in the text format of
//! Prometheus.

use std::collections::BTreeMap;
use std::fmt::{Display, Write};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use ringwright_replica::{LogCondition, NotReady, Status};

use super::error::ApplyError;

/// The upper bounds of the histograms' buckets, in seconds.
const BUCKET_BOUNDS: [f64; 11] = [
    0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0,
];

/// Counts durations.
#[derive(Debug, Default)]
pub(super) struct Histogram {
    /// The number of durations from each bound to the next.
    buckets: [AtomicU64; BUCKET_BOUNDS.len() + 1],
    /// Their sum, in microseconds.
    micros: AtomicU64,
}

impl Histogram {
    /// Records `count` equal durations that add up to `total`.
    pub(super) fn record(&self, total: Duration, count: usize) {
        // An empty batch has no average, and records nothing.
        if let Some(each) = total.checked_div(u32::try_from(count).unwrap_or(u32::MAX)) {
            let seconds = each.as_secs_f64();
            self.buckets[BUCKET_BOUNDS.partition_point(|bound| *bound < seconds)]
                .fetch_add(count as u64, Relaxed);
            self.micros
                .fetch_add(u64::try_from(total.as_micros()).unwrap_or(0), Relaxed);
        }
    }
}

/// The measurements of one replica on this node.
#[derive(Debug, Default)]
pub(super) struct Meters {
    /// The time from a call of `apply` to its reply.
    commits: Histogram,
    /// The time for writing and syncing the log.
    pub(super) syncs: Histogram,
    /// The time that the state takes for a command.
    pub(super) applies: Histogram,
    /// The number of commands that were refused for overload.
    refusals: AtomicU64,
    /// The number of commands that have timed out.
    timeouts: AtomicU64,
}

impl Meters {
    /// Records the end of a command.
    pub(super) fn on_command(&self, took: Duration, error: Option<&ApplyError>) {
        match error {
            None => self.commits.record(took, 1),
            Some(ApplyError::Overloaded) => _ = self.refusals.fetch_add(1, Relaxed),
            Some(ApplyError::Unavailable(_) | ApplyError::Unknown(_)) => {
                _ = self.timeouts.fetch_add(1, Relaxed);
            }
            // The other errors say nothing about load or latency, and the caller sees them.
            Some(_) => {}
        }
    }
}

/// What the metrics of one replica show.
pub(crate) struct Reading {
    pub(super) name: String,
    pub(super) status: Status,
    pub(super) meters: Arc<Meters>,
}

/// A page that is being written. The format wants the lines of one metric together.
#[derive(Default)]
struct Page {
    /// The lines of each metric.
    metrics: BTreeMap<&'static str, String>,
    /// The escaped name of the replica whose lines are being added.
    replica: String,
}

impl Page {
    /// Returns a function that adds a line to a metric. It takes the suffix of the name, further
    /// labels, and the value.
    fn metric(
        &mut self,
        name: &'static str,
        kind: &str,
        help: &str,
    ) -> impl FnMut(&str, &str, &dyn Display) {
        let head = || {
            format!(
                "# HELP ringwright_replica_{name} {help}\n# TYPE ringwright_replica_{name} {kind}\n"
            )
        };
        let (lines, replica) = (self.metrics.entry(name).or_insert_with(head), &self.replica);
        move |suffix, labels, value| {
            let _ = writeln!(
                lines,
                "ringwright_replica_{name}{suffix}{{replica=\"{replica}\"{labels}}} {value}"
            );
        }
    }

    fn by_node(
        &mut self,
        name: &'static str,
        help: &str,
        values: impl Iterator<Item = (crate::NodeId, u64)>,
    ) {
        let mut line = self.metric(name, "gauge", help);
        for (node, value) in values {
            line("", &format!(",node=\"{node}\""), &value);
        }
    }

    fn add_status(&mut self, status: &Status) {
        for (name, help, value) in gauges(status) {
            self.metric(name, "gauge", help)("", "", &value);
        }
        let tolerated = status
            .failures_tolerated()
            .map_or("-1".into(), |count| count.to_string());
        self.metric(
            "failures_tolerated",
            "gauge",
            "How many more voters may fail; -1 without a working majority.",
        )("", "", &tolerated);
        self.metric(
            "disk_stalled",
            "gauge",
            "1 if this node hasn't been able to write its log for seconds, or a snapshot that it fetches.",
        )("", "", &u8::from(status.not_ready == Some(NotReady::Disk)));
        self.metric(
            "archive_bytes",
            "gauge",
            "Old entries on disk for members that are catching up.",
        )("", "", &status.archive_bytes);
        let voters = || status.voters.iter().copied();
        self.by_node(
            "awaited",
            "1 if the next step waits for this voter.",
            voters().map(|voter| (voter, status.awaited.contains(&voter).into())),
        );
        self.by_node(
            "sequencer",
            "1 if this voter puts the commands in order.",
            voters().map(|voter| (voter, (status.sequencer == Some(voter)).into())),
        );
        self.by_node(
            "voter_healthy",
            "1 if this voter keeps up with storing entries.",
            voters().map(|voter| (voter, status.healthy_voters.contains(&voter).into())),
        );
        self.by_node(
            "lag_entries",
            "Entries that this node hasn't stored.",
            status.lag.clone().into_iter(),
        );
        let furthest = status.commands_by_node.values().copied().max().unwrap_or(0);
        self.by_node(
            "lag_commands",
            "Commands by which this node's state is behind the furthest state.",
            status
                .commands_by_node
                .iter()
                .map(|(node, index)| (*node, furthest - index)),
        );
    }

    fn add_meters(&mut self, status: &Status, meters: &Meters) {
        for (name, help, count) in [
            (
                "sequencer_changes_total",
                "Moves of the sequencer's role to another node.",
                status.sequencer_changes,
            ),
            (
                "snapshots_fetched_total",
                "Snapshots that this node has fetched.",
                status.snapshots_fetched,
            ),
            (
                "refusals_total",
                "Commands that were refused for overload.",
                meters.refusals.load(Relaxed),
            ),
            (
                "timeouts_total",
                "Commands that have timed out.",
                meters.timeouts.load(Relaxed),
            ),
        ] {
            self.metric(name, "counter", help)("", "", &count);
        }
        for (name, help, histogram) in [
            (
                "commit_seconds",
                "Time from a command's call to its reply.",
                &meters.commits,
            ),
            (
                "sync_seconds",
                "Time for writing and syncing the log.",
                &meters.syncs,
            ),
            (
                "apply_seconds",
                "Time that the state takes for a command, averaged over its batch.",
                &meters.applies,
            ),
        ] {
            let (mut line, mut count) = (self.metric(name, "histogram", help), 0);
            for (bound, bucket) in BUCKET_BOUNDS
                .iter()
                .map(f64::to_string)
                .chain(["+Inf".into()])
                .zip(&histogram.buckets)
            {
                count += bucket.load(Relaxed);
                line("_bucket", &format!(",le=\"{bound}\""), &count);
            }
            line(
                "_sum",
                "",
                &Duration::from_micros(histogram.micros.load(Relaxed)).as_secs_f64(),
            );
            line("_count", "", &count);
        }
    }
}

/// Returns the metrics of these replicas.
pub(crate) fn page(readings: &[Reading]) -> String {
    let mut page = Page::default();
    for Reading {
        name,
        status,
        meters,
    } in readings
    {
        page.replica = name
            .replace('\\', "\\\\")
            .replace('"', "\\\"")
            .replace('\n', "\\n");
        page.add_status(status);
        page.add_meters(status, meters);
    }
    page.metrics.into_values().collect()
}

/// Returns the name, the description and the value of most gauges that have no `node` label.
/// [`Page::add_status`] adds the others.
fn gauges(status: &Status) -> [(&'static str, &'static str, u64); 14] {
    let missing = status.fetching.map_or(0, |(have, len)| len - have);
    [
        (
            "serves",
            "1 if this node can serve commands and reads now.",
            status.serves.into(),
        ),
        (
            "log_sound",
            "1 unless its log waits for a repair.",
            (status.log_condition == LogCondition::Sound).into(),
        ),
        (
            "stalled",
            "1 if it can't apply a command.",
            status.stall.is_some().into(),
        ),
        (
            "differing_members",
            "Peers on which a command has had another effect.",
            status.differences.len() as u64,
        ),
        (
            "voters",
            "Nodes of which a majority must store a command.",
            status.voters.len() as u64,
        ),
        (
            "applied_index",
            "The last entry that the state has.",
            status.applied,
        ),
        (
            "committed_index",
            "The last entry that is known to be committed.",
            status.committed,
        ),
        ("commands", "The state's last command.", status.commands),
        (
            "epoch",
            "Rises when it is restored or forced.",
            status.epoch,
        ),
        (
            "version",
            "The state's version in force.",
            status.version.into(),
        ),
        (
            "in_doubt",
            "1 if its state may be wrong.",
            status.is_in_doubt.into(),
        ),
        (
            "log_bytes",
            "Size of the entries in memory.",
            status.log_bytes,
        ),
        (
            "snapshot_bytes",
            "Size of the last snapshot.",
            status.snapshot_bytes,
        ),
        (
            "missing_bytes",
            "What it still has to fetch of a snapshot.",
            missing,
        ),
    ]
}
