//! Lint rule `name-differs`: the files of different nodes give one address different node names.

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "name-differs",
    severity: Severity::Warning,
    concerns: "corosync 3, and resource managers that know nodes by name",
    summary: "one address with different node names in different files",
    explanation: "A node looks for itself by its host name first, and Pacemaker identifies nodes by these names: with two names, \
        a node may take itself for another one, or appear twice.",
    remedy: "copy one file to all nodes; a node's `name` should be its host name (`uname -n`)",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let names = compare::values_by_node(cluster, |config, node| {
        let name = node.name.as_deref().unwrap_or("none");
        Some((
            node.first_addr()?,
            config.span_of(&node.path("name")),
            name.to_owned(),
        ))
    });
    for (address, names) in names {
        compare::report_difference(cluster, found, &format!("the name of {address}"), names);
    }
}
