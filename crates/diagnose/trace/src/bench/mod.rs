//! Code that `ringwright bench` shares with the comparison programs in `benches/`.
//!
//! The modules `parallel` and `shard` spread runs over cores and machines; the others summarise the results as statistics, tables and
//! charts.

pub mod chart;
pub mod convergence;
pub mod parallel;
pub mod sample;
pub mod shard;
pub mod table;
