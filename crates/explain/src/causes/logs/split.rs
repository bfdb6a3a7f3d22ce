//! Rules for a split brain: both sides of a split have quorum, or could have it.
//!
//! The usual causes are `two_node` in a larger cluster, and too low a number of expected votes.

use std::collections::BTreeSet;

use super::links::ping_command;
use crate::claim::{Claim, Support};
use crate::logs::case::{Case, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, Place};
use crate::logs::time::Moment;
use crate::logs::tools::{Quorum, Resources};

/// Returns the remedy for a second side with quorum.
fn remedy(case: &Case) -> String {
    if case.is_healed() {
        "Remove `two_node` everywhere; check what ran on both sides."
    } else {
        "Stop the smaller side's services now; remove `two_node` everywhere."
    }
    .to_owned()
}

/// `two_node` makes one vote enough in a cluster of more than two nodes.
pub(crate) fn two_node(case: &Case) -> Option<Claim> {
    let shown: Vec<_> = case
        .hosts
        .iter()
        .filter_map(HostEvidence::last_quorum)
        .collect();
    let flagged = shown
        .iter()
        .find(|(_, quorum)| quorum.has("2Node") && quorum.expected > 2);
    // The file may have been changed since corosync read it.
    let is_unused = shown.iter().any(|(_, quorum)| quorum.lacks("2Node"));
    if flagged.is_none() && !(case.has_two_node && case.nodes.len() > 2 && !is_unused) {
        return None;
    }
    let quorate: Vec<_> = shown.iter().filter(|(_, quorum)| quorum.quorate).collect();
    let apart = quorate.iter().enumerate().find_map(|(index, one)| {
        let is_apart = |other: &&&&(Place, Quorum)| {
            let members = one.1.complete_members().zip(other.1.complete_members());
            members.is_some_and(|(one, other)| other.keys().all(|node| !one.contains_key(node)))
        };
        quorate[index + 1..]
            .iter()
            .find(|other| is_apart(other))
            .map(|other| (*one, *other))
    });
    let twice = runs_twice(case);
    let more = match &twice {
        Some(resource) => format!("{resource} runs on both sides."),
        None => "corosync gives no warning, neither at its start nor at the split.".to_owned(),
    };
    let expected = flagged.map_or(case.nodes.len(), |(_, quorum)| quorum.expected as usize);
    let (support, what, why) = if let Some((one, other)) = apart {
        (
            Support::Proof,
            "Split brain: with `two_node: 1`, both sides have quorum.".to_owned(),
            format!(
                "One of {expected} votes is enough ({}, {}).",
                case.cite(one.0),
                case.cite(other.0)
            ),
        )
    } else {
        let place = flagged.map_or_else(
            || "corosync.conf".to_owned(),
            |(place, _)| case.cite(*place),
        );
        (
            if case.outage.is_some() {
                Support::Inference
            } else {
                Support::Proof
            },
            format!("`two_node: 1` with {expected} nodes: a node that is cut off has quorum."),
            format!("One vote is enough ({place})."),
        )
    };
    Some(Claim {
        support,
        cause: what,
        check: "corosync-quorumtool -s  # on both sides: `Quorate`, `Flags`".to_owned(),
        remedy: remedy(case),
        why,
        more,
    })
}

/// A node lost most of the others, and did not lose its quorum, or got it back alone.
pub(crate) fn quorate_alone(case: &Case) -> Option<Claim> {
    if two_node(case).or_else(|| both_quorate(case)).is_some() {
        return None;
    }
    // A quorum device may have given it its vote, and a truncated line may be the one that is
    // missing.
    if case.has_device || case.is_truncated {
        return None;
    }
    let (host, place, is_regained) = case.hosts.iter().find_map(|host| {
        let loss = losses(host)
            .into_iter()
            .rfind(|loss| !loss.orderly && !loss.are_back)?;
        let is_quorum = |event: &LogEvent| matches!(event, LogEvent::Quorate(_));
        let position = host
            .log
            .iter()
            .position(|entry| entry.place == loss.entry.place)?;
        let (before, after) = host.log.split_at(position);
        let was_quorate =
            before.iter().rfind(|entry| is_quorum(&entry.event))?.event == LogEvent::Quorate(true);
        let after: Vec<&Entry> = after[1..]
            .iter()
            .take_while(|entry| !matches!(entry.event, LogEvent::Ring { .. }))
            .collect();
        let is_minority = loss.members.len() < loss.left.len();
        let is_finished = after.iter().any(|entry| entry.event == LogEvent::Ready);
        let is_device = host.has_event(|event| *event == LogEvent::WaitsForDevice);
        let last = after.iter().rfind(|entry| is_quorum(&entry.event));
        let keeps = last.is_none_or(|entry| entry.event == LogEvent::Quorate(true));
        let place = last.map_or(loss.entry.place, |entry| entry.place);
        (was_quorate && is_minority && is_finished && keeps && !is_device).then_some((
            host,
            place,
            last.is_some(),
        ))
    })?;
    let name = case.host_name(host);
    let (what, why) = if is_regained {
        ("has quorum alone", "Its log says so")
    } else {
        ("kept its quorum", "Its log has no line about lost quorum")
    };
    Some(Claim {
        support: Support::Inference,
        cause: format!("Split brain: {name} lost the others and {what}."),
        check: "corosync-quorumtool -s  # on both sides: `Expected votes`, `Flags`".to_owned(),
        remedy: if case.is_healed() {
            "Check what ran on both sides, and the `quorum` section of all files.".to_owned()
        } else {
            format!("Stop the services of {name} now, then repair the network.")
        },
        why: format!("{why} ({}).", case.cite(place)),
        more: "`two_node`, `last_man_standing`, `auto_tie_breaker`, `expected_votes` and `corosync-quorumtool -e` can do that. corosync \
               gives no warning."
            .to_owned(),
    })
}

/// Returns where a log shows quorum, if its host has been alone since its start.
fn quorate_from_start(host: &HostEvidence) -> Option<Place> {
    let start = host
        .log
        .iter()
        .rposition(|entry| entry.event == LogEvent::Starts)?;
    let is_helped = |entry: &Entry| match &entry.event {
        LogEvent::Members(members) => members.len() > 1,
        event => *event == LogEvent::WaitsForDevice,
    };
    let side = quorate_side(host)?;
    (!host.log[start..].iter().any(is_helped)).then_some(side.place)
}

/// A minority has quorum, because it expects too few votes.
pub(crate) fn too_few_expected(case: &Case) -> Option<Claim> {
    if case.has_device
        || case.has_two_node
        || two_node(case).or_else(|| both_quorate(case)).is_some()
    {
        return None;
    }
    let (side, why, support) = case.hosts.iter().find_map(|host| {
        let side = quorate_side(host).filter(|side| side.members.len() * 2 <= case.nodes.len())?;
        let Some((place, quorum)) = host.last_quorum() else {
            // Of two nodes, one may do that with `two_node`.
            let place = quorate_from_start(host).filter(|_| case.nodes.len() > 2)?;
            let why = format!(
                "It has had quorum alone since its start ({}).",
                case.cite(place)
            );
            return Some((side, why, Support::Inference));
        };
        // Logs also name nodes that have been removed.
        let linked = host
            .links
            .last()
            .map(|(_, links)| links.unreachable_nodes().len() + side.members.len());
        let listed = linked.or_else(|| case.files.iter().map(|file| file.nodes.len()).min());
        let (listed, support) = match listed {
            Some(listed) => (listed, Support::Proof),
            None => (
                quorate_from_start(host).map(|_| case.nodes.len())?,
                Support::Inference,
            ),
        };
        // Other flags mean options that lower the quorum on purpose.
        let is_plain = quorum
            .flags
            .as_ref()?
            .iter()
            .all(|flag| matches!(&flag[..], "Quorate" | "WaitForAll"));
        let expected = quorum.expected;
        let why = format!(
            "`Expected votes` is {expected}, with {listed} nodes ({}).",
            case.cite(*place)
        );
        (is_plain && (1..listed).contains(&(expected as usize))).then_some((side, why, support))
    })?;
    let (inside, outside) = (
        case.list(side.members.clone()),
        case.list(case.others(&side.members)),
    );
    let is_in_file = case
        .files
        .iter()
        .any(|file| file.quorum_options().expected_votes > 0);
    Some(Claim {
        support,
        cause: format!("Risk of split brain: {inside} can have quorum without {outside}."),
        check: "grep -E 'expected_votes|two_node' /etc/corosync/corosync.conf  # on all".to_owned(),
        remedy: if is_in_file {
            "Remove `expected_votes` from all files before you start other nodes."
        } else {
            "Run no services on the others; undo `expected_votes` or `quorumtool -e`."
        }
        .to_owned(),
        why,
        more: "If the others run, they may have quorum, too. With the right number of votes, this side stops its services until they join."
            .to_owned(),
    })
}

/// A part of the cluster that has quorum.
pub(crate) struct Side {
    /// The ids of its nodes.
    pub(crate) members: BTreeSet<u32>,
    /// Present and expected votes, if a tool shows them.
    votes: Option<(u32, u32)>,
    /// When the tool ran.
    at: Option<Moment>,
    /// The line that shows the quorum.
    place: Place,
}

/// Outputs that are more than this many seconds apart may be from successive restarts, so they
/// don't prove a split brain.
const SAME_TIME: f64 = 300.0;

impl Side {
    /// Returns true if the two sides existed at about the same time and have no node in common.
    fn is_apart(&self, other: &Self) -> bool {
        let times = self.at.zip(other.at);
        let is_together = times.is_none_or(|(one, other)| one.since(other).abs() <= SAME_TIME);
        is_together && self.members.is_disjoint(&other.members)
    }
}

/// Returns what a running host shows last, if it has quorum.
pub(crate) fn quorate_side(host: &HostEvidence) -> Option<Side> {
    if let Some((place, quorum)) = host.last_quorum() {
        let members = quorum.complete_members()?.keys().copied().collect();
        let votes = Some((quorum.total, quorum.expected));
        return quorum.quorate.then_some(Side {
            members,
            votes,
            at: quorum.at,
            place: *place,
        });
    }
    // A killed process leaves its last message about quorum in the log; the next one logs none
    // while it has no quorum.
    let is_about = |event: &LogEvent| {
        matches!(
            event,
            LogEvent::Starts
                | LogEvent::Stopped
                | LogEvent::Ended(_)
                | LogEvent::Died(_)
                | LogEvent::Quorate(_)
        )
    };
    let last = host.entries(is_about).next_back()?;
    let members = host.log.iter().rev().find_map(|entry| match &entry.event {
        LogEvent::Members(members) => Some(members.clone()),
        _ => None,
    })?;
    // A ring that never finishes doesn't log that it has no quorum.
    let mut ends = host.entries(|event| matches!(event, LogEvent::Ready | LogEvent::Ring { .. }));
    let is_stuck = ends
        .next_back()
        .is_some_and(|it| it.event != LogEvent::Ready)
        && ends.any(|it| it.event == LogEvent::Ready);
    let runs = host.no_daemon.is_none() && !is_stuck && last.event == LogEvent::Quorate(true);
    runs.then_some(Side {
        members,
        votes: None,
        at: None,
        place: last.place,
    })
}

/// Two parts of the cluster run without each other, and both have quorum.
pub(crate) fn both_quorate(case: &Case) -> Option<Claim> {
    if two_node(case).or_else(|| two_clusters(case)).is_some() {
        return None;
    }
    let mut sides: Vec<Side> = case.hosts.iter().filter_map(quorate_side).collect();
    sides.sort_by_key(|side| side.members.len());
    let (small, large) = sides.iter().enumerate().find_map(|(index, one)| {
        let other = sides[index + 1..]
            .iter()
            .find(|other| one.is_apart(other))?;
        Some((one, other))
    })?;
    let names = |side: &Side| case.list(side.members.iter().copied());
    let (one, other) = (names(small), names(large));
    let run = if small.members.len() == 1 {
        "runs"
    } else {
        "run"
    };
    let is_even = small.members.len() == large.members.len();
    let votes = small.votes.zip(large.votes);
    let why = match votes {
        Some(((total, expected), (others, all))) => {
            format!("Votes: {total}/{expected} and {others}/{all}")
        }
        None => "Their logs say so".to_owned(),
    };
    let more = match votes {
        Some(((_, few), (_, many))) if few != many => {
            format!(
                "{one} expects {few} votes, {other} {many}: a changed file, or `corosync-quorumtool -e`. "
            )
        }
        _ => String::new(),
    };
    Some(Claim {
        support: if votes.is_some_and(|((_, one), (_, other))| one > 0 && other > 0) {
            Support::Proof
        } else {
            Support::Inference
        },
        cause: format!("Split brain: {one} {run} without {other}, and both sides have quorum."),
        check: format!(
            "{}; corosync-quorumtool -s  # on both sides",
            ping_command(case, *large.members.first()?)
        ),
        remedy: if is_even {
            "Stop the services of one side now, then repair the network between.".to_owned()
        } else {
            format!("Stop the services of {one} now, then repair the network between.")
        },
        why: format!(
            "{why} ({}, {}).",
            case.cite(small.place),
            case.cite(large.place)
        ),
        more: more + "Both run their services, unless one side was fenced.",
    })
}

/// Two nodes consider each other offline, and both go on.
pub(crate) fn two_clusters(case: &Case) -> Option<Claim> {
    if two_node(case).is_some() {
        return None;
    }
    let last: Vec<_> = case
        .hosts
        .iter()
        .filter_map(|host| host.resources.last())
        .filter(|(_, it)| it.quorate == Some(true) && !it.online.is_empty())
        .collect();
    let (one, other) = last.iter().enumerate().find_map(|(index, one)| {
        let others = &last[index + 1..];
        let is_apart = |other: &&&(Place, Resources)| {
            one.1.online.is_subset(&other.1.offline) && other.1.online.is_subset(&one.1.offline)
        };
        others.iter().find(is_apart).map(|other| (one, other))
    })?;
    let names = |nodes: &BTreeSet<String>| nodes.iter().cloned().collect::<Vec<_>>().join(", ");
    let (a, b) = (names(&one.1.online), names(&other.1.online));
    Some(Claim {
        support: Support::Proof,
        cause: format!("Split brain: {a} and {b} run without each other, both with quorum."),
        check: format!("ping -c 3 {}; corosync-quorumtool -s  # on both sides", other.1.online.first()?),
        remedy: "Stop Pacemaker on one side, then repair the network between them.".to_owned(),
        why: format!("Each counts the other as offline ({}, {}).", case.cite(one.0), case.cite(other.0)),
        more: "Do not confirm that either is off: both run. `two_node` gives each side quorum, so only a fence device that works \
               prevents this."
            .to_owned(),
    })
}

/// Returns a resource that different hosts show on different nodes.
fn runs_twice(case: &Case) -> Option<String> {
    let views = case.hosts.iter().filter_map(|host| host.resources.last());
    let views: Vec<_> = views.map(|(_, resources)| &resources.runs).collect();
    let (first, others) = views.split_first()?;
    let mut doubled = first.iter().filter(|(name, nodes)| {
        let is_apart = |other: &BTreeSet<String>| other.is_disjoint(nodes);
        others
            .iter()
            .any(|view| view.get(*name).is_some_and(is_apart))
    });
    doubled.next().map(|(name, _)| name.clone())
}
