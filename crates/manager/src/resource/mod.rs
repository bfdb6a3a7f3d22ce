//! Types for requesting actions on resources and reporting their results. They are plain data,
//! shared by a real host, a simulation and programs that manage their own resources.
//!
//! An [`Action`] describes what to do with a resource; an [`Outcome`] is the result, with OCF exit
//! codes and Pacemaker's execution statuses. [`Renewal`] and [`Fencing`] cover the two requests
//! that aren't actions on a resource.

mod action;
mod fencing;
mod lease;
mod nonce;
mod outcome;

pub use action::{Action, AttemptId, Operation, UnknownOperation};
pub use fencing::{FenceOperation, Fencing};
pub use lease::{Lease, Renewal, WatchdogLease};
pub use nonce::RevocationNonce;
pub use outcome::{Execution, ExitCode, LOG_LINES_MAX, OUTPUT_MAX, Outcome, REASON_MAX, one_line};
pub use ringwright_scheduler::cib::agent::{Agent, AgentError, Class};
