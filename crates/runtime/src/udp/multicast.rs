//! The sockets of the transport `udp`, which sends a datagram for all nodes once, by multicast or
//! broadcast. Like corosync, it uses three sockets.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use bytes::Bytes;
use ringwright_totem::Target;

use super::coalesce::Coalescer;
use super::port::Port;
use super::{MulticastGroup, Udp};
use crate::platform::socket::unbound;
use crate::{BATCH_MAX, Batch, Counters, platform};

/// The sockets of the transport `udp`.
#[derive(Debug)]
pub(super) struct Multicast {
    /// Sends all datagrams. Its port is one below the cluster's port, as with corosync.
    sender: Port,
    /// Receives the datagrams that are sent to all nodes.
    group: Port,
    /// The multicast or broadcast address, with the cluster's port.
    group_address: SocketAddr,
    /// Receives the datagrams that are sent to this node alone, which are the tokens.
    token: Port,
    /// Tokens held back until all earlier multicast datagrams are handled.
    tokens: Vec<Bytes>,
    coalescer: Coalescer,
}

impl Multicast {
    pub(super) fn bind(udp: &Udp, group: MulticastGroup) -> io::Result<Self> {
        if !platform::BINDS_MULTICAST {
            let why =
                "the transport udp (multicast) is not supported on this system: use knet or udpu";
            return Err(io::Error::new(io::ErrorKind::Unsupported, why));
        }
        let own = udp.own()?;
        let group_address = SocketAddr::new(group.address, udp.port);
        let sending = SocketAddr::new(own.ip(), udp.port.wrapping_sub(1));
        Ok(Self {
            sender: Port::bind(sending_socket(own.ip(), group)?, sending)?,
            group: Port::bind(listening_socket(own.ip(), group)?, group_address)?,
            group_address,
            token: Port::bind(reusable_socket(own.ip())?, own)?,
            tokens: Vec::new(),
            coalescer: Coalescer::default(),
        })
    }

    pub(super) async fn send(
        &mut self,
        udp: &Udp,
        datagrams: &[(Target, Bytes)],
    ) -> io::Result<()> {
        let mut result = Ok(());
        let mut rest = datagrams;
        while let Some(run) = self
            .coalescer
            .next_run(&mut rest, self.sender.segments_max())
        {
            let address = match run.to {
                Target::All => Some(self.group_address),
                Target::Node(node) => udp.address(node),
            };
            if let Some(address) = address {
                let sent = self.sender.send(address, &run).await;
                result = result.and(sent);
            }
        }
        result
    }

    /// Receives datagrams for all nodes, and tokens.
    pub(super) async fn receive(&mut self, udp: &Udp, batch: &mut Batch) -> io::Result<()> {
        if self.tokens.is_empty() {
            tokio::select! {
                biased;
                ready = self.group.ready() => ready?,
                ready = self.token.ready() => ready?,
                ready = self.sender.ready() => {
                    ready?;
                    // Only error reports are expected there. A stray datagram that stayed unread
                    // would keep the socket ready forever.
                    self.sender.drain();
                }
            }
            self.token.receive(|token, _| {
                self.tokens.push(token);
                true
            })?;
        }
        let own = udp.own()?.ip();
        while batch.len() < BATCH_MAX {
            let drained = self.group.receive(|datagram, from| {
                // A host also receives its own broadcast, but the node already has that datagram.
                if from.ip() != own {
                    batch.push_back(datagram);
                }
                true
            })?;
            // The messages that were sent before a token must be delivered before that token, or
            // the node would ask for their retransmission. So the tokens are read first, and held
            // back until the group's socket is empty.
            if drained {
                batch.extend(self.tokens.drain(..));
                break;
            }
        }
        Ok(())
    }

    /// Returns the next address that refused a datagram. Multicast datagrams are never refused.
    pub(super) fn refused(&self) -> Option<IpAddr> {
        // These sockets send nothing, but receive reports about an earlier process that used their
        // port. An unread report would keep its socket ready forever.
        for port in [&self.group, &self.token] {
            while port.refused().is_some() {}
        }
        self.sender.refused()
    }

    pub(super) fn drain(&mut self) {
        self.tokens.clear();
        self.group.drain();
        self.token.drain();
    }

    pub(super) fn counters(&self) -> Counters {
        let mut counters = self.sender.counters;
        counters += self.group.counters;
        counters += self.token.counters;
        counters
    }
}

fn reusable_socket(own: IpAddr) -> io::Result<socket2::Socket> {
    let socket = unbound(own)?;
    socket.set_reuse_address(true)?;
    Ok(socket)
}

fn listening_socket(own: IpAddr, group: MulticastGroup) -> io::Result<socket2::Socket> {
    let socket = reusable_socket(own)?;
    match (group.address, own) {
        (IpAddr::V4(Ipv4Addr::BROADCAST), _) => {}
        (IpAddr::V4(group), IpAddr::V4(own)) => socket.join_multicast_v4(&group, &own)?,
        // The routing table selects the interface for the group.
        (IpAddr::V6(group), _) => socket.join_multicast_v6(&group, 0)?,
        (IpAddr::V4(_), IpAddr::V6(_)) => return Err(mixed_families()),
    }
    Ok(socket)
}

fn sending_socket(own: IpAddr, group: MulticastGroup) -> io::Result<socket2::Socket> {
    let socket = reusable_socket(own)?;
    match (group.address, own) {
        (IpAddr::V4(Ipv4Addr::BROADCAST), _) => socket.set_broadcast(true)?,
        (IpAddr::V4(_), IpAddr::V4(own)) => {
            socket.set_multicast_if_v4(&own)?;
            socket.set_multicast_loop_v4(false)?;
            socket.set_multicast_ttl_v4(group.ttl.into())?;
        }
        (IpAddr::V6(_), _) => {
            socket.set_multicast_loop_v6(false)?;
            socket.set_multicast_hops_v6(group.ttl.into())?;
        }
        (IpAddr::V4(_), IpAddr::V6(_)) => return Err(mixed_families()),
    }
    Ok(socket)
}

fn mixed_families() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidInput,
        "the multicast group and the node's address are of different families",
    )
}
