//! Lint rule `link-priority`: `knet_link_priority` is set, but has no influence on which link is
//! used.

use std::collections::BTreeSet;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::{Config, Link, LinkMode};

pub(super) const RULE: Rule = Rule {
    name: "link-priority",
    severity: Severity::Warning,
    concerns: "corosync 3 with knet",
    summary: "`knet_link_priority` without effect",
    explanation: "Priorities choose between several links with `link_mode: passive`, the default: the usable link with the \
        highest priority carries all messages; among equals, the one with the lowest number. The other modes use all links.",
    remedy: "remove the key, or give the preferred link a higher priority than the others",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let links = config.links();
        let written = |link: &&Link| link.priority != 1;
        let Some(first) = links.iter().find(written) else {
            continue;
        };
        let number = first.number;
        let path = format!("totem.interface.{number}.knet_link_priority");
        if let Some(reason) = reason_without_effect(config, &links) {
            let message = format!("the priority of link {number} has no effect: {reason}");
            found.add_at(file, config.span_of(&path), message);
        }
    }
}

fn reason_without_effect(config: &Config, links: &[Link]) -> Option<String> {
    let priorities: BTreeSet<u8> = links.iter().map(|link| link.priority).collect();
    match config.link_mode() {
        _ if links.len() == 1 => Some("there is no other link".into()),
        LinkMode::Active => Some("`link_mode: active` sends on every link".into()),
        LinkMode::RoundRobin => Some("`link_mode: rr` uses all links in turn".into()),
        LinkMode::Passive if priorities.len() == 1 => {
            Some("all links have the same priority".into())
        }
        LinkMode::Passive => None,
    }
}
