//! Lint rule `loopback-only`: all addresses are on the loopback interface, so that no other machine
//! can join.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "loopback-only",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "a nodelist that only has loopback addresses",
    explanation: "corosync runs with it, as a cluster of this one machine: no other node can join, and it is quorate by itself. \
        Many distributions install such a file. A node that still runs it is missing from its real cluster.",
    remedy: "list all nodes with the addresses at which they reach each other",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        if ClusterConfigs::is_on_loopback(config) {
            found.add_at(
                file,
                config.span_of("nodelist"),
                "all addresses are on the loopback interface: the cluster only has this machine",
            );
        }
    }
}
