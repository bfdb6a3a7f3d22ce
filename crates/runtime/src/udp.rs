//! corosync's unencrypted transports: `udpu`, which sends a copy of each datagram to every node,
//! and `udp`, which uses multicast.
//!
//! [`Udp`] implements [`Transport`] for both. The submodules hold the socket code, some of which
//! the transport `knet` uses too.

pub(crate) mod coalesce;
pub(crate) mod echo;
mod multicast;
pub(crate) mod port;
mod send_thread;
mod tcp_probe;
mod unicast;

use std::io;
use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use ringwright_totem::{Config, LinkHint, NodeId, Target};

use crate::{Alarm, Batch, Counters, Socket, Transport, host};
use echo::Echo;
use multicast::Multicast;
pub use send_thread::SendThread;
use unicast::Unicast;

/// The transport `udpu` or `udp`: the addresses of all nodes, and the port.
#[derive(Clone, Debug)]
pub struct Udp {
    /// This node; must be one of `nodes`.
    pub me: NodeId,
    /// The address of each node, in the nodelist's order.
    pub nodes: Vec<(NodeId, IpAddr)>,
    /// `totem.interface.mcastport`, the same on every node. Default 5405.
    pub port: u16,
    /// `totem.block_unlisted_ips`: drop datagrams from addresses outside the nodelist. Only with
    /// `udpu`.
    pub block_unlisted: bool,
    /// Transport `udp`: the group that all nodes listen to. Without one, this is transport `udpu`,
    /// which sends a datagram for all nodes to each one separately.
    pub group: Option<MulticastGroup>,
}

/// The multicast group of transport `udp`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MulticastGroup {
    /// A multicast address, or 255.255.255.255 for `broadcast: yes`.
    pub address: IpAddr,
    /// Time to live, 0 to 255; corosync's default is 1.
    pub ttl: u8,
}

impl Udp {
    /// Creates the transport `udpu` on corosync's default port, with `block_unlisted` enabled.
    #[must_use]
    pub fn unicast(me: NodeId, nodes: Vec<(NodeId, IpAddr)>) -> Self {
        Self {
            me,
            nodes,
            port: 5405,
            block_unlisted: true,
            group: None,
        }
    }

    fn address(&self, node: NodeId) -> Option<SocketAddr> {
        let entry = self.nodes.iter().find(|(id, _)| *id == node);
        entry.map(|&(_, address)| SocketAddr::new(address, self.port))
    }

    fn own(&self) -> io::Result<SocketAddr> {
        let missing = || io::Error::new(io::ErrorKind::InvalidInput, "this node has no address");
        self.address(self.me).ok_or_else(missing)
    }
}

impl Udp {
    /// Returns a node's address from its entry in a new configuration, or its current address if
    /// the entry has none.
    fn address_of(&self, node: &ringwright_totem::NodeEntry) -> Option<IpAddr> {
        let known = || {
            self.nodes
                .iter()
                .find(|(id, _)| *id == node.id)
                .map(|(_, ip)| *ip)
        };
        node.links.first().copied().or_else(known)
    }
}

impl Transport for Udp {
    type Socket = UdpSocket;

    async fn bind(&mut self) -> io::Result<UdpSocket> {
        // A simulated network has no multicast, so each node gets its own copy.
        let kind = match self.group.filter(|_| host::simulated().is_none()) {
            None => Kind::Unicast(Box::new(Unicast::bind(self)?)),
            Some(group) => Kind::Multicast(Box::new(Multicast::bind(self, group)?)),
        };
        let udp = self.clone();
        let echo = Box::default();
        Ok(UdpSocket { kind, echo, udp })
    }

    fn lacks_address(&self, config: &Config) -> Option<NodeId> {
        let mut nodes = config.nodes().iter();
        nodes
            .find(|node| self.address_of(node).is_none())
            .map(|node| node.id)
    }

    fn reconfigure(&mut self, config: &Config, socket: Option<&mut UdpSocket>) {
        let nodes = config.nodes().iter();
        let listed = nodes.filter_map(|node| Some((node.id, self.address_of(node)?)));
        self.nodes = listed.collect();
        self.block_unlisted = config.block_unlisted();
        if let Some(socket) = socket {
            socket.udp = self.clone();
        }
    }

    fn alarm(&self) -> Alarm {
        Alarm::kernel()
    }
}

/// The socket of a [`Udp`] transport.
#[derive(Debug)]
pub struct UdpSocket {
    /// The sockets that carry the ring's datagrams.
    kind: Kind,
    /// Pings other hosts.
    echo: Box<Echo>,
    /// The current addresses of all nodes.
    udp: Udp,
}

/// The sockets of one of the two transports.
#[derive(Debug)]
enum Kind {
    Unicast(Box<Unicast>),
    Multicast(Box<Multicast>),
}

impl Kind {
    async fn receive(&mut self, udp: &Udp, batch: &mut Batch) -> io::Result<()> {
        match self {
            Self::Unicast(socket) => socket.receive(udp, batch).await,
            Self::Multicast(socket) => socket.receive(udp, batch).await,
        }
    }
}

impl Socket for UdpSocket {
    async fn send(&mut self, datagrams: &[(Target, Bytes)]) -> io::Result<()> {
        match &mut self.kind {
            Kind::Unicast(socket) => socket.send(&self.udp, datagrams).await,
            Kind::Multicast(socket) => socket.send(&self.udp, datagrams).await,
        }
    }

    async fn receive(&mut self, batch: &mut Batch) -> io::Result<()> {
        tokio::select! {
            biased;
            received = self.kind.receive(&self.udp, batch) => received,
            // An answer to a ping wakes the loop with an empty batch. The loop then fetches the
            // answer through `link_hint`.
            () = self.echo.ready() => Ok(()),
        }
    }

    fn link_hint(&mut self) -> Option<LinkHint> {
        loop {
            let refused = match &self.kind {
                Kind::Unicast(socket) => socket.refused(),
                Kind::Multicast(socket) => socket.refused(),
            };
            let (address, hint): (_, fn(NodeId) -> LinkHint) = match refused {
                Some(address) => (address, LinkHint::PortUnreachable),
                None => (self.echo.answer()?, LinkHint::HostUp),
            };
            let node = self.udp.nodes.iter().find(|(_, known)| *known == address);
            if let Some(&(node, _)) = node {
                return Some(hint(node));
            }
        }
    }

    fn ping(&mut self, node: NodeId) {
        let host = self.udp.nodes.iter().find(|(known, _)| *known == node);
        if let (Ok(own), Some(&(_, host))) = (self.udp.own(), host) {
            self.echo.ping(own.ip(), host);
        }
    }

    fn drain(&mut self) {
        match &mut self.kind {
            Kind::Unicast(socket) => socket.drain(),
            Kind::Multicast(socket) => socket.drain(),
        }
    }

    fn counters(&self) -> Counters {
        match &self.kind {
            Kind::Unicast(socket) => socket.counters(),
            Kind::Multicast(socket) => socket.counters(),
        }
    }
}
