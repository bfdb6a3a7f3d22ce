//! Observations that speak for or against a cause. Each is asked about one node, and returns the line that shows it.

use std::collections::{BTreeMap, BTreeSet};

use super::links::{AT_ONCE, are_at_once};
use super::seen::{Log, Seen, time};
use crate::logs::case::{Case, Loss, TOGETHER};
use crate::logs::event::LogEvent;
use crate::logs::input::{Entry, Place};

/// Pauses shorter than this, in milliseconds, rarely cost a ring.
const PAUSE_MIN: f64 = 700.0;

/// A node that logs nothing for this many seconds after the others' alarm hasn't noticed it.
const NOTICED: f64 = 1.5;

/// Requests in a row for one message that show that it doesn't arrive, and that it is late.
const UNANSWERED_MIN: usize = 20;
const REPEATED_MIN: usize = 6;

/// Milliseconds without a token or a new ring that are more than a disturbance.
const HANG_MIN: f64 = 10_000.0;

/// A lost node that is back within this many seconds wasn't switched off.
const SHORT: f64 = 30.0;

pub(super) struct Clue {
    /// A sentence without its full stop.
    pub(super) says: &'static str,
    pub(super) find: fn(&Seen<'_>, u32) -> Option<Place>,
    /// It says something of this node, and not only of the ring.
    pub(super) is_personal: bool,
}

const fn of_node(says: &'static str, find: fn(&Seen<'_>, u32) -> Option<Place>) -> Clue {
    Clue {
        says,
        find,
        is_personal: true,
    }
}

const fn of_ring(says: &'static str, find: fn(&Seen<'_>, u32) -> Option<Place>) -> Clue {
    Clue {
        says,
        find,
        is_personal: false,
    }
}

// --- which node ------------------------------------------------------------------------------------------------------------

pub(super) const HUB: Clue = of_node("All broken links end at it", |seen, node| {
    let peers: BTreeSet<u32> = seen
        .downs
        .iter()
        .map(|it| if it.by == node { it.node } else { it.by })
        .collect();
    (peers.len() > 1 && seen.downs.iter().all(|it| it.ends_at(node)))
        .then(|| seen.downs[0].entry.place)
});

pub(super) const UNHEARD: Clue = of_node("Links to it went down", |seen, node| {
    let down = seen.downs.iter().find(|it| it.node == node)?;
    seen.downs
        .iter()
        .all(|it| it.ends_at(node))
        .then_some(down.entry.place)
});

pub(super) const OTHERS_BROKEN: Clue =
    of_node("Links between other nodes went down, too", |seen, node| {
        seen.downs
            .iter()
            .find(|it| !it.ends_at(node))
            .map(|it| it.entry.place)
    });

pub(super) const OUTSIDE: Clue = of_node("The others have lost it", |seen, node| {
    let mut votes: BTreeMap<u32, Vec<Place>> = BTreeMap::new();
    for log in &seen.logs {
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
    let in_tools = seen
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

/// The token carries a request from the node that lacks a message to the next one that has it, and all on the way log it.
fn requester(seen: &Seen<'_>) -> Option<(u32, Place)> {
    let logs = seen.logs.iter().filter(|it| !it.host.log.is_empty());
    let counts: Vec<_> = logs.map(|log| (log.id, log.requests())).collect();
    let (_, most) = counts.iter().max_by_key(|(_, lists)| lists.len())?;
    // Once one message is stuck, the requests spread.
    let firsts = counts.iter().filter_map(|(_, lists)| lists.first());
    let stuck = run_of(seen, UNANSWERED_MIN)
        .and_then(|_| firsts.min_by(|one, other| time(one.0).total_cmp(&time(other.0))));
    let (loud, quiet): (Vec<_>, Vec<_>) = counts.iter().partition(|(_, lists)| match stuck {
        Some((first, _)) => lists
            .first()
            .is_some_and(|(own, _)| time(own) - time(first) <= 0.6),
        None => lists.len() * 3 > most.len().min(30),
    });
    let next = match (&loud[..], &quiet[..]) {
        ([(next, _)], []) if most.len() >= 5 => next,
        ([(next, _)], [_, ..]) => next,
        // All lack the messages of one sender, which answers last.
        ([_, _, ..], [(next, _)]) if counts.len() == seen.case.nodes.len() => next,
        _ => return None,
    };
    let nodes = &seen.case.nodes;
    let before = nodes
        .range(..nodes.get(next)?)
        .next_back()
        .or(nodes.last())
        .filter(|it| *it != next)?;
    Some((*before, most.first()?.0.place))
}

pub(super) const ASKS: Clue = of_node(
    "The requests for lost messages point to it",
    |seen, node| {
        requester(seen)
            .filter(|(it, _)| *it == node)
            .map(|(_, place)| place)
    },
);

pub(super) const ANOTHER_ASKS: Clue = of_node(
    "The requests for lost messages point to another node",
    |seen, node| {
        requester(seen)
            .filter(|(it, _)| *it != node && seen.logs.len() > 1)
            .map(|(_, place)| place)
    },
);

// --- its own log -----------------------------------------------------------------------------------------------------------

fn is_alone(loss: &Loss<'_>) -> bool {
    loss.members.len() == 1 && !loss.are_back
}

pub(super) const RUNS_ALONE: Clue =
    of_node("It runs, and reports all others as lost", |seen, node| {
        let in_log = seen
            .log(node)
            .and_then(|log| log.losses.iter().rfind(|it| is_alone(it)));
        let in_tools = || {
            let host = seen.host(node).filter(|_| seen.case.outage.is_some())?;
            let unlinked = host.links.last().filter(|(_, links)| {
                !links.works.is_empty() && links.works.values().all(|works| !works)
            });
            let alone = host.last_quorum().filter(|(_, quorum)| {
                // It may still show a ring that the others have left.
                let is_deaf = seen.case.newer(quorum).is_some_and(|newer| {
                    quorum
                        .at
                        .zip(newer.at)
                        .is_none_or(|(at, newer)| at >= newer)
                });
                is_deaf || quorum.all().is_some_and(|members| members.len() == 1)
            });
            alone.map(|it| it.0).or(unlinked.map(|it| it.0))
        };
        in_log.map(|it| it.entry.place).or_else(in_tools)
    });

/// Returns a node's first trouble since shortly before the others' alarm, and by how many seconds it followed that.
fn reaction<'a>(seen: &Seen<'a>, node: u32) -> Option<(&'a Entry, f64)> {
    let (log, alarm) = (seen.log(node)?, seen.alarm(node));
    let before_restart = log.entries.iter().take_while(|it| {
        it.event != LogEvent::Starts || alarm.is_none_or(|alarm| time(it) < alarm)
    });
    let first = before_restart
        .copied()
        .find(|it| it.event.is_trouble() && alarm.is_none_or(|alarm| time(it) >= alarm - 2.5))?;
    Some((first, alarm.map_or(0.0, |alarm| time(first) - alarm)))
}

pub(super) const NOTICES: Clue = of_node(
    "It noticed the trouble when the others did",
    |seen, node| {
        let (first, delay) = reaction(seen, node)?;
        let is_own = !matches!(first.event, LogEvent::Ring { .. }) && pauses(seen, node).is_empty();
        (delay <= NOTICED && is_own).then_some(first.place)
    },
);

pub(super) const LATE: Clue = of_node(
    "It noticed the trouble long after the others",
    |seen, node| {
        reaction(seen, node)
            .filter(|(_, delay)| *delay > NOTICED)
            .map(|(first, _)| first.place)
    },
);

pub(super) const SILENT: Clue = of_node("Its log ends in the middle", |seen, node| {
    let (log, alarm) = (seen.log(node)?, seen.alarm(node)?);
    let is_there = log.host.last_quorum().is_some();
    let last = log.host.log.iter().rfind(|it| time(it) < alarm)?;
    (reaction(seen, node).is_none()
        && !is_there
        && !seen
            .downs
            .iter()
            .any(|it| it.node == node && it.up.is_some() && restart(log).is_none()))
    .then_some(last.place)
});

/// Returns the last start of a daemon that hadn't ended.
fn restart<'a>(log: &Log<'a>) -> Option<&'a Entry> {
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

pub(super) const RESTARTS: Clue =
    of_node("Its log starts again without a shutdown", |seen, node| {
        let start = restart(seen.log(node)?)?;
        seen.case
            .is_recent(start.at, 0.0)
            .then_some(start.place)
            .or_else(|| {
                let lost = seen
                    .case
                    .outage
                    .as_ref()
                    .filter(|it| it.outside.contains(&node))?
                    .at?;
                (time(start) > lost.0).then_some(start.place)
            })
    });

pub(super) const NO_DAEMON: Clue = of_node("Its tools find no corosync", |seen, node| {
    let host = seen.host(node)?;
    host.no_daemon.filter(|_| {
        !host.log.is_empty()
            || seen.case.outage.as_ref().is_some_and(|it| {
                it.at.is_some() || seen.case.hosts.iter().all(|it| it.log.is_empty())
            })
    })
});

/// Returns a node's separate pauses, each with its seconds.
pub(super) fn pauses<'a>(seen: &Seen<'a>, node: u32) -> Vec<(&'a Entry, f64)> {
    let entries = seen.log(node).into_iter().flat_map(|log| &log.entries);
    let mut all: Vec<_> = entries
        .filter_map(|entry| match entry.event {
            LogEvent::Paused(ms) if ms >= PAUSE_MIN || ms <= 0.0 => Some((*entry, ms / 1000.0)),
            _ => None,
        })
        .collect();
    all.dedup_by(|next, first| time(next.0) - time(first.0) <= NOTICED);
    all
}

pub(super) const PAUSED: Clue = of_node("Its process was not scheduled", |seen, node| {
    Some(pauses(seen, node).first()?.0.place)
});

pub(super) const PAUSED_ONCE: Clue =
    of_node("Its process was not scheduled, once", |seen, node| {
        let [(pause, _)] = pauses(seen, node)[..] else {
            return None;
        };
        // An excerpt may begin with the last of many, so the log has to show a sound ring before it.
        let last = seen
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
        let is_back = seen
            .log(node)?
            .losses
            .iter()
            .any(|it| (time(it.entry) - time(pause)).abs() <= 4.0);
        (is_back && was_well && !has_flaps(seen, Some(node))).then_some(pause.place)
    });

pub(super) const PAUSED_OFTEN: Clue =
    of_node("Its process is paused again and again", |seen, node| {
        let all = pauses(seen, node);
        all.windows(2)
            .find(|two| time(two[1].0) - time(two[0].0) <= 60.0)
            .map(|two| two[1].0.place)
    });

pub(super) const ALL_PAUSED: Clue = of_ring("Their processes were not scheduled", |seen, _| {
    Some(paused_together(seen).get(1)?.1)
});

/// Returns the nodes that were paused about as long as the one with the longest pause, and at that time.
pub(super) fn paused_together(seen: &Seen<'_>) -> Vec<(u32, Place, f64)> {
    let longest = |log: &Log<'_>| {
        let (entry, seconds) = pauses(seen, log.id)
            .into_iter()
            .max_by(|one, other| one.1.total_cmp(&other.1))?;
        Some((log.id, entry.place, seconds, time(entry)))
    };
    let all: Vec<_> = seen.logs.iter().filter_map(longest).collect();
    let most = all.iter().max_by(|one, other| one.2.total_cmp(&other.2));
    let same = all.iter().filter(|it| {
        most.is_some_and(|most| it.2 * 2.0 >= most.2 && (it.3 - most.3).abs() <= TOGETHER / 3.0)
    });
    same.map(|it| (it.0, it.1, it.2)).collect()
}

pub(super) const UNAWARE: Clue = of_node(
    "It only learned of its loss when it was back",
    |seen, node| {
        let loss = seen
            .log(node)?
            .losses
            .iter()
            .find(|it| it.are_back && it.left.len() + 1 >= seen.case.nodes.len())?;
        Some(loss.entry.place)
    },
);

pub(super) const UNPLUGGED: Clue = of_node("Its log says so", |seen, node| {
    let log = seen.log(node)?;
    let gone = log
        .entries
        .iter()
        .rfind(|it| it.event == LogEvent::Unplugged)?;
    let loss = log.losses.last().map(|it| it.entry).or_else(|| {
        Some(
            seen.downs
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

pub(super) const GAVE_UP: Clue = of_node("It gave up waiting for messages", |seen, node| {
    Some(
        seen.log(node)?
            .find(|it| *it == LogEvent::CannotReceive)?
            .place,
    )
});

// --- the others' logs ------------------------------------------------------------------------------------------------------

pub(super) const REFUSED: Clue = of_node(
    "Its host is up: it refused packets at once",
    |seen, node| {
        seen.case
            .refuses(node)
            .filter(|(is_refused, _)| *is_refused)
            .map(|(_, place)| place)
    },
);

pub(super) const CAME_BACK: Clue = of_node(
    "It came back by itself within seconds",
    |seen, node| {
        seen.others(node).find_map(|log| {
        let lost = log.losses.iter().rfind(|it| it.left.contains(&node)).map(|it| it.entry);
        let joins = |it: &&&Entry| matches!(&it.event, LogEvent::Ring { joined, .. } if joined.contains(&node));
        let Some(lost) = lost else {
            return seen.downs.iter().filter(|it| it.by == log.id && it.node == node).find_map(|it| Some(it.up?.place));
        };
        log.entries.iter().filter(joins).find(|it| (0.0..=SHORT).contains(&(time(it) - time(lost)))).map(|it| it.place)
    })
    },
);

/// Returns a link that went down after it had come back, or after which the token was late again.
fn flap(seen: &Seen<'_>, node: Option<u32>) -> Option<Place> {
    let downs = || {
        seen.downs
            .iter()
            .filter(|it| node.is_none_or(|node| it.ends_at(node)))
    };
    downs().find_map(|down| {
        let (up, log) = (down.up?, seen.log(down.by)?);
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
            .or(late.copied().filter(|_| pauses(seen, down.by).is_empty()))
            .map(|it| it.place)
    })
}

fn has_flaps(seen: &Seen<'_>, node: Option<u32>) -> bool {
    flap(seen, node).is_some()
}

pub(super) const FLAPS: Clue = of_ring("Links go down and up every few seconds", |seen, _| {
    flap(seen, None)
});

pub(super) const ONE_SIDED: Clue = of_node(
    "Others lose their links to it, but it loses none",
    |seen, node| {
        seen.log(node)
            .filter(|log| restart(log).is_none() && seen.downs.iter().all(|it| it.by != node))?;
        seen.downs
            .iter()
            .find(|it| it.node == node && it.up.is_some())
            .map(|it| it.entry.place)
    },
);

pub(super) const ALL_LINKS: Clue = of_ring("All links to a node go down at once", |seen, _| {
    seen.downs
        .first()
        .filter(|_| are_at_once(seen.case))
        .map(|it| it.entry.place)
});

pub(super) const TWO_LEFT: Clue = of_ring("Each reports only the other one as lost", |seen, _| {
    seen.case
        .outage
        .as_ref()
        .filter(|it| it.is_mutual && it.outside.len() == 1)
        .map(|it| it.place)
});

fn lonely<'a>(seen: &'a Seen<'_>) -> impl Iterator<Item = Place> + 'a {
    let last = seen.logs.iter().filter_map(|log| log.losses.last());
    last.filter(|it| is_alone(it) && it.left.len() > 1)
        .map(|it| it.entry.place)
}

pub(super) const LONELY: Clue = of_ring("A node reports all others as lost", |seen, _| {
    let unlinked = || {
        seen.logs
            .iter()
            .find_map(|log| (HUB.find)(seen, log.id))
            .filter(|_| seen.logs.len() == 1)
    };
    lonely(seen).next().or_else(unlinked)
});

pub(super) const ALL_ALONE: Clue = of_ring("Each reports all others as lost", |seen, _| {
    lonely(seen).nth(1)
});

pub(super) const REST_TOGETHER: Clue = of_ring("Other nodes stay together", |seen, _| {
    let losses = seen.logs.iter().filter_map(|log| log.losses.last());
    let shown = seen
        .case
        .hosts
        .iter()
        .filter_map(|host| host.last_quorum())
        .find(|(_, quorum)| {
            quorum.members.len() > 1 && quorum.members.len() < seen.case.nodes.len()
        });
    losses
        .filter(|it| it.members.len() > 1)
        .map(|it| it.entry.place)
        .next()
        .or(shown.map(|it| it.0))
});

// --- messages and tokens ---------------------------------------------------------------------------------------------------

/// Returns the runs of requests for one message: the first line, their number, and whether later messages were requested afterwards.
fn runs(log: &Log<'_>) -> Vec<(Place, usize, bool)> {
    let lists = log.requests();
    let lists = &lists[..lists.len().min(5000)];
    let mut runs = Vec::new();
    let mut rest = lists;
    while let Some((entry, numbers)) = rest.first() {
        // Long lists are cut off, so a number may be missing from some.
        let has = |lists: &[(&Entry, &BTreeSet<u32>)]| {
            lists.iter().any(|(_, other)| !other.is_disjoint(numbers))
        };
        let len = (0..rest.len())
            .take_while(|at| has(&rest[*at..rest.len().min(at + 3)]))
            .count()
            .max(1);
        rest = &rest[len..];
        runs.push((
            entry.place,
            len,
            rest.first()
                .is_some_and(|(_, next)| next.first() > numbers.last()),
        ));
    }
    runs
}

pub(super) const DELAYED: Clue = of_ring(
    "Each is requested many times, and then arrives",
    |seen, _| {
        let late = |log| {
            runs(log)
                .into_iter()
                .filter(|(_, count, arrives)| *count >= UNANSWERED_MIN / 2 && *arrives)
                .nth(1)
        };
        seen.logs.iter().find_map(late).map(|(place, ..)| place)
    },
);

fn run_of(seen: &Seen<'_>, min: usize) -> Option<Place> {
    let mut all = seen.logs.iter().flat_map(runs);
    all.find(|(_, count, arrives)| *count >= min && !arrives)
        .map(|(place, ..)| place)
}

pub(super) const UNANSWERED: Clue = of_ring(
    "The same messages are requested again and again",
    |seen, _| run_of(seen, UNANSWERED_MIN),
);

pub(super) const REPEATED: Clue = of_ring("One message is requested several times", |seen, _| {
    run_of(seen, REPEATED_MIN)
});

pub(super) const REQUESTS: Clue = of_ring("Lost messages are requested again", |seen, _| {
    seen.logs.iter().find_map(|log| {
        let lists = log.requests();
        let is_beside =
            log.find(|it| matches!(it, LogEvent::NoToken(_))).is_some() && log.losses.is_empty();
        let often = lists
            .windows(3)
            .find(|three| time(three[2].0) - time(three[0].0) <= 300.0)
            .map(|three| three[0].0);
        often
            .or(lists.first().filter(|_| is_beside).map(|it| it.0))
            .map(|it| it.place)
    })
});

pub(super) const HEARTBEATS_LOST: Clue = of_ring("Short heartbeats get lost, too", |seen, _| {
    seen.logs.iter().find_map(|log| {
        let lists = log.requests();
        let ((first, before), (_, left)) = (lists.first()?, lists.last()?);
        let is_down = |it: &&&Entry| {
            it.place > first.place && matches!(it.event, LogEvent::Link { up: false, .. })
        };
        let later: Vec<_> = log.entries.iter().filter(is_down).collect();
        let (one, other) = (later.first()?, later.last()?);
        let arrive = !before.is_subset(left) && !before.is_disjoint(left) && log.losses.is_empty();
        (arrive || time(other) - time(one) >= 2.0).then_some(one.place)
    })
});

pub(super) const KNET_SUSPECTS: Clue = of_node("knet suspects the MTU", |seen, node| {
    let is_it = |log: &Log<'_>, event: &LogEvent| matches!(event, LogEvent::LongPacketsLost(peer) if peer.unwrap_or(log.id) == node);
    seen.logs
        .iter()
        .find_map(|log| log.find(|it| is_it(log, it)))
        .map(|it| it.place)
});

/// Returns each time that a host began to miss the token. While it is missing, the logged silence grows with the time.
fn late_tokens<'a>(log: &Log<'a>) -> Vec<&'a Entry> {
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
    of_ring("The token was late, but no node was lost", |seen, _| {
        let is_whole = seen.logs.iter().all(|log| log.losses.is_empty());
        seen.logs.iter().filter(|_| is_whole).find_map(|log| {
            let late = *late_tokens(log).last()?;
            let mut later = log.entries.iter().filter(|it| it.place > late.place);
            (!later.any(|it| matches!(it.event, LogEvent::TokenLost | LogEvent::Ring { .. })))
                .then_some(late.place)
        })
    });

pub(super) const LATE_TOKENS: Clue = of_ring("The token is late again and again", |seen, _| {
    seen.logs
        .iter()
        .find_map(|log| Some(late_tokens(log).get(1 + log.losses.len())?.place))
});

pub(super) const HANGS: Clue = of_ring("No token arrives, and yet no link is down", |seen, _| {
    let stuck = seen.logs.iter().find_map(|log| {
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
        (pauses(seen, log.id).is_empty() && seen.downs.iter().all(|it| it.node == log.id))
            .then_some(last.place)
    });
    stuck.filter(|_| seen.case.uses_knet())
});

/// Returns true if packets get lost at random or by their length, or a node stalls. Rings then change without a broken path.
pub(super) fn is_unsteady(case: &Case) -> bool {
    let seen = Seen::new(case);
    let stalls = seen
        .logs
        .iter()
        .any(|log| !pauses(&seen, log.id).is_empty());
    let has_token_trouble = seen.logs.iter().any(|log| {
        log.find(|it| matches!(it, LogEvent::NoToken(_) | LogEvent::TokenLost))
            .is_some()
    });
    stalls
        || has_token_trouble && has_flaps(&seen, None)
        || run_of(&seen, UNANSWERED_MIN)
            .or_else(|| (HANGS.find)(&seen, 0))
            .is_some()
}
