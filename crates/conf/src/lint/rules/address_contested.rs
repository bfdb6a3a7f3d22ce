//! Lint rule `address-contested`: a node uses an address that the hypervisor or a DHCP server often
//! has on a host-only network.

use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "address-contested",
    severity: Severity::Info,
    concerns: "every version, in virtual machines on a host-only network",
    summary: "a node's address on VirtualBox's host-only network that the host or a DHCP server may also use",
    explanation: "On 192.168.56.0/24 the host is .1, VirtualBox puts its DHCP server at .100 and Vagrant puts one at .2. If two \
        machines have the same address, an ARP race decides on each node which one gets the datagrams: the same configuration \
        forms one cluster today and two tomorrow, and it is always the same node that is left out.",
    remedy: "choose another address, or check that no machine has it: `arping -D -I IF ADDRESS`",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for entry in cluster.node_addresses() {
        let Ok(IpAddr::V4(address)) = entry.text.parse() else {
            continue;
        };
        let who = match address.octets() {
            [192, 168, 56, 1] => "the host",
            [192, 168, 56, 2] => "Vagrant's DHCP server",
            [192, 168, 56, 100] => "VirtualBox's DHCP server",
            _ => continue,
        };
        found
            .add_at(
                entry.file,
                entry.span,
                format!("{address} may have a second owner"),
            )
            .label(format!("{who}, on a host-only network"));
    }
}
