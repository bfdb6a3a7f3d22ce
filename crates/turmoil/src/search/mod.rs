//! [`Search`], which runs a test under the random faults of many seeds, on all cores.
//!
//! If a seed fails, the search repeats it (`run`), reduces it (`shrink`), and reports it
//! (`failure`, `page`).

mod failure;
mod fault;
mod film;
mod machines;
mod network;
mod page;
mod run;
mod schedule;
mod shrink;
mod summary;
mod switch;
mod text;
mod traffic;
mod trial;
mod variant;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use ringwright_faults::FaultKind;

use crate::resources::Resource;
use crate::seeds;
pub use failure::Failure;
pub use fault::Fault;
pub use machines::Roster;
use run::{Run, Runner, Test, announce};
pub use summary::Summary;
pub use trial::Trial;
use variant::{FAULTS, Variant};

/// The default of [`Search::time_limit`].
const TIME_LIMIT: Duration = Duration::from_secs(30);
/// The first so many seeds are run twice.
const REPEATED_FIRST: u64 = 2;
/// After them, one seed in so many is run twice.
const REPEATED_INTERVAL: u64 = 50;
/// The real time between two reports of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// Runs a test once for each seed, on all cores, and injects the faults that the seed selects.
///
/// If a run fails, the search reduces its faults to those that the failure needs, and prints the
/// command that replays them. `docs/simulating/your-program.md` is the guide.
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
    seeds: Range<u64>,
    /// The kinds of fault to draw from.
    kinds: Vec<FaultKind>,
    /// The conditions that some seed has to reach.
    required: Vec<&'static str>,
    /// The real time for which the simulated time may stand still.
    time_limit: Duration,
}

impl Search {
    /// Searches these seeds, unless the environment asks for other seeds:
    ///
    /// | variable | each search tries |
    /// |---|---|
    /// | `RINGWRIGHT_SEED=7` | only this seed, whatever the other variables say |
    /// | `RINGWRIGHT_SEEDS=1000` | so many seeds, from the start of its range |
    /// | `RINGWRIGHT_SEEDS=500..900` | these seeds |
    /// | `RINGWRIGHT_SECONDS=600` | one seed after another for so much real time; with `RINGWRIGHT_SEEDS`, at most those seeds |
    ///
    /// # Panics
    /// Panics if the range is empty.
    pub fn new(seeds: Range<u64>) -> Self {
        assert!(
            !seeds.is_empty(),
            "a search needs at least one seed, but {seeds:?} has none"
        );
        let kinds = FaultKind::USUAL.to_vec();
        Self {
            seeds,
            kinds,
            required: Vec::new(),
            time_limit: TIME_LIMIT,
        }
    }

    /// Sets the kinds of faults. Default: [`FaultKind::USUAL`].
    ///
    /// # Panics
    /// Panics if a kind is hidden from the documentation. Only ringwright's own tests can cause
    /// such faults.
    pub fn faults(mut self, kinds: &[FaultKind]) -> Self {
        for kind in kinds {
            let is_supported = fault::SUPPORTED.iter().any(|set| set.contains(kind));
            assert!(is_supported, "a search can't cause `FaultKind::{kind:?}`");
        }
        self.kinds = kinds.to_vec();
        self
    }

    /// Fails the search unless some seed calls `ringwright::simulation::reached` or `fault_point`
    /// with this name. A replay is exempt, and so is a search that the environment has cut to fewer
    /// seeds.
    pub fn must_reach(mut self, name: &'static str) -> Self {
        self.required.push(name);
        self
    }

    /// Sets the real time for which the simulated time may stand still. A whole run may take twenty
    /// times as long. Default: 30 s.
    ///
    /// A thread can't be stopped, so the search then names the seed, and ends the whole test
    /// program with the exit status 101.
    pub fn time_limit(mut self, limit: Duration) -> Self {
        self.time_limit = limit;
        self
    }

    /// Runs `test` for each seed, and prints a [`Summary`]. The test has to build a simulation, add
    /// hosts with [`Trial::host`], call [`Trial::run`], and check what happened. It is called
    /// several times for some seeds, and each time on a new thread.
    ///
    /// # Panics
    /// Panics with the [`Failure`] of [`Search::try_run`].
    #[track_caller]
    pub fn run(&self, test: impl Fn(&mut Trial) -> turmoil::Result + Sync) {
        if let Some(failure) = self.find(test) {
            panic!("{failure}");
        }
    }

    /// Like [`Search::run`], but returns the failure.
    ///
    /// # Panics
    /// Panics if a [variable](Search::new) is invalid, or `RINGWRIGHT_FAULTS` isn't as in a report.
    pub fn find(&self, test: impl Fn(&mut Trial) -> turmoil::Result + Sync) -> Option<Failure> {
        let show = |summary| {
            announce(&format!(
                "search in {}:\n{summary}",
                thread::current().name().unwrap_or("a thread")
            ));
        };
        self.try_run(test).map(show).err()
    }

    /// Like [`Search::run`], but returns the summary instead of printing it.
    ///
    /// # Errors
    /// Returns the lowest seed for which `test` returns an error or doesn't call [`Trial::run`],
    /// any task panics, or replicas differ. The checks of resources are listed at [`Trial::run`].
    /// Also fails if the cluster has served in no seed, a declared resource has started in no seed,
    /// or no seed has reached a condition of [`Search::must_reach`].
    ///
    /// # Panics
    /// Panics if a [variable](Search::new) is invalid, or `RINGWRIGHT_FAULTS` isn't as in a report.
    pub fn try_run(
        &self,
        test: impl Fn(&mut Trial) -> turmoil::Result + Sync,
    ) -> Result<Summary, Failure> {
        self.search(&test)
    }

    fn search(&self, test: Test<'_>) -> Result<Summary, Failure> {
        let (runner, selected) = (
            Runner::new(test, &self.kinds, self.time_limit),
            seeds::selected(),
        );
        let variant =
            selected
                .and(std::env::var(FAULTS).ok())
                .map_or_else(Variant::default, |text| {
                    Variant::parse(&text).unwrap_or_else(|| {
                        panic!("{FAULTS}={text}: expected a list like `2,5:300ms,fast-net`")
                    })
                });
        let (seeds, budget) = seeds::of_search(self.seeds.clone());
        let (first, count) =
            selected.map_or((seeds.start, seeds.end - seeds.start), |seed| (seed, 1));
        let Results {
            summary,
            failed,
            idle,
            unstarted,
        } = run_seeds(&runner, (first, count), budget, &variant);
        if let Some(run) = failed {
            return Err(explain(&runner, run));
        }
        // A single seed may never serve because of its faults. If no seed does, the test passes
        // without having tested anything.
        if let Some(mut run) = idle.filter(|_| summary.served == 0) {
            run.error = run
                .work
                .lack()
                .map(|lack| format!("the cluster never served, in any seed: {lack}"));
            let advice = "Check the peers' names and ports, the keys, and that every node starts and opens the replicas.";
            return Err(Failure::of_run(&runner, run, Some(advice.into())));
        }
        if let Some((name, seed)) = unstarted
            .iter()
            .find(|(name, _)| summary.resources[*name] == 0)
        {
            let mut run = runner.run(*seed, &variant, false);
            let resource = run.work.resources.declared.get(name);
            let why = resource.map(Resource::why_stopped);
            run.error = Some(format!("resource {name} never started, in any seed"));
            return Err(Failure::of_run(&runner, run, why));
        }
        let missed: Vec<_> = self
            .required
            .iter()
            .copied()
            .filter(|point| !summary.reached.contains_key(*point))
            .collect();
        // A condition may be too rare for fewer seeds than the test has asked for.
        let is_complete = summary.seeds as u64 >= self.seeds.end - self.seeds.start;
        if selected.is_none() && is_complete && !missed.is_empty() {
            return Err(Failure::of_search(
                first,
                format!("no seed has reached `{}`", missed.join("` or `")),
                &summary.to_string(),
            ));
        }
        Ok(summary)
    }
}

/// The results of the seeds so far.
#[derive(Default)]
struct Results {
    /// What the passing seeds have covered.
    summary: Summary,
    /// The lowest seed that has failed.
    failed: Option<Run>,
    /// The lowest passing seed whose cluster hasn't served.
    idle: Option<Run>,
    /// For each resource that has to run, the lowest seed in which it hasn't started.
    unstarted: BTreeMap<String, u64>,
}

/// Runs `count` seeds on all cores, up to the lowest seed that fails. Which seed that is doesn't
/// depend on the number of cores. After the real time `budget`, no more seeds begin, but at least
/// one seed runs.
#[expect(clippy::disallowed_methods, reason = "progress is shown in real time")]
fn run_seeds(
    runner: &Runner<'_>,
    (first, count): (u64, u64),
    budget: Option<Duration>,
    variant: &Variant,
) -> Results {
    let [next, end] = [0, count].map(AtomicU64::new);
    let start = Instant::now();
    let shared = Mutex::new((Results::default(), start));
    let take_index = || {
        let is_late = budget.is_some_and(|budget| start.elapsed() >= budget);
        // The first seed runs even if the budget is already spent.
        (!is_late || next.load(Ordering::Relaxed) == 0)
            .then(|| next.fetch_add(1, Ordering::Relaxed))
    };
    let work = || {
        let indices = std::iter::from_fn(take_index);
        for index in indices.take_while(|index| *index < end.load(Ordering::Relaxed)) {
            let run = runner.run(first + index, variant, true);
            // Repeating a sample of the seeds shows a test that isn't deterministic, before a
            // failure needs a replay.
            let is_sampled = index < REPEATED_FIRST || index.is_multiple_of(REPEATED_INTERVAL);
            let again =
                (is_sampled && run.error.is_none()).then(|| runner.run(run.seed, variant, false));
            let (
                Results {
                    summary,
                    failed,
                    idle,
                    unstarted,
                },
                reported_at,
            ) = &mut *shared.lock().expect("runs catch panics");
            if let Some(again) = &again {
                summary.repeated += 1;
                summary.difference = summary.difference.take().or_else(|| run.difference(again));
            }
            // A seed that only fails in its second run has still found a bug.
            let run = again
                .filter(|repeated| repeated.error.is_some())
                .unwrap_or(run);
            summary.add(&run);
            let resources = run.work.resources.required();
            for (name, _) in resources.filter(|(_, resource)| resource.last_host.is_none()) {
                let lowest = unstarted.entry(name.clone()).or_insert(run.seed);
                *lowest = run.seed.min(*lowest);
            }
            if reported_at.elapsed() >= PROGRESS_INTERVAL {
                *reported_at = Instant::now();
                let total = budget.map_or(format!(" of {count}"), |_| String::new());
                announce(&format!(
                    "search in {}: {}{total} seeds",
                    runner.name, summary.seeds
                ));
            }
            let lowest = match (&run.error, run.work.lack()) {
                (Some(_), _) => {
                    // Lower seeds that are still running go on, since one of them may fail too.
                    // Only higher seeds are left out.
                    end.fetch_min(index, Ordering::Relaxed);
                    failed
                }
                (None, Some(_)) => idle,
                (None, None) => continue,
            };
            *lowest = lowest
                .take()
                .filter(|known| known.seed < run.seed)
                .or(Some(run));
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    shared.into_inner().expect("runs catch panics").0
}

/// Repeats and reduces a failed run, and reports it.
fn explain(runner: &Runner<'_>, run: Run) -> Failure {
    // The user has selected the faults, and wants to see exactly one run.
    if run.variant.faults.is_some() {
        return Failure::of_run(runner, run, None);
    }
    announce(&format!(
        "search in {}: seed {} fails; reducing its faults",
        runner.name, run.seed
    ));
    let again = runner.run(run.seed, &run.variant, false);
    let difference = run.difference(&again);
    if again.fails_like(&run) {
        Failure::of_run(runner, shrink::shrink(runner, run), difference)
    } else {
        let remark = difference.map(|text| format!("{text}\nThe failure didn't recur, so the faults below may have nothing to do with it."));
        Failure::of_run(runner, run, remark)
    }
}
