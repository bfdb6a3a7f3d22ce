//! Lint rule `address-link-local`: a node has a link-local IPv6 address, whose interface corosync
//! ignores. It is reported once per file.

use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::address;

pub(super) const RULE: Rule = Rule {
    name: "address-link-local",
    severity: Severity::Info,
    concerns: "corosync 3.1.7 with knet or udpu",
    summary: "a link-local IPv6 address (fe80::…), with its interface or without",
    explanation: "corosync accepts such addresses, but ignores the interface after the `%`: it always uses interface number 2, \
        which is the first network card of most machines. `ip link` shows the numbers.",
    remedy: "use an address that is valid on every interface, such as one from fd00::/8",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let mut reported = None;
    for entry in cluster.node_addresses() {
        let link_local = match address::parse_numeric(entry.text) {
            Some(IpAddr::V6(address)) => address.is_unicast_link_local(),
            _ => false,
        };
        if link_local && reported.replace(entry.file) != Some(entry.file) {
            let message = format!(
                "`{}` only works on interface number 2, whatever follows the `%`",
                entry.text
            );
            found.add_at(entry.file, entry.span, message);
        }
    }
}
