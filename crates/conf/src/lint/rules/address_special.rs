//! Lint rule `address-special`: a node has an address that cannot belong to a single machine, such
//! as a multicast address.

use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "address-special",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "a `ringN_addr` that no machine can have: unspecified, multicast, broadcast, or IPv4-mapped IPv6",
    explanation: "Such an address does not belong to a single node, and no node finds itself by it.",
    remedy: "write the address of the node's interface",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for entry in cluster.node_addresses() {
        let what = match entry.text.parse::<IpAddr>() {
            Ok(address) if address.is_unspecified() => "means any address",
            Ok(address) if address.is_multicast() => "is a multicast group",
            Ok(IpAddr::V4(address)) if address.is_broadcast() => "is the broadcast address",
            Ok(IpAddr::V6(address)) if address.to_ipv4_mapped().is_some() => {
                "is an IPv4-mapped IPv6 address"
            }
            _ => continue,
        };
        found.add_at(
            entry.file,
            entry.span,
            format!("{} {what}: no node can be reached there", entry.text),
        );
    }
}
