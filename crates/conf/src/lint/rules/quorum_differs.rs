//! Lint rule `quorum-differs`: the files of different nodes have different quorum options or votes.

use std::collections::BTreeSet;

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "quorum-differs",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "files with different quorum options or votes",
    explanation: "Each node counts by its own file until it has met the others: after a split, both sides may assume that they \
        have the majority, or neither.",
    remedy: "write the same options into all files, then restart corosync",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let configs = || cluster.configs().map(|(_, config)| config);
    let paths: BTreeSet<&str> = configs()
        .flat_map(|config| config.cmap.iter().map(|(path, _)| path))
        .filter(|path| path.starts_with("quorum."))
        .collect();
    for path in paths {
        let key = path.trim_start_matches("quorum.");
        compare::report_difference(
            cluster,
            found,
            &format!("`{key}`"),
            compare::values_by_file(cluster, path),
        );
    }
    let votes = compare::values_by_node(cluster, |config, node| {
        let place = config.span_of(&node.path("quorum_votes"));
        Some((node.first_addr()?, place, node.votes.to_string()))
    });
    for (address, votes) in votes {
        compare::report_difference(
            cluster,
            found,
            &format!("`quorum_votes` of {address}"),
            votes,
        );
    }
}
