//! Rules for a broken path between two nodes, both of which still reach the other nodes.
//!
//! corosync can't settle on a membership in such a network, so the typical sign is that the same
//! nodes form one ring after another.

use std::collections::{BTreeMap, BTreeSet};

use super::clues::is_unsteady;
use super::links::{LinkStates, links, ping_command};
use crate::claim::{Claim, Support};
use crate::logs::case::{Case, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, Place};

/// This many successive rings with the same members show that the members hear a node that can't
/// join them.
const SAME_RINGS_MIN: usize = 3;

/// This many successive messages about a missing token, without a new ring, also show a node that
/// is heard but can't join.
const SILENCES_MIN: usize = 6;

/// A node doesn't hear another one, but the rest hears both: the same nodes form ring after ring.
pub(crate) fn no_path(case: &Case) -> Option<Claim> {
    if is_unsteady(case) {
        return None;
    }
    let rings = case.hosts.iter().filter_map(|host| {
        let (first, members) = same_rings(host, case.uses_knet())?;
        let outside: BTreeSet<u32> = case.nodes.difference(members).copied().collect();
        // If no node is outside, the token was lost.
        (members.len() == 1 || !outside.is_empty()).then_some((host, first, outside))
    });
    let silences = || {
        let mut silences = case
            .hosts
            .iter()
            .filter_map(|host| Some((host, lasting_silence(host)?, BTreeSet::new())));
        silences.next()
    };
    let told = || {
        case.hosts.iter().find_map(|host| {
            host.log.iter().find_map(|entry| match entry.event {
                LogEvent::HalfHeard(node) => Some((host, entry, BTreeSet::from([node]))),
                _ => None,
            })
        })
    };
    // The host that lost the fewest nodes is best informed.
    let rings = rings.min_by_key(|(_, _, outside)| {
        if outside.is_empty() {
            usize::MAX
        } else {
            outside.len()
        }
    });
    let (host, entry, outside) = told().or(rings).or_else(silences)?;
    let ends = broken_link(case);
    let has_ends = ends.is_some();
    let (what, check) = match (ends, &outside.iter().copied().collect::<Vec<_>>()[..]) {
        (Some((one, other)), _) => (
            format!("{one} and {other} have no path to each other; the others hear both."),
            format!("corosync-cfgtool -n  # on {one} and {other}: which is not `connected`"),
        ),
        // Without knet's links, the logs show neither the other end of the broken path nor its
        // direction.
        (None, nodes) => {
            let name = if let [node] = nodes {
                case.name(*node)
            } else {
                case.host_name(host)
            };
            (
                format!("{name} has no path to some of the others, and they hear each other."),
                format!("tcpdump -ni any udp port 5405  # on the others: is {name} missing?"),
            )
        }
    };
    // Random packet loss can also keep a node out of the ring. In that case links go down and up,
    // or the log says nothing about links.
    let is_clear =
        has_ends && !outside.is_empty() && !case.is_truncated && !case.hosts.iter().any(came_back);
    Some(Claim {
        support: if is_clear {
            Support::Proof
        } else {
            Support::Inference
        },
        cause: what,
        check,
        remedy: "Compare the nodelists; open that path in firewalls and switches.".to_owned(),
        why: format!(
            "New rings keep forming, though no node joins or leaves ({}).",
            case.cite(entry.place)
        ),
        more: format!(
            "{}, whose log shows it, may be healthy itself. One broken direction is enough.",
            case.host_name(host)
        ),
    })
}

/// Returns true if a link went down and up again.
fn came_back(host: &HostEvidence) -> bool {
    let mut down = BTreeSet::new();
    host.log.iter().any(|entry| match entry.event {
        LogEvent::Link {
            node,
            link,
            up: false,
        } => {
            down.insert((node, link));
            false
        }
        LogEvent::Link {
            node,
            link,
            up: true,
        } => down.contains(&(node, link)),
        _ => false,
    })
}

/// Returns the ends of a link that is down. Only nodes without a path log it.
fn broken_link(case: &Case) -> Option<(String, String)> {
    let has_links = |host: &HostEvidence| {
        host.has_event(|event| matches!(event, LogEvent::Link { .. }))
            || host.links.iter().any(|(_, links)| links.is_knet)
    };
    let works = links(case);
    case.hosts
        .iter()
        .filter(|host| has_links(host))
        .find_map(|host| {
            let mut down = works
                .iter()
                .filter(|((by, ..), (works, _))| host.id == Some(*by) && !works)
                .filter(|((by, node, _), _)| !is_lost_elsewhere(&works, *by, *node));
            let ((_, node, _), _) = down.next()?;
            Some((case.host_name(host), case.name(*node)))
        })
}

/// Returns true if a node other than `by` has no working link to `node` either. The fault is then
/// not just in the path between the two.
fn is_lost_elsewhere(works: &LinkStates, by: u32, node: u32) -> bool {
    let mut others: BTreeMap<u32, bool> = BTreeMap::new();
    for ((other, ..), (works, _)) in works
        .iter()
        .filter(|((other, peer, _), _)| *other != by && *peer == node)
    {
        *others.entry(*other).or_default() |= works;
    }
    others.into_values().any(|works| !works)
}

/// Returns the first of several rings in a row of the same nodes, and these nodes.
fn same_rings(host: &HostEvidence, is_knet: bool) -> Option<(&Entry, &BTreeSet<u32>)> {
    let rings: Vec<&Entry> = host
        .entries(|event| matches!(event, LogEvent::Ring { .. }))
        .collect();
    // A node that left may have returned at once.
    let is_same = |entry: &&Entry| matches!(&entry.event, LogEvent::Ring { joined, left, .. } if joined == left);
    // Without knet there are no messages about links. One repeated ring is then enough if it comes
    // well after a loss, and if either the log ends with such rings or the token was late in
    // between.
    let mut twos = rings.windows(2).enumerate().filter(|_| !is_knet);
    let last = twos.find_map(|(index, two)| {
        let is_loss = matches!(&two[0].event, LogEvent::Ring { joined, left, .. } if joined.is_empty() && !left.is_empty());
        let is_later = two[1].at.zip(two[0].at).is_some_and(|(at, lost)| at.since(lost) >= 3.0);
        let mut late = host.entries(|event| matches!(event, LogEvent::NoToken(_)));
        let goes_on = rings[index + 1..].iter().all(is_same) || late.any(|it| (two[0].place..two[1].place).contains(&it.place));
        (is_loss && is_later && is_same(&two[1]) && goes_on).then_some(&two[1..])
    });
    let mut all = rings.windows(SAME_RINGS_MIN);
    let same = all.find(|all| all.iter().all(is_same)).or(last)?;
    let mut members = host
        .log
        .iter()
        .rev()
        .filter_map(|entry| match &entry.event {
            LogEvent::Members(members) if entry.place < same[same.len() - 1].place => Some(members),
            _ => None,
        });
    let members = members
        .next()
        .filter(|it| it.len() > 1 || same.len() >= SAME_RINGS_MIN)?;
    Some((same[0], members))
}

/// Returns where a host stops receiving the token, without being alone: it hears other nodes, but
/// not all of them hear it.
fn lasting_silence(host: &HostEvidence) -> Option<&Entry> {
    let is_about = |event: &LogEvent| {
        matches!(
            event,
            LogEvent::NoToken(_) | LogEvent::Ring { .. } | LogEvent::Starts | LogEvent::Stopped
        )
    };
    let last: Vec<&Entry> = host
        .entries(is_about)
        .rev()
        .take_while(|entry| matches!(entry.event, LogEvent::NoToken(_)))
        .collect();
    let silence = |entry: &Entry| {
        if let LogEvent::NoToken(silence) = entry.event {
            silence
        } else {
            0.0
        }
    };
    let grows = last
        .windows(2)
        .all(|pair| silence(pair[0]) > silence(pair[1]));
    last.last()
        .copied()
        .filter(|_| grows && last.len() >= SILENCES_MIN)
}

/// Two nodes run and hear other nodes, but no link between them works.
pub(crate) fn no_link_between(case: &Case) -> Option<Claim> {
    if is_unsteady(case) || no_path(case).is_some() {
        return None;
    }
    let in_logs = || unlinked_member(case).or_else(|| half_linked(case));
    let (a, b, place, support) = disconnected_pair(case).or_else(in_logs)?;
    let ping = ping_command(case, b);
    let (a, b) = (case.name(a), case.name(b));
    Some(Claim {
        support,
        cause: format!("{a} and {b} have no path to each other; the others hear both."),
        check: format!("{ping}; nft list ruleset  # on {a}, then the reverse"),
        remedy: "Open 5405/udp in both directions, or repair the network between.".to_owned(),
        why: format!(
            "No link between them works; others hear them ({}).",
            case.cite(place)
        ),
        more: "One direction is enough: knet counts a link as down if it gets no answers."
            .to_owned(),
    })
}

/// Finds two nodes that show each other's links as down, and both reach a third one.
fn disconnected_pair(case: &Case) -> Option<(u32, u32, Place, Support)> {
    let works = links(case);
    let ids: BTreeSet<u32> = case.hosts.iter().filter_map(|host| host.id).collect();
    let of = |by: u32| works.iter().filter(move |((from, ..), _)| *from == by);
    // An output may be truncated, so a link only counts as down if it is listed.
    let names = |by: u32, other: u32| of(by).any(|((_, node, _), _)| *node == other);
    let hears =
        |by: u32, other: u32| of(by).any(|((_, node, _), (works, _))| *node == other && *works);
    // Without a node that both hear, they are on two sides of a partition.
    let is_bridged = |a: u32, b: u32| {
        case.nodes
            .iter()
            .any(|third| hears(a, *third) && hears(b, *third))
    };
    ids.iter().find_map(|a| {
        let b = ids.range(a..).skip(1).find(|b| {
            let (a, b) = (*a, **b);
            names(a, b) && names(b, a) && !hears(a, b) && !hears(b, a) && is_bridged(a, b)
        })?;
        let (_, (_, place)) = of(*a).find(|((_, node, _), _)| node == b)?;
        let is_shown = [a, b]
            .iter()
            .all(|id| case.host(**id).is_some_and(|host| !host.links.is_empty()));
        Some((
            *a,
            *b,
            *place,
            if is_shown {
                Support::Proof
            } else {
                Support::Inference
            },
        ))
    })
}

/// A host logs that no link to a node works, but both stay in the ring.
fn unlinked_member(case: &Case) -> Option<(u32, u32, Place, Support)> {
    let works = links(case);
    case.hosts.iter().find_map(|host| {
        let is_about = |event: &LogEvent| {
            !matches!(event, LogEvent::Retransmits(_) | LogEvent::Message(_) | LogEvent::LongPacketsLost(_))
        };
        let mut newest = host.entries(is_about).rev();
        let (lost, before) = (newest.next()?, newest.next()?);
        let LogEvent::NoLinks(node) = lost.event else { return None };
        let is_down = matches!(before.event, LogEvent::Link { node: other, up: false, .. } if other == node);
        let is_member = |event: &LogEvent| matches!(event, LogEvent::Members(members) if members.len() > 2 && members.contains(&node));
        let members = host.entries(|event| matches!(event, LogEvent::Members(_))).next_back()?;
        // Only a new ring excludes a node that is off.
        let is_later = |entry: &Entry| entry.at.zip(lost.at).is_none_or(|(at, lost)| at.since(lost) > 0.0);
        let mut missed = case.hosts.iter().flat_map(|host| host.entries(|event| *event == LogEvent::TokenLost));
        let is_missed = missed.any(is_later) || is_lost_elsewhere(&works, host.id?, node);
        (is_down && !is_missed && is_member(&members.event)).then_some((host.id?, node, lost.place, Support::Inference))
    })
}

/// A host lost several nodes, but only its links to one of them are down: the others followed that
/// node into another ring.
fn half_linked(case: &Case) -> Option<(u32, u32, Place, Support)> {
    let works = links(case);
    case.hosts.iter().find_map(|host| {
        let id = host.id?;
        let last = losses(host)
            .into_iter()
            .rfind(|loss| !loss.orderly && !loss.are_back)?;
        let of_host = works
            .iter()
            .filter(|((by, node, _), _)| *by == id && last.left.contains(node));
        let (up, down): (Vec<_>, Vec<_>) = of_host.partition(|(_, (works, _))| *works);
        let ((_, node, _), (_, place)) = down.first()?;
        let is_one = down.iter().all(|((_, other, _), _)| other == node)
            && !up.iter().any(|((_, other, _), _)| other == node);
        (is_one && !up.is_empty()).then_some((id, *node, *place, Support::Inference))
    })
}
