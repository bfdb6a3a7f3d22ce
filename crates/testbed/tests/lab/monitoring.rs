//! `crates/daemon/monitoring` with Debian's Prometheus.

use std::process::Command;

use ringwright_testbed::{RINGWRIGHT, program};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../daemon/monitoring");

fn assert_succeeds(command: &mut Command) {
    let output = command.current_dir(EXAMPLE).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "needs Prometheus"]
fn alerts_fire() {
    assert_succeeds(Command::new("promtool").args(["test", "rules", "alerts_test.yml"]));
}

#[test]
#[ignore = "needs root and Prometheus"]
fn every_graph_continues_without_the_owner_of_the_address() {
    let mut run = Command::new(format!("{EXAMPLE}/run"));
    assert_succeeds(
        run.arg("--check")
            .env("RINGWRIGHT", program(RINGWRIGHT))
            .env("HOSTS", env!("CARGO_BIN_EXE_hosts")),
    );
}
