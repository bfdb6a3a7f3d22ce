//! Lint rule `not-listed`: the local host is missing from the nodelist, so that its daemon does not
//! start.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "not-listed",
    severity: Severity::Error,
    concerns: "corosync 2 exits with status 20, corosync 3 with status 8",
    summary: "a nodelist that lacks the machine that the file is for (with --local)",
    explanation: "A node that does not find itself in its own nodelist does not start, and never joins the others.",
    remedy: "list every node in every file: the same nodelist everywhere",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let Some(host) = cluster.host() else {
        return;
    };
    let resolve = |name: &str| cluster.lookup(name).unwrap_or_default().to_vec();
    for (file, config) in cluster.configs() {
        let listed = config.local_node(&host.name, &host.addresses, resolve);
        if config.nodes.is_empty() || listed.is_some() {
            continue;
        }
        let own = host.addresses.iter().filter(|own| !own.is_loopback());
        let own: Vec<String> = own.map(ToString::to_string).collect();
        let label = match own.as_slice() {
            [] => "and it currently has no address".to_owned(),
            own => format!("neither by name nor by {}", own.join(", ")),
        };
        let message = format!("this machine ({}) is not in the nodelist", host.name);
        found
            .add_at(file, config.span_of("nodelist"), message)
            .label(label);
    }
}
