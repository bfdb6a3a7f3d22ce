//! Lint rule `transport-differs`: the files of different nodes select different transports, which
//! can't talk to each other.

use std::collections::BTreeSet;

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "transport-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "files with different transports, or different protocols below knet",
    explanation: "Transports are incompatible: the nodes with each of them form a group of their own.",
    remedy: "write the same `transport` into all files, then restart corosync",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let transports = compare::values(cluster, |config| {
        let transport = config.known_transport()?;
        Some((config.span_of("totem.transport"), transport.to_string()))
    });
    compare::report_difference(cluster, found, "`transport`", transports);
    let links = cluster.configs().flat_map(|(_, config)| config.links());
    for number in links.map(|link| link.number).collect::<BTreeSet<_>>() {
        let path = format!("totem.interface.{number}.knet_transport");
        let protocols = compare::values(cluster, |config| {
            let link = config
                .links()
                .into_iter()
                .find(|link| link.number == number)?;
            Some((config.span_of(&path), link.protocol.to_string()))
        });
        let what = format!("`knet_transport` of link {number}");
        compare::report_difference(cluster, found, &what, protocols);
    }
}
