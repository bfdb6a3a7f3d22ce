//! Lint rule `nodelist-differs`: a node is listed in some files, but missing from others.

use std::collections::BTreeSet;

use ringwright_totem::NodeId;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::{Config, Node};

pub(super) const RULE: Rule = Rule {
    name: "nodelist-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3: with 2, the membership keeps changing; with 3, it is random or splits for good",
    summary: "a node that is missing from the nodelist of some files",
    explanation: "A node sends to the nodes that it lists, and corosync 3 drops packets from all others. A node that is missing \
        from one list hears some nodes and not others: groups form at random, change every second, or split for good. A node that \
        only lists itself is quorate alone. A running daemon keeps the list that it has read.",
    remedy: "copy one file to all nodes, then restart corosync on each",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let mut all: Vec<(usize, &Config, &Node)> = Vec::new();
    let mut known = KnownNodes::default();
    for (file, config) in cluster.configs() {
        for node in &config.nodes {
            if !known.has(node) {
                known.add(node);
                all.push((file, config, node));
            }
        }
    }
    for (file, config) in cluster.configs() {
        let mut known = KnownNodes::default();
        config.nodes.iter().for_each(|node| known.add(node));
        for (other, theirs, node) in &all {
            if known.has(node) {
                continue;
            }
            let label = node.label();
            let listed = theirs.span_of(&format!("nodelist.node.{}", node.position));
            let (this, that) = (cluster.file_name(file), cluster.file_name(*other));
            found
                .add_at(
                    file,
                    config.span_of("nodelist"),
                    format!("{this} does not list {label}, {that} does"),
                )
                .label(format!(
                    "{} nodes, {label} is not among them",
                    config.nodes.len()
                ))
                .label_at(*other, listed, "listed here");
        }
    }
}

/// The nodes of a nodelist. Two entries are the same node if they share a name, id or address;
/// other rules compare the rest.
#[derive(Default)]
struct KnownNodes<'a> {
    /// The names of the nodes.
    names: BTreeSet<&'a str>,
    /// The ids of the nodes.
    ids: BTreeSet<NodeId>,
    /// The addresses of the nodes on all links, as written.
    addresses: BTreeSet<&'a str>,
}

impl<'a> KnownNodes<'a> {
    fn add(&mut self, node: &'a Node) {
        self.names.extend(node.name.as_deref());
        self.ids.extend(node.id);
        self.addresses
            .extend(node.ring_addrs.values().map(String::as_str));
    }

    fn has(&self, node: &Node) -> bool {
        let named = node
            .name
            .as_deref()
            .is_some_and(|name| self.names.contains(name));
        let with_id = node.id.is_some_and(|id| self.ids.contains(&id));
        let mut addresses = node.ring_addrs.values();
        named || with_id || addresses.any(|address| self.addresses.contains(address.as_str()))
    }
}
