//! The benchmarks of `ringwright bench`, and their output.
//!
//! The module `convergence` runs in simulation. The others start real daemons in network namespaces, with the help of `daemons`, and need
//! Linux and root.

pub(crate) mod convergence;
#[cfg(target_os = "linux")]
pub(crate) mod daemons;
#[cfg(target_os = "linux")]
pub(crate) mod lab;
#[cfg(target_os = "linux")]
pub(crate) mod reach;
#[cfg(target_os = "linux")]
pub(crate) mod throughput;

/// Returns the value of `totem.failure_detection` for ringwright nodes.
#[cfg(target_os = "linux")]
fn detection(is_patient: bool) -> &'static str {
    if is_patient { "patient" } else { "fast" }
}
