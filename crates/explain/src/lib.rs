//! **Internal to ringwright: any release may change it.**
//!
//! This crate finds out why a cluster split or stopped.
//!
//! ```text
//! logs and tools' output ─ logs ─────┐
//! a capture or a journal ─ evidence ─┼─ causes ─ report
//! corosync.conf ────────── simulate ─┘
//! ```
//!
//! Each source yields what it has observed. `causes` is the one catalogue of what that may mean, and `report` shows the answers.

mod answer;
mod cause;
mod causes;
mod evidence;
mod report;
mod simulate;
#[cfg(test)]
mod tests;

use ringwright_logs as logs;

pub use report::{ExplainArgs, Implementations, run};
