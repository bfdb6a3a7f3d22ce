//! Real rings: unmodified corosync and `ringwright node` side by side on hosts in network namespaces.
//!
//! `cargo xtask lab` runs these tests, as root, with the packages of `.ci/install`; `.ci/hosts` creates the hosts.

mod addresses;
mod bench;
mod client;
mod conflicts;
mod detection;
mod faults;
mod garbage;
mod hosts;
mod journal;
mod knet;
mod monitoring;
mod programs;
mod promotion;
mod quorum;
mod reload;
mod resources;
mod services;
mod startup;
mod view;
