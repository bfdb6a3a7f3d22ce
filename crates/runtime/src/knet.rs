//! The transport `knet`: up to eight redundant, encrypted links to each other node, of which one
//! working link is enough.
//!
//! The protocol itself is part of the sans-IO node. This module gives it UDP sockets.

mod addresses;
pub(crate) mod log;
mod ports;
mod sockets;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};

use ringwright_node::unstable::knet::{self, Rejected, Slots};
use ringwright_node::unstable::{Contact, LinkSettings, Links};
use ringwright_totem::{Config, Instant, NodeId};
use tokio::sync::{mpsc, watch};

use crate::{host, platform};
use addresses::Addresses;
pub use sockets::LinkSockets;

/// A node's links to its peers, each with its own UDP socket and address.
///
/// The node starts as soon as one of its addresses is on this machine, and is cut off when none is
/// left.
#[derive(Clone, Debug)]
pub struct KnetTransport {
    /// The peers' addresses, the timers and the credentials.
    pub(crate) links: LinkSettings,
    /// This node's address and port on each link.
    own: BTreeMap<u8, SocketAddr>,
    /// Tracks which of this node's addresses exist on the machine.
    addresses: Addresses,
    /// See [`KnetTransport::with_contacts`].
    contacts: Option<mpsc::Sender<Contact>>,
}

impl KnetTransport {
    /// Creates a transport from the settings of the links, and this node's address and port on each
    /// link.
    ///
    /// # Errors
    ///
    /// Fails if the configuration of the links is invalid.
    pub fn new(links: LinkSettings, own: BTreeMap<u8, SocketAddr>) -> Result<Self, Rejected> {
        // A protocol instance is created only to check the configuration.
        knet::Knet::new(
            Instant::ZERO,
            links.config.clone(),
            Slots::new(None, &[0; 32]),
        )?;
        Ok(Self {
            links,
            own,
            addresses: Addresses::default(),
            contacts: None,
        })
    }

    /// Sets the channel of a task that looks for the peers. The node then accepts peers that have
    /// no address yet.
    #[must_use]
    pub fn with_contacts(mut self, contacts: mpsc::Sender<Contact>) -> Self {
        self.contacts = Some(contacts);
        self
    }

    /// Returns this node's address and port on each link.
    #[must_use]
    pub fn own(&self) -> &BTreeMap<u8, SocketAddr> {
        &self.own
    }

    /// Monitors this node's addresses, on tokio's current runtime: `watch` reports for an address
    /// whether it is on this machine. Returns a channel for [`Launch::start`](crate::Launch::start)
    /// that reports whether any of them is. Without this call, binding is retried every second.
    pub fn monitor_addresses(
        &mut self,
        watch: impl Fn(IpAddr) -> watch::Receiver<bool> + Send + Sync + 'static,
    ) -> watch::Receiver<bool> {
        self.addresses = Addresses::new(watch);
        self.addresses.monitor(&self.own);
        self.addresses.any()
    }

    /// Creates the links of a node that starts at `now`. In a simulation, their seed and their
    /// clock are the simulated host's.
    pub(crate) fn start_links(&self, now: Instant) -> io::Result<Links> {
        let mut seed = [0; 32];
        let machine_time = if let Some(host) = host::simulated() {
            seed[..8].copy_from_slice(&host.random().to_le_bytes());
            host.since_1970()
        } else {
            platform::fill_random(&mut seed)?;
            platform::machine_time()?
        };
        Links::new(self.links.clone(), &seed, now, machine_time).map_err(io::Error::other)
    }

    /// Returns a node of this configuration that has no address in the transport `changed`, and
    /// won't get one.
    pub(crate) fn lacks_address(&self, changed: &Self, config: &Config) -> Option<NodeId> {
        let has_path =
            |id| ports::links().any(|link| changed.links.config.address(id, link).is_some());
        let mut others = config.nodes().iter().map(|node| node.id);
        others.find(|id| self.contacts.is_none() && *id != config.me() && !has_path(*id))
    }

    /// Takes the addresses, timers and keys of another transport.
    pub(crate) fn reconfigure(&mut self, changed: Self) {
        (self.links, self.own) = (changed.links, changed.own);
        self.addresses.monitor(&self.own);
    }

    pub(crate) fn pass_contact(&self, contact: Contact) {
        if let Some(contacts) = &self.contacts {
            // If the queue is full, the report is dropped. The other node repeats its packet.
            let _ = contacts.try_send(contact);
        }
    }
}
