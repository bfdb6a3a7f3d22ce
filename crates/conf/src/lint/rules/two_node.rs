//! Lint rule `two-node`: `two_node` is set in a cluster of more than two nodes, so that several
//! partitions can be quorate.

use super::{Check, ClusterConfigs, Findings, Rule, Severity, fix};

pub(super) const RULE: Rule = Rule {
    name: "two-node",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "`two_node` in a cluster of more than two nodes",
    explanation: "With `two_node`, one vote is enough for every part of the cluster that has at most two members, however many \
        nodes are listed; corosync neither warns nor disables it. If three nodes are split, both sides are quorate, and both \
        start the floating address. Before all nodes have met once it does the opposite: it implies `wait_for_all`, and a healthy \
        majority is not quorate.",
    remedy: "remove `two_node` from every file and restart corosync; `--fix` removes it",
    check: Check::Cluster(check),
    fix: Some(fix::remove_key),
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let nodes = config.nodes.len();
        // A single node always has a majority, so this changes nothing for it.
        if !config.has_two_node() || nodes <= 2 || !config.uses_votequorum() {
            continue;
        }
        found
            .add_at(
                file,
                config.span_of("quorum.two_node"),
                format!("`two_node` with {nodes} nodes: any one or two of them are quorate"),
            )
            .label("one vote is enough for every part of at most two nodes")
            .label_at(
                file,
                config.span_of("nodelist"),
                format!("{nodes} nodes listed here"),
            );
    }
}
