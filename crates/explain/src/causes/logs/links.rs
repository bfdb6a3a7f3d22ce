//! Helpers for the rules that deal with the network: the state and ports of the links between
//! nodes, and commands to test them.
//!
//! The information is merged from logs, the output of `corosync-cfgtool`, and the corosync.conf
//! files.

use std::collections::BTreeMap;

use ringwright_conf::Config;

use crate::claim::Claim;
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, Place};

/// Links that go down within this many seconds of each other count as failing at the same time.
pub(crate) const AT_ONCE: f64 = 1.0;

/// The port of link 0, unless `mcastport` changes it.
const PORT_DEFAULT: u16 = 5405;

/// Returns the address of a node, or its host name, or a placeholder.
pub(crate) fn address_or_placeholder(case: &Case, node: Option<u32>) -> String {
    node.and_then(|node| address(case, node))
        .unwrap_or_else(|| "ADDRESS".to_owned())
}

/// Returns the address or the host name of a node.
fn address(case: &Case, node: u32) -> Option<String> {
    let name = || Some(case.name(node)).filter(|name| !name.contains(' '));
    case.address_of(node).map(str::to_owned).or_else(name)
}

/// Returns a command that tests the path to a node. If neither its address nor its host name is
/// known, the command lists the links.
pub(crate) fn ping_command(case: &Case, node: u32) -> String {
    address(case, node).map_or_else(
        || "corosync-cfgtool -n".to_owned(),
        |address| format!("ping -c 3 {address}"),
    )
}

/// Returns the UDP port of each known link.
fn ports(case: &Case) -> BTreeMap<u8, u16> {
    let mut ports: BTreeMap<u8, u16> = BTreeMap::new();
    for entry in case.hosts.iter().flat_map(|host| &host.log) {
        if let LogEvent::OwnAddress {
            link,
            port: Some(port),
            ..
        } = entry.event
        {
            ports.entry(link).or_insert(port);
        }
    }
    for link in case.files.iter().flat_map(Config::links) {
        ports.entry(link.number).or_insert(link.port);
    }
    for (_, _, link) in links(case).into_keys() {
        ports.entry(link).or_insert(PORT_DEFAULT + u16::from(link));
    }
    ports
}

/// Returns the UDP port of a link.
pub(crate) fn port(case: &Case, link: u8) -> u16 {
    let known = ports(case).get(&link).copied();
    known.unwrap_or(PORT_DEFAULT + u16::from(link))
}

/// Returns true if a link has this UDP port.
pub(crate) fn is_port(case: &Case, port: u16) -> bool {
    ports(case).values().any(|known| *known == port)
}

/// Replaces the default port in advice by the ports of all links.
pub(crate) fn name_ports<'a>(case: &Case, claims: impl Iterator<Item = &'a mut Claim>) {
    let ports: Vec<String> = ports(case).values().map(u16::to_string).collect();
    if ports.is_empty() {
        return;
    }
    let ports = format!("{}/udp", ports.join(", "));
    for claim in claims {
        for text in [&mut claim.remedy, &mut claim.more] {
            *text = text.replace("5405/udp", &ports);
        }
    }
}

/// Maps (reporting node, peer, link number) to whether the link works, and the line that shows it.
pub(crate) type LinkStates = BTreeMap<(u32, u32, u8), (bool, Place)>;

/// Returns the last known state of all links. A tool's output is taken to be newer than a log.
pub(crate) fn links(case: &Case) -> LinkStates {
    let mut works = BTreeMap::new();
    for host in &case.hosts {
        let Some(id) = host.id else { continue };
        for entry in &host.log {
            match entry.event {
                LogEvent::Link { node, link, up } => {
                    works.insert((id, node, link), (up, entry.place));
                }
                LogEvent::Starts => works.retain(|(by, ..), _| *by != id),
                _ => {}
            }
        }
        // Only knet measures links: with udp and udpu, the tool shows the members of a ring,
        // perhaps of an old one.
        if let Some((place, links)) = host.links.last().filter(|(_, links)| links.is_knet) {
            works.extend(
                links
                    .works
                    .iter()
                    .map(|((node, link), works)| ((id, *node, *link), (*works, *place))),
            );
        }
    }
    works
}

/// Returns true if links to a node only ever go down together. The fault is then in something that
/// they share, not in one link.
pub(crate) fn are_at_once(case: &Case) -> bool {
    let of_host = |host: &HostEvidence| {
        let down: Vec<(u32, u8, &Entry)> = host
            .log
            .iter()
            .filter_map(|entry| match entry.event {
                LogEvent::Link {
                    node,
                    link,
                    up: false,
                } => Some((node, link, entry)),
                _ => None,
            })
            .collect();
        down.iter().all(|(node, link, entry)| {
            down.iter().any(|(other, another, with)| {
                let apart = entry.at.zip(with.at).map(|(one, two)| one.since(two).abs());
                node == other && link != another && apart.is_some_and(|apart| apart <= AT_ONCE)
            })
        })
    };
    let is_about = |event: &LogEvent| matches!(event, LogEvent::Link { up: false, .. });
    case.hosts.iter().any(|host| host.has_event(is_about)) && case.hosts.iter().all(of_host)
}
