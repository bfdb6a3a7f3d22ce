//! The program `measure`: benchmarks of real daemons on hosts in network namespaces. It needs Linux and root, and finds ringwright's
//! programs in its own directory.

mod command;
mod daemons;
mod lab;
mod reach;
mod throughput;

use std::process::ExitCode;

fn main() -> ExitCode {
    ringwright_term::run(command::Benchmark::run)
}

/// Returns the value of `totem.failure_detection` for ringwright nodes.
fn detection(is_patient: bool) -> &'static str {
    if is_patient { "patient" } else { "fast" }
}
