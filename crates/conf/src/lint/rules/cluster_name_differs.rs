//! Lint rule `cluster-name-differs`: the files of different nodes have different values of
//! `cluster_name`.

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "cluster-name-differs",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3; with udp, each name has its own multicast group",
    summary: "files with different cluster names",
    explanation: "With udp the name determines the multicast group, so such nodes never meet. With udpu and knet they do, but \
        tools that identify clusters by name see two of them.",
    remedy: "write the same `cluster_name` into all files, then restart corosync",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let names = compare::values_by_file(cluster, "totem.cluster_name");
    compare::report_difference(cluster, found, "`cluster_name`", names);
}
