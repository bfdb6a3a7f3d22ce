//! **Internal to ringwright: any release may change it.** Programs use the crate `ringwright`.
//!
//! Runs the sans-IO node of `ringwright-node` on tokio, for the daemon and for the crate
//! `ringwright`. [`Launch`] starts the event loop, and [`NodeHandle`] talks to it.
//!
//! - [`KnetTransport`] gives sockets to the node's links. [`Udp`] carries the ring's bare
//!   frames, as corosync's `udpu` and `udp` do.
//! - [`Store`] keeps the state that survives a restart. [`FileStore`] uses corosync's own files.
//! - [`platform`] is the only module that knows the operating system, and [`host`] lets a
//!   simulation replace the machine.
//!
//! All time comes from tokio, so the loop also runs under a paused or simulated clock, if it is
//! started [on the caller's runtime](NodeThread::of_caller).

#![expect(
    clippy::missing_panics_doc,
    reason = "the undocumented panics are assertions that no caller can violate"
)]
#![cfg_attr(
    not(feature = "resources"),
    allow(
        dead_code,
        reason = "the event loop is the same in all builds, and some of it is only for resources"
    )
)]

pub mod clock;
#[cfg(feature = "control")]
pub mod control;
mod driver;
mod ended;
mod feed;
pub mod files;
#[cfg(feature = "corosync-conf")]
pub mod from_conf;
mod handle;
pub mod host;
#[cfg(feature = "journal")]
pub mod journal;
mod knet;
#[cfg(all(feature = "netlink", target_os = "linux"))]
pub mod linux;
mod log;
mod network;
mod news;
pub mod observer;
mod optional;
pub mod platform;
pub mod private_files;
mod repeats;
mod request;
#[cfg(feature = "resources")]
mod resources;
mod session;
mod sessions;
mod socket;
mod statistics;
mod store;
mod udp;
pub mod watch;

pub use driver::{Launch, NodeThread, StartError, peer_file};
pub use ended::Ended;
pub use feed::{NodeEvent, Reader};
pub use handle::{NodeHandle, RequestError};
pub use knet::{KnetTransport, LinkSockets};
pub use network::Network;
pub use news::{Gauge, History, News};
pub use optional::{CoordinationRunner, Program};
pub use platform::Alarm;
#[cfg(feature = "resources")]
pub use resources::{Executor, NoExecutor};
pub use ringwright_node::unstable::knet::{LinkStats, LinkStatus};
pub use session::{GroupSender, GroupSession, SendError};
pub use sessions::{SESSION_BYTES_MAX, SESSION_EVENTS_MAX, SessionEnded};
pub use socket::{BATCH_MAX, Batch, Counters, DATAGRAM_MAX, Socket, Transport};
pub use statistics::{KnetStatistics, Statistics, Times};
pub use store::{FileStore, MemoryStore, Store};
pub use udp::{MulticastGroup, SendThread, Udp, UdpSocket};

/// A boxed future.
///
/// rustc compiles the body of an `async fn` in every crate that awaits it, even if the function
/// isn't generic. So the large functions behind the public API return this type instead. They are
/// then compiled once, and not again after each edit to the program that calls them.
pub type BoxFuture<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;
