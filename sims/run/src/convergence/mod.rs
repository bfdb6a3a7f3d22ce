//! Simulates how long the cluster of a corosync.conf takes to recover from each kind of fault.
//!
//! It measures ringwright and the model of corosync in virtual time, with the trials of
//! `ringwright_step`. `results` runs them. `verdict` prints the short answer of
//! `cargo run -- FILE`, and `show` the answer of `ringwright bench convergence`, which also
//! compares values of `token`.

#[cfg(feature = "convergence")]
mod command;
mod results;
#[cfg(feature = "convergence")]
mod show;
mod verdict;

#[cfg(feature = "convergence")]
pub use command::Convergence;
pub use verdict::examine;
