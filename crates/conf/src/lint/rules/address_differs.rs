//! Lint rule `address-differs`: the files of different nodes give one node id different addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_totem::NodeId;

use super::compare::FileValue;
use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "address-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "one node id with different addresses in different files",
    explanation: "Each node sends to the addresses in its own file. Nodes with the wrong address never reach the node, the others \
        do: the membership keeps changing at random.",
    remedy: "copy one file to all nodes, then restart corosync on each",
    check: Check::Cluster(check),
    fix: None,
};

/// Shown for a node without an address on a link.
const NOTHING: &str = "nothing";

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let nodes = || cluster.configs().flat_map(|(_, config)| &config.nodes);
    let links: BTreeSet<u32> = nodes()
        .flat_map(|node| node.ring_addrs.keys().copied())
        .collect();
    let mut ids: BTreeMap<&str, BTreeSet<NodeId>> = BTreeMap::new();
    for node in nodes() {
        if let (Some(address), Some(id)) = (node.first_addr(), node.id) {
            ids.entry(address).or_default().insert(id);
        }
    }
    // If this address has another id in another file, the rule `nodeid-differs` reports the
    // problem.
    let swapped = |entry: &FileValue| {
        ids.get(entry.value.as_str())
            .is_some_and(|ids| ids.len() > 1)
    };
    for link in links {
        let addresses = compare::values_by_node(cluster, |config, node| {
            let place = config.span_of(&node.path(&format!("ring{link}_addr")));
            let address = node.ring_addrs.get(&link).map_or(NOTHING, String::as_str);
            Some((node.id?, place, address.to_owned()))
        });
        for (id, values) in addresses {
            // Some files have a host name and others an address. The name may resolve to that
            // address, so they can't be compared.
            let names = values
                .iter()
                .filter(|entry| entry.value.parse::<IpAddr>().is_err());
            let names = names.filter(|entry| entry.value != NOTHING).count();
            if names > 0 && names < values.len() {
                continue;
            }
            if link > 0 || !values.iter().any(swapped) {
                let what = format!("the address of node {id} (ring{link}_addr)");
                compare::report_difference(cluster, found, &what, values);
            }
        }
    }
}
