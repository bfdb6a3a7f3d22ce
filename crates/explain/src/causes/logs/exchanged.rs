//! Rules for a corosync.conf in which the addresses of two links are swapped, compared with the
//! other nodes' files.
//!
//! knet only connects links with the same number, so such a node reaches nobody although its
//! interfaces work. The rules compare the networks of the addresses that each daemon logs at its
//! start.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::network::{never_heard, never_there};
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::Place;

const CHECK: &str = "grep -E 'nodeid|ring._addr' /etc/corosync/corosync.conf  # on all";
const REMEDY: &str = "Copy the right file to all nodes, then restart corosync where it changed.";
const MORE: &str = "knet connects link 0 to link 0 only. The interfaces themselves may be up.";

/// Returns the network prefix of an address. Logs don't show its length, so this assumes the usual
/// /24, or /64 for IPv6.
fn network(address: &str) -> Option<Vec<u8>> {
    Some(match address.parse().ok()? {
        IpAddr::V4(address) => address.octets()[..3].to_vec(),
        IpAddr::V6(address) => address.octets()[..8].to_vec(),
    })
}

/// Returns, by link number, the network of the host's own address and the line that shows it.
fn networks(host: &HostEvidence) -> BTreeMap<u8, (Vec<u8>, Place)> {
    let own = host.log.iter().filter_map(|entry| match &entry.event {
        LogEvent::OwnAddress { link, address, .. } => {
            Some((*link, (network(address)?, entry.place)))
        }
        _ => None,
    });
    own.collect()
}

/// Returns two links that have each other's networks on these hosts.
fn swapped_pair(one: &HostEvidence, other: &HostEvidence) -> Option<(u8, u8, Place)> {
    let (one, other) = (networks(one), networks(other));
    let network = |of: &BTreeMap<u8, (Vec<u8>, Place)>, link: u8| {
        of.get(&link).map(|(network, _)| network.clone())
    };
    one.iter().find_map(|(link, (own, place))| {
        let mut others = other
            .iter()
            .filter(|(another, (network, _))| *another > link && network == own);
        let (another, _) = others.next()?;
        let is_exchanged = network(&one, *another) == network(&other, *link)
            && network(&one, *another).as_ref() != Some(own);
        is_exchanged.then_some((*link, *another, *place))
    })
}

/// A node has the addresses of two links in the wrong order, and reaches nobody.
pub(crate) fn swapped_links(case: &Case) -> Option<Claim> {
    if case.outage.is_none() && never_there(case).is_none() {
        return None;
    }
    let hosts = || case.hosts.iter().filter(|host| networks(host).len() > 1);
    let (host, others, (link, another, place)) = hosts().find_map(|host| {
        let others: Vec<&HostEvidence> = hosts()
            .filter(|other| !std::ptr::eq(*other, host))
            .collect();
        let found = swapped_pair(host, others.first()?)?;
        let is_odd = others
            .iter()
            .all(|other| swapped_pair(host, other).is_some());
        is_odd.then_some((host, others, found))
    })?;
    let name = case.host_name(host);
    // With only two hosts, either may have the wrong file.
    let name = match others[..] {
        [other] => format!("{name} or {}", case.host_name(other)),
        _ => name,
    };
    Some(Claim {
        support: Support::Inference,
        cause: format!("The corosync.conf of {name} exchanges links {link} and {another}."),
        check: CHECK.to_owned(),
        remedy: REMEDY.to_owned(),
        why: format!(
            "Link {link} is in another network than elsewhere ({}).",
            case.cite(place)
        ),
        more: MORE.to_owned(),
    })
}

/// Returns the rejected senders that use the port of one link but an address in the network of
/// another link. The key is the link of the port, followed by the link of the network.
fn mismatched_senders<'a>(
    case: &Case,
    host: &'a HostEvidence,
) -> BTreeMap<(u8, u8), (&'a str, Place)> {
    let networks = networks(host);
    let (mut ports, mut found) = (BTreeMap::new(), BTreeMap::new());
    for entry in &host.log {
        match &entry.event {
            LogEvent::OwnAddress { link, port, .. } => ports.extend(port.map(|port| (port, *link))),
            LogEvent::Members(all) if *all == case.nodes => found.clear(),
            LogEvent::OtherSender { address, port } => {
                let sender = network(address);
                let is_in = |link: &&u8| networks.get(link).map(|(own, _)| own) == sender.as_ref();
                let link = ports.get(port).filter(|link| !is_in(link));
                if let Some((link, other)) = link.zip(networks.keys().find(is_in)) {
                    found
                        .entry((*link, *other))
                        .or_insert((address.as_str(), entry.place));
                }
            }
            _ => {}
        }
    }
    found
}

/// A host rejects packets because their sender has swapped the networks of two links.
pub(crate) fn rejected_for_swapped_links(case: &Case) -> Option<Claim> {
    let (host, (link, another), (sender, place)) = case.hosts.iter().find_map(|host| {
        let all = mismatched_senders(case, host);
        let mut both = all
            .iter()
            .filter(|((one, other), _)| all.contains_key(&(*other, *one)));
        both.next().map(|(links, first)| (host, *links, *first))
    })?;
    // A host that is in a ring with others has the right order, so the sender must be at fault.
    let has_company = |event: &LogEvent| matches!(event, LogEvent::Members(all) if all.len() > 1);
    let sender = case
        .node_of(sender)
        .map_or_else(|| sender.to_owned(), |node| case.name(node));
    let name = if host.has_event(has_company) {
        sender
    } else {
        format!("{sender} or {}", case.host_name(host))
    };
    Some(Claim {
        support: Support::Proof,
        cause: format!("The corosync.conf of {name} exchanges links {link} and {another}."),
        check: CHECK.to_owned(),
        remedy: REMEDY.to_owned(),
        why: format!(
            "Link {link} arrives from the network of link {another} ({}).",
            case.cite(place)
        ),
        more: MORE.to_owned(),
    })
}

/// Returns the host that has links in several networks, if no other log has any to compare them
/// with.
fn only_host(case: &Case) -> Option<&HostEvidence> {
    let mut hosts = case.hosts.iter().filter(|host| !networks(host).is_empty());
    let host = hosts.next().filter(|_| hosts.next().is_none())?;
    let all: BTreeSet<Vec<u8>> = networks(host).into_values().map(|(own, _)| own).collect();
    (all.len() > 1).then_some(host)
}

/// No link of a node has ever worked. Its log is the same whether they are exchanged, blocked or
/// without addresses.
pub(crate) fn own_links(case: &Case) -> Option<Claim> {
    let host = only_host(case)?;
    let alone = never_there(case)?;
    if host.has_event(|event| matches!(event, LogEvent::Link { up: true, .. })) {
        return None;
    }
    let name = case.host_name(host);
    Some(Claim {
        cause: format!("No link of {name} works: they are exchanged, blocked, or lack addresses."),
        check: "grep ring._addr /etc/corosync/corosync.conf; ip -br addr  # on all".to_owned(),
        remedy: "Give each link one network on all nodes, and open its port.".to_owned(),
        more: format!("{MORE} The log of another node tells whether the links are exchanged."),
        ..alone
    })
}

/// A node has never been heard on any link, and its own log is missing.
pub(crate) fn links_of_another(case: &Case) -> Option<Claim> {
    let unheard = only_host(case).and_then(|_| never_heard(case))?;
    own_links(case).is_none().then(|| Claim {
        support: Support::Hint,
        cause: "The corosync.conf of the missing node exchanges its links.".to_owned(),
        check: CHECK.to_owned(),
        remedy: REMEDY.to_owned(),
        more: MORE.to_owned(),
        ..unheard
    })
}
