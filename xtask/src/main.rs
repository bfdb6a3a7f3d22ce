//! `cargo xtask TASK [ARGUMENT…]`: runs checks, generators of documents, and tests that take too long for CI.
//!
//! Each task is a shell or Python script in `xtask/`; this program only lists and starts them. The task `long` runs all long tests in turn.

use std::env;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Instant;

/// The name of each script in `xtask/`, with a description and, after the semicolon, its arguments.
const TASKS: &[(&str, &str)] = &[
    ("api", "list the public API in api/; --check"),
    (
        "audit",
        "lints of tests, licences, duplicates, scripts, the workflow, the book",
    ),
    (
        "browser",
        "build the simulator for browsers, as a page of the book; FILE",
    ),
    ("coverage", "the lines that tests reach; -p PACKAGE"),
    (
        "dashboard",
        "check the example dashboard against Grafana's schema",
    ),
    ("deb", "build Debian packages in target/deb"),
    (
        "features",
        "lint each crate with each of its features alone",
    ),
    (
        "first-cluster",
        "follow docs/operating/first-cluster.md line by line on hosts with systemd",
    ),
    ("fuzz", "run each fuzz target from its corpus; TIMES"),
    (
        "installed",
        "install, upgrade and remove the package on hosts with systemd",
    ),
    ("lab", "tests with real corosync in one ring; NAME"),
    (
        "logs",
        "record the logs of corosync during faults, for the tests of `explain`; FAULT",
    ),
    (
        "mutants",
        "check that the checkers detect deliberate faults in the code; NAME",
    ),
    (
        "outside",
        "use the packaged crates and the examples as a new user would; readme, lockd, runbooks or kubestore",
    ),
    (
        "pictures",
        "update the pictures and figures of docs/diagnosing/master1.md",
    ),
    (
        "sanitize",
        "the tests of the crate with unsafe code, under valgrind",
    ),
    (
        "systems",
        "compile for macOS, Windows and bare metal; or run the README's example with musl or wine",
    ),
    (
        "watchdog",
        "self-fencing by softdog in three virtual machines",
    ),
];

/// Commands to run before a release; they take hours on two cores.
const LONG: &[&str] = &[
    "cargo test --workspace --locked --bench *",
    "cargo run --profile sim -p ringwright-sims --bin replay -- --seeds 0..100000",
    "cargo run --profile sim -p ringwright-sims --bin replay -- --seeds 0..5000 --engine turmoil",
    "cargo run --profile sim -p ringwright-sims --bin replay -- --seeds 0..100000 --schedule swarm",
    "cargo run --profile sim -p ringwright-sims --bin replay -- --seeds 0..400 --schedule swarm --engine turmoil",
    "env RINGWRIGHT_SCHEDULES=100000 cargo test --release -p ringwright-replica --test schedules",
    "env RINGWRIGHT_SCHEDULES=5000 cargo test --profile sim -p ringwright-sims --test simulations under_all_faults",
    "env RINGWRIGHT_SCHEDULES=3000 cargo test --profile sim -p ringwright-sims --test simulations in_a_clusters_life",
    "env RINGWRIGHT_SCHEDULES=30000 cargo test --profile sim -p ringwright-sims --test simulations outlast_replaced",
    "env RINGWRIGHT_SCHEDULES=3000 cargo test --profile sim -p ringwright-sims --test simulations two_holders_or_none",
    "env RINGWRIGHT_SCHEDULES=1000 cargo test --profile sim -p ringwright-sims --test simulations the_right_service",
    "env RUSTFLAGS=--cfg=tokio_unstable cargo test --target-dir target/unstable -p ringwright-sims --test simulations search:: -- --skip by_hand",
    "cargo test --profile sim -p ringwright-step -- --ignored long_",
    "cargo run --profile sim -p ringwright-model -- 4 0",
    "cargo run --profile sim -p ringwright-model -- 2 1",
    "env RINGWRIGHT_SCHEDULES=10000 cargo test --profile sim -p ringwright-sims --test simulations in_any_rhythm",
    "cargo test --profile sim -p ringwright-sims --test simulations -- --ignored long_",
    "env RINGWRIGHT_SCHEDULES=100000 cargo test --profile sim -p ringwright-sims --test simulations no_schedule",
    "env RINGWRIGHT_SCHEDULES=100000 RINGWRIGHT_ENVIRONMENT_FAULTS=FenceDevice cargo test --profile sim -p ringwright-sims --test simulations no_schedule",
    "env RINGWRIGHT_SCHEDULES=10000 cargo test --profile sim -p ringwright-sims --test simulations no_fault_costs",
    "env RINGWRIGHT_SCHEDULES=2000 cargo test --profile sim -p ringwright-sims --test simulations a_lasting_fault",
    "cargo test -p ringwright -p ringwright-cli -p ringwright-explain -p ringwright-lab --locked -- --ignored long_",
    "env RINGWRIGHT_SCHEDULES=100000 cargo test --release -p ringwright-cluster",
    "benches/scripts/lockd",
    "python3 benches/scripts/kubestore stack",
    "xtask/mutants",
    "xtask/fuzz 6",
    "xtask/sanitize",
    "xtask/systems musl wine",
    "xtask/lab",
    "xtask/installed",
    "xtask/first-cluster",
    "xtask/watchdog",
    "env RINGWRIGHT_ROUNDS=200 xtask/lab links_and_nodes_fail_under_load",
    "cargo build --workspace --release --locked",
    "cargo test --release -p ringwright-testbed --test lab -- --ignored --test-threads=1 --nocapture long_",
    "benches/scripts/predictions",
    "benches/scripts/large",
    "python3 benches/scripts/patience",
    "python3 benches/scripts/replicas --faults 60",
];

fn main() -> ExitCode {
    let mut words = env::args().skip(1);
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    match words.next().as_deref() {
        Some("long") => long(&root),
        Some(name) if TASKS.iter().any(|(task, _)| *task == name) => {
            let mut command = Command::new(root.join("xtask").join(name));
            run(command.args(words).current_dir(&root))
        }
        _ => {
            eprintln!("cargo xtask TASK [ARGUMENT…]\n");
            for (name, what) in TASKS {
                eprintln!("  {name:<12} {what}");
            }
            eprintln!("  {:<12} all long tests, one after another", "long");
            ExitCode::FAILURE
        }
    }
}

fn run(command: &mut Command) -> ExitCode {
    match command.status() {
        Ok(status) if status.success() => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{}: {error}", command.get_program().display());
            ExitCode::FAILURE
        }
    }
}

/// Runs all long tests, and prints a summary.
#[expect(
    clippy::disallowed_methods,
    reason = "the summary shows wall-clock times"
)]
fn long(root: &Path) -> ExitCode {
    let mut ended = Vec::new();
    for line in LONG {
        eprintln!("== {line}");
        let mut words = line.split(' ');
        let begun = Instant::now();
        let program = words.next().unwrap_or_default();
        let passed = run(Command::new(program).args(words).current_dir(root)) == ExitCode::SUCCESS;
        ended.push((passed, begun.elapsed().as_secs(), line));
    }
    for (passed, seconds, line) in &ended {
        let verdict = if *passed { "passed" } else { "FAILED" };
        eprintln!("{verdict} {seconds:>6} s  {line}");
    }
    if ended.iter().all(|(passed, ..)| *passed) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
