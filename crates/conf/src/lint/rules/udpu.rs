//! Lint rule `udpu`: the file uses udpu or udp, which have neither redundant links nor encryption.

use super::{Check, ClusterConfigs, CorosyncVersion, Findings, Rule, Severity};
use crate::Transport;

pub(super) const RULE: Rule = Rule {
    name: "udpu",
    severity: Severity::Info,
    concerns: "corosync 3",
    summary: "`transport: udpu` or `udp` instead of corosync 3's default",
    explanation: "corosync 3 is built on knet: several links per node, encryption, path MTU discovery. udpu and udp only have one \
        link and no encryption. One broken cable or switch port splits such a cluster. The releases after 3.1.10 only have them \
        if they were built with them.",
    remedy: "use `transport: knet` with a second link, if all nodes have corosync 3",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    if cluster
        .version()
        .is_some_and(|version| version < CorosyncVersion::KNET)
    {
        return;
    }
    for (file, config) in cluster.configs() {
        if let Some(transport @ (Transport::Udpu | Transport::Udp)) = config.known_transport() {
            found.add_at(
                file,
                config.span_of("totem.transport"),
                format!("`transport: {transport}` has a single link and no encryption"),
            );
        }
    }
}
