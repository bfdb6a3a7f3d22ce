//! The simulated network, which decides whether, where, when and how often a datagram arrives. Everything derives from one seed,
//! for both engines.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use ringwright_config::network;
use ringwright_node::{Instant, NodeId, Target};
use ringwright_totem::wire::Kind;

use super::losses::{Cause, Losses};
use super::neighbours::{Neighbours, Owner};
use super::{Bound, Interface, Seal, Socket, Traffic};
use crate::rng::Rng;
use crate::script::{Link, Verb};

/// With a longer delay, timers may expire although nothing is lost.
const DELAY_STEADY_MAX: Duration = Duration::from_millis(20);

/// A datagram in flight.
#[derive(Clone, Debug)]
pub struct Flight {
    /// The machine that sent it.
    pub from: NodeId,
    /// The destination machine.
    pub to: NodeId,
    /// The source address.
    pub source: IpAddr,
    /// The destination address.
    pub destination: IpAddr,
    /// The destination port.
    pub port: u16,
    /// The seal of its payload.
    pub seal: Seal,
    /// The payload.
    pub bytes: Bytes,
    /// The kind of packet.
    pub kind: FlightKind,
}

/// The kinds of packets between hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlightKind {
    /// A daemon's datagram.
    Datagram,
    /// A report that a datagram to the sender's address was refused.
    Refusal,
    /// A ping.
    Ping,
    /// The answer to a ping.
    Pong,
}

/// The result of an arrival.
#[derive(Clone, Debug)]
pub enum Arrival {
    /// The daemon receives it.
    Received,
    /// No daemon receives it.
    Lost,
    /// No daemon receives it, and the machine reports that: see [`Network::answer`].
    Refused,
    /// The machine answers a ping: see [`Network::answer`].
    Answered,
}

/// A machine as the network sees it.
#[derive(Debug)]
struct Station {
    interface: Interface,
    neighbours: Neighbours,
    /// The sockets of the running daemon.
    sockets: Vec<Socket>,
}

impl Station {
    /// Returns the socket that receives datagrams to this address and port.
    fn listener(&self, destination: IpAddr, port: u16) -> Option<&Socket> {
        let mut sockets = self.sockets.iter();
        sockets.find(|socket| socket.listens_to(destination, port))
    }
}

/// The interfaces and sockets of all machines, and the links between them in each direction.
#[derive(Debug)]
pub struct Network {
    stations: BTreeMap<NodeId, Station>,
    /// Addresses that a machine outside the cluster also has.
    duplicate_addresses: BTreeSet<IpAddr>,
    links: BTreeMap<(NodeId, NodeId), Link>,
    /// Links that differ from those in other networks between the same machines, by the network of the receiver's address.
    specific_links: BTreeMap<(NodeId, NodeId, u64), Link>,
    /// The arrival time of the last datagram of a link that must not be overtaken.
    last: BTreeMap<(NodeId, NodeId), Instant>,
    drops: Vec<(NodeId, Kind, u32)>,
    losses: Losses,
    traffic: Traffic,
    rng: Rng,
}

impl Network {
    /// Creates a perfect network of machines with these addresses.
    #[must_use]
    pub fn new(machines: impl IntoIterator<Item = (NodeId, Vec<IpAddr>)>, seed: u64) -> Self {
        let station = |(node, addresses)| {
            let station = Station {
                interface: Interface::new(addresses),
                neighbours: Neighbours::default(),
                sockets: Vec::new(),
            };
            (node, station)
        };
        Self {
            stations: machines.into_iter().map(station).collect(),
            duplicate_addresses: BTreeSet::new(),
            links: BTreeMap::new(),
            specific_links: BTreeMap::new(),
            last: BTreeMap::new(),
            drops: Vec::new(),
            losses: Losses::default(),
            traffic: Traffic::default(),
            rng: Rng::new(seed),
        }
    }

    fn station(&mut self, node: NodeId) -> &mut Station {
        self.stations
            .get_mut(&node)
            .unwrap_or_else(|| panic!("{node:?} is not a machine of this world"))
    }

    /// Applies a verb's effect on the network, if it has any.
    pub fn apply(&mut self, verb: &Verb) {
        match verb {
            Verb::Link { from, to, link } => self.set_link(from, to, link),
            Verb::Heal => self.heal(),
            Verb::DropNext { to, kind, count } => self.drops.push((*to, *kind, *count)),
            Verb::Down(node) => self.change_interface(*node, Interface::down),
            Verb::Flush(node) => self.change_interface(*node, Interface::flush),
            Verb::Up(node) => self.change_interface(*node, Interface::up),
            Verb::Twin { of, on } => self.twin(*of, *on),
            Verb::Forget(nodes) => nodes.iter().for_each(|&node| self.forget(node)),
            _ => {}
        }
    }

    /// Returns a machine's interface.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    #[must_use]
    pub fn interface(&self, node: NodeId) -> &Interface {
        &self.stations[&node].interface
    }

    /// Changes a machine's interface.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    fn change_interface(&mut self, node: NodeId, change: impl FnOnce(&mut Interface)) {
        let station = self.station(node);
        change(&mut station.interface);
        if !station.interface.is_up() {
            // Linux drops the neighbour entries of an interface that goes down.
            station.neighbours.forget();
        }
    }

    /// Sets the sockets of the daemon running on a machine, none when it exits.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    pub fn set_sockets(&mut self, node: NodeId, sockets: impl IntoIterator<Item = Socket>) {
        self.station(node).sockets = sockets.into_iter().collect();
    }

    /// Returns the sockets of a machine's daemon.
    #[must_use]
    pub fn sockets(&self, node: NodeId) -> &[Socket] {
        let station = self.stations.get(&node);
        station.map_or(&[], |station| &station.sockets)
    }

    /// Returns a machine's first socket.
    #[must_use]
    pub fn socket(&self, node: NodeId) -> Option<&Socket> {
        self.sockets(node).first()
    }

    /// Returns true if a machine has the address of any of its sockets.
    #[must_use]
    pub fn is_usable(&self, node: NodeId) -> bool {
        let mut sockets = self.sockets(node).iter();
        sockets.any(|socket| self.interface(node).is_usable(socket.address))
    }

    /// Changes the binding of a machine's sockets.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    pub fn bind(&mut self, node: NodeId, bound: Bound) {
        for socket in &mut self.station(node).sockets {
            socket.bound = bound;
        }
    }

    /// Sets whether a machine outside the cluster also has this machine's addresses.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    fn twin(&mut self, of: NodeId, on: bool) {
        let interface = &self.station(of).interface;
        let addresses = interface.configured_addresses().to_vec();
        for address in addresses {
            if on {
                self.duplicate_addresses.insert(address);
            } else {
                self.duplicate_addresses.remove(&address);
            }
        }
    }

    /// Clears a machine's neighbour table.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    fn forget(&mut self, node: NodeId) {
        self.station(node).neighbours.forget();
    }

    /// Sets the properties of links.
    fn set_link(&mut self, from: &[NodeId], to: &[NodeId], link: &Link) {
        for (a, b) in from.iter().flat_map(|&a| to.iter().map(move |&b| (a, b))) {
            let Some(place) = link.only else {
                self.specific_links
                    .retain(|&(from, to, _), _| (from, to) != (a, b));
                self.links.insert((a, b), link.clone());
                continue;
            };
            let addresses = self.interface(b).configured_addresses();
            let address = addresses.get(usize::from(place)).copied();
            if let Some(network) = address.and_then(network) {
                self.specific_links.insert((a, b, network), link.clone());
            }
        }
    }

    /// Returns the properties of the link that leads to an address.
    fn link(&self, from: NodeId, to: NodeId, destination: IpAddr) -> Link {
        let network = network(destination).filter(|_| !self.specific_links.is_empty());
        let specific = network.and_then(|network| self.specific_links.get(&(from, to, network)));
        let link = specific.or_else(|| self.links.get(&(from, to)));
        link.cloned().unwrap_or_default()
    }

    /// Makes all links perfect again, and cancels requested losses.
    pub fn heal(&mut self) {
        self.links.clear();
        self.specific_links.clear();
        self.drops.clear();
    }

    /// Returns true if all datagrams between the machines arrive soon, once and in order, and no other machine has their addresses.
    #[must_use]
    pub fn is_steady(&self) -> bool {
        let mut links = self.links.values().chain(self.specific_links.values());
        let is_steady = |link: &Link| {
            let altered = link.loss + link.duplicate + link.reorder;
            altered == 0 && !link.cut && !link.refused && link.delay < DELAY_STEADY_MAX
        };
        self.drops.is_empty() && self.duplicate_addresses.is_empty() && links.all(is_steady)
    }

    /// Skips time in which nothing was sent.
    pub(crate) fn skip(&mut self, time: Duration) {
        self.losses.skipped += time;
    }

    /// Returns the losses so far.
    #[must_use]
    pub fn losses(&self) -> &Losses {
        &self.losses
    }

    /// Returns the traffic so far.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        self.traffic
    }

    /// Sends a datagram from a machine's daemon. `fly` is called for each copy in flight with its arrival time.
    pub fn send(
        &mut self,
        now: Instant,
        from: NodeId,
        to: Target,
        bytes: &Bytes,
        mut fly: impl FnMut(Instant, Flight),
    ) {
        let sockets = std::mem::take(&mut self.station(from).sockets);
        if let Some(socket) = sockets.first() {
            for destination in socket.destinations(to) {
                self.send_from_socket(now, (from, socket), destination, bytes, &mut fly);
            }
        }
        self.station(from).sockets = sockets;
    }

    /// Sends a packet of knet on one link to one address.
    pub fn send_on(
        &mut self,
        now: Instant,
        (from, link): (NodeId, u8),
        destination: IpAddr,
        bytes: &Bytes,
        mut fly: impl FnMut(Instant, Flight),
    ) {
        let sockets = std::mem::take(&mut self.station(from).sockets);
        let socket = sockets.iter().find(|socket| socket.link == Some(link));
        if let Some(socket) = socket {
            self.send_from_socket(now, (from, socket), destination, bytes, &mut fly);
        }
        self.station(from).sockets = sockets;
    }

    fn send_from_socket(
        &mut self,
        now: Instant,
        (from, socket): (NodeId, &Socket),
        destination: IpAddr,
        bytes: &Bytes,
        fly: &mut impl FnMut(Instant, Flight),
    ) {
        let is_away = socket.bound == Bound::Closed
            || !self.interface(from).is_usable(socket.address) && !socket.address.is_loopback();
        if is_away {
            let configured_owner = self.configured_owner(destination);
            return self.losses.count(now, from, configured_owner, Cause::Away);
        }
        self.traffic.count(bytes);
        let mut flight = Flight {
            from,
            to: from,
            source: socket.address,
            destination,
            port: socket.port,
            seal: socket.seal,
            bytes: bytes.clone(),
            kind: FlightKind::Datagram,
        };
        if socket.group == Some(destination) {
            for to in self.others(from) {
                flight.to = to;
                self.fly(now, &flight, fly);
            }
        } else if let Some(to) = self.owner(now, from, destination) {
            flight.to = to;
            self.fly(now, &flight, fly);
        }
    }

    fn others(&self, from: NodeId) -> Vec<NodeId> {
        let all = self.stations.keys().copied();
        all.filter(|&node| node != from).collect()
    }

    /// Returns the machine that should have an address; 0 if there is none.
    fn configured_owner(&self, address: IpAddr) -> NodeId {
        let mut stations = self.stations.iter();
        let owner = stations
            .find(|(_, station)| station.interface.configured_addresses().contains(&address));
        owner.map_or(NodeId(0), |(&node, _)| node)
    }

    /// Returns the machine that receives datagrams to an address, according to the sender's neighbour table.
    fn owner(&mut self, now: Instant, from: NodeId, address: IpAddr) -> Option<NodeId> {
        // One table is modified while all interfaces are read.
        let mut neighbours = std::mem::take(&mut self.station(from).neighbours);
        let (stations, duplicate_addresses) = (&self.stations, &self.duplicate_addresses);
        let answers = |owner: Owner| match owner {
            Owner::Machine(node) => stations[&node].interface.is_usable(address),
            Owner::Stranger => duplicate_addresses.contains(&address),
        };
        let known = neighbours.known(now, address, answers);
        let owner = known.or_else(|| {
            let machines = stations.iter().map(|(&node, _)| Owner::Machine(node));
            let owners: Vec<Owner> = machines
                .chain([Owner::Stranger])
                .filter(|&owner| answers(owner))
                .collect();
            let owner = match owners[..] {
                [] => return None,
                [owner] => owner,
                _ => *self.rng.pick(&owners),
            };
            neighbours.learn(address, owner);
            Some(owner)
        });
        self.station(from).neighbours = neighbours;
        let cause = match owner {
            Some(Owner::Machine(node)) => return Some(node),
            Some(Owner::Stranger) => Cause::WrongOwner,
            None => Cause::NoOwner,
        };
        let configured_owner = self.configured_owner(address);
        self.losses.count(now, from, configured_owner, cause);
        None
    }

    fn fly(&mut self, now: Instant, flight: &Flight, fly: &mut impl FnMut(Instant, Flight)) {
        let (from, to, bytes) = (flight.from, flight.to, &flight.bytes);
        let link = self.link(from, to, flight.destination);
        if link.refused && flight.kind == FlightKind::Datagram {
            self.losses.count(now, from, to, Cause::Cut);
            if let Some((at, refusal)) = self.answer(now, flight) {
                fly(at, refusal);
            }
            return;
        }
        let cause = if link.cut {
            Some(Cause::Cut)
        } else if bytes.len() > link.len_max {
            Some(Cause::TooLong)
        } else if self.rng.chance(link.loss) {
            Some(Cause::Loss)
        } else {
            self.take_requested_drop(to, bytes).then_some(Cause::Chosen)
        };
        if let Some(cause) = cause {
            self.losses.count(now, from, to, cause);
            return;
        }
        let copies = 1 + u32::from(self.rng.chance(link.duplicate));
        for _ in 0..copies {
            let mut at = now + link.delay + self.rng.duration(link.jitter);
            if self.rng.chance(link.reorder) {
                at = at + self.rng.duration(link.late_max());
            } else {
                let previous = self.last.entry((from, to)).or_default();
                at = at.max(*previous);
                *previous = at;
            }
            fly(at, flight.clone());
        }
    }

    fn take_requested_drop(&mut self, to: NodeId, bytes: &[u8]) -> bool {
        let kind = kind_number(bytes);
        let drop = self.drops.iter_mut().find(|(receiver, of, count)| {
            *receiver == to && Some(of.number()) == kind && *count > 0
        });
        let Some((_, _, count)) = drop else {
            return false;
        };
        *count -= 1;
        true
    }

    /// Handles the arrival of a datagram, and returns whether the daemon gets it. If no socket is bound, the machine's kernel
    /// refuses it.
    pub fn arrive(&mut self, now: Instant, flight: &Flight) -> Arrival {
        match flight.kind {
            FlightKind::Datagram => {}
            FlightKind::Refusal | FlightKind::Pong => return self.arrive_back(flight),
            FlightKind::Ping => {
                let interface = &self.stations[&flight.to].interface;
                return if interface.is_up() && interface.is_usable(flight.destination) {
                    Arrival::Answered
                } else {
                    Arrival::Lost
                };
            }
        }
        let station = &self.stations[&flight.to];
        let is_group = flight.destination.is_multicast() || is_broadcast(flight.destination);
        let cause = match station.listener(flight.destination, flight.port) {
            _ if !station.interface.is_up() => Some(Cause::NoOwner),
            _ if !is_group && !station.interface.is_usable(flight.destination) => {
                Some(Cause::NoOwner)
            }
            Some(socket) => {
                if !socket.is_listed(flight.source) {
                    Some(Cause::Unlisted)
                } else if socket.seal != flight.seal {
                    Some(Cause::WrongKey)
                } else {
                    None
                }
            }
            None => Some(Cause::NotBound),
        };
        let Some(cause) = cause else {
            return Arrival::Received;
        };
        self.losses.count(now, flight.from, flight.to, cause);
        match cause {
            Cause::NotBound if !is_group => Arrival::Refused,
            _ => Arrival::Lost,
        }
    }

    /// Returns the link of knet on which a datagram arrives; `None` without knet.
    #[must_use]
    pub fn link_of(&self, flight: &Flight) -> Option<u8> {
        let station = self.stations.get(&flight.to)?;
        station.listener(flight.destination, flight.port)?.link
    }

    /// Sends pings from a machine to the addresses that its daemon knows for `node`.
    pub fn ping(
        &mut self,
        now: Instant,
        from: NodeId,
        node: NodeId,
        mut fly: impl FnMut(Instant, Flight),
    ) {
        for socket in self.sockets(from).to_vec() {
            if socket.bound == Bound::Closed || !self.interface(from).is_usable(socket.address) {
                continue;
            }
            for &(peer, destination) in &socket.peers {
                if peer != node || destination == socket.address {
                    continue;
                }
                if let Some(to) = self.owner(now, from, destination) {
                    let ping = Flight {
                        from,
                        to,
                        source: socket.address,
                        destination,
                        port: 0,
                        seal: socket.seal,
                        bytes: Bytes::new(),
                        kind: FlightKind::Ping,
                    };
                    self.fly(now, &ping, &mut fly);
                }
            }
        }
    }

    /// Sends a machine's answer back, the refusal of a datagram or the answer to a ping, subject to the properties of the return
    /// link. Returns `None` if it is lost.
    pub fn answer(&mut self, now: Instant, flight: &Flight) -> Option<(Instant, Flight)> {
        let kind = match flight.kind {
            FlightKind::Ping => FlightKind::Pong,
            _ => FlightKind::Refusal,
        };
        let answer = Flight {
            from: flight.to,
            to: flight.from,
            source: flight.destination,
            destination: flight.source,
            bytes: Bytes::new(),
            kind,
            ..flight.clone()
        };
        let mut back = None;
        self.fly(now, &answer, &mut |at, flight| back = Some((at, flight)));
        back
    }

    /// Delivers a refusal or the answer to a ping to the socket that caused it, if it still exists.
    fn arrive_back(&self, flight: &Flight) -> Arrival {
        let station = &self.stations[&flight.to];
        let is_there = station.interface.is_usable(flight.destination);
        let mut sockets = station.sockets.iter();
        if is_there && sockets.any(|socket| socket.address == flight.destination) {
            Arrival::Received
        } else {
            Arrival::Lost
        }
    }

    /// Returns the node that a machine's daemon knows by this address.
    #[must_use]
    pub fn peer(&self, of: NodeId, address: IpAddr) -> Option<NodeId> {
        let mut peers = self.sockets(of).iter().flat_map(|socket| &socket.peers);
        let peer = peers.find(|(_, known)| *known == address);
        peer.map(|&(node, _)| node)
    }

    /// Returns the arrival time of another program's datagram that is sent now; `None` if it is lost.
    pub(crate) fn arrival_time(
        &mut self,
        now: Instant,
        from: NodeId,
        to: NodeId,
    ) -> Option<Instant> {
        let link = self.links.get(&(from, to)).cloned().unwrap_or_default();
        let up = self.interface(from).is_up() && self.interface(to).is_up();
        if !up || link.cut || link.refused || self.rng.chance(link.loss) {
            return None;
        }
        Some(now + link.delay + self.rng.duration(link.jitter))
    }

    /// Records that a daemon's socket was full when a datagram arrived.
    pub fn overflow(&mut self, now: Instant, from: NodeId, to: NodeId) {
        self.losses.count(now, from, to, Cause::Full);
    }
}

fn is_broadcast(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if address.is_broadcast())
}

/// The offset of a frame's type, after the magic and the version.
const TYPE_AT: usize = 3;
/// The length of knet's header before a frame.
const KNET_LEN: usize = 14;

/// Returns the type of the frame that a datagram carries; `None` for later fragments and for knet's own packets.
pub(super) fn kind_number(bytes: &[u8]) -> Option<u8> {
    match bytes {
        // Version 1, type data, and the first fragment or none.
        [1, 0, rest @ ..] => {
            let is_first = rest.get(10).is_some_and(|&fragment| fragment <= 1);
            let kind = bytes.get(KNET_LEN + TYPE_AT).copied();
            kind.filter(|_| is_first)
        }
        [1, ..] => None,
        _ => bytes.get(TYPE_AT).copied(),
    }
}
