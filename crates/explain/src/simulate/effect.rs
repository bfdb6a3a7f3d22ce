//! Measures the effects of one simulated run: whether it shows the symptom, a split brain, or a
//! loss of quorum.
//!
//! The effects are read from the run's timeline, and the module `summary` sums them over many runs.

use std::collections::BTreeSet;

use ringwright_step::scenario::Case;
use ringwright_step::script::{Script, ScriptCommand};
use ringwright_step::timeline::{Lane, Micros, Outcome, Span, State, Timeline};
use ringwright_totem::Instant;
use serde::Serialize;

use super::Question;
use super::symptom::{Symptom, is_together};

/// The minimum duration of an effect that counts, µs.
const DURATION_MIN: Micros = 500_000;

/// The time that nodes get to find each other after a start, in µs, before being apart counts as a
/// symptom.
const JOIN_TIME: Micros = 1_000_000;
/// Like [`JOIN_TIME`], with knet, whose links need three answered pings first.
const JOIN_TIME_ON_KNET: Micros = 5_000_000;

/// The effect of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunEffect {
    /// The final output of the tools.
    pub(crate) outcome: Outcome,
    /// Counts for this one run.
    pub(crate) counts: Counts,
}

/// Numbers of runs by effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Counts {
    /// All runs.
    pub(crate) runs: u64,
    /// Runs that ended with the symptom.
    pub(crate) lasting: u64,
    /// Runs that had the symptom for a while only.
    pub(crate) passing: u64,
    /// Runs that ended with a split cluster.
    pub(crate) apart: u64,
    /// Runs that had two quorate sides at once.
    pub(crate) split_brain: u64,
    /// Runs that had two holders of the floating address at once.
    pub(crate) two_addresses: u64,
    /// Runs that ended without a quorate node.
    pub(crate) no_quorum: u64,
}

impl Counts {
    /// Returns true if all runs had the same effects.
    pub(crate) fn is_uniform(&self) -> bool {
        let effects = [
            self.lasting,
            self.passing,
            self.apart,
            self.split_brain,
            self.two_addresses,
            self.no_quorum,
        ];
        effects
            .iter()
            .all(|&count| count == 0 || count == self.runs)
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.runs += other.runs;
        self.lasting += other.lasting;
        self.passing += other.passing;
        self.apart += other.apart;
        self.split_brain += other.split_brain;
        self.two_addresses += other.two_addresses;
        self.no_quorum += other.no_quorum;
    }
}

impl RunEffect {
    pub(crate) fn new(timeline: &Timeline, running: &BTreeSet<u32>, question: &Question) -> Self {
        let symptom = question.target_symptom();
        let outcome = timeline.outcome();
        let split = split_brain(timeline) > 0;
        let lasting = match symptom {
            Symptom::SplitBrain => split,
            symptom => symptom.is_shown(&outcome, running),
        };
        let started = all_started_at(timeline, running);
        let started = started
            + if question.is_knet {
                JOIN_TIME_ON_KNET
            } else {
                JOIN_TIME
            };
        let shown =
            |at: Micros| at >= started && symptom.is_shown(&timeline.outcome_at(at), running);
        let counts = Counts {
            runs: 1,
            lasting: lasting.into(),
            passing: (!lasting && longest_period(timeline, shown) >= DURATION_MIN).into(),
            apart: (!is_together(&outcome, running)).into(),
            split_brain: split.into(),
            two_addresses: (longest_period(timeline, |at| holders(timeline, at) > 1) > 0).into(),
            no_quorum: (outcome.quorate_groups() == 0).into(),
        };
        Self { outcome, counts }
    }
}

/// Returns the nodes that should be running at the end of the script.
pub(crate) fn running_at_end(case: &Case) -> BTreeSet<u32> {
    expected_running(&case.script)
}

fn expected_running(script: &Script) -> BTreeSet<u32> {
    let mut running = BTreeSet::new();
    for (_, command) in script {
        match command {
            ScriptCommand::Start { node, .. } | ScriptCommand::Restart(node) => {
                running.insert(node.0);
            }
            ScriptCommand::Crash(node) | ScriptCommand::Leave(node) => {
                running.remove(&node.0);
            }
            _ => {}
        }
    }
    running
}

/// Returns the time when all nodes had been started.
fn all_started_at(timeline: &Timeline, running: &BTreeSet<u32>) -> Micros {
    let lanes = timeline
        .lanes
        .iter()
        .filter(|lane| running.contains(&lane.node));
    let first = lanes.filter_map(|lane| lane.spans.iter().find(|span| span.state != State::Off));
    first.map(|span| span.from).max().unwrap_or(0)
}

/// Returns the longest uninterrupted time for which a condition holds, µs.
fn longest_period(timeline: &Timeline, holds: impl Fn(Micros) -> bool) -> Micros {
    let mut ends = timeline.changes();
    ends.push(timeline.until);
    let (mut longest, mut now) = (0, 0);
    for pair in ends.windows(2) {
        now = if holds(pair[0]) {
            now + pair[1] - pair[0]
        } else {
            0
        };
        longest = longest.max(now);
    }
    longest
}

fn span_at(lane: &Lane, at: Micros) -> Option<&Span> {
    let next = lane.spans.partition_point(|span| span.to <= at);
    lane.spans.get(next).or(lane.spans.last())
}

/// Returns the number of machines that have the floating address at this time.
fn holders(timeline: &Timeline, at: Micros) -> usize {
    let spans = timeline.lanes.iter().filter_map(|lane| span_at(lane, at));
    spans.filter(|span| span.floating).count()
}

/// Returns the longest time, in µs, for which two groups without a common member are quorate. Nodes
/// that are paused or can't receive don't count as a group, because they only show an old state.
fn split_brain(timeline: &Timeline) -> Micros {
    longest_period(timeline, |at| {
        let mut groups: BTreeSet<&[u32]> = BTreeSet::new();
        for lane in &timeline.lanes {
            let Some(span) = span_at(lane, at) else {
                continue;
            };
            let acts = span.settled && !matches!(span.state, State::Paused | State::SendOnly);
            if span.quorate && acts && span.members.contains(&lane.node) {
                groups.insert(&span.members);
            }
        }
        let groups: Vec<&[u32]> = groups.into_iter().collect();
        let disjoint = |a: &[u32], b: &[u32]| a.iter().all(|node| !b.contains(node));
        let mut pairs = groups.iter().enumerate();
        pairs.any(|(index, a)| groups[index + 1..].iter().any(|b| disjoint(a, b)))
    })
}

/// Returns the time of a script's last command.
pub(crate) fn last_command(script: &Script) -> Instant {
    script.last().map_or(Instant::ZERO, |(at, _)| *at)
}
