//! **Internal to ringwright: any release may change it.**
//!
//! This crate implements `ringwright explain`, which finds out why a cluster split or stopped. It
//! has three sources of evidence:
//!
//! - logs and the output of tools, which the module `logs` parses;
//! - a packet capture or one of our journals, from which the module `evidence` extracts facts;
//! - the corosync.conf files, on which the module `simulate` tries faults in a simulation.
//!
//! The module `causes` is the catalogue of what these observations may mean. The module `report`
//! handles the command line and prints the answers.
//!
//! # Modules
//!
//! ```text
//! cause ← {logs, evidence, simulate} ← causes ← report
//! claim ← answer ← causes
//! ```
//!
//! The module `logs` reads logs and tools' output, `evidence` a capture or a journal, and
//! `simulate` runs a corosync.conf under faults. `causes` is the one catalogue: each row says where
//! a cause shows. Trouble in a running ring is weighed: `view` arranges an incident, `clues` finds
//! observations in it, `suspects` gives them weights, and `weigh` adds them up. A rule returns a
//! `Claim` with the kind of its evidence. Only `answer::ranking` turns claims into answers, and
//! decides how sure each is. `report` asks the sources, and prints text, JSON or a page.

mod answer;
mod cause;
mod causes;
mod claim;
pub mod collect;
mod evidence;
#[doc(hidden)]
pub mod fuzz;
pub mod logs;
mod report;
mod simulate;
#[cfg(test)]
mod tests;
pub mod trace;

pub use report::{ExplainArgs, Implementations, run};
