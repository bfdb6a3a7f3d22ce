//! Applies faults to the packets between any two hosts, and makes turmoil's TCP react as real TCP
//! does.
//!
//! turmoil's own partitions drop a segment for good, and refuse a connection at once. So a link
//! with a fault is *held* instead, and this module releases each packet at its time. A lost segment
//! is released at its first retransmission that would get through. A packet that is lost for good
//! is never released.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ringwright_faults::{FaultKind as K, Rng};
use turmoil::{LinkIter, Sim};

use super::fault::{Fault, HostList};
use super::traffic::{digest, identify};
use crate::routes::{self, Reach};
use crate::timeline::{Packet, PacketKind};

/// The first retransmission timeout besides the round trip, as on Linux.
const TIMEOUT: Duration = Duration::from_millis(200);
/// The first retransmission timeout of a SYN (RFC 6298).
const SYN_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout doubles up to this time. Linux goes on to 120 s, which would outlast a run's time
/// for recovery.
const TIMEOUT_MAX: Duration = Duration::from_secs(4);

/// The condition of one direction of a link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Path {
    /// True if no packet arrives, because of a cut or because the receiver is off.
    is_cut: bool,
    /// True while packets wait, because one of the hosts stands still.
    is_stalled: bool,
    /// How many packets in a thousand are lost.
    loss: u32,
    /// The time that each packet takes longer.
    delay: Duration,
    /// How many packets in a thousand are late, and until when they wait.
    late: (u32, Duration),
}

/// Where a held packet is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// The sender transmits it at this time.
    Leaves(Duration),
    /// It reaches the receiver at this time.
    Arrives(Duration),
    /// It never arrives.
    Lost,
}

/// A packet that turmoil holds.
#[derive(Debug)]
struct Held {
    packet: Packet,
    progress: Progress,
    /// The time until the next retransmission, if this transmission is lost.
    timeout: Duration,
    /// True if it was sent because its process was killed.
    is_from_kill: bool,
}

/// A link that is held.
#[derive(Debug, Default)]
struct Link {
    /// The direction from the lower address, and the direction from the higher address.
    paths: [Path; 2],
    /// The packets, in turmoil's order.
    held: Vec<Held>,
    /// The connections that were opened since a firewall has forgotten all earlier connections;
    /// `None` if that hasn't happened.
    known_connections: Option<BTreeSet<(SocketAddr, SocketAddr)>>,
}

fn ordered<T: Ord + Copy>(one: T, other: T) -> (T, T) {
    (one.min(other), one.max(other))
}

impl Link {
    /// Brings `held` in line with turmoil's packets. Returns the index of the first new packet.
    fn update(&mut self, packets: LinkIter<'_>, now: Duration, latency: Duration) -> usize {
        let (mut count, mut known) = (0, self.held.len());
        for packet in packets.map(|sent| identify(&sent)) {
            // Packets are missing if the test has cut or released the link by hand.
            while count < known && self.held[count].packet != packet {
                self.held.remove(count);
                known -= 1;
            }
            if count < known {
                count += 1;
                continue;
            }
            self.held.push(Held {
                packet,
                progress: Progress::Leaves(now),
                timeout: if packet.kind == PacketKind::Syn {
                    SYN_TIMEOUT
                } else {
                    TIMEOUT + latency * 2
                },
                is_from_kill: false,
            });
        }
        self.held.drain(count..known);
        count
    }

    /// Transmits the packets that are due. `transit` is the time from now to the beginning of the
    /// step in which they arrive.
    fn transmit(&mut self, now: Duration, transit: Duration, seed: u64) {
        for (index, held) in (0..).zip(&mut self.held) {
            let (packet, direction) = (
                held.packet,
                usize::from(held.packet.from.ip() > held.packet.to.ip()),
            );
            let (path, back) = (&self.paths[direction], &self.paths[1 - direction]);
            let is_leaving = match held.progress {
                Progress::Leaves(at) if at <= now && !path.is_stalled => true,
                // The receiver may have lost its power or its link while the packet was under way.
                Progress::Arrives(at) if at <= now && path.is_cut => false,
                _ => continue,
            };
            // The position tells equal datagrams apart. The position of a segment isn't fixed after
            // a kill.
            let position = if packet.kind == PacketKind::Datagram {
                index
            } else {
                0
            };
            let mut rng = Rng::new(seed ^ digest(&packet) ^ position);
            // In turmoil, the answer to a SYN doesn't cross the network, so the SYN needs both
            // directions.
            let is_cut = path.is_cut || packet.kind == PacketKind::Syn && back.is_cut;
            // A segment for a floating address follows the address, and not the former holder.
            let reach = match packet.kind {
                PacketKind::Data | PacketKind::Fin => routes::transmit(packet.from, now),
                _ => Reach::Peer,
            };
            if reach == Reach::NextHolder {
                held.progress = Progress::Lost;
            } else if is_leaving && !is_cut && reach == Reach::Peer && !rng.chance(path.loss) {
                let earliest = if rng.chance(path.late.0) {
                    path.late.1
                } else {
                    now
                };
                held.progress = Progress::Arrives(earliest.max(now + transit + path.delay));
            } else if packet.kind == PacketKind::Datagram {
                held.progress = Progress::Lost;
            } else {
                // A real reset isn't repeated, but the segment that has caused it is.
                held.progress = Progress::Leaves(now + held.timeout);
                held.timeout = (held.timeout * 2).min(TIMEOUT_MAX);
            }
        }
    }

    /// Releases the packets that have arrived by `now`.
    fn release(&mut self, mut packets: LinkIter<'_>, now: Duration, reorders_connections: bool) {
        let has_arrived = |held: &Held| {
            matches!(held.progress, Progress::Arrives(at) if at <= now) && !self.paths[0].is_stalled
        };
        // tokio drops the tasks of a killed process in an order that differs between runs. So their
        // packets arrive one by one, sorted.
        let next_from_kill = self
            .held
            .iter()
            .filter(|held| held.is_from_kill && has_arrived(held))
            .map(|held| held.packet)
            .min();
        // The hosts that have earlier data under way.
        let mut delayed_senders = BTreeSet::new();
        self.held.retain_mut(|held| {
            let (sent, packet) = (packets.next().expect("the lists are in line"), held.packet);
            // By default, data from one host to another keep their order even across connections.
            // Otherwise a retry could overtake the request that has timed out; see
            // `Trial::reorder_connections`.
            if packet.kind == PacketKind::Data
                && held.progress != Progress::Lost
                && !reorders_connections
                && (!has_arrived(held) || delayed_senders.contains(&packet.from.ip()))
            {
                delayed_senders.insert(packet.from.ip());
                return true;
            }
            if !has_arrived(held) || held.is_from_kill && next_from_kill != Some(packet) {
                return true;
            }
            let connection = ordered(packet.from, packet.to);
            // A firewall that has forgotten its connections only lets through those whose SYN it
            // has seen since.
            match (&mut self.known_connections, packet.kind) {
                (Some(known), PacketKind::Syn) => _ = known.insert(connection),
                (Some(known), kind)
                    if kind != PacketKind::Datagram && !known.contains(&connection) =>
                {
                    held.progress = Progress::Lost;
                    return true;
                }
                _ => {}
            }
            sent.deliver();
            false
        });
    }
}

/// The links that have a fault, or still have packets from the time of a fault.
#[derive(Debug)]
pub(super) struct Network {
    /// The address of each host, in the order of [`HostList::names`].
    addresses: Vec<IpAddr>,
    /// The held links, by their lower and their higher address.
    links: BTreeMap<(IpAddr, IpAddr), Link>,
    /// The time that a packet takes on a healthy link.
    latency: Duration,
    /// See [`Trial::reorder_connections`](super::Trial::reorder_connections).
    reorders_connections: bool,
}

impl Network {
    pub(super) fn new(
        sim: &Sim<'_>,
        hosts: &HostList,
        latency: Duration,
        reorders_connections: bool,
    ) -> Self {
        Self {
            addresses: hosts.names.iter().map(|name| sim.lookup(&**name)).collect(),
            links: BTreeMap::new(),
            latency,
            reorders_connections,
        }
    }

    /// Sets the condition of all paths for the faults that are `active` at the time `at`.
    pub(super) fn set_faults(
        &mut self,
        hosts: &HostList,
        at: Duration,
        active: &[&Fault],
        is_off: impl Fn(u32) -> bool,
    ) {
        let numbered = || (1..).zip(self.addresses.iter().copied());
        for ((from, sender), (to, receiver)) in
            numbered().flat_map(|one| numbered().map(move |other| (one, other)))
        {
            let (mut path, mut forgets) = (
                Path {
                    is_cut: is_off(to),
                    ..Path::default()
                },
                false,
            );
            for fault in active {
                let drawn = &fault.drawn;
                match fault.kind {
                    // A stall holds back all of the host's packets, whichever second host the fault
                    // has drawn.
                    K::Stall => path.is_stalled |= [from, to].contains(&drawn.host),
                    _ if !fault.hits(hosts, from, to) => {}
                    K::Loss => path.loss = path.loss.max(drawn.permille),
                    K::Delay => path.delay = path.delay.max(drawn.delay),
                    K::LatePackets => path.late = (drawn.permille, fault.time.end),
                    K::LostConnections => forgets |= fault.forgets_at(at),
                    kind => path.is_cut |= kind.cuts(),
                }
            }
            let pair = ordered(sender, receiver);
            // A link that is held already has to be updated even if its path is healthy now, or it
            // would keep an earlier fault.
            if from != to && (forgets || path != Path::default() || self.links.contains_key(&pair))
            {
                let link = self.links.entry(pair).or_default();
                link.paths[usize::from(sender > receiver)] = path;
                if forgets {
                    link.known_connections = Some(BTreeSet::new());
                }
            }
        }
    }

    /// Returns the hosts that get no packets from `sender`.
    pub(super) fn unreachable_from(&self, sender: IpAddr) -> Vec<IpAddr> {
        let is_cut = |to: &IpAddr| {
            self.links
                .get(&ordered(sender, *to))
                .is_some_and(|link| link.paths[usize::from(sender > *to)].is_cut)
        };
        self.addresses.iter().copied().filter(is_cut).collect()
    }

    /// Calls `visit` for each held link, with turmoil's packets on it.
    fn each_link(&mut self, sim: &Sim<'_>, mut visit: impl FnMut(&mut Link, LinkIter<'_>)) {
        sim.links(|links| {
            for packets in links {
                if let Some(link) = self.links.get_mut(&packets.pair()) {
                    visit(link, packets);
                }
            }
        });
    }

    /// Ends a host's process by calling `end`. turmoil then closes the host's connections, which
    /// only a kernel with power would do.
    pub(super) fn end_process<'a>(
        &mut self,
        sim: &mut Sim<'a>,
        host: &str,
        has_power: bool,
        end: impl FnOnce(&mut Sim<'a>),
    ) {
        let (own, now, latency) = (sim.lookup(host), sim.elapsed(), self.latency);
        // The links are held first, so that the packets which `end` causes can be told from the
        // earlier packets, and dropped.
        for &other in self.addresses.iter().filter(|address| **address != own) {
            self.links.entry(ordered(own, other)).or_default();
            sim.hold(own, other);
        }
        self.each_link(sim, |link, packets| _ = link.update(packets, now, latency));
        end(sim);
        self.each_link(sim, |link, packets| {
            let first_new = link.update(packets, now, latency);
            for (index, held) in link
                .held
                .iter_mut()
                .enumerate()
                .filter(|(_, held)| held.packet.from.ip() == own)
            {
                let awaits_retransmission =
                    matches!(held.progress, Progress::Leaves(at) if at > now);
                held.is_from_kill |= index >= first_new;
                // A kernel closes the connections, but data come from the process's destructors.
                let is_close = matches!(held.packet.kind, PacketKind::Fin | PacketKind::Reset);
                if index >= first_new && !(has_power && is_close)
                    || !has_power && awaits_retransmission
                {
                    held.progress = Progress::Lost;
                }
            }
        });
    }

    /// Releases the packets for the next step, and hands the links that are healthy and empty back
    /// to turmoil.
    pub(super) fn before_step(&mut self, sim: &Sim<'_>, tick: Duration, seed: u64) {
        if self.links.is_empty() {
            return;
        }
        let (now, latency) = (sim.elapsed(), self.latency);
        self.each_link(sim, |link, packets| {
            link.update(packets, now, latency);
            link.transmit(now, latency.saturating_sub(tick), seed);
        });
        self.links.retain(|&(one, other), link| {
            if !link.held.is_empty() && link.held.iter().all(|held| held.progress == Progress::Lost)
            {
                // This is the only way to drop turmoil's packets, and it drops all of them.
                sim.partition(one, other);
                link.held.clear();
            }
            let is_needed = !link.held.is_empty()
                || link.known_connections.is_some()
                || link.paths != <[Path; 2]>::default();
            if is_needed {
                sim.hold(one, other);
            } else {
                sim.repair(one, other);
            }
            is_needed
        });
        let reorders = self.reorders_connections;
        self.each_link(sim, |link, packets| link.release(packets, now, reorders));
    }

    /// Hands all links back to turmoil, so that the test can go on stepping. The lost packets stay
    /// held.
    pub(super) fn finish(mut self, sim: &Sim<'_>) {
        let (now, latency) = (sim.elapsed(), self.latency);
        self.each_link(sim, |link, packets| _ = link.update(packets, now, latency));
        self.each_link(sim, |link, packets| {
            packets
                .zip(&link.held)
                .filter(|(_, held)| held.progress != Progress::Lost)
                .for_each(|(sent, _)| sent.deliver());
        });
        for (one, other) in self.links.into_keys() {
            sim.repair(one, other);
        }
    }
}
