//! Lint rule `address-loopback`: a node has a loopback address, at which no other node can reach
//! it. If all addresses are on the loopback interface, the rule `loopback-only` applies instead.

use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "address-loopback",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "a `ringN_addr` on the loopback interface",
    explanation: "A node that binds to the loopback interface never reaches another node. The default file of many distributions \
        only lists 127.0.0.1: a node that still runs it is a quorate cluster of its own, while the others miss it.",
    remedy: "write the address at which the other nodes reach this one, the same in all files",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let alone = |file: usize| ClusterConfigs::is_on_loopback(&cluster.files()[file].config);
    for entry in cluster.node_addresses().filter(|entry| !alone(entry.file)) {
        let loopback = entry
            .text
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback());
        if loopback || entry.text == "localhost" {
            let (label, text) = (entry.node.label(), entry.text);
            found.add_at(
                entry.file,
                entry.span,
                if label == text {
                    format!("{text} is on the loopback interface: no other node can reach it")
                } else {
                    format!("{label} has the loopback address {text}: no other node can reach it")
                },
            );
        }
    }
}
