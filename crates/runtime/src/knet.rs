//! The transport `knet`: up to eight redundant, encrypted links to each other node, of which one working link is enough.
//!
//! The protocol itself is in the sans-IO crate `ringwright-node`. This module gives it UDP sockets, and implements [`Transport`] for the
//! event loop.

mod addresses;
mod log;
mod ports;
mod socket;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, Mutex, PoisonError};

use ringwright_node::unstable::knet::{self, Credentials, Rejected, Rekey, Slots};
use ringwright_totem::{Config, Instant, NodeId};
use tokio::sync::{OwnedMutexGuard, mpsc, watch};
use tracing::info;

use crate::{Alarm, Transport};
use addresses::Addresses;

pub use socket::KnetSocket;

/// A node's links to its peers, each with its own UDP socket and address.
///
/// The node starts as soon as one of its addresses is on this machine, and is cut off when none is left.
#[derive(Clone, Debug)]
pub struct Knet {
    /// The addresses, timers and credentials in force.
    links: Links,
    /// True while the cluster changes to the credentials of a new configuration.
    is_rekeying: bool,
    /// True once sockets have been bound.
    was_bound: bool,
    /// The sequence number of the last message on sockets that were closed. New sockets continue from it, because peers would otherwise
    /// take them for a restarted process.
    last_sequence: Arc<AtomicU32>,
    /// Tracks which of this node's addresses exist on the machine.
    addresses: Addresses,
    /// A new configuration that [`Transport::reconfigure`] is about to apply. It is shared with the event loop's clone of this transport.
    pending: Arc<Mutex<Option<Links>>>,
    /// Receives reports of packets from nodes that have no working link.
    callers: Option<mpsc::Sender<Contact>>,
}

/// An authentic packet that arrived outside any working link.
#[derive(Clone, Copy, Debug)]
pub enum Contact {
    /// A node is looking for this node, and no link to it works.
    Ping {
        /// The sender's id.
        node: u32,
        /// The address that the ping came from.
        from: SocketAddr,
        /// True if the sender already belongs to a cluster.
        has_cluster: bool,
    },
    /// A node has answered this node's ping, but not from the address to which the ping was sent.
    Pong {
        /// The sender's id.
        node: u32,
        /// The address that the answer came from.
        from: SocketAddr,
    },
    /// A node of the cluster says that this node's disk is retired.
    Retired,
}

/// The configuration of all links.
#[derive(Clone, Debug)]
struct Links {
    /// The peers' addresses, and the timers.
    config: knet::Config,
    /// This node's address and port on each link.
    own: BTreeMap<u8, SocketAddr>,
    /// The cipher, hash and key; `None` for clear text.
    credentials: Option<Credentials>,
    /// New credentials that are accepted too. They are used for sending once a peer uses them.
    next: Option<Credentials>,
}

impl Knet {
    /// Creates a transport from the peers' addresses, this node's address and port on each link, and the credentials, which are `None` for
    /// clear text.
    ///
    /// # Errors
    ///
    /// Fails if the configuration of the links is invalid.
    pub fn new(
        config: knet::Config,
        own: BTreeMap<u8, SocketAddr>,
        credentials: Option<Credentials>,
    ) -> Result<Self, Rejected> {
        // A protocol instance is created only to check the configuration.
        knet::Knet::new(Instant::ZERO, config.clone(), Slots::new(None, &[0; 32]))?;
        Ok(Self {
            links: Links {
                config,
                own,
                credentials,
                next: None,
            },
            callers: None,
            is_rekeying: false,
            was_bound: false,
            last_sequence: Arc::default(),
            addresses: Addresses::default(),
            pending: Arc::default(),
        })
    }

    /// Sets the credentials that the cluster is about to change to.
    #[must_use]
    pub fn with_next_key(mut self, next: Option<Credentials>) -> Self {
        self.links.next = next;
        self
    }

    /// Sets the channel that receives reports of packets from nodes that have no working link.
    #[must_use]
    pub fn with_callers(mut self, callers: mpsc::Sender<Contact>) -> Self {
        self.callers = Some(callers);
        self
    }

    /// Returns this node's address and port on each link.
    #[must_use]
    pub fn own(&self) -> &BTreeMap<u8, SocketAddr> {
        &self.links.own
    }

    /// Monitors this node's addresses, on tokio's current runtime: `watch` reports for an address whether it is on this machine.
    /// Returns a channel for [`Launch::start`](crate::Launch::start) that reports whether any of them is. Without this call, binding
    /// is retried every second.
    pub fn monitor_addresses(
        &mut self,
        watch: impl Fn(IpAddr) -> watch::Receiver<bool> + Send + Sync + 'static,
    ) -> watch::Receiver<bool> {
        self.addresses = Addresses::new(watch);
        self.addresses.monitor(&self.links.own);
        self.addresses.any()
    }

    /// See [`Network::update`](crate::Network::update).
    #[must_use]
    pub fn update(&self, changed: Self) -> Self {
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        *pending = Some(changed.links.clone());
        Self {
            links: changed.links,
            ..self.clone()
        }
    }

    #[cfg(feature = "corosync-conf")]
    pub(crate) fn key_fingerprint(&self) -> u32 {
        self.links
            .credentials
            .as_ref()
            .map_or(0, Credentials::fingerprint)
    }

    #[cfg(feature = "corosync-conf")]
    pub(crate) fn has_same_key(&self, other: &Self) -> bool {
        self.links.credentials == other.links.credentials
    }
}

impl Transport for Knet {
    type Socket = KnetSocket;

    async fn bind(&mut self) -> io::Result<KnetSocket> {
        let socket = KnetSocket::bind(self, None)?;
        self.was_bound = true;
        Ok(socket)
    }

    fn lacks_address(&self, config: &Config) -> Option<NodeId> {
        let pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        let links = &pending.as_ref().unwrap_or(&self.links).config;
        let has_path = |id| ports::links().any(|link| links.address(id, link).is_some());
        let mut others = config.nodes().iter().map(|node| node.id);
        others.find(|id| *id != config.me() && !has_path(*id))
    }

    fn reconfigure(&mut self, _: &Config, socket: Option<&mut KnetSocket>) {
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(links) = pending.take() else {
            return;
        };
        drop(pending);
        self.is_rekeying |= self.links.credentials != links.credentials;
        let step = (links.next != self.links.next).then(|| match &links.next {
            Some(next) => Rekey::Prepare(Some(next.clone())),
            None => Rekey::Finish,
        });
        self.links = links;
        self.addresses.monitor(&self.links.own);
        if let Some(socket) = socket {
            socket.reconfigure(self);
            if let Some(step) =
                step.filter(|it| !self.is_rekeying || matches!(it, Rekey::Prepare(_)))
            {
                socket.rekey(step);
            }
        }
    }

    fn rekey(&mut self, step: u32, socket: Option<&mut KnetSocket>) -> Option<u32> {
        if !self.is_rekeying {
            return None;
        }
        let (input, next) = match step {
            0 => (Rekey::Prepare(self.links.credentials.clone()), Some(1)),
            1 => (Rekey::Switch, Some(2)),
            _ => (Rekey::Finish, None),
        };
        match step {
            0 => info!(
                "the key, crypto_cipher or crypto_hash has changed: accepting old and new packets"
            ),
            1 => info!("sending packets with the new key"),
            _ => info!("refusing packets with the old key"),
        }
        self.is_rekeying = next.is_some();
        if let Some(socket) = socket {
            socket.rekey(input);
        }
        next
    }

    fn alarm(&self) -> Alarm {
        Alarm::kernel()
    }
}

/// A [`Knet`] transport whose first socket is already open, so that a port in use is reported as an error of
/// `ringwright::Builder::start`. Unlike `Knet`, it accepts peers that have no address yet.
#[derive(Debug)]
pub struct BoundKnet {
    /// The transport, which binds all later sockets.
    knet: Knet,
    /// The first socket, until the event loop takes it.
    first: Option<KnetSocket>,
    /// Keeps other nodes from using the socket that the program has given to this node.
    pub given_socket: Option<OwnedMutexGuard<UdpSocket>>,
}

impl BoundKnet {
    /// Binds the first socket, unless the program has `given` a socket.
    pub fn new(mut knet: Knet, given: Option<&UdpSocket>) -> io::Result<Self> {
        let first = Some(KnetSocket::bind(&knet, given)?);
        knet.was_bound = true;
        Ok(Self {
            knet,
            first,
            given_socket: None,
        })
    }
}

impl Transport for BoundKnet {
    type Socket = KnetSocket;

    async fn bind(&mut self) -> io::Result<KnetSocket> {
        match self.first.take() {
            Some(socket) => Ok(socket),
            // A socket that the program has given keeps its port, so that port can't be bound anew.
            None => KnetSocket::bind(&self.knet, self.given_socket.as_deref()),
        }
    }

    fn reconfigure(&mut self, config: &Config, socket: Option<&mut KnetSocket>) {
        self.knet
            .reconfigure(config, socket.or(self.first.as_mut()));
    }

    fn rekey(&mut self, step: u32, socket: Option<&mut KnetSocket>) -> Option<u32> {
        self.knet.rekey(step, socket.or(self.first.as_mut()))
    }

    fn alarm(&self) -> Alarm {
        self.knet.alarm()
    }
}
