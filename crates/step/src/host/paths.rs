//! The one-way paths between the machines, which lose, delay, queue and duplicate packets.
//!
//! Scripts set each path's [`Link`] properties, and [`Network`](super::Network) asks
//! [`Paths::arrival_times`] what happens to each packet.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ringwright_conf::network;
use ringwright_map::VecMap;
use ringwright_totem::wire::Kind;
use ringwright_totem::{Instant, NodeId};

use super::flight::{FlightKind, PacketInFlight, kind_number};
use super::losses::LossCause;
use crate::Rng;
use crate::script::{End, Link};

/// The longest delay of a path that counts as steady. With a longer delay, timers may expire
/// although nothing is lost.
const DELAY_STEADY_MAX: Duration = Duration::from_millis(20);

/// The bytes that Ethernet, IP and UDP add to a datagram.
const HEADERS_LEN: usize = 66;

/// One direction between two machines.
#[derive(Debug, Default)]
struct Path {
    /// The properties for all destination addresses that aren't in `specific`.
    link: Link,
    /// Links that differ from `link`, by the network of the receiver's address.
    specific: VecMap<u64, Link>,
    /// The arrival time of the last datagram that must not be overtaken.
    last: Instant,
}

impl Path {
    fn link(&self, destination: IpAddr) -> &Link {
        if self.specific.is_empty() {
            return &self.link;
        }
        let specific = network(destination).and_then(|network| self.specific.get(&network));
        specific.unwrap_or(&self.link)
    }
}

/// All paths; those that were never mentioned are perfect.
#[derive(Debug, Default)]
pub(super) struct Paths {
    /// The paths that were configured or used, by sender and receiver.
    known: BTreeMap<(NodeId, NodeId), Path>,
    /// The time at which each rate-limited queue will be empty, by its sender and receiver. `None`
    /// means that all senders, or all receivers, share the queue.
    queues: BTreeMap<(Option<NodeId>, Option<NodeId>), Instant>,
    /// The losses that a script has requested: the receiver, the type of frame, and how many more
    /// are to be dropped.
    drops: Vec<(NodeId, Kind, u32)>,
}

impl Paths {
    /// Sets the properties of a path. With a `network`, they only apply to destination addresses in
    /// that network.
    pub(super) fn set(&mut self, path: (NodeId, NodeId), network: Option<u64>, link: Link) {
        let path = self.known.entry(path).or_default();
        if let Some(network) = network {
            path.specific.insert(network, link);
        } else {
            path.specific.clear();
            path.link = link;
        }
    }

    pub(super) fn drop_next(&mut self, to: NodeId, kind: Kind, count: u32) {
        self.drops.push((to, kind, count));
    }

    /// Returns the properties of the link that leads to an address.
    pub(super) fn link(&self, from: NodeId, to: NodeId, destination: IpAddr) -> Link {
        let path = self.known.get(&(from, to));
        path.map_or_else(Link::default, |path| path.link(destination).clone())
    }

    /// Returns the general properties of a path, ignoring those set for single networks.
    pub(super) fn usual_link(&self, from: NodeId, to: NodeId) -> Link {
        let path = self.known.get(&(from, to));
        path.map_or_else(Link::default, |path| path.link.clone())
    }

    pub(super) fn heal(&mut self) {
        for path in self.known.values_mut() {
            path.specific.clear();
            path.link = Link::default();
        }
        self.queues.clear();
        self.drops.clear();
    }

    /// Returns true if all datagrams arrive soon, once and in order.
    pub(super) fn is_steady(&self) -> bool {
        let paths = self.known.values();
        let mut links = paths.flat_map(|path| path.specific.values().chain([&path.link]));
        let is_steady = |link: &Link| {
            let altered = link.loss + link.duplicate + link.reorder + link.ping_loss;
            altered == 0 && !link.cut && !link.refused && link.delay < DELAY_STEADY_MAX
        };
        self.drops.is_empty() && links.all(is_steady)
    }

    /// Returns the arrival times of a packet that is sent now, and of its duplicate.
    pub(super) fn arrival_times(
        &mut self,
        now: Instant,
        flight: &PacketInFlight,
        rng: &mut Rng,
    ) -> Result<[Option<Instant>; 2], Fate> {
        let path = self.known.entry((flight.from, flight.to)).or_default();
        let (link, len) = (path.link(flight.destination), flight.bytes.len());
        let is_ping = matches!(flight.kind, FlightKind::Ping | FlightKind::Pong);
        if link.refused && flight.kind == FlightKind::Datagram {
            return Err(Fate::Refused);
        } else if link.cut {
            return Err(Fate::Lost(LossCause::Cut));
        } else if len > link.len_max {
            return Err(Fate::Lost(LossCause::TooLong));
        } else if rng.chance(link.loss) || is_ping && rng.chance(link.ping_loss) {
            return Err(Fate::Lost(LossCause::Loss));
        } else if take_requested_drop(&mut self.drops, flight) {
            return Err(Fate::Lost(LossCause::Chosen));
        }
        let (mut sent, mut last) = (now, path.last);
        // On a rate-limited path, the packet waits behind earlier ones, and is dropped if the queue
        // is too long.
        if link.rate > 0 {
            let from = (link.shared != Some(End::Receiver)).then_some(flight.from);
            let to = (link.shared != Some(End::Sender)).then_some(flight.to);
            let free = self.queues.entry((from, to)).or_default();
            if free.since(now) > link.queue {
                return Err(Fate::Lost(LossCause::Full));
            }
            let bits = 8 * (len + HEADERS_LEN) as u64;
            sent = now.max(*free) + Duration::from_millis(bits) / link.rate;
            *free = sent;
        }
        let is_duplicated = rng.chance(link.duplicate);
        let mut arrival = || {
            let at = sent + link.delay + rng.duration(link.jitter);
            if len >= link.late_len {
                at + link.late_max()
            } else if rng.chance(link.reorder) {
                at + rng.duration(link.late_max())
            } else {
                // Despite jitter, a packet that isn't chosen for reordering never overtakes an
                // earlier one.
                last = at.max(last);
                last
            }
        };
        let arrivals = [Some(arrival()), is_duplicated.then(arrival)];
        path.last = last;
        Ok(arrivals)
    }
}

/// What happens to a packet that doesn't arrive.
pub(super) enum Fate {
    /// The packet is lost silently, for this reason.
    Lost(LossCause),
    /// A packet filter refuses it on the receiver's behalf.
    Refused,
}

/// Returns true if a script has requested the loss of this packet, and counts that request down.
fn take_requested_drop(drops: &mut [(NodeId, Kind, u32)], flight: &PacketInFlight) -> bool {
    let drop = drops.iter_mut().find(|(to, of, count)| {
        *to == flight.to && *count > 0 && Some(of.number()) == kind_number(&flight.bytes)
    });
    drop.map(|(_, _, count)| *count -= 1).is_some()
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::host::Encryption;

    /// Returns the milliseconds after which packets of these lengths arrive, if they are all sent
    /// at once.
    fn carried(link: Link, kind: FlightKind, lengths: &[usize]) -> Vec<Option<u128>> {
        let (mut paths, mut rng) = (Paths::default(), Rng::new(1));
        paths.set((NodeId(1), NodeId(2)), None, link);
        let carry = |&len: &usize| {
            let flight = PacketInFlight {
                from: NodeId(1),
                to: NodeId(2),
                source: Ipv4Addr::LOCALHOST.into(),
                destination: Ipv4Addr::LOCALHOST.into(),
                port: 0,
                encryption: Encryption::Plain,
                bytes: vec![0; len].into(),
                kind,
            };
            let [at, _] = paths.arrival_times(Instant::ZERO, &flight, &mut rng).ok()?;
            Some(at?.since(Instant::ZERO).as_millis())
        };
        lengths.iter().map(carry).collect()
    }

    #[test]
    fn a_narrow_link_queues_for_half_a_second() {
        let link = Link {
            rate: 40,
            ..Link::default()
        };
        let arrivals = carried(link, FlightKind::Datagram, &[1000 - HEADERS_LEN; 4]);
        assert_eq!(arrivals, [Some(200), Some(400), Some(600), None]);
    }

    #[test]
    fn filters_pick_long_datagrams_and_pings() {
        let link = Link {
            late_len: 400,
            late: Duration::from_secs(1),
            ping_loss: 1000,
            ..Link::default()
        };
        let arrivals = carried(link.clone(), FlightKind::Datagram, &[400, 399]);
        assert_eq!(arrivals, [Some(1000), Some(0)]);
        assert_eq!(carried(link, FlightKind::Ping, &[0]), [None]);
    }
}
