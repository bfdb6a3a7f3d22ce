//! Lint rule `even-votes`: the cluster has an even number of votes and no tie breaker, so that an
//! even split stops both halves.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::LineKind;

pub(super) const RULE: Rule = Rule {
    name: "even-votes",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "an even number of votes without a tie breaker",
    explanation: "After a split into two halves, neither has a majority: the whole cluster stops although every node is healthy. \
        With `two_node: 1`, both nodes keep running alone, and only fencing prevents a service from running on both.",
    remedy: "for two nodes, write `two_node: 1` and set up fencing; for more, `auto_tie_breaker: 1` with one `auto_tie_breaker_node`, or a quorum device",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let options = config.quorum_options();
        let votes = config.votes();
        // `two_node` in larger clusters is reported separately.
        let decided =
            options.auto_tie_breaker != 0 || options.device.is_some() || options.two_node != 0;
        // A misnamed section such as `qdevice` shows that a device was intended. The rule
        // `unknown-section` reports it.
        let names = cluster.files()[file]
            .document
            .lines()
            .iter()
            .filter_map(|line| match line.kind {
                LineKind::Open { name, .. } => {
                    Some(cluster.files()[file].document.displayed_text(name))
                }
                _ => None,
            });
        let decided = decided || names.into_iter().any(|name| name.ends_with("device"));
        // With so few `expected_votes`, both halves go on, which `expected-votes-low` reports.
        let decided = decided || config.allows_two_quorate_parts();
        if config.uses_votequorum() && votes > 0 && votes % 2 == 0 && !decided {
            let half = votes / 2;
            found
                .add_at(
                    file,
                    config.span_of("nodelist"),
                    format!("{votes} votes and no tie breaker: two halves of {half} both stop"),
                )
                .label(format!("a majority of {votes} is {}", half + 1))
                .label_at(file, config.span_of("quorum"), "no tie breaker here");
        }
    }
}
