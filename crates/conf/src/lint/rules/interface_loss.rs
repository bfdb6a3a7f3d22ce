//! Lint rule `interface-loss`: a hint that old versions of corosync 2 abort when their interface
//! loses its address. It applies if the version is unknown; otherwise the rule `interface-abort`
//! does.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::Transport;

pub(super) const RULE: Rule = Rule {
    name: "interface-loss",
    severity: Severity::Info,
    concerns: "corosync 2 before 2.4.5 with udpu",
    summary: "an interface that is reconfigured under a running corosync 2, which can abort the daemon",
    explanation: "Before 2.4.5, a node whose interface loses its address binds to 127.0.0.1 instead: it receives nothing, not \
        even from itself. An address that is back within a second is harmless; after two seconds the daemon aborts. A node checks \
        once a second, and only while it is alone, so this depends on chance and hits the node that starts first. Vagrant takes \
        the interface down and up at every `up`. `Restart=on-failure` in its unit restarts the daemon.",
    remedy: "use corosync 2.4.5 or later, or start corosync after the network",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    if cluster.version().is_some() {
        return; // the version is known: see `interface-abort`
    }
    for (file, config) in cluster.configs() {
        // Files with knet links or several addresses are only for corosync 3.
        if config.known_transport() == Some(Transport::Udpu) {
            found.add_at(
                file,
                config.span_of("totem.transport"),
                "corosync 2 before 2.4.5 aborts when its interface is gone for a second or two",
            );
        }
    }
}
