//! Rules about the quorum device (corosync-qdevice and its server, corosync-qnetd).
//!
//! They report that the device voted for one side of a split, or why its vote is missing. The
//! evidence is the output of `corosync-quorumtool`, and the logs of corosync and corosync-qdevice.

use std::collections::BTreeSet;

use super::links::ping_command;
use super::process::is_last_running;
use crate::claim::{Claim, Support};
use crate::logs::case::{Case, Outage, TOGETHER, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, Place};
use crate::logs::known::KnownMessage;

/// The daemon repeats its error within this many seconds while the server is unreachable.
const RETRY_MAX: f64 = 120.0;

/// The cause if the device is lost while the cluster still has quorum.
const LOST: &str = "The quorum device is lost: the next lost node takes the quorum.";
/// The cause if the device was lost, and the quorum after it.
const LOST_FIRST: &str = "No quorum: the quorum device was lost before the node was.";

/// Returns whether the device votes for a host, according to quorumtool.
fn shown_vote(host: &HostEvidence) -> Option<(bool, Place)> {
    let (place, quorum) = host.last_quorum()?;
    let (votes, _) = quorum.device.filter(|(_, most)| *most > 0)?;
    Some((votes > 0, *place))
}

/// Returns whether the device voted for a host that had lost at least half of its ring, according
/// to its log.
fn logged_vote(host: &HostEvidence) -> Option<(bool, Place)> {
    let loss = losses(host).pop()?;
    let asked = host.log.iter().rposition(|entry| {
        entry.event == LogEvent::WaitsForDevice && entry.place <= loss.entry.place
    })?;
    let (before, after) = host.log.split_at(asked);
    let is_quorum = |entry: &&Entry| matches!(entry.event, LogEvent::Quorate(_));
    let last = after.iter().rfind(is_quorum);
    if let Some(last) = last.filter(|last| last.event == LogEvent::Quorate(false)) {
        return Some((false, last.place));
    }
    let last = last.or_else(|| before.iter().rfind(is_quorum));
    let is_quorate = last.is_none_or(|last| last.event == LogEvent::Quorate(true));
    let ready = after.iter().find(|entry| entry.event == LogEvent::Ready)?;
    (is_quorate && loss.members.len() <= loss.left.len()).then_some((true, ready.place))
}

/// Returns whether the device votes for a host, preferring the tool's output to the log.
fn device_votes_for(host: &HostEvidence) -> Option<(bool, Place)> {
    shown_vote(host).or_else(|| logged_vote(host))
}

/// Returns the first host that has the device's vote if `has_vote` is true, or else the first that
/// lacks it.
fn with_vote(case: &Case, has_vote: bool) -> Option<(&HostEvidence, Place)> {
    case.hosts.iter().find_map(|host| {
        let (_, place) = device_votes_for(host).filter(|(vote, _)| *vote == has_vote)?;
        Some((host, place))
    })
}

/// Returns the last error of a host's device daemon, unless it is connected or has the vote by now.
fn last_error(host: &HostEvidence) -> Option<&Entry> {
    let is_error = |event: &LogEvent| {
        matches!(
            event,
            LogEvent::DeviceUnreachable | LogEvent::DeviceFails(_)
        )
    };
    let last = host.entries(is_error).next_back()?;
    let is_over = match shown_vote(host) {
        Some((has_vote, _)) => has_vote,
        None => logged_vote(host).is_some_and(|(has_vote, place)| {
            let voted = host.log.iter().find(|entry| entry.place == place);
            has_vote && voted.is_some_and(|voted| voted.at > last.at)
        }),
    };
    (!is_over && !host.state.is_device_connected).then_some(last)
}

/// Returns true if some host reaches the device's server, which therefore runs with an open port.
fn is_server_up(case: &Case) -> bool {
    with_vote(case, true).is_some() || case.hosts.iter().any(|host| host.state.is_device_connected)
}

/// Returns the outage, unless the missing nodes were stopped cleanly.
fn unplanned_outage(case: &Case) -> Option<&Outage> {
    case.outage.as_ref().filter(|outage| !outage.orderly)
}

/// Two halves of the cluster lost each other, and the device gave quorum to one of them, as it
/// should.
pub(crate) fn device_chose_side(case: &Case) -> Option<Claim> {
    let outage = unplanned_outage(case)
        .filter(|outage| outage.is_mutual && !is_last_running(case, outage))?;
    let (winner, place) = with_vote(case, true)?;
    let rest: BTreeSet<u32> = &(&case.nodes - &outage.outside) - &outage.absent;
    let (won, lost) = if outage.outside.contains(&winner.id?) {
        (&outage.outside, &rest)
    } else {
        (&rest, &outage.outside)
    };
    let (one, other) = (case.list(won.clone()), case.list(lost.clone()));
    let mut losers = lost.iter().filter_map(|node| case.host(*node));
    let loser = losers.find(|host| device_votes_for(host).is_some_and(|(has_vote, _)| !has_vote));
    let error = loser.and_then(last_error);
    let is_cut_off = error.is_some_and(|error| error.event == LogEvent::DeviceUnreachable);
    Some(Claim {
        support: Support::Inference,
        cause: match (loser, won.len()) {
            (Some(_), 1) => {
                format!("{one} and {other} lost each other; the quorum device voted for {one}.")
            }
            (Some(_), _) => format!("{one} lost {other}; the quorum device voted for the first."),
            (None, _) => format!("{one} lost {other} (off or cut off), and has the device's vote."),
        },
        check: format!("{}  # on {}", ping_command(case, *lost.first()?), case.host_name(winner)),
        remedy: match loser {
            Some(_) if is_cut_off => {
                format!("Repair the network of {other}: the device's server is lost there, too.")
            }
            Some(_) => "Repair cable, switch or firewall (5405/udp) between the nodes.".to_owned(),
            None => format!("Repair the network to {other}, or start corosync there."),
        },
        why: format!("The device works: {one} kept quorum ({}).", case.cite(place)),
        more: "The device votes for one side only, so the other one shows `NV` and stops its services. Don't force quorum there."
            .to_owned(),
    })
}

/// corosync-qdevice logs why it can't work.
pub(crate) fn device_fails(case: &Case) -> Option<Claim> {
    let (host, entry, error) = case.hosts.iter().find_map(|host| {
        let entry = last_error(host)?;
        match entry.event {
            LogEvent::DeviceFails(error) => Some((host, entry, error)),
            _ => None,
        }
    })?;
    let name = case.host_name(host);
    Some(Claim {
        // The daemon doesn't log when it works again, so only the tool's output proves that the
        // error persists.
        support: if shown_vote(host).is_some() {
            Support::Proof
        } else {
            Support::Inference
        },
        cause: KnownMessage::fill(error.meaning, &name, ""),
        check: KnownMessage::fill(error.check, &name, ""),
        remedy: KnownMessage::fill(error.remedy, &name, ""),
        why: format!("corosync-qdevice says so ({}).", case.cite(entry.place)),
        more: "Without the device's vote, the quorum is lost with one node less.".to_owned(),
    })
}

/// The quorum device gives no vote.
pub(crate) fn no_vote(case: &Case) -> Option<Claim> {
    // The losing side of a split has no vote, by design.
    let is_outvoted = unplanned_outage(case).is_some() && with_vote(case, true).is_some();
    if is_outvoted || device_fails(case).is_some() {
        return None;
    }
    let mut errors = case.hosts.iter();
    match errors.find_map(|host| Some((host, last_error(host)?))) {
        Some((host, entry)) => Some(server_unreachable(case, host, entry)),
        None => vote_missing(case),
    }
}

/// The device's daemon doesn't reach its server.
fn server_unreachable(case: &Case, host: &HostEvidence, entry: &Entry) -> Claim {
    let name = case.host_name(host);
    let why = format!(
        "{name} doesn't reach the device's server ({}).",
        case.cite(entry.place)
    );
    let is_within = |seconds: f64| {
        let errors = host.entries(|event| *event == LogEvent::DeviceUnreachable);
        let lost = unplanned_outage(case).and_then(|outage| outage.at);
        let before = errors.filter_map(|error| Some(lost?.since(error.at?)));
        before
            .filter(|before| (-RETRY_MAX..=seconds).contains(before))
            .count()
    };
    // If the errors began together with the split, the host lost its whole network, and the device
    // isn't at fault.
    if is_within(TOGETHER) > 0 && is_within(TOGETHER) == is_within(RETRY_MAX) {
        return Claim {
            support: Support::Inference,
            cause: format!("{name} was cut off: it lost the other side and the quorum device."),
            check: format!("ip -br link; ip -br addr  # on {name}"),
            remedy: "Repair its cable, switch port or interface. Don't force quorum.".to_owned(),
            why,
            more: "The device has probably voted for the other side.".to_owned(),
        };
    }
    let is_stopped = match host.last_quorum() {
        Some((_, quorum)) => !quorum.quorate,
        None => device_votes_for(host).is_some_and(|(has_vote, _)| !has_vote),
    };
    Claim {
        support: if device_votes_for(host).is_some_and(|(has_vote, _)| !has_vote) {
            Support::Proof
        } else {
            Support::Inference
        },
        cause: if is_stopped { LOST_FIRST } else { LOST }.to_owned(),
        check: "corosync-qdevice-tool -sv  # on each node".to_owned(),
        remedy: if is_server_up(case) {
            format!("Open the path from {name} to the server's port 5403/tcp.")
        } else {
            "Start corosync-qnetd on its server, and open port 5403/tcp there.".to_owned()
        },
        why,
        more:
            "Quorum returns at once. Watch the device: corosync's own log doesn't mention its loss."
                .to_owned(),
    }
}

/// The vote is missing, and the files lack the log of the device's daemon.
fn vote_missing(case: &Case) -> Option<Claim> {
    let (host, place) = with_vote(case, false)?;
    let name = case.host_name(host);
    let quorum = host.last_quorum().map(|(_, quorum)| quorum);
    let look = "Read that log; if it has no error, check corosync-qnetd and 5403/tcp.";
    let is_dead = quorum.is_some_and(|quorum| quorum.is_device_dead);
    let (what, remedy) = if host.state.is_device_connected {
        (
            format!("The quorum device is connected, but its server gives {name} no vote."),
            "Reconnect any missing node; see that the `heuristics` commands succeed.",
        )
    } else if is_dead {
        (
            format!("The quorum device is lost: {name} can't reach its server, or doesn't try."),
            if is_server_up(case) {
                "Start its corosync-qdevice, or repair its path to the server."
            } else {
                "Open 5403/tcp on the server; if corosync-qdevice has stopped, start it."
            },
        )
    } else if is_server_up(case) {
        (
            format!("The quorum device works, but gives {name} no vote."),
            "Fix what that log names; compare the `device` sections of the nodes.",
        )
    } else if quorum.is_some_and(|quorum| quorum.quorate) {
        (LOST.to_owned(), look)
    } else if case.outage.as_ref().is_some_and(|outage| outage.orderly) {
        (LOST_FIRST.to_owned(), look)
    } else {
        (
            "No quorum: the quorum device was lost, or voted for the other side.".to_owned(),
            "Repair the network between the nodes; if none has quorum, the device too.",
        )
    };
    Some(Claim {
        support: Support::Inference,
        cause: what,
        check: format!("journalctl -u corosync-qdevice -n 20  # on {name}"),
        remedy: remedy.to_owned(),
        why: format!("The device's vote is missing ({}).", case.cite(place)),
        more: "`corosync-qdevice-tool -sv` shows whether a node reaches the server. Don't force quorum: the other side may have it."
            .to_owned(),
    })
}
