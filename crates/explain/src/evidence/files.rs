//! What the corosync.conf files contribute to the evaluation of a capture or a journal.
//!
//! They give the nodes' names and addresses, and the facts that files differ or that a node isn't
//! listed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_conf::lint::{ClusterConfigs, lint};
use ringwright_totem::NodeId;

use super::fact::{Fact, FactKind, Position};

/// Returns true for the lint rules that detect differences between the nodes' files.
fn is_of_difference(rule: &str) -> bool {
    rule.ends_with("-differs") || rule.ends_with("-differ")
}

/// Returns the names and addresses of the nodes.
pub(crate) fn known_nodes(
    cluster: &ClusterConfigs,
) -> (BTreeMap<NodeId, String>, BTreeMap<IpAddr, NodeId>) {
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
    let unlisted_nodes = nodes
        .iter()
        .filter(|node| !listed.is_empty() && !listed.contains(node));
    unlisted_nodes
        .map(|&node| Fact {
            at: Position::default(),
            kind: FactKind::Unlisted { node },
        })
        .collect()
}

/// Returns a fact for each difference between the files, or one that says that they agree.
pub(crate) fn facts(cluster: &ClusterConfigs) -> Vec<Fact> {
    let fact = |kind| Fact {
        at: Position::default(),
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
