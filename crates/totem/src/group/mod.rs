//! Messages above the ring: packing, fragments, and process groups.

mod process;
mod reassembly;
mod send_queue;

pub(crate) use process::PARTIAL_MAX;
pub use process::{Event, Groups, JoinError, Part, PartialKind, Process, Reason};
pub use reassembly::{MESSAGE_MAX, Reassembly, Undeliverable};
pub use send_queue::{QUEUE_BYTES_MAX, QueueFull, SendQueue};
