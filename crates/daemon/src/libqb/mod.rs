//! The server side of corosync's local IPC (libqb), by which programs talk to the daemon.
//!
//! A client connects to the socket of a [`Service`] and receives the names of three rings in shared
//! memory: for requests, responses and events. After that, the socket only wakes the other side:
//! one byte for each request and each event.
//!
//! Clients may write anything to the shared memory at any time. The server keeps its own positions,
//! checks every length, and never accesses the memory directly: the kernel reads and writes it, and
//! returns an error if a file was truncated.
//!
//! | file | contents |
//! |---|---|
//! | `service`, `listener`, `hello` | the services' sockets, and the handshake |
//! | `client` | a connection: [`Requests`] and [`Events`] |
//! | `ring`, `semaphore` | a ring in shared memory |
//! | `datagram` | the alternative transport, for `system.qb_ipc_type: socket` |
//! | [`message`] | requests, responses and events, one file for each service |
//!
//! Source: corosync 3.1.7 and libqb 2.0.6, as observed.

mod atomic;
mod client;
mod datagram;
mod hello;
mod listener;
pub mod message;
mod ring;
mod service;

pub use client::{BlockedSocket, Events, Full, Requests};
pub use hello::{IpcTransport, Refusal};
pub use listener::{Handshake, Listener, remove_stale_files};
pub use message::{Code, Message};
pub use service::Service;

/// Length of the longest message, header included, in bytes.
pub const MESSAGE_MAX: usize = 1 << 20;

/// True if semaphores on this machine have the layout that `atomic.rs` expects.
pub const SUPPORTED: bool = cfg!(all(
    target_os = "linux",
    target_endian = "little",
    target_pointer_width = "64"
));
