//! Small edits to the text of a corosync.conf, as an administrator would make them.
//!
//! Faults use them to misconfigure a simulated machine, and remedies to correct it. All other lines
//! stay as they are, so the report can show a short diff.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ringwright_conf::{Document, LineKind, parse};
use ringwright_totem::NodeId;

/// Removes all lines that set `key` in a section `section`.
pub(crate) fn without_key(text: &str, section: &str, key: &str) -> String {
    keep_lines(text, |document, index| {
        let line = &document.lines()[index];
        let LineKind::Pair { key: name, .. } = &line.kind else {
            return true;
        };
        document.text(*name) != key || section_name(document, line.section) != Some(section.into())
    })
}

/// Sets `key` in the first section `section`, which is created if missing.
pub(crate) fn with_key(text: &str, section: &str, key: &str, value: &str) -> String {
    let cleared = without_key(text, section, key);
    let line = format!("    {key}: {value}\n");
    let whole = format!("  {section} {{\n{line}  }}\n");
    let inside = (section == "interface").then_some("totem");
    insert_into_section(&cleared, section, &line)
        .or_else(|| insert_into_section(&cleared, inside?, &whole))
        .unwrap_or_else(|| format!("{cleared}\n{whole}"))
}

/// Adds lines below the `{` of the first section with this name.
fn insert_into_section(text: &str, section: &str, added: &str) -> Option<String> {
    let (document, _) = Document::parse("corosync.conf", text);
    let opens = |index: &usize| match &document.lines()[*index].kind {
        LineKind::Open { name, .. } => document.text(*name) == section,
        _ => false,
    };
    let at = (0..document.lines().len()).find(opens)?;
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let (head, tail) = lines.split_at(at + 1);
    Some(format!("{}{added}{}", head.concat(), tail.concat()))
}

/// Removes all nodes from the nodelist whose `ring0_addr` isn't wanted.
pub(crate) fn with_nodes(text: &str, wanted: impl Fn(&str) -> bool) -> String {
    let parsed = parse("corosync.conf", text);
    let mut gone = Vec::new();
    for node in &parsed.config.nodes {
        let address = node.ring0_addr().unwrap_or_default();
        let place = parsed.config.span_of(&node.path("ring0_addr"));
        let lines = parsed.document.lines();
        let line = lines.iter().find(|line| line.span.line == place.line);
        if let (false, Some(open)) = (wanted(address), line.and_then(|line| line.section))
            && let LineKind::Open {
                close: Some(close), ..
            } = lines[open].kind
        {
            gone.push(open..=close);
        }
    }
    keep_lines(text, |_, index| {
        !gone.iter().any(|range| range.contains(&index))
    })
}

/// Replaces one address.
pub(crate) fn with_address(text: &str, from: &str, to: &str) -> String {
    let parsed = parse("corosync.conf", text);
    let nodes = parsed.config.nodes.iter();
    let lines: Vec<_> = nodes
        .filter(|node| node.ring0_addr() == Some(from))
        .map(|node| parsed.config.span_of(&node.path("ring0_addr")).line)
        .collect();
    let rewrite = |(index, line): (usize, &str)| {
        let hit = lines.iter().any(|&number| number == index + 1);
        if hit {
            line.replacen(from, to, 1)
        } else {
            line.to_owned()
        }
    };
    text.split_inclusive('\n')
        .enumerate()
        .map(rewrite)
        .collect()
}

/// Returns an address for a node's second link. It is in the range reserved for benchmarks, so that
/// it collides with no real file.
pub(crate) fn second_address(node: NodeId, is_v6: bool) -> IpAddr {
    if is_v6 {
        let network = u128::from(Ipv6Addr::new(0x2001, 2, 0, 0xffff, 0, 0, 0, 0));
        return Ipv6Addr::from(network + u128::from(node.0)).into();
    }
    let [_, _, high, low] = node.0.to_be_bytes();
    Ipv4Addr::new(198, 19, high, low).into()
}

/// Gives every node a `ring1_addr` in a network of its own.
pub(crate) fn with_second_link(text: &str) -> String {
    let nodes = parse("corosync.conf", text).config.nodes;
    if nodes.iter().any(|node| node.ring0_addr().is_none()) {
        return text.to_owned();
    }
    let text = without_key(text, "node", "ring1_addr");
    let config = parse("corosync.conf", text.as_str()).config;
    let second = |number: usize| {
        let is_first =
            |node: &&ringwright_conf::Node| config.span_of(&node.path("ring0_addr")).line == number;
        let node = config.nodes.iter().find(is_first)?;
        let is_v6 = node.address.is_some_and(|address| address.is_ipv6());
        Some(second_address(node.id?, is_v6))
    };
    let mut lines = Vec::new();
    for (index, line) in text.lines().enumerate() {
        lines.push(line.to_owned());
        let address = second(index + 1);
        lines.extend(address.map(|address| format!("    ring1_addr: {address}")));
    }
    lines.join("\n") + "\n"
}

fn section_name(document: &Document, section: Option<usize>) -> Option<String> {
    match &document.lines()[section?].kind {
        LineKind::Open { name, .. } => Some(document.text(*name).into_owned()),
        _ => None,
    }
}

fn keep_lines(text: &str, keep: impl Fn(&Document, usize) -> bool) -> String {
    let (document, _) = Document::parse("corosync.conf", text);
    let lines = text.split_inclusive('\n').enumerate();
    let kept = lines.filter(|(index, _)| keep(&document, *index));
    kept.map(|(_, line)| line).collect()
}

#[cfg(test)]
mod tests {
    use ringwright_step::scenario::REPORT;

    use super::*;

    fn nodes(text: &str) -> Vec<String> {
        let parsed = parse("corosync.conf", text);
        assert!(parsed.clone().accepted().is_ok(), "{text}");
        let nodes = parsed.config.nodes.iter();
        nodes
            .filter_map(|node| node.ring0_addr().map(str::to_owned))
            .collect()
    }

    #[test]
    fn only_the_key_is_removed() {
        let edited = without_key(REPORT, "quorum", "two_node");
        assert_eq!(edited, REPORT.replace("  two_node: 1\n", ""));
        assert_eq!(without_key(REPORT, "totem", "two_node"), REPORT);
    }

    #[test]
    fn a_key_is_set_in_its_section() {
        let edited = with_key(REPORT, "interface", "mcastport", "6000");
        let parsed = parse("corosync.conf", edited.as_str());
        assert_eq!(parsed.config.totem.interface.mcastport, 6000);
        assert_eq!(edited.lines().count(), REPORT.lines().count());
    }

    #[test]
    fn a_missing_section_is_created() {
        let text = "totem {\n  version: 2\n}\n";
        let edited = with_key(text, "interface", "mcastport", "6000");
        let config = parse("corosync.conf", edited.as_str()).config;
        assert_eq!(config.totem.interface.mcastport, 6000, "{edited}");
        let edited = with_key(text, "quorum", "two_node", "1");
        let config = parse("corosync.conf", edited.as_str()).config;
        assert_eq!(config.quorum_options().two_node, 1, "{edited}");
    }

    #[test]
    fn every_node_gets_a_second_link() {
        let first = "ring0_addr: 10.0.0.1\n";
        let text =
            format!("totem {{\nversion: 2\n}}\nnodelist {{\nnode {{\n{first}nodeid: 258\n}}\n}}\n");
        let third = text.replace(first, "ring0_addr: 10.0.0.1\nring1_addr: 10.0.0.2\n");
        for text in [text, third] {
            let edited = with_second_link(&text);
            let config = parse("corosync.conf", edited.as_str()).config;
            let links: Vec<&str> = config.nodes[0]
                .ring_addrs
                .values()
                .map(String::as_str)
                .collect();
            assert_eq!(links, ["10.0.0.1", "198.19.1.2"], "{edited}");
        }
    }

    #[test]
    fn nodes_are_selected_by_address() {
        let edited = with_nodes(REPORT, |address| address != "192.168.56.3");
        assert_eq!(nodes(&edited), ["192.168.56.2", "192.168.56.4"]);
    }

    #[test]
    fn an_address_is_replaced() {
        let edited = with_address(REPORT, "192.168.56.4", "192.168.56.14");
        assert_eq!(nodes(&edited)[2], "192.168.56.14");
    }
}
