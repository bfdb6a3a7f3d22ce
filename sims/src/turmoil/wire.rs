//! Connects the simulated sockets inside the turmoil hosts with the [`Network`](ringwright_step::host::Network), which decides where, when
//! and how often a packet arrives. Before each tick the engine delivers the packets that have arrived, and after it collects the packets
//! that were sent.

use std::net::SocketAddr;

use bytes::Bytes;
use ringwright_runtime::host::QUOTED_LEN;
use ringwright_step::history::RecordKind;
use ringwright_step::host::{Arrival, Bound, FlightKind, PacketInFlight, Socket};
use ringwright_step::world::World;
use ringwright_totem::{Instant, NodeId};
use ringwright_turmoil::internal::{Delivery, Outgoing};

use super::{Turmoil, host_name};

impl Turmoil {
    /// Sends what a machine has sent in the tick that began at `at`.
    pub(super) fn send_outgoing(&mut self, node: NodeId, at: Instant) {
        for outgoing in self.hosts[&node].system.take_outgoing() {
            match outgoing {
                Outgoing::Socket { address, is_open } => self.on_socket(node, address, is_open),
                Outgoing::Packet { from, to, bytes } => {
                    self.history.digest.bytes(&bytes);
                    let flights = &mut self.flights;
                    let fly = |at, flight| flights.push(at, flight);
                    let datagram = (from.port() != 0).then(|| Bytes::from(bytes));
                    let path = (node, from.ip());
                    self.network
                        .send_from(at, path, to.ip(), datagram.as_ref(), fly);
                }
            }
        }
    }

    /// Notes that the production code has opened or closed a socket, and records when the node gains its first socket or loses its last.
    fn on_socket(&mut self, node: NodeId, address: SocketAddr, is_open: bool) {
        let mut sockets = self.network.sockets(node).to_vec();
        let is_any_open = |sockets: &[Socket]| sockets.iter().any(|it| it.bound == Bound::Address);
        let was_open = is_any_open(&sockets);
        for socket in &mut sockets {
            if SocketAddr::new(socket.address, socket.port) == address {
                socket.bound = if is_open {
                    Bound::Address
                } else {
                    Bound::Closed
                };
            }
        }
        match (was_open, is_any_open(&sockets)) {
            (false, true) => self.record(node, RecordKind::Bound(address.ip())),
            // A daemon that shuts down also closes its sockets. That is only recorded as unbound if its address is gone.
            (true, false) if !self.network.is_usable(node) => {
                self.record(node, RecordKind::Unbound);
            }
            _ => {}
        }
        self.network.set_sockets(node, sockets);
    }

    /// Hands the packets that have arrived by now to their machines.
    pub(super) fn deliver_arrived(&mut self) {
        let now = self.now();
        while let Some((at, flight)) = self.flights.pop(now) {
            match self.network.arrive(at, &flight) {
                Arrival::Received => self.receive(at, &flight),
                Arrival::Refused | Arrival::Answered => {
                    if let Some((back, mut answer)) = self.network.answer(at, &flight) {
                        answer.bytes = flight.bytes.slice(..flight.bytes.len().min(QUOTED_LEN));
                        self.flights.push(back, answer);
                    }
                }
                Arrival::Lost => {}
            }
        }
    }

    /// Puts a packet into the receiver's socket, or reports an ICMP error to it.
    fn receive(&mut self, at: Instant, flight: &PacketInFlight) {
        let host = &self.hosts[&flight.to];
        let [from, to] =
            [flight.source, flight.destination].map(|ip| SocketAddr::new(ip, flight.port));
        if host.is_send_only() {
            return;
        }
        if flight.kind != FlightKind::Refusal {
            if host.system.deliver(from, to, &flight.bytes) == Delivery::Full {
                self.network.overflow(at, flight.from, flight.to);
            }
        } else if host.implementation().hears_refusals() || self.network.link_of(flight).is_some() {
            host.system
                .refuse((flight.source, to.port()).into(), to, &flight.bytes);
        }
    }

    /// Delivers a forged datagram that has the source address of a peer.
    pub(super) fn inject(&self, node: NodeId, bytes: &[u8]) {
        if let Some(socket) = self.network.socket(node) {
            let peer = socket
                .peers
                .first()
                .map_or(socket.address, |(_, peer)| *peer);
            let [from, to] = [peer, socket.address].map(|ip| SocketAddr::new(ip, socket.port));
            self.hosts[&node].system.deliver(from, to, bytes);
        }
    }

    /// Cuts turmoil's own network, which carries the application's TCP and UDP, wherever the machines are cut off.
    pub(super) fn cut_applications(&mut self) {
        if self.application.is_none() {
            return;
        }
        for (&from, &to) in self
            .hosts
            .keys()
            .flat_map(|a| self.hosts.keys().map(move |b| (a, b)))
        {
            if from == to {
                continue;
            }
            if self.network.is_cut(from, to) {
                if self.cuts.insert((from, to)) {
                    self.sim.partition_oneway(host_name(from), host_name(to));
                }
            } else if self.cuts.remove(&(from, to)) {
                self.sim.repair_oneway(host_name(from), host_name(to));
            }
        }
    }
}
