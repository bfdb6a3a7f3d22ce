//! Lint rule `expected-votes-low`: `expected_votes` is so low that two partitions can be quorate at
//! the same time.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "expected-votes-low",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "`expected_votes` so low that nodes that start apart are quorate on both sides",
    explanation: "`expected_votes` replaces the sum of the nodelist until all nodes have met. If two parts start without reaching \
        each other, both run all resources, and fence each other. ringwright's leases then need a majority of the \
        nodelist, fencing, or consent to two holders.",
    remedy: "remove `expected_votes`: the votes follow from the nodelist",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        if !config.allows_two_quorate_parts() {
            continue;
        }
        let votes = config.votes() + config.device_votes();
        let expected = config.quorum_options().expected_votes;
        let needed = expected / 2 + 1;
        found
            .add_at(
                file,
                config.span_of("quorum.expected_votes"),
                format!("with `expected_votes: {expected}`, {needed} of {votes} votes are enough, on both sides of a split at once"),
            )
            .label(format!("a majority of {expected} is {needed}"));
    }
}
