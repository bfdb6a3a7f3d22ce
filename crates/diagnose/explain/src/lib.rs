//! **Internal to ringwright: any release may change it.**
//!
//! This crate implements `ringwright explain`, which finds out why a cluster split or stopped. It has three sources of evidence:
//!
//! - logs and the output of tools, which the crate `ringwright-logs` parses;
//! - a packet capture or one of our journals, from which the module `evidence` extracts facts;
//! - the corosync.conf files, on which the module `simulate` tries faults in a simulation.
//!
//! The module `causes` is the catalogue of what these observations may mean. The module `report` handles the command line and prints the
//! answers.

mod answer;
mod cause;
mod causes;
mod claim;
mod evidence;
#[doc(hidden)]
pub mod fuzz;
mod report;
mod simulate;
#[cfg(test)]
mod tests;

use ringwright_logs as logs;

pub use report::{ExplainArgs, Implementations, run};
