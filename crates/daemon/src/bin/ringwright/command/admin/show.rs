//! The texts of `ringwright admin status` and `ringwright admin recover`.

use std::collections::BTreeSet;

use ringwright_conf::term::counted;
use ringwright_runtime::control::admin::{Member, Overview, Replica};

/// With more replicas than this, only the replicas with a problem get a line for each node.
const DETAILED_MAX: usize = 4;

pub(super) fn list(nodes: &BTreeSet<u32>, separator: &str) -> String {
    nodes
        .iter()
        .map(u32::to_string)
        .collect::<Vec<_>>()
        .join(separator)
}

/// Fits a line into 100 columns.
pub(super) fn wrapped(line: &str) -> String {
    ringwright_conf::term::wrapped(line, 96).replace('\n', "\n    ")
}

pub(super) fn status(overview: &Overview) -> String {
    let tolerated = overview
        .replicas
        .iter()
        .map(|it| it.failures_tolerated)
        .min()
        .flatten();
    let margin = match tolerated {
        None => String::new(),
        Some(0) => " No further node may fail.".into(),
        Some(count) => format!(" {} may fail.", counted(count, "more node")),
    };
    let answer = overview
        .not_ready
        .as_ref()
        .map_or("is ready".into(), |why| format!("is NOT ready: {why}"));
    let mut lines = vec![
        wrapped(&format!("Node {} {answer}.{margin}", overview.node)),
        String::new(),
    ];
    let width = overview
        .peers
        .values()
        .map(|it| it.address.len())
        .max()
        .unwrap_or(0);
    for (id, peer) in &overview.peers {
        lines.push(format!(
            "node {id:<3} {:width$}  {:7}  {}",
            peer.address,
            if peer.is_present { "present" } else { "ABSENT" },
            peer.role
        ));
    }
    lines.extend((!overview.owners.is_empty()).then(String::new));
    for (group, owners) in &overview.owners {
        let share = |(node, count)| {
            if group.starts_with("leadership") {
                format!("node {node}")
            } else {
                format!("{count} on node {node}")
            }
        };
        lines.push(wrapped(&format!(
            "{group}: {}",
            owners.iter().map(share).collect::<Vec<_>>().join(", ")
        )));
    }
    lines.push(String::new());
    lines.push(replicas(overview));
    lines.join("\n")
}

fn replicas(overview: &Overview) -> String {
    let mut lines = Vec::new();
    for replica in &overview.replicas {
        let state = replica
            .not_ready
            .as_ref()
            .map_or("ready".into(), |why| format!("NOT ready: {why}"));
        let sequencer = replica
            .sequencer
            .map(|it| format!("; sequencer: node {it}"))
            .unwrap_or_default();
        lines.push(wrapped(&format!(
            "replica {}: {state}; at command {}{sequencer}",
            replica.name, replica.commands
        )));
        for (id, member) in &replica.members {
            let mut remarks = remarks(replica, member);
            if *id == overview.node {
                remarks.extend(
                    replica
                        .is_in_doubt
                        .then(|| "IN DOUBT: no majority shares its state".into()),
                );
                remarks.extend(
                    replica
                        .is_log_unsound
                        .then(|| "its log is empty, damaged or a copy".into()),
                );
            }
            if !remarks.is_empty() {
                lines.push(format!("  node {id:<3} {}", remarks.join("; ")));
            } else if overview.replicas.len() <= DETAILED_MAX {
                lines.push(format!(
                    "  node {id:<3} {}",
                    if replica.sequencer.is_some() {
                        "up to date"
                    } else {
                        "present"
                    }
                ));
            }
        }
    }
    lines.extend(
        overview
            .undeclared
            .iter()
            .map(|name| format!("replica {name}: not declared on this node; its files are kept")),
    );
    lines.join("\n")
}

/// Returns what is unusual about a member.
fn remarks(replica: &Replica, member: &Member) -> Vec<String> {
    if !member.is_present {
        return vec!["ABSENT".into()];
    }
    if let Some((done, len)) = member.transfer {
        return vec![format!(
            "fetches a snapshot: {} % of {} MB",
            done * 100 / len.max(1),
            len.div_ceil(1_000_000)
        )];
    }
    let furthest = replica
        .members
        .values()
        .filter_map(|it| it.commands)
        .max()
        .unwrap_or(0);
    let behind = furthest - member.commands.unwrap_or(furthest);
    let remarks = [
        (
            member.differs && !replica.is_in_doubt,
            "has a DIFFERENT state".into(),
        ),
        (!member.is_voter, "no voter".into()),
        (
            member.is_voter && !member.is_healthy && replica.sequencer.is_some(),
            if member.unstored == 0 {
                "NOT ready: its own `status` says why".into()
            } else {
                format!("LAGS: entries not stored: {}", member.unstored)
            },
        ),
        // The indices jump in a new epoch, so their difference says nothing about an empty node.
        (
            behind > 0,
            if behind == furthest {
                "has applied no command yet".into()
            } else {
                format!("{} behind", counted(behind, "command"))
            },
        ),
    ];
    remarks
        .into_iter()
        .filter_map(|(holds, text)| holds.then_some(text))
        .collect()
}

/// Says what a recovery with the `present` nodes would do.
pub(super) fn recovery(overview: &Overview, present: &BTreeSet<u32>) -> String {
    let is_unavailable = overview.replicas.iter().any(|it| it.is_unavailable);
    if !is_unavailable && overview.needed_disks.is_empty() {
        return "Nothing to recover: a majority of the voters is present. `status` shows other faults.".into();
    }
    // The ring takes seconds longer than a replica to give a node up.
    let mut members = overview.replicas.iter().take(1).flat_map(|it| &it.members);
    if members.any(|(id, it)| !it.is_present && present.contains(id)) {
        return "The members are still changing. Run this command again in a few seconds.".into();
    }
    // An empty node knows no peers, but has heard of the voters from the other nodes.
    let voters = overview
        .replicas
        .iter()
        .flat_map(|replica| replica.members.keys());
    let absent = &overview.peers.keys().chain(voters).copied().collect() - present;
    let mut lines = vec![
        format!(
            "Going on with node {} MAY LOSE acknowledged commands. Nothing was changed yet.",
            list(present, ", ")
        ),
        String::new(),
    ];
    for replica in overview.replicas.iter().skip(1) {
        let kept = replica
            .members
            .values()
            .filter(|it| it.is_present)
            .filter_map(|it| it.commands)
            .max()
            .unwrap_or(0);
        lines.push(if replica.is_unavailable && replica.is_log_unsound {
            format!("{}: this node's log is empty, damaged or a copy, so ALL commands after {kept} may be lost; a backup may have more", replica.name)
        } else if replica.is_unavailable { format!("{}: keeps the commands up to {kept} at least; later commands are lost unless a present node has stored them", replica.name) } else { format!("{}: is left as it is", replica.name) });
    }
    let doubted = overview.replicas.iter().filter(|it| it.is_in_doubt);
    lines.extend(doubted.map(|replica| {
        format!(
            "{}: this node's state has DIFFERED from another node's, and may be wrong",
            replica.name
        )
    }));
    lines.extend(overview.undeclared.iter().map(|name| {
        format!("{name}: isn't declared here; its files are kept, but the missing disks may have commands that they lack")
    }));
    lines.push(String::new());
    if !overview.needed_disks.is_empty() {
        lines.push(format!(
            "The earlier disk of node {} would be given up.",
            list(&overview.needed_disks, ", ")
        ));
    }
    if is_unavailable && !absent.is_empty() {
        lines.push(format!("Node {} would be shut out. If any of these disks can come back, wait for it instead. Otherwise make sure that these nodes are off for good, or there may be two leaders.", list(&absent, ", ")));
    }
    lines.push(format!(
        "To go on: ringwright admin recover --force {}",
        list(present, ",")
    ));
    lines
        .iter()
        .map(|it| wrapped(it))
        .collect::<Vec<_>>()
        .join("\n")
}
