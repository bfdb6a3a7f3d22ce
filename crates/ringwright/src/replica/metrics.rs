//! Formats a replica's status as Prometheus metrics, for [`Replica::metrics`](super::Replica::metrics).

use std::fmt::Write;

use ringwright_replica::{LogCondition, Status};

/// Returns the metrics of the replica called `name`, in Prometheus's text format.
pub(super) fn page(name: &str, status: &Status) -> String {
    let name = name
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n");
    let mut page = String::new();
    let mut gauge = |metric: &str, help: &str, values: &[(Option<u32>, u64)]| {
        let metric = format!("ringwright_replica_{metric}");
        let _ = writeln!(page, "# HELP {metric} {help}\n# TYPE {metric} gauge");
        for (node, value) in values {
            let node = node.map(|id| format!(",node=\"{id}\"")).unwrap_or_default();
            let _ = writeln!(page, "{metric}{{replica=\"{name}\"{node}}} {value}");
        }
    };
    for (metric, help, value) in figures(status) {
        gauge(metric, help, &[(None, value)]);
    }
    let awaited = status
        .voters
        .iter()
        .map(|node| (Some(*node), status.awaited.contains(node).into()));
    gauge(
        "awaited",
        "1 if the next step waits for this voter.",
        &awaited.collect::<Vec<_>>(),
    );
    let orders = |node: &u32| (Some(*node), (status.sequencer == Some(*node)).into());
    gauge(
        "sequencer",
        "1 if this voter puts the commands in order.",
        &status.voters.iter().map(orders).collect::<Vec<_>>(),
    );
    let lag = status.lag.iter().map(|(node, lag)| (Some(*node), *lag));
    gauge(
        "lag_entries",
        "Entries that this node hasn't stored.",
        &lag.collect::<Vec<_>>(),
    );
    page
}

/// Returns the name, the description and the value of each gauge that isn't about one node.
fn figures(status: &Status) -> [(&'static str, &'static str, u64); 14] {
    let fetched = status.fetching.map_or(0, |(have, len)| len - have);
    [
        (
            "serves",
            "1 if it has caught up with a majority.",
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
            "Members on which a command has had another effect.",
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
            fetched,
        ),
    ]
}
