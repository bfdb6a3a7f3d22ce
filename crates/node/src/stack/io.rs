//! The inputs and outputs of a [`Stack`](super::Stack): the Totem engine's own, and those of the
//! two parts above it.

use alloc::boxed::Box;
use core::net::SocketAddr;

use bytes::Bytes;
use ringwright_totem::{self as totem, NodeId};

use super::manager;
use crate::{coordination, knet};

/// An input for the ring or for a part above it. A journal records these.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Request {
    /// An input for the ring. [`totem::Input::Leave`] first gives up leaderships and stops
    /// resources.
    Ring(totem::Input),
    /// An input for the resource manager. Without one, changes are refused and everything else is
    /// ignored.
    Resource(manager::Input),
    /// An input for the node's replicas, leaders and shards.
    Coordination(Box<coordination::Input>),
    /// Stops the resources as [`totem::Input::Leave`] does, but the node stays in the ring until it
    /// gets that input. It starts no resources again.
    StopResources,
}

impl From<totem::Input> for Request {
    fn from(input: totem::Input) -> Self {
        Self::Ring(input)
    }
}

/// An output of one of the node's parts that the promised API has no form for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// An output of the ring.
    ///
    /// A node without links asks its caller to send a frame with [`totem::Output::Transmit`]. A
    /// node with links has already returned the frame's datagrams, and only shows where they end.
    Ring(totem::Output),
    /// An output of the resource manager.
    Resource(Box<manager::Output>),
    /// An output of the node's replicas, leaders and shards.
    Coordination(Box<coordination::Output>),
    /// An event of the links, for the log.
    Link(knet::Event),
    /// The links have taken this step of a change of the key: 0 accepts the new key, 1 sends with
    /// it, and 2 refuses the old key.
    KeyChange(u32),
    /// News for a caller that looks for the peers' addresses.
    Contact(Contact),
}

/// An authentic packet that says where a peer is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Contact {
    /// A node is looking for this node, and no link to it works.
    Ping {
        /// The sender.
        node: NodeId,
        /// The address that the ping came from.
        from: SocketAddr,
        /// True if the sender already belongs to a cluster.
        has_cluster: bool,
    },
    /// A node has answered this node's ping, but not from the address to which the ping was sent.
    Pong {
        /// The sender.
        node: NodeId,
        /// The address that the answer came from.
        from: SocketAddr,
    },
    /// The content of a peer's datagram on [`Topic::Addresses`](crate::direct::Topic::Addresses).
    Addresses(Bytes),
    /// A node of the cluster says that this node's disk is retired.
    Retired,
}
