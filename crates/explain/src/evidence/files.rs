//! Adds facts from configuration files.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_config::lint::{Cluster, lint};
use ringwright_node::NodeId;

use super::fact::{Fact, FactKind, Mark};

/// Returns true for rules that detect nodes with different configurations.
fn is_of_difference(rule: &str) -> bool {
    rule.ends_with("-differs") || rule.ends_with("-differ")
}

/// Returns the names and addresses of the nodes.
pub(crate) fn known(cluster: &Cluster) -> (BTreeMap<NodeId, String>, BTreeMap<IpAddr, NodeId>) {
    let (mut names, mut addresses) = (BTreeMap::new(), BTreeMap::new());
    for node in cluster.files().iter().flat_map(|file| &file.config.nodes) {
        let Some(id) = node.id else { continue };
        names
            .entry(id)
            .or_insert_with(|| node.name.clone().unwrap_or_default());
        for address in node.ring_addrs.values() {
            if let Ok(address) = address.parse() {
                addresses.insert(address, id);
            }
        }
    }
    (names, addresses)
}

/// Returns the nodes that are seen or named but not in any nodelist.
pub(crate) fn unlisted(nodes: &BTreeSet<NodeId>, listed: &BTreeSet<NodeId>) -> Vec<Fact> {
    let strangers = nodes
        .iter()
        .filter(|node| !listed.is_empty() && !listed.contains(node));
    strangers
        .map(|&node| Fact {
            at: Mark::default(),
            kind: FactKind::Unlisted { node },
        })
        .collect()
}

/// Compares the files.
pub(crate) fn facts(cluster: &Cluster) -> Vec<Fact> {
    let fact = |kind| Fact {
        at: Mark::default(),
        kind,
    };
    let found = lint(cluster);
    let differences: Vec<_> = found
        .iter()
        .filter(|found| is_of_difference(found.rule.name))
        .map(|found| {
            let why = format!("{} ({})", found.message, found.rule.name);
            fact(FactKind::FilesDiffer { why })
        })
        .collect();
    let files = cluster.files().len();
    if differences.is_empty() && files > 1 {
        vec![fact(FactKind::FilesAgree { files })]
    } else {
        differences
    }
}
