//! [`Knet`], the state machine for all links of one node.
//!
//! This file has the state and dispatches the inputs. Each submodule adds the methods for one
//! subject, such as sending, receiving, timers or relaying. They refer to a peer by its `index` in
//! the table of peers.

mod advertising;
mod checks;
mod joining;
mod receiving;
mod refusals;
mod relays;
mod sending;
mod states;
mod timers;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use ringwright_totem::{Instant, NodeId};

use self::joining::Joining;
use crate::knet::crypto::{Slots, Suite};
use crate::knet::host::PeerHost;
use crate::knet::hosts::PeerHosts;
use crate::knet::identity::{Adoption, WireIdentity};
use crate::knet::link::Link;
use crate::knet::outbox::Outbox;
use crate::knet::packet::{Body, Ping};
use crate::knet::replay_protection::split_number;
use crate::knet::resent::Resent;
use crate::knet::{
    Config, DropReason, Input, LinkStatus, Output, PacketType, Rejected, Rekey, Stats, mtu,
};

/// Maximum length of a message in bytes.
pub const MESSAGE_LEN_MAX: usize = 65536;
/// Totem's header, which holds the target of a message.
const MESSAGE_LEN_MIN: usize = 13;
/// Range of the target within a message, a u32 in the sender's byte order.
const TARGET: core::ops::Range<usize> = 9..13;

/// All links of one node. The documentation of the module `knet` shows its use.
#[derive(Debug)]
pub struct Knet {
    config: Config,
    /// The state of each peer.
    hosts: PeerHosts,
    /// The outputs, the keys and the counters.
    outbox: Outbox,
    /// The [number](crate::knet::packet::Data::number) of the last message sent.
    number: u32,
    /// Payload bytes in each packet of a message.
    payload_len: usize,
    /// When the next timeout is wanted. It is never later than the earliest deadline.
    wake: Instant,
    /// The encrypted datagrams of the message that is being sent.
    datagrams: Vec<Bytes>,
    /// The recent long messages, whose retransmissions share a number.
    resent: Resent,
    /// When this node last advertised its routes.
    last_routes: Instant,
    /// When a route last changed, or a neighbour restarted.
    routes_changed: Instant,
    /// When this node next advertises its routes.
    next_routes: Instant,
    /// When relay routes are next reported, and nodes without a link are pinged through their
    /// relays.
    next_review: Instant,
    /// The recent messages that were relayed to libknet nodes, oldest first: the origin's id, the
    /// origin's number, and the number that this node gave the message.
    renumbered: VecDeque<(u16, u32, u32)>,
    /// Present as long as this node waits for its peers to bring up their links.
    joining: Option<Joining>,
    /// The cluster id that this node is about to adopt, while the node has no cluster id of its
    /// own.
    adoption: Adoption,
}

impl Knet {
    /// Starts with links that are down. `slots` holds the credentials.
    ///
    /// # Errors
    ///
    /// Returns [`Rejected::Config`] if the configuration is invalid.
    pub fn new(now: Instant, config: Config, mut slots: Slots) -> Result<Self, Rejected> {
        config.check().map_err(Rejected::Config)?;
        let mut knet = Self {
            // Each process starts in a random epoch, so that its predecessor's recorded packets are
            // refused. Epoch 0 is what libknet sends.
            number: u32::from(slots.random().max(1)) << 16,
            outbox: Outbox::new(config.me, slots),
            hosts: PeerHosts::default(),
            payload_len: 0,
            wake: now,
            datagrams: Vec::new(),
            resent: Resent::default(),
            last_routes: Instant::ZERO,
            routes_changed: now,
            next_routes: now,
            next_review: now,
            renumbered: VecDeque::new(),
            // With a single peer, there is no ring of other nodes that an early start could stall.
            joining: (config.nodes.keys().filter(|id| **id != config.me).count() > 1)
                .then(|| Joining::new(now)),
            adoption: Adoption::default(),
            config: config.clone(),
        };
        knet.reconfigure(now, config)?;
        Ok(knet)
    }

    /// Forgets what it knows of its peers, after the node's sockets were gone for a while. Unlike a
    /// starting node, it doesn't wait for its peers to bring up their links.
    #[expect(clippy::missing_panics_doc, reason = "the configuration was checked")]
    pub fn resume(&mut self, now: Instant) {
        (self.hosts, self.joining, self.wake) = (PeerHosts::default(), None, now);
        self.reconfigure(now, self.config.clone())
            .expect("this configuration is in force");
        let links = self.hosts.iter_mut().flat_map(|host| &mut host.links);
        links.for_each(|link| link.expect_return(now));
    }

    /// Handles an input. Drain all outputs before the next input.
    ///
    /// # Errors
    ///
    /// Returns [`Rejected`] for a mistake of the caller, such as a message that is too long or an
    /// unknown node. Nothing has changed then. A bad datagram is no error: it is counted and
    /// reported as an event.
    pub fn handle_input(&mut self, now: Instant, input: Input<'_>) -> Result<(), Rejected> {
        match input {
            Input::Datagram { link, from, bytes } => {
                if let Err(reason) = self.receive(now, link, from, bytes) {
                    if reason == DropReason::Credentials {
                        self.count_unreadable(link, from);
                    }
                    self.outbox.drop(now, reason, link, from);
                }
            }
            Input::Send { to, message } => self.send(now, to, message)?,
            Input::Check(node) => self.check(now, node)?,
            Input::Timeout => self.timeout(now),
            Input::Refused { link, to, quoted } => self.on_port_refused(now, link, to, quoted),
            Input::Unreachable { link, to } => self.lose_socket(now, link, to),
            Input::TooLong { link, to, mtu } => self.too_long(now, link, to, mtu),
            Input::SendFailed {
                link,
                to,
                kind,
                errors,
                retries,
            } => {
                if let Some(link) = self.link_to(link, to) {
                    let traffic = link.stats.sent.of(kind);
                    traffic.errors = traffic.errors.saturating_add(errors);
                    traffic.retries = traffic.retries.saturating_add(retries);
                }
            }
            Input::Reconfigure(config) => self.reconfigure(now, config)?,
            Input::Rekey(step) => self.rekey(&step)?,
        }
        self.join_if_accepted(now);
        Ok(())
    }

    /// Answers an [`Event::RetiredCaller`](crate::knet::Event::RetiredCaller): tells the sender, at
    /// address `to`, that its disk is retired. That stays true, so a replay of the answer does no
    /// harm.
    pub fn dismiss(&mut self, node: NodeId, disk: u64, to: SocketAddr) {
        let (link, kind) = (0, PacketType::Pong);
        let pong = Body::Pong(Ping {
            link,
            time: [0; 16],
            seq: 0,
            timed: false,
            number: 0,
        });
        let bytes = self.outbox.encrypt_with_identity(pong, node, Some(disk));
        self.outbox.outputs.push_back(Output::Transmit {
            link,
            to,
            kind,
            bytes,
        });
    }

    /// Makes pings tell the term of this node's agreed list of nodes, by which a receiver that
    /// doesn't list this node sees that the two lists differ. Default: 0, for no such list.
    pub fn set_list_term(&mut self, term: u32) {
        self.outbox.list_term = term;
    }

    /// Returns the next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outbox.outputs.pop_front()
    }

    /// Returns when to call with [`Input::Timeout`]. Earlier calls do no harm.
    pub fn poll_timeout(&self) -> Option<Instant> {
        (!self.hosts.is_empty()).then_some(self.wake)
    }

    /// Returns the configuration in force.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the state of every link to every node, ascending.
    pub fn links(&self) -> impl Iterator<Item = LinkStatus> + '_ {
        self.hosts.iter().flat_map(move |host| {
            host.links.iter().map(move |link| LinkStatus {
                node: host.id,
                link: link.number,
                address: link.address,
                is_up: link.is_up,
                relay: host
                    .relay_route
                    .filter(|_| !host.is_direct())
                    .map(|(relay, _)| relay),
                payload: self.payload_of(link),
                stats: link.stats,
            })
        })
    }

    /// Returns true if a link or a relay route to the node works.
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.find(node)
            .is_some_and(|index| self.hosts[index].is_reachable())
    }

    /// Returns the counters.
    pub fn stats(&self) -> Stats {
        self.outbox.stats
    }

    /// Returns the cipher and hash that are used for sending.
    pub fn suite(&self) -> Suite {
        self.outbox.slots.suite()
    }

    /// Returns the sequence number of the last message sent.
    fn seq(&self) -> u16 {
        split_number(self.number).1
    }

    fn find(&self, node: NodeId) -> Option<usize> {
        self.hosts.find(node)
    }

    /// Returns the link to the node that has this address.
    fn link_to(&mut self, number: u8, address: IpAddr) -> Option<&mut Link> {
        let mut hosts = self.hosts.iter_mut();
        hosts.find_map(|host| host.link_to(number, address))
    }

    /// Returns the payload bytes that fit into a packet on a link.
    fn payload_of(&self, link: &Link) -> u16 {
        let size = self.config.mtu.unwrap_or(link.path.size());
        mtu::payload_max(self.outbox.slots.suite(), link.address.is_ipv6(), size)
    }

    /// Updates the payload size that fits every path.
    fn update_payload_size(&mut self) {
        // A broadcast is fragmented and encrypted once for all destinations, so the narrowest path
        // decides.
        let links = self.hosts.iter().flat_map(|host| &host.links);
        let near = links
            .filter(|link| link.is_up)
            .map(|link| self.payload_of(link));
        let relay_routes = self.hosts.iter().filter_map(|host| host.relay_route);
        let payload = near
            .chain(relay_routes.map(|(_, route)| route.payload))
            .min();
        let least = mtu::payload_min(self.outbox.slots.suite());
        self.payload_len = payload.unwrap_or(least).max(least).into();
    }

    fn reconfigure(&mut self, now: Instant, config: Config) -> Result<(), Rejected> {
        config.check().map_err(Rejected::Config)?;
        if config.me != self.config.me {
            return Err(Rejected::Identity(config.me));
        }
        let mut former = core::mem::take(&mut self.hosts).into_vec();
        let mut hosts = Vec::new();
        for &id in config.nodes.keys().filter(|id| **id != config.me) {
            let kept = former.iter().position(|host| host.id == id);
            let mut host =
                kept.map_or_else(|| PeerHost::new(id), |index| former.swap_remove(index));
            host.reconfigure(now, &config);
            hosts.push(host);
        }
        self.hosts = PeerHosts::new(hosts);
        self.outbox.identity = config.identity.as_ref().map(WireIdentity::new);
        self.config = config;
        self.reroute(now);
        Ok(())
    }

    fn rekey(&mut self, step: &Rekey) -> Result<(), Rejected> {
        let slots = &mut self.outbox.slots;
        match step {
            Rekey::Prepare(credentials) => slots.prepare(credentials.as_ref()),
            Rekey::Switch if !slots.switch() => return Err(Rejected::NotPrepared),
            Rekey::Switch => self.update_payload_size(),
            Rekey::Finish => slots.finish(),
        }
        Ok(())
    }
}
