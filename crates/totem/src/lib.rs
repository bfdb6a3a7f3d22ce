//! **Internal to ringwright: any release may change it.**
//!
//! Totem single-ring membership and total order, service synchronisation, process groups and
//! votequorum, wire-compatible with corosync 3.1. Sans-IO: no clocks, sockets or threads.
//!
//! [`Engine`] is a state machine driven by timed inputs: pass datagrams, timeouts and commands to
//! [`Engine::handle_input`], carry out the outputs of [`Engine::poll_output`] in order, and call
//! again at [`Engine::poll_timeout`]. The same seed and inputs always give the same outputs.
//!
//! Two nodes connected by a loop, and a message that both deliver:
//!
//! ```
//! use bytes::Bytes;
//! use ringwright_totem::wire::service::cpg::GroupName;
//! use ringwright_totem::{Config, Engine, Input, Instant, NodeId, Output, Stable, group};
//!
//! let ids = [NodeId(1), NodeId(2)];
//! let mut now = Instant::ZERO;
//! let mut nodes =
//!     ids.map(|me| Engine::new(Config::new(me, &ids), Stable::default(), 7, now).unwrap());
//! let chat = GroupName::try_from("chat").unwrap();
//! let (mut asked, mut delivered) = (false, Vec::new());
//! while delivered.len() < 2 {
//!     let mut quiet = true;
//!     for me in 0..2 {
//!         while let Some(output) = nodes[me].poll_output() {
//!             quiet = false;
//!             match output {
//!                 Output::Transmit { bytes, .. } => {
//!                     nodes[1 - me].handle_input(now, Input::Datagram(bytes)).unwrap();
//!                 }
//!                 Output::Group(group::Event::Message { payload, .. }) => delivered.push(payload),
//!                 _ => {} // state to persist, and events
//!             }
//!         }
//!     }
//!     if !asked && nodes.iter().all(|node| node.ring().members() == ids && node.is_synchronised()) {
//!         asked = true;
//!         for node in &mut nodes {
//!             node.handle_input(now, Input::JoinGroup { pid: 1, group: chat.clone() }).unwrap();
//!         }
//!         let payload = Bytes::from_static(b"hello");
//!         nodes[0].handle_input(now, Input::Multicast { pid: 1, group: chat.clone(), payload }).unwrap();
//!     } else if quiet {
//!         now = nodes.iter().filter_map(Engine::poll_timeout).min().unwrap().max(now);
//!         nodes.iter_mut().for_each(|node| node.handle_input(now, Input::Timeout).unwrap());
//!     }
//! }
//! assert_eq!(delivered, ["hello", "hello"]);
//! ```
//!
//! # Modules
//!
//! ```text
//! wire ← {ring, group, sync, quorum} ← engine
//! wire ← detector ← ring
//! ```
//!
//! * `wire`: the frame formats, one file per frame. A frame that was decoded is encoded to the same
//!   bytes again.
//! * `ring`: the single-ring protocol, one file per phase (`gather`, `commit`, `recovery`,
//!   `operational`), each with its own state. `context` holds the state that all phases share,
//!   `circulation` handles the token's visits, and `operational/sender_lease` decides who may send
//!   between visits. What a node sends to itself is looped back inside the process.
//! * `detector`: all that a node knows about its peers. It takes the ring's observations and
//!   returns verdicts, by one rule in each file of `detector/rules` (see
//!   `docs/internals/detector.md`). It shares `timing`, `lists` and `event` with the ring.
//! * `group`: `send_queue` packs waiting messages into packets when the token arrives, `reassembly`
//!   reassembles them, `process` tracks process groups.
//! * `sync`: barriers at which the members' services exchange their state, in one order, after each
//!   configuration.
//! * `quorum`: votequorum, which counts the votes. `quorum/mod.rs` begins with a table of its
//!   files.
//! * `engine`: the only module that knows the others. It passes each input to the module concerned,
//!   then lets all of them react to each other's outputs until nothing changes (`Engine::settle`).
#![no_std]
#![warn(clippy::missing_errors_doc)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod cmap;
mod detector;
mod engine;
mod event;
pub mod group;
mod id;
mod lists;
pub mod quorum;
pub mod ring;
#[doc(hidden)]
pub mod sync;
mod time;
mod timing;
#[doc(hidden)]
pub mod tuning;
#[doc(hidden)]
pub mod wire;

pub use engine::{
    Config, ConfigError, DeviceCall, Engine, Event, Input, NET_MTU_DEFAULT, NET_MTU_RANGE,
    NodeEntry, Output, PAYLOAD_MAX, QuorumCall, Rejected, Stable, Target,
};
pub use id::{NodeId, RingId};
pub use ring::LinkHint;
pub use time::Instant;
pub use wire::Arena;
pub use wire::service::cfg::KillReason;
pub use wire::service::cpg::GroupName;
pub use wire::service::votequorum::DeviceName;

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
