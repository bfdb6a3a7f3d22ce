//! Lint rule `config-differs`: the files of different nodes differ in a key that no more specific
//! rule compares.

use std::collections::BTreeSet;

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare, timers_differ};

pub(super) const RULE: Rule = Rule {
    name: "config-differs",
    severity: Severity::Info,
    concerns: "corosync 2 and 3",
    summary: "files with any other difference",
    explanation: "Files that differ were edited on one node and forgotten on another; the next difference may be one that matters.",
    remedy: "copy one file to all nodes; corosync 3 needs nothing node-specific in it",
    check: Check::Cluster(check),
    fix: None,
};

/// Keys that are compared by other rules or specific to a node.
const COMPARED_ELSEWHERE: &[&str] = &[
    "totem.transport",
    "totem.cluster_name",
    "totem.secauth",
    "totem.crypto_cipher",
    "totem.crypto_hash",
    "totem.key",
];

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let entries = cluster.configs().flat_map(|(_, config)| config.cmap.iter());
    let paths: BTreeSet<&str> = entries
        .map(|(path, _)| path)
        .filter(|path| !is_compared_elsewhere(path))
        .collect();
    let mut versions = cluster
        .configs()
        .map(|(_, config)| config.totem.config_version);
    let all_have_a_version = versions.all(|version| version != 0);
    for path in paths {
        // The rule `config-version-differs` reports this case.
        if path == "totem.config_version" && all_have_a_version {
            continue;
        }
        compare::report_difference(
            cluster,
            found,
            &format!("`{path}`"),
            compare::values_by_file(cluster, path),
        );
    }
}

fn is_compared_elsewhere(path: &str) -> bool {
    let interface = path.starts_with("totem.interface.")
        && [
            "mcastport",
            "mcastaddr",
            "broadcast",
            "bindnetaddr",
            "knet_transport",
        ]
        .iter()
        .any(|key| path.ends_with(key));
    let rule = path.starts_with("quorum.") || path.starts_with("nodelist.node.");
    rule || interface || timers_differ::is_timer(path) || COMPARED_ELSEWHERE.contains(&path)
}
