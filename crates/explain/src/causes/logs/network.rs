//! Rules for network faults that affect whole nodes or links: isolated nodes, partitions, and a
//! redundant link that is down.
//!
//! A broken path between just two nodes is the subject of the module `path`.

use std::collections::{BTreeMap, BTreeSet};

use super::clues::is_unsteady;
use super::links::{LinkStates, links, ping_command, port};
use super::path::no_link_between;
use crate::claim::{Claim, Support};
use crate::logs::case::{Case, losses};
use crate::logs::event::LogEvent;
use crate::logs::input::Place;

/// corosync itself reports that it finds no other node.
pub(crate) fn isolated(case: &Case) -> Option<Claim> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        let is_about = |event: &LogEvent| matches!(event, LogEvent::Isolated | LogEvent::Ready);
        let last = host.entries(is_about).next_back()?;
        (last.event == LogEvent::Isolated).then_some((host, last))
    })?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Inference,
        cause: format!("{name} can form no ring: a firewall on it or on another node."),
        check: "nft list ruleset; iptables -S  # on every node".to_owned(),
        remedy: "Open 5405/udp in both directions between all nodes.".to_owned(),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: "One node whose firewall rejects packets can keep all the others from forming a ring, too.".to_owned(),
    })
}

/// The interface was taken away from a running corosync 2.x.
pub(crate) fn interface_gone(case: &Case) -> Option<Claim> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        host.entries(|event| *event == LogEvent::InterfaceGone)
            .next_back()
            .map(|entry| (host, entry))
    })?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Proof,
        cause: format!("The interface of {name} was taken down under the running corosync."),
        check: format!("journalctl -u NetworkManager -u networking  # on {name}"),
        remedy: format!("Restart corosync on {name}, and give the interface a static address."),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: "corosync before 2.4.5 then talks to itself on 127.0.0.1, and may abort. Don't restart the network while it runs."
            .to_owned(),
    })
}

/// Two groups of several nodes lost each other.
pub(crate) fn partition(case: &Case) -> Option<Claim> {
    let outage = case
        .outage
        .as_ref()
        .filter(|it| !it.orderly && !is_unsteady(case))?;
    let (small, large) = (
        &outage.outside,
        &(&(&case.nodes - &outage.outside) - &outage.absent),
    );
    if small.len() < 2 || large.len() < 2 {
        return None;
    }
    let has_ring = |side: &BTreeSet<u32>| {
        side.iter().filter_map(|node| case.host(*node)).any(|host| {
            let is_linked = host
                .links
                .last()
                .is_some_and(|(_, links)| links.unreachable_nodes() == &case.nodes - side);
            is_linked
                || host.members().as_ref() == Some(side)
                || losses(host)
                    .last()
                    .is_some_and(|loss| loss.members == *side)
        })
    };
    let (here, there) = if has_ring(large) {
        (large, small)
    } else {
        (small, large)
    };
    let (a, b) = (case.list(here.clone()), case.list(there.clone()));
    let repair = "Repair the switch, route or firewall (5405/udp) between the sides.";
    let (what, remedy, why) = if has_ring(there) {
        (
            format!("A partition: {a} on one side, {b} on the other."),
            repair,
            "Each side has a ring of its own",
        )
    } else if has_ring(here) && there.iter().all(|node| case.host(*node).is_none()) {
        (
            format!("{a} lost {b} (off or cut off)."),
            "Repair the network between the sides, or start the missing nodes.",
            "The whole other side is missing",
        )
    } else {
        return None;
    };
    Some(Claim {
        support: Support::Inference,
        cause: what,
        check: format!("{}  # on {}", ping_command(case, *there.first()?), case.name(*here.first()?)),
        remedy: remedy.to_owned(),
        why: format!("{why} ({}).", case.cite(outage.place)),
        more: "Only a side with more than half of the votes keeps its quorum. Don't force it on the other one.".to_owned(),
    })
}

/// A node has been alone since its start.
pub(crate) fn never_there(case: &Case) -> Option<Claim> {
    // Of two nodes, the other one may simply be off.
    if case.nodes.len() < 3 {
        return None;
    }
    let host = case.hosts.iter().find(|host| {
        let Some(id) = host.id else { return false };
        let alone = BTreeSet::from([id]);
        let with_others =
            |event: &LogEvent| matches!(event, LogEvent::Members(members) if *members != alone);
        let has_link = |event: &LogEvent| matches!(event, LogEvent::Link { up: true, .. });
        // A log without its beginning names the others as well.
        let is_about = |event: &LogEvent| matches!(event, LogEvent::Starts | LogEvent::NoLinks(_));
        host.has_event(is_about)
            && host.entries(|event| *event == LogEvent::Starts).count() < 2
            && host.has_event(|event| matches!(event, LogEvent::Members(_)))
            && losses(host).is_empty()
            && !host.has_event(|event| with_others(event) || has_link(event))
    })?;
    let name = case.host_name(host);
    let address = host
        .id
        .and_then(|id| case.address_of(id))
        .unwrap_or("its `ring0_addr`");
    let start = host.entries(|event| *event == LogEvent::Starts).next_back();
    let place = start.or(host.log.first())?.place;
    Some(Claim {
        support: Support::Inference,
        cause: format!("{name} does not have its address, {address}, or a firewall blocks it."),
        check: format!("ip -br addr; nft list ruleset  # on {name}"),
        remedy: "Bring the interface up; corosync joins by itself then.".to_owned(),
        why: format!("It has reached no other node since its start ({}).", case.cite(place)),
        more: "The address in its log and in `corosync-cfgtool -s` is the file's, not the host's. If the host has it, open 5405/udp in \
               the firewall, and compare corosync.conf with that of the others. Start corosync after `network-online.target`."
            .to_owned(),
    })
}

/// One of several links is down, and nothing has split.
pub(crate) fn one_link(case: &Case) -> Option<Claim> {
    if no_link_between(case).is_some() {
        return None;
    }
    let (name, link, place) = match faulty_interfaces(case) {
        Some((name, rings)) if rings.len() > 1 => {
            return Some(Claim {
                support: if case.outage.is_some() {
                    Support::Hint
                } else {
                    Support::Named
                },
                cause: format!("Both rings of {name} are marked faulty."),
                check: "corosync-cfgtool -s; corosync-quorumtool -s  # on each node".to_owned(),
                remedy: "Repair what both networks share, then `corosync-cfgtool -r`.".to_owned(),
                why: format!(
                    "Neither has recovered since ({}).",
                    case.cite(rings.into_values().max()?)
                ),
                more: String::new(),
            });
        }
        Some((name, mut rings)) => rings
            .pop_first()
            .map(|(ring, place)| (Some(name), ring, place))?,
        None => broken_link(case)?,
    };
    let port = port(case, link);
    let is_everywhere = name.is_none();
    let (what, check, remedy) = match name {
        Some(name) => (
            format!("link {link} of {name} is down."),
            format!("corosync-cfgtool -n  # on {name}: a line without `connected`"),
            "Repair that cable, port or interface before the other one fails, too.".to_owned(),
        ),
        None => (
            format!("link {link} is down on several nodes."),
            "corosync-cfgtool -n; nft list ruleset  # on each node".to_owned(),
            format!("Open {port}/udp in all firewalls, or repair the switch of that link."),
        ),
    };
    Some(Claim {
        support: if case.outage.is_some() {
            Support::Hint
        } else if is_everywhere || links(case).values().filter(|(works, _)| !works).count() == 1 {
            Support::Inference
        } else {
            Support::Comparison
        },
        cause: format!("Nothing has split, but {what}"),
        check,
        remedy,
        why: format!("No other link is reported as down ({}).", case.cite(place)),
        more: format!(
            "The ring keeps working, so only `info` messages mention it. Each link has its own port, here {port}/udp."
        ),
    })
}

/// Returns true if another link is known: with a single link, the ring would not survive its
/// failure.
fn has_other_link(case: &Case, works: &LinkStates, link: u8) -> bool {
    link > 0 || works.keys().any(|(.., other)| *other != link) || case.has_links()
}

/// Returns a host and the rings that corosync 2.x has marked as faulty there. That version names
/// its own interface, not a peer.
fn faulty_interfaces(case: &Case) -> Option<(String, BTreeMap<u8, Place>)> {
    case.hosts.iter().find_map(|host| {
        let mut faulty = BTreeMap::new();
        for entry in &host.log {
            match entry.event {
                LogEvent::Interface { ring, up: false } => _ = faulty.insert(ring, entry.place),
                LogEvent::Interface { ring, .. } => _ = faulty.remove(&ring),
                LogEvent::Starts => faulty.clear(),
                _ => {}
            }
        }
        (!faulty.is_empty()).then(|| (case.host_name(host), faulty))
    })
}

/// If all broken links have the same number, returns the node at which they all end, that number,
/// and a line that shows it. The name is `None` if the links have no common end.
fn broken_link(case: &Case) -> Option<(Option<String>, u8, Place)> {
    let works = links(case);
    let down: Vec<_> = works.iter().filter(|(_, (works, _))| !works).collect();
    let ((_, _, link), (_, place)) = down.first()?;
    if !has_other_link(case, &works, *link) {
        return None;
    }
    // Logs only show links that changed; other links work as long as the ring does.
    let works_otherwise = |(by, node, link): &(u32, u32, u8)| {
        let outside = case.outage.iter().flat_map(|outage| &outage.outside);
        let is_lost = outside.into_iter().any(|lost| lost == by || lost == node);
        !is_lost
            || works
                .iter()
                .any(|((b, n, other), (works, _))| (b, n) == (by, node) && other != link && *works)
    };
    if down
        .iter()
        .any(|(ends, _)| ends.2 != *link || !works_otherwise(ends))
    {
        return None;
    }
    let is_end = |node: &u32| {
        down.iter()
            .all(|((by, peer, _), _)| by == node || peer == node)
    };
    if !case.nodes.iter().any(is_end) {
        return Some((None, *link, *place));
    }
    let mut ends: BTreeMap<u32, usize> = BTreeMap::new();
    for ((by, node, _), _) in &down {
        *ends.entry(*by).or_default() += 1;
        *ends.entry(*node).or_default() += 1;
    }
    // If there is a tie, as with a single log, suspect the end that didn't report the failure.
    let by: BTreeSet<u32> = down.iter().map(|((by, ..), _)| *by).collect();
    let most = ends.values().max()?;
    let outlier: Vec<u32> = ends
        .iter()
        .filter(|(_, count)| *count == most)
        .map(|(node, _)| *node)
        .collect();
    let outlier = match outlier[..] {
        [one] => one,
        _ => outlier
            .iter()
            .copied()
            .find(|node| !by.contains(node))
            .unwrap_or(outlier[0]),
    };
    // A single report of a broken link fits either of its ends.
    let name = match down[..] {
        [((by, node, _), _)] => format!("{} or {}", case.name(*by), case.name(*node)),
        _ => case.name(outlier),
    };
    Some((Some(name), *link, *place))
}

/// knet has a link to a node, and doesn't use it.
pub(crate) fn unused_link(case: &Case) -> Option<Claim> {
    // If links flap, the line between the two may only be missing from the excerpt.
    if is_unsteady(case) {
        return None;
    }
    let (node, place) = case.hosts.iter().find_map(|host| {
        let is_about = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::Link { .. } | LogEvent::NoLinks(_) | LogEvent::Ring { .. }
            )
        };
        let mut last = host.entries(is_about).rev();
        match (last.next()?, &last.next()?.event) {
            (entry, LogEvent::Link { node, up: true, .. })
                if entry.event == LogEvent::NoLinks(*node) =>
            {
                Some((*node, entry.place))
            }
            _ => None,
        }
    })?;
    let name = case.name(node);
    Some(Claim {
        support: Support::Inference,
        cause: format!("The link to {name} is up, and yet knet doesn't use it."),
        check: "corosync-cfgtool -n  # is it `connected`, but not `reachable`?".to_owned(),
        remedy: "Restart corosync on this node, and upgrade libknet.".to_owned(),
        why: format!(
            "It is up, and at once there is no active link ({}).",
            case.cite(place)
        ),
        more: String::new(),
    })
}

/// `corosync-cfgtool -n` lists no other node, and nothing else shows why.
pub(crate) fn lists_nobody(case: &Case) -> Option<Claim> {
    let (host, place) = case.hosts.iter().find_map(|host| {
        let (place, links) = host.links.last()?;
        let is_all = host.log.is_empty() && host.quorum.is_empty();
        (is_all && links.is_empty()).then_some((host, *place))
    })?;
    if case.outage.is_some() {
        return None;
    }
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Hint,
        cause: format!("{name} reaches no other node: it is cut off, or they are off."),
        check: format!("corosync-cfgtool -s; ip -br addr; nft list ruleset  # on {name}"),
        remedy: "Repair its network or firewall, or start corosync on the others.".to_owned(),
        why: format!(
            "`corosync-cfgtool -n` lists no node ({}).",
            case.cite(place)
        ),
        more: "The output may also have been cut off after its first line.".to_owned(),
    })
}

/// A listed node has never been heard, and its own log is missing.
pub(crate) fn never_heard(case: &Case) -> Option<Claim> {
    if never_there(case).is_some() {
        return None;
    }
    let (node, entry) = case.hosts.iter().find_map(|host| {
        host.entries(|event| *event == LogEvent::Starts).next()?;
        let is_about = |event: &LogEvent, node: u32| match event {
            LogEvent::Link { node: other, .. } => *other == node,
            LogEvent::Members(members) => members.contains(&node),
            _ => false,
        };
        let named = host.entries(|event| matches!(event, LogEvent::NoLinks(_)));
        let mut named = named.filter_map(|entry| match entry.event {
            LogEvent::NoLinks(node) => Some((node, entry)),
            _ => None,
        });
        named.find(|(node, _)| {
            let is_unknown = case.host(*node).is_none_or(|host| host.log.is_empty());
            is_unknown && !host.has_event(|event| is_about(event, *node))
        })
    })?;
    let name = case.name(node);
    let ping = ping_command(case, node);
    Some(Claim {
        support: Support::Inference,
        cause: format!("{name} has never been heard: it is off, or has no network."),
        check: format!("systemctl status corosync; ip -br addr  # on {name}"),
        remedy: format!("Start corosync on {name}, and give its interface its address."),
        why: format!("No link to it ever came up ({}).", case.cite(entry.place)),
        more: format!(
            "If it runs: `{ping}` from here, and 5405/udp in the firewalls of both. Its own log says more."
        ),
    })
}

/// `corosync-cfgtool` shows nodes as disconnected, and the excerpt shows no more than that.
pub(crate) fn disconnected(case: &Case) -> Option<Claim> {
    let (host, (place, links)) = case.hosts.iter().find_map(|host| {
        Some((
            host,
            host.links
                .last()
                .filter(|(_, it)| it.is_knet && !it.unreachable_nodes().is_empty())?,
        ))
    })?;
    let (name, others) = (case.host_name(host), case.list(links.unreachable_nodes()));
    Some(Claim {
        support: Support::Proof,
        cause: format!("No link works between {name} and {others}."),
        check: "systemctl status corosync; corosync-cfgtool -s  # on each node".to_owned(),
        remedy: "Start corosync where it is off, or open 5405/udp between the nodes.".to_owned(),
        why: format!("`corosync-cfgtool` shows it ({}).", case.cite(*place)),
        more: String::new(),
    })
}
