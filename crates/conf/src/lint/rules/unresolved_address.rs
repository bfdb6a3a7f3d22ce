//! Lint rule `unresolved-address`: a host name in the nodelist doesn't resolve to a usable address
//! on this machine.

use super::address_unparsable::is_unusable;
use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "unresolved-address",
    severity: Severity::Error,
    concerns: "corosync 2 and 3: the daemon exits at start",
    summary: "a name in the nodelist that this machine cannot resolve, or only to a family that `ip_version` does not allow",
    explanation: "corosync looks up every name in the nodelist when it starts, also those of the other nodes. A name server that \
        does not answer at boot keeps the node out of the cluster.",
    remedy: "write addresses into the nodelist, or the names into /etc/hosts of every node",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for entry in cluster.node_addresses() {
        let Some(addresses) = cluster.lookup(entry.text) else {
            continue;
        };
        let ip_version = cluster.files()[entry.file].config.totem.ip_version;
        if ip_version.choose(addresses).is_none() && !is_unusable(cluster, entry.text) {
            found.add_at(
                entry.file,
                entry.span,
                format!(
                    "`{}` has no address on this machine that `ip_version` allows",
                    entry.text
                ),
            );
        }
    }
}
