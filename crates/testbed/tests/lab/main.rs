//! Real rings: unmodified corosync and `ringwright node` side by side on hosts in network
//! namespaces.
//!
//! `cargo xtask lab` runs these tests, as root, with the packages of `.ci/install`.

mod addresses;
mod campaign;
mod client;
mod collect;
mod compiled;
mod conflicts;
mod containers;
mod detection;
mod embedded;
mod faults;
mod garbage;
mod isolation;
mod journal;
mod knet;
mod monitoring;
mod neighbours;
mod pair;
mod programs;
mod promotion;
mod quorum;
mod reload;
mod resources;
mod services;
mod startup;
mod steady;
