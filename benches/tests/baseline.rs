//! Runs the benchmark of `cargo bench` against its own baseline, and against altered baselines.
//!
//! This program is also the benchmark: with `SLOWDOWN` set, it runs the benchmark's command line.

use std::path::Path;
use std::process::{Command, ExitCode};

use ringwright_convergence::{Subject, rings};
use ringwright_sims::convergence::Trial;

/// Returns the fast mode, with each time multiplied by `factor`, and each seed raised by `shift`.
fn altered(factor: f64, shift: u64) -> Subject {
    let fast = rings().remove(0);
    let simulate = Box::new(move |nodes, trial: &Trial| {
        let seed = trial.seed + shift;
        let mut measurement = (fast.simulate)(nodes, &Trial { seed, ..*trial });
        measurement.seconds = measurement.seconds.map(|seconds| seconds * factor);
        measurement
    });
    Subject { simulate, ..fast }
}

/// Returns the exit status and the output of one run.
fn bench(directory: &Path, change: &str, option: &str) -> (bool, String) {
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--bench", "--sizes=3", "--seeds=30", "fast/cut", option])
        .env("SLOWDOWN", change)
        .env("CRITERION_HOME", directory)
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (output.status.success(), text.unwrap())
}

fn main() -> ExitCode {
    if let Ok(change) = std::env::var("SLOWDOWN") {
        let (factor, shift) = change.split_once(' ').unwrap();
        return ringwright_convergence::main(&[altered(
            factor.parse().unwrap(),
            shift.parse().unwrap(),
        )]);
    }
    if std::env::args().any(|word| word == "--ignored" || word == "--list") {
        return ExitCode::SUCCESS;
    }
    let directory = tempfile::tempdir().unwrap();
    let (is_ok, text) = bench(directory.path(), "1 0", "--baseline=old");
    assert!(!is_ok && text.contains("no baseline `old`"), "{text}");
    assert!(bench(directory.path(), "1 0", "--save-baseline=old").0);
    for (change, criterion, summary) in [
        ("1.03 0", "Performance has regressed", "1 time is longer"),
        ("0.97 0", "Performance has improved", "1 time is shorter"),
        ("1 0", "No change in performance", "Unchanged"),
        // Other random draws, as after a change that affects no timer.
        ("1 1000", "within noise threshold", "at most by chance"),
        ("inf 0", "never (was", "1 time is longer"),
    ] {
        let (is_ok, text) = bench(directory.path(), change, "--baseline=old");
        assert!(
            is_ok && text.contains(criterion) && text.contains(summary),
            "{change}: {text}"
        );
    }
    let plot = std::fs::read_to_string(directory.path().join("report/selection.svg")).unwrap();
    assert!(plot.contains("ringwright, fast: baseline"));
    ExitCode::SUCCESS
}
