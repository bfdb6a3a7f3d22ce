//! Runs a test once, on a fresh thread and within a time limit, and compares two such runs.

use std::collections::BTreeMap;
use std::io::{Write, stderr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use ringwright_faults::{FaultKind, panic_text};

use super::fault::{FOREIGN, Fault};
use super::trial::Trial;
use super::variant::{Environment, FAULTS, Variant};
use crate::disk::Files;
use crate::recorder::{self, Recorder, Work};
use crate::seeds::{self, SEED};
use crate::timeline::{Entry, Event};
use crate::{entropy, logs, panics};

/// The stack of a run in bytes, as large as a main thread's. Unoptimised futures need much of it.
const STACK: usize = 8 << 20;
/// A run whose simulated time advances may take this many time limits.
const PERIODS_MAX: u32 = 20;
/// The exit status of a failed test program.
const FAILED: i32 = 101;

/// The user's test.
pub(super) type Test<'a> = &'a (dyn Fn(&mut Trial) -> turmoil::Result + Sync);

/// Prints a text even if the test harness captures the output.
pub(super) fn announce(text: &str) {
    let _ = writeln!(stderr().lock(), "{text}");
}

/// A run that has ended.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) seed: u64,
    /// What shrinking had changed.
    pub(super) variant: Variant,
    /// The latency, the disks' speed and the clocks' errors.
    pub(super) environment: Environment,
    /// The faults that have begun.
    pub(super) faults: Vec<Fault>,
    /// Why the run has failed.
    pub(super) error: Option<String>,
    /// The simulated time of the failure, or of the end.
    pub(super) time: Duration,
    /// What has happened, in the order in which the hosts ran.
    pub(super) timeline: Vec<Entry>,
    /// The names of all hosts and clients.
    pub(super) hosts: Vec<String>,
    pub(super) work: Work,
    /// See [`Trial::lacks_foreign_disk`].
    lacks_foreign_disk: bool,
    /// The disks at the end.
    disks: BTreeMap<String, Files>,
}

impl Run {
    /// Returns true if both runs fail with the same words. Numbers and lists of numbers may differ,
    /// except in the place of a panic.
    pub(super) fn fails_like(&self, other: &Self) -> bool {
        let words = |error: &str| -> String {
            let words = error
                .lines()
                .next()
                .unwrap_or_default()
                .split(|c: char| c.is_whitespace() || c == ',');
            words
                .filter(|word| {
                    word.contains(".rs:") || !word.contains(|c: char| c.is_ascii_digit())
                })
                .collect()
        };
        self.error.as_deref().map(words) == other.error.as_deref().map(words)
    }

    /// Describes the first difference from another run of the same seed, and its likely causes.
    pub(super) fn difference(&self, again: &Self) -> Option<String> {
        let first = |is_wanted: fn(&&Entry) -> bool| {
            let [mut ours, mut theirs] =
                [self, again].map(|run| run.timeline.iter().filter(is_wanted));
            let pairs = std::iter::repeat_with(|| [ours.next(), theirs.next()]);
            let pair = pairs
                .take_while(|pair| *pair != [None; 2])
                .find(|pair| pair[0] != pair[1])?;
            Some(pair.map(|entry| entry.map_or("nothing more".into(), Entry::to_string)))
        };
        let results = [self, again].map(|run| run.error.clone().unwrap_or_else(|| "passes".into()));
        // A digest of datagrams usually differs first, but tells the reader nothing. So the first
        // difference in other events is shown too.
        let (any, readable) = (
            first(|_| true),
            first(|entry| !matches!(entry.event, Event::Datagrams(_))),
        );
        let pair = any
            .clone()
            .or_else(|| (self.error != again.error).then_some(results))?;
        let show =
            |[one, other]: [String; 2]| format!("  first run:  {one}\n  second run: {other}");
        let mut lines = vec![
            format!(
                "seed {} doesn't repeat: the test isn't deterministic. The first difference:",
                self.seed
            ),
            show(pair),
        ];
        if let Some(pair) = readable.filter(|pair| Some(pair) != any.as_ref()) {
            lines.extend(["and later:".into(), show(pair)]);
        }
        lines.push("likely causes:".into());
        lines.extend(likely_causes().map(|cause| format!("  * {cause}")));
        Some(lines.join("\n"))
    }
}

fn likely_causes() -> impl Iterator<Item = &'static str> {
    let causes = [
        (
            !cfg!(tokio_unstable),
            "tokio's `select!` without `biased`, or its `watch`: build with `--cfg tokio_unstable`",
        ),
        (
            !entropy::IS_SEEDED,
            "the order of a `HashMap`, or the system's random numbers: this build can't seed them",
        ),
        (
            entropy::IS_SEEDED,
            "random numbers from `rand` before 0.9 or `getrandom` before 0.3: use `trial.seed()`",
        ),
        (
            true,
            "the real time: `std::time::Instant` or `SystemTime`, also in a log event",
        ),
        (
            true,
            "state that outlives a run: a `static`, a real file, or a variable outside the test's closure",
        ),
        (
            true,
            "another thread, also from `spawn_blocking` or `tokio::fs`",
        ),
    ];
    causes
        .into_iter()
        .filter_map(|(applies, cause)| applies.then_some(cause))
}

/// Runs one test with any seed.
pub(super) struct Runner<'a> {
    test: Test<'a>,
    /// The kinds of fault to draw from.
    kinds: &'a [FaultKind],
    /// The real time for which the simulated time may stand still.
    time_limit: Duration,
    pub(super) name: String,
    /// The command that runs the test.
    command: String,
    /// The disks of another cluster, by the name of their host.
    foreign: BTreeMap<String, Files>,
}

impl<'a> Runner<'a> {
    /// Creates the runner. This has to happen on the test's own thread.
    pub(super) fn new(test: Test<'a>, kinds: &'a [FaultKind], time_limit: Duration) -> Self {
        panics::install_hook();
        let name = thread::current().name().unwrap_or("search").into();
        let mut runner = Self {
            test,
            kinds,
            time_limit,
            name,
            command: seeds::test_command(),
            foreign: BTreeMap::new(),
        };
        if FOREIGN.iter().any(|kind| kinds.contains(kind)) {
            runner.foreign = runner.disks_of_other_cluster(u64::MAX);
        }
        runner
    }

    /// Returns the command that replays a run.
    pub(super) fn replay(&self, seed: u64, variant: &Variant) -> String {
        let faults = variant
            .faults
            .as_ref()
            .map_or(String::new(), |_| format!(" {FAULTS}={variant}"));
        format!("replay: {SEED}={seed}{faults} {}", self.command)
    }

    /// Runs the test. Only a seed's first run prints its logs.
    pub(super) fn run(&self, seed: u64, variant: &Variant, is_first: bool) -> Run {
        let with = |foreign| {
            self.on_new_thread(seed, variant, is_first, || {
                Trial::new(seed, self.kinds, variant, foreign)
            })
        };
        let run = with(self.foreign.clone());
        // A test may choose its hosts by the seed.
        if run.lacks_foreign_disk {
            with(self.disks_of_other_cluster(seed))
        } else {
            run
        }
    }

    /// Runs without faults, and shows this seed to the test, but with another identity than the
    /// seed's own cluster has.
    fn disks_of_other_cluster(&self, seed: u64) -> BTreeMap<String, Files> {
        let variant = Variant::default();
        let create = || {
            let mut trial = Trial::new(u64::MAX, &[], &variant, BTreeMap::new());
            trial.seed = seed;
            trial
        };
        // If the test fails without faults, it fails again in the real run.
        self.on_new_thread(seed, &variant, false, create).disks
    }

    /// Runs the test on a thread of its own, because hash keys and random generators belong to the
    /// thread.
    fn on_new_thread(
        &self,
        seed: u64,
        variant: &Variant,
        is_first: bool,
        create: impl FnOnce() -> Trial + Send,
    ) -> Run {
        let (clock, dispatch, (sender, ended)) = (
            Arc::<AtomicU64>::default(),
            logs::dispatch(),
            mpsc::channel(),
        );
        let is_replay = is_first && seeds::selected().is_some();
        let recorder = Recorder {
            clock: clock.clone(),
            is_replay,
            replay: is_first.then(|| self.replay(seed, variant)),
            logged_seed: is_first.then_some(seed),
            ..Recorder::default()
        };
        let run = move || {
            entropy::seed_thread(seed);
            let _ = sender.send(tracing::dispatcher::with_default(dispatch, || {
                self.record(create(), variant, recorder)
            }));
        };
        thread::scope(|scope| {
            thread::Builder::new()
                .name(self.name.clone())
                .stack_size(STACK)
                .spawn_scoped(scope, run)
                .expect("a thread for the run");
            let (mut waited, mut reached) = (Duration::ZERO, 0);
            for _ in 0..PERIODS_MAX {
                match ended.recv_timeout(self.time_limit) {
                    Err(mpsc::RecvTimeoutError::Timeout) => waited += self.time_limit,
                    result => return result.expect("a run catches panics"),
                }
                // A run whose clock advances may only be slow, as in an unoptimised build on a busy
                // machine.
                if std::mem::replace(&mut reached, clock.load(Ordering::Relaxed)) == reached {
                    break;
                }
            }
            let time = Duration::from_micros(reached).as_secs_f64();
            announce(&format!(
                "seed {seed} doesn't end: after {waited:?} of real time, it is at {time:.3} s of simulated time.\n\
                 Look for a loop that never waits, or for a blocking call; or raise `Search::time_limit`.\n{}",
                self.replay(seed, variant)
            ));
            if !is_replay {
                // The thread can't be stopped, and it borrows from the test.
                std::process::exit(FAILED);
            }
            announce(&format!(
                "This replay goes on, so that a debugger can attach to process {}.",
                std::process::id()
            ));
            ended.recv().expect("a run catches panics")
        })
    }

    fn record(&self, mut trial: Trial, variant: &Variant, recorder: Recorder) -> Run {
        let (result, mut recorder) = recorder::record(recorder, || {
            catch_unwind(AssertUnwindSafe(|| (self.test)(&mut trial)))
        });
        let error = match result {
            Ok(Ok(())) => (!trial.has_run)
                .then(|| "the test hasn't called `Trial::run`, so it had no faults".into()),
            // turmoil's message names neither clients nor the simulated time.
            Ok(Err(error)) if error.to_string().starts_with("Ran for duration") => {
                let hosts = if trial.running.is_empty() {
                    String::new()
                } else {
                    format!("\nstill running: {}", trial.running.join(", "))
                };
                Some(format!(
                    "a client hasn't ended within turmoil's `simulation_duration`; does it lack a timeout?{hosts}"
                ))
            }
            Ok(Err(error)) => Some(error.to_string()),
            Err(panic) => Some(
                recorder
                    .panic_of_test
                    .take()
                    .unwrap_or_else(|| panic_text(&*panic).into()),
            ),
        };
        // The test may have stepped the simulation itself.
        recorder.check_resources();
        // A recorded failure, such as a task's panic, wins over the test's own error, which may
        // only be its consequence.
        let (time, error) = recorder
            .failure
            .take()
            .map_or((recorder.now(), error), |(time, text)| (time, Some(text)));
        Run {
            seed: trial.seed,
            variant: variant.clone(),
            environment: trial.environment,
            lacks_foreign_disk: trial.lacks_foreign_disk,
            disks: trial.disks(),
            faults: trial.faults,
            hosts: trial.all_names,
            error,
            time,
            timeline: recorder.timeline,
            work: recorder.work,
        }
    }
}
