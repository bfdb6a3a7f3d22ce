//! Ring membership, votequorum and resource placement as one sans-IO state machine: `no_std`,
//! without a clock, socket or thread.
//!
//! Describe the cluster in a [`Config`], and create a [`Node`]. Then repeat three steps:
//!
//! 1. Carry out each [`Output`] of [`Node::poll_output`], in order.
//! 2. Wait for a datagram or a result, at most until [`Node::poll_timeout`].
//! 3. Pass what has happened to [`Node::handle_input`], as an [`Input`].
//!
//! The node encrypts and authenticates its datagrams itself. Two nodes that get the same seed and
//! inputs return the same outputs. With tokio, use the crate `ringwright` instead, which also has
//! floating addresses, leaders and replicas. A cluster may mix the nodes of both crates, and a node
//! can also join [a ring of corosync nodes](Config::corosync_key).
//!
//! # A complete program on `std`
//!
//! It also depends on `getrandom` 0.4 with the feature `std`.
//!
#![doc = concat!("```no_run\n", include_str!("../examples/std_udp.rs"), "```")]
//!
//! # Features
//!
//! `resources` is on by default. Without it, a node has only members, quorum and messages, and
//! doesn't build Pacemaker's scheduler.
#![no_std]
#![cfg_attr(docsrs, feature(doc_cfg))]
#![warn(clippy::missing_errors_doc)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod config;
#[cfg_attr(not(feature = "replication"), path = "no_coordination.rs")]
mod coordination;
#[cfg(feature = "resources")]
mod declaration;
mod direct;
mod event;
pub mod group;
mod group_conversion;
mod io;
mod knet;
mod links;
mod node;
mod peer_list;
mod peers;
mod quorum;
#[cfg(feature = "resources")]
mod resources;
mod secret;
mod stack;
mod stored;
#[doc(hidden)]
pub mod unstable;

pub use config::Config;
#[cfg(feature = "resources")]
pub use declaration::{Constraint, Resource, Score};
pub use event::{Diagnostic, DiagnosticKind, Event, LeaveReason, Members, Ring};
#[cfg(feature = "resources")]
pub use event::{Failure, Placement};
pub use io::{Input, InputError, Outcome, Output, StartError, Task, TaskId, Transmit};
pub use node::Node;
pub use peer_list::{Peer, PeerChange, PeerChangeError, PeerList};
pub use quorum::Quorum;
#[cfg(feature = "resources")]
pub use resources::Explanation;
#[doc(inline)]
pub use ringwright_totem::{Instant, NodeId, RingId};
