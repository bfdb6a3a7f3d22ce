//! The benchmarks of real programs under difficult conditions: many hosts (`bench scale`), distant hosts (`bench distance`), and a slow or
//! flaky host (`bench sick`).
//!
//! They share the hosts and probes in `site`. The daemons use encrypted knet and corosync's default timers.

pub(crate) mod distance;
mod figures;
pub(crate) mod scale;
pub(crate) mod sick;
mod site;
pub(crate) mod store;
