//! Runs simulations, and compares their digests with a recorded table.
//!
//! A change that only moves or renames code must leave the table as it is. Each row names its
//! engine and its transport, so the rows that differ show which part a change has affected.

use std::sync::Mutex;
use std::{fs, thread};

use ringwright_sims::Digest;
use ringwright_sims::scenario::Engine;

/// The number of recorded seeds of each search.
const SEEDS: u64 = 50;

/// Runs a simulation, and returns its row of the table.
pub(crate) type Job = Box<dyn Fn() -> String + Send>;

pub(crate) fn row(
    subject: &str,
    engine: Engine,
    transport: &str,
    seed: u64,
    digest: Digest,
) -> String {
    format!("{subject:<40} {engine:<7} {transport} {seed:>2} {digest}")
}

/// Returns a job for each recorded seed of a search.
pub(crate) fn search(run: fn(u64) -> String) -> impl Iterator<Item = Job> {
    (0..SEEDS).map(move |seed| Box::new(move || run(seed)) as Job)
}

/// Runs the jobs on all cores, and compares their rows with this package's `tests/digests.txt`.
pub(crate) fn assert_as_recorded(jobs: Vec<Job>) {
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
    let table = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/digests.txt");
    let recorded = fs::read_to_string(table).unwrap();
    let recorded: Vec<_> = recorded.lines().collect();
    let path = concat!(
        env!("CARGO_TARGET_TMPDIR"),
        "/",
        env!("CARGO_CRATE_NAME"),
        "-digests.txt"
    );
    fs::write(path, rows.join("\n") + "\n").unwrap();
    let changed = rows.iter().filter(|row| !recorded.contains(&row.as_str()));
    assert!(
        rows == recorded,
        "{} of {} digests have changed. If that is meant, copy {path} to {table}.",
        changed.count(),
        rows.len()
    );
}
