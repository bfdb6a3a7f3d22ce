//! Rules for the pings that `ringwright collect` sends between all nodes, and for the nodes that it
//! doesn't reach.
//!
//! A ping needs both directions, so it never shows which direction fails. A network may also filter
//! pings and pass the cluster's packets, so unanswered pings only count between nodes that have
//! lost each other.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::addresses::{inspected_hosts, link_numbers, listed_address, listed_addresses};
use super::links::{address_or_placeholder, links};
use super::view::has_ring_trouble;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::host::HostEvidence;
use crate::logs::input::Place;
use crate::logs::state::Ping;

/// The percentage of lost pings from which a path counts as lossy.
const LOSS_MIN: u32 = 8;

/// The caveat for a node that doesn't answer.
const STILL_RUNS: &str = "A node that doesn't answer may still run, and write to shared storage.";

/// The pings between two nodes on one link, in both directions together.
#[derive(Clone, Copy)]
struct Tally {
    /// The number of requests.
    sent: u32,
    /// The number of replies.
    received: u32,
    /// The line with the first result.
    place: Place,
}

/// Two nodes, the lower id first.
type Pair = (u32, u32);

/// Returns the short or the long pings between each pair of nodes on a link.
fn tallies(case: &Case, link: u8, is_long: bool) -> BTreeMap<Pair, Tally> {
    let mut all = BTreeMap::new();
    let hosts: Vec<_> = inspected_hosts(case).collect();
    for &(node, host) in &hosts {
        for peer in listed_addresses(case, host)
            .into_iter()
            .filter(|it| it.link == link && it.node != node)
        {
            // Pings to a wrong address say nothing about the network.
            let owner = hosts.iter().find(|(id, _)| *id == peer.node);
            if owner
                .zip(peer.address)
                .is_some_and(|((_, owner), address)| owner.state.interface_with(address).is_none())
            {
                continue;
            }
            let is_it = |ping: &&Ping| {
                Some(ping.to) == peer.address && ping.is_long == is_long && ping.sent > 0
            };
            let Some(ping) = host.state.pings.iter().rfind(is_it) else {
                continue;
            };
            let tally = all
                .entry((node.min(peer.node), node.max(peer.node)))
                .or_insert(Tally {
                    sent: 0,
                    received: 0,
                    place: ping.place,
                });
            tally.sent += ping.sent;
            tally.received += ping.received;
        }
    }
    all
}

/// Returns the only node that is part of all these pairs.
fn common_node(pairs: &BTreeMap<Pair, Tally>) -> Option<u32> {
    let (one, other) = *pairs.keys().next().filter(|_| pairs.len() > 1)?;
    [one, other]
        .into_iter()
        .find(|node| pairs.keys().all(|pair| pair.0 == *node || pair.1 == *node))
}

/// Describes where the faulty `pairs` are, as in "to n3" or "between n1 and n3". Also returns a
/// node at which to look.
fn location(
    case: &Case,
    pairs: &BTreeMap<Pair, Tally>,
    preposition: &str,
) -> Option<(String, u32)> {
    let (one, other) = *pairs.keys().next()?;
    Some(match common_node(pairs) {
        Some(node) => (format!("{preposition} {}", case.name(node)), node),
        None if pairs.len() == 1 => (format!("between {}", case.list([one, other])), other),
        None => ("between several nodes".to_owned(), other),
    })
}

/// Returns " on link 1" if the nodes have several links.
fn on_link(case: &Case, link: u8) -> String {
    if case.has_links() {
        format!(" on link {link}")
    } else {
        String::new()
    }
}

/// Long pings get lost where short pings pass.
pub(crate) fn long_pings_lost(case: &Case) -> Option<Claim> {
    link_numbers(case).into_iter().find_map(|link| {
        let (short, mut long) = (tallies(case, link, false), tallies(case, link, true));
        // With different MTUs, only the longer of the two nodes' pings get lost.
        long.retain(|pair, it| {
            it.received * 2 <= it.sent && short.get(pair).is_some_and(|it| it.received == it.sent)
        });
        let (place, node) = location(case, &long, "to")?;
        let mtus: BTreeMap<u32, u32> = inspected_hosts(case)
            .filter_map(|(id, host)| {
                Some((
                    id,
                    host.state
                        .interface_with(listed_address(case, host, id, link)?.address?)?
                        .mtu,
                ))
            })
            .collect();
        let other = mtus
            .iter()
            .find(|(_, mtu)| mtus.get(&node).is_some_and(|own| own != *mtu));
        Some(Claim {
            // A filter may drop only long pings, which does the ring no harm.
            support: if other.is_some() || has_ring_trouble(case) {
                Support::Named
            } else {
                Support::Hint
            },
            cause: format!(
                "Long packets {place} get lost{}, and short ones pass.",
                on_link(case, link)
            ),
            check: format!(
                "ping -M do -s {} {}  # between those nodes: no answer",
                mtus.values()
                    .max()
                    .map_or(1472, |mtu| mtu.saturating_sub(28)),
                address_or_placeholder(case, Some(node))
            ),
            remedy: match other {
                Some((other, mtu)) => format!(
                    "Use one MTU: {} has {}, and {} has {mtu}.",
                    case.name(node),
                    mtus[&node],
                    case.name(*other)
                ),
                None => {
                    "Give the switch, VPN or tunnel the MTU of the nodes' interfaces.".to_owned()
                }
            },
            why: format!(
                "Only pings that fill the MTU go unanswered ({}).",
                case.cite(long.values().next()?.place)
            ),
            more: String::new(),
        })
    })
}

/// Some pings get lost, and others pass.
pub(crate) fn some_pings_lost(case: &Case) -> Option<Claim> {
    link_numbers(case).into_iter().find_map(|link| {
        let mut lossy = tallies(case, link, false);
        lossy
            .retain(|_, it| it.received > 0 && (it.sent - it.received) * 100 >= it.sent * LOSS_MIN);
        let (place, node) = location(case, &lossy, "of")?;
        let (sent, received) = lossy.values().fold((0_u64, 0_u64), |sum, it| {
            (sum.0 + u64::from(it.sent), sum.1 + u64::from(it.received))
        });
        Some(Claim {
            support: Support::Named,
            cause: format!(
                "The network {place} loses packets randomly{}.",
                on_link(case, link)
            ),
            check: format!(
                "ping -c 200 -i 0.05 {}  # from another node: some are lost",
                address_or_placeholder(case, Some(node))
            ),
            remedy: "Repair the cable, port or overloaded network.".to_owned(),
            why: format!(
                "{} of {sent} pings were lost ({}).",
                sent - received,
                case.cite(lossy.values().next()?.place)
            ),
            more: String::new(),
        })
    })
}

/// Returns true if two nodes are in different rings, or one of them has no link to the other.
fn have_lost_each_other(case: &Case, (one, other): Pair) -> bool {
    let lacks = |node, peer| {
        case.host(node)
            .and_then(HostEvidence::members)
            .is_some_and(|members| !members.contains(&peer))
    };
    let is_down = links(case).iter().any(|((by, peer, _), (works, _))| {
        !works && [(one, other), (other, one)].contains(&(*by, *peer))
    });
    is_down || lacks(one, other) || lacks(other, one)
}

/// No pings are answered on any link: by one node, between a pair of nodes, or between any nodes.
pub(crate) fn all_pings_lost(case: &Case) -> Option<Claim> {
    let by_link: Vec<_> = link_numbers(case)
        .into_iter()
        .map(|link| tallies(case, link, false))
        .collect();
    let mut silent = by_link.first()?.clone();
    let count = silent.len();
    silent.retain(|pair, _| {
        by_link
            .iter()
            .all(|it| it.get(pair).is_some_and(|it| it.received == 0))
    });
    let runs = |node: u32| {
        case.host(node)
            .is_some_and(|host| host.no_daemon.is_none() && host.state.tool_timeout.is_none())
    };
    // If no ping at all is answered, pings may only be filtered. That is ruled out if no two nodes
    // have a ring either.
    let is_everywhere = silent.len() == count;
    if is_everywhere
        && (case.nodes.len() < 3 || !silent.keys().all(|pair| have_lost_each_other(case, *pair)))
        || !silent.keys().all(|pair| runs(pair.0) && runs(pair.1))
        || !silent.keys().any(|pair| have_lost_each_other(case, *pair))
    {
        return None;
    }
    let (&(one, other), first) = silent.iter().next()?;
    let (what, node) = match common_node(&silent) {
        None if is_everywhere && count > 1 => (
            "All nodes lost one another at once: what they share has failed.".to_owned(),
            other,
        ),
        Some(node) if silent.len() + 1 == case.nodes.len() => (
            format!(
                "{} was cut off from the network, beyond its own interface.",
                case.name(node)
            ),
            node,
        ),
        None if silent.len() == 1 => (
            format!(
                "{} have no path to each other; the others hear both.",
                case.list([one, other])
            ),
            other,
        ),
        // The rules for partitions describe the other patterns.
        _ => return None,
    };
    Some(Claim {
        support: Support::Named,
        cause: what,
        check: format!(
            "ping -c 3 {}  # on each other node",
            address_or_placeholder(case, Some(node))
        ),
        remedy: "Repair the switch port, the VLAN, or a filter between the hosts.".to_owned(),
        why: format!(
            "Its interface is up, and no ping is answered ({}).",
            case.cite(first.place)
        ),
        more: String::new(),
    })
}

/// Returns true if `ssh` has tried to reach a node at an address that is none of its ring
/// addresses, according to its `messages`.
fn was_tried_elsewhere(case: &Case, node: u32, messages: &str) -> bool {
    let own: Vec<IpAddr> = case
        .hosts
        .iter()
        .flat_map(|host| listed_addresses(case, host))
        .filter(|it| it.node == node)
        .filter_map(|it| it.address)
        .collect();
    let resolved = |name: &str| {
        case.hosts
            .iter()
            .find_map(|host| host.state.resolved.get(name))
            .map(|it| it.0.clone())
    };
    let tried = messages
        .split("connect to host ")
        .skip(1)
        .filter_map(|rest| rest.split(' ').next());
    let mut tried = tried.filter_map(|name| {
        name.parse()
            .ok()
            .map(|address| vec![address])
            .or_else(|| resolved(name))
    });
    !own.is_empty()
        && tried
            .any(|addresses| !addresses.is_empty() && addresses.iter().all(|it| !own.contains(it)))
}

/// Returns the nodes that are in no ring and that answer pings, or with `answers` false, that
/// answer no ping.
fn missing_nodes(case: &Case, answers: bool) -> impl Iterator<Item = u32> {
    let pings: Vec<_> = link_numbers(case)
        .into_iter()
        .flat_map(|link| tallies(case, link, false))
        .collect();
    case.nodes.iter().copied().filter(move |node| {
        let is_member = case
            .hosts
            .iter()
            .any(|host| host.members().is_some_and(|it| it.contains(node)));
        let mut own = pings
            .iter()
            .filter(|(pair, _)| pair.0 == *node || pair.1 == *node);
        !is_member && own.any(|(_, it)| it.received > 0) == answers
    })
}

/// Returns the nodes that are in no ring, and answer neither ping nor ssh.
fn silent_nodes(case: &Case) -> BTreeSet<u32> {
    // A host that refuses the login is up.
    let is_unanswered = |why: &str| {
        ["timed out", "No route", "unreachable", "no answer"]
            .iter()
            .any(|it| why.contains(it))
            && !why.contains("denied")
    };
    let is_silent = |node: &u32| {
        case.unreached
            .get(&case.name(*node))
            .is_some_and(|(why, _)| is_unanswered(why))
    };
    missing_nodes(case, false).filter(is_silent).collect()
}

/// A missing node's kernel answers pings and accepts connections, but its sshd says nothing.
pub(crate) fn paused_host(case: &Case) -> Option<Claim> {
    // The pings are needed too: behind a jump host, ssh gives the same message for a host that is
    // off.
    missing_nodes(case, true).find_map(|node| {
        let name = case.name(node);
        let (_, place) = case
            .unreached
            .get(&name)
            .filter(|(why, _)| why.contains("timed out during banner exchange"))?;
        Some(Claim {
            support: Support::Named,
            cause: format!("{name} was paused, or hangs: only its kernel answers."),
            check: format!("ps -eo stat,wchan,comm; free  # on the console of {name}"),
            remedy: "Thaw it, or repair its storage or memory. If that fails, reset it.".to_owned(),
            why: format!(
                "It answers pings, but its sshd is silent too ({}).",
                case.cite(*place)
            ),
            more: STILL_RUNS.to_owned(),
        })
    })
}

/// Nodes answer neither ping nor ssh.
pub(crate) fn unreachable_nodes(case: &Case) -> Option<Claim> {
    let silent = silent_nodes(case);
    let first = case.name(*silent.first()?);
    let (messages, place) = &case.unreached[&first];
    // Two networks seldom fail at once, and for only one node.
    if silent.len() == 1 && was_tried_elsewhere(case, *silent.first()?, messages) {
        return Some(Claim {
            support: Support::Proof,
            cause: format!("{first} went off or has crashed, unless it has lost all its networks."),
            check: format!("uptime  # on the console of {first}, or ask its BMC"),
            remedy: "Start it; `journalctl -b -1` and its BMC's log may show why.".to_owned(),
            why: format!(
                "It answers on neither of its networks ({}).",
                case.cite(*place)
            ),
            more: STILL_RUNS.to_owned(),
        });
    }
    let (what, check) = match case
        .hosts
        .first()
        .filter(|_| silent.len() > 1 && silent.len() + 1 == case.nodes.len())
    {
        Some(host) => {
            let name = case.host_name(host);
            (
                format!("{name} is cut off from the network, or all other nodes are off."),
                format!("ip route; ping GATEWAY  # on {name}"),
            )
        }
        None => (
            format!(
                "{} {} off or cut off.",
                case.list(silent.clone()),
                if silent.len() == 1 { "is" } else { "are" }
            ),
            format!("uptime; ip -br link  # on the console of {first}"),
        ),
    };
    Some(Claim {
        support: Support::Proof,
        cause: what,
        check,
        remedy: "Switch on what is off, or repair its cable or switch port.".to_owned(),
        why: format!(
            "{first} answers neither ping nor ssh ({}).",
            case.cite(*place)
        ),
        more: STILL_RUNS.to_owned(),
    })
}
