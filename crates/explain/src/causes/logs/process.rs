//! Rules about the daemon's process: it was stopped, died, exited with an error, refuses to start, or doesn't run.
//!
//! The evidence is the daemon's own log, the messages of systemd and the kernel, and tools that fail to connect.

use std::collections::{BTreeMap, BTreeSet};

use crate::answer::{Answer, Confidence};
use crate::logs::case::{Case, Outage, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, NO_SPACE, Place, RUNS_ALREADY};

/// The columns available for the text of one part of an answer, beside its label.
const TEXT_MAX: usize = 73;

/// Start of the text about a process that died from a signal, whatever sent it.
const BY_SIGNAL: &str = "its process was";

/// The reason for a process's death is logged at most this many seconds before the signal.
const REASON_MAX: f64 = 10.0;

/// Returns the last message about whether the daemon runs.
fn last_lifecycle_entry(host: &HostEvidence) -> Option<&Entry> {
    let is_about = |event: &LogEvent| {
        matches!(
            event,
            LogEvent::Starts
                | LogEvent::Stopped
                | LogEvent::Ended(_)
                | LogEvent::Died(_)
                | LogEvent::Boots
        )
    };
    host.entries(is_about).next_back()
}

/// The host's log shows that the process died.
pub(crate) fn died(case: &Case) -> Option<Answer> {
    let (host, entry, how) = case.hosts.iter().find_map(|host| {
        let is_recent = |entry: &&Entry| case.is_recent(entry.at, 60.0);
        let died = host.entries(|event| matches!(event, LogEvent::Died(_)));
        let died: Vec<&Entry> = died.filter(is_recent).collect();
        let last = *died.last()?;
        // systemd logs the signal after the kernel or systemd has logged the reason.
        let is_reason = |entry: &&&Entry| {
            let apart = entry
                .at
                .zip(last.at)
                .map_or(0.0, |(at, last)| last.since(at));
            !matches!(&entry.event, LogEvent::Died(how) if how.starts_with(BY_SIGNAL))
                && apart <= REASON_MAX
        };
        let died = died.iter().rfind(is_reason).map_or(last, |entry| *entry);
        let LogEvent::Died(how) = &died.event else {
            return None;
        };
        Some((host, died, how))
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: if case.is_over(entry.at) {
            Confidence::Possible
        } else {
            Confidence::Certain
        },
        cause: format!("corosync died on {name}: {how}."),
        check: format!("journalctl -k; journalctl -u corosync  # on {name}"),
        remedy: format!("Remove the cause, then `systemctl start corosync` on {name}."),
        why: format!("The host's log says so ({}).", case.cite(entry.place)),
        more: String::new(),
    })
}

/// A node that was stopped properly: its id, its name, and where a log says so.
type CleanStop = (Option<u32>, String, Place);

/// Returns the hosts whose logs end with a stop request.
fn stopped_hosts(case: &Case) -> Vec<CleanStop> {
    let stopped = case.hosts.iter().filter_map(|host| {
        let last = last_lifecycle_entry(host)?;
        let is_about = |event: &LogEvent| matches!(event, LogEvent::Stopped | LogEvent::Starts);
        let asked = host
            .entries(is_about)
            .next_back()
            .filter(|entry| entry.event == LogEvent::Stopped)?;
        let is_it = matches!(last.event, LogEvent::Stopped | LogEvent::Ended(None));
        is_it.then(|| (host.id, case.host_name(host), asked.place))
    });
    stopped.collect()
}

/// Returns the hosts whose logs show a normal exit of corosync but no stop request. An exit because of an outdated file looks the same, but
/// is preceded by a message, so it is left out.
fn ended_hosts(case: &Case) -> Vec<CleanStop> {
    let ended = case.hosts.iter().filter_map(|host| {
        let last = last_lifecycle_entry(host).filter(|last| last.event == LogEvent::Ended(None))?;
        let is_outdated = host.has_event(|event| matches!(event, LogEvent::OldFile { .. }));
        (!is_outdated).then(|| (host.id, case.host_name(host), last.place))
    });
    ended.collect()
}

/// Returns the nodes without a log that left the ring cleanly, according to the others, and have not returned.
fn cleanly_departed(case: &Case) -> Vec<CleanStop> {
    let mut gone: BTreeMap<u32, Place> = BTreeMap::new();
    for host in &case.hosts {
        for loss in losses(host).iter().filter(|loss| loss.orderly) {
            let later = host
                .log
                .iter()
                .skip_while(|entry| entry.place <= loss.entry.place);
            let back: BTreeSet<u32> = later
                .filter_map(|entry| match &entry.event {
                    LogEvent::Ring { joined, .. } => Some(joined),
                    _ => None,
                })
                .flatten()
                .copied()
                .collect();
            let is_in_log = |node: u32| case.host(node).is_some_and(|host| !host.log.is_empty());
            let gone_for_good = loss
                .left
                .difference(&back)
                .filter(|node| !is_in_log(**node));
            gone.extend(gone_for_good.map(|node| (*node, loss.entry.place)));
        }
    }
    gone.into_iter()
        .map(|(node, place)| (Some(node), case.name(node), place))
        .collect()
}

/// Returns whether the hosts that still run have quorum; `None` if their logs don't show it.
fn have_quorum(case: &Case) -> Option<bool> {
    let of_host = |host: &HostEvidence| {
        if let Some((_, quorum)) = host.last_quorum().filter(|(_, quorum)| quorum.needed > 0) {
            return Some(Some(quorum.quorate));
        }
        let ends = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::Stopped | LogEvent::Ended(_) | LogEvent::Died(_)
            )
        };
        let is_about = |event: &LogEvent| {
            ends(event) || matches!(event, LogEvent::Quorate(_) | LogEvent::Starts)
        };
        match host.entries(is_about).next_back().map(|entry| &entry.event) {
            Some(LogEvent::Quorate(quorate)) => Some(Some(*quorate)),
            Some(event) if ends(event) => None,
            _ => (!host.log.is_empty()).then_some(None),
        }
    };
    let running = case.hosts.iter().filter(|host| host.no_daemon.is_none());
    let running: Vec<Option<bool>> = running.filter_map(of_host).collect();
    if running.contains(&Some(false)) {
        Some(false)
    } else {
        // If only the stopped node's log was given, assume that the others are healthy.
        (running.is_empty() || running.contains(&Some(true))).then_some(true)
    }
}

/// Returns true if the `stopped` node was already gone when other nodes lost each other, so that its stop doesn't explain the outage.
fn is_unrelated(case: &Case, stopped: u32) -> bool {
    let outage = case
        .outage
        .as_ref()
        .filter(|outage| !outage.orderly && !outage.is_unclear);
    outage.is_some_and(|outage| outage.absent.contains(&stopped))
}

/// corosync was stopped properly.
pub(crate) fn stopped(case: &Case) -> Option<Answer> {
    let mut stopped = stopped_hosts(case);
    let is_in_log = !stopped.is_empty();
    if !is_in_log {
        stopped = ended_hosts(case);
    }
    let is_ended = !is_in_log && !stopped.is_empty();
    let is_orderly = case.outage.as_ref().is_some_and(|outage| outage.orderly);
    // A stopped host whose id is unknown may be one of the departed nodes, and would be listed twice.
    let has_ids = stopped.iter().all(|(id, ..)| id.is_some());
    if has_ids && (is_in_log || is_orderly) {
        stopped.extend(cleanly_departed(case));
    }
    let (_, _, place) = *stopped.first()?;
    let is_unrelated = |(id, ..): &CleanStop| id.is_some_and(|id| is_unrelated(case, id));
    let is_other = stopped.iter().all(is_unrelated);
    let names: BTreeSet<&str> = stopped.iter().map(|(_, name, _)| name.as_str()).collect();
    let names = names.into_iter().collect::<Vec<_>>().join(", ");
    let quorate = have_quorum(case);
    let is_blocked = quorate == Some(false);
    let what = match quorate.filter(|_| !is_other) {
        Some(false) => "No quorum: ",
        Some(true) => "No fault: ",
        None => "",
    };
    let why = if is_in_log {
        "Its log shows a stop request"
    } else if is_ended {
        "It exited normally"
    } else {
        "It sent the others a leave message"
    };
    Some(Answer {
        confidence: match (is_other, is_in_log) {
            (true, _) => Confidence::Possible,
            (false, true) => Confidence::Certain,
            (false, false) => Confidence::Likely,
        },
        cause: format!("{what}corosync was stopped in order on {names}."),
        check: if is_blocked {
            "corosync-quorumtool -s  # elsewhere: `Expected votes`, `Quorum`".to_owned()
        } else {
            format!("journalctl -u corosync; last -x | head  # on {names}")
        },
        remedy: format!("`systemctl enable --now corosync` on {names}."),
        why: format!("{why} ({}).", case.cite(place)),
        more: if is_ended {
            "With an outdated corosync.conf it exits in the same way: `journalctl -u corosync | grep 'config version'`.".to_owned()
        } else if is_blocked {
            "The others have too few votes without it, and run nothing until it is back.".to_owned()
        } else {
            "An upgrade, an operator or the host's shutdown does that.".to_owned()
        },
    })
}

/// corosync was stopped properly, and is back.
pub(crate) fn restarted(case: &Case) -> Option<Answer> {
    let own = case.hosts.iter().find_map(|host| {
        let stop = host
            .entries(|event| *event == LogEvent::Stopped)
            .next_back()?;
        Some((case.host_name(host), stop.place))
    });
    let outage = case.outage.as_ref();
    let left = outage
        .filter(|it| it.orderly)
        .map(|it| (case.list(it.outside.iter().copied()), it.place));
    let (name, place) = own
        .or(left)
        .filter(|_| outage.is_none_or(|it| it.orderly) && stopped(case).is_none())?;
    Some(Answer {
        confidence: Confidence::Possible,
        cause: format!("No fault: corosync was stopped in order on {name}, and started again."),
        check: format!("journalctl -u corosync; last -x | head  # on {name}"),
        remedy: "Nothing, if an upgrade, a reboot or an operator did that.".to_owned(),
        why: format!("It left the ring in order ({}).", case.cite(place)),
        more: String::new(),
    })
}

/// Errors that stop corosync at its start: part of the message, a check and a remedy. `{}` is the node's name.
const REFUSALS: [(&str, &str, &str); 5] = [
    (
        NO_SPACE,
        "df -h /var/lib/corosync /dev/shm  # on {}",
        "Free space there, then start corosync on {}.",
    ),
    (
        "No valid name found for local host",
        "ip -br addr  # on {}: it has no address of the nodelist",
        "Bring its interface up, and start corosync after network-online.target.",
    ),
    (
        "Could not open /etc/corosync/authkey",
        "ls -l /etc/corosync/authkey  # on {}",
        "Copy another node's authkey to {}, and start corosync there.",
    ),
    (
        "failed to parse bindnet address",
        "getent ahosts NAME  # on {}",
        "Write addresses into corosync.conf, or the names into its /etc/hosts.",
    ),
    (
        "failed to parse node address",
        "getent ahosts NAME  # on {}",
        "Write addresses into corosync.conf, or the names into its /etc/hosts.",
    ),
];

/// corosync refuses to start.
pub(crate) fn does_not_start(case: &Case) -> Option<Answer> {
    let refused = case.hosts.iter().filter_map(|host| {
        let last = last_lifecycle_entry(host)?;
        if !matches!(last.event, LogEvent::Ended(Some(_))) {
            return None;
        }
        // Syslog has no levels: the last message is the reason.
        let mut errors = host.entries(|event| matches!(event, LogEvent::Error(_)));
        let mut all = host.entries(|event| matches!(event, LogEvent::Message(_)));
        let error = errors.next_back().or_else(|| all.next_back())?;
        let (LogEvent::Error(text) | LogEvent::Message(text)) = &error.event else {
            return None;
        };
        // A refused second start is no fault, because the first daemon still runs.
        (!text.contains(RUNS_ALREADY)).then_some((host, error, text))
    });
    let refused: Vec<_> = refused.collect();
    let (host, entry, text) = refused.first()?;
    let names: Vec<String> = refused
        .iter()
        .map(|(host, ..)| case.host_name(host))
        .collect();
    let names = names.join(", ");
    let one = case.host_name(host);
    // corosync 3 finds its own address only in the nodelist.
    let needs_nodelist =
        case.lacks_nodelist() && text.contains("No valid name found for local host");
    let known = REFUSALS
        .iter()
        .find(|(part, ..)| text.contains(part) && !needs_nodelist);
    let (check, remedy) = if needs_nodelist {
        (
            "ringwright check /etc/corosync/corosync.conf  # on {}",
            "Write a `nodelist` into corosync.conf: corosync 3 needs one.",
        )
    } else {
        known.map_or(
            (
                "ringwright check /etc/corosync/corosync.conf  # on {}",
                "Fix what the message names, then start corosync on {}.",
            ),
            |(_, check, remedy)| (*check, *remedy),
        )
    };
    // The name becomes part of a command that the user will paste, so allow no shell syntax in it.
    let is_name = |name: &&str| {
        name.chars()
            .all(|c| c.is_alphanumeric() || ".-_:".contains(c))
    };
    let quoted = text.split('\'').nth(1).filter(is_name);
    let place = case.cite(entry.place);
    let (reason, more) = shorten_to_fit(
        text.trim_end_matches('.'),
        known.map(|(words, ..)| *words),
        place.len(),
    );
    Some(Answer {
        confidence: Confidence::Certain,
        cause: format!("corosync does not start on {names}."),
        check: check
            .replace("NAME", quoted.unwrap_or("NAME"))
            .replace("{}", &one),
        remedy: remedy.replace("{}", &one),
        why: format!("{reason} ({place})."),
        more,
    })
}

/// Fits a message into the line of an answer, beside a citation of `place` columns. Returns the text for that line and the details. If the
/// message is too long, the line gets only the part that contains `words`, and the details get all of it.
fn shorten_to_fit<'a>(text: &'a str, words: Option<&str>, place: usize) -> (&'a str, String) {
    let is_long = text.len() + place + " ().".len() > TEXT_MAX;
    let part = words.and_then(|words| text.split(": ").find(|part| part.contains(words)));
    match part.filter(|_| is_long) {
        Some(part) => (part, format!("{text}.")),
        None => (text, String::new()),
    }
}

/// corosync exited with an error, and the files lack the message that says why.
pub(crate) fn exited(case: &Case) -> Option<Answer> {
    if does_not_start(case).is_some() {
        return None;
    }
    let (host, entry, status) = case.hosts.iter().find_map(|host| {
        let last = last_lifecycle_entry(host)?;
        match last.event {
            LogEvent::Ended(Some(status)) => Some((host, last, status)),
            _ => None,
        }
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("corosync exited with an error on {name}."),
        check: format!("journalctl -u corosync -n 30  # on {name}"),
        remedy: format!("Fix what its last messages name, then start corosync on {name}."),
        why: format!("Its exit status was {status} ({}).", case.cite(entry.place)),
        more: String::new(),
    })
}

/// A second corosync was started beside the one that runs.
pub(crate) fn runs_already(case: &Case) -> Option<Answer> {
    let (host, entry) = case.last_with(RUNS_ALREADY)?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("corosync runs on {name} already: a second start was refused."),
        check: format!("systemctl status corosync; pgrep -a corosync  # on {name}"),
        remedy: "Nothing, if systemd runs it. Otherwise stop that process first.".to_owned(),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: String::new(),
    })
}

/// Memory or the disk is full, but corosync still runs.
pub(crate) fn no_space(case: &Case) -> Option<Answer> {
    let (host, entry) = case.last_with(NO_SPACE)?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("/dev/shm or the disk is full on {name}."),
        check: format!("df -h /dev/shm /var/lib/corosync  # on {name}"),
        remedy: "Free space there. Restart corosync only if its tools still fail.".to_owned(),
        why: format!("There was no space to write ({}).", case.cite(entry.place)),
        more: "Without space in /dev/shm, neither Pacemaker nor the tools can reach corosync."
            .to_owned(),
    })
}

/// Returns true if tools alone show the outage, and find corosync on one node only.
pub(crate) fn is_last_running(case: &Case, outage: &Outage) -> bool {
    let without = case.hosts.iter().filter(|host| host.no_daemon.is_some());
    outage.at.is_none() && not_running(case).is_some() && without.count() + 1 >= case.nodes.len()
}

/// corosync runs, but Pacemaker doesn't.
pub(crate) fn no_pacemaker(case: &Case) -> Option<Answer> {
    let (host, place) = case.hosts.iter().find_map(|host| {
        let runs = host.no_daemon.is_none() && !host.quorum.is_empty();
        Some((host, host.no_pacemaker.filter(|_| runs)?))
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Certain,
        cause: format!("Pacemaker does not run on {name}; corosync does."),
        check: format!("systemctl status pacemaker  # on {name}"),
        remedy: format!("`systemctl enable --now pacemaker` on {name}."),
        why: format!("Its tools find none ({}).", case.cite(place)),
        more: String::new(),
    })
}

/// The tools find no corosync, and there is no log.
pub(crate) fn not_running(case: &Case) -> Option<Answer> {
    let (host, place) = case
        .hosts
        .iter()
        .find_map(|host| Some((host, host.no_daemon.filter(|_| host.log.is_empty())?)))?;
    let name = case.host_name(host);
    let (who, units) = if host.no_pacemaker == Some(place) {
        ("Pacemaker, or the corosync below it,", "corosync pacemaker")
    } else {
        ("corosync", "corosync")
    };
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("{who} does not answer on {name}."),
        check: format!("systemctl status {units}; df /dev/shm  # on {name}"),
        remedy: format!("`systemctl start {units}` on {name}; free space if that is full."),
        why: format!("Its tools find none ({}).", case.cite(place)),
        more: "If it runs, it finds no other node, or not itself: its log says more, and `ringwright explain` reads it.".to_owned(),
    })
}
