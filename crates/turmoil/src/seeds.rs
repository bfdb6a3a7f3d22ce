//! [`seeds`], which runs any test with many seeds, and prints the command that replays a failing
//! seed.

use std::ops::Range;
use std::time::Duration;
use std::{env, thread};

/// The environment variable that selects one seed.
pub(crate) const SEED: &str = "RINGWRIGHT_SEED";
/// The environment variable that replaces a search's seeds.
const SEEDS: &str = "RINGWRIGHT_SEEDS";
/// The environment variable that gives each search a budget of real time.
const SECONDS: &str = "RINGWRIGHT_SECONDS";

/// Runs `test` with each of the seeds, or only with the one in the environment variable
/// `RINGWRIGHT_SEED`.
///
/// If `test` panics, the last line of its output is the command that replays it:
///
/// ```text
/// replay: RINGWRIGHT_SEED=7 cargo test -p board -- --exact boards_agree
/// ```
///
/// # Panics
/// Panics if `test` does, or if `RINGWRIGHT_SEED` isn't a decimal number.
pub fn seeds(seeds: impl IntoIterator<Item = u64>, mut test: impl FnMut(u64)) {
    let mut run = |seed| {
        let _replay = ReplayOnPanic(seed);
        test(seed);
    };
    match selected() {
        None => seeds.into_iter().for_each(run),
        Some(seed) => run(seed),
    }
}

/// Returns the seed that the environment selects.
pub(crate) fn selected() -> Option<u64> {
    variable(SEED, "a decimal number", |text| text.parse().ok())
}

/// Returns the seeds that a search of `own` has to try in this environment, and the real time after
/// which it begins no more of them.
pub(crate) fn of_search(own: Range<u64>) -> (Range<u64>, Option<Duration>) {
    let budget = variable(SECONDS, "a whole number", |text| text.parse().ok());
    let asked = variable(
        SEEDS,
        "a count like 1000, or a range like 100..200",
        |text| {
            let range = match text.split_once("..") {
                Some((start, end)) => start.parse().ok()?..end.parse().ok()?,
                None => own.start..own.start.checked_add(text.parse().ok()?)?,
            };
            (!range.is_empty()).then_some(range)
        },
    );
    let end = budget.map_or(own.end, |_| u64::MAX);
    (
        asked.unwrap_or(own.start..end),
        budget.map(Duration::from_secs),
    )
}

/// Reads an environment variable, and panics if it isn't what is `expected`.
fn variable<T>(name: &str, expected: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
    let value = env::var_os(name)?;
    let parsed = value.to_str().and_then(parse);
    Some(parsed.unwrap_or_else(|| panic!("{name}={}: not {expected}", value.display())))
}

/// Returns the command that runs the current test.
pub(crate) fn test_command() -> String {
    // Cargo names the package that it runs, and the test harness names each thread after its test.
    let package = env::var("CARGO_PKG_NAME").map_or(String::new(), |name| format!(" -p {name}"));
    let test = match thread::current().name() {
        None | Some("main") => String::new(),
        Some(name) => format!(" -- --exact {name}"),
    };
    format!("cargo test{package}{test}")
}

/// Prints the command that replays a seed if it is dropped by a panic.
struct ReplayOnPanic(u64);

impl Drop for ReplayOnPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("replay: {SEED}={} {}", self.0, test_command());
        }
    }
}
