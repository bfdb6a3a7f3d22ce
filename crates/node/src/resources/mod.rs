//! The resources of a program, between that program and the resource manager. The crate `ringwright` uses this code too.
//!
//! `declaration` checks the program's values, and `union` turns the declarations of all members
//! into the manager's configuration, which `publisher` submits. `supervisor` answers the manager's
//! requests, with a `local` state machine for each resource. `placement` shows the manager's state
//! to the program.

mod declaration;
mod hold_off;
mod local;
mod placement;
mod publisher;
mod supervisor;
mod union;

pub use declaration::{Constraint, Declaration, Resource, Score, floating_address};
pub use placement::{Explanation, explain};
pub use supervisor::Supervisor;
