//! Lint rule `device-on-member`: the server of the quorum device runs on a cluster member, so that
//! both fail together.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::Node;

pub(super) const RULE: Rule = Rule {
    name: "device-on-member",
    severity: Severity::Warning,
    concerns: "every version with a quorum device",
    summary: "the quorum device's server is a member of the cluster",
    explanation: "The device breaks ties only if it fails independently of the nodes. On a member's host, that host has two \
        votes, and the nodes that are left may lose their quorum with it.",
    remedy: "run corosync-qnetd on a machine outside the cluster",
    check: Check::Cluster(check),
    fix: None,
};

const KEY: &str = "quorum.device.net.host";

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let Some(server) = config.cmap.text(KEY) else {
            continue;
        };
        let addresses = cluster.addresses(server);
        let is_server = |text: &String| {
            text.eq_ignore_ascii_case(server)
                || cluster
                    .addresses(text)
                    .iter()
                    .any(|it| addresses.contains(it))
        };
        let runs_server = |node: &&Node| node.ring_addrs.values().chain(&node.name).any(is_server);
        if let Some(node) = config.nodes.iter().find(runs_server) {
            let message = format!(
                "the quorum device is on {}: two votes fail with that host",
                node.label()
            );
            found.add_at(file, config.span_of(KEY), message);
        }
    }
}
