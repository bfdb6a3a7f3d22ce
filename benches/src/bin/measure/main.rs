//! The program `measure`: benchmarks of real daemons on hosts in network namespaces. It needs Linux
//! and root, and finds ringwright's programs in its own directory.

#[cfg(target_os = "linux")]
mod command;
#[cfg(target_os = "linux")]
mod daemons;
#[cfg(target_os = "linux")]
mod lab;
#[cfg(target_os = "linux")]
mod reach;
#[cfg(target_os = "linux")]
mod throughput;

use std::process::ExitCode;

fn main() -> ExitCode {
    #[cfg(target_os = "linux")]
    return ringwright_conf::term::run(command::Benchmark::run);
    #[cfg(not(target_os = "linux"))]
    ringwright_conf::term::Failure::new("`measure` needs Linux").report()
}

/// Returns the value of `totem.failure_detection` for ringwright nodes.
#[cfg(target_os = "linux")]
fn detection(is_patient: bool) -> &'static str {
    if is_patient { "patient" } else { "fast" }
}
