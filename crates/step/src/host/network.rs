//! The simulated network, which decides whether, where, when and how often a datagram arrives.
//!
//! Both engines call [`Network::send`] for each datagram, hold the resulting packets until their
//! arrival time, and then call [`Network::arrive`]. All random choices derive from one seed.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use ringwright_conf::network;
use ringwright_map::VecMap;
use ringwright_totem::{Instant, NodeId, Target};

use super::flight::{FlightKind, PacketInFlight};
use super::losses::{LossCause, Losses};
use super::neighbours::{Neighbours, Owner};
use super::paths::{Fate, Paths};
use super::{Bound, Interface, Processors, Socket, Traffic};
use crate::Rng;
use crate::script::{Link, ScriptCommand};

/// The maximum number of packets that are queued for a stalled machine. Further packets are
/// dropped.
const WAITING_MAX: usize = 1000;

/// The bytes that Ethernet, IPv4 and UDP put before a datagram, as an interface counts them.
const HEADERS_LEN: usize = 42;

/// What happens to a packet that reaches its destination machine.
#[derive(Clone, Debug)]
pub enum Arrival {
    /// The daemon receives the packet.
    Received,
    /// No daemon receives the packet, and the sender isn't told.
    Lost,
    /// No socket is bound, and the machine sends an ICMP error back: see [`Network::answer`].
    Refused,
    /// The machine answers a ping: see [`Network::answer`].
    Answered,
}

/// A machine as the network sees it.
#[derive(Debug)]
struct Endpoint {
    /// The machine's network interface.
    interface: Interface,
    /// The machine's ARP table.
    neighbours: Neighbours,
    /// Decides which host answers this machine first if two have the same address. It is a separate
    /// generator, so that a seed has the same winners whatever the daemons send.
    races: Rng,
    /// The machines at which a second owner of this machine's addresses answers first; `None` if
    /// that is a race.
    misled: Option<Vec<NodeId>>,
    /// The sockets of the running daemon.
    sockets: Vec<Socket>,
    /// The packets that are queued while the machine is stalled; `None` while it runs.
    waiting: Option<Vec<PacketInFlight>>,
}

impl Endpoint {
    /// Returns the socket that receives datagrams to this address and port.
    fn listener(&self, destination: IpAddr, port: u16) -> Option<&Socket> {
        let mut sockets = self.sockets.iter();
        sockets.find(|socket| socket.listens_to(destination, port))
    }
}

/// The interfaces and sockets of all machines, and the links between them in each direction.
#[derive(Debug)]
pub struct Network {
    /// The machines, by id.
    endpoints: VecMap<NodeId, Endpoint>,
    /// Addresses that a machine outside the cluster also has.
    duplicate_addresses: BTreeSet<IpAddr>,
    /// The latency, loss and other properties of each direction between two machines.
    paths: Paths,
    /// The counts of lost datagrams.
    losses: Losses,
    /// The counts of sent datagrams, by type of frame.
    traffic: Traffic,
    /// The length of all packets so far, lost or not, with their headers. Unlike `traffic`, it
    /// includes pings and refusals.
    bytes_sent: u64,
    /// The processors, which delay the daemons' packets.
    pub processors: Processors,
    /// Draws losses, delays and duplicates.
    rng: Rng,
}

impl Network {
    /// Creates a perfect network of machines with these addresses.
    #[must_use]
    pub fn new(machines: impl IntoIterator<Item = (NodeId, Vec<IpAddr>)>, seed: u64) -> Self {
        let station = |(node, addresses): (NodeId, _)| {
            let station = Endpoint {
                interface: Interface::new(addresses),
                neighbours: Neighbours::default(),
                races: Rng::new(seed.wrapping_mul(2 * u64::from(node.0) + 1)),
                misled: None,
                sockets: Vec::new(),
                waiting: None,
            };
            (node, station)
        };
        Self {
            endpoints: machines.into_iter().map(station).collect(),
            duplicate_addresses: BTreeSet::new(),
            paths: Paths::default(),
            losses: Losses::default(),
            traffic: Traffic::default(),
            bytes_sent: 0,
            processors: Processors::default(),
            rng: Rng::new(seed),
        }
    }

    fn endpoint(&mut self, node: NodeId) -> &mut Endpoint {
        self.endpoints
            .get_mut(&node)
            .unwrap_or_else(|| panic!("{node:?} is not a machine of this world"))
    }

    /// Applies a command's effect on the network, if it has any.
    pub fn apply(&mut self, command: &ScriptCommand) {
        match command {
            ScriptCommand::Link { from, to, link } => self.set_link(from, to, link),
            ScriptCommand::Heal => self.heal(),
            ScriptCommand::DropNext { to, kind, count } => self.paths.drop_next(*to, *kind, *count),
            ScriptCommand::Down(node) => self.change_interface(*node, Interface::down),
            ScriptCommand::Flush(node) => self.change_interface(*node, Interface::flush),
            ScriptCommand::Up(node) => self.change_interface(*node, Interface::up),
            ScriptCommand::Twin { of, on } => self.set_duplicate_address(*of, *on),
            ScriptCommand::Forget(nodes) => nodes.iter().for_each(|&node| self.forget(node)),
            _ => {}
        }
    }

    /// Returns a machine's interface.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    #[must_use]
    pub fn interface(&self, node: NodeId) -> &Interface {
        &self.endpoints[&node].interface
    }

    /// Changes a machine's interface.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    fn change_interface(&mut self, node: NodeId, change: impl FnOnce(&mut Interface)) {
        let station = self.endpoint(node);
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
        self.endpoint(node).sockets = sockets.into_iter().collect();
    }

    /// Returns the sockets of a machine's daemon.
    #[must_use]
    pub fn sockets(&self, node: NodeId) -> &[Socket] {
        let station = self.endpoints.get(&node);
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
        for socket in &mut self.endpoint(node).sockets {
            socket.bound = bound;
        }
    }

    /// Sets whether a machine outside the cluster also has this machine's addresses.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    fn set_duplicate_address(&mut self, of: NodeId, on: bool) {
        let interface = &self.endpoint(of).interface;
        let addresses = interface.configured_addresses().to_vec();
        for address in addresses {
            if on {
                self.duplicate_addresses.insert(address);
            } else {
                self.duplicate_addresses.remove(&address);
            }
        }
    }

    /// Decides at which machines a second owner of this machine's addresses answers first.
    pub(crate) fn mislead(&mut self, of: NodeId, misled: Vec<NodeId>) {
        self.endpoint(of).misled = Some(misled);
    }

    /// Clears a machine's neighbour table.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    fn forget(&mut self, node: NodeId) {
        self.endpoint(node).neighbours.forget();
    }

    /// Sets the properties of the paths from each of `from` to each of `to`. If `link.only` is set,
    /// only that knet link is changed.
    fn set_link(&mut self, from: &[NodeId], to: &[NodeId], link: &Link) {
        for (a, b) in from.iter().flat_map(|&a| to.iter().map(move |&b| (a, b))) {
            let Some(place) = link.only else {
                self.paths.set((a, b), None, link.clone());
                continue;
            };
            let addresses = self.interface(b).configured_addresses();
            let address = addresses.get(usize::from(place)).copied();
            if let Some(network) = address.and_then(network) {
                self.paths.set((a, b), Some(network), link.clone());
            }
        }
    }

    /// Makes all links perfect again, and cancels requested losses.
    pub fn heal(&mut self) {
        self.paths.heal();
    }

    /// Returns true if all datagrams between the machines arrive soon, once and in order, and no
    /// other machine has their addresses.
    #[must_use]
    pub fn is_steady(&self) -> bool {
        self.duplicate_addresses.is_empty() && self.paths.is_steady()
    }

    /// Stalls a machine: packets that arrive for it are queued until it resumes.
    pub fn stall(&mut self, node: NodeId) {
        self.endpoint(node).waiting.get_or_insert_default();
    }

    /// Returns true while a machine is [stalled](Self::stall).
    pub(crate) fn is_stalled(&self, node: NodeId) -> bool {
        self.endpoints[&node].waiting.is_some()
    }

    /// Ends a [stall](Self::stall), and returns the packets that have waited.
    pub fn resume(&mut self, node: NodeId) -> Vec<PacketInFlight> {
        self.endpoint(node).waiting.take().unwrap_or_default()
    }

    /// Accounts for idle time that the engine has skipped.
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

    /// Returns the bytes that all machines have sent so far, with the headers of Ethernet, IP and
    /// UDP. A multicast counts once for each receiver.
    #[must_use]
    pub fn bytes_sent(&self) -> u64 {
        self.bytes_sent
    }

    /// Sends a datagram from a machine's daemon. `fly` is called for each copy in flight with its
    /// arrival time.
    pub fn send(
        &mut self,
        now: Instant,
        from: NodeId,
        to: Target,
        bytes: &Bytes,
        mut fly: impl FnMut(Instant, PacketInFlight),
    ) {
        let sockets = std::mem::take(&mut self.endpoint(from).sockets);
        if let Some(socket) = sockets.first() {
            for destination in socket.destinations(to) {
                self.send_from_socket(now, (from, socket), destination, bytes, &mut fly);
            }
        }
        self.endpoint(from).sockets = sockets;
    }

    /// Sends a packet of knet on one link to one address.
    pub fn send_on(
        &mut self,
        now: Instant,
        (from, link): (NodeId, u8),
        destination: IpAddr,
        bytes: &Bytes,
        mut fly: impl FnMut(Instant, PacketInFlight),
    ) {
        let sockets = std::mem::take(&mut self.endpoint(from).sockets);
        let socket = sockets.iter().find(|socket| socket.link == Some(link));
        if let Some(socket) = socket {
            self.send_from_socket(now, (from, socket), destination, bytes, &mut fly);
        }
        self.endpoint(from).sockets = sockets;
    }

    /// Sends a datagram from a socket to one address, or to all other machines if the address is
    /// the socket's multicast group.
    fn send_from_socket(
        &mut self,
        now: Instant,
        (from, socket): (NodeId, &Socket),
        destination: IpAddr,
        bytes: &Bytes,
        fly: &mut impl FnMut(Instant, PacketInFlight),
    ) {
        let is_away = socket.bound == Bound::Closed
            || !self.interface(from).is_usable(socket.address) && !socket.address.is_loopback();
        if is_away {
            let configured_owner = self.configured_owner(destination);
            return self
                .losses
                .count(now, from, configured_owner, LossCause::Away);
        }
        self.traffic.count(bytes);
        let mut flight = PacketInFlight {
            from,
            to: from,
            source: socket.address,
            destination,
            port: socket.port,
            encryption: socket.encryption,
            bytes: bytes.clone(),
            kind: FlightKind::Datagram,
        };
        if socket.group == Some(destination) {
            for to in self.others(from) {
                flight.to = to;
                self.transmit(now, &flight, fly);
            }
        } else if let Some(to) = self.owner(now, from, destination) {
            flight.to = to;
            self.transmit(now, &flight, fly);
        }
    }

    fn others(&self, from: NodeId) -> Vec<NodeId> {
        let all = self.endpoints.keys().copied();
        all.filter(|&node| node != from).collect()
    }

    /// Returns the machine that should have an address; 0 if there is none.
    fn configured_owner(&self, address: IpAddr) -> NodeId {
        let mut stations = self.endpoints.iter();
        let owner = stations
            .find(|(_, station)| station.interface.configured_addresses().contains(&address));
        owner.map_or(NodeId(0), |(&node, _)| node)
    }

    /// Returns the machine that receives datagrams to an address, according to the sender's
    /// neighbour table.
    fn owner(&mut self, now: Instant, from: NodeId, address: IpAddr) -> Option<NodeId> {
        // Nearly always, the owner is known and still has the address.
        if let Some(node) = self.endpoints[&from].neighbours.answering_owner(address)
            && self.endpoints[&node].interface.is_usable(address)
        {
            return Some(node);
        }
        // The sender's table is taken out, because it is modified while the interfaces of all
        // machines are read.
        let mut neighbours = std::mem::take(&mut self.endpoint(from).neighbours);
        let mut races = self.endpoint(from).races.clone();
        let (stations, duplicate_addresses) = (&self.endpoints, &self.duplicate_addresses);
        let answers = |owner: Owner| match owner {
            Owner::Machine(node) => stations[&node].interface.is_usable(address),
            Owner::Outside => duplicate_addresses.contains(&address),
        };
        let known = neighbours.known_owner(now, address, answers);
        let owner = known.or_else(|| {
            let machines = stations.iter().map(|(&node, _)| Owner::Machine(node));
            let owners: Vec<Owner> = machines
                .chain([Owner::Outside])
                .filter(|&owner| answers(owner))
                .collect();
            let owner = match owners[..] {
                [] => return None,
                [owner] => owner,
                [Owner::Machine(node), Owner::Outside]
                    if let Some(misled) = &stations[&node].misled =>
                {
                    owners[usize::from(misled.contains(&from))]
                }
                _ => *races.pick(&owners),
            };
            neighbours.learn(address, owner);
            Some(owner)
        });
        let station = self.endpoint(from);
        (station.neighbours, station.races) = (neighbours, races);
        let cause = match owner {
            Some(Owner::Machine(node)) => return Some(node),
            Some(Owner::Outside) => LossCause::WrongOwner,
            None => LossCause::NoOwner,
        };
        let configured_owner = self.configured_owner(address);
        self.losses.count(now, from, configured_owner, cause);
        None
    }

    /// Puts a packet on its path, and calls `fly` for each copy that will arrive, or for the ICMP
    /// error if a filter rejects it.
    fn transmit(
        &mut self,
        now: Instant,
        flight: &PacketInFlight,
        fly: &mut impl FnMut(Instant, PacketInFlight),
    ) {
        self.bytes_sent += (flight.bytes.len() + HEADERS_LEN) as u64;
        let leaves = match flight.kind {
            FlightKind::Datagram | FlightKind::Ping => self.processors.charge(now, flight.from, 1),
            // The kernel answers without waiting for the daemon.
            FlightKind::Pong | FlightKind::Refusal => now,
        };
        match self.paths.arrival_times(leaves, flight, &mut self.rng) {
            Ok(arrivals) => {
                for at in arrivals.into_iter().flatten() {
                    fly(at, flight.clone());
                }
            }
            Err(Fate::Lost(cause)) => self.losses.count(now, flight.from, flight.to, cause),
            Err(Fate::Refused) => {
                self.losses
                    .count(now, flight.from, flight.to, LossCause::Cut);
                if let Some((at, refusal)) = self.answer(now, flight) {
                    fly(at, refusal);
                }
            }
        }
    }

    /// Handles the arrival of a datagram, and returns whether the daemon gets it. If no socket is
    /// bound, the machine's kernel refuses it.
    pub fn arrive(&mut self, now: Instant, flight: &PacketInFlight) -> Arrival {
        if let Some(waiting) = &mut self.endpoint(flight.to).waiting {
            if waiting.len() < WAITING_MAX {
                waiting.push(flight.clone());
            } else {
                self.overflow(now, flight.from, flight.to);
            }
            return Arrival::Lost;
        }
        match flight.kind {
            FlightKind::Datagram => {}
            FlightKind::Refusal | FlightKind::Pong => return self.arrive_back(flight),
            FlightKind::Ping => {
                let interface = &self.endpoints[&flight.to].interface;
                return if interface.is_up() && interface.is_usable(flight.destination) {
                    Arrival::Answered
                } else {
                    Arrival::Lost
                };
            }
        }
        let station = &self.endpoints[&flight.to];
        let is_group = flight.destination.is_multicast() || is_broadcast(flight.destination);
        let cause = match station.listener(flight.destination, flight.port) {
            _ if !station.interface.is_up() => Some(LossCause::NoOwner),
            _ if !is_group && !station.interface.is_usable(flight.destination) => {
                Some(LossCause::NoOwner)
            }
            Some(socket) => {
                if !socket.is_listed(flight.source) {
                    Some(LossCause::Unlisted)
                } else if socket.encryption != flight.encryption {
                    Some(LossCause::WrongKey)
                } else {
                    None
                }
            }
            None => Some(LossCause::NotBound),
        };
        let Some(cause) = cause else {
            return Arrival::Received;
        };
        self.losses.count(now, flight.from, flight.to, cause);
        match cause {
            LossCause::NotBound if !is_group => Arrival::Refused,
            _ => Arrival::Lost,
        }
    }

    /// Returns the link of knet on which a datagram arrives; `None` without knet.
    #[must_use]
    pub fn link_of(&self, flight: &PacketInFlight) -> Option<u8> {
        let station = self.endpoints.get(&flight.to)?;
        station.listener(flight.destination, flight.port)?.link
    }

    /// Sends pings from a machine to the addresses that its daemon knows for `node`.
    pub fn ping(
        &mut self,
        now: Instant,
        from: NodeId,
        node: NodeId,
        mut fly: impl FnMut(Instant, PacketInFlight),
    ) {
        let sockets = std::mem::take(&mut self.endpoint(from).sockets);
        for socket in &sockets {
            for &(_, destination) in socket.peers.iter().filter(|(peer, _)| *peer == node) {
                self.ping_from_socket(now, (from, socket), destination, &mut fly);
            }
        }
        self.endpoint(from).sockets = sockets;
    }

    fn ping_from_socket(
        &mut self,
        now: Instant,
        (from, socket): (NodeId, &Socket),
        destination: IpAddr,
        fly: &mut impl FnMut(Instant, PacketInFlight),
    ) {
        let is_open =
            socket.bound != Bound::Closed && self.interface(from).is_usable(socket.address);
        if is_open
            && destination != socket.address
            && let Some(to) = self.owner(now, from, destination)
        {
            let ping = PacketInFlight {
                from,
                to,
                source: socket.address,
                destination,
                port: 0,
                encryption: socket.encryption,
                bytes: Bytes::new(),
                kind: FlightKind::Ping,
            };
            self.transmit(now, &ping, fly);
        }
    }

    /// Sends a datagram from the socket with the address `source`. If `source` is `None`, sends a
    /// ping instead.
    pub fn send_from(
        &mut self,
        now: Instant,
        (from, source): (NodeId, IpAddr),
        destination: IpAddr,
        datagram: Option<&Bytes>,
        mut fly: impl FnMut(Instant, PacketInFlight),
    ) {
        let sockets = std::mem::take(&mut self.endpoint(from).sockets);
        if let Some(socket) = sockets.iter().find(|socket| socket.address == source) {
            match datagram {
                Some(it) => self.send_from_socket(now, (from, socket), destination, it, &mut fly),
                None => self.ping_from_socket(now, (from, socket), destination, &mut fly),
            }
        }
        self.endpoint(from).sockets = sockets;
    }

    /// Returns true if nothing gets from one machine to the first address of another.
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        let address = self.interface(to).configured_addresses().first();
        let link = address.map(|address| self.paths.link(from, to, *address));
        let is_up = self.interface(from).is_up() && self.interface(to).is_up();
        !is_up || link.is_some_and(|link| link.cut || link.refused)
    }

    /// Sends a machine's answer to a packet back to the sender: a pong for a ping, and otherwise an
    /// ICMP error. Returns the arrival time and the answer, or `None` if the return path loses it.
    pub fn answer(
        &mut self,
        now: Instant,
        flight: &PacketInFlight,
    ) -> Option<(Instant, PacketInFlight)> {
        let kind = match flight.kind {
            FlightKind::Ping => FlightKind::Pong,
            _ => FlightKind::Refusal,
        };
        let answer = PacketInFlight {
            from: flight.to,
            to: flight.from,
            source: flight.destination,
            destination: flight.source,
            bytes: Bytes::new(),
            kind,
            ..flight.clone()
        };
        let mut back = None;
        self.transmit(now, &answer, &mut |at, flight| back = Some((at, flight)));
        back
    }

    /// Delivers a refusal or the answer to a ping to the socket that caused it, if it still exists.
    fn arrive_back(&self, flight: &PacketInFlight) -> Arrival {
        let station = &self.endpoints[&flight.to];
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

    /// Returns the arrival time of a datagram that is sent now outside the daemon's sockets, such
    /// as a lease revocation; `None` if it is lost.
    pub fn arrival_time(&mut self, now: Instant, from: NodeId, to: NodeId) -> Option<Instant> {
        let link = self.paths.usual_link(from, to);
        let works = |node| self.interface(node).is_up() && self.endpoints[&node].waiting.is_none();
        if !works(from) || !works(to) || link.cut || link.refused || self.rng.chance(link.loss) {
            return None;
        }
        Some(now + link.delay + self.rng.duration(link.jitter))
    }

    /// Records that a daemon's socket was full when a datagram arrived.
    pub fn overflow(&mut self, now: Instant, from: NodeId, to: NodeId) {
        self.losses.count(now, from, to, LossCause::Full);
    }
}

fn is_broadcast(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if address.is_broadcast())
}
