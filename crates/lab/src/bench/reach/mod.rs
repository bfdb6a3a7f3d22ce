//! `ringwright bench scale` and `distance`: how far real daemons reach, in number and in round trip. Both use encrypted knet and
//! corosync's default timers.

pub(crate) mod distance;
mod figures;
pub(crate) mod scale;
mod site;
pub(crate) mod store;
