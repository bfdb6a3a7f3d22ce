//! Runs many seeds of one [`scenario`](crate::scenario), and counts how often each outcome occurs.
//!
//! `ringwright sim sweep` and the scenario tests use it. No history is kept, so the number of seeds
//! isn't limited by memory.

use std::ops::Range;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use crate::scenario::{Case, Run};
use crate::timeline::Outcome;
use crate::world::World;

/// The number of runs by outcome. Summaries of parts of a range of seeds can be merged in any
/// order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// The number of runs.
    pub runs: u64,
    /// How often each [observed](Run::seen) outcome occurred.
    pub outcomes: VecMap<Outcome, Tally>,
    /// How often each expectation was unmet or each property violated. The keys omit the times, so
    /// that equal failures are counted together.
    pub failures: VecMap<String, Tally>,
}

/// How many runs had one result, and a seed that reproduces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// The number of runs.
    pub count: u64,
    /// The lowest seed among these runs.
    pub seed: u64,
}

impl Summary {
    /// Adds a run.
    pub fn add(&mut self, seed: u64, run: Run) {
        self.runs += 1;
        let once = Tally { count: 1, seed };
        let unmet = run.unmet.into_iter().map(|unmet| {
            let line = unmet.split("; ").next().unwrap_or_default();
            format!("not met: {line}")
        });
        let broken = run
            .violation
            .map(|violation| format!("broken: {}", violation.property));
        for failure in unmet.chain(broken) {
            tally(&mut self.failures, failure, once);
        }
        tally(&mut self.outcomes, run.seen, once);
    }

    /// Adds the summary of other seeds.
    pub fn merge(&mut self, other: Self) {
        self.runs += other.runs;
        for (outcome, count) in other.outcomes {
            tally(&mut self.outcomes, outcome, count);
        }
        for (failure, count) in other.failures {
            tally(&mut self.failures, failure, count);
        }
    }

    /// Returns the share of runs with matching outcomes, 0 to 1.
    #[must_use]
    pub fn share(&self, is_it: impl Fn(&Outcome) -> bool) -> f64 {
        let such = self.outcomes.iter().filter(|(outcome, _)| is_it(outcome));
        let such: u64 = such.map(|(_, tally)| tally.count).sum();
        ratio(such, self.runs)
    }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "counts of runs are far below 2^52"
)]
fn ratio(part: u64, whole: u64) -> f64 {
    part as f64 / whole.max(1) as f64
}

/// Adds `more` to the tally for `key`.
fn tally<K: Ord>(tallies: &mut VecMap<K, Tally>, key: K, more: Tally) {
    let known = tallies.entry(key).or_insert(Tally { count: 0, ..more });
    known.count += more.count;
    known.seed = known.seed.min(more.seed);
}

/// Runs a range of seeds on this thread. `draw` creates the case of a seed, for example
/// [`Scenario::case`](crate::scenario::Scenario::case).
///
/// Threads that each run a part of the range and [merge](Summary::merge) their summaries get the
/// same result.
pub fn run<W: World>(seeds: Range<u64>, draw: impl Fn(u64) -> Case) -> Summary {
    let mut summary = Summary::default();
    for seed in seeds {
        summary.add(seed, draw(seed).run::<W>());
    }
    summary
}
