//! Lint rule `interface-abort`: the given corosync version aborts when its network interface
//! briefly loses its address.

use super::{Check, ClusterConfigs, CorosyncVersion, Findings, Rule, Severity};
use crate::Transport;

pub(super) const RULE: Rule = Rule {
    name: "interface-abort",
    severity: Severity::Error,
    concerns: "corosync 2 before 2.4.5 with udpu, given by --corosync",
    summary: "a corosync that aborts when its interface is reconfigured (with --corosync)",
    explanation: "A node whose interface loses its address binds to 127.0.0.1 instead: it receives nothing, not even from itself, \
        while its tools still show the last membership. corosync checks the address once a second, and aborts if it is missing \
        twice in a row. Vagrant takes the interface down and up at every `up`, which hits the node that starts first. \
        `Restart=on-failure` in its unit restarts the daemon.",
    remedy: "use corosync 2.4.5 or later, or start corosync after the network",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let Some(version) = cluster
        .version()
        .filter(|version| *version < CorosyncVersion::LOCAL_LOOP)
    else {
        return;
    };
    for (file, config) in cluster.configs() {
        if config.known_transport() == Some(Transport::Udpu) {
            found.add_at(
                file,
                config.span_of("totem.transport"),
                format!("corosync {version} aborts when its interface is gone for a second or two"),
            );
        }
    }
}
