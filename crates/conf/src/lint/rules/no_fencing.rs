//! Lint rule `no-fencing`: the file sets `two_node`, which is only safe with fencing, and no
//! comment says that fencing is set up.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::{Document, LineKind};

pub(super) const RULE: Rule = Rule {
    name: "no-fencing",
    severity: Severity::Info,
    concerns: "every version, with a resource manager on top",
    summary: "`two_node` and no mention of fencing",
    explanation: "corosync knows who is a member, not who has stopped: a node that hangs or is cut off may still hold the \
        floating address or write to shared storage when the others take over. Fencing prevents that. It is configured in the \
        resource manager (Pacemaker's stonith) and not in corosync.conf, so this rule only looks for the word. \
        `no-quorum-policy=ignore` is no substitute. Of two ringwright nodes without fencing, neither takes over the other's leased \
        addresses, unless the cluster option `ringwright-accept-two-holders` is set.",
    remedy: "set up fencing in the resource manager, and say so in a comment: `# fencing: …`",
    check: Check::Cluster(check),
    fix: None,
};

const WORDS: &[&str] = &["fencing", "fence", "stonith"];

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        // Without `two_node`, only one partition can be quorate, so the file gives no reason to ask
        // about fencing.
        if config.has_two_node() && !mentions_fencing(&cluster.files()[file].document) {
            // With more nodes, ringwright ignores the option.
            let message = if config.nodes.len() == 2 {
                "with `two_node`, both sides of a split can be quorate: leases then need fencing, or consent to two holders"
            } else {
                "with `two_node`, only fencing keeps both sides of a split from acting"
            };
            found
                .add_at(file, config.span_of("quorum.two_node"), message)
                .label("both sides stay quorate");
        }
    }
}

/// Returns true if a comment in the file mentions fencing.
pub(super) fn mentions_fencing(document: &Document) -> bool {
    let comments = document
        .lines()
        .iter()
        .filter(|line| line.kind == LineKind::Comment);
    comments.into_iter().any(|line| {
        let text = document.text(line.span).to_ascii_lowercase();
        WORDS.iter().any(|word| text.contains(word))
    })
}
