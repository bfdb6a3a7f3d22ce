//! Runs the schedules of one class of fault, and sums up their effects.
//!
//! The module `pool` calls [`count`] for chunks of seeds in parallel, and merges the results.

use std::collections::BTreeMap;
use std::ops::Range;

use ringwright_step::Step;
use ringwright_step::scenario::{Case, Run};
use ringwright_step::sweep::Tally;
use ringwright_step::timeline::{Outcome, View};

use super::builder::draw;
use super::cache::{CachedResult, ClassResults, ScheduleKey};
use super::effect::{Counts, RunEffect, running_at_end};
use super::remedy::script_with_restarts;
use super::{Fault, Question, Remedy};

/// The maximum number of times that a service manager restarts a daemon in one schedule.
const RESTARTS_MAX: usize = 8;

/// The results of the schedules of one class.
#[derive(Clone, Debug, Default)]
pub(crate) struct FaultSummary {
    /// The number of runs by effect.
    pub(crate) counts: Counts,
    /// Each distinct final outcome, with its number of runs and its lowest seed.
    pub(crate) outcomes: BTreeMap<Outcome, Tally>,
    /// The lowest seed that ended with the symptom.
    pub(crate) lasting: Option<u64>,
    /// The lowest seed with the symptom for a while only.
    pub(crate) passing: Option<u64>,
}

impl FaultSummary {
    fn add(&mut self, seed: u64, effect: RunEffect) {
        self.counts.merge(&effect.counts);
        let keep = |slot: &mut Option<u64>, shown: u64| {
            if shown > 0 {
                *slot = Some(slot.map_or(seed, |known| known.min(seed)));
            }
        };
        keep(&mut self.lasting, effect.counts.lasting);
        keep(&mut self.passing, effect.counts.passing);
        let tally = self.outcomes.entry(effect.outcome);
        let tally = tally.or_insert(Tally { count: 0, seed });
        tally.count += 1;
        tally.seed = tally.seed.min(seed);
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.counts.merge(&other.counts);
        for (outcome, more) in other.outcomes {
            let tally = self.outcomes.entry(outcome);
            let tally = tally.or_insert(Tally { count: 0, ..more });
            tally.count += more.count;
            tally.seed = tally.seed.min(more.seed);
        }
        let least = |slot: &mut Option<u64>, other: Option<u64>| {
            *slot = slot.iter().copied().chain(other).min();
        };
        least(&mut self.lasting, other.lasting);
        least(&mut self.passing, other.passing);
    }

    /// Returns true if a node's daemon has ended in some run.
    pub(crate) fn ends_daemon(&self, node: u32) -> bool {
        let mut views = self.outcomes.keys().map(|outcome| outcome.0.get(&node));
        views.any(|view| view == Some(&View::Dead))
    }

    /// Returns the outcomes, the most frequent first.
    pub(crate) fn outcomes_by_frequency(&self) -> Vec<(&Outcome, Tally)> {
        let mut ends: Vec<_> = self
            .outcomes
            .iter()
            .map(|(end, tally)| (end, *tally))
            .collect();
        ends.sort_by_key(|(_, tally)| std::cmp::Reverse(tally.count));
        ends
    }
}

/// Runs a range of seeds with remedies applied. `question` must already include the remedies' files
/// and versions.
pub(crate) fn count(
    question: &Question,
    fault: &Fault,
    remedies: &[Remedy],
    seeds: Range<u64>,
    results: &ClassResults,
) -> FaultSummary {
    let mut summary = FaultSummary::default();
    for seed in seeds {
        let mut case = draw(question, fault, seed);
        for remedy in remedies {
            remedy.apply_to_case(&mut case, question.token);
        }
        let expected_running = running_at_end(&case);
        let get = |case: &Case| {
            let schedule = ScheduleKey {
                script: case.script.clone(),
                until: case.until,
                expected_running: expected_running.clone(),
            };
            results.get(seed, schedule, || {
                let timeline = run(case).timeline;
                CachedResult {
                    effect: RunEffect::new(&timeline, &expected_running, question),
                    restarted: script_with_restarts(case, &timeline),
                }
            })
        };
        let mut known = get(&case);
        // A restart changes the schedule, and the daemon may fail again, so repeat until no restart
        // is added.
        if remedies.contains(&Remedy::RestartOnFailure) {
            for _ in 0..RESTARTS_MAX {
                let Some(script) = known.restarted.take() else {
                    break;
                };
                case.script = script;
                known = get(&case);
            }
        }
        summary.add(seed, known.effect);
    }
    summary
}

/// Runs a case to its end.
pub(crate) fn evaluate(question: &Question, case: &Case) -> (Run, RunEffect) {
    let run = run(case);
    let effect = RunEffect::new(&run.timeline, &running_at_end(case), question);
    (run, effect)
}

fn run(case: &Case) -> Run {
    case.run::<Step>()
}
