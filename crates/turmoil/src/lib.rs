//! Tests a program that embeds `ringwright` under crashes, cuts and bad disks, in a [`turmoil`]
//! simulation.
//!
//! The program runs unchanged: only the operating system below its node is simulated. All
//! randomness derives from one seed.
//!
//! | to | use |
//! |---|---|
//! | script the faults of a cluster, and ask for rings, quorum and holders | `Cluster`, with the feature `cluster` |
//! | look for faults that make your program fail | [`Search`] |
//! | test orderly stops and rolling upgrades | [`shutdown_signal`], [`is_upgraded`] |
//! | fence a host | [`power_cycle`] |
//! | connect clients and servers, also at a floating address | [`net`] |
//! | cause faults by hand in your own turmoil simulation | [`SimHosts`], and each host's [`Disk`] |
//! | run any test with many seeds, and replay the seed that fails | [`seeds()`] |
//!
//! Your tests also depend on `turmoil = "0.7"`. The guide `docs/simulating/your-program.md` has a
//! complete example, and the rules that keep a run deterministic.
//!
//! On Linux, the default feature `seeded-getrandom` defines the C function `getrandom`, so that
//! hash order follows from the seed. Threads outside a search still get the kernel's numbers. Turn
//! the feature off if another crate defines the same function.

#![cfg_attr(docsrs, feature(doc_cfg))]
#![warn(clippy::missing_errors_doc)]

#[cfg(feature = "cluster")]
mod cluster;
mod disk;
mod entropy;
mod hosts;
mod logs;
pub mod net;
mod operate;
mod operator;
mod panics;
mod pause;
mod power;
mod process;
mod recorder;
mod resources;
mod routes;
mod search;
mod seeds;
mod system;
mod timeline;
mod tunnel;

#[cfg(feature = "cluster")]
pub use cluster::{Cluster, ClusterBuilder, ClusterError, Software};
pub use disk::{Disk, Files};
pub use hosts::SimHosts;
pub use operate::{new_node, operate};
pub use power::power_cycle;
pub use process::{is_upgraded, shutdown_signal};
pub use ringwright_faults::FaultKind;
#[cfg(feature = "cluster")]
pub use ringwright_totem::{NodeId, RingId};
pub use search::{Failure, Fault, Roster, Search, Summary, Trial};
pub use seeds::seeds;

/// The parts that ringwright's own simulations share with this crate. Any release may change them.
#[cfg(feature = "cluster")]
#[doc(hidden)]
pub mod internal {
    pub use crate::cluster::loops::Turmoil;
}

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// The examples of the book are tests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/simulating/your-program.md")]
struct Book;
