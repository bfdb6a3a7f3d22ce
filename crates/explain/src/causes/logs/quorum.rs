//! Rules for a missing quorum: votes that are absent or expected wrongly, and nodes that wait for
//! each other after a cold start.
//!
//! Most of the evidence is the output of `corosync-quorumtool`. The opposite fault, quorum on both
//! sides, is in the module `split`.

use std::collections::BTreeSet;

use super::files::removed;
use super::links::ping_command;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::Place;

/// More votes are expected than the nodelist has.
pub(crate) fn excess_votes(case: &Case) -> Option<Claim> {
    let listed = case
        .files
        .iter()
        .map(|file| {
            file.nodes
                .iter()
                .map(|node| node.votes)
                .fold(0, u32::saturating_add)
        })
        .max()?;
    let mut shown = case.hosts.iter().filter_map(HostEvidence::last_quorum);
    let (place, quorum) = shown.find(|(_, quorum)| !quorum.quorate && quorum.expected > listed)?;
    if case.has_device || listed == 0 {
        return None;
    }
    let expected = quorum.expected;
    let is_in_file = case
        .files
        .iter()
        .any(|file| file.quorum_options().expected_votes == expected);
    let (remedy, more) = if is_in_file {
        (
            "Remove `expected_votes` from all files, then `corosync-cfgtool -R`.".to_owned(),
            "The votes follow from the nodelist.",
        )
    } else {
        (
            "`corosync-cfgtool -R` on one node: the votes follow from the nodelist.".to_owned(),
            "`corosync-quorumtool -e` raised it, or the file was changed without a reload.",
        )
    };
    Some(Claim {
        support: Support::Proof,
        cause: format!(
            "No quorum: corosync expects {expected} votes, and the nodelist has {listed}."
        ),
        check: "corosync-quorumtool -s; corosync-cmapctl nodelist.".to_owned(),
        remedy,
        why: format!(
            "{} votes are there, and {} are needed ({}).",
            quorum.total,
            quorum.needed,
            case.cite(*place)
        ),
        more: more.to_owned(),
    })
}

/// Votes are missing, but the others are enough.
pub(crate) fn missing_votes(case: &Case) -> Option<Claim> {
    if case.outage.is_some() || case.has_device {
        return None;
    }
    let mut shown = case.hosts.iter().filter_map(HostEvidence::last_quorum);
    let (place, quorum) = shown.find(|(_, quorum)| {
        quorum.quorate
            && quorum.device.is_none()
            && (1..quorum.expected).contains(&quorum.total)
            && quorum.complete_members().is_some()
    })?;
    Some(Claim {
        support: Support::Inference,
        cause: "A vote is missing: a node is off or cut off, or a quorum device idle.".to_owned(),
        check: "corosync-cfgtool -s  # which node is `disconnected`?".to_owned(),
        remedy: "Start what is missing, or repair its network.".to_owned(),
        why: format!(
            "{} of {} votes are there, enough for quorum ({}).",
            quorum.total,
            quorum.expected,
            case.cite(*place)
        ),
        more: String::new(),
    })
}

/// The quorum device is configured, but its daemon doesn't run.
pub(crate) fn idle_device(case: &Case) -> Option<Claim> {
    let shown = case
        .hosts
        .iter()
        .filter_map(|host| Some((host, host.last_quorum()?)));
    let idle: Vec<_> = shown
        .filter(|(_, (_, quorum))| quorum.lacks("Qdevice"))
        .collect();
    let (_, (place, quorum)) = idle.first().filter(|_| case.has_device)?;
    let names: Vec<String> = idle.iter().map(|(host, _)| case.host_name(host)).collect();
    let votes = format!("{} of {} votes are there", quorum.total, quorum.expected);
    Some(Claim {
        support: Support::Proof,
        cause: "The configured quorum device is inactive: corosync-qdevice doesn't run.".to_owned(),
        check: format!("systemctl status corosync-qdevice  # on {}", names.join(", ")),
        remedy: "`systemctl enable --now corosync-qdevice` on every node.".to_owned(),
        why: format!("`Flags` lacks `Qdevice`; {votes} ({}).", case.cite(*place)),
        more: "corosync expects the device's vote nevertheless, so the quorum is lost with one node less. It starts no device by itself."
            .to_owned(),
    })
}

/// `two_node` was written into the file after corosync had read it.
pub(crate) fn idle_two_node(case: &Case) -> Option<Claim> {
    let mut shown = case.hosts.iter().filter_map(HostEvidence::last_quorum);
    let (place, _) = shown.find(|(_, quorum)| quorum.lacks("2Node") && quorum.expected == 2)?;
    if !case.has_two_node {
        return None;
    }
    Some(Claim {
        support: Support::Proof,
        cause: "`two_node: 1` is in corosync.conf, and corosync does not use it yet.".to_owned(),
        check: "corosync-quorumtool -s  # on both nodes: `Flags`".to_owned(),
        remedy: "`corosync-cfgtool -R` on one node, while both are up.".to_owned(),
        why: format!("`Flags` lacks `2Node` ({}).", case.cite(*place)),
        more: "Until then, each node stops its services when it loses the other one.".to_owned(),
    })
}

/// A host that has no quorum because of `wait_for_all`.
struct WaitingHost<'a> {
    /// The host.
    host: &'a HostEvidence,
    /// The line that shows that it waits.
    place: Place,
    /// The votes that are present.
    votes: u32,
    /// The votes that it waits for.
    expected: u32,
}

/// Returns the host's state if it is still waiting for all nodes, according to its tools or else
/// its log.
fn waiting_for_all<'a>(case: &Case, host: &'a HostEvidence) -> Option<WaitingHost<'a>> {
    let blocked = host.last_quorum().filter(|(_, quorum)| {
        !quorum.quorate
            && quorum.has("WaitForAll")
            && quorum.total >= quorum.needed
            && quorum.needed > 0
    });
    let counted = host.log.iter().rev().find_map(|entry| match entry.event {
        LogEvent::WaitsForAll { votes, .. } => Some(votes as usize),
        _ => None,
    });
    // An excerpt may lack the line about quorum, so a ring of all known nodes ends the wait too.
    // With udpu a log doesn't name the absent nodes, so that ring must also have grown.
    let is_about = |event: &LogEvent| match event {
        LogEvent::WaitsForAll { .. } | LogEvent::Quorate(_) | LogEvent::Ended(_) => true,
        LogEvent::Members(members) => *members == case.nodes && Some(members.len()) > counted,
        _ => false,
    };
    let (place, votes, expected) = if let Some((place, quorum)) = blocked {
        (*place, quorum.total, quorum.expected)
    } else {
        let last = host.entries(is_about).next_back()?;
        match last.event {
            LogEvent::WaitsForAll { votes, expected } if votes < expected => {
                (last.place, votes, expected)
            }
            _ => return None,
        }
    };
    host.no_daemon.is_none().then_some(WaitingHost {
        host,
        place,
        votes,
        expected,
    })
}

/// After a cold start, two groups of nodes both run and wait for each other. `present` holds the
/// members of the first host's ring.
fn wait_apart(case: &Case, all: &[WaitingHost<'_>], present: &BTreeSet<u32>) -> Option<Claim> {
    let one = all.first().filter(|_| !present.is_empty())?;
    let (other, members) = all.iter().find_map(|other| {
        let members = other
            .host
            .members()
            .filter(|members| members.is_disjoint(present))?;
        Some((other, members))
    })?;
    let (a, b) = (case.host_name(one.host), case.host_name(other.host));
    let shown = |waiting: &WaitingHost<'_>| waiting.host.last_quorum().is_some();
    Some(Claim {
        // The log of a killed process looks the same, so only the tools' output proves that both
        // still run.
        support: if shown(one) && shown(other) { Support::Proof } else { Support::Inference },
        cause: format!("{a} and {b} both run, but can't reach each other."),
        check: format!("{}; nft list ruleset  # on {a}, then the reverse", ping_command(case, *members.first()?)),
        remedy: "Open 5405/udp in both directions, or repair the network between.".to_owned(),
        why: format!("Each waits ({}, {}).", case.cite(one.place), case.cite(other.place)),
        more: "After a cold start, there is no quorum until all nodes have met. Don't cancel the wait: both sides could have quorum then."
            .to_owned(),
    })
}

/// A cold start waits for nodes that are off or unreachable.
pub(crate) fn waits_for_all(case: &Case) -> Option<Claim> {
    let mut all: Vec<_> = case
        .hosts
        .iter()
        .filter_map(|host| waiting_for_all(case, host))
        .collect();
    all.sort_by_key(|waiting| waiting.host.last_quorum().is_none());
    let WaitingHost {
        host,
        place,
        votes,
        expected,
    } = *all.first()?;
    let present = host.members().unwrap_or_default();
    if let Some(answer) = wait_apart(case, &all, &present) {
        return Some(answer);
    }
    let missing = case.others(&present);
    // Ending the wait is only safe if no other part of the cluster runs, and only the missing nodes
    // themselves can show that.
    let is_down = |node: &u32| {
        case.host(*node)
            .is_some_and(|host| host.no_daemon.is_some())
    };
    let are_down = !present.is_empty() && !missing.is_empty() && missing.iter().all(is_down);
    let who = if present.is_empty() || missing.is_empty() {
        "the others".to_owned()
    } else {
        case.list(missing)
    };
    Some(Claim {
        support: Support::Proof,
        cause: "After a cold start, the cluster waits until all nodes have joined.".to_owned(),
        check: "corosync-quorumtool -s  # `Flags: WaitForAll`".to_owned(),
        remedy: if are_down {
            format!("Start {who}, or `corosync-cmapctl -s quorum.cancel_wait_for_all u8 1`.")
        } else {
            format!("Start {who}; if corosync runs there, open 5405/udp to it.")
        },
        why: format!("{votes} of {expected} votes are there ({}).", case.cite(place)),
        more: "`two_node` switches `wait_for_all` on. Don't end the wait while another part of the cluster may run."
            .to_owned(),
    })
}

/// Too few votes are present, and nothing else explains it.
pub(crate) fn too_few_votes(case: &Case) -> Option<Claim> {
    if excess_votes(case).or_else(|| removed(case)).is_some() {
        return None;
    }
    let shown = || case.hosts.iter().filter_map(HostEvidence::last_quorum);
    let (place, quorum) = shown().max_by_key(|(_, quorum)| quorum.total)?;
    // An output that was cut off may be that of a side with quorum.
    if shown().any(|(_, quorum)| {
        quorum.quorate || quorum.needed == 0 || quorum.total == 0 || quorum.expected == 0
    }) || quorum.total >= quorum.needed
    {
        return None;
    }
    let members = quorum.complete_members().into_iter().flatten();
    let present: BTreeSet<u32> = members.map(|(node, _)| *node).collect();
    let missing = if present.is_empty() {
        Vec::new()
    } else {
        case.others(&present)
    };
    if let Some(split) = split_without_majority(case, &present, &missing, *place) {
        return Some(split);
    }
    let who = case.list(missing);
    Some(Claim {
        // With more evidence than one node's tools, other rules may find out why the votes are
        // missing.
        support: if case.hosts.len() == 1 && case.hosts[0].log.is_empty() { Support::Proof } else { Support::Inference },
        cause: format!(
            "No quorum: {} of {} votes are there, and {} are needed.",
            quorum.total, quorum.expected, quorum.needed
        ),
        check: "ip -br link; corosync-cfgtool -s  # which nodes are `disconnected`?".to_owned(),
        remedy: if who.is_empty() {
            "Start or reconnect the missing nodes. Don't lower the expected votes.".to_owned()
        } else {
            format!("Start {who}, or repair the network to them.")
        },
        why: format!(
            "Every listed node counts, running or not ({}).",
            case.cite(*place)
        ),
        more: if quorum.expected == 2 {
            "To keep one of two nodes running alone: `two_node: 1` in the `quorum` section of both, and fencing that works."
        } else {
            "If a machine is gone for good, remove it from all files, then `corosync-cfgtool -R` on one node. Never while it may \
             still run: both sides could have quorum then."
        }
        .to_owned(),
    })
}

/// Returns the answer for more than two separate rings; often each node is by itself.
fn all_apart(case: &Case, sides: &BTreeSet<Vec<u32>>, place: Place) -> Claim {
    let sides: Vec<String> = sides
        .iter()
        .map(|side| case.list(side.iter().copied()))
        .collect();
    Claim {
        support: Support::Inference,
        cause: format!("No quorum: {} run without each other.", sides.join(" | ")),
        check: "sha256sum /etc/corosync/*; nft list ruleset  # on every node".to_owned(),
        remedy: "Repair what they share: a switch, firewall rules, corosync.conf, the key.".to_owned(),
        why: format!("None of them sees another ({}).", case.cite(place)),
        more: "If one cable were cut, the rest would be together. So look for what all have in common: a file, a firewall, a switch, \
               multicast."
            .to_owned(),
    }
}

/// Returns the members of each distinct ring that the tools show.
pub(crate) fn sides(case: &Case) -> BTreeSet<Vec<u32>> {
    let shown = case.hosts.iter().filter_map(HostEvidence::last_quorum);
    shown
        .filter_map(|(_, quorum)| Some(quorum.complete_members()?.keys().copied().collect()))
        .collect()
}

/// Nodes run on both sides, and neither has enough votes.
fn split_without_majority(
    case: &Case,
    present: &BTreeSet<u32>,
    missing: &[u32],
    place: Place,
) -> Option<Claim> {
    let here = case
        .hosts
        .iter()
        .filter(|host| host.id.is_some_and(|id| present.contains(&id)));
    let reached: BTreeSet<u32> = here
        .filter_map(|host| host.links.last())
        .filter(|(_, links)| links.is_knet)
        .flat_map(|(_, links)| &links.works)
        .filter_map(|((node, _), works)| works.then_some(*node))
        .collect();
    let runs = |node: &&u32| {
        let host = case.host(**node);
        host.is_some_and(|host| host.last_quorum().is_some()) || reached.contains(node)
    };
    let running: Vec<u32> = missing.iter().filter(runs).copied().collect();
    let first = *running.first()?;
    let sides = sides(case);
    if sides.len() > 2 {
        return Some(all_apart(case, &sides, place));
    }
    let (a, b) = (
        case.list(present.iter().copied()),
        case.list(running.clone()),
    );
    let is_reached = running.iter().all(|node| reached.contains(node));
    let (check, remedy) = if is_reached {
        (
            "sha256sum /etc/corosync/corosync.conf  # on every node".to_owned(),
            "Give all nodes the same corosync.conf, then restart corosync.",
        )
    } else {
        (
            format!("{}; corosync-cfgtool -s", ping_command(case, first)),
            "Repair the network between them. Remove no node from the files.",
        )
    };
    Some(Claim {
        support: if is_reached {
            Support::Inference
        } else {
            Support::Proof
        },
        cause: format!("No quorum: {a} on one side, {b} on the other."),
        check,
        remedy: remedy.to_owned(),
        why: if is_reached {
            format!(
                "Their links work, and they form no ring ({}).",
                case.cite(place)
            )
        } else {
            format!(
                "Both sides run, with too few votes each ({}).",
                case.cite(place)
            )
        },
        more: "The logs of both sides say more.".to_owned(),
    })
}

/// A node has no quorum, and the excerpt shows no more than that.
pub(crate) fn no_quorum(case: &Case) -> Option<Claim> {
    let (host, place) = case.hosts.iter().find_map(|host| {
        let in_log = || {
            host.log
                .last()
                .filter(|it| it.event == LogEvent::Quorate(false))
                .map(|it| it.place)
        };
        let in_status = || {
            host.resources
                .last()
                .filter(|(_, it)| it.quorate == Some(false))
                .map(|it| it.0)
        };
        let in_tool = host
            .last_quorum()
            .filter(|(_, it)| it.is_blocked)
            .map(|it| it.0);
        Some((host, in_tool.or_else(in_status).or_else(in_log)?))
    })?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Proof,
        cause: format!("No quorum on {name}: it is in a ring with too few nodes."),
        check: "corosync-quorumtool -s; corosync-cfgtool -s  # on each node".to_owned(),
        remedy: "Start or reconnect the missing nodes. Don't lower the expected votes.".to_owned(),
        why: format!("It says so ({}).", case.cite(place)),
        more: String::new(),
    })
}
