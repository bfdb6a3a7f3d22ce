//! One benchmark: what it simulates, its results, and whether they differ from the baseline's.

use ringwright_run::bench::sample::float;
use ringwright_step::convergence::{Profile, Scenario, Trial};

use crate::Subject;

/// The mean time between two stalls anywhere in the cluster, in seconds.
pub(crate) const STALL_INTERVAL: u32 = 30;
/// The longest stall, in seconds.
pub(crate) const STALL_MAX: u32 = 10;
/// The runs in which false exclusions are counted.
const STALLING_SEEDS: u64 = 8;
/// The length of each of those runs, in seconds.
const STALLING_SECONDS: u32 = 450;
/// A difference counts if it exceeds this many standard errors. With two, a change that only alters
/// the random draws would be reported for one benchmark in twenty.
const STANDARD_ERRORS: f64 = 3.0;
/// A smaller relative difference never counts.
const CHANGE_MIN: f64 = 0.005;

/// What a benchmark measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantity {
    /// The seconds from a fault until all healthy nodes have the same view.
    Time(Scenario),
    /// The healthy nodes that are excluded per hour while hosts stall.
    Exclusions,
}

impl Quantity {
    pub(crate) const ALL: [Self; 5] = [
        Self::Time(Scenario::ColdStart),
        Self::Time(Scenario::Kill),
        Self::Time(Scenario::Cut),
        Self::Time(Scenario::Heal),
        Self::Exclusions,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Time(scenario) => scenario.as_str(),
            Self::Exclusions => "exclusions",
        }
    }
}

/// A benchmark with its results.
pub(crate) struct Figure<'a> {
    pub(crate) subject: &'a Subject,
    pub(crate) nodes: u32,
    pub(crate) quantity: Quantity,
    /// The result of each seed; infinite if the views never agreed.
    pub(crate) values: Vec<f64>,
    /// The baseline's result of each seed, if it has this benchmark.
    pub(crate) saved: Option<Vec<f64>>,
}

pub(crate) fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / float(values.len() as u64)
}

/// Returns the least difference between the means of two runs of the same seeds that isn't chance.
/// This is a paired t-test.
pub(crate) fn noise(before: &[f64], after: &[f64]) -> f64 {
    let differences: Vec<_> = after.iter().zip(before).map(|(a, b)| a - b).collect();
    let (average, count) = (mean(&differences), float(differences.len() as u64));
    let squares: f64 = differences.iter().map(|it| (it - average).powi(2)).sum();
    let standard_error = (squares / (count - 1.0) / count).sqrt();
    (STANDARD_ERRORS * standard_error).max(CHANGE_MIN * mean(before))
}

/// Returns true if the results of the same seeds differ by more than chance would explain. A result
/// is infinite if the views never agreed.
fn significant_change(before: &[f64], after: &[f64]) -> bool {
    let never = |values: &[f64]| values.iter().filter(|it| it.is_infinite()).count();
    match (never(before), never(after)) {
        (0, 0) => (mean(after) - mean(before)).abs() > noise(before, after),
        (before, after) => before != after,
    }
}

impl<'a> Figure<'a> {
    /// Returns all benchmarks of these protocols and sizes, without results.
    pub(crate) fn all(subjects: &'a [Subject], sizes: &[u32]) -> Vec<Self> {
        let mut sizes = sizes.to_vec();
        sizes.sort_unstable();
        sizes.dedup();
        let mut figures = Vec::new();
        for subject in subjects {
            for &nodes in &sizes {
                figures.extend(Quantity::ALL.map(|quantity| Self {
                    subject,
                    nodes,
                    quantity,
                    values: Vec::new(),
                    saved: None,
                }));
            }
        }
        figures
    }

    pub(crate) fn name(&self) -> String {
        let (subject, quantity) = (&self.subject.name, self.quantity.name());
        format!("{subject}/{quantity}/nodes={}", self.nodes)
    }

    /// Returns the number of runs. The work of a run grows with the square of the nodes.
    pub(crate) fn seeds(&self, chosen: Option<u64>) -> u64 {
        let usual = (6400 / u64::from(self.nodes).pow(2)).clamp(8, 100);
        match self.quantity {
            Quantity::Time(_) => chosen.unwrap_or(usual),
            Quantity::Exclusions => STALLING_SEEDS,
        }
    }

    /// Simulates one seed.
    pub(crate) fn measure(&self, seed: u64) -> f64 {
        let simulate = |scenario, profile, idle_seconds| {
            let trial = Trial {
                scenario,
                profile,
                idle_seconds,
                seed,
            };
            (self.subject.simulate)(self.nodes, &trial)
        };
        if let Quantity::Time(scenario) = self.quantity {
            let seconds = simulate(scenario, Profile::LAN, 0).seconds;
            return seconds.unwrap_or(f64::INFINITY);
        }
        let stalling = Profile {
            stall_interval_s: STALL_INTERVAL * self.nodes,
            stall_max_ms: STALL_MAX * 1000,
            ..Profile::LAN
        };
        let idle = simulate(Scenario::Leave, stalling, STALLING_SECONDS).idle;
        // A cluster that never formed wasn't observed.
        let rate = f64::from(idle.exclusions) * 3600.0 / idle.seconds;
        if rate.is_nan() { f64::INFINITY } else { rate }
    }

    /// Returns the baseline's mean if this run differs from it.
    pub(crate) fn changed_from(&self) -> Option<f64> {
        let saved = self.saved.as_ref()?;
        significant_change(saved, &self.values).then(|| mean(saved))
    }
}
