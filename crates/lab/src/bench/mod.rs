//! The benchmarks of `ringwright bench`, and their output.
//!
//! The module `convergence` runs in simulation. The others start real daemons in network namespaces, with the help of `daemons`, and need
//! root.

pub(crate) mod convergence;
pub(crate) mod daemons;
pub(crate) mod lab;
pub(crate) mod reach;
pub(crate) mod throughput;

/// Returns the value of `totem.failure_detection` for ringwright nodes.
fn detection(is_patient: bool) -> &'static str {
    if is_patient { "patient" } else { "fast" }
}
