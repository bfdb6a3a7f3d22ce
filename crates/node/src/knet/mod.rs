//! kronosnet's protocol as corosync 3.1 uses it (`transport: knet`): up to eight encrypted links
//! between any two nodes, of which one is enough. Sans-IO: no clocks, sockets or threads.
//!
//! [`Knet`] sits between the ring and the sockets. It takes timed inputs ([`Knet::handle_input`])
//! and returns an ordered queue of outputs ([`Knet::poll_output`]).
//!
//! # Use by a driver
//! There is one UDP socket for each link, bound to the node's own `ringN_addr` and port, and used
//! for everything. It must not fragment (`IP_MTU_DISCOVER` = `IP_PMTUDISC_PROBE`) and should report
//! errors (`IP_RECVERR`).
//!
//! | when | call |
//! |---|---|
//! | start | [`Slots::new`] with the credentials and 32 bytes of the system's randomness, then [`Knet::new`] |
//! | a datagram arrived on the socket of a link | [`Input::Datagram`] with the receive buffer itself: it is decrypted in place |
//! | the ring transmits | [`Input::Send`] for each message, with the same [`Target`](ringwright_totem::Target) |
//! | the socket's error queue holds a closed port; ignore other ICMP errors, also where a call returns them | [`Input::Refused`] |
//! | the socket of a link is gone | [`Input::Unreachable`] for each address on the link |
//! | the kernel refuses a datagram as too long (`EMSGSIZE`) | [`Input::TooLong`] with the MTU from the error queue |
//! | the deadline of [`Knet::poll_timeout`] has passed; poll it after each input | [`Input::Timeout`] |
//! | the configuration changed: nodes, addresses, priorities, timers | [`Input::Reconfigure`]; open and close sockets yourself |
//! | a configuration with other credentials was read | [`Rekey::Prepare`], then send "crypto reconfig" with phase 1 |
//! | the ring delivers this node's message with phase 1 | [`Rekey::Switch`], then send phase 2 |
//! | the ring delivers this node's message with phase 2 | [`Rekey::Finish`] |
//!
//! After each input, carry out all outputs. [`Output::Deliver`] goes to the ring as a datagram. Of
//! [`Output::Transmit`], only the order for one destination matters: collect them over a batch of
//! inputs, sort them (stably) by link and address, and hand datagrams of equal length to the kernel
//! in one call. Messages to this node itself never come here.
//!
//! # Example
//! Two nodes, a link, and a message:
//!
//! ```
//! use core::time::Duration;
//! use ringwright_node::unstable::knet::{Config, Credentials, Input, Key, Knet, Output, Slots, Suite};
//! use ringwright_totem::{Instant, NodeId, Target};
//!
//! let credentials = Credentials { suite: Suite::SECAUTH, key: Key::new(&[7; 256]).unwrap() };
//! let addresses = ["10.0.0.1:5405".parse().unwrap(), "10.0.0.2:5405".parse().unwrap()];
//! let mut nodes = [0, 1].map(|me| {
//!     let other = 1 - me;
//!     let id = |index| NodeId(index as u32 + 1);
//!     let config = Config::new(id(me), Duration::from_secs(3)).with_path(id(other), 0, addresses[other]);
//!     Knet::new(Instant::ZERO, config, Slots::new(Some(&credentials), &[me as u8; 32])).unwrap()
//! });
//! let (mut now, mut is_sent) = (Instant::ZERO, false);
//! loop {
//!     for me in [0, 1] {
//!         nodes[me].handle_input(now, Input::Timeout).unwrap();
//!         if nodes[me].is_reachable(NodeId(2)) && !is_sent {
//!             is_sent = true;
//!             let message = b"a header.....hello"; // Totem's header has 13 bytes
//!             nodes[me].handle_input(now, Input::Send { to: Target::All, message }).unwrap();
//!         }
//!         while let Some(output) = nodes[me].poll_output() {
//!             match output {
//!                 Output::Transmit { link, bytes, .. } => {
//!                     let (from, bytes) = (addresses[me].ip(), &mut bytes.to_vec()[..]);
//!                     nodes[1 - me].handle_input(now, Input::Datagram { link, from, bytes }).unwrap();
//!                 }
//!                 Output::Deliver { from, message } => {
//!                     assert_eq!((from, &message[13..]), (NodeId(1), &b"hello"[..]));
//!                     return;
//!                 }
//!                 other => println!("{other:?}"),
//!             }
//!         }
//!     }
//!     now = now + Duration::from_millis(1);
//! }
//! ```
//!
//! # Limits
//! 8 links, 384 nodes, messages of 64 KiB; 32 partly received messages and 256 datagrams in flight
//! for each node.
//!
//! # Modules
//!
//! ```text
//! packet, crypto, compress ← {mtu, fragment, seen, round_trip} ← replay_protection ← link ← policy ← host ← protocol
//! ```
//!
//! * `packet`: the formats. `crypto`: `suite` lists ciphers and hashes, a `Provider` computes them,
//!   `Slots` holds the credentials in use.
//! * `link` decides by pings whether a link works, and `round_trip` says when their answers are
//!   late. `mtu` finds the maximum packet size, and `policy` chooses the links that a message
//!   takes.
//! * `host` is another node with its links. Its messages are checked against replay attacks
//!   (`replay_protection`), reassembled (`fragment`) and deduplicated (`seen`).
//! * `protocol`: the state machine `Knet`. kronosnet (`docs/operating/knet.md`) lists the protocol
//!   and the deviations.
//!
//! `crates/runtime/src/knet` has its sockets: `ports` binds one for each link while the link's
//! address exists. A journal records between the links and the stack, so it has the messages
//! decrypted and reassembled.

pub mod compress;
mod config;
pub mod crypto;
mod event;
mod fragment;
mod host;
mod hosts;
mod identity;
mod inbox;
mod interval_scaling;
mod link;
mod mtu;
mod outbox;
pub mod packet;
mod policy;
mod protocol;
mod replay_protection;
mod resent;
mod round_trip;
mod seen;
mod stats;

pub use config::{Config, ConfigError, LinkOptions, LinkTiming, Mode, NODES_MAX, PORT};
#[cfg(feature = "all-algorithms")]
pub use crypto::Opener;
pub use crypto::{Cipher, Credentials, Hash, Key, Slots, Suite};
pub use event::{Cause, DropReason, Event, Input, Output, Rejected, Rekey};
pub use identity::Identity;
pub use inbox::{Inbox, Received};
pub use packet::LINKS_MAX;
pub use protocol::{Knet, MESSAGE_LEN_MAX};
pub use stats::{Latency, LinkStats, LinkStatus, PacketType, Stats, Traffic, TrafficByType};
