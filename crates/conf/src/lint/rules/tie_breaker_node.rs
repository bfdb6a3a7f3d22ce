//! Lint rule `tie-breaker-node`: the node that is named as the tie breaker is not in the nodelist.

use ringwright_totem::NodeId;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "tie-breaker-node",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "a tie breaker that is not in the nodelist",
    explanation: "After a split into two halves, the half with the tie breaker's node continues. If there is no such node, both \
        stop. corosync reads a list of ids up to the first character that is neither a digit nor a blank: of `2,3` it only uses \
        the 2.",
    remedy: "write `lowest`, or node ids separated by blanks",
    check: Check::Cluster(check),
    fix: None,
};

const KEYS: &[&str] = &[
    "quorum.auto_tie_breaker_node",
    "quorum.device.net.tie_breaker",
];

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster
        .configs()
        .filter(|(_, config)| config.uses_votequorum())
    {
        for key in KEYS {
            let Some(text) = config.cmap.text(key) else {
                continue;
            };
            let listed = |id| config.nodes.iter().any(|node| node.id == Some(NodeId(id)));
            let words = text.split_whitespace();
            let lost = words
                .filter_map(|word| word.parse().ok())
                .find(|id| !listed(*id));
            let message = match lost {
                Some(id) => format!("the tie breaker is node {id}, which is not in the nodelist"),
                None if text.contains(',') => {
                    format!("of the tie breakers `{text}`, corosync only uses the first")
                }
                None => continue,
            };
            found.add_at(file, config.span_of(key), message);
        }
    }
}
