//! Lint rule `address-unparsable`: a `ringN_addr` is neither an IP address nor a valid host name.

use std::net::IpAddr;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::address;

pub(super) const RULE: Rule = Rule {
    name: "address-unparsable",
    severity: Severity::Error,
    concerns: "corosync 3 does not start; with corosync 2, the node itself exits or the others form groups at random",
    summary: "a `ringN_addr` that is neither an address nor a possible name",
    explanation: "Anything that is not an address is looked up as a name, and this cannot be one: a name only has letters, \
        digits, `-` and `.`.",
    remedy: "write only the address, without anything around it",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for entry in cluster.node_addresses() {
        let text = entry.text;
        if text.is_empty() || !is_unusable(cluster, text) {
            continue;
        }
        let message = format!("`{text}` is neither an address nor a possible name");
        let finding = found.add_at(entry.file, entry.span, message);
        if let Some(inside) = address_inside(text) {
            finding.help(format!("write only {inside}"));
        }
    }
}

/// Returns true if `text` is neither an address nor a possible host name. A name that did resolve
/// is always accepted, because /etc/hosts may contain unusual names such as `node.1`.
pub(super) fn is_unusable(cluster: &ClusterConfigs, text: &str) -> bool {
    let known = cluster.lookup(text).is_some_and(|found| !found.is_empty());
    let numbers = text.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    let odd = |c: char| !c.is_alphanumeric() && !"-_.+".contains(c);
    address::parse_numeric(text).is_none()
        && !known
        && (numbers || text.contains(odd) || address_inside(text).is_some())
}

/// Strips extra characters around an address: `s10.0.0.1`, `10.0.0.1/24`, `"10.0.0.1"`.
fn address_inside(text: &str) -> Option<IpAddr> {
    let trimmed = text.trim_matches(|c: char| !c.is_ascii_hexdigit() && c != ':');
    let without_rest = trimmed
        .split(['/', ' ', '#', '%'])
        .next()
        .unwrap_or(trimmed);
    let without_port = without_rest.rsplit_once(':').map(|(host, _)| host);
    let candidates = [Some(without_rest), without_port];
    candidates
        .into_iter()
        .flatten()
        .find_map(|part| part.parse().ok())
}
