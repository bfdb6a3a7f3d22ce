//! No mention of fencing.

use super::{Check, Cluster, Findings, Rule, Severity};
use crate::{Document, LineKind};

pub(super) const RULE: Rule = Rule {
    name: "no-fencing",
    severity: Severity::Info,
    concerns: "every version, with a resource manager on top",
    summary: "`two_node` and no mention of fencing",
    explanation: "corosync knows who is a member, not who has stopped: a node that hangs or is cut off may still hold the \
        floating address or write to shared storage when the others take over. Fencing prevents that. It is configured in the \
        resource manager (Pacemaker's stonith) and not in corosync.conf, so this rule only looks for the word. \
        `no-quorum-policy=ignore` is no substitute.",
    remedy: "set up fencing in the resource manager, and say so in a comment: `# fencing: …`",
    check: Check::Cluster(check),
    fix: None,
};

const WORDS: &[&str] = &["fencing", "fence", "stonith"];

fn check(cluster: &Cluster, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        // With a majority, the file gives no reason to doubt that fencing is set up.
        if config.has_two_node() && !mentions(&cluster.files()[file].document) {
            let message = "with `two_node`, only fencing keeps both sides of a split from acting";
            found
                .at(file, config.place("quorum.two_node"), message)
                .label("both sides stay quorate");
        }
    }
}

fn mentions(document: &Document) -> bool {
    let comments = document
        .lines()
        .iter()
        .filter(|line| line.kind == LineKind::Comment);
    comments.into_iter().any(|line| {
        let text = document.text(line.span).to_ascii_lowercase();
        WORDS.iter().any(|word| text.contains(word))
    })
}
