//! The resources of a program, between that program and the resource manager. The crate
//! `ringwright` uses this code too.
//!
//! `union` turns the declarations of all members into the manager's configuration, which
//! `publisher` submits. `supervisor` answers the manager's requests, with a `local` state machine
//! for each resource. `placement` shows the manager's state to the program.
//!
//! # Modules
//!
//! ```text
//! Resource, Constraint ─► CIB ─► Manager ◄─► Supervisor ─► tasks, leases ─► the program's loop (`ringwright-node`)
//!                                                     └──────────────────► agents and guards (`ringwright`)
//! ```
//!
//! The manager treats a program's leased resource exactly like an address, so the proof for leases
//! (`docs/internals/leases.md`) holds for it, with the guard's clock in the kernel's place.
//! Revocation is off, because a kernel can't confirm that a guard has ended. The sans-IO
//! `Supervisor` in `crates/node/src/resources` makes up for the other differences: it stops a
//! resource whose lease has ended, never runs two tasks of a resource at once, and answers for a
//! program that hangs. A fencing token is the sequence number of the quorate ring, followed by the
//! number of the transition.
//!
//! Each member publishes its declaration in a node attribute, and the CIB is the union of the
//! present members' declarations (`resources/union.rs`). The CIB's nodes come from the stored list
//! (`docs/internals/peers.md`), on which the members agree in `crates/node/src/peers`.
//!
//! The daemon, the journal and the simulators need all of the stack's requests and effects.
//! Promising them would freeze the resource manager, so they travel through hidden methods and
//! `Output::Unstable`.

mod hold_off;
mod local;
mod placement;
mod publisher;
mod supervisor;
mod union;

pub use placement::{Explanation, explain};
pub use supervisor::Supervisor;
