//! Lint rule `expected-votes`: `expected_votes` differs from the sum of the votes in the nodelist.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "expected-votes",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "`expected_votes` that differs from the sum of the nodelist's votes",
    explanation: "`expected_votes` replaces the sum of the nodelist. If it is lower, a minority that starts alone is quorate \
        until it has met the others; if it is higher, a majority of the nodes may not be enough.",
    remedy: "remove `expected_votes`: the votes follow from the nodelist",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let options = config.quorum_options();
        let (listed, device) = (config.votes(), config.device_votes());
        let votes = listed + device;
        let expected = u64::from(options.expected_votes);
        // An unreachable majority is reported by `no-votes`.
        let reached = options.device.is_some() || votes > expected / 2;
        let read = config.reads_expected_votes() && reached;
        if !config.uses_votequorum() || !read || expected == 0 || expected == votes {
            continue;
        }
        // Two majorities are reported by `expected-votes-low`.
        if config.allows_two_quorate_parts() {
            continue;
        }
        let sum = match device {
            0 => format!("the votes of the nodelist are {listed}"),
            _ => format!("the votes are {votes}: {listed} of the nodelist, {device} of the device"),
        };
        found
            .add_at(
                file,
                config.span_of("quorum.expected_votes"),
                format!("`expected_votes` is {expected}, {sum}"),
            )
            .label(format!("a majority of {expected} is {}", expected / 2 + 1))
            .label_at(
                file,
                config.span_of("nodelist"),
                format!("a majority of {votes} is {}", votes / 2 + 1),
            );
    }
}
