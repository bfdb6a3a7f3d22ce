//! Rules for corosync.conf files that differ between the nodes: outdated versions, other nodelists
//! or votes, and refused reloads.
//!
//! If the user gave the files, the rules compare them directly. Otherwise they infer the difference
//! from logs and `corosync-quorumtool`.

use std::collections::BTreeSet;

use ringwright_conf::Config;

use super::split::{both_quorate, quorate_side};
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::Place;

const CONF: &str = "/etc/corosync/corosync.conf";

/// The start of corosync's message if a reload changes a link that is in use.
const REFUSED_LINK: &str = "Cannot configure new interface";

/// A node exited because another has a newer `config_version`.
pub(crate) fn outdated_config_version(case: &Case) -> Option<Claim> {
    let found = case.hosts.iter().find_map(|host| {
        let mut last = None;
        for entry in &host.log {
            match &entry.event {
                LogEvent::OldFile { newest, own } => last = Some((*newest, *own, entry.place)),
                // It was restarted and stayed in the ring.
                LogEvent::Quorate(true) => last = None,
                _ => {}
            }
        }
        last.map(|last| (host, last))
    });
    let Some((host, (newest, own, place))) = found else {
        return outdated_as_others_see_it(case);
    };
    let name = case.host_name(host);
    let ran_before = host.has_event(|event| matches!(event, LogEvent::Stopped));
    let (remedy, more) = if ran_before {
        let more = "Other nodes may have the old file, too, and exit in the same way at their next restart: corosync compares the \
                    versions only when nodes meet.";
        (
            "Copy the newest file to all nodes before you restart anything.".to_owned(),
            more,
        )
    } else {
        (
            format!("Copy the file from a running node to {name}, start corosync there."),
            "",
        )
    };
    Some(Claim {
        support: Support::Proof,
        cause: format!("{name} has an outdated corosync.conf, so corosync exited there."),
        check: format!("grep config_version {CONF}  # on all nodes"),
        remedy,
        why: format!(
            "It has config_version {own}, others {newest} ({}).",
            case.cite(place)
        ),
        more: more.to_owned(),
    })
}

/// Infers an outdated file from the other nodes' logs: a node that joins and cleanly leaves within
/// a second has exited by itself.
fn outdated_as_others_see_it(case: &Case) -> Option<Claim> {
    let outage = case.outage.as_ref().filter(|outage| outage.orderly)?;
    let node = *outage
        .outside
        .first()
        .filter(|_| outage.outside.len() == 1)?;
    if case.host(node).is_some_and(|host| !host.log.is_empty()) {
        return None;
    }
    let joined = case.hosts.iter().flat_map(|host| &host.log).find(|entry| {
        let joins = matches!(&entry.event, LogEvent::Ring { joined, .. } if joined.contains(&node));
        joins
            && outage
                .at
                .zip(entry.at)
                .is_some_and(|(left, joined)| (0.0..1.0).contains(&left.since(joined)))
    })?;
    let name = case.name(node);
    Some(Claim {
        support: Support::Inference,
        cause: format!("{name} has an outdated corosync.conf, so corosync exited there."),
        check: format!("journalctl -u corosync | grep 'config version'  # on {name}"),
        remedy: format!("Copy the file from a running node to {name}, start corosync there."),
        why: format!(
            "It joined and left in order within a second ({}).",
            case.cite(joined.place)
        ),
        more: "A daemon that meets a newer `config_version` exits by itself, with status 0."
            .to_owned(),
    })
}

/// Returns the hosts whose tools show the lowest and the highest `Expected votes`, if these differ,
/// and the line with the highest.
fn different_votes(case: &Case) -> Option<(&HostEvidence, &HostEvidence, Place)> {
    let shown = case
        .hosts
        .iter()
        .filter_map(|host| Some((host, host.last_quorum()?)));
    let shown: Vec<_> = shown
        .filter(|(_, (_, quorum))| quorum.expected > 0)
        .collect();
    let (few, _) = shown
        .iter()
        .min_by_key(|(_, (_, quorum))| quorum.expected)?;
    let (many, (place, _)) = shown
        .iter()
        .max_by_key(|(_, (_, quorum))| quorum.expected)?;
    let expected = |host: &HostEvidence| host.last_quorum().map(|(_, quorum)| quorum.expected);
    (expected(few) != expected(many)).then_some((*few, *many, *place))
}

/// Returns true if a host's tools show another one as a member.
fn is_member(host: &HostEvidence, other: &HostEvidence) -> bool {
    let quorum = host.last_quorum().map(|(_, quorum)| quorum);
    quorum
        .zip(other.id)
        .is_some_and(|(quorum, id)| quorum.members.contains_key(&id))
}

/// Returns true if the files lead to different votes.
fn votes_differ(files: &[Config]) -> bool {
    files
        .iter()
        .any(|file| file.nodes != files[0].nodes || file.quorum != files[0].quorum)
}

/// Members expect different numbers of votes.
pub(crate) fn other_votes(case: &Case) -> Option<Claim> {
    let (few, many, place) = different_votes(case)?;
    // Without a nodelist, each file sets the number itself.
    if !case.lacks_nodelist() && !is_member(few, many) {
        return None;
    }
    let expected =
        |host: &HostEvidence| host.last_quorum().map_or(0, |(_, quorum)| quorum.expected);
    let (one, other) = (case.host_name(few), case.host_name(many));
    Some(Claim {
        support: Support::Proof,
        cause: format!(
            "{one} expects {} votes, and {other} {}.",
            expected(few),
            expected(many)
        ),
        check: format!("grep -A9 'quorum {{' {CONF}  # on all nodes"),
        remedy: if case.files.len() > 1 && !votes_differ(&case.files) {
            "`corosync-cfgtool -R` on one node: the files agree.".to_owned()
        } else {
            "Copy one corosync.conf to all nodes, then `corosync-cfgtool -R`.".to_owned()
        },
        why: format!("Their `Expected votes` differ ({}).", case.cite(place)),
        more: "After a split, each side counts by its own file: one with enough votes may stop, and one without them may go on."
            .to_owned(),
    })
}

/// Returns the last reload of the configuration shortly before the incident.
fn recent_reload(case: &Case) -> Option<Place> {
    let entries = case
        .hosts
        .iter()
        .flat_map(|host| host.entries(|event| matches!(event, LogEvent::Reload(_))));
    let mut recent = entries.filter(|entry| case.is_recent(entry.at, 30.0));
    recent.next_back().map(|entry| entry.place)
}

/// Returns the ids of the nodes that a file lists.
fn listed_nodes(file: &Config) -> BTreeSet<u32> {
    file.nodes
        .iter()
        .filter_map(|node| Some(node.id?.0))
        .collect()
}

/// Nodes that only some files list.
struct Difference {
    /// Their ids.
    nodes: BTreeSet<u32>,
    /// True if the newest file lacks all these nodes, false if it lists them all. `None` if it
    /// lists some, or if the versions don't tell which file is newest.
    is_removal: Option<bool>,
}

/// Compares the nodelists of all files.
fn difference(files: &[Config]) -> Option<Difference> {
    let lists: Vec<(u64, BTreeSet<u32>)> = files
        .iter()
        .filter(|file| !file.nodes.is_empty())
        .map(|file| (file.totem.config_version, listed_nodes(file)))
        .collect();
    let all: BTreeSet<u32> = lists.iter().flat_map(|(_, list)| list).copied().collect();
    let is_everywhere = |node: &u32| lists.iter().all(|(_, list)| list.contains(node));
    let nodes: BTreeSet<u32> = all
        .into_iter()
        .filter(|node| !is_everywhere(node))
        .collect();
    let (newest, _) = lists.iter().max_by_key(|(version, _)| *version)?;
    let newest: BTreeSet<&BTreeSet<u32>> = lists
        .iter()
        .filter(|(version, _)| version == newest)
        .map(|(_, list)| list)
        .collect();
    let one = newest.first().filter(|_| newest.len() == 1);
    let is_removal = one.and_then(|list| match nodes.intersection(list).count() {
        0 => Some(true),
        count if count == nodes.len() => Some(false),
        _ => None,
    });
    (!nodes.is_empty()).then_some(Difference { nodes, is_removal })
}

/// Returns true if the nodelists of these files differ, and [`removed`] or [`unlisted`] explains
/// how.
pub(crate) fn explains_nodelist_difference(files: &[Config]) -> bool {
    let has_ids = |file: &Config| file.nodes.iter().all(|node| node.id.is_some());
    files.iter().all(has_ids) && difference(files).is_some()
}

/// The newest file lacks a node that older ones list.
fn removed_from_file(case: &Case, nodes: &BTreeSet<u32>) -> Claim {
    let name = case.list(nodes.iter().copied());
    let runs = nodes
        .iter()
        .filter_map(|node| case.host(*node))
        .any(|host| {
            let ends = |event: &LogEvent| {
                matches!(
                    event,
                    LogEvent::Ended(_) | LogEvent::Stopped | LogEvent::Starts
                )
            };
            let last = host.entries(ends).next_back();
            host.no_daemon.is_none()
                && !has_quorum_with_others(host)
                && (host.last_quorum().is_some()
                    || last.is_some_and(|entry| entry.event == LogEvent::Starts))
        });
    let (what, remedy) = if runs {
        (
            format!("{name} was removed from the others' nodelist, and still runs."),
            format!("Stop and disable corosync on {name}, or put it back into all files."),
        )
    } else {
        (
            format!("{name} was removed from the newest corosync.conf, but not from all."),
            format!("Copy that file to the others, `corosync-cfgtool -R`, then stop {name}."),
        )
    };
    Claim {
        support: Support::Proof,
        cause: what,
        check: format!("grep -E 'version|nodeid' {CONF}  # on all nodes"),
        remedy,
        why: "The file with the highest `config_version` lacks it.".to_owned(),
        more: "The nodes that remain are healthy: don't restart them.".to_owned(),
    }
}

/// Only some files list a node, and it wasn't removed, as far as their versions tell.
fn missing_in_file(case: &Case, difference: &Difference) -> Claim {
    let name = case.list(difference.nodes.iter().copied());
    let (remedy, why) = if difference.is_removal == Some(false) {
        (
            "Copy the newest file to all nodes, then `corosync-cfgtool -R`.",
            "The file with the highest `config_version` lists it.",
        )
    } else {
        (
            "Choose the right file, copy it to all, then `corosync-cfgtool -R`.",
            "The files show it; their `config_version` doesn't tell which is newer.",
        )
    };
    Claim {
        support: Support::Proof,
        cause: format!("Only some corosync.conf files list {name}."),
        check: format!("grep -E 'version|nodeid' {CONF}  # on all nodes"),
        remedy: remedy.to_owned(),
        why: why.to_owned(),
        more: "A node drops the packets of nodes that it doesn't list. A running daemon keeps the list that it has read.".to_owned(),
    }
}

/// A node was removed from the other nodes' nodelist, and still runs.
pub(crate) fn removed(case: &Case) -> Option<Claim> {
    if let Some(difference) = difference(&case.files) {
        return (difference.is_removal == Some(true))
            .then(|| removed_from_file(case, &difference.nodes));
    }
    let outage = case
        .outage
        .as_ref()
        .filter(|outage| !outage.orderly && !case.lacks_nodelist())?;
    let reload = case.cite(recent_reload(case)?);
    let votes = different_votes(case);
    let name = case.list(outage.outside.iter().copied());
    let refused = case
        .hosts
        .iter()
        .any(|host| host.has_event(|event| matches!(event, LogEvent::ReloadRefused(_))));
    // A refused reload changed nothing, so it is no evidence of a removal.
    if votes.is_none() && refused {
        return None;
    }
    let more = match votes {
        Some((few, many, place)) => format!(
            "{} expects fewer votes than {} ({}).",
            case.host_name(few),
            case.host_name(many),
            case.cite(place)
        ),
        None => String::new(),
    };
    Some(Claim {
        support: if votes.is_some() {
            Support::Proof
        } else {
            Support::Inference
        },
        cause: format!("{name} was removed from the others' nodelist, and still runs."),
        check: "corosync-cmapctl nodelist.  # on all nodes".to_owned(),
        remedy: format!("Stop and disable corosync on {name}, or put it back into all files."),
        why: format!("The files were reloaded just before it was lost ({reload})."),
        more,
    })
}

/// Returns true if a node has quorum together with other nodes, which therefore list it.
fn has_quorum_with_others(host: &HostEvidence) -> bool {
    quorate_side(host).is_some_and(|side| side.members.len() > 1)
}

/// One node lacks another in its nodelist, which others list.
fn incomplete_nodelist(name: &str, listed: &str, why: String) -> Claim {
    Claim {
        support: Support::Inference,
        cause: format!("{name} lacks a node in its nodelist that other nodes list."),
        check: "corosync-cmapctl nodelist.  # on all nodes".to_owned(),
        remedy: format!(
            "Copy corosync.conf of {listed} to {name}, then `corosync-cfgtool -R` there."
        ),
        why,
        more: format!(
            "{listed} has quorum together with others, so don't stop it. A node drops the packets of nodes that it doesn't list."
        ),
    }
}

/// A node isn't in the nodelist of other nodes, which silently drop its packets.
pub(crate) fn unlisted(case: &Case) -> Option<Claim> {
    if let Some(difference) = difference(&case.files) {
        return (difference.is_removal != Some(true)).then(|| missing_in_file(case, &difference));
    }
    // If several files were given, they agree at this point, which rules this cause out. After a
    // reload, `removed` applies instead.
    if recent_reload(case).is_some()
        || case.lacks_nodelist()
        || case.files.len() > 1
        || both_quorate(case).is_some()
    {
        return None;
    }
    let answer = |name: &str, support, why| {
        Claim {
        support,
        cause: format!("The other nodes do not have {name} in their nodelist."),
        check: "corosync-cmapctl nodelist.  # on all nodes".to_owned(),
        remedy: "If it was removed: stop its corosync. If it is new: copy its file to all.".to_owned(),
        why,
        more: "They silently drop its packets, and are healthy themselves. Then `corosync-cfgtool -R` on one node; no restart.".to_owned(),
    }
    };
    if let Some((few, many, place)) = different_votes(case) {
        let is_whole = few
            .last_quorum()
            .is_some_and(|(_, quorum)| quorum.complete_members().is_some());
        // `cfgtool -s` names all listed nodes.
        let is_listed = many.id.is_some_and(|id| {
            let mut links = few.links.iter().flat_map(|(_, links)| links.works.keys());
            links.any(|(node, _)| *node == id)
        });
        if !is_whole || is_member(few, many) || is_listed {
            return None;
        }
        let (name, other) = (case.host_name(many), case.host_name(few));
        let why = format!(
            "{other} expects fewer votes than {name} ({}).",
            case.cite(place)
        );
        if has_quorum_with_others(many) {
            return Some(incomplete_nodelist(&other, &name, why));
        }
        return Some(answer(&name, Support::Inference, why));
    }
    // Without the tools' output, compare the nodes that each daemon named at its start.
    let starts = |host: &&HostEvidence| host.has_event(|event| *event == LogEvent::Starts);
    let started: Vec<&HostEvidence> = case
        .hosts
        .iter()
        .filter(starts)
        .filter(|host| nodes_listed_by(host).len() > 1)
        .collect();
    let (host, other) = started.iter().find_map(|host| {
        let is_missing = |other: &&&HostEvidence| {
            // An excerpt may lack a line of the start, so any later mention of the node counts too.
            let is_linked =
                |id| other.has_event(|it| matches!(it, LogEvent::Link { node, .. } if *node == id));
            host.id.is_some_and(|id| {
                other.id != Some(id) && !other.mentioned_nodes().contains(&id) && !is_linked(id)
            })
        };
        let other = started.iter().find(is_missing)?;
        (nodes_listed_by(host).len() > 2).then_some((host, other))
    })?;
    let name = case.host_name(host);
    let why = "At its start corosync names every node that it lists.".to_owned();
    if host.members().is_some_and(|it| it.len() > 1)
        && host.has_event(|it| *it == LogEvent::Quorate(true))
    {
        return Some(incomplete_nodelist(&case.host_name(other), &name, why));
    }
    Some(answer(&name, Support::Inference, why))
}

/// A node refused a reload and keeps its old settings.
pub(crate) fn reload_refused(case: &Case) -> Option<Claim> {
    let (host, entry, text) = case.hosts.iter().find_map(|host| {
        let mut last = None;
        for entry in &host.log {
            match &entry.event {
                // corosync's first line about a link names the change, and its second doesn't.
                LogEvent::ReloadRefused(text)
                    if last.is_some() && text.starts_with(REFUSED_LINK) => {}
                LogEvent::ReloadRefused(text) => last = Some((host, entry, text)),
                // A later one may have succeeded.
                LogEvent::Starts | LogEvent::Reload(_) => last = None,
                _ => {}
            }
        }
        last
    })?;
    let name = case.host_name(host);
    // Such a file has no error by itself. The last two texts are from ringwright's daemon.
    let changes = [
        REFUSED_LINK,
        "config has different",
        "cannot move from",
        "cannot change its id",
    ];
    let (check, remedy, more) = if changes.iter().any(|change| text.contains(change)) {
        (
            format!("corosync-cmapctl nodelist.  # on {name}: compare it with its file"),
            "If the change is intended, restart corosync on one node after another.",
            "An address, port or `nodeid` that is in use can't be changed by a reload. To change a \
             link without restarts, remove it, reload, and add it again; another link must work \
             meanwhile.",
        )
    } else {
        (
            format!("corosync -t  # on {name}"),
            "Fix its corosync.conf, then `corosync-cfgtool -R` again.",
            "The node that requested the reload gets no error: `corosync-cfgtool -R` prints `Done`.",
        )
    };
    Some(Claim {
        support: Support::Proof,
        cause: format!("{name} refused the last reload, and keeps its old settings."),
        check,
        remedy: remedy.to_owned(),
        why: format!(
            "{} ({}).",
            text.trim_start_matches("parser error: ")
                .trim_end_matches('.'),
            case.cite(entry.place)
        ),
        more: more.to_owned(),
    })
}

/// Returns the nodes that a host lists: at its start, knet names each of them.
pub(super) fn nodes_listed_by(host: &HostEvidence) -> BTreeSet<u32> {
    let all = host
        .log
        .iter()
        .take_while(|it| !it.event.is_trouble())
        .filter_map(|entry| match entry.event {
            LogEvent::NoLinks(node) => Some(node),
            _ => None,
        });
    all.chain(host.id).collect()
}
