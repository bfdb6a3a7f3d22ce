//! Lint rule `address-duplicate`: two nodes in one nodelist have the same address.

use std::collections::BTreeMap;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "address-duplicate",
    severity: Severity::Error,
    concerns: "corosync 2 and 3, which do not notice",
    summary: "two nodes with the same address",
    explanation: "Both entries lead to the same machine. The other one receives no datagrams, and if it runs, the cluster drops \
        what it sends.",
    remedy: "give each node its own address",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let mut seen = BTreeMap::new();
    for entry in cluster.node_addresses() {
        for address in cluster
            .addresses(entry.text)
            .into_iter()
            .filter(|a| !a.is_loopback())
        {
            let first = *seen.entry((entry.file, address)).or_insert(entry);
            if first.node.position != entry.node.position {
                let (one, two) = (first.node.label(), entry.node.label());
                let message = if one == two {
                    format!("{address} is listed twice")
                } else {
                    format!("{one} and {two} have the same address {address}")
                };
                found.add_at(entry.file, entry.span, message).label_at(
                    first.file,
                    first.span,
                    "first here",
                );
            }
        }
    }
}
