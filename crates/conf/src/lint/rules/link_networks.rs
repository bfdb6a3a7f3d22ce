//! Lint rule `link-networks`: the nodes' addresses on one link seem to be in different networks.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::Node;
use crate::address::network;

pub(super) const RULE: Rule = Rule {
    name: "link-networks",
    severity: Severity::Warning,
    concerns: "every version",
    summary: "the addresses of one link are in different networks",
    explanation: "Link N of a node only talks to link N of the others. If their addresses are in different networks, the link \
        needs a route between them, which networks for clusters seldom have. The file has no netmasks: this is reported if the \
        first numbers differ, or if the third differs although another link has all nodes in one network or uses this one.",
    remedy: "give that link an address in one network on all nodes, or add routes in both directions",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        // The nodes of each link, by network.
        let mut links: BTreeMap<u32, BTreeMap<u64, Vec<&Node>>> = BTreeMap::new();
        for node in &config.nodes {
            for (link, text) in &node.ring_addrs {
                let address = cluster.addresses(text).into_iter().find(IpAddr::is_ipv4);
                if let Some(network) = address.and_then(network) {
                    links
                        .entry(*link)
                        .or_default()
                        .entry(network)
                        .or_default()
                        .push(node);
                }
            }
        }
        for (link, networks) in links.iter().filter(|(_, networks)| networks.len() > 1) {
            let Some((odd, nodes)) = networks.iter().rev().min_by_key(|(_, nodes)| nodes.len())
            else {
                continue;
            };
            let mut others = links.iter().filter(|(other, _)| *other != link);
            // The file has no netmasks, so different /24 prefixes alone prove nothing. Report them
            // only if the first octets differ too, or if another link suggests that the networks
            // are /24.
            let is_far = networks.keys().any(|other| other >> 16 != odd >> 16);
            if is_far || others.any(|(_, other)| other.len() == 1 || other.contains_key(odd)) {
                let place = config.span_of(&nodes[0].path(&format!("ring{link}_addr")));
                let message = format!(
                    "link {link} of {} is in another network: it needs a route",
                    nodes[0].label()
                );
                found.add_at(file, place, message);
            }
        }
    }
}
