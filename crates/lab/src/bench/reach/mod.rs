//! `ringwright bench scale`, `distance` and `sick`: how real programs fare with many, distant or sick hosts. Daemons use encrypted knet
//! and corosync's default timers.

pub(crate) mod distance;
mod figures;
pub(crate) mod scale;
pub(crate) mod sick;
mod site;
pub(crate) mod store;
