//! Nodes that lost the network.

use std::collections::{BTreeMap, BTreeSet};

use super::device::voted;
use super::links::{Works, links, ping, port};
use super::loss::random_loss;
use super::path::no_link_between;
use super::process::{came_back, is_last_running, not_running};
use super::quorum::sides;
use crate::answer::{Answer, Confidence};
use crate::logs::case::{Case, Loss, Outage, TOGETHER, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::Host;
use crate::logs::input::{Entry, Place};
use crate::logs::tools::Links;

/// Returns true if the log of a node shows that it lost the others and went on.
pub(crate) fn runs_alone(host: &Host, node: u32) -> bool {
    losses(host)
        .iter()
        .any(|loss| loss.members.contains(&node) && loss.members.len() <= loss.left.len())
}

/// A node lost its carrier or its address, and waits for it.
pub(crate) fn unplugged(case: &Case) -> Option<Answer> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        let lost = host
            .entries(|event| *event == LogEvent::Unplugged)
            .next_back()?;
        Some((host, lost))
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Certain,
        cause: format!("{name} lost its cable, or the address of its interface."),
        check: format!("ip -br link; ip -br addr  # on {name}"),
        remedy: "Plug it in, or repair the interface: it joins by itself then.".to_owned(),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: "A second link with a cable and a switch of its own prevents this.".to_owned(),
    })
}

/// Minimum time without a token, in milliseconds, that is more than a short disturbance.
const SILENCE_MIN: f64 = 10_000.0;

/// A log ends while its node still waits for the token.
pub(crate) fn waits_for_token(case: &Case) -> Option<Answer> {
    let (host, entry, silence) = case.hosts.iter().find_map(|host| {
        let is_about = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::NoToken(_) | LogEvent::Ring { .. } | LogEvent::Ended(_)
            )
        };
        let last = host.entries(is_about).next_back()?;
        match last.event {
            LogEvent::NoToken(silence) if silence >= SILENCE_MIN => {
                Some((host, last, silence / 1000.0))
            }
            _ => None,
        }
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Possible,
        cause: format!("{name} reaches others, but not with all packets."),
        check: "corosync-cfgtool -n  # on each node: is `mtu:` the same?".to_owned(),
        remedy: "Fix the MTU of the path between them, or the firewall of one node.".to_owned(),
        why: format!(
            "It had waited {silence:.0} s for the token ({}).",
            case.cite(entry.place)
        ),
        more: "`knet_mtu: 1200` in the `totem` section avoids long packets.".to_owned(),
    })
}

/// corosync itself reports that it finds no other node.
pub(crate) fn isolated(case: &Case) -> Option<Answer> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        let is_about = |event: &LogEvent| matches!(event, LogEvent::Isolated | LogEvent::Ready);
        let last = host.entries(is_about).next_back()?;
        (last.event == LogEvent::Isolated).then_some((host, last))
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("{name} can form no ring: a firewall on it or on another node."),
        check: "nft list ruleset; iptables -S  # on every node".to_owned(),
        remedy: "Open 5405/udp in both directions between all nodes.".to_owned(),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: "One node whose firewall rejects packets can keep all the others from forming a ring, too.".to_owned(),
    })
}

/// The interface was taken away from a running corosync 2.x.
pub(crate) fn interface_gone(case: &Case) -> Option<Answer> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        host.entries(|event| *event == LogEvent::InterfaceGone)
            .next_back()
            .map(|entry| (host, entry))
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Certain,
        cause: format!("The interface of {name} was taken down under the running corosync."),
        check: format!("journalctl -u NetworkManager -u networking  # on {name}"),
        remedy: format!("Restart corosync on {name}, and give the interface a static address."),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: "corosync before 2.4.5 then talks to itself on 127.0.0.1, and may abort. Don't restart the network while it runs."
            .to_owned(),
    })
}

/// All nodes lost one another at the same time.
pub(crate) fn all_apart(case: &Case) -> Option<Answer> {
    let outage = case.outage.as_ref().filter(|outage| !outage.orderly)?;
    if case.nodes.len() < 3 || random_loss(case).is_some() {
        return None;
    }
    let last = case.hosts.iter().filter_map(|host| {
        let loss = losses(host).pop()?;
        let is_same = loss
            .entry
            .at
            .zip(outage.at)
            .is_none_or(|(at, lost)| at.since(lost).abs() <= TOGETHER);
        (is_same && !loss.orderly && !loss.are_back).then_some((host, loss))
    });
    let last: Vec<_> = last.collect();
    let is_alone =
        |loss: &Loss<'_>| loss.members.len() == 1 && loss.left.len() + 1 == case.nodes.len();
    // The last node's view follows from those of the others.
    if last.len() + 1 < case.nodes.len() || !last.iter().all(|(_, loss)| is_alone(loss)) {
        return None;
    }
    let places: Vec<String> = last
        .iter()
        .take(2)
        .map(|(_, loss)| case.cite(loss.entry.place))
        .collect();
    Some(Answer {
        confidence: Confidence::Likely,
        cause: "All nodes lost one another at once: what they share has failed.".to_owned(),
        check: "ip -br link; nft list ruleset  # on each node: the same on all?".to_owned(),
        remedy: "Repair the switch, VLAN or firewall rule that all of them use.".to_owned(),
        why: format!("Each reports all others as lost ({}).", places.join(", ")),
        more: "Several links through one switch or one card fail together. Give the second link a switch of its own.".to_owned(),
    })
}

/// A node has lost the network, but runs.
pub(crate) fn cut_off(case: &Case) -> Option<Answer> {
    let outage = case.outage.as_ref().filter(|outage| !outage.orderly)?;
    if never_there(case)
        .or_else(|| no_link_between(case))
        .or_else(|| all_apart(case))
        .or_else(|| voted(case))
        .is_some()
        || is_last_running(case, outage)
        || outage.at.is_none() && sides(case).len() > 2
    {
        return None;
    }
    if outage.is_mutual && outage.outside.len() == 1 {
        return Some(one_of_two(case, outage));
    }
    if let Some(answer) = partition(case, outage) {
        return Some(answer);
    }
    let alone: Vec<&Host> = outage
        .outside
        .iter()
        .filter_map(|node| case.host(*node))
        .collect();
    let runs = outage.outside.iter().zip(&alone).any(|(node, host)| {
        runs_alone(host, *node) || shows_itself_only(host) || is_deaf(case, host)
    });
    if !runs {
        return lost(case, outage);
    }
    let name = case.list(outage.outside.iter().copied());
    if outage.is_unclear && case.hosts.len() == 1 {
        let why = format!("All others are missing ({}).", case.cite(outage.place));
        let more = "The output of another node tells which side is at fault.";
        return Some(reaches_nobody(&name, why, more));
    }
    let (both, more) = on_links(case, outage);
    let ping = ping(case, *outage.outside.first()?);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("{name} was cut off from the network{both}."),
        check: format!("{ping}  # from another node; `ip -br addr` on {name}"),
        remedy: "Repair cable, switch port, interface or firewall (5405/udp).".to_owned(),
        why: format!(
            "It runs, and reports all others as lost ({}).",
            case.cite(own_report(&alone).unwrap_or(outage.place))
        ),
        more: more.to_owned(),
    })
}

/// Two groups of several nodes lost each other.
fn partition(case: &Case, outage: &Outage) -> Option<Answer> {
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
                .is_some_and(|(_, links)| links.down() == &case.nodes - side);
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
    Some(Answer {
        confidence: Confidence::Likely,
        cause: what,
        check: format!("{}  # on {}", ping(case, *there.first()?), case.name(*here.first()?)),
        remedy: remedy.to_owned(),
        why: format!("{why} ({}).", case.cite(outage.place)),
        more: "Only a side with more than half of the votes keeps its quorum. Don't force it on the other one.".to_owned(),
    })
}

/// Describes a node that has lost all others, of which nothing is known.
fn reaches_nobody(name: &str, why: String, more: &str) -> Answer {
    Answer {
        confidence: Confidence::Likely,
        cause: format!("{name} reaches no other node: it is cut off, or they are off."),
        check: format!("ip -br link; ip -br addr  # on {name}; then look at the others"),
        remedy: "Repair its network, or start corosync on the others.".to_owned(),
        why,
        more: more.to_owned(),
    }
}

/// Returns true if a node still shows a ring that the others have left.
fn is_deaf(case: &Case, host: &Host) -> bool {
    host.last_quorum().is_some_and(|(_, quorum)| {
        let newer = case.newer(quorum);
        newer.is_some_and(|newer| {
            quorum
                .at
                .zip(newer.at)
                .is_none_or(|(at, newer)| at >= newer)
        })
    })
}

/// Returns whether several links failed, as a part of the cause, and what that means.
fn on_links(case: &Case, outage: &Outage) -> (&'static str, &'static str) {
    if down_links(case, &outage.outside) > 1 {
        (
            " on all links",
            "Both links failed at once, which points to what they share: a switch, a network card, the host.",
        )
    } else {
        (
            "",
            "It joins by itself once the path is back. A second link with a switch of its own prevents this.",
        )
    }
}

/// A node is gone, and nothing from itself shows why.
fn lost(case: &Case, outage: &Outage) -> Option<Answer> {
    let name = case.list(outage.outside.iter().copied());
    let ping = ping(case, *outage.outside.first()?);
    if outage.is_unclear {
        // A log may show more than a tool.
        if outage.at.is_none() && never_heard(case).or_else(|| not_running(case)).is_some() {
            return None;
        }
        return Some(Answer {
            confidence: Confidence::Likely,
            cause: format!("{name} is off or cut off, or its corosync doesn't run."),
            check: format!("{ping}; journalctl -u corosync  # on {name}"),
            remedy: format!("Start {name}, or repair its network. Its log says more."),
            why: format!("The others have lost it ({}).", case.cite(outage.place)),
            more: "It may have been stopped in order: whole logs of the others show whether it sent a leave message.".to_owned(),
        });
    }
    if let Some(place) = came_back(case, outage) {
        return Some(Answer {
            confidence: Confidence::Likely,
            cause: format!(
                "{name} was gone for seconds: paused, overloaded, cut off or restarted."
            ),
            check: format!("journalctl -u corosync | grep scheduled; vmstat 1 5  # on {name}"),
            remedy: "Find the snapshot, overload or bad link there, or raise `token`.".to_owned(),
            why: format!("It came back by itself ({}).", case.cite(place)),
            more: "Its own log says more: a pause, a restart, or links that went down.".to_owned(),
        });
    }
    let (both, more) = on_links(case, outage);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("{name} lost its network{both}, its power or its corosync."),
        check: format!("{ping}  # from another node; `ip -br addr` on {name}"),
        remedy: "Repair cable, switch port, interface or firewall (5405/udp).".to_owned(),
        why: format!(
            "The others got no leave message ({}).",
            case.cite(outage.place)
        ),
        more: more.to_owned(),
    })
}

/// Two nodes lost each other, and nothing shows which one is at fault.
fn one_of_two(case: &Case, outage: &Outage) -> Answer {
    let all = case.list(case.nodes.difference(&outage.absent).copied());
    Answer {
        confidence: Confidence::Likely,
        cause: format!("{all} lost each other: the network or one of them failed."),
        check: "ip link; uptime  # on both".to_owned(),
        remedy: "Repair cable, switch or firewall (5405/udp).".to_owned(),
        why: format!(
            "Each reports only the other one as lost ({}).",
            case.cite(outage.place)
        ),
        more: if !outage.absent.is_empty() {
            let absent = case.list(outage.absent.iter().copied());
            format!("{absent} was missing before. With it, one side would have kept its quorum.")
        } else if case.has_two_node {
            "With `two_node`, both may have quorum and run their services, unless one was fenced."
                .to_owned()
        } else {
            "Two nodes can't tell which one is at fault: add a quorum device, and fencing."
                .to_owned()
        },
    }
}

/// Returns where the log of a lost node says that it lost the others.
fn own_report(alone: &[&Host]) -> Option<Place> {
    let losses = alone.iter().flat_map(|host| losses(host));
    losses.last().map(|loss| loss.entry.place)
}

fn shows_itself_only(host: &Host) -> bool {
    let members = host.last_quorum().and_then(|(_, quorum)| quorum.all());
    let is_unlinked = |(_, links): &(Place, Links)| {
        !links.works.is_empty() && links.works.values().all(|works| !works)
    };
    members.is_some_and(|members| members.len() == 1) || host.links.last().is_some_and(is_unlinked)
}

/// Returns the largest number of links to one of these nodes that a log reports as down.
fn down_links(case: &Case, nodes: &BTreeSet<u32>) -> usize {
    let mut down: BTreeMap<u32, BTreeSet<u8>> = BTreeMap::new();
    for entry in case.hosts.iter().flat_map(|host| &host.log) {
        if let LogEvent::Link {
            node,
            link,
            up: false,
        } = entry.event
        {
            down.entry(node).or_default().insert(link);
        }
    }
    nodes
        .iter()
        .filter_map(|node| down.get(node))
        .map(BTreeSet::len)
        .max()
        .unwrap_or(0)
}

/// A node has been alone since its start.
pub(crate) fn never_there(case: &Case) -> Option<Answer> {
    case.cache
        .never_there
        .get_or_init(|| find_never_there(case))
        .clone()
}

fn find_never_there(case: &Case) -> Option<Answer> {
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
    Some(Answer {
        confidence: Confidence::Likely,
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
pub(crate) fn one_link(case: &Case) -> Option<Answer> {
    if no_link_between(case).is_some() {
        return None;
    }
    let (name, link, place) = faulty_interface(case).or_else(|| broken_link(case))?;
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
    Some(Answer {
        confidence: if case.outage.is_some() {
            Confidence::Possible
        } else if is_everywhere {
            Confidence::Likely
        } else {
            Confidence::Certain
        },
        cause: format!("Nothing has split, but {what}"),
        check,
        remedy,
        why: format!("The other link carries everything ({}).", case.cite(place)),
        more: format!(
            "The ring keeps working, so only `info` messages mention it. Each link has its own port, here {port}/udp."
        ),
    })
}

/// A log ends while a node is missing.
pub(crate) fn lost_at_the_end(case: &Case) -> Option<Answer> {
    if case.outage.is_some() || random_loss(case).is_some() {
        return None;
    }
    let (host, lost, place) = case.hosts.iter().find_map(|host| {
        let (lost, place) = unlinked_at_the_end(host)?;
        let is_later = |entry: &Entry| {
            entry.event == LogEvent::TokenLost
                || entry.place > place && matches!(entry.event, LogEvent::NoToken(_))
        };
        host.log.iter().any(is_later).then_some((host, lost, place))
    })?;
    let why = format!("The log ends when it is lost ({}).", case.cite(place));
    let is_alone = lost.len() > 1 && lost.len() + 1 >= case.nodes.len();
    let node = *lost.first()?;
    if is_alone {
        let why = format!(
            "The log ends when all links are down ({}).",
            case.cite(place)
        );
        let more = "The log of another node tells which side is at fault.";
        return Some(reaches_nobody(&case.host_name(host), why, more));
    }
    let (name, ping) = (case.list(lost), ping(case, node));
    let is_missed = host.has_event(|event| *event == LogEvent::TokenLost);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: if is_missed {
            format!("{name} is off or cut off, or its corosync doesn't run.")
        } else {
            format!("No link to {name} works: it is off or cut off, or it hangs.")
        },
        check: format!("{ping}; systemctl status corosync  # on {name}"),
        remedy: format!("Start {name}, or repair its network. Its log says more."),
        why,
        more: String::new(),
    })
}

/// Returns the nodes without a working link at the end of a log, and where it names the last one.
fn unlinked_at_the_end(host: &Host) -> Option<(BTreeSet<u32>, Place)> {
    let is_about = |event: &LogEvent| {
        matches!(
            event,
            LogEvent::NoLinks(_)
                | LogEvent::Members(_)
                | LogEvent::Link { up: true, .. }
                | LogEvent::Starts
        )
    };
    let last: Vec<(u32, Place)> = host
        .entries(is_about)
        .rev()
        .map_while(|entry| match entry.event {
            LogEvent::NoLinks(node) => Some((node, entry.place)),
            _ => None,
        })
        .collect();
    let (_, place) = *last.first()?;
    Some((last.into_iter().map(|(node, _)| node).collect(), place))
}

/// Returns true if another link is known: with a single link, the ring would not survive its failure.
fn has_other_link(case: &Case, works: &Works, link: u8) -> bool {
    link > 0 || works.keys().any(|(.., other)| *other != link) || case.has_links()
}

/// corosync 2.x names its own interface, not a node.
fn faulty_interface(case: &Case) -> Option<(Option<String>, u8, Place)> {
    case.hosts.iter().find_map(|host| {
        let last = host
            .entries(|event| matches!(event, LogEvent::Interface { .. }))
            .next_back()?;
        match last.event {
            LogEvent::Interface { ring, up: false } => {
                Some((Some(case.host_name(host)), ring, last.place))
            }
            _ => None,
        }
    })
}

/// Finds the node at which the broken links end, if all are of one network; no name if they have no common end.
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
    // Seen from one host only, it is the other end.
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
    Some((Some(case.name(outlier)), *link, *place))
}

/// `corosync-cfgtool -n` lists no other node, and nothing else shows why.
pub(crate) fn lists_nobody(case: &Case) -> Option<Answer> {
    let (host, place) = case.hosts.iter().find_map(|host| {
        let (place, links) = host.links.last()?;
        let is_all = host.log.is_empty() && host.quorum.is_empty();
        (is_all && links.is_empty()).then_some((host, *place))
    })?;
    if case.outage.is_some() {
        return None;
    }
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Possible,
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
pub(crate) fn never_heard(case: &Case) -> Option<Answer> {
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
    let ping = ping(case, node);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("{name} has never been heard: it is off, or has no network."),
        check: format!("systemctl status corosync; ip -br addr  # on {name}"),
        remedy: format!("Start corosync on {name}, and give its interface its address."),
        why: format!("No link to it ever came up ({}).", case.cite(entry.place)),
        more: format!(
            "If it runs: `{ping}` from here, and 5405/udp in the firewalls of both. Its own log says more."
        ),
    })
}
