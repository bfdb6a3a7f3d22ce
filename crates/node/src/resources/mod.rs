//! The resources of a program, between that program and the resource manager. The crate
//! `ringwright` uses this code too.
//!
//! `union` turns the declarations of all members into the manager's configuration, which
//! `publisher` submits. `supervisor` answers the manager's requests, with a `local` state machine
//! for each resource. `placement` shows the manager's state to the program.

mod hold_off;
mod local;
mod placement;
mod publisher;
mod supervisor;
mod union;

pub use placement::{Explanation, explain};
pub use supervisor::Supervisor;
