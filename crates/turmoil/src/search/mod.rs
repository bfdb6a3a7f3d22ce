//! [`Search`], which runs a test under the random faults of many seeds, on all cores.
//!
//! If a seed fails, the search removes one fault after another to find the faults that the failure needs, and prints a command that replays
//! them.

mod fault;
mod trial;

use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fmt, thread};

use ringwright_faults::FaultKind;

use crate::seeds::{self, SEED};
pub use fault::Fault;
pub use trial::{Roster, Trial};

/// The environment variable that selects some of a seed's faults, by their numbers.
const FAULTS: &str = "RINGWRIGHT_FAULTS";

/// A seed that fails, reduced to the faults that the failure needs. Its `Display` output ends with the command that replays it.
#[derive(Clone, Debug, thiserror::Error)]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// The test's error or panic.
    pub error: String,
    /// The faults that the failure needs.
    pub faults: Vec<Fault>,
    /// The network's latency, and the time that a sync takes.
    world: [Duration; 2],
    /// The command that runs the test.
    command: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, error, .. } = self;
        let [latency, sync] = self.world.map(|it| it.as_millis());
        writeln!(f, "seed {seed} fails: {error}")?;
        let faults = match self.faults.len() {
            0 => "without any fault".to_owned(),
            1 => "after this fault:".to_owned(),
            count => format!("after these {count} faults:"),
        };
        writeln!(
            f,
            "with a latency of {latency} ms and syncs of {sync} ms, {faults}"
        )?;
        for fault in &self.faults {
            writeln!(f, "  {fault}")?;
        }
        let numbers: Vec<_> = self.faults.iter().map(|it| it.number.to_string()).collect();
        write!(
            f,
            "replay: {SEED}={seed} {FAULTS}={} {}",
            numbers.join(","),
            self.command
        )
    }
}

/// Runs a test once for each seed, on all cores, and injects the faults that the seed selects.
///
/// If a run fails, the search reduces its faults to those that the failure needs, and prints the command that replays them.
/// `docs/simulating/your-program.md` is the guide.
///
/// # Examples
///
/// ```
/// use ringwright::Node;
/// use ringwright_turmoil::Search;
///
/// async fn service(me: u32) -> turmoil::Result {
///     let peers = (1..=3).map(|id| (id, format!("n{id}:7400")));
///     let _node = Node::builder(me).peers(peers).key([7; 32]).start().await?;
///     std::future::pending().await
/// }
///
/// Search::new(0..1).run(|trial| {
///     let mut sim = trial.builder().build();
///     for me in 1..=3 {
///         trial.host(&mut sim, &format!("n{me}"), move || service(me));
///     }
///     trial.run(&mut sim)
/// });
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Search {
    /// The seeds to try.
    seeds: Range<u64>,
    /// The kinds of fault to draw from.
    kinds: Vec<FaultKind>,
}

impl Search {
    /// Searches these seeds, or only the one in the environment variable `RINGWRIGHT_SEED`.
    pub fn new(seeds: Range<u64>) -> Self {
        let kinds = FaultKind::USUAL.to_vec();
        Self { seeds, kinds }
    }

    /// Sets the kinds of faults. Default: [`FaultKind::USUAL`].
    ///
    /// # Panics
    /// Panics if a kind is hidden from the documentation. Only ringwright's own tests can cause such faults.
    pub fn faults(mut self, kinds: &[FaultKind]) -> Self {
        for kind in kinds {
            let is_supported = fault::SUPPORTED.iter().any(|set| set.contains(kind));
            assert!(is_supported, "a search can't cause `FaultKind::{kind:?}`");
        }
        self.kinds = kinds.to_vec();
        self
    }

    /// Runs `test` once for each seed. The test has to build a simulation, add hosts with [`Trial::host`], call [`Trial::run`], and check
    /// what happened.
    ///
    /// # Panics
    ///
    /// Panics with the [`Failure`] of the lowest seed for which `test` returns an error, panics, or doesn't call [`Trial::run`].
    pub fn run(&self, test: impl Fn(&mut Trial) -> turmoil::Result + Sync) {
        if let Some(failure) = self.find(test) {
            panic!("{failure}");
        }
    }

    /// Like [`Search::run`], but returns the failure.
    ///
    /// # Panics
    /// Panics if `RINGWRIGHT_SEED` or `RINGWRIGHT_FAULTS` holds anything but decimal numbers.
    pub fn find(&self, test: impl Fn(&mut Trial) -> turmoil::Result + Sync) -> Option<Failure> {
        let command = seeds::test_command();
        let disks_of_other_cluster = |seed| {
            let mut earlier = Trial::of_other_cluster(seed);
            // This run only produces the disks of another cluster. If the test fails without faults, it fails again below.
            let _ = catch_unwind(AssertUnwindSafe(|| test(&mut earlier)));
            earlier.disks()
        };
        let mut foreign = BTreeMap::new();
        if fault::FOREIGN.iter().any(|it| self.kinds.contains(it)) {
            foreign = disks_of_other_cluster(u64::MAX);
        }
        let attempt = |seed, only: Option<Vec<usize>>| {
            let run = |foreign| {
                let mut trial = Trial::new(seed, &self.kinds);
                (trial.only, trial.foreign) = (only.clone(), foreign);
                (catch_unwind(AssertUnwindSafe(|| test(&mut trial))), trial)
            };
            let (mut result, mut trial) = run(foreign.clone());
            // A test may choose its hosts by the seed.
            if trial.lacks_foreign_disk() {
                (result, trial) = run(disks_of_other_cluster(seed));
            }
            let error = match result {
                Ok(Ok(())) if !trial.has_run => {
                    "the test hasn't called `Trial::run`, so it had no faults".into()
                }
                Ok(result) => result.err()?.to_string(),
                Err(panic) => ringwright_faults::panic_text(&*panic).to_owned(),
            };
            Some(Failure {
                seed,
                error,
                faults: trial.faults,
                world: [trial.latency, trial.sync_time],
                command: command.clone(),
            })
        };
        let first = match seeds::selected() {
            Some(seed) => match selected_faults() {
                None => attempt(seed, None),
                only => return attempt(seed, only),
            },
            None => self.lowest_failure(|seed| attempt(seed, None)),
        };
        first.map(|failure| shrink(failure, |seed, only| attempt(seed, Some(only))))
    }

    /// Returns the failure of the lowest seed, whatever the number of cores.
    fn lowest_failure(&self, attempt: impl Fn(u64) -> Option<Failure> + Sync) -> Option<Failure> {
        let [next, end] = [self.seeds.start, self.seeds.end].map(AtomicU64::new);
        let work = || {
            let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
            let mut seeds = seeds.take_while(|seed| *seed < end.load(Ordering::Relaxed));
            let failure = seeds.find_map(&attempt)?;
            end.fetch_min(failure.seed, Ordering::Relaxed);
            Some(failure)
        };
        let cores = thread::available_parallelism().map_or(1, usize::from);
        thread::scope(|scope| {
            let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
            let found = workers
                .into_iter()
                .filter_map(|it| it.join().expect("attempts catch panics"));
            found.min_by_key(|failure| failure.seed)
        })
    }
}

/// Returns the numbers of the faults that the environment selects, if it selects any.
fn selected_faults() -> Option<Vec<usize>> {
    let list = std::env::var(FAULTS).ok()?;
    let numbers = list.split_terminator(',').map(str::parse);
    let numbers = numbers.collect::<Result<_, _>>();
    Some(numbers.unwrap_or_else(|_| panic!("{FAULTS}={list}: not decimal numbers with commas")))
}

/// Leaves out one fault after another, and keeps each smaller set with which the test still fails.
fn shrink(mut failure: Failure, attempt: impl Fn(u64, Vec<usize>) -> Option<Failure>) -> Failure {
    loop {
        let before: Vec<usize> = failure.faults.iter().map(|it| it.number).collect();
        for &spared in &before {
            let rest = failure.faults.iter().map(|it| it.number);
            let rest = rest.filter(|it| *it != spared).collect();
            failure = attempt(failure.seed, rest).unwrap_or(failure);
        }
        if failure.faults.len() == before.len() {
            return failure;
        }
    }
}
