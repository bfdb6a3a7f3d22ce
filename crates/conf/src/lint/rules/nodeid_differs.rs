//! Lint rule `nodeid-differs`: the files of different nodes give one address different node ids.

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "nodeid-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "one address with different ids in different files",
    explanation: "A node takes its id from its own file. Two nodes with the same id cannot be told apart in the ring.",
    remedy: "copy one file to all nodes, then restart corosync on each",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let ids = compare::values_by_node(cluster, |config, node| {
        let place = config.span_of(&node.path("nodeid"));
        Some((node.first_addr()?, place, node.id?.to_string()))
    });
    for (address, ids) in ids {
        compare::report_difference(cluster, found, &format!("the id of {address}"), ids);
    }
}
