//! Lint rule `last-man-standing`: `last_man_standing` is set without the options that make it safe
//! and effective.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::Config;

pub(super) const RULE: Rule = Rule {
    name: "last-man-standing",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "`last_man_standing` without `auto_tie_breaker` or `wait_for_all`",
    explanation: "`last_man_standing` lowers the expected votes after each loss, down to two nodes. If these two lose each other, \
        neither has a majority, so the last node stops: only `auto_tie_breaker` lets one of them continue, by default the one \
        with the lowest id. And without `wait_for_all`, lost nodes that restart together can be quorate beside the remaining \
        ones.",
    remedy: "write `auto_tie_breaker: 1` and `wait_for_all: 1` beside it, and set up fencing",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let options = config.quorum_options();
        // With a device corosync does not start, which is reported separately.
        if !config.uses_votequorum() || options.last_man_standing == 0 || options.device.is_some() {
            continue;
        }
        let place = config.span_of("quorum.last_man_standing");
        if let Some((node, votes)) = node_with_several_votes(config) {
            let message = format!(
                "`last_man_standing` is disabled: it needs nodes with one vote, and {node} has {votes}"
            );
            let help = "give every node one vote, or remove `last_man_standing`";
            found.add_at(file, place, message).help(help);
            continue;
        }
        let lacks_tie_breaker = options.auto_tie_breaker == 0;
        let lacks_wait_for_all = options.wait_for_all.unwrap_or(options.two_node) == 0;
        if lacks_tie_breaker && config.nodes.len() > 1 {
            let message = if config.nodes.len() == 2 {
                "`last_man_standing` alone does nothing for two nodes: if one is lost, the other stops"
            } else {
                "`last_man_standing` alone follows the cluster down to two nodes: if one of them is lost, the last one stops"
            };
            let help = if lacks_wait_for_all {
                "write `auto_tie_breaker: 1` and `wait_for_all: 1` beside it"
            } else {
                "write `auto_tie_breaker: 1` beside it"
            };
            found.add_at(file, place, message).help(help);
        } else if lacks_wait_for_all && config.nodes.len() > 2 {
            let message = "`last_man_standing` without `wait_for_all`: lost nodes that restart together can be quorate beside the others";
            found
                .add_at(file, place, message)
                .help("write `wait_for_all: 1` beside it");
        }
    }
}

/// Returns the first node with more than one vote.
fn node_with_several_votes(config: &Config) -> Option<(String, u32)> {
    let node = config.nodes.iter().find(|node| node.votes > 1)?;
    Some((node.label(), node.votes))
}
