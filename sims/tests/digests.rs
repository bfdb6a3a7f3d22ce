//! The recorded digests of all named scenarios, and of the first seeds of each random search.
//!
//! A change that only moves or renames code must leave the table as it is. Each row names its
//! engine and its transport, so the rows that differ show which part a change has affected.

use std::sync::Mutex;
use std::{fs, thread};

use ringwright_sims::scenario::{self, Engine, Options};
use ringwright_sims::schedule::Schedule;
use ringwright_sims::{Digest, Settings, Setup, Step, Turmoil, run};

use crate::{coordination, replicas, resources};

/// The number of recorded seeds of each search.
const SEEDS: u64 = 50;

const ENGINES: [Engine; 2] = [Engine::Step, Engine::Turmoil];

/// Runs a simulation, and returns its row of the table.
type Job = Box<dyn Fn() -> String + Send>;

fn row(subject: &str, engine: Engine, transport: &str, seed: u64, digest: Digest) -> String {
    format!("{subject:<40} {engine:<7} {transport} {seed:>2} {digest}")
}

fn transport(settings: &Settings) -> &'static str {
    let is_knet = settings.setup.as_ref().is_some_and(Setup::is_knet);
    if is_knet { "knet" } else { "udpu" }
}

fn named_scenarios(jobs: &mut Vec<Job>) {
    for scenario in scenario::all() {
        for &implementation in scenario.implementations {
            for engine in ENGINES {
                let subject = format!("{}/{implementation}", scenario.name);
                let case = scenario.case(0, &Options::new(implementation));
                jobs.push(Box::new(move || {
                    let digest = ringwright_sims::run_on(engine, &case).digest;
                    row(&subject, engine, transport(&case.settings), 0, digest)
                }));
            }
        }
    }
}

fn ring_schedule(schedule: Schedule, engine: Engine, seed: u64) -> String {
    let passed = match engine {
        Engine::Step => run::seed::<Step>(schedule, seed, None),
        Engine::Turmoil => run::seed::<Turmoil>(schedule, seed, None),
    };
    let digest = passed.unwrap_or_else(|failure| panic!("{failure}")).digest;
    let transport = transport(&schedule.draw(seed, None).settings);
    row(schedule.name(), engine, transport, seed, digest)
}

fn searches(jobs: &mut Vec<Job>) {
    let mut add = |run: fn(u64) -> String| {
        jobs.extend((0..SEEDS).map(|seed| Box::new(move || run(seed)) as Job));
    };
    add(|seed| ring_schedule(Schedule::Random, Engine::Step, seed));
    add(|seed| ring_schedule(Schedule::Random, Engine::Turmoil, seed));
    add(|seed| ring_schedule(Schedule::Swarm, Engine::Step, seed));
    add(|seed| ring_schedule(Schedule::Swarm, Engine::Turmoil, seed));
    add(|seed| {
        let (settings, digest) = resources::random::digest(seed);
        let transport = transport(&settings);
        row("resources", Engine::Step, transport, seed, digest)
    });
    add(|seed| {
        let digest = coordination::digest(seed);
        row("coordination", Engine::Step, "udpu", seed, digest)
    });
    add(|seed| {
        let digest = replicas::lifecycle::digest(seed);
        row("lifecycle", Engine::Turmoil, "knet", seed, digest)
    });
}

#[test]
#[ignore = "takes minutes"]
fn long_digests_are_as_recorded() {
    let mut jobs = Vec::new();
    named_scenarios(&mut jobs);
    searches(&mut jobs);
    let jobs = Mutex::new(jobs.into_iter());
    let work = || {
        let own = std::iter::from_fn(|| jobs.lock().unwrap().next());
        own.map(|job| job()).collect::<Vec<_>>()
    };
    let mut rows: Vec<_> = thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        let rows = workers.into_iter().map(|worker| worker.join().unwrap());
        rows.flatten().collect()
    });
    rows.sort_unstable();
    let recorded: Vec<_> = include_str!("digests.txt").lines().collect();
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/digests.txt");
    fs::write(path, rows.join("\n") + "\n").unwrap();
    let changed = rows.iter().filter(|row| !recorded.contains(&row.as_str()));
    assert!(
        rows == recorded,
        "{} of {} digests have changed. If that is meant, copy {path} to sims/tests/digests.txt.",
        changed.count(),
        rows.len()
    );
}
