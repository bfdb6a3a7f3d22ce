//! Daemons that were stopped, died, were paused or never started.

use std::collections::{BTreeMap, BTreeSet};

use super::loss::random_loss;
use crate::answer::{Answer, Confidence};
use crate::logs::case::{Case, Outage, TOGETHER, losses};
use crate::logs::event::LogEvent;
use crate::logs::host::Host;
use crate::logs::input::{Entry, NO_SPACE, Place, RUNS_ALREADY};
use crate::logs::time::Moment;

/// A lost node that returns within this many seconds was probably paused, overloaded or restarted.
const SHORT: f64 = 30.0;

/// Pauses shorter than this, in milliseconds, rarely cost a ring.
const PAUSE_MIN: f64 = 700.0;

/// Columns of an answer beside the name of a part.
const TEXT_MAX: usize = 73;

/// Start of the text about a process that died from a signal, whatever sent it.
const BY_SIGNAL: &str = "its process was";

/// The reason for a process's death is logged at most this many seconds before the signal.
const REASON_MAX: f64 = 10.0;

/// Returns the last message about whether the daemon runs.
fn last_of_process(host: &Host) -> Option<&Entry> {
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
type Stop = (Option<u32>, String, Place);

/// Returns the hosts whose logs end with a stop request.
fn stopped_hosts(case: &Case) -> Vec<Stop> {
    let stopped = case.hosts.iter().filter_map(|host| {
        let last = last_of_process(host)?;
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

/// Returns the hosts whose logs only show that corosync ended by itself, as it does after a stop request. With an outdated file it also
/// does that, but says so before.
fn ended_hosts(case: &Case) -> Vec<Stop> {
    let ended = case.hosts.iter().filter_map(|host| {
        let last = last_of_process(host).filter(|last| last.event == LogEvent::Ended(None))?;
        let is_outdated = host.has_event(|event| matches!(event, LogEvent::OldFile { .. }));
        (!is_outdated).then(|| (host.id, case.host_name(host), last.place))
    });
    ended.collect()
}

/// Returns the nodes without a log that left the others in order, and have not returned.
fn departed(case: &Case) -> Vec<Stop> {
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
    let of_host = |host: &Host| {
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
        // A stopped node alone says nothing about the others, which are probably well.
        (running.is_empty() || running.contains(&Some(true))).then_some(true)
    }
}

/// Returns true if other nodes lost each other after this one had been stopped.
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
    // A host without an id may be one of these.
    let has_ids = stopped.iter().all(|(id, ..)| id.is_some());
    if has_ids && (is_in_log || is_orderly) {
        stopped.extend(departed(case));
    }
    let (_, _, place) = *stopped.first()?;
    let is_unrelated = |(id, ..): &Stop| id.is_some_and(|id| is_unrelated(case, id));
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

/// Returns a host's longest pause shortly before the outage, with its seconds.
fn longest_pause<'a>(case: &Case, host: &'a Host) -> Option<(&'a Host, &'a Entry, f64)> {
    let is_long = |event: &LogEvent| matches!(event, LogEvent::Paused(time) if *time >= PAUSE_MIN || *time <= 0.0);
    let recent = host
        .entries(is_long)
        .filter(|entry| case.is_recent(entry.at, 30.0));
    let timed = recent.filter_map(|entry| match entry.event {
        LogEvent::Paused(time) => Some((host, entry, time / 1000.0)),
        _ => None,
    });
    timed.max_by(|one, other| one.2.total_cmp(&other.2))
}

/// The process of a lost node was paused, or those of several nodes at once.
pub(crate) fn paused(case: &Case) -> Option<Answer> {
    let all = case
        .hosts
        .iter()
        .filter_map(|host| longest_pause(case, host));
    let all: Vec<_> = all.collect();
    let (host, entry, time) = *all.iter().max_by(|one, other| one.2.total_cmp(&other.2))?;
    // Shorter pauses elsewhere are not the same one.
    let is_same = |other: &&(&Host, &Entry, f64)| {
        let apart = entry
            .at
            .zip(other.1.at)
            .map_or(0.0, |(one, other)| one.since(other).abs());
        other.2 * 2.0 >= time && apart <= TOGETHER
    };
    let names: Vec<String> = all
        .iter()
        .filter(is_same)
        .map(|(host, ..)| case.host_name(host))
        .collect();
    let name = match names.len() {
        1 => names[0].clone(),
        count if count == case.nodes.len() => "All nodes".to_owned(),
        _ => names.join(", "),
    };
    let (was, remedy) = if names.len() > 1 {
        (
            "were paused at once,",
            "Look at what they share: a hypervisor, its storage, a backup.",
        )
    } else {
        (
            "was paused",
            "Find the snapshot, migration or overload, or raise `token`.",
        )
    };
    let is_lost = case
        .outage
        .as_ref()
        .is_some_and(|outage| host.id.is_some_and(|id| outage.outside.contains(&id)));
    Some(Answer {
        confidence: match (case.is_over(entry.at), is_lost) {
            (true, _) => Confidence::Possible,
            (false, true) => Confidence::Certain,
            (false, false) => Confidence::Likely,
        },
        cause: if time > 0.0 {
            format!("{name} {was} for up to {time:.1} s.")
        } else {
            format!("{name} {was} for a while.")
        },
        check: format!("vmstat 1 5  # on {}: `st` is time that its own host took", names.join(", ")),
        remedy: remedy.to_owned(),
        why: format!("Its process was not scheduled ({}).", case.cite(entry.place)),
        more: "`totem { token: }` must be longer than the longest pause, on all nodes; a lost host is then noticed later.".to_owned(),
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
        let last = last_of_process(host)?;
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
        // The other one runs.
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
    // corosync 3 only finds its own address there.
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
    // The name becomes part of a command to paste.
    let is_name = |name: &&str| {
        name.chars()
            .all(|c| c.is_alphanumeric() || ".-_:".contains(c))
    };
    let quoted = text.split('\'').nth(1).filter(is_name);
    let place = case.cite(entry.place);
    let (reason, more) = shortened(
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

/// Returns the part of a message with the known words, and the whole message, if that doesn't fit a line beside a place of this length.
fn shortened<'a>(text: &'a str, words: Option<&str>, place: usize) -> (&'a str, String) {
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
        let last = last_of_process(host)?;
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
        more: "Without room in /dev/shm, neither Pacemaker nor the tools can reach corosync."
            .to_owned(),
    })
}

/// The daemon exited without a leave message, and was started again.
pub(crate) fn restarted(case: &Case) -> Option<Answer> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        let last = host
            .log
            .iter()
            .rposition(|entry| entry.event == LogEvent::Starts)?;
        // The clock may have been set back since: then later lines have earlier times.
        let start = host.log[last].place;
        let is_before = |entry: &&Entry| entry.place.file != start.file || entry.place < start;
        let before: Vec<&Entry> = host.log[..last].iter().filter(is_before).collect();
        let ended = before.iter().rev().find(|entry| {
            matches!(
                entry.event,
                LogEvent::Starts
                    | LogEvent::Stopped
                    | LogEvent::Ended(_)
                    | LogEvent::Died(_)
                    | LogEvent::OldFile { .. }
            )
        });
        let is_crash =
            !before.is_empty() && ended.is_none_or(|entry| entry.event == LogEvent::Starts);
        (is_crash && case.is_recent(host.log[last].at, 0.0)).then_some((host, &host.log[last]))
    })?;
    let name = case.host_name(host);
    Some(Answer {
        confidence: Confidence::Likely,
        cause: format!("{name} crashed or was fenced, and has started again."),
        check: format!("last -x | head; journalctl -k -b -1 | tail  # on {name}"),
        remedy: "Find out what stopped it; Pacemaker's log shows fencing.".to_owned(),
        why: format!(
            "Its log starts again without a shutdown ({}).",
            case.cite(entry.place)
        ),
        more: "The process alone may have crashed: `coredumpctl list corosync`.".to_owned(),
    })
}

/// Returns true if a lost node wrote messages after the loss: a daemon that runs notices it when the others do.
fn goes_on(case: &Case, host: &Host, node: u32) -> bool {
    let lost = case.outage.as_ref().and_then(|outage| outage.at);
    let noticed = case.first_down(node);
    host.log.iter().any(|entry| {
        let since = |moment: Option<Moment>| Some(entry.at?.since(moment?));
        let is_late = since(lost).is_some_and(|time| time > -8.0);
        is_late && since(noticed).is_none_or(|time| time >= -1.0)
    })
}

/// Another cause with the same traces as a dead daemon, a check and a remedy.
type Doubt = (&'static str, &'static str, &'static str);

const DEAD: Doubt = (
    "",
    "systemctl status corosync; journalctl -k; uptime",
    "Look for `out of memory` or a crash, then start it again there.",
);
const SILENT: Doubt = (
    ", or it hangs",
    "ps -o stat,cmd -C corosync; journalctl -k; uptime",
    "State T or D: find what holds it. If it is gone, start it again.",
);
const REFUSING: Doubt = (
    ", or a firewall rejects its packets",
    "systemctl status corosync; nft list ruleset",
    "If it is gone, start it again; if it runs, open 5405/udp there.",
);

/// The daemon is gone without a leave message, but its host is up.
pub(crate) fn vanished(case: &Case) -> Option<Answer> {
    if random_loss(case).is_some() {
        return None;
    }
    let outage = case
        .outage
        .as_ref()
        .filter(|outage| !outage.orderly && outage.outside.len() == 1)?;
    let node = *outage.outside.first()?;
    let host = case.host(node);
    let refuses = case.refuses(node);
    let log = host.filter(|host| !host.log.is_empty());
    let goes_on = log.is_some_and(|host| goes_on(case, host, node));
    let is_gone = host.is_some_and(|host| host.no_daemon.is_some());
    let is_there = host.is_some_and(|host| host.last_quorum().is_some());
    // The logs would show a member that got lost.
    let was_there = outage.at.is_some() || case.hosts.iter().all(|host| host.log.is_empty());
    // A paused node returns as well.
    let is_back = log.is_none() && came_back(case, outage).is_some();
    if !was_there
        || is_back
        || goes_on
        || is_there
        || !(is_gone || log.is_some() || matches!(refuses, Some((true, _))))
    {
        return None;
    }
    let name = case.name(node);
    let mut why = Vec::new();
    if let Some(entry) = log.and_then(|host| host.log.last()) {
        why.push(format!(
            "Its log ends in the middle ({}).",
            case.cite(entry.place)
        ));
    }
    if let Some(place) = host.and_then(|host| host.no_daemon) {
        why.push(format!(
            "Its tools find no corosync ({}).",
            case.cite(place)
        ));
    }
    if let Some((true, place)) = refuses {
        why.push(format!(
            "Its host is up: it refused packets at once ({}).",
            case.cite(place)
        ));
    }
    let confidence = match why.len() {
        0 | 1 => Confidence::Likely,
        _ => Confidence::Certain,
    };
    let is_dead = is_gone || confidence == Confidence::Certain;
    let doubt = match (is_dead, log) {
        (true, _) => DEAD,
        (false, Some(_)) => SILENT,
        (false, None) => REFUSING,
    };
    let why = why.into_iter().next().unwrap_or_default();
    Some(death(&name, doubt, confidence, why))
}

fn death(name: &str, (or, check, remedy): Doubt, confidence: Confidence, why: String) -> Answer {
    Answer {
        confidence,
        cause: format!("corosync died on {name}{or}."),
        check: format!("{check}  # on {name}"),
        remedy: remedy.to_owned(),
        why,
        more: "Killed, crashed, or the host lost power: it sent no leave message.".to_owned(),
    }
}

/// The tools find no corosync on a host whose log shows no end, and no other log shows the loss.
pub(crate) fn gone(case: &Case) -> Option<Answer> {
    if vanished(case).is_some() {
        return None;
    }
    let (host, place) = case.hosts.iter().find_map(|host| {
        let runs = last_of_process(host)?.event == LogEvent::Starts && host.quorum.is_empty();
        Some((host, host.no_daemon.filter(|_| runs)?))
    })?;
    let why = format!(
        "Its tools find none; its log shows no end ({}).",
        case.cite(place)
    );
    Some(death(&case.host_name(host), DEAD, Confidence::Likely, why))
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

/// Returns where a log shows that the lost nodes soon returned by themselves.
pub(crate) fn came_back(case: &Case, outage: &Outage) -> Option<Place> {
    let back = case.hosts.iter().flat_map(|host| &host.log).find(|entry| {
        let joins =
            matches!(&entry.event, LogEvent::Ring { joined, .. } if outage.outside.is_subset(joined));
        let since = outage.at.zip(entry.at).map(|(lost, back)| back.since(lost));
        joins && since.is_some_and(|since| since > 0.0 && since <= SHORT)
    });
    back.map(|entry| entry.place)
}
