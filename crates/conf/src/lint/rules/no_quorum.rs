//! Lint rule `no-quorum`: a cluster of several nodes has no quorum provider, so that every
//! partition is quorate.

use super::{Check, ClusterConfigs, Edit, Finding, Findings, Rule, Severity, fix};
use crate::{LineKind, Parsed};

pub(super) const RULE: Rule = Rule {
    name: "no-quorum",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "several nodes without `provider: corosync_votequorum`",
    explanation: "Without a provider every node is always quorate, and the keys of section `quorum` have no effect: every part of \
        a split cluster continues as if it were the whole. ringwright's leases then need a majority of the nodelist, fencing, \
        or consent to two holders.",
    remedy: "write `provider: corosync_votequorum` in section `quorum`; `--fix` does",
    check: Check::Cluster(check),
    fix: Some(edits),
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let nodes = config.nodes.len();
        let provider = "quorum.provider";
        let missing = config.cmap.get(provider).is_none() && !config.cmap.may_be_unparsed(provider);
        if nodes > 1 && missing {
            let section = config.cmap.section("quorum");
            found.add_at(
                file,
                section.unwrap_or_else(|| config.span_of("nodelist")),
                format!("no quorum provider: each of the {nodes} nodes is quorate by itself, and both sides of a split go on"),
            );
        }
    }
}

/// Adds the provider to the section `quorum`, or adds this section after `totem`.
fn edits(file: &Parsed, _: &Finding) -> Vec<Edit> {
    const PROVIDER: &str = "provider: corosync_votequorum";
    let (document, cmap) = (&file.document, &file.config.cmap);
    let lines = document.lines();
    let opens = |path| cmap.section(path).map(|name| name.line - 1);
    let (after, text) = match (opens("quorum"), opens("totem")) {
        (Some(quorum), _) => (
            quorum,
            format!("{}  {PROVIDER}", fix::indent(document, quorum)),
        ),
        (None, Some(totem)) => {
            let LineKind::Open {
                close: Some(close), ..
            } = lines[totem].kind
            else {
                return Vec::new();
            };
            let indent = fix::indent(document, totem);
            let section = ["quorum {", &format!("  {PROVIDER}"), "}"];
            (
                close,
                section.map(|line| format!("{indent}{line}")).join("\n"),
            )
        }
        _ => return Vec::new(),
    };
    vec![fix::line_after(document, after, &text)]
}
