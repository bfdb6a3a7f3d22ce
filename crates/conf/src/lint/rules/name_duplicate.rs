//! Lint rule `name-duplicate`: two nodes in one nodelist have the same name, ignoring case.

use std::collections::BTreeMap;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::{Node, address};

pub(super) const RULE: Rule = Rule {
    name: "name-duplicate",
    severity: Severity::Error,
    concerns: "corosync 2 and 3, which do not notice",
    summary: "two nodes with the same name",
    explanation: "A machine looks for its own name in the nodelist and takes the first entry that has it, also as a `ring0_addr`; \
        the second entry matches no machine, and its vote is always missing. Pacemaker identifies nodes by name, ignoring case, \
        and takes the two for one. It happens when the entry of a replaced machine is left in the file.",
    remedy: "remove the outdated entry, or give each node its machine's name (`uname -n`)",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let mut first: BTreeMap<String, (&Node, String)> = BTreeMap::new();
        for node in &config.nodes {
            for (key, name) in names(node) {
                let (other, there) = first
                    .entry(name.to_lowercase())
                    .or_insert_with(|| (node, key.clone()));
                if other.position != node.position {
                    let line = config.span_of(&other.path(there)).line;
                    let message = format!(
                        "two nodes are called {name}, here and in line {line}: names must be unique, as Pacemaker identifies \
                        nodes by them"
                    );
                    found
                        .add_at(file, config.span_of(&node.path(&key)), message)
                        .label_at(file, config.span_of(&other.path(there)), "the first");
                    break;
                }
            }
        }
    }
}

/// Returns the names by which a machine may find itself: its name, and each address that is a name.
fn names(node: &Node) -> impl Iterator<Item = (String, &str)> {
    let name = node.name.as_deref().map(|name| ("name".to_owned(), name));
    let addresses = node.ring_addrs.iter().filter_map(|(link, text)| {
        let is_name = !text.is_empty() && address::parse_numeric(text).is_none();
        is_name.then(|| (format!("ring{link}_addr"), text.as_str()))
    });
    name.into_iter().chain(addresses)
}
