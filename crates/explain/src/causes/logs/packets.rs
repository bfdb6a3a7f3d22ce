//! Rules for packets that arrive but are dropped, because the nodes differ in key, cipher,
//! transport, version, addresses or ports.
//!
//! Both sides log such packets, so most of the work is to find out which node is the one that
//! differs from the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::links::is_port;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::Place;

/// The number of dropped packets from which they count as a fault. A few may also be dropped while
/// a key is being changed.
const DROPPED_MIN: usize = 3;

/// The first port that Linux gives to a socket that asks for none.
const EPHEMERAL_MIN: u16 = 32768;

/// The setting that differs on a node whose packets can't be read.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Difference {
    /// The shared key in `authkey`.
    Key,
    /// Either the key or `crypto_hash`; the log of one side alone doesn't tell which.
    KeyOrHash,
    /// `crypto_hash`.
    Hash,
    /// `crypto_cipher`.
    Cipher,
    /// One side encrypts, the other doesn't.
    Encryption,
    /// `transport`: knet on one side, udp or udpu on the other.
    Transport,
}

/// The packets that a host drops.
struct DroppedPackets<'a> {
    /// The host that drops them.
    host: &'a HostEvidence,
    /// Their senders' addresses, each with the length of its shortest packet.
    senders: BTreeMap<&'a str, Option<u32>>,
    /// The first line about a dropped packet.
    first: Place,
}

/// Returns the hosts that still drop packets. `read` gives a packet's sender and length, as far as
/// the log has them.
fn hosts_dropping_packets<'a>(
    case: &'a Case,
    read: impl Fn(&'a LogEvent) -> Option<(Option<&'a str>, Option<u32>)>,
) -> Vec<DroppedPackets<'a>> {
    let of_host = |host: &'a HostEvidence| {
        let mut found = DroppedPackets {
            host,
            senders: BTreeMap::new(),
            first: host.log.first()?.place,
        };
        let mut count = 0;
        for entry in &host.log {
            match read(&entry.event) {
                Some((sender, len)) => {
                    if count == 0 {
                        found.first = entry.place;
                    }
                    // ringwright logs many packets in one line.
                    let is_summary = matches!(entry.event, LogEvent::Unreadable { port: None, .. });
                    count += if is_summary { DROPPED_MIN } else { 1 };
                    if let Some(sender) = sender {
                        let shortest = found.senders.entry(sender).or_insert(len);
                        *shortest = len.min(*shortest).or(*shortest);
                    }
                }
                // All nodes are in one ring again.
                None if matches!(&entry.event, LogEvent::Members(all) if *all == case.nodes) => {
                    count = 0;
                    found.senders.clear();
                }
                None => {}
            }
        }
        // The log may be an excerpt with just these lines.
        (count >= DROPPED_MIN.min(host.log.len())).then_some(found)
    };
    case.hosts.iter().filter_map(of_host).collect()
}

/// Returns the least number of nodes that have these addresses. A node has one in the network of
/// each link.
fn count_nodes<'a>(case: &Case, addresses: impl Iterator<Item = &'a str> + Clone) -> usize {
    let nodes: Option<BTreeSet<u32>> = addresses.clone().map(|it| case.node_of(it)).collect();
    if let Some(nodes) = nodes {
        return nodes.len();
    }
    let mut networks: BTreeMap<&str, usize> = BTreeMap::new();
    for address in addresses {
        let network = address
            .rsplit_once(['.', ':'])
            .map_or("", |(network, _)| network);
        *networks.entry(network).or_default() += 1;
    }
    networks.into_values().max().unwrap_or(0)
}

/// Returns the name of the node that differs from the others, and whether its own log shows that.
/// Such a node drops the packets of several nodes, while the others only drop packets from it.
fn outlier(case: &Case, all: &[DroppedPackets<'_>]) -> (Option<String>, bool) {
    let drops_several =
        |dropped: &&DroppedPackets<'_>| count_nodes(case, dropped.senders.keys().copied()) > 1;
    if let Some(outlier) = all.iter().find(drops_several) {
        return (Some(case.host_name(outlier.host)), true);
    }
    let senders: BTreeSet<&str> = all
        .iter()
        .flat_map(|dropped| dropped.senders.keys().copied())
        .collect();
    let suspected = senders.first().filter(|_| {
        (case.nodes.len() > 2 || all.len() > 1) && count_nodes(case, senders.iter().copied()) == 1
    });
    let name = |address: &&str| {
        let node = case.node_of(address);
        node.map_or_else(|| (*address).to_owned(), |node| case.name(node))
    };
    let outage = case.outage.as_ref().filter(|outage| !outage.is_mutual);
    let outside = || Some(case.list(outage?.outside.iter().copied()));
    (suspected.map(name).or_else(outside), false)
}

/// A node runs a version of corosync whose packets this one can't read.
pub(crate) fn other_version(case: &Case) -> Option<Claim> {
    let (host, place, sender, guess) = case.hosts.iter().find_map(|host| {
        host.log.iter().rev().find_map(|entry| match &entry.event {
            LogEvent::OtherVersion { sender, guess } => {
                Some((host, entry.place, sender.as_deref(), guess))
            }
            _ => None,
        })
    })?;
    let name = |address: &str| {
        case.node_of(address)
            .map_or_else(|| address.to_owned(), |node| case.name(node))
    };
    let (sender, host) = (
        sender.map_or_else(|| "Another node".to_owned(), name),
        case.host_name(host),
    );
    Some(Claim {
        support: Support::Proof,
        cause: format!("{sender} runs {guess}, which can't be in a ring with that of {host}."),
        check: "corosync -v  # on all nodes".to_owned(),
        remedy: "Upgrade all nodes to corosync 3, and restart them together.".to_owned(),
        why: format!(
            "Its packets have that version's form ({}).",
            case.cite(place)
        ),
        more: "If it belongs to another cluster, give that one another `mcastport`.".to_owned(),
    })
}

/// A node and the others can't read each other's packets.
pub(crate) fn unreadable_packets(case: &Case) -> Option<Claim> {
    let all = hosts_dropping_packets(case, |event| match event {
        LogEvent::Unreadable { sender, len, .. } => Some((sender.as_deref(), *len)),
        LogEvent::OtherTransport(sender) => Some((Some(sender), None)),
        LogEvent::OtherDigest => Some((None, None)),
        _ => None,
    });
    // corosync 2 also finds the digest of another version's packets wrong.
    let place = case.cite(all.first().filter(|_| other_version(case).is_none())?.first);
    let has_senders = all.iter().any(|it| !it.senders.is_empty());
    let (outlier, is_in_log) = outlier(case, &all);
    // A host that reads nobody's packets may differ itself.
    let reads_others = |dropped: &DroppedPackets<'_>| {
        dropped
            .host
            .members()
            .is_some_and(|members| members.len() > 1)
    };
    let is_one_sender = all.len() > 1
        && all
            .iter()
            .all(|it| it.senders.len() == 1 && it.senders.keys().eq(all[0].senders.keys()));
    let is_backed = is_in_log || is_one_sender || all.iter().any(reads_others);
    let outlier = outlier.filter(|_| is_backed);
    let difference = difference(case, &all);
    let why = if is_in_log {
        "It can't read the packets of any other node"
    } else {
        "Packets between it and the others can't be read"
    };
    let from = match difference {
        Difference::Key => "authkey",
        Difference::KeyOrHash => "/etc/corosync",
        _ => "corosync.conf",
    };
    Some(Claim {
        // Not certain: address translation changes ports too, and packets without a known sender
        // may be from another cluster or version.
        support: if difference == Difference::Transport && !names_transport(&all) || !has_senders || outlier.is_none() && (all.len() == 1 || case.nodes.len() != 2) { Support::Inference } else { Support::Comparison },
        cause: cause(difference, outlier.as_deref(), is_in_log),
        check: match difference {
            Difference::Key => "sha256sum /etc/corosync/authkey  # on all nodes".to_owned(),
            Difference::KeyOrHash => "sha256sum /etc/corosync/*  # on all nodes".to_owned(),
            Difference::Transport => "corosync-cmapctl totem.transport  # on all nodes".to_owned(),
            _ => "corosync-cmapctl totem.crypto  # on all nodes".to_owned(),
        },
        remedy: match &outlier {
            Some(outlier) => format!("Copy another node's {from} to {outlier}, restart its corosync."),
            None => format!("Copy one node's {from} to the other, restart corosync there."),
        },
        why: format!("{why} ({place})."),
        more: match difference {
            Difference::Key | Difference::KeyOrHash => {
                "Another `crypto_hash` gives the same messages. Each side rejects the other; the node that rejects all others \
                 is the one that differs. The key file has mode 0400."
            }
            _ => "Each side drops what the other one sends, and goes on alone.",
        }
        .to_owned(),
    })
}

/// Returns true if a log says explicitly that a packet is of another transport.
fn names_transport(all: &[DroppedPackets<'_>]) -> bool {
    let is_it = |event: &LogEvent| matches!(event, LogEvent::OtherTransport(_));
    all.iter().any(|dropped| dropped.host.has_event(is_it))
}

/// Infers from the dropped packets which setting differs.
fn difference(case: &Case, all: &[DroppedPackets<'_>]) -> Difference {
    // Only packets from both sides show whether their digests have one length.
    let is_sender = |host: &HostEvidence| {
        let mut senders = all.iter().flat_map(|dropped| dropped.senders.keys());
        senders.any(|address| host.id.is_some() && case.node_of(address) == host.id)
    };
    let has_event =
        |is: fn(&LogEvent) -> bool| all.iter().any(|dropped| dropped.host.has_event(is));
    let lens: BTreeSet<u32> = all
        .iter()
        .flat_map(|dropped| dropped.senders.values().flatten().copied())
        .collect();
    // knet sends from the port that it listens on; udp and udpu from any.
    let is_stray = |event: &LogEvent| match *event {
        LogEvent::Unreadable {
            port: Some(port), ..
        } => port >= EPHEMERAL_MIN && !is_port(case, port),
        _ => false,
    };
    if names_transport(all) || all.iter().any(|dropped| dropped.host.has_event(is_stray)) {
        Difference::Transport
    } else if has_event(|event| *event == LogEvent::OtherCipher) {
        Difference::Cipher
    } else if !has_event(|event| *event == LogEvent::OtherDigest) && !lens.is_empty() {
        // A packet without a digest is dropped before the comparison.
        Difference::Encryption
    } else if lens.len() > 1 {
        // Heartbeats only differ in the length of their digest.
        Difference::Hash
    } else if all.iter().any(|dropped| is_sender(dropped.host)) {
        Difference::Key
    } else {
        Difference::KeyOrHash
    }
}

/// Returns the answer's cause. `outlier` is the node that differs, if known; `is_in_log` is true if
/// its own log shows that.
fn cause(difference: Difference, outlier: Option<&str>, is_in_log: bool) -> String {
    let what = match difference {
        Difference::Key => "key",
        Difference::KeyOrHash => "key or `crypto_hash`",
        Difference::Hash => "`crypto_hash`",
        Difference::Cipher => "`crypto_cipher`",
        Difference::Transport => "`transport`",
        Difference::Encryption => {
            return match outlier {
                Some(outlier) if is_in_log => {
                    format!("{outlier} encrypts its packets, and the others don't.")
                }
                Some(outlier) => {
                    format!("{outlier} does not encrypt its packets, and the others do.")
                }
                None => "One node encrypts its packets, and the other doesn't.".to_owned(),
            };
        }
    };
    match (difference, outlier) {
        (_, Some(outlier)) => format!("{outlier} has another {what} than the other nodes."),
        (Difference::Key, None) => "The nodes have different keys.".to_owned(),
        (Difference::KeyOrHash, None) => {
            "The nodes have different keys, or values of `crypto_hash`.".to_owned()
        }
        (_, None) => format!("The nodes have different values of {what}."),
    }
}

/// Nodes have a wrong address or id for another node.
pub(crate) fn other_sender(case: &Case) -> Option<Claim> {
    let all = hosts_dropping_packets(case, |event| match event {
        LogEvent::OtherSender { address, .. } => Some((Some(address), None)),
        _ => None,
    });
    let host = case.host_name(all.first()?.host);
    let place = case.cite(all.first()?.first);
    let why = format!("{host} rejects packets from an unexpected sender ({place}).");
    let (outlier, _) = outlier(case, &all);
    if let Some(answer) = wrongly_resolved(case, &all, &why) {
        return Some(answer);
    }
    let is_name = |name: &&String| !name.contains(' ') && name.parse::<IpAddr>().is_err();
    let lookup = outlier.as_ref().filter(is_name);
    let lookup = lookup.map_or_else(
        || "cat /etc/hosts".to_owned(),
        |name| format!("getent hosts {name}"),
    );
    let outlier = outlier.unwrap_or_else(|| "a node".to_owned());
    let ids: Vec<&HostEvidence> = case
        .hosts
        .iter()
        .filter(|host| host.id.is_some_and(|id| same_id(case, id)))
        .collect();
    let what = match ids[..] {
        [one, other, ..] => format!(
            "{} and {} have the same `nodeid`, {}.",
            case.host_name(one),
            case.host_name(other),
            one.id.unwrap_or_default()
        ),
        _ => format!("The nodes do not agree on the address or `nodeid` of {outlier}."),
    };
    Some(Claim {
        // A removed node that still runs, or another cluster, causes the same lines.
support: if all.len() > 1 || ids.len() > 1 { Support::Proof } else { Support::Inference },
cause: what,
        check: format!("corosync-cmapctl nodelist.; {lookup}  # on all nodes"),
        remedy: "Correct corosync.conf or /etc/hosts where it differs, restart corosync.".to_owned(),
        why,
        more: "The id in a packet and the address that it comes from must be those of one node in the nodelist. If that has names, each \
               host resolves them by itself."
            .to_owned(),
    })
}

/// The files are equal and have names instead of addresses, so a host resolves one wrongly.
fn wrongly_resolved(case: &Case, all: &[DroppedPackets<'_>], why: &str) -> Option<Claim> {
    let lists = case.files.iter().map(|file| &file.nodes);
    let is_equal = case.files.len() > 1 && lists.clone().all(|nodes| *nodes == case.files[0].nodes);
    let is_name = |address: &String| address.parse::<IpAddr>().is_err();
    let has_names = lists
        .flatten()
        .any(|node| node.ring_addrs.values().any(is_name));
    if !is_equal || !has_names {
        return None;
    }
    let dropped = all
        .iter()
        .find(|dropped| dropped.senders.len() == 1)
        .filter(|_| all.len() == 1)?;
    let address = *dropped.senders.keys().next()?;
    let host = case.host_name(dropped.host);
    let name = case
        .node_of(address)
        .map_or_else(|| address.to_owned(), |node| case.name(node));
    Some(Claim {
        support: Support::Proof,
        cause: format!("{host} resolves the name of {name} to a wrong address."),
        check: format!("getent hosts {name}  # on each node: {address}?"),
        remedy: format!("Correct /etc/hosts or the DNS of {host}, restart corosync there."),
        why: why.to_owned(),
        more: "The files are equal, and have names. Addresses instead of names in corosync.conf prevent this.".to_owned(),
    })
}

/// Returns true if several hosts have this node id.
fn same_id(case: &Case, id: u32) -> bool {
    case.hosts.iter().filter(|host| host.id == Some(id)).count() > 1
}

/// A node uses another port.
pub(crate) fn other_port(case: &Case) -> Option<Claim> {
    let mut ports: BTreeMap<u16, Vec<(&HostEvidence, Place)>> = BTreeMap::new();
    for host in &case.hosts {
        let own = host.entries(|event| matches!(event, LogEvent::OwnAddress { link: 0, .. }));
        let last = own.last()?;
        if let LogEvent::OwnAddress {
            port: Some(port), ..
        } = last.event
        {
            ports.entry(port).or_default().push((host, last.place));
        }
    }
    let (port, hosts) = ports.iter().min_by_key(|(_, hosts)| hosts.len())?;
    let (others, _) = ports.iter().find(|(other, _)| *other != port)?;
    let (host, place) = hosts.first()?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Proof,
        cause: format!("{name} uses UDP port {port}, and the others {others}."),
        check: "grep mcastport /etc/corosync/corosync.conf  # on all nodes".to_owned(),
        remedy: format!("Copy another node's corosync.conf to {name}, restart corosync there."),
        why: format!("Its log says so at its start ({}).", case.cite(*place)),
        more: "Each node sends to the port that it listens on itself.".to_owned(),
    })
}

/// Another program has the port.
pub(crate) fn port_taken(case: &Case) -> Option<Claim> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        let is_about = |event: &LogEvent| matches!(event, LogEvent::PortTaken | LogEvent::Starts);
        let last = host.entries(is_about).next_back()?;
        (last.event == LogEvent::PortTaken).then_some((host, last))
    })?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Proof,
        cause: format!("Another program on {name} has corosync's UDP port."),
        check: format!("ss -lunp | grep 540  # on {name}"),
        remedy: "Stop that program, or set another `mcastport` on all nodes.".to_owned(),
        why: format!("Its log says so at its start ({}).", case.cite(entry.place)),
        more: "With knet, corosync runs on without that link; otherwise it exits.".to_owned(),
    })
}
