//! Checks the nodelist: every node needs an address on every link, a unique id, and a way to
//! recognise its own entry.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ringwright_totem::NodeId;

use crate::diagnostic::Report;
use crate::{Config, CorosyncVersion, Node, Span, Transport, address};

/// Checks that there is a nodelist with addresses, and that each node has a `name` or `ring0_addr`
/// by which its host can find its entry.
pub(super) fn check_present(config: &Config, report: &mut Report) {
    if config.cmap.may_be_unparsed("nodelist.node") {
        // The nodelist has a syntax error, which has already been reported.
        return;
    }
    let addressed = || config.nodes.iter().filter(|node| has_address(node));
    let place = config.span_of("nodelist");
    if addressed().next().is_none() {
        let message = "there is no nodelist with addresses; corosync 3 does not start without one";
        let found = report.error("no-nodelist", place, message);
        let found = found.since(CorosyncVersion::KNET);
        found.help("list every node as `nodelist { node { nodeid: …, ring0_addr: … } }`, each on lines of its own");
        return;
    }
    let is_unidentifiable = |node: &&Node| node.name.is_none() && node.ring0_addr().is_none();
    let are_all_unidentifiable = addressed().all(|node| is_unidentifiable(&node));
    for node in addressed().filter(is_unidentifiable) {
        let label = node.label();
        let message = format!(
            "{label} has neither a `name` nor a `ring0_addr`: its corosync does not find itself here and exits"
        );
        let place = section_span(config, node);
        // If only some nodes are affected, the other nodes can still start with this file, so it is
        // only a warning.
        let found = if are_all_unidentifiable {
            report.error("node-without-name", place, message)
        } else {
            report.warn("node-without-name", place, message)
        };
        found.since(CorosyncVersion::KNET);
    }
}

fn has_address(node: &Node) -> bool {
    !node.ring_addrs.is_empty()
}

/// Rejects an empty `ringN_addr`, and warns about a node that has no address although other nodes
/// do.
pub(super) fn check_addresses(config: &Config, report: &mut Report) {
    for node in &config.nodes {
        for (link, _) in node.ring_addrs.iter().filter(|(_, text)| text.is_empty()) {
            let key = format!("ring{link}_addr");
            let message = format!("`{key}` is empty");
            report.error("no-address", config.span_of(&node.path(&key)), message);
        }
        if !has_address(node) && config.nodes.iter().any(has_address) {
            let message = format!(
                "{} has no address: no other node can reach it, and its own corosync does not start",
                node.label()
            );
            report.warn("node-without-address", section_span(config, node), message);
        }
    }
}

/// Returns the location of a node's section.
fn section_span(config: &Config, node: &Node) -> Span {
    config.span_of(&format!("nodelist.node.{}", node.position))
}

/// All nodes with addresses must have them on the same links. With several links, nodes need a
/// name.
pub(super) fn same_links(config: &Config, report: &mut Report) {
    if config.totem.transport != Transport::Knet {
        return;
    }
    let nodes = || config.nodes.iter().filter(|node| has_address(node));
    let links: BTreeSet<u32> = nodes()
        .flat_map(|node| node.ring_addrs.keys().copied())
        .collect();
    for node in nodes() {
        let place = section_span(config, node);
        if node.name.is_none() && links.len() > 1 {
            let message = format!(
                "{} needs a `name`, like every node with several links",
                node.label()
            );
            report
                .error("no-name", place, message)
                .since(CorosyncVersion::KNET);
        }
        let missing: Vec<String> = links
            .iter()
            .filter(|link| !node.ring_addrs.contains_key(link))
            .map(|link| format!("`ring{link}_addr`"))
            .collect();
        if !missing.is_empty() {
            let message = format!(
                "{} has no {}, but another node has: every node needs an address on every link",
                node.label(),
                missing.join(" and no ")
            );
            report
                .error("links-differ", place, message)
                .since(CorosyncVersion::KNET);
        }
    }
}

/// All addresses must be of a family that `ip_version` allows, and those of a link of the same one.
pub(super) fn check_address_family(config: &Config, report: &mut Report) {
    let mut first: BTreeMap<u32, IpAddr> = BTreeMap::new();
    for node in &config.nodes {
        for (&link, text) in &node.ring_addrs {
            let Some(address) = address::parse_numeric(text) else {
                continue;
            };
            let place = config.span_of(&node.path(&format!("ring{link}_addr")));
            if config.totem.ip_version.choose(&[address]).is_none() {
                let message = format!("`ip_version` does not allow the address {address}");
                report.error("address-family", place, message);
                continue;
            }
            check_same_family(
                *first.entry(link).or_insert(address),
                address,
                place,
                report,
            );
        }
    }
}

/// Same as [`check_address_family`], for addresses of resolved names.
pub(super) fn resolved_family(config: &Config, report: &mut Report) {
    let Some(first) = config.nodes.iter().find_map(|node| node.address) else {
        return;
    };
    for node in &config.nodes {
        if let Some(address) = node.address {
            check_same_family(
                first,
                address,
                config.span_of(&node.path("ring0_addr")),
                report,
            );
        }
    }
}

/// Reports an error if one of `address` and `first`, the first address of the same link, is IPv4
/// and the other is IPv6.
pub(crate) fn check_same_family(first: IpAddr, address: IpAddr, place: Span, report: &mut Report) {
    if first.is_ipv4() != address.is_ipv4() {
        let message = format!(
            "{address} is of another family than {first}: all addresses of a link must be of the same family"
        );
        report.error("address-family", place, message);
    }
}

/// Checks that every node has a valid id. knet needs an explicit id up to 65535; udp and udpu can
/// generate one from an IPv4 address.
pub(super) fn check_ids(config: &Config, report: &mut Report) {
    let knet = config.totem.transport == Transport::Knet;
    let read = |node: &&Node| !config.cmap.is_invalid(&node.path("nodeid"));
    for node in config
        .nodes
        .iter()
        .filter(read)
        .filter(|node| has_address(node))
    {
        let place = config
            .cmap
            .get(&node.path("nodeid"))
            .map_or_else(|| section_span(config, node), |id| id.span);
        match (node.id, node.address) {
            (Some(NodeId(id)), _) if knet && id > u32::from(u16::MAX) => {
                let message = format!("`nodeid` must be 1 to 65535 with knet, found {id}");
                report
                    .error("nodeid", place, message)
                    .since(CorosyncVersion::KNET);
            }
            (None, _) if knet => {
                let message = format!(
                    "{} needs a `nodeid` from 1 to 65535: knet does not generate ids",
                    node.label()
                );
                report
                    .error("nodeid", place, message)
                    .since(CorosyncVersion::KNET);
            }
            (None, Some(address)) => {
                let message = format!(
                    "{} needs a `nodeid`: none can be generated from {address}",
                    node.label()
                );
                report.error("nodeid", place, message);
            }
            _ => {}
        }
    }
}

/// Rejects two nodes with the same id.
pub(super) fn duplicate_ids(config: &Config, report: &mut Report) {
    let mut seen: BTreeMap<NodeId, &Node> = BTreeMap::new();
    for node in &config.nodes {
        let Some(id) = node.id else { continue };
        let Some(first) = seen.get(&id) else {
            seen.insert(id, node);
            continue;
        };
        let place = |node: &Node| {
            let keys = ["nodeid", "ring0_addr"].map(|key| node.path(key));
            keys.iter()
                .find_map(|path| config.cmap.get(path))
                .map_or_else(|| section_span(config, node), |e| e.span)
        };
        let message = format!(
            "{} has the same id {id} as {} in line {}",
            node.label(),
            first.label(),
            place(first).line
        );
        report.error("duplicate-nodeid", place(node), message);
    }
}
