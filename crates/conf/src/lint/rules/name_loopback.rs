//! Lint rule `name-loopback`: a host name in the nodelist resolves to a loopback address on this
//! machine.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "name-loopback",
    severity: Severity::Error,
    concerns: "corosync 2, which exits at start, and 3, which reaches no other node",
    summary: "a name in the nodelist that this machine resolves to 127.0.0.0/8 or ::1",
    explanation: "Installers often map the machine's own name to 127.0.1.1 in /etc/hosts. Each machine then finds itself on its \
        loopback interface, while the others look elsewhere.",
    remedy: "write addresses into the nodelist, or remove the name from the loopback lines of /etc/hosts",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for entry in cluster
        .node_addresses()
        .filter(|entry| entry.text != "localhost")
        .filter(|entry| cluster.files()[entry.file].config.nodes.len() > 1)
    {
        let looked_up = cluster.lookup(entry.text).unwrap_or_default();
        if let Some(address) = looked_up.iter().find(|address| address.is_loopback()) {
            found.add_at(
                entry.file,
                entry.span,
                format!(
                    "`{}` resolves to {address} on this machine: the loopback interface",
                    entry.text
                ),
            );
        }
    }
}
