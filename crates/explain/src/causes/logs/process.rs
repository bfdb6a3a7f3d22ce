//! Rules about the daemon's process: it was stopped, died, exited with an error, refuses to start,
//! or doesn't run.
//!
//! The evidence is the daemon's own log, the messages of systemd and the kernel, and tools that
//! fail to connect.

use std::collections::{BTreeMap, BTreeSet};

use super::view::time;
use crate::claim::{Claim, Support};
use crate::logs::case::{Case, Outage, losses};
use crate::logs::event::{LogEvent, RUNS_ALREADY};
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, NO_SPACE, Place};
use crate::logs::known::{KnownMessage, Role};
use crate::logs::symptom;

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
pub(crate) fn died(case: &Case) -> Option<Claim> {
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
    Some(Claim {
        support: if case.is_over(entry.at) {
            Support::Hint
        } else {
            Support::Proof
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

/// Returns the hosts whose logs show a normal exit of corosync but no stop request. An exit because
/// of an outdated file looks the same, but is preceded by a message, so it is left out.
fn ended_hosts(case: &Case) -> Vec<CleanStop> {
    let ended = case.hosts.iter().filter_map(|host| {
        let last = last_lifecycle_entry(host).filter(|last| last.event == LogEvent::Ended(None))?;
        let is_outdated = host.has_event(|event| matches!(event, LogEvent::OldFile { .. }));
        (!is_outdated).then(|| (host.id, case.host_name(host), last.place))
    });
    ended.collect()
}

/// Returns the nodes without a log that left the ring cleanly, according to the others, and have
/// not returned.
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

/// Returns true if a host that still runs has no quorum.
fn lack_quorum(case: &Case) -> bool {
    let mut running = case.hosts.iter().filter(|host| host.no_daemon.is_none());
    running.any(|host| {
        if let Some((_, quorum)) = host.last_quorum().filter(|(_, quorum)| quorum.needed > 0) {
            return !quorum.quorate;
        }
        let is_about = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::Stopped
                    | LogEvent::Ended(_)
                    | LogEvent::Died(_)
                    | LogEvent::Quorate(_)
                    | LogEvent::Starts
            )
        };
        host.entries(is_about)
            .next_back()
            .is_some_and(|it| it.event == LogEvent::Quorate(false))
    })
}

/// Returns true if the `stopped` node was already gone when other nodes lost each other, so that
/// its stop doesn't explain the outage.
fn is_unrelated(case: &Case, stopped: u32) -> bool {
    let outage = case
        .outage
        .as_ref()
        .filter(|outage| !outage.orderly && !outage.is_unclear);
    outage.is_some_and(|outage| outage.absent.contains(&stopped))
}

/// corosync was stopped properly.
pub(crate) fn stopped(case: &Case) -> Option<Claim> {
    let mut stopped = stopped_hosts(case);
    let is_in_log = !stopped.is_empty();
    if !is_in_log {
        stopped = ended_hosts(case);
    }
    let is_ended = !is_in_log && !stopped.is_empty();
    let is_orderly = case.outage.as_ref().is_some_and(|outage| outage.orderly);
    // A stopped host whose id is unknown may be one of the departed nodes, and would be listed
    // twice.
    let has_ids = stopped.iter().all(|(id, ..)| id.is_some());
    if has_ids && (is_in_log || is_orderly) {
        stopped.extend(cleanly_departed(case));
    }
    let (_, _, place) = *stopped.first()?;
    let is_unrelated = |(id, ..): &CleanStop| id.is_some_and(|id| is_unrelated(case, id));
    let is_other = stopped.iter().all(is_unrelated);
    let names: BTreeSet<&str> = stopped.iter().map(|(_, name, _)| name.as_str()).collect();
    let names = names.into_iter().collect::<Vec<_>>().join(", ");
    let is_blocked = lack_quorum(case);
    // The opposite is never claimed: a daemon that refuses an outdated file also stops in order,
    // and its message may be missing.
    let what = if is_blocked && !is_other {
        "No quorum: "
    } else {
        ""
    };
    let why = if is_in_log {
        "Its log shows a stop request"
    } else if is_ended {
        "It exited normally"
    } else {
        "It sent the others a leave message"
    };
    Some(Claim {
        support: match (is_other, is_in_log) {
            (true, _) => Support::Hint,
            (false, true) => Support::Proof,
            (false, false) => Support::Inference,
        },
        cause: format!("{what}corosync was stopped in order on {names}."),
        check: if is_blocked {
            "corosync-quorumtool -s  # elsewhere: `Expected votes`, `Quorum`".to_owned()
        } else {
            format!("journalctl -u corosync; last -x | head  # on {names}")
        },
        remedy: "Unless that was intended: `systemctl enable --now corosync` there.".to_owned(),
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
pub(crate) fn restarted(case: &Case) -> Option<Claim> {
    let stops = case.hosts.iter().filter_map(|host| {
        Some((
            host,
            host.entries(|event| *event == LogEvent::Stopped)
                .next_back()?,
        ))
    });
    let latest = stops.max_by(|one, other| time(one.1).total_cmp(&time(other.1)));
    let own = latest.map(|(host, stop)| (case.host_name(host), stop.place));
    let outage = case.outage.as_ref();
    let left = outage
        .filter(|it| it.orderly)
        .map(|it| (case.list(it.outside.iter().copied()), it.place));
    let (name, place) = own
        .or(left)
        .filter(|_| outage.is_none_or(|it| it.orderly) && stopped(case).is_none())?;
    Some(Claim {
        support: Support::Hint,
        cause: format!("corosync was stopped in order on {name}, and started again."),
        check: format!("journalctl -u corosync; last -x | head  # on {name}"),
        remedy: "Nothing, if an upgrade, a reboot or an operator did that.".to_owned(),
        why: format!("It left the ring in order ({}).", case.cite(place)),
        more: String::new(),
    })
}

/// The command that finds the errors in a node's file.
const CHECK_FILE: &str = "ringwright check /etc/corosync/corosync.conf  # on HOST";

/// Returns the message with which a host's corosync has exited, and its text.
fn fatal_error(host: &HostEvidence) -> Option<(&HostEvidence, &Entry, &String)> {
    // On some errors, corosync exits without logging its status.
    let ends_with_error = host.no_daemon.is_some()
        && host
            .log
            .last()
            .is_some_and(|it| matches!(it.event, LogEvent::Error(_)));
    if !ends_with_error && !matches!(last_lifecycle_entry(host)?.event, LogEvent::Ended(Some(_))) {
        return None;
    }
    let mut errors = host.entries(|event| matches!(event, LogEvent::Error(_)));
    let mut all = host.entries(|event| matches!(event, LogEvent::Message(_)));
    // The last error may only say that a part has failed, so the dictionary's specific entries come
    // first. Syslog has no levels, so the last message of all is the last resort.
    let is_specific = |event: &LogEvent| {
        let (LogEvent::Error(text) | LogEvent::Message(text)) = event else {
            return false;
        };
        KnownMessage::matching(text, "corosync")
            .is_some_and(|it| it.role == Role::Error && !it.refers_to_another_line())
    };
    let last_start = host
        .log
        .iter()
        .rposition(|it| it.event == LogEvent::Starts)
        .unwrap_or(0);
    let specific = host.log[last_start..]
        .iter()
        .rfind(|it| is_specific(&it.event));
    let error = specific
        .or_else(|| errors.next_back())
        .or_else(|| all.next_back())?;
    let (LogEvent::Error(text) | LogEvent::Message(text)) = &error.event else {
        return None;
    };
    // A refused second start is no fault, because the first daemon still runs.
    (!text.contains(RUNS_ALREADY)).then_some((host, error, text))
}

/// ringwright's daemon has ended with an error. Its messages are written for operators, so the
/// cause quotes the message.
fn own_failure(case: &Case, host: &HostEvidence) -> Option<Claim> {
    // These two messages only follow the line that gives the reason.
    let is_vague = |text: &str| text.ends_with("errors above") || text.ends_with("was aborted");
    let failures = host.log.iter().enumerate().rev();
    let mut failures = failures.filter_map(|(index, entry)| match &entry.event {
        LogEvent::Failed(text) => Some((index, entry, text)),
        _ => None,
    });
    let last = failures.next()?;
    let reason = failures.next().filter(|_| is_vague(last.2));
    let (_, entry, text) = reason
        .filter(|before| before.0 + 1 == last.0)
        .unwrap_or(last);
    let later = || host.log[last.0..].iter().map(|entry| &entry.event);
    // A panic in another thread needn't end the process.
    let has_ended = later()
        .find(|event| event.ends_process())
        .map_or(host.no_daemon.is_some(), |end| {
            matches!(end, LogEvent::Ended(Some(_)))
        });
    let is_over = host.state.daemon.is_some()
        || later().any(|event| matches!(event, LogEvent::Starts | LogEvent::Boots));
    // After a new start, the error only explains an outage that has ended too, and that didn't
    // begin after the node was back.
    let explains_outage = case.outage.is_some()
        && case.is_healed()
        && case.is_recent(entry.at, 60.0)
        && !case.is_over(entry.at);
    if !has_ended || is_over && !explains_outage {
        return None;
    }
    let name = case.host_name(host);
    let known = KnownMessage::matching(text, "ringwrightd")
        .filter(|known| known.role == Role::Error && !known.meaning.contains('$'));
    let (check, remedy) = known.map_or(
        (
            "journalctl -t ringwrightd -n 30  # on HOST",
            "Fix what the message names, then start corosync on HOST.",
        ),
        |known| (known.check, known.remedy),
    );
    // The file's name would push the reason out of the first line.
    let reason = text
        .split_once("corosync.conf: ")
        .filter(|(_, reason)| !reason.starts_with(char::is_uppercase))
        .map_or(text.as_str(), |(_, reason)| reason);
    Some(Claim {
        support: Support::Proof,
        // A command from a foreign file is never passed on.
        cause: format!(
            "ringwrightd ended on {name}: {}.",
            reason.trim_end_matches([':', '.']).replace(['`', '$'], "")
        ),
        check: KnownMessage::fill(check, &name, ""),
        remedy: KnownMessage::fill(remedy, &name, "").replace("start corosync", "start the daemon"),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: String::new(),
    })
}

/// The daemon refuses to start, or ends with an error.
pub(crate) fn does_not_start(case: &Case) -> Option<Claim> {
    if let Some(claim) = case.hosts.iter().find_map(|host| own_failure(case, host)) {
        return Some(claim);
    }
    let refused = case
        .hosts
        .iter()
        .filter_map(fatal_error)
        .collect::<Vec<_>>();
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
    let known = KnownMessage::matching(text, "corosync")
        .filter(|it| it.role == Role::Error && !needs_nodelist);
    let fill = |part: &str, host: &str| {
        KnownMessage::fill(
            part,
            host,
            &known.map(|it| it.subjects(text)).unwrap_or_default(),
        )
    };
    let (check, remedy) = match known {
        Some(known) => (known.check, known.remedy),
        None if needs_nodelist => (
            CHECK_FILE,
            "Write a `nodelist` into corosync.conf: corosync 3 needs one.",
        ),
        None => (
            CHECK_FILE,
            "Fix what the message names, then start corosync on HOST.",
        ),
    };
    let meaning = known.map_or("", |it| it.meaning);
    let place = case.cite(entry.place);
    Some(Claim {
        // Without a level or an entry in the dictionary, the last message needn't be the reason.
        support: if known.is_some() || matches!(entry.event, LogEvent::Error(_)) {
            Support::Proof
        } else {
            Support::Inference
        },
        cause: if meaning.starts_with("HOST ") && refused.len() == 1 {
            format!(
                "corosync does not start on {names}: {}",
                fill(meaning, "it")
            )
        } else {
            format!("corosync does not start on {names}.")
        },
        check: fill(check, &one),
        remedy: fill(remedy, &one),
        why: format!(
            "{} ({place}).",
            shortened(text.trim_end_matches('.'), place.len())
        ),
        more: format!(
            "{text}. {}",
            fill(meaning, &one).replace("PROGRAM", "corosync")
        )
        .trim_end()
        .to_owned(),
    })
}

/// Fits a message into the line of an answer, beside a citation of `place` columns, by leaving out
/// a general part before or after it.
fn shortened(text: &str, place: usize) -> &str {
    let is_long = text.len() + place + " ().".len() > TEXT_MAX;
    let specific = text
        .rsplit(": ")
        .find(|part| !part.contains("error") && part.split(' ').count() > 4);
    specific.filter(|_| is_long).unwrap_or(text)
}

/// corosync exited with an error, and the files lack the message that says why.
pub(crate) fn exited(case: &Case) -> Option<Claim> {
    if does_not_start(case).is_some() {
        return None;
    }
    let (host, entry, status) = case.hosts.iter().find_map(|host| {
        let last = last_lifecycle_entry(host)?;
        match last.event {
            LogEvent::Ended(Some(status @ 1..)) => Some((host, last, status)),
            _ => None,
        }
    })?;
    let (name, known) = (case.host_name(host), KnownMessage::of_exit_status(status));
    Some(Claim {
        support: Support::Named,
        cause: KnownMessage::fill(known.meaning, &name, ""),
        check: KnownMessage::fill(known.check, &name, ""),
        remedy: KnownMessage::fill(known.remedy, &name, ""),
        why: format!("Its exit status was {status} ({}).", case.cite(entry.place)),
        more: String::new(),
    })
}

/// A second corosync was started beside the one that runs.
pub(crate) fn runs_already(case: &Case) -> Option<Claim> {
    let (host, entry) = case.last_with(RUNS_ALREADY)?;
    let name = case.host_name(host);
    Some(Claim {
        // A refused second start takes no node out of a ring.
        support: if case.outage.is_none() {
            Support::Named
        } else {
            Support::Hint
        },
        cause: format!("corosync runs on {name} already: a second start was refused."),
        check: format!("systemctl status corosync; pgrep -a corosync  # on {name}"),
        remedy: "Nothing, if systemd runs it. Otherwise stop that process first.".to_owned(),
        why: format!("Its log says so ({}).", case.cite(entry.place)),
        more: String::new(),
    })
}

/// Memory or the disk is full, but corosync still runs.
pub(crate) fn no_space(case: &Case) -> Option<Claim> {
    let in_log = case
        .last_with(NO_SPACE)
        // `ringwright collect` has run `df`, so an older line doesn't explain a present symptom.
        .filter(|(_, entry)| {
            !case.is_collected || entry.at.is_none() || symptom::present(case).is_empty()
        })
        .map(|(host, entry)| (host, "/dev/shm or the disk".to_owned(), entry.place));
    let in_tool = case.hosts.iter().find_map(|host| {
        let (mount, place) = host.state.full.first_key_value()?;
        Some((host, format!("The file system {mount}"), *place))
    });
    let (host, what, place) = in_tool.or(in_log)?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Inference,
        cause: format!("{what} is full on {name}."),
        check: format!("df -h /dev/shm /var/lib/corosync  # on {name}"),
        remedy: "Free space there. Restart corosync only if its tools still fail.".to_owned(),
        why: format!("There is no space to write ({}).", case.cite(place)),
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
pub(crate) fn no_pacemaker(case: &Case) -> Option<Claim> {
    let (host, place) = case.hosts.iter().find_map(|host| {
        let runs = host.no_daemon.is_none() && !host.quorum.is_empty();
        Some((host, host.no_pacemaker.filter(|_| runs)?))
    })?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Proof,
        cause: format!("Pacemaker does not run on {name}; corosync does."),
        check: format!("systemctl status pacemaker  # on {name}"),
        remedy: format!("`systemctl enable --now pacemaker` on {name}."),
        why: format!("Its tools find none ({}).", case.cite(place)),
        more: String::new(),
    })
}

/// The daemon's process is stopped, or stuck in the kernel.
pub(crate) fn frozen(case: &Case) -> Option<Claim> {
    case.hosts.iter().find_map(|host| {
        let (state, place) = host.state.daemon?;
        let name = case.host_name(host);
        let (what, remedy) = match state {
            'T' | 't' => (
                "was paused by a signal or a debugger, and still is",
                "`pkill -CONT 'corosync|ringwrightd'` there, or end the debugger.",
            ),
            // Any process is in this state for a moment, so it only counts together with a tool
            // that got no answer.
            'D' if host.state.tool_timeout.is_some() => (
                "hangs in the kernel, or is frozen",
                "Repair its storage, or thaw its file systems or control group.",
            ),
            _ => return None,
        };
        Some(Claim {
            support: Support::Proof,
            cause: format!("The daemon of {name} {what}."),
            check: format!("ps -o stat,wchan,comm -C corosync,ringwrightd  # on {name}"),
            remedy: remedy.to_owned(),
            why: format!("`ps` shows the state {state} ({}).", case.cite(place)),
            more: String::new(),
        })
    })
}

/// A host has no daemon, and no log of one.
pub(crate) fn never_started(case: &Case) -> Option<Claim> {
    let idle = case.hosts.iter().filter(|host| {
        host.state.processes.is_some() && host.state.daemon.is_none() && host.log.is_empty()
    });
    let (names, place) = (
        idle.clone()
            .map(|host| case.host_name(host))
            .collect::<Vec<_>>()
            .join(", "),
        idle.clone().next()?.state.processes?,
    );
    Some(Claim {
        support: Support::Proof,
        cause: format!("corosync doesn't run on {names}, and has left no log there."),
        check: format!("systemctl is-enabled corosync; corosync -t  # on {names}"),
        remedy: format!("`systemctl enable --now corosync` on {names}."),
        why: format!("`ps` finds no daemon ({}).", case.cite(place)),
        more: String::new(),
    })
}

/// The daemon runs, but its tools get no answer.
pub(crate) fn does_not_answer(case: &Case) -> Option<Claim> {
    let (host, place) = case
        .hosts
        .iter()
        .find_map(|host| Some((host, host.state.tool_timeout?)))?;
    let name = case.host_name(host);
    Some(Claim {
        support: Support::Inference,
        cause: format!("The daemon of {name} runs, but doesn't answer."),
        check: format!("top -b -n 1 | head -15; vmstat 1 5  # on {name}"),
        remedy: "Give it processor time, or restart it.".to_owned(),
        why: format!(
            "Its tool was stopped at the time limit ({}).",
            case.cite(place)
        ),
        more: String::new(),
    })
}

/// The tools find no corosync, and there is no log.
pub(crate) fn not_running(case: &Case) -> Option<Claim> {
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
    Some(Claim {
        support: Support::Inference,
        cause: format!("{who} does not answer on {name}."),
        check: format!("systemctl status {units}; df /dev/shm  # on {name}"),
        remedy: format!("`systemctl start {units}` on {name}; free space if that is full."),
        why: format!("Its tools find none ({}).", case.cite(place)),
        more: "If it runs, it finds no other node, or not itself: its log says more, and `ringwright explain` reads it.".to_owned(),
    })
}
