//! Code that `ringwright bench` shares with the comparison programs in `benches/`.
//!
//! The modules `parallel` and `shard` spread runs over cores and machines; the others summarise the
//! results as statistics, tables and charts.
#![expect(missing_docs, reason = "only ringwright's own programs use it")]

pub mod chart;
pub mod convergence;
pub mod file;
#[cfg(feature = "convergence")]
pub mod intervals;
#[cfg(feature = "convergence")]
pub mod network;
pub mod parallel;
pub mod release;
pub mod sample;
#[cfg(feature = "convergence")]
pub mod shard;
pub mod table;
pub mod text;
