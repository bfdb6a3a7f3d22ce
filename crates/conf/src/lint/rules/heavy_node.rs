//! Lint rule `heavy-node`: one node has so many votes that the other nodes lose quorum when it
//! fails.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "heavy-node",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "a node with so many votes that the others lose quorum without it",
    explanation: "Quorum takes more than half of all votes. If one node has half of them, the others together are never quorate: \
        its loss stops the whole cluster, although every other node is healthy.",
    remedy: "remove `quorum_votes`: each node has one vote by default",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let options = config.quorum_options();
        let votes = config.votes();
        let equal = config
            .nodes
            .windows(2)
            .all(|two| two[0].votes == two[1].votes);
        let other =
            options.device.is_some() || options.two_node != 0 || options.expected_votes != 0;
        if equal || other || !config.uses_votequorum() {
            continue;
        }
        let heavy = |votes_of: u32| votes - u64::from(votes_of) < votes / 2 + 1;
        if let Some(node) = config.nodes.iter().find(|node| heavy(node.votes)) {
            let (label, rest) = (node.label(), votes - u64::from(node.votes));
            let message = format!(
                "without {label} the others have {rest} of {votes} votes: its loss stops the cluster"
            );
            found.add_at(file, config.span_of(&node.path("quorum_votes")), message);
        }
    }
}
