//! A simulated daemon's UDP socket: what it is bound to, whom it sends to, and which datagrams it
//! accepts. The module `start` derives the sockets from a machine's corosync.conf, and the network
//! uses them to route datagrams.

use std::net::IpAddr;

use ringwright_totem::{NodeId, Target};

/// The binding of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// Bound to the node's own address.
    Address,
    /// Bound to 127.0.0.1, where no other node can reach it.
    Loopback,
    /// Not bound.
    Closed,
}

/// How a daemon protects its datagrams. Nothing is really encrypted: the network only compares the
/// sender's key with the receiver's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encryption {
    /// No encryption, as with udpu since corosync 3.0.
    Plain,
    /// Encrypted with the key that this number identifies.
    Key(u32),
}

/// A daemon's socket; with knet it has one for each link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Socket {
    /// The number of its link, if the daemon uses knet.
    pub link: Option<u8>,
    /// The node's id, according to its own file.
    pub me: NodeId,
    /// The node's own address, according to its own file.
    pub address: IpAddr,
    /// The port of all nodes, according to its own file.
    pub port: u16,
    /// The addresses of the other nodes, according to its own file.
    pub peers: Vec<(NodeId, IpAddr)>,
    /// The multicast group for datagrams to all nodes; if `None`, each peer gets its own copy.
    pub group: Option<IpAddr>,
    /// True if datagrams from addresses other than the peers' are dropped.
    pub block_unlisted: bool,
    /// The encryption of the datagrams that the socket sends and accepts.
    pub encryption: Encryption,
    /// The current binding.
    pub bound: Bound,
}

impl Socket {
    /// Returns the destination addresses of a datagram.
    pub(super) fn destinations(&self, to: Target) -> impl Iterator<Item = IpAddr> + '_ {
        let group = self.group.filter(|_| to == Target::All);
        let is_meant = move |node: NodeId| match to {
            Target::All => group.is_none(),
            Target::Node(one) => one == node,
        };
        let peers = self.peers.iter().filter(move |(node, _)| is_meant(*node));
        peers.map(|&(_, address)| address).chain(group)
    }

    /// Returns true if the socket receives datagrams to this address and port.
    pub(super) fn listens_to(&self, destination: IpAddr, port: u16) -> bool {
        let is_for_us = destination == self.address || self.group == Some(destination);
        self.bound == Bound::Address && self.port == port && is_for_us
    }

    /// Returns true if the socket accepts datagrams from this source address.
    pub(super) fn is_listed(&self, source: IpAddr) -> bool {
        !self.block_unlisted || self.peers.iter().any(|&(_, address)| address == source)
    }
}
