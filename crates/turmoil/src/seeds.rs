//! [`seeds`], which runs any test with many seeds, and prints the command that replays a failing seed.

use std::{env, thread};

/// The environment variable that selects one seed.
pub(crate) const SEED: &str = "RINGWRIGHT_SEED";

/// Runs `test` with each of the seeds, or only with the one in the environment variable `RINGWRIGHT_SEED`.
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
    let value = env::var_os(SEED)?;
    let seed = value.to_str().and_then(|value| value.parse().ok());
    Some(seed.unwrap_or_else(|| panic!("{SEED}={}: not a decimal number", value.display())))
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
