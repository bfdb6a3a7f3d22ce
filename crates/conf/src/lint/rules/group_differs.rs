//! Lint rule `group-differs`: with `transport: udp`, the files of different nodes select different
//! multicast groups.

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};
use crate::Transport;

pub(super) const RULE: Rule = Rule {
    name: "group-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3 with `transport: udp`",
    summary: "files with different multicast groups",
    explanation: "With udp a node only sends to and listens to one group: `mcastaddr`, or one derived from `cluster_name`, or \
        everybody with `broadcast: yes`. Nodes with different groups never meet.",
    remedy: "write the same `cluster_name`, `mcastaddr` and `broadcast` into every file, then restart corosync",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let groups = compare::values(cluster, |config| {
        if cluster.transport(config) != Some(Transport::Udp) {
            return None;
        }
        let interface = &config.totem.interface;
        let (key, group) = match interface.mcastaddr {
            _ if interface.broadcast => ("totem.interface.0.broadcast", "broadcast".into()),
            Some(group) => ("totem.interface.0.mcastaddr", group.to_string()),
            None => return None,
        };
        let written = config.cmap.get(key).is_some();
        let key = if written { key } else { "totem.cluster_name" };
        Some((config.span_of(key), group))
    });
    compare::report_difference(cluster, found, "the multicast group", groups);
}
