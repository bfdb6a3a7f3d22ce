//! Finds the most likely causes of problems in a running ring by weighing clues.
//!
//! For every pair of a candidate cause (from `suspects`) and a node, it adds up the weights of the
//! clues that the logs show, and reports the best two.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::clues::{self, Clue};
use super::links::address_or_placeholder;
use super::network::never_heard;
use super::process::{is_last_running, not_running};
use super::quorum::sides;
use super::suspects::{Attribution, Detail, NODE_CLUES, SUSPECTS, Suspect};
use super::view::IncidentView;
use crate::claim::{Claim, Support};
use crate::logs::case::{Case, losses};
use crate::logs::event::LogEvent;
use crate::logs::input::Place;

/// A claim counts as proven if its proof was found, and its weight exceeds that of every other
/// cause by at least this much.
const LEAD_MIN: i32 = 3;

/// A claim counts as an inference if it has at least this weight, and a lead over the other causes.
const LIKELY_MIN: i32 = 4;

/// The node id that stands for "some node" in a hypothesis.
const ANY: u32 = 0;

/// The assumption that a candidate cause applies to a particular node, with the clues for and
/// against it.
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

/// Returns true if the ring had a problem that is worth weighing. That isn't so if another rule
/// explains an outage that only the tools show, or if nothing but a link has changed.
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

/// Converts a hypothesis to an answer. Its strongest clue becomes the evidence, and all clues go
/// into the details.
fn answer(view: &IncidentView<'_>, it: &Hypothesis, support: Support) -> Claim {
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
    // If the node was excluded after missing pings and came straight back, the failure detection
    // was too aggressive.
    let is_false_positive = view.logs.iter().any(|log| {
        log.find(|event| *event == LogEvent::Unpinged(it.node))
            .is_some()
    }) && (clues::CAME_BACK.find)(view, it.node).is_some();
    Claim {
        support,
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

/// Returns the best explanation of the problem in the ring. Unless that is certain, the second best
/// follows as its rival.
pub(crate) fn best_ring_answer(case: &Case) -> Vec<Claim> {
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
        return vec![answer(&view, best, Support::Proof)];
    }
    let mut first = answer(
        &view,
        best,
        if best.weight >= LIKELY_MIN && lead >= 2 {
            Support::Inference
        } else {
            Support::Hint
        },
    );
    let Some(rival) = rival else {
        return vec![first];
    };
    let second = answer(&view, rival, Support::Rival);
    // A cause's check only tells it from the causes after it in the list, so use the check of the
    // earlier one.
    if rival.index < best.index {
        first.check.clone_from(&second.check);
    }
    vec![first, second]
}

/// Returns the node that the best hypothesis blames, if it blames a particular node.
pub(super) fn suspected_node(view: &IncidentView<'_>) -> Option<u32> {
    hypotheses(view)
        .first()
        .map(|it| it.node)
        .filter(|node| *node != ANY)
}
