//! The first paragraphs of the comparison's report, which say which protocol is faster in which
//! scenario.
//!
//! The sentences are generated from the measurements, so they also name the scenarios in which
//! ringwright loses.

use ringwright_run::bench::convergence::Summary;
use ringwright_run::bench::table;
use ringwright_sims::convergence::{Profile, Scenario};

use super::document::Document;
use super::runs::Runs;
use crate::compare::plan::{ProtocolInfo, Results};

/// A protocol counts as better only if the other's figure is this many times its own.
const MARGIN: f64 = 1.2;

/// Lists a figure of each protocol, the lowest first.
fn ranking(
    runs: &Runs<'_>,
    figure: impl Fn(&Summary) -> Option<f64>,
    show: fn(f64) -> String,
) -> String {
    let all = runs.by_protocol().into_iter();
    let mut all: Vec<_> = all
        .filter_map(|(protocol, summary)| Some((protocol, figure(&summary)?)))
        .collect();
    all.sort_by(|one, other| one.1.total_cmp(&other.1));
    let words = all
        .into_iter()
        .map(|(protocol, figure)| format!("{} for {}", show(figure), protocol.name));
    words.collect::<Vec<_>>().join(", ")
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "`ranking` also takes figures that can be missing"
)]
fn median(summary: &Summary) -> Option<f64> {
    Some(summary.times().median())
}

/// Says how long a lost node takes, and in which scenarios each of ringwright's modes loses.
pub(super) fn describe_scenarios(
    document: &mut Document,
    nodes: u32,
    profile: Profile,
    runs: &Runs<'_>,
) {
    let scenarios = runs.group_by(|job| job.trial.scenario);
    let (scenario, shown) = scenarios
        .iter()
        .find(|(it, _)| *it == Scenario::Cut)
        .unwrap_or(&scenarios[0]);
    let measure = if scenario.is_lasting() {
        "time without a common view"
    } else {
        "time until the healthy nodes agree"
    };
    let has_ours = runs.protocols.iter().any(ProtocolInfo::is_ours);
    let modes = if has_ours {
        " `fast` and `patient` are ringwright's two modes."
    } else {
        ""
    };
    document.text(format!(
        "When {}, the median {measure} is {}. That is with {nodes} nodes at their default timers, on a network with {profile}.{modes}",
        scenario.description(),
        ranking(shown, median, table::seconds)
    ));
    if *scenario == Scenario::Cut {
        let median = |summary: &Summary| Some(summary.cut_off_times().median());
        document.text(format!(
            "The time until that node gives up quorum, or with gossip sees no majority, is {}.",
            ranking(shown, median, table::seconds)
        ));
    }
    for ours in runs.protocols.iter().filter(|it| it.is_ours()) {
        let defeat = |(scenario, runs): &(Scenario, Runs<'_>)| {
            Some(format!(
                "{scenario} ({})",
                describe_faster_rival(ours, runs)?
            ))
        };
        let defeats: Vec<_> = scenarios.iter().filter_map(defeat).collect();
        if !defeats.is_empty() {
            document.text(format!(
                "ringwright's {} mode loses in: {}.",
                ours.name,
                defeats.join("; ")
            ));
        }
    }
}

/// Names the other program that beats `ours` in one scenario, with both times. Returns `None` if no
/// program does.
fn describe_faster_rival(ours: &ProtocolInfo, runs: &Runs<'_>) -> Option<String> {
    let own = median(&runs.of_protocol(ours).summary()?)?;
    let others = runs
        .by_protocol()
        .into_iter()
        .filter(|(it, _)| !it.is_ours());
    let others = others.filter_map(|(protocol, summary)| Some((protocol, median(&summary)?)));
    let (best, time) = others.min_by(|one, other| one.1.total_cmp(&other.1))?;
    let [shown, own_shown] = [time, own].map(table::seconds);
    (time * MARGIN < own).then(|| format!("{} {shown} against {own_shown}", best.name))
}

/// Reports the time and traffic at the largest cluster size that was measured for all protocols.
pub(super) fn describe_largest_size(document: &mut Document, runs: &Runs<'_>) {
    let kills = runs
        .filter(|job| job.trial.scenario == Scenario::Kill)
        .group_by(|job| job.nodes);
    if let Some((nodes, runs)) = kills
        .iter()
        .max_by_key(|(nodes, runs)| (runs.by_protocol().len(), *nodes))
    {
        document.text(format!(
            "With {nodes} nodes, agreeing on a killed process takes {}. The bytes that an idle node sends each second are {}.",
            ranking(runs, median, table::seconds),
            ranking(runs, |it| it.idle_bytes(*nodes), table::format_count)
        ));
    }
}

/// Warns that Totem rings and gossip protocols give different guarantees.
pub(super) fn describe_guarantees(document: &mut Document, results: &Results) {
    if results.protocols.iter().any(|it| !it.is_ring) {
        document.text(
            "Gossip promises no agreement: its nodes may see changes in different orders, and their views only happen to become equal. \
             The members of a Totem ring install the same numbered view, which quorum and ordered messages rely on. In return, gossip \
             never stops while its views differ. A protocol that is faster at its defaults may only be tuned more aggressively; the \
             study `trade-off` shows what that costs.",
        );
    }
}
