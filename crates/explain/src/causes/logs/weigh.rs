//! Weighs the clues for each suspect and node, and names the best two.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::clues::{self, Clue};
use super::links::target;
use super::network::never_heard;
use super::process::{is_last_running, not_running};
use super::quorum::sides;
use super::seen::{Seen, time};
use super::suspects::{Detail, SUSPECTS, Suspect, WHO, Whom};
use crate::answer::{Answer, Confidence};
use crate::logs::case::{Case, losses};
use crate::logs::event::LogEvent;
use crate::logs::input::Place;
use crate::logs::known::Role;
use crate::logs::notes::Note;

/// The lead over every other cause that a proof needs to be certain.
const LEAD_MIN: i32 = 3;

/// The weight from which an answer with a lead is likely.
const LIKELY_MIN: i32 = 4;

/// A line of another program may explain trouble that begins within this many seconds after it, or this many before.
const NOTE_SPAN: (f64, f64) = (60.0, 15.0);

/// Stands for some node.
const ANY: u32 = 0;

/// A suspect and a node, with the clues that were found.
struct Hypothesis {
    /// The index in [`SUSPECTS`].
    index: usize,
    node: u32,
    weight: i32,
    found: Vec<(i32, &'static str, Place)>,
    is_proven: bool,
}

impl Hypothesis {
    fn suspect(&self) -> &'static Suspect {
        &SUSPECTS[self.index]
    }
}

/// Returns the hypotheses with any support, the best first.
fn hypotheses(seen: &Seen<'_>) -> Vec<Hypothesis> {
    let mut known: BTreeMap<(&str, u32), Option<Place>> = BTreeMap::new();
    let mut all = Vec::new();
    for node in seen.nodes().into_iter().chain([ANY]) {
        let mut find = |clue: &Clue| {
            let asked = if clue.is_personal { node } else { ANY };
            let is_about_nobody = clue.is_personal && node == ANY;
            *known
                .entry((clue.says, asked))
                .or_insert_with(|| (!is_about_nobody).then(|| (clue.find)(seen, node))?)
        };
        for (index, suspect) in SUSPECTS.iter().enumerate() {
            let fits = suspect.whom
                != if node == ANY {
                    Whom::Node
                } else {
                    Whom::Nobody
                };
            if !fits
                || !suspect.needs.is_empty() && !suspect.needs.iter().any(|it| find(it).is_some())
            {
                continue;
            }
            let clues = suspect.clues.iter().chain(WHO);
            let found: Vec<_> = clues
                .filter_map(|(clue, weight)| Some((clue, *weight, find(clue)?)))
                .collect();
            let points_to_it = |(clue, weight, _): &(&Clue, i32, Place)| {
                clue.is_personal
                    && (*weight > 3
                        || WHO.iter().any(|(who, _)| who.says == clue.says)
                        || clue.says == clues::ASKS.says)
                    && *weight > 0
            };
            if node != ANY && !found.iter().any(points_to_it) {
                continue;
            }
            all.push(Hypothesis {
                index,
                node,
                weight: suspect.base + found.iter().map(|it| it.1).sum::<i32>(),
                found: found
                    .into_iter()
                    .map(|(clue, weight, place)| (weight, clue.says, place))
                    .collect(),
                is_proven: suspect.proof.as_ref().is_some_and(|it| find(it).is_some()),
            });
        }
    }
    all.retain(|it| it.weight > 0);
    all.sort_by_key(|it| Reverse((it.weight, it.index)));
    all
}

/// Returns false if other rules know better: tools alone show the outage, or nothing but a link has changed.
fn has_trouble(seen: &Seen<'_>) -> bool {
    let case = seen.case;
    if let Some(outage) = case
        .outage
        .as_ref()
        .filter(|it| it.at.is_none() && !it.orderly)
    {
        let is_known = sides(case).len() > 2 || is_last_running(case, outage);
        let is_alive = outage
            .outside
            .iter()
            .any(|node| (clues::RUNS_ALONE.find)(seen, *node).is_some());
        return !is_known
            && (is_alive || never_heard(case).or_else(|| not_running(case)).is_none());
    }
    let is_sign = |event: &LogEvent| {
        event.is_trouble()
            && !matches!(
                event,
                LogEvent::Link { .. } | LogEvent::Ring { .. } | LogEvent::Unplugged
            )
    };
    seen.logs
        .iter()
        .any(|log| !log.losses.is_empty() || log.find(is_sign).is_some())
        || seen.logs.iter().any(|log| {
            (clues::RESTARTS.find)(seen, log.id)
                .or_else(|| (clues::NO_DAEMON.find)(seen, log.id))
                .is_some()
        })
        || seen.downs.iter().any(|it| {
            it.up.is_none()
                && seen
                    .log(it.by)
                    .is_some_and(|log| log.find(|it| matches!(it, LogEvent::NoLinks(_))).is_some())
        })
}

fn detail(seen: &Seen<'_>, it: &Hypothesis) -> String {
    match it.suspect().detail {
        Detail::Nothing => String::new(),
        Detail::Pause => match clues::pauses(seen, it.node)
            .iter()
            .map(|it| it.1)
            .max_by(f64::total_cmp)
        {
            Some(seconds) if seconds > 0.0 => format!(" for up to {seconds:.1} s"),
            _ => ", or it hung".into(),
        },
        Detail::Absence => {
            let links: BTreeSet<u8> = seen
                .downs
                .iter()
                .filter(|down| down.ends_at(it.node))
                .map(|it| it.link)
                .collect();
            let drops = seen.others(it.node).map(|log| {
                let losses = losses(log.host);
                losses
                    .iter()
                    .filter(|loss| !loss.orderly && loss.left == BTreeSet::from([it.node]))
                    .count()
            });
            match (drops.max().unwrap_or(0), links.len()) {
                (count @ 2.., _) => format!(", {count} times"),
                (_, 2..) => " on all links".into(),
                _ => String::new(),
            }
        }
    }
}

fn fill(seen: &Seen<'_>, it: &Hypothesis, text: &str) -> String {
    let case = seen.case;
    let both = match &clues::paused_together(seen)[..] {
        all if all.len() > 1 && all.len() == case.nodes.len() => "All nodes".into(),
        all if all.len() > 1 => case.list(all.iter().map(|it| it.0)),
        _ => case.list(
            case.nodes
                .iter()
                .copied()
                .filter(|node| case.outage.iter().all(|it| !it.absent.contains(node))),
        ),
    };
    let name = if it.node == ANY {
        "some node".into()
    } else {
        seen.name(it.node)
    };
    let text = text.replace("DETAIL", &detail(seen, it)).replace(
        "MTU_KEY",
        if case.uses_knet() {
            "knet_mtu"
        } else {
            "netmtu"
        },
    );
    let text = text.replace(
        "ADDRESS",
        &target(case, Some(it.node).filter(|it| case.nodes.contains(it))),
    );
    let text = text.replace("BOTH", &both).replace("NODE", &name);
    text.strip_prefix("some")
        .map_or_else(|| text.clone(), |rest| format!("Some{rest}"))
}

fn answer(seen: &Seen<'_>, it: &Hypothesis, confidence: Confidence) -> Answer {
    let line =
        |(_, says, place): &(i32, &str, Place)| format!("{says} ({}).", seen.case.cite(*place));
    let list = |lead: &str, sign: i32| {
        let lines: Vec<_> = it
            .found
            .iter()
            .filter(|it| it.0.signum() == sign)
            .map(line)
            .collect();
        if lines.is_empty() {
            String::new()
        } else {
            format!("{lead}: {} ", lines.join(" "))
        }
    };
    let suspect = it.suspect();
    let is_hasty = seen.logs.iter().any(|log| {
        log.find(|event| *event == LogEvent::Unpinged(it.node))
            .is_some()
    }) && (clues::CAME_BACK.find)(seen, it.node).is_some();
    Answer {
        confidence,
        cause: fill(seen, it, suspect.cause),
        check: fill(seen, it, suspect.check),
        remedy: if is_hasty && suspect.detail != Detail::Nothing {
            "Raise `detect_unreachable`, or set `failure_detection: patient`.".into()
        } else {
            fill(seen, it, suspect.remedy)
        },
        why: it
            .found
            .iter()
            .rev()
            .max_by_key(|it| it.0)
            .map(line)
            .unwrap_or_default(),
        more: [list("For", 1), list("Against", -1)]
            .concat()
            .trim_end()
            .into(),
    }
}

/// Returns the best explanation of the trouble in the ring. Unless it is certain, its rival follows.
pub(crate) fn ring(case: &Case) -> Vec<Answer> {
    let seen = Seen::new(case);
    let all = if has_trouble(&seen) {
        hypotheses(&seen)
    } else {
        Vec::new()
    };
    let Some(best) = all.first() else {
        return Vec::new();
    };
    let rival = all.iter().find(|it| it.index != best.index);
    let lead = all
        .iter()
        .skip(1)
        .find(|it| it.index != best.index || it.node != ANY)
        .map_or(i32::MAX, |it| best.weight - it.weight);
    if best.is_proven && lead >= LEAD_MIN {
        return vec![answer(&seen, best, Confidence::Certain)];
    }
    let mut first = answer(
        &seen,
        best,
        if best.weight >= LIKELY_MIN && lead >= 2 {
            Confidence::Likely
        } else {
            Confidence::Possible
        },
    );
    let Some(rival) = rival else {
        return vec![first];
    };
    let second = answer(&seen, rival, Confidence::Rival);
    if rival.index < best.index {
        first.check.clone_from(&second.check);
    }
    vec![first, second]
}

fn of_note(case: &Case, note: &Note, confidence: Confidence, why: &str) -> Option<Answer> {
    let known = note.known?;
    Some(Answer {
        confidence,
        cause: case.about(note, known.meaning),
        check: case.about(note, known.check),
        remedy: case.about(note, known.remedy),
        why: format!("{why} ({}).", case.cite(note.place)),
        more: String::new(),
    })
}

/// Returns the faults that other programs report when the trouble begins, or at any time if the ring shows none.
fn surroundings(case: &Case, role: Role) -> Vec<Answer> {
    if case.notes.timed.iter().all(|it| it.role() != Some(role)) {
        return Vec::new();
    }
    let seen = Seen::new(case);
    let onset = seen.onset().filter(|it| it.at.is_some()).map(time);
    let all = hypotheses(&seen);
    let is_repaired = |note: &Note| {
        let until = onset.map_or(f64::MAX, |at| at - NOTE_SPAN.1);
        let mut later = case
            .notes
            .timed
            .iter()
            .filter(|it| it.place > note.place && it.at.is_none_or(|at| at.0 <= until));
        later.any(|it| {
            it.role() == Some(Role::Repair) && (&it.host, &it.text) == (&note.host, &note.text)
        })
    };
    let is_timely = |note: &Note| {
        note.at
            .zip(onset)
            .is_none_or(|(at, onset)| (-NOTE_SPAN.1..=NOTE_SPAN.0).contains(&(onset - at.0)))
    };
    let mut told = BTreeSet::new();
    let notes = case
        .notes
        .timed
        .iter()
        .filter(|it| it.role() == Some(role) && is_timely(it));
    let notes: Vec<_> = notes
        .rev()
        .filter(|it| told.insert((it.known.map(|it| it.meaning), &it.host, &it.text)))
        .take(20)
        .collect();
    let mut answers = Vec::new();
    for note in notes.into_iter().rev().filter(|it| !is_repaired(it)) {
        let is_first = answers
            .iter()
            .all(|it: &Answer| it.confidence != Confidence::Certain);
        answers.extend(judge(&seen, all.first(), note, is_first && onset.is_some()));
    }
    answers
}

/// Weighs another program's line against the best explanation of the ring's own. `is_first` says that it precedes any other proof.
fn judge(
    seen: &Seen<'_>,
    best: Option<&Hypothesis>,
    note: &Note,
    is_first: bool,
) -> Option<Answer> {
    let case = seen.case;
    let writer = case
        .writer(note)
        .and_then(|host| seen.logs.iter().find(|it| std::ptr::eq(it.host, host)))
        .map(|it| it.id);
    let is_accused = best.is_some_and(|it| Some(it.node) == writer);
    let is_innocent = best.is_some_and(|it| it.node != ANY) && !is_accused;
    // A line that was there long before, or a bond that has switched over, leaves room for another cause.
    let is_doubt = |it: &Note| {
        let is_earlier = it.text == note.text
            && it.role() == note.role()
            && it
                .at
                .zip(note.at)
                .is_some_and(|(at, own)| own.since(at) > NOTE_SPAN.0 * 2.0);
        it.host == note.host
            && (is_earlier || it.role() == Some(Role::Repair) && it.text.is_empty())
    };
    let is_accused = is_accused && !case.notes.timed.iter().any(is_doubt);
    let (confidence, why) = match note.role() {
        // Of several faults, the first has probably caused the others.
        Some(Role::Fault) if is_accused && is_first => {
            (Confidence::Certain, "Its log says so as the trouble begins")
        }
        Some(Role::Fault) if !is_innocent => (Confidence::Likely, "Its log says so"),
        _ => (Confidence::Possible, "Its log says so"),
    };
    of_note(case, note, confidence, why)
}

/// Another program reports what disturbs a ring.
pub(crate) fn faults(case: &Case) -> Vec<Answer> {
    surroundings(case, Role::Fault)
}

/// Another program reports what may disturb a ring.
pub(crate) fn suspicions(case: &Case) -> Vec<Answer> {
    surroundings(case, Role::Suspect)
}

/// A host was reset. That ends an incident, and is the answer if nothing shows how it began.
pub(crate) fn reset(case: &Case) -> Option<Answer> {
    let note = case
        .notes
        .timed
        .iter()
        .rfind(|it| it.role() == Some(Role::End))?;
    of_note(case, note, Confidence::Likely, "Its log says so")
}
