//! The benchmarks of real programs under difficult conditions: many hosts (`measure scale`),
//! distant hosts (`measure distance`), and a slow or flaky host (`measure sick`).
//!
//! They share the hosts and probes in `site`. The daemons use encrypted knet and corosync's default
//! timers.

pub(crate) mod distance;
mod figures;
pub(crate) mod scale;
pub(crate) mod sick;
mod site;
pub(crate) mod store;
