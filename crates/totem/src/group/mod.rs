//! The layers directly above the ring, which only orders packets of a limited size.
//!
//! The send queue packs messages into packets and fragments long messages, like corosync's totempg.
//! Reassembly reverses that. Process groups (cpg) then deliver each message to the local processes
//! that have joined its group.

mod process;
mod reassembly;
mod send_queue;

pub use process::{Event, Groups, JoinError, PARTIAL_MAX, Part, PartialKind, Process, Reason};
pub use reassembly::{MESSAGE_MAX, Reassembly, Undeliverable};
pub use send_queue::{QUEUE_BYTES_MAX, QueueFull, SendQueue};
