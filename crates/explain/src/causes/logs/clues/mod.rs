//! Clues: observations in logs that speak for or against a cause.
//!
//! Each [`Clue`] is evaluated for one suspected node, and returns the log line that shows it. The
//! module `suspects` gives each clue a weight for each cause, and `weigh` adds up the weights. In
//! the clues' texts, "it" is the suspected node.

mod retransmits;

use std::collections::{BTreeMap, BTreeSet};

pub(super) use self::retransmits::{DELAYED, HEARTBEATS_LOST, REPEATED, REQUESTS, UNANSWERED};
use self::retransmits::{UNANSWERED_MIN, run_of};
use super::links::{AT_ONCE, are_at_once};
use super::view::{HostLog, IncidentView, time};
use crate::logs::case::{Case, Loss, TOGETHER};
use crate::logs::event::LogEvent;
use crate::logs::input::{Entry, Place};

/// Shorter pauses of a process, in milliseconds, are ignored: they rarely break a ring.
const PAUSE_MIN: f64 = 700.0;

/// A node that runs normally logs a problem within this many seconds of the other nodes.
const NOTICED: f64 = 1.5;

/// A ring hangs if it has had neither a token nor a new membership for this many milliseconds.
const HANG_MIN: f64 = 10_000.0;

/// A lost node that is back within this many seconds wasn't switched off.
const SHORT: f64 = 30.0;

/// An observation that may be found in the logs.
pub(super) struct Clue {
    /// The observation as a sentence for the user, without a full stop.
    pub(super) says: &'static str,
    /// Returns the line that shows the observation for the suspected node, if there is one.
    pub(super) find: fn(&IncidentView<'_>, u32) -> Option<Place>,
    /// True if the clue is about the suspected node; false if it is about the ring as a whole.
    pub(super) is_about_node: bool,
}

/// Creates a clue about the suspected node.
const fn of_node(says: &'static str, find: fn(&IncidentView<'_>, u32) -> Option<Place>) -> Clue {
    Clue {
        says,
        find,
        is_about_node: true,
    }
}

/// Creates a clue about the ring as a whole.
const fn of_ring(says: &'static str, find: fn(&IncidentView<'_>, u32) -> Option<Place>) -> Clue {
    Clue {
        says,
        find,
        is_about_node: false,
    }
}

// --- which
// node ------------------------------------------------------------------------------------------------------------

/// The node is an end of every broken link, and these links lead to several peers.
pub(super) const HUB: Clue = of_node("All broken links end at it", |view, node| {
    let peers: BTreeSet<u32> = view
        .downs
        .iter()
        .map(|it| if it.by == node { it.node } else { it.by })
        .collect();
    (peers.len() > 1 && view.downs.iter().all(|it| it.ends_at(node)))
        .then(|| view.downs[0].entry.place)
});

/// Another node lost its link to the node, and no link between two other nodes broke.
pub(super) const UNHEARD: Clue = of_node("Links to it went down", |view, node| {
    let down = view.downs.iter().find(|it| it.node == node)?;
    view.downs
        .iter()
        .all(|it| it.ends_at(node))
        .then_some(down.entry.place)
});

/// A link broke that doesn't end at the node, so the node alone can't be the cause.
pub(super) const OTHERS_BROKEN: Clue =
    of_node("Links between other nodes went down, too", |view, node| {
        view.downs
            .iter()
            .find(|it| !it.ends_at(node))
            .map(|it| it.entry.place)
    });

/// The membership changes single out this node more often than any other; without such changes, the
/// tools show only it as missing.
pub(super) const OUTSIDE: Clue = of_node("The others have lost it", |view, node| {
    let mut votes: BTreeMap<u32, Vec<Place>> = BTreeMap::new();
    for log in &view.logs {
        for loss in &log.losses {
            let lone = match loss.left.len() {
                1 => loss.left.first().copied(),
                _ => (loss.members.len() == 1 || loss.are_back).then_some(log.id),
            };
            if let Some(lone) = lone {
                votes.entry(lone).or_default().push(loss.entry.place);
            }
        }
    }
    let most = votes.values().map(Vec::len).max();
    let in_tools = view
        .case
        .outage
        .as_ref()
        .filter(|it| most.is_none() && !it.orderly && it.outside == BTreeSet::from([node]));
    votes
        .get(&node)
        .filter(|it| Some(it.len()) == most)
        .map(|it| it[0])
        .or(in_tools.map(|it| it.place))
});

/// Infers which node requests retransmissions, and returns it with a line that shows the requests.
///
/// The token carries a request from the node that lacks a message to the next node that has it, and
/// every node on the way logs the request. So the requester precedes, in ring order, the node that
/// logs requests when the others don't.
fn requester(view: &IncidentView<'_>) -> Option<(u32, Place)> {
    let logs = view.logs.iter().filter(|it| !it.host.log.is_empty());
    let counts: Vec<_> = logs
        .map(|log| (log.id, log.retransmit_requests()))
        .collect();
    let (_, most) = counts.iter().max_by_key(|(_, lists)| lists.len())?;
    // Once a message is stuck, all nodes log requests sooner or later. Then only those count that
    // logged them first.
    let firsts = counts.iter().filter_map(|(_, lists)| lists.first());
    let stuck = run_of(view, UNANSWERED_MIN)
        .and_then(|_| firsts.min_by(|one, other| time(one.0).total_cmp(&time(other.0))));
    let (loud, quiet): (Vec<_>, Vec<_>) = counts.iter().partition(|(_, lists)| match stuck {
        Some((first, _)) => lists
            .first()
            .is_some_and(|(own, _)| time(own) - time(first) <= 0.6),
        None => lists.len() * 3 > most.len().min(30),
    });
    let next = match (&loud[..], &quiet[..]) {
        // One log alone says nothing about a stuck message, because every node logs the requests
        // for it.
        ([(next, _)], []) if most.len() >= 5 && stuck.is_none() => next,
        ([(next, _)], [_, ..]) => next,
        // All nodes lack the messages of one sender, so each request travels around the ring until
        // it reaches that sender.
        ([_, _, ..], [(next, _)]) if counts.len() == view.case.nodes.len() => next,
        _ => return None,
    };
    let nodes = &view.case.nodes;
    let before = nodes
        .range(..nodes.get(next)?)
        .next_back()
        .or(nodes.last())
        .filter(|it| *it != next)?;
    Some((*before, most.first()?.0.place))
}

/// The node is the one that [`requester`] finds.
pub(super) const ASKS: Clue = of_node(
    "The requests for lost messages point to it",
    |view, node| {
        requester(view)
            .filter(|(it, _)| *it == node)
            .map(|(_, place)| place)
    },
);

/// [`requester`] finds another node, and more than one log supports that.
pub(super) const ANOTHER_ASKS: Clue = of_node(
    "The requests for lost messages point to another node",
    |view, node| {
        requester(view)
            .filter(|(it, _)| *it != node && view.logs.len() > 1)
            .map(|(_, place)| place)
    },
);

// --- its own
// log -----------------------------------------------------------------------------------------------------------

/// Returns true if the loss left the logging node in a ring by itself.
fn is_alone(loss: &Loss<'_>) -> bool {
    loss.members.len() == 1 && !loss.are_back
}

/// The node's own log or tools show that it runs, but without any other node.
pub(super) const RUNS_ALONE: Clue =
    of_node("It runs, and reports all others as lost", |view, node| {
        let in_log = view
            .log(node)
            .and_then(|log| log.losses.iter().rfind(|it| is_alone(it)));
        let in_tools = || {
            let host = view.host(node).filter(|_| view.case.outage.is_some())?;
            let unlinked = host.links.last().filter(|(_, links)| {
                !links.works.is_empty() && links.works.values().all(|works| !works)
            });
            let alone = host.last_quorum().filter(|(_, quorum)| {
                // A node that can't receive may still show a ring that the others have left.
                let is_send_only = view.case.newer_ring_without(quorum).is_some_and(|newer| {
                    quorum
                        .at
                        .zip(newer.at)
                        .is_none_or(|(at, newer)| at >= newer)
                });
                is_send_only
                    || quorum
                        .complete_members()
                        .is_some_and(|members| members.len() == 1)
            });
            alone.map(|it| it.0).or(unlinked.map(|it| it.0))
        };
        in_log.map(|it| it.entry.place).or_else(in_tools)
    });

/// Returns the node's first logged problem from shortly before the others noticed its absence, and
/// its delay after that, in seconds.
fn first_reaction<'a>(view: &IncidentView<'a>, node: u32) -> Option<(&'a Entry, f64)> {
    let (log, alarm) = (view.log(node)?, view.absence_noticed_at(node));
    let before_restart = log.entries.iter().take_while(|it| {
        it.event != LogEvent::Starts || alarm.is_none_or(|alarm| time(it) < alarm)
    });
    let first = before_restart
        .copied()
        .find(|it| it.event.is_trouble() && alarm.is_none_or(|alarm| time(it) >= alarm - 2.5))?;
    Some((first, alarm.map_or(0.0, |alarm| time(first) - alarm)))
}

/// The node logged a problem at about the same time as the others, so it was running.
pub(super) const NOTICES: Clue = of_node(
    "It noticed the trouble when the others did",
    |view, node| {
        let (first, delay) = first_reaction(view, node)?;
        let is_own = !matches!(first.event, LogEvent::Ring { .. }) && pauses(view, node).is_empty();
        (delay <= NOTICED && is_own).then_some(first.place)
    },
);

/// The node logged its first problem well after the others, which suggests that it wasn't running
/// in between.
pub(super) const LATE: Clue = of_node(
    "It noticed the trouble long after the others",
    |view, node| {
        first_reaction(view, node)
            .filter(|(_, delay)| *delay > NOTICED)
            .map(|(first, _)| first.place)
    },
);

/// The node logged nothing about the incident, and there is no other sign that it still runs.
pub(super) const SILENT: Clue = of_node("Its log ends in the middle", |view, node| {
    let (log, alarm) = (view.log(node)?, view.absence_noticed_at(node)?);
    let is_there = log.host.last_quorum().is_some();
    let last = log.host.log.iter().rfind(|it| time(it) < alarm)?;
    (first_reaction(view, node).is_none()
        && !is_there
        && !view
            .downs
            .iter()
            .any(|it| it.node == node && it.up.is_some() && restart(log).is_none()))
    .then_some(last.place)
});

/// Returns the daemon's last start, if the previous daemon was running and logged no exit.
fn restart<'a>(log: &HostLog<'a>) -> Option<&'a Entry> {
    let start = log
        .entries
        .iter()
        .rfind(|it| it.event == LogEvent::Starts)?;
    // The clock may have been set back since: then later lines have earlier times.
    let before = log.host.log.iter().take_while(|it| it.place != start.place);
    let before = before.filter(|it| it.place.file != start.place.file || it.place < start.place);
    let last = before.filter(|it| {
        matches!(
            it.event,
            LogEvent::Starts
                | LogEvent::Members(_)
                | LogEvent::Stopped
                | LogEvent::Ended(_)
                | LogEvent::Died(_)
                | LogEvent::OldFile { .. }
        )
    });
    let last: Vec<_> = last.collect();
    let mut since_start = last
        .iter()
        .rev()
        .take_while(|it| it.event != LogEvent::Starts);
    (!last.is_empty() && since_start.all(|it| matches!(it.event, LogEvent::Members(_))))
        .then_some(start)
}

/// The node's daemon started again around or after the incident, without having logged an exit.
pub(super) const RESTARTS: Clue =
    of_node("Its log starts again without a shutdown", |view, node| {
        let start = restart(view.log(node)?)?;
        view.case
            .is_recent(start.at, 0.0)
            .then_some(start.place)
            .or_else(|| {
                let lost = view
                    .case
                    .outage
                    .as_ref()
                    .filter(|it| it.outside.contains(&node))?
                    .at?;
                (time(start) > lost.0).then_some(start.place)
            })
    });

/// corosync's tools on the node could not connect to the daemon.
pub(super) const NO_DAEMON: Clue = of_node("Its tools find no corosync", |view, node| {
    let host = view.host(node)?;
    host.no_daemon.filter(|_| {
        !host.log.is_empty()
            || view.case.outage.as_ref().is_some_and(|it| {
                it.at.is_some() || view.case.hosts.iter().all(|it| it.log.is_empty())
            })
    })
});

/// Returns the pauses that the node logged, each with its length in seconds. Messages in quick
/// succession count as one pause.
pub(super) fn pauses<'a>(view: &IncidentView<'a>, node: u32) -> Vec<(&'a Entry, f64)> {
    let entries = view.log(node).into_iter().flat_map(|log| &log.entries);
    let mut all: Vec<_> = entries
        .filter_map(|entry| match entry.event {
            LogEvent::Paused(ms) if ms >= PAUSE_MIN || ms <= 0.0 => Some((*entry, ms / 1000.0)),
            _ => None,
        })
        .collect();
    all.dedup_by(|next, first| time(next.0) - time(first.0) <= NOTICED);
    all
}

/// The node logged at least one pause.
pub(super) const PAUSED: Clue = of_node("Its process was not scheduled", |view, node| {
    Some(pauses(view, node).first()?.0.place)
});

/// The node logged exactly one pause, which interrupted a healthy ring and changed the membership.
pub(super) const PAUSED_ONCE: Clue =
    of_node("Its process was not scheduled, once", |view, node| {
        let [(pause, _)] = pauses(view, node)[..] else {
            return None;
        };
        // An excerpt may begin with the last of many pauses, so the log must show a healthy ring
        // before the pause.
        let last = view
            .log(node)?
            .host
            .log
            .iter()
            .rfind(|it| time(it) < time(pause) - NOTICED);
        let was_well = last.is_some_and(|it| {
            matches!(
                it.event,
                LogEvent::Members(_) | LogEvent::Ready | LogEvent::Quorate(true)
            )
        });
        let is_back = view
            .log(node)?
            .losses
            .iter()
            .any(|it| (time(it.entry) - time(pause)).abs() <= 4.0);
        (is_back && was_well && !has_flaps(view, Some(node))).then_some(pause.place)
    });

/// The node logged two pauses within a minute.
pub(super) const PAUSED_OFTEN: Clue =
    of_node("Its process is paused again and again", |view, node| {
        let all = pauses(view, node);
        all.windows(2)
            .find(|two| time(two[1].0) - time(two[0].0) <= 60.0)
            .map(|two| two[1].0.place)
    });

/// At least two nodes logged similar pauses at the same time.
pub(super) const ALL_PAUSED: Clue = of_ring("Their processes were not scheduled", |view, _| {
    Some(paused_together(view).get(1)?.1)
});

/// Returns the longest pause, and the pauses of other nodes that were at the same time and at least
/// half as long: node, line and seconds.
pub(super) fn paused_together(view: &IncidentView<'_>) -> Vec<(u32, Place, f64)> {
    let longest = |log: &HostLog<'_>| {
        let (entry, seconds) = pauses(view, log.id)
            .into_iter()
            .max_by(|one, other| one.1.total_cmp(&other.1))?;
        Some((log.id, entry.place, seconds, time(entry)))
    };
    let all: Vec<_> = view.logs.iter().filter_map(longest).collect();
    let most = all.iter().max_by(|one, other| one.2.total_cmp(&other.2));
    let same = all.iter().filter(|it| {
        most.is_some_and(|most| it.2 * 2.0 >= most.2 && (it.3 - most.3).abs() <= TOGETHER / 3.0)
    });
    same.map(|it| (it.0, it.1, it.2)).collect()
}

/// The node saw all others leave and join in a single membership change.
pub(super) const UNAWARE: Clue = of_node(
    "It only learned of its loss when it was back",
    |view, node| {
        let loss = view
            .log(node)?
            .losses
            .iter()
            .find(|it| it.are_back && it.left.len() + 1 >= view.case.nodes.len())?;
        Some(loss.entry.place)
    },
);

/// The node's host logged the loss of its cable or address, and no repair before the ring broke.
pub(super) const UNPLUGGED: Clue = of_node("Its log says so", |view, node| {
    let log = view.log(node)?;
    let gone = log
        .entries
        .iter()
        .rfind(|it| it.event == LogEvent::Unplugged)?;
    let loss = log.losses.last().map(|it| it.entry).or_else(|| {
        Some(
            view.downs
                .iter()
                .find(|it| it.by == node && it.up.is_none())?
                .entry,
        )
    })?;
    let is_repair = |it: &&Entry| {
        it.event == LogEvent::Plugged && (time(gone)..time(loss) - 3.0).contains(&time(it))
    };
    (!log.entries.iter().any(is_repair)).then_some(gone.place)
});

/// The node logged that it failed to receive messages.
pub(super) const GAVE_UP: Clue = of_node("It gave up waiting for messages", |view, node| {
    Some(
        view.log(node)?
            .find(|it| *it == LogEvent::CannotReceive)?
            .place,
    )
});

// --- the others'
// logs ------------------------------------------------------------------------------------------------------

/// The node's host refused packets, so the machine is up.
pub(super) const REFUSED: Clue = of_node(
    "Its host is up: it refused packets at once",
    |view, node| {
        view.case
            .host_refused_packets(node)
            .filter(|(is_refused, _)| *is_refused)
            .map(|(_, place)| place)
    },
);

/// Another node logged that the node rejoined within [`SHORT`] seconds, or that a link to it came
/// up again.
pub(super) const CAME_BACK: Clue = of_node(
    "It came back by itself within seconds",
    |view, node| {
        view.others(node).find_map(|log| {
        let lost = log.losses.iter().rfind(|it| it.left.contains(&node)).map(|it| it.entry);
        let joins = |it: &&&Entry| matches!(&it.event, LogEvent::Ring { joined, .. } if joined.contains(&node));
        let Some(lost) = lost else {
            return view.downs.iter().filter(|it| it.by == log.id && it.node == node).find_map(|it| Some(it.up?.place));
        };
        log.entries.iter().filter(joins).find(|it| (0.0..=SHORT).contains(&(time(it) - time(lost)))).map(|it| it.place)
    })
    },
);

/// Returns a line that shows a flapping link: the link came back, and then went down again or the
/// token was late again. With `node`, only links that end at that node count.
fn flapping_link(view: &IncidentView<'_>, node: Option<u32>) -> Option<Place> {
    let downs = || {
        view.downs
            .iter()
            .filter(|it| node.is_none_or(|node| it.ends_at(node)))
    };
    downs().find_map(|down| {
        let (up, log) = (down.up?, view.log(down.by)?);
        let is_later = |it: &Entry| {
            it.place > up.place && (AT_ONCE..=60.0).contains(&(time(it) - time(down.entry)))
        };
        let again = downs()
            .find(|it| (it.by, it.node) == (down.by, down.node) && is_later(it.entry))
            .map(|it| it.entry);
        let is_soon = time(up) - time(down.entry) <= 8.0;
        let late = log.entries.iter().find(|it| {
            is_soon
                && is_later(it)
                && time(it) - time(up) <= 4.0
                && matches!(it.event, LogEvent::Retransmits(_) | LogEvent::NoToken(_))
        });
        again
            .or(late.copied().filter(|_| pauses(view, down.by).is_empty()))
            .map(|it| it.place)
    })
}

fn has_flaps(view: &IncidentView<'_>, node: Option<u32>) -> bool {
    flapping_link(view, node).is_some()
}

pub(super) const FLAPS: Clue = of_ring("Links go down and up every few seconds", |view, _| {
    flapping_link(view, None)
});

/// Links to the node went down and up on other nodes, while the node's own log shows no broken link
/// and no restart.
pub(super) const ONE_SIDED: Clue = of_node(
    "Others lose their links to it, but it loses none",
    |view, node| {
        view.log(node)
            .filter(|log| restart(log).is_none() && view.downs.iter().all(|it| it.by != node))?;
        view.downs
            .iter()
            .find(|it| it.node == node && it.up.is_some())
            .map(|it| it.entry.place)
    },
);

pub(super) const ALL_LINKS: Clue = of_ring("All links to a node go down at once", |view, _| {
    view.downs
        .first()
        .filter(|_| are_at_once(view.case))
        .map(|it| it.entry.place)
});

pub(super) const TWO_LEFT: Clue =
    of_ring("One of two nodes reports the other as lost", |view, _| {
        view.case
            .outage
            .as_ref()
            .filter(|it| it.is_mutual && it.outside.len() == 1)
            .map(|it| it.place)
    });

/// Returns the last loss in each log in which it left the node alone, after losing several others.
fn losses_leaving_alone<'a>(view: &'a IncidentView<'_>) -> impl Iterator<Item = Place> + 'a {
    let last = view.logs.iter().filter_map(|log| log.losses.last());
    last.filter(|it| is_alone(it) && it.left.len() > 1)
        .map(|it| it.entry.place)
}

pub(super) const LONELY: Clue = of_ring("A node reports all others as lost", |view, _| {
    let unlinked = || {
        view.logs
            .iter()
            .find_map(|log| (HUB.find)(view, log.id))
            .filter(|_| view.logs.len() == 1)
    };
    losses_leaving_alone(view).next().or_else(unlinked)
});

pub(super) const ALL_ALONE: Clue = of_ring("Each reports all others as lost", |view, _| {
    losses_leaving_alone(view).nth(1)
});

pub(super) const REST_TOGETHER: Clue = of_ring("Other nodes stay together", |view, _| {
    let losses = view.logs.iter().filter_map(|log| log.losses.last());
    let shown = view
        .case
        .hosts
        .iter()
        .filter_map(|host| host.last_quorum())
        .find(|(_, quorum)| {
            quorum.members.len() > 1 && quorum.members.len() < view.case.nodes.len()
        });
    losses
        .filter(|it| it.members.len() > 1)
        .map(|it| it.entry.place)
        .next()
        .or(shown.map(|it| it.0))
});

// --- messages and
// tokens ---------------------------------------------------------------------------------------------------

pub(super) const KNET_SUSPECTS: Clue = of_node("knet suspects the MTU", |view, node| {
    let is_it = |log: &HostLog<'_>, event: &LogEvent| matches!(event, LogEvent::LongPacketsLost(peer) if peer.unwrap_or(log.id) == node);
    view.logs
        .iter()
        .find_map(|log| log.find(|it| is_it(log, it)))
        .map(|it| it.place)
});

/// Returns the entries at which a host began to miss the token. Further messages about the same
/// absence are skipped; they are recognised by a reported silence that grows with the clock.
fn late_tokens<'a>(log: &HostLog<'a>) -> Vec<&'a Entry> {
    let mut last: Option<(f64, f64)> = None;
    let begins = |entry: &&Entry| {
        let LogEvent::NoToken(silence) = entry.event else {
            return false;
        };
        let before = last.replace((time(entry), silence));
        before.is_none_or(|(at, before)| {
            silence <= before || silence - before < (time(entry) - at) * 1000.0 - 1500.0
        })
    };
    log.entries.iter().copied().filter(begins).collect()
}

pub(super) const LATE_TOKEN: Clue =
    of_ring("The token was late, but no node was lost", |view, _| {
        let is_whole = view.logs.iter().all(|log| log.losses.is_empty());
        view.logs.iter().filter(|_| is_whole).find_map(|log| {
            let late = *late_tokens(log).last()?;
            let mut later = log.entries.iter().filter(|it| it.place > late.place);
            (!later.any(|it| matches!(it.event, LogEvent::TokenLost | LogEvent::Ring { .. })))
                .then_some(late.place)
        })
    });

pub(super) const LATE_TOKENS: Clue = of_ring("The token is late again and again", |view, _| {
    view.logs
        .iter()
        .find_map(|log| Some(late_tokens(log).get(1 + log.losses.len())?.place))
});

pub(super) const HANGS: Clue = of_ring("No token arrives, and yet no link is down", |view, _| {
    let stuck = view.logs.iter().find_map(|log| {
        let is_about = |it: &&&Entry| {
            matches!(
                it.event,
                LogEvent::NoToken(_)
                    | LogEvent::Ring { .. }
                    | LogEvent::Ended(_)
                    | LogEvent::Stopped
            )
        };
        let last = log
            .entries
            .iter()
            .rfind(is_about)
            .filter(|it| matches!(it.event, LogEvent::NoToken(ms) if ms >= HANG_MIN))?;
        (pauses(view, log.id).is_empty() && view.downs.iter().all(|it| it.node == log.id))
            .then_some(last.place)
    });
    stuck.filter(|_| view.case.uses_knet())
});

/// Returns true if packets get lost at random or by their length, or a node stalls. Rings then
/// change without a broken path.
pub(super) fn is_unsteady(case: &Case) -> bool {
    let view = IncidentView::new(case);
    let stalls = view
        .logs
        .iter()
        .any(|log| !pauses(&view, log.id).is_empty());
    let has_token_trouble = view.logs.iter().any(|log| {
        log.find(|it| matches!(it, LogEvent::NoToken(_) | LogEvent::TokenLost))
            .is_some()
    });
    stalls
        || has_token_trouble && has_flaps(&view, None)
        || run_of(&view, UNANSWERED_MIN)
            .or_else(|| (HANGS.find)(&view, 0))
            .is_some()
}
