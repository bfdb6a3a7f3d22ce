//! What `ringwright bench` and the comparison in `benches/` share: spreading runs over cores and machines, and showing their results.

pub mod chart;
pub mod convergence;
pub mod parallel;
pub mod sample;
pub mod shard;
pub mod table;
