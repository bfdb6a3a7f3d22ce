//! Finds the most likely causes of problems in a running ring by weighing clues.
//!
//! For every pair of a candidate cause (from `suspects`) and a node, it adds up the weights of the clues that the logs show, and reports
//! the best two. It also relates the messages of other programs, such as the kernel, to the start of the problem.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::clues::{self, Clue};
use super::links::address_or_placeholder;
use super::network::never_heard;
use super::process::{is_last_running, not_running};
use super::quorum::sides;
use super::suspects::{Attribution, Detail, NODE_CLUES, SUSPECTS, Suspect};
use super::view::{IncidentView, time};
use crate::answer::{Answer, Confidence};
use crate::logs::case::{Case, losses};
use crate::logs::event::LogEvent;
use crate::logs::input::Place;
use crate::logs::known::Role;
use crate::logs::notes::Note;

/// An answer is certain if its proof was found, and its weight exceeds that of every other cause by at least this much.
const LEAD_MIN: i32 = 3;

/// An answer is likely if it has at least this weight, and a lead over the other causes.
const LIKELY_MIN: i32 = 4;

/// Another program's log line may explain a problem that begins up to `.0` seconds after the line, or up to `.1` seconds before it.
const NOTE_SPAN: (f64, f64) = (60.0, 15.0);

/// The node id that stands for "some node" in a hypothesis.
const ANY: u32 = 0;

/// The assumption that a candidate cause applies to a particular node, with the clues for and against it.
struct Hypothesis {
    /// The index in [`SUSPECTS`].
    index: usize,
    /// The suspected node, or [`ANY`].
    node: u32,
    /// The cause's base weight plus the weights of all clues found.
    weight: i32,
    /// The clues that were found: weight, text, and the line that shows it.
    found: Vec<(i32, &'static str, Place)>,
    /// True if a clue was found that no other cause explains.
    is_proven: bool,
}

impl Hypothesis {
    fn suspect(&self) -> &'static Suspect {
        &SUSPECTS[self.index]
    }
}

/// Returns the hypotheses with any support, the best first.
fn hypotheses(view: &IncidentView<'_>) -> Vec<Hypothesis> {
    // Many causes share clues, so each clue is evaluated once per node.
    let mut known: BTreeMap<(&str, u32), Option<Place>> = BTreeMap::new();
    let mut all = Vec::new();
    for node in view.nodes().into_iter().chain([ANY]) {
        let mut find = |clue: &Clue| {
            let asked = if clue.is_about_node { node } else { ANY };
            let lacks_node = clue.is_about_node && node == ANY;
            *known
                .entry((clue.says, asked))
                .or_insert_with(|| (!lacks_node).then(|| (clue.find)(view, node))?)
        };
        for (index, suspect) in SUSPECTS.iter().enumerate() {
            let fits = suspect.attribution
                != if node == ANY {
                    Attribution::Node
                } else {
                    Attribution::Nobody
                };
            if !fits
                || !suspect.needs.is_empty() && !suspect.needs.iter().any(|it| find(it).is_some())
            {
                continue;
            }
            let clues = suspect.clues.iter().chain(NODE_CLUES);
            let found: Vec<_> = clues
                .filter_map(|(clue, weight)| Some((clue, *weight, find(clue)?)))
                .collect();
            let points_to_it = |(clue, weight, _): &(&Clue, i32, Place)| {
                clue.is_about_node
                    && (*weight > 3
                        || NODE_CLUES.iter().any(|(who, _)| who.says == clue.says)
                        || clue.says == clues::ASKS.says)
                    && *weight > 0
            };
            // A node is only named if some clue points to it in particular.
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

/// Returns true if the ring had a problem that is worth weighing. That isn't so if another rule explains an outage that only the tools
/// show, or if nothing but a link has changed.
fn has_trouble(view: &IncidentView<'_>) -> bool {
    let case = view.case;
    if let Some(outage) = case
        .outage
        .as_ref()
        .filter(|it| it.at.is_none() && !it.orderly)
    {
        let is_known = sides(case).len() > 2 || is_last_running(case, outage);
        let is_alive = outage
            .outside
            .iter()
            .any(|node| (clues::RUNS_ALONE.find)(view, *node).is_some());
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
    view.logs
        .iter()
        .any(|log| !log.losses.is_empty() || log.find(is_sign).is_some())
        || view.logs.iter().any(|log| {
            (clues::RESTARTS.find)(view, log.id)
                .or_else(|| (clues::NO_DAEMON.find)(view, log.id))
                .is_some()
        })
        || view.downs.iter().any(|it| {
            it.up.is_none()
                && view
                    .log(it.by)
                    .is_some_and(|log| log.find(|it| matches!(it, LogEvent::NoLinks(_))).is_some())
        })
}

/// Returns the text that replaces `DETAIL` in the cause of a hypothesis.
fn detail(view: &IncidentView<'_>, it: &Hypothesis) -> String {
    match it.suspect().detail {
        Detail::Nothing => String::new(),
        Detail::Pause => match clues::pauses(view, it.node)
            .iter()
            .map(|it| it.1)
            .max_by(f64::total_cmp)
        {
            Some(seconds) if seconds > 0.0 => format!(" for up to {seconds:.1} s"),
            _ => ", or it hung".into(),
        },
        Detail::Absence => {
            let links: BTreeSet<u8> = view
                .downs
                .iter()
                .filter(|down| down.ends_at(it.node))
                .map(|it| it.link)
                .collect();
            let drops = view.others(it.node).map(|log| {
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

/// Replaces the placeholders in one of a cause's texts.
fn fill_placeholders(view: &IncidentView<'_>, it: &Hypothesis, text: &str) -> String {
    let case = view.case;
    let both = match &clues::paused_together(view)[..] {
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
        view.name(it.node)
    };
    let text = text.replace("DETAIL", &detail(view, it)).replace(
        "MTU_KEY",
        if case.uses_knet() {
            "knet_mtu"
        } else {
            "netmtu"
        },
    );
    let text = text.replace(
        "ADDRESS",
        &address_or_placeholder(case, Some(it.node).filter(|it| case.nodes.contains(it))),
    );
    let text = text.replace("BOTH", &both).replace("NODE", &name);
    text.strip_prefix("some")
        .map_or_else(|| text.clone(), |rest| format!("Some{rest}"))
}

/// Converts a hypothesis to an answer. Its strongest clue becomes the evidence, and all clues go into the details.
fn answer(view: &IncidentView<'_>, it: &Hypothesis, confidence: Confidence) -> Answer {
    let line =
        |(_, says, place): &(i32, &str, Place)| format!("{says} ({}).", view.case.cite(*place));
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
    // If the node was excluded after missing pings and came straight back, the failure detection was too aggressive.
    let is_false_positive = view.logs.iter().any(|log| {
        log.find(|event| *event == LogEvent::Unpinged(it.node))
            .is_some()
    }) && (clues::CAME_BACK.find)(view, it.node).is_some();
    Answer {
        confidence,
        cause: fill_placeholders(view, it, suspect.cause),
        check: fill_placeholders(view, it, suspect.check),
        remedy: if is_false_positive && suspect.detail != Detail::Nothing {
            "Raise `detect_unreachable`, or set `failure_detection: patient`.".into()
        } else {
            fill_placeholders(view, it, suspect.remedy)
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

/// Returns the best explanation of the problem in the ring. Unless that is certain, the second best follows as its rival.
pub(crate) fn best_ring_answer(case: &Case) -> Vec<Answer> {
    let view = IncidentView::new(case);
    let all = if has_trouble(&view) {
        hypotheses(&view)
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
        return vec![answer(&view, best, Confidence::Certain)];
    }
    let mut first = answer(
        &view,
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
    let second = answer(&view, rival, Confidence::Rival);
    // A cause's check only tells it from the causes after it in the list, so use the check of the earlier one.
    if rival.index < best.index {
        first.check.clone_from(&second.check);
    }
    vec![first, second]
}

/// Converts a known line of another program to an answer.
fn answer_from_note(case: &Case, note: &Note, confidence: Confidence, why: &str) -> Option<Answer> {
    let known = note.known?;
    Some(Answer {
        confidence,
        cause: case.fill_placeholders(note, known.meaning),
        check: case.fill_placeholders(note, known.check),
        remedy: case.fill_placeholders(note, known.remedy),
        why: format!("{why} ({}).", case.cite(note.place)),
        more: String::new(),
    })
}

/// Returns answers for the lines with this role that other programs logged when the ring's problem began. If the ring shows no problem,
/// lines at any time count.
fn answers_from_other_programs(case: &Case, role: Role) -> Vec<Answer> {
    if case.notes.timed.iter().all(|it| it.role() != Some(role)) {
        return Vec::new();
    }
    let view = IncidentView::new(case);
    let onset = view.onset().filter(|it| it.at.is_some()).map(time);
    let all = hypotheses(&view);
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
        answers.extend(rate_foreign_line(
            &view,
            all.first(),
            note,
            is_first && onset.is_some(),
        ));
    }
    answers
}

/// Rates another program's line by whether it comes from the node that the `best` hypothesis suspects. `is_first` is true if no earlier
/// line was rated as certain.
fn rate_foreign_line(
    view: &IncidentView<'_>,
    best: Option<&Hypothesis>,
    note: &Note,
    is_first: bool,
) -> Option<Answer> {
    let case = view.case;
    let writer = case
        .host_that_logged(note)
        .and_then(|host| view.logs.iter().find(|it| std::ptr::eq(it.host, host)))
        .map(|it| it.id);
    let is_suspected = best.is_some_and(|it| Some(it.node) == writer);
    let is_other_suspected = best.is_some_and(|it| it.node != ANY) && !is_suspected;
    // A line that also occurred long before, or a bond that has failed over, makes it doubtful that this line is the cause.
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
    let is_suspected = is_suspected && !case.notes.timed.iter().any(is_doubt);
    let (confidence, why) = match note.role() {
        // Of several faults, the first has probably caused the others.
        Some(Role::Fault) if is_suspected && is_first => {
            (Confidence::Certain, "Its log says so as the trouble begins")
        }
        Some(Role::Fault) if !is_other_suspected => (Confidence::Likely, "Its log says so"),
        _ => (Confidence::Possible, "Its log says so"),
    };
    answer_from_note(case, note, confidence, why)
}

/// Another program reports a fault that is known to disturb a ring.
pub(crate) fn reported_faults(case: &Case) -> Vec<Answer> {
    answers_from_other_programs(case, Role::Fault)
}

/// Another program reports something that may disturb a ring.
pub(crate) fn reported_suspicions(case: &Case) -> Vec<Answer> {
    answers_from_other_programs(case, Role::Suspect)
}

/// A host was reset. That ends an incident, and is the answer if nothing shows how it began.
pub(crate) fn reset(case: &Case) -> Option<Answer> {
    let note = case
        .notes
        .timed
        .iter()
        .rfind(|it| it.role() == Some(Role::End))?;
    answer_from_note(case, note, Confidence::Likely, "Its log says so")
}
