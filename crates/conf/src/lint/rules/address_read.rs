//! Lint rule `address-read`: an IPv4 address is parsed differently than it looks, for example as
//! octal.

use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::address;

pub(super) const RULE: Rule = Rule {
    name: "address-read",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "an IPv4 address that is parsed as another one: with a leading 0, or fewer than four numbers",
    explanation: "The system's resolver reads a number with a leading 0 as octal and fills in missing numbers: 10.0.0.011 is \
        10.0.0.9, and 10.0.11 is 10.0.0.11. corosync starts with it, and looks for the node at the wrong address.",
    remedy: "write four decimal numbers without leading zeros",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for entry in cluster.node_addresses() {
        let plain = entry.text.parse::<IpAddr>().is_ok();
        if let (false, Some(IpAddr::V4(address))) = (plain, address::parse_numeric(entry.text)) {
            let message = format!("`{}` is read as {address}", entry.text);
            found.add_at(entry.file, entry.span, message);
        }
    }
}
