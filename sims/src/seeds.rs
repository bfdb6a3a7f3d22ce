//! Runs a test with many seeds, and prints how to replay the one that fails.

use std::{env, thread};

/// The environment variable that selects one seed.
const VARIABLE: &str = "RINGWRIGHT_SEED";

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
    match env::var_os(VARIABLE) {
        None => seeds.into_iter().for_each(run),
        Some(value) => match value.to_str().and_then(|value| value.parse().ok()) {
            Some(seed) => run(seed),
            None => panic!("{VARIABLE}={}: not a decimal number", value.display()),
        },
    }
}

/// Prints the command that replays a seed if it is dropped by a panic.
struct ReplayOnPanic(u64);

impl Drop for ReplayOnPanic {
    fn drop(&mut self) {
        if !thread::panicking() {
            return;
        }
        // Cargo names the package that it runs, and the test harness names each thread after its test.
        let package =
            env::var("CARGO_PKG_NAME").map_or(String::new(), |name| format!(" -p {name}"));
        let test = match thread::current().name() {
            None | Some("main") => String::new(),
            Some(name) => format!(" -- --exact {name}"),
        };
        eprintln!("replay: {VARIABLE}={} cargo test{package}{test}", self.0);
    }
}
