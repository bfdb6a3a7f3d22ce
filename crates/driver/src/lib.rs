//! Runs a [`ringwright_node::Node`] on tokio: sockets, timers, crash-safe storage and process group sessions.
//!
//! [`Driver::start`] spawns the loop and returns a [`Node`]. A program joins process groups with [`Node::join`], follows the
//! cluster with [`Node::events`] and inspects the node with [`Node::query`].
//!
//! - [`Transport`] and [`Socket`]: send and receive datagrams. [`Udp`] implements corosync's `udpu` and `udp`, [`Knet`] its `knet`,
//!   and [`Network`] is the one configured in a corosync.conf.
//! - [`Store`]: state that survives a restart. [`FileStore`] uses corosync's own files.
//! - [`Executor`]: starts, monitors and stops resources.
//! - A channel of `bool` reports whether the node's address is on this machine: see [`Driver::start`].
//! - [`journal`]: records a node's inputs in files; with the feature `replay`, also replays them.
//! - [`private_files`]: files that no other user can read or replace.
//! - [`host`]: lets a simulation stand in for the machine.
//! - [`from_conf`]: configures all of this from a corosync.conf.
//!
//! With the feature `replica`, which is on by default, a program keeps a state that is the same on every node: [`Node::replica`].
//!
//! With the feature `resources`, which is on by default, nodes run resources together: [`Executor`], [`Node::lead`],
//! [`Node::change`]. A program that only joins groups may leave it out, and with it the whole scheduler.
//!
//! All time comes from tokio, so the loop also runs under a paused or simulated clock; a transport for a real network may provide
//! a better [`Alarm`].
#![cfg_attr(
    not(feature = "resources"),
    expect(dead_code, reason = "parts of the loop are only for resources")
)]

#[cfg(not(feature = "resources"))]
mod absent;
mod alarm;
mod builder;
mod clock;
mod driver;
mod ended;
mod feed;
mod files;
pub mod from_conf;
pub mod host;
pub mod journal;
mod knet;
mod log;
mod network;
mod node;
pub mod private_files;
mod repeats;
#[cfg(feature = "replica")]
pub mod replica;
mod request;
#[cfg(feature = "resources")]
mod resources;
mod session;
mod sessions;
mod socket;
mod statistics;
mod store;
mod udp;

#[cfg(not(feature = "resources"))]
pub use absent::NoExecutor;
#[cfg(not(feature = "resources"))]
use absent::{self as resources, Executor};
pub use alarm::Alarm;
pub use builder::{BuildError, Builder};
pub use driver::{Driver, StartError};
pub use ended::Ended;
pub use feed::{NodeEvent, Reader};
pub use knet::{Knet, KnetSocket};
pub use network::{Network, NetworkSocket};
pub use node::{Node, Refused};
#[cfg(feature = "replica")]
pub use replica::{Replica, State};
#[cfg(feature = "resources")]
pub use resources::{Executor, Leadership, NoExecutor};
pub use ringwright_knet::{LinkStats, LinkStatus};
pub use ringwright_node as sans_io;
pub use ringwright_node::{GroupName, NodeId, group};
pub use session::{GroupSender, GroupSession, SendError};
pub use sessions::{SESSION_BYTES_MAX, SESSION_EVENTS_MAX, SessionEnded};
pub use socket::{BATCH_MAX, Batch, Counters, DATAGRAM_MAX, Socket, Transport};
pub use statistics::{KnetStatistics, Statistics, Times};
pub use store::{FileStore, MemoryStore, Store};
pub use udp::{MulticastGroup, SendThread, Udp, UdpSocket};

/// The examples of the README are tests.
#[cfg(all(doctest, feature = "resources"))]
#[doc = include_str!("../README.md")]
struct Readme;
