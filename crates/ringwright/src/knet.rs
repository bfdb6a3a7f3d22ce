//! Transport `knet`: encrypted links between the nodes, of which one is enough.

mod addresses;
mod log;
mod ports;
mod socket;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, Mutex, PoisonError};

use addresses::Addresses;
use ringwright_knet as knet;
use ringwright_knet::{Credentials, Rejected, Rekey, Slots};
use ringwright_node::{Config, Instant, NodeId};
use tokio::sync::{mpsc, watch};
use tracing::info;

pub use socket::KnetSocket;

use crate::{Alarm, Transport};

/// A node's links to its peers, each with its own UDP socket and address.
///
/// The node starts as soon as one of its addresses is on this machine, and is cut off when none is left.
#[derive(Clone, Debug)]
pub struct Knet {
    links: Links,
    /// True while the cluster changes to the credentials of a new configuration.
    is_rekeying: bool,
    /// True once sockets have been bound.
    was_bound: bool,
    /// The number of the last message on sockets that are closed. New ones go on from it, or peers would see a new process.
    number: Arc<AtomicU32>,
    addresses: Addresses,
    /// Changed links, shared with the node's clone of this transport.
    pending: Arc<Mutex<Option<Links>>>,
    /// Gets the calls of other nodes.
    callers: Option<mpsc::Sender<Call>>,
}

/// A packet that no link has taken.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Call {
    /// A node is looking for this node, and no link to it works.
    Ping {
        /// The caller's id.
        node: u32,
        /// The address that it has called from.
        from: SocketAddr,
        /// True if it belongs to a cluster.
        has_cluster: bool,
    },
    /// A node of the cluster says that this node's disk is retired.
    Retired,
}

/// The links according to a corosync.conf.
#[derive(Clone, Debug)]
struct Links {
    /// The peers' addresses, and the timers.
    config: knet::Config,
    /// This node's address and port on each link.
    own: BTreeMap<u8, SocketAddr>,
    credentials: Option<Credentials>,
    /// Credentials that are accepted too, and used for sending once a peer does.
    next: Option<Credentials>,
}

impl Knet {
    /// Creates a transport from the peers' addresses, this node's address and port on each link, and the credentials, or `None` for clear
    /// text. Fails if the configuration is invalid.
    pub fn new(
        config: knet::Config,
        own: BTreeMap<u8, SocketAddr>,
        credentials: Option<Credentials>,
    ) -> Result<Self, Rejected> {
        // The protocol checks the configuration.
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
            number: Arc::default(),
            addresses: Addresses::default(),
            pending: Arc::default(),
        })
    }

    pub(crate) fn with_next_key(mut self, next: Option<Credentials>) -> Self {
        self.links.next = next;
        self
    }

    pub(crate) fn with_callers(mut self, callers: mpsc::Sender<Call>) -> Self {
        self.callers = Some(callers);
        self
    }

    /// Returns this node's address and port on each link.
    #[must_use]
    pub fn own(&self) -> &BTreeMap<u8, SocketAddr> {
        &self.links.own
    }

    /// Monitors this node's addresses, on tokio's current runtime: `watch` reports for an address whether it is on this machine.
    /// Returns a channel for [`Driver::start`](crate::Driver::start) that reports whether any of them is. Without this call, binding
    /// is retried every second.
    pub fn follow(
        &mut self,
        watch: impl Fn(IpAddr) -> watch::Receiver<bool> + Send + Sync + 'static,
    ) -> watch::Receiver<bool> {
        self.addresses = Addresses::new(watch);
        self.addresses.follow(&self.links.own);
        self.addresses.any()
    }

    /// See [`Network::update`](crate::Network::update).
    pub(crate) fn update(&self, changed: Self) -> Self {
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        *pending = Some(changed.links.clone());
        Self {
            links: changed.links,
            ..self.clone()
        }
    }

    pub(crate) fn key_fingerprint(&self) -> u32 {
        self.links
            .credentials
            .as_ref()
            .map_or(0, Credentials::fingerprint)
    }

    pub(crate) fn has_same_key(&self, other: &Self) -> bool {
        self.links.credentials == other.links.credentials
    }
}

impl Transport for Knet {
    type Socket = KnetSocket;

    async fn bind(&mut self) -> io::Result<KnetSocket> {
        let socket = KnetSocket::bind(self)?;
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
        self.addresses.follow(&self.links.own);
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

/// A [`Knet`] whose first socket is open already, so that a port in use is an error of the start. Peers may still lack an address.
#[derive(Debug)]
pub(crate) struct Bound {
    knet: Knet,
    first: Option<KnetSocket>,
}

impl Bound {
    pub(crate) fn new(mut knet: Knet) -> io::Result<Self> {
        let first = Some(KnetSocket::bind(&knet)?);
        knet.was_bound = true;
        Ok(Self { knet, first })
    }
}

impl Transport for Bound {
    type Socket = KnetSocket;

    async fn bind(&mut self) -> io::Result<KnetSocket> {
        match self.first.take() {
            Some(socket) => Ok(socket),
            None => self.knet.bind().await,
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
