//! Turmoil's UDP below the production loop. The [`Network`], shared with the other engine, decides where, when and how often
//! datagrams arrive. Turmoil's own network is perfect, and its datagrams wait here until their arrival time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ::turmoil::net::UdpSocket;
use bytes::{BufMut, Bytes, BytesMut};
use ringwright::{BATCH_MAX, Batch, DATAGRAM_MAX, Socket, Transport};
use ringwright_node::{Config, Instant, LinkHint, NodeId, Target};

use super::report::{HostReport, Reporter};
use crate::host::{self, Arrival, Flight, FlightKind, Network};

const PORT: u16 = 5405;
/// The maximum latency of turmoil's own network, in which two datagrams may swap places. No datagram arrives earlier than this,
/// so the order is preserved.
pub(super) const LATENCY_MAX: Duration = Duration::from_millis(2);
/// The length of the flight number before the datagram.
const HEADER: usize = 8;

/// Returns the name of a node's simulated host.
pub(super) fn host_name(node: NodeId) -> String {
    format!("n{node}")
}

/// The network and its datagrams in flight.
#[derive(Debug)]
pub(super) struct InFlight {
    pub(super) network: Network,
    /// The destinations of flights, without their payloads.
    flights: BTreeMap<u64, (Instant, Flight)>,
    flown: u64,
}

/// Shared by the world and the sockets on its hosts.
pub(super) type SharedInFlight = Arc<Mutex<InFlight>>;

impl InFlight {
    pub(super) fn new(network: Network) -> SharedInFlight {
        Arc::new(Mutex::new(Self {
            network,
            flights: BTreeMap::new(),
            flown: 0,
        }))
    }

    /// Returns flights that weren't received, because no daemon was running at the destination.
    pub(super) fn unreceived(&self, now: Instant) -> impl Iterator<Item = &(Instant, Flight)> {
        let landed = move |(at, _): &&(Instant, Flight)| *at + LATENCY_MAX < now;
        self.flights.values().filter(landed)
    }
}

pub(super) fn lock(in_flight: &SharedInFlight) -> MutexGuard<'_, InFlight> {
    in_flight.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the end of the tick that contains an instant; the clock doesn't advance within a tick.
fn at_tick(at: Instant) -> Instant {
    const TICK: u64 = 1_000_000;
    Instant::from_nanos(at.as_nanos().next_multiple_of(TICK))
}

/// Returns the time at which a datagram that arrived at `at` was certainly not received.
fn refusal_due(at: Instant) -> Instant {
    at + LATENCY_MAX + Duration::from_millis(1)
}

/// Returns the virtual time on a simulated host.
fn now() -> Instant {
    Instant::ZERO + ::turmoil::sim_elapsed().expect("called within a simulation")
}

/// A daemon's transport.
pub(super) struct SimulatedTransport {
    /// The machine.
    pub(super) machine: NodeId,
    pub(super) socket: host::Socket,
    /// True if the daemon asks for reports of refused datagrams.
    pub(super) hears_refusals: bool,
    pub(super) in_flight: SharedInFlight,
    pub(super) reporter: Reporter,
}

pub(super) struct SimulatedSocket {
    machine: NodeId,
    hears_refusals: bool,
    udp: UdpSocket,
    in_flight: SharedInFlight,
    reporter: Reporter,
    /// Datagrams delivered by turmoil before their arrival time.
    waiting: BTreeMap<(Instant, u64), (Flight, Bytes)>,
    /// Datagrams sent by this daemon that may not have been received.
    sent: BTreeSet<(Instant, u64)>,
    /// Refusals and answers to pings in flight.
    answers: BTreeMap<(Instant, u64), Flight>,
    hints: VecDeque<LinkHint>,
    buffer: Vec<u8>,
}

impl Transport for SimulatedTransport {
    type Socket = SimulatedSocket;

    async fn bind(&mut self) -> io::Result<SimulatedSocket> {
        let address = self.socket.address;
        if !address.is_loopback()
            && !lock(&self.in_flight)
                .network
                .interface(self.machine)
                .is_usable(address)
        {
            return Err(io::Error::new(
                io::ErrorKind::AddrNotAvailable,
                "the address isn't assigned",
            ));
        }
        let udp = UdpSocket::bind((IpAddr::from(Ipv4Addr::UNSPECIFIED), PORT)).await?;
        lock(&self.in_flight)
            .network
            .set_sockets(self.machine, Some(self.socket.clone()));
        self.reporter.send(HostReport::Bound(address));
        Ok(SimulatedSocket {
            machine: self.machine,
            hears_refusals: self.hears_refusals,
            udp,
            in_flight: Arc::clone(&self.in_flight),
            reporter: self.reporter.clone(),
            waiting: BTreeMap::new(),
            sent: BTreeSet::new(),
            answers: BTreeMap::new(),
            hints: VecDeque::new(),
            buffer: vec![0; HEADER + DATAGRAM_MAX],
        })
    }

    fn reconfigure(&mut self, config: &Config, socket: Option<&mut SimulatedSocket>) {
        let me = self.socket.me;
        let others = config.nodes().iter().filter(|node| node.id != me);
        let peers = others.filter_map(|node| Some((node.id, *node.links.first()?)));
        self.socket.peers = peers.collect();
        self.socket.block_unlisted = config.block_unlisted();
        if socket.is_some() {
            let mut in_flight = lock(&self.in_flight);
            in_flight
                .network
                .set_sockets(self.machine, Some(self.socket.clone()));
        }
    }
}

impl Drop for SimulatedSocket {
    fn drop(&mut self) {
        lock(&self.in_flight)
            .network
            .set_sockets(self.machine, None);
        self.reporter.send(HostReport::Unbound);
    }
}

impl SimulatedSocket {
    fn register_flights(&mut self, to: Target, datagram: &Bytes) -> Vec<(u64, NodeId)> {
        let mut in_flight = lock(&self.in_flight);
        let InFlight {
            network,
            flights,
            flown,
        } = &mut *in_flight;
        let (now, mut numbers) = (now(), Vec::new());
        network.send(now, self.machine, to, datagram, |at, mut flight| {
            flight.bytes = Bytes::new();
            *flown += 1;
            numbers.push((*flown, flight.to));
            let at = at_tick(at.max(now + LATENCY_MAX));
            self.sent.insert((at, *flown));
            flights.insert(*flown, (at, flight));
        });
        numbers
    }

    /// Reads the datagrams delivered by turmoil.
    fn collect(&mut self) -> io::Result<()> {
        loop {
            match self.udp.try_recv_from(&mut self.buffer) {
                Ok((len, _)) => {
                    let (header, bytes) = self.buffer[..len].split_at(HEADER);
                    let number = u64::from_be_bytes(header.try_into().expect("eight bytes"));
                    if let Some((at, flight)) = lock(&self.in_flight).flights.remove(&number) {
                        let bytes = Bytes::copy_from_slice(bytes);
                        self.waiting.insert((at, number), (flight, bytes));
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    /// Delivers datagrams whose arrival time has come, if the host accepts them.
    fn deliver_arrived(&mut self, batch: &mut Batch) {
        let now = now();
        while batch.len() < BATCH_MAX
            && let Some(entry) = self
                .waiting
                .first_entry()
                .filter(|entry| entry.key().0 <= now)
        {
            let (flight, bytes) = entry.remove();
            let arrival = lock(&self.in_flight).network.arrive(now, &flight);
            if let Arrival::Received = arrival {
                batch.push_back(bytes);
            }
        }
    }

    /// Creates refusals for datagrams that arrived where no daemon was listening.
    fn process_refusals(&mut self) {
        let (now, mut in_flight) = (now(), lock(&self.in_flight));
        let InFlight {
            network, flights, ..
        } = &mut *in_flight;
        while let Some(&(at, number)) = self.sent.first().filter(|(at, _)| refusal_due(*at) <= now)
        {
            self.sent.pop_first();
            let Some((_, flight)) = flights.remove(&number) else {
                continue;
            };
            if let Arrival::Refused = network.arrive(at, &flight)
                && self.hears_refusals
                && let Some((back, refusal)) = network.answer(at, &flight)
            {
                self.answers.insert((at_tick(back), number), refusal);
            }
        }
        while let Some(entry) = self.answers.first_entry()
            && entry.key().0 <= now
        {
            let answer = entry.remove();
            if let Arrival::Received = network.arrive(now, &answer) {
                let peer = network.peer(self.machine, answer.source);
                let hint = match answer.kind {
                    FlightKind::Pong => LinkHint::HostUp,
                    _ => LinkHint::PortUnreachable,
                };
                self.hints.extend(peer.map(hint));
            }
        }
    }

    /// Returns the time of the next known arrival or refusal.
    fn next(&self) -> Option<Instant> {
        let landing = self.waiting.first_key_value().map(|(&(at, _), _)| at);
        let refusal_due = self.sent.first().map(|&(at, _)| refusal_due(at));
        let refusal = self.answers.first_key_value().map(|(&(at, _), _)| at);
        [landing, refusal_due, refusal].into_iter().flatten().min()
    }
}

impl Socket for SimulatedSocket {
    async fn send(&mut self, train: &[(Target, Bytes)]) -> io::Result<()> {
        for (to, datagram) in train {
            for (number, to) in self.register_flights(*to, datagram) {
                let mut bytes = BytesMut::with_capacity(HEADER + datagram.len());
                bytes.put_u64(number);
                bytes.put_slice(datagram);
                self.udp
                    .send_to(&bytes, (host_name(to).as_str(), PORT))
                    .await?;
            }
        }
        Ok(())
    }

    async fn receive(&mut self, batch: &mut Batch) -> io::Result<()> {
        let wait = self
            .next()
            .map(|at| at.since(now()).max(Duration::from_millis(1)));
        tokio::select! {
            biased;
            readable = self.udp.readable() => readable?,
            () = async {
                match wait {
                    Some(wait) => tokio::time::sleep(wait).await,
                    None => std::future::pending().await,
                }
            } => {}
        }
        self.collect()?;
        self.deliver_arrived(batch);
        self.process_refusals();
        Ok(())
    }

    fn link_hint(&mut self) -> Option<LinkHint> {
        self.hints.pop_front()
    }

    fn ping(&mut self, node: NodeId) {
        let mut in_flight = lock(&self.in_flight);
        let InFlight { network, flown, .. } = &mut *in_flight;
        let mut pings = Vec::new();
        network.ping(now(), self.machine, node, |at, ping| pings.push((at, ping)));
        for (at, ping) in pings {
            if let Arrival::Answered = network.arrive(at, &ping)
                && let Some((back, pong)) = network.answer(at, &ping)
            {
                *flown += 1;
                self.answers.insert((at_tick(back), *flown), pong);
            }
        }
    }

    fn drain(&mut self) {
        // An error will show up again at the next receive.
        let _ = self.collect();
        self.waiting.clear();
    }
}
