//! Lint rule `port-differs`: the files of different nodes give one link different UDP ports.

use std::collections::BTreeSet;

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};
use crate::Node;

pub(super) const RULE: Rule = Rule {
    name: "port-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "files with different ports",
    explanation: "A node sends to its own port on every other node. A node with another port neither reaches the others nor \
        receives from them: it always forms a group of its own.",
    remedy: "write the same port into all files, then restart corosync",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let nodes = cluster.configs().flat_map(|(_, config)| &config.nodes);
    let links: BTreeSet<u32> = nodes
        .flat_map(|node| node.ring_addrs.keys())
        .copied()
        .collect();
    // Link 0 exists even without a nodelist.
    for link in links.into_iter().chain([0]).collect::<BTreeSet<_>>() {
        let path = format!("totem.interface.{link}.mcastport");
        let ports = compare::values(cluster, |config| {
            let here = |node: &Node| node.ring_addrs.contains_key(&link);
            let used = link == 0 || config.nodes.iter().any(here);
            used.then(|| (config.span_of(&path), config.port(link).to_string()))
        });
        let what = match link {
            0 => "`mcastport`".to_owned(),
            link => format!("`mcastport` of link {link}"),
        };
        compare::report_difference(cluster, found, &what, ports);
    }
}
