//! Lint rule `ringnumber`: an `interface` section uses corosync 2's `ringnumber`, which corosync 3
//! ignores in favour of `linknumber`.

use super::{Check, ClusterConfigs, CorosyncVersion, Edit, Finding, Findings, Rule, Severity, fix};
use crate::{Config, Document, LineKind, Parsed, Span, Transport};

pub(super) const RULE: Rule = Rule {
    name: "ringnumber",
    severity: Severity::Warning,
    concerns: "corosync 3; corosync 2 has rings, and uses it",
    summary: "`ringnumber`, which corosync 3 calls `linknumber`",
    explanation: "corosync 3 ignores `ringnumber`: every section `interface` is then for link 0, and the last one wins. Removing \
        the key does not change that. With `linknumber`, each section is for its own link again; if this changes ports, nodes \
        with the new file cannot hear nodes with the old one.",
    remedy: "write `linknumber` instead; `--fix` does",
    check: Check::Cluster(check),
    fix: Some(edits),
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    if cluster
        .version()
        .is_some_and(|version| version < CorosyncVersion::KNET)
    {
        return;
    }
    for (file, config) in cluster.configs() {
        let numbers = ringnumber_keys(&cluster.files()[file].document);
        let Some((last, earlier)) = numbers.split_last() else {
            continue;
        };
        let unlinked = numbers
            .iter()
            .filter(|number| !has_link(config, number.ring));
        let unlinked: Vec<_> = unlinked.map(|number| number.ring.to_string()).collect();
        let moved = !earlier.is_empty() || last.ring != 0;
        let message = if earlier.is_empty() && last.ring == 0 {
            "`ringnumber` has no effect: corosync 3 calls it `linknumber`".to_owned()
        } else if earlier.is_empty() {
            format!(
                "corosync 3 does not know `ringnumber`: this section is for link 0, not for link {}; {}",
                last.ring,
                describe_ports(config)
            )
        } else {
            let sections = match numbers.len() {
                2 => "both sections".to_owned(),
                many => format!("all {many} sections"),
            };
            format!(
                "corosync 3 does not know `ringnumber`: {sections} are for link 0, and the last one wins; {}",
                describe_ports(config)
            )
        };
        let help = if !unlinked.is_empty() {
            let rings = unlinked.join(" and ");
            format!("remove the section of ring {rings}: no node has such a link")
        } else if moved {
            "write `linknumber` instead, do not just remove it; this changes ports, so restart all nodes together".into()
        } else {
            "write `linknumber: 0`".into()
        };
        let finding = found.add_at(file, last.key, message);
        finding.help(help);
        for number in earlier {
            finding.label_at(file, number.key, "this one too");
        }
    }
}

/// A `ringnumber` key in the file.
struct RingNumber {
    /// The index of its line.
    line: usize,
    /// The location of the key.
    key: Span,
    /// Its value.
    ring: u32,
}

/// Returns the `ringnumber` keys of all `interface` sections that have no `linknumber`.
fn ringnumber_keys(document: &Document) -> Vec<RingNumber> {
    let lines = document.lines().iter().enumerate();
    let numbers = lines.filter_map(|(line, it)| {
        let LineKind::Pair { key, value } = it.kind else {
            return None;
        };
        let ours = document.bytes(key) == b"ringnumber"
            && fix::path(document, line)? == "totem.interface.ringnumber";
        let ring = document.text(value).parse().ok()?;
        (ours && !has_linknumber(document, it.section)).then_some(RingNumber { line, key, ring })
    });
    numbers.collect()
}

/// Returns true if the section also has a `linknumber`. Such a section works with both corosync 2
/// and 3.
fn has_linknumber(document: &Document, section: Option<usize>) -> bool {
    let mut beside = document.lines().iter().filter(|it| it.section == section);
    beside.any(
        |it| matches!(it.kind, LineKind::Pair { key, .. } if document.bytes(key) == b"linknumber"),
    )
}

/// Returns true if a section for this link is allowed.
fn has_link(config: &Config, link: u32) -> bool {
    let written = || {
        config
            .nodes
            .iter()
            .any(|node| node.ring_addrs.contains_key(&link))
    };
    link == 0 || config.known_transport() == Some(Transport::Knet) && written()
}

/// Describes the ports on which the links currently listen.
fn describe_ports(config: &Config) -> String {
    let links = config.nodes.iter().flat_map(|node| node.ring_addrs.keys());
    let links: std::collections::BTreeSet<u32> = links.copied().collect();
    let ports: Vec<_> = links
        .iter()
        .map(|&link| format!("link {link} on {}", config.port(link)))
        .collect();
    ports.join(", ").replacen(" on ", " listens on ", 1)
}

/// Replaces the key with `linknumber`, and removes sections of links that do not exist.
fn edits(file: &Parsed, _: &Finding) -> Vec<Edit> {
    let numbers = ringnumber_keys(&file.document).into_iter();
    let edits = numbers.filter_map(|number| {
        if has_link(&file.config, number.ring) {
            let (range, text) = (number.key.range(), "linknumber".into());
            return Some(Edit { range, text });
        }
        fix::section_removal(&file.document, file.document.lines()[number.line].section?)
    });
    edits.collect()
}
