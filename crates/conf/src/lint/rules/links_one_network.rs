//! Lint rule `links-one-network`: two links of a node are in the same network, so that they fail
//! together.

use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::address::network;
use crate::{Config, Node};

pub(super) const RULE: Rule = Rule {
    name: "links-one-network",
    severity: Severity::Warning,
    concerns: "corosync 3 with knet",
    summary: "several links of a node in the same network",
    explanation: "A second link protects against the failure of a cable, a network card or a switch. In the same network, the \
        kernel sends the traffic of both links through one interface, so both fail at once and the node is isolated. The file has \
        no netmasks: two addresses are assumed to be in one network if their first three numbers are the same, with IPv6 their \
        first four groups.",
    remedy: "give each link its own network, on its own network card",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let shared = |node| Some((node, links_sharing_network(cluster, node)?));
        let nodes: Vec<_> = config.nodes.iter().filter_map(shared).collect();
        let Some((first, (one, two, same))) = nodes.first() else {
            continue;
        };
        let whose = if nodes.len() == 1 {
            first.label()
        } else if nodes.len() == config.nodes.len() {
            "every node".to_owned()
        } else {
            format!("{} nodes", nodes.len())
        };
        let what = if *same {
            "have the same address"
        } else {
            "are in one network"
        };
        let message =
            format!("links {one} and {two} of {whose} {what}: one broken cable interrupts both");
        let place = |config: &Config, node: &Node, link: u32| {
            config.span_of(&node.path(&format!("ring{link}_addr")))
        };
        found
            .add_at(file, place(config, first, *two), message)
            .label(format!("link {two}"))
            .label_at(file, place(config, first, *one), format!("link {one}"));
    }
}

/// Returns the first two links of a node that share a network, and whether they have the same
/// address.
fn links_sharing_network(cluster: &ClusterConfigs, node: &Node) -> Option<(u32, u32, bool)> {
    let links = node.ring_addrs.iter().filter_map(|(&link, text)| {
        let address = cluster.addresses(text).first().copied()?;
        Some((link, address))
    });
    let links: Vec<(u32, IpAddr)> = links.collect();
    let mut pairs = links.iter().enumerate().flat_map(|(index, one)| {
        let others = links[index + 1..].iter();
        others.map(move |two| (one, two))
    });
    let (one, two) =
        pairs.find(|(one, two)| network(one.1).is_some() && network(one.1) == network(two.1))?;
    Some((one.0, two.0, one.1 == two.1))
}
