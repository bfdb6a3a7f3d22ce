//! The resources of a program, between that program and the resource manager. The crate `ringwright` uses this code too.
//!
//! `declaration` turns the program's values into the manager's configuration. `supervisor` submits that configuration and answers the
//! manager's requests, with a `local` state machine for each resource. `placement` shows the manager's state to the program.

mod declaration;
mod local;
mod placement;
mod supervisor;

pub use declaration::{Constraint, Declaration, Resource, Score, floating_address};
pub use placement::{Explanation, explain};
pub use supervisor::Supervisor;
