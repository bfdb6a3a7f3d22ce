//! `cargo xtask TASK [ARGUMENT…]`: runs checks, generators of documents, and tests that take too
//! long for CI.
//!
//! Each task is a shell or Python script in `crates/xtask/`; this program only lists and starts
//! them.

use std::env;
use std::path::Path;
use std::process::{Command, ExitCode};

/// The name of each script in `crates/xtask/`, with a description and, after the semicolon, its
/// arguments.
const TASKS: &[(&str, &str)] = &[
    ("api", "list the public API in crates/*/api.txt; --check"),
    ("audit", "licences, duplicates, the workflows, the book"),
    (
        "browser",
        "build the simulator for browsers, as a page of the book; FILE",
    ),
    ("census", "check that the gate runs each test exactly once"),
    ("coverage", "the lines that tests reach; -p PACKAGE"),
    (
        "dashboard",
        "check the example dashboard against Grafana's schema",
    ),
    (
        "features",
        "lint each promised crate with each of its features alone",
    ),
    (
        "first-cluster",
        "follow docs/operating/first-cluster.md line by line on hosts with systemd; deb, rpm or tar",
    ),
    (
        "fuzz",
        "run each fuzz target from its corpus; SECONDS TARGET",
    ),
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
        "long",
        "the release check, which takes hours and can be resumed; --help",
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
        "packages",
        "build a Debian package, an RPM and a static archive in target/packages; deb, rpm or tar",
    ),
    ("pictures", "update the pictures of docs/diagnosing"),
    (
        "sanitize",
        "the tests of the crate with unsafe code, under valgrind",
    ),
    ("scripts", "lint and test the Python and shell scripts"),
    (
        "soak",
        "an embedded cluster and a cluster of daemons under load and faults; MINUTES",
    ),
    (
        "systems",
        "compile for macOS, Windows and bare metal; or run an example with musl or wine",
    ),
    (
        "upgrade",
        "upgrade embedded nodes and daemons from a pinned commit, and take one of each back",
    ),
    (
        "watchdog",
        "self-fencing by softdog in three virtual machines",
    ),
];

fn main() -> ExitCode {
    let mut words = env::args().skip(1);
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    match words.next().as_deref() {
        Some(name) if TASKS.iter().any(|(task, _)| *task == name) => {
            let mut command = Command::new(root.join("crates/xtask").join(name));
            run(command.args(words).current_dir(&root))
        }
        _ => {
            eprintln!("cargo xtask TASK [ARGUMENT…]\n");
            for (name, what) in TASKS {
                eprintln!("  {name:<12} {what}");
            }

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
