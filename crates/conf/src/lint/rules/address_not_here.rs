//! Lint rule `address-not-here`: the nodelist entry of the local host has an address that none of
//! its interfaces has.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "address-not-here",
    severity: Severity::Error,
    concerns: "corosync 2, which exits; corosync 3 with udpu, which never becomes ready, and with knet, which stays alone until \
        the address exists",
    summary: "this machine's entry has an address that none of its interfaces has (with --local)",
    explanation: "corosync first looks for its host name in the nodelist, then binds to the address listed there. A daemon that \
        starts before its interface has the address exits, and is not restarted. `After=network-online.target` in its unit delays \
        the start, `Restart=on-failure` repeats it.",
    remedy: "correct the address, or start corosync after the network",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let Some(host) = cluster.host() else { return };
    for (file, config) in cluster.configs() {
        let resolve = |name: &str| cluster.lookup(name).unwrap_or_default().to_vec();
        let Some(node) = config.local_node(&host.name, &host.addresses, resolve) else {
            continue;
        };
        for (link, text) in &node.ring_addrs {
            let chosen = config.totem.ip_version.choose(&cluster.addresses(text));
            if let Some(address) =
                chosen.filter(|address| !address.is_loopback() && !host.addresses.contains(address))
            {
                found
                    .add_at(
                        file,
                        config.span_of(&node.path(&format!("ring{link}_addr"))),
                        format!(
                            "{address} is on no interface of this machine ({})",
                            host.name
                        ),
                    )
                    .label(format!("this machine is {} here", node.label()));
            }
        }
    }
}
