//! The state machine.

mod advertising;
mod checks;
mod detours;
mod joining;
mod receiving;
mod refusals;
mod sending;
mod states;
mod timers;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use ringwright_totem::{Instant, NodeId};

use self::joining::Joining;
use crate::crypto::{Slots, Suite};
use crate::fresh::halves;
use crate::host::Host;
use crate::hosts::Hosts;
use crate::identity::{Adoption, Badge};
use crate::link::Link;
use crate::outbox::Outbox;
use crate::packet::{Body, Ping};
use crate::resent::Resent;
use crate::{
    Config, DropReason, Input, LinkStatus, Output, PacketType, Rejected, Rekey, Stats, mtu,
};

/// Maximum length of a message in bytes.
pub const MESSAGE_LEN_MAX: usize = 65536;
/// Totem's header, which holds the target of a message.
const MESSAGE_LEN_MIN: usize = 13;
/// Range of the target within a message, a u32 in the sender's byte order.
const TARGET: core::ops::Range<usize> = 9..13;

/// All links of one node. See the [crate's documentation](crate) for its use.
#[derive(Debug)]
pub struct Knet {
    config: Config,
    hosts: Hosts,
    outbox: Outbox,
    /// The [number](crate::packet::Data::number) of the last message sent.
    number: u32,
    /// Payload bytes in each packet of a message.
    payload: usize,
    /// No later than the earliest deadline.
    wake: Instant,
    /// The packets of the message being sent.
    sealed: Vec<Bytes>,
    resent: Resent,
    /// When routes were advertised last, and when they are next.
    last_routes: Instant,
    next_routes: Instant,
    /// When detours are next reported, and nodes without a link asked for their numbers.
    next_review: Instant,
    /// Messages forwarded to nodes without detours: origin, its number and this node's, oldest first.
    renumbered: VecDeque<(u16, u32, u32)>,
    /// Present as long as this node waits for its peers to bring up their links.
    joining: Option<Joining>,
    /// The cluster that this node is joining while its identity has none.
    adoption: Adoption,
}

impl Knet {
    /// Starts with links that are down. `slots` holds the credentials.
    pub fn new(now: Instant, config: Config, mut slots: Slots) -> Result<Self, Rejected> {
        config.check().map_err(Rejected::Config)?;
        let mut knet = Self {
            number: u32::from(slots.random().max(1)) << 16,
            outbox: Outbox::new(config.me, slots),
            hosts: Hosts::default(),
            payload: 0,
            wake: now,
            sealed: Vec::new(),
            resent: Resent::default(),
            last_routes: Instant::ZERO,
            next_routes: now,
            next_review: now,
            renumbered: VecDeque::new(),
            // With a single peer, there is no ring to stall.
            joining: (config.nodes.keys().filter(|id| **id != config.me).count() > 1)
                .then(|| Joining::new(now)),
            adoption: Adoption::default(),
            config: config.clone(),
        };
        knet.reconfigure(now, config)?;
        Ok(knet)
    }

    /// Declares that the node was running before with other sockets, such as before its address went away for a moment. It then doesn't
    /// wait for its peers to bring up their links, which a starting node does, and goes on from the last [`Knet::number`].
    #[must_use]
    pub fn resumed(mut self, number: u32) -> Self {
        self.number = number;
        self.joining = None;
        let links = self.hosts.iter_mut().flat_map(|host| &mut host.links);
        links.for_each(|link| link.miss(self.wake));
        self
    }

    /// Handles an input. An invalid input is an error and changes nothing. Drain all outputs before the next input.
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
            Input::Refused { link, to, quoted } => self.refused(now, link, to, quoted),
            Input::Unreachable { link, to } => self.lose_socket(now, link, to),
            Input::TooLong { link, to, mtu } => self.too_long(now, link, to, mtu),
            Input::SendTrouble {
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

    /// Answers an [`Event::RetiredCaller`](crate::Event::RetiredCaller): tells the sender, at address `to`, that its disk is retired.
    /// That stays true, so a replay of the answer does no harm.
    pub fn dismiss(&mut self, node: NodeId, disk: u64, to: SocketAddr) {
        let (link, kind) = (0, PacketType::Pong);
        let pong = Body::Pong(Ping {
            link,
            time: [0; 16],
            seq: 0,
            timed: false,
            number: 0,
        });
        let bytes = self.outbox.seal_with_badge(pong, node, Some(disk));
        self.outbox.outputs.push_back(Output::Transmit {
            link,
            to,
            kind,
            bytes,
        });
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
                    .detour
                    .filter(|_| !host.is_direct())
                    .map(|(relay, _)| relay),
                payload: self.payload_of(link),
                stats: link.stats,
            })
        })
    }

    /// Returns true if a link or a detour to the node works.
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.find(node)
            .is_some_and(|index| self.hosts[index].is_reachable())
    }

    /// Returns the [number](crate::packet::Data::number) of the last message sent.
    pub fn number(&self) -> u32 {
        self.number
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
        halves(self.number).1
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
    fn measure(&mut self) {
        let links = self.hosts.iter().flat_map(|host| &host.links);
        let near = links
            .filter(|link| link.is_up)
            .map(|link| self.payload_of(link));
        let detours = self.hosts.iter().filter_map(|host| host.detour);
        let payload = near.chain(detours.map(|(_, route)| route.payload)).min();
        let least = mtu::payload_min(self.outbox.slots.suite());
        self.payload = payload.unwrap_or(least).max(least).into();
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
            let mut host = kept.map_or_else(|| Host::new(id), |index| former.swap_remove(index));
            host.reconfigure(now, &config);
            hosts.push(host);
        }
        self.hosts = Hosts::new(hosts);
        self.outbox.badge = config.identity.as_ref().map(Badge::new);
        self.config = config;
        self.reroute(now);
        Ok(())
    }

    fn rekey(&mut self, step: &Rekey) -> Result<(), Rejected> {
        let slots = &mut self.outbox.slots;
        match step {
            Rekey::Prepare(credentials) => slots.prepare(credentials.as_ref()),
            Rekey::Switch if !slots.switch() => return Err(Rejected::NotPrepared),
            Rekey::Switch => self.measure(),
            Rekey::Finish => slots.finish(),
        }
        Ok(())
    }
}
