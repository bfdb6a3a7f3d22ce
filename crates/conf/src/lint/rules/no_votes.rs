//! Lint rule `no-votes`: even all nodes together have too few votes for quorum.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "no-votes",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "nodes that do not have a majority even all together",
    explanation: "Quorum takes more than half of the expected votes, and at least one. If all nodes together have fewer, the \
        cluster is never quorate. corosync starts without a warning.",
    remedy: "remove `quorum_votes` and `expected_votes`: each node has one vote, and the total follows from the nodelist",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let options = config.quorum_options();
        let (votes, expected) = (config.votes(), u64::from(options.expected_votes));
        let Some(first) = config.nodes.first() else {
            continue;
        };
        if !config.uses_votequorum() || options.device.is_some() {
            continue;
        }
        if votes == 0 {
            let place = config.span_of(&first.path("quorum_votes"));
            found
                .add_at(
                    file,
                    place,
                    "no node has a vote: the cluster is never quorate",
                )
                .label("the same for every node")
                .help("remove `quorum_votes`: a node has one vote by default");
        } else if votes < expected / 2 + 1 && config.reads_expected_votes() {
            let message = format!(
                "all nodes together have {votes} of {expected} expected votes: the cluster is never quorate"
            );
            found
                .add_at(file, config.span_of("quorum.expected_votes"), message)
                .label(format!("a majority of {expected} is {}", expected / 2 + 1))
                .help("remove `expected_votes`: the votes follow from the nodelist");
        }
    }
}
