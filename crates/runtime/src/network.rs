//! [`Network`], which is whichever transport a corosync.conf chooses. It forwards each call to [`Udp`] or [`Knet`], so that the daemon
//! needs only one type of event loop.

use std::io;
use std::net::IpAddr;

use bytes::Bytes;
use ringwright_totem::{Config, LinkHint, NodeId, Target};
use tokio::sync::watch;

use crate::{
    Alarm, Batch, Counters, Knet, KnetSocket, KnetStatistics, Socket, Transport, Udp, UdpSocket,
};

/// One of corosync's transports.
#[derive(Clone, Debug)]
pub enum Network {
    /// `udpu` or `udp`.
    Udp(Udp),
    /// `knet`.
    Knet(Box<Knet>),
}

impl Network {
    /// Monitors this node's addresses, on tokio's current runtime: `watch` reports for an address whether it is on this machine.
    /// Returns a channel for [`Launch::start`](crate::Launch::start) that reports whether any of them is.
    pub fn monitor_addresses(
        &mut self,
        watch: impl Fn(IpAddr) -> watch::Receiver<bool> + Send + Sync + 'static,
    ) -> watch::Receiver<bool> {
        match self {
            Self::Udp(udp) => match udp.nodes.iter().find(|(id, _)| *id == udp.me) {
                Some((_, address)) => watch(*address),
                // Binding reports the missing address.
                None => watch::channel(true).1,
            },
            Self::Knet(knet) => knet.monitor_addresses(watch),
        }
    }

    /// Hands the transport of a changed corosync.conf to the running node, which has a clone of `self`. The next
    /// [`NodeHandle::reconfigure`](crate::NodeHandle::reconfigure) applies it. Returns the value that the caller should keep instead of
    /// `self` if that call succeeds.
    ///
    /// `udpu` and `udp` need no such step, because the node's configuration has all their settings.
    #[must_use]
    pub fn update(&self, changed: Self) -> Self {
        match (self, changed) {
            (Self::Knet(knet), Self::Knet(changed)) => Self::Knet(Box::new(knet.update(*changed))),
            (_, changed) => changed,
        }
    }

    /// Returns a fingerprint of the key, cipher and hash, which doesn't reveal them.
    #[must_use]
    pub fn key_fingerprint(&self) -> u32 {
        match self {
            Self::Knet(knet) => knet.key_fingerprint(),
            Self::Udp(_) => 0,
        }
    }

    /// Returns true if both transports have the same key, cipher and hash, or none.
    #[must_use]
    pub fn has_same_key(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Knet(knet), Self::Knet(other)) => knet.has_same_key(other),
            _ => true,
        }
    }
}

impl Transport for Network {
    type Socket = NetworkSocket;

    async fn bind(&mut self) -> io::Result<NetworkSocket> {
        Ok(match self {
            Self::Udp(udp) => NetworkSocket::Udp(udp.bind().await?),
            Self::Knet(knet) => NetworkSocket::Knet(Box::new(knet.bind().await?)),
        })
    }

    fn lacks_address(&self, config: &Config) -> Option<NodeId> {
        match self {
            Self::Udp(udp) => udp.lacks_address(config),
            Self::Knet(knet) => knet.lacks_address(config),
        }
    }

    fn reconfigure(&mut self, config: &Config, socket: Option<&mut NetworkSocket>) {
        match (self, socket) {
            (Self::Udp(udp), Some(NetworkSocket::Udp(socket))) => {
                udp.reconfigure(config, Some(socket));
            }
            (Self::Udp(udp), _) => udp.reconfigure(config, None),
            (Self::Knet(knet), Some(NetworkSocket::Knet(socket))) => {
                knet.reconfigure(config, Some(socket));
            }
            (Self::Knet(knet), _) => knet.reconfigure(config, None),
        }
    }

    fn rekey(&mut self, step: u32, socket: Option<&mut NetworkSocket>) -> Option<u32> {
        let Self::Knet(knet) = self else {
            return None;
        };
        match socket {
            Some(NetworkSocket::Knet(socket)) => knet.rekey(step, Some(socket)),
            _ => knet.rekey(step, None),
        }
    }

    fn alarm(&self) -> Alarm {
        Alarm::kernel()
    }
}

/// The socket of a [`Network`].
#[derive(Debug)]
pub enum NetworkSocket {
    /// `udpu` or `udp`.
    Udp(UdpSocket),
    /// `knet`.
    Knet(Box<KnetSocket>),
}

impl Socket for NetworkSocket {
    async fn send(&mut self, datagrams: &[(Target, Bytes)]) -> io::Result<()> {
        match self {
            Self::Udp(socket) => socket.send(datagrams).await,
            Self::Knet(socket) => socket.send(datagrams).await,
        }
    }

    async fn receive(&mut self, batch: &mut Batch) -> io::Result<()> {
        match self {
            Self::Udp(socket) => socket.receive(batch).await,
            Self::Knet(socket) => socket.receive(batch).await,
        }
    }

    fn link_hint(&mut self) -> Option<LinkHint> {
        match self {
            Self::Udp(socket) => socket.link_hint(),
            Self::Knet(socket) => socket.link_hint(),
        }
    }

    fn ping(&mut self, node: NodeId) {
        match self {
            Self::Udp(socket) => socket.ping(node),
            Self::Knet(socket) => socket.ping(node),
        }
    }

    fn drain(&mut self) {
        match self {
            Self::Udp(socket) => socket.drain(),
            Self::Knet(socket) => socket.drain(),
        }
    }

    fn counters(&self) -> Counters {
        match self {
            Self::Udp(socket) => socket.counters(),
            Self::Knet(socket) => socket.counters(),
        }
    }

    fn knet(&self) -> Option<KnetStatistics> {
        match self {
            Self::Udp(socket) => socket.knet(),
            Self::Knet(socket) => socket.knet(),
        }
    }
}
