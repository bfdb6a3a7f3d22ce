//! Each ringwright member tells its neighbours which nodes it reaches, and over how many hops.
//! libknet ignores such packets.

use alloc::vec::Vec;

use ringwright_totem::tuning::{BACKGROUND_INTERVAL, PING_INTERVAL};
use ringwright_totem::{Instant, NodeId};

use super::Knet;
use super::relays::report_reachability;
use crate::knet::PacketType;
use crate::knet::host::PeerHost;
use crate::knet::interval_scaling::IntervalScaling;
use crate::knet::outbox::wire_id;
use crate::knet::packet::{Body, Route, Routes};

/// A change in a node's reachability is reported once it has lasted for this many background
/// intervals.
const SETTLING_INTERVALS: u32 = 4;

/// Maximum number of routes in a packet, which then fits every path.
const ROUTES_MAX: usize = 64;

impl Knet {
    /// Schedules an early advertisement, because a route has changed.
    pub(super) fn advertise_soon(&mut self, now: Instant) {
        self.routes_changed = now;
        let soon = if let Some(scaling) = self.config.scaling() {
            now + scaling.routes_delay(self.hosts.partition_point(|host| host.id < self.config.me))
        } else {
            let peers = u32::try_from(self.hosts.len()).unwrap_or(u32::MAX);
            // Without a pause, each link that comes up in a starting cluster would cost a packet to
            // every node.
            now.max(self.last_routes + PING_INTERVAL * peers)
        };
        self.next_routes = self.next_routes.min(soon);
        self.wake = self.wake.min(soon);
    }

    /// In a large cluster, sends this node's routes to a new neighbour ahead of the other nodes. A
    /// starting node waits for that packet.
    pub(super) fn advertise_to_new_neighbour(&mut self, now: Instant, index: usize) {
        if self.config.scaling().is_some() && self.config.relays {
            self.advertise_to(now, index);
        }
    }

    pub(super) fn routes_deadline(&self) -> Instant {
        self.next_routes.min(self.next_review)
    }

    /// Reports changed relay routes, and advertises this node's routes to its neighbours, when that
    /// is due.
    pub(super) fn advertise_routes(&mut self, now: Instant) {
        // With a single peer, there is no third node to relay for.
        if now < self.routes_deadline() || self.hosts.len() < 2 || !self.config.relays {
            return;
        }
        let scaling = self.config.scaling();
        let is_due = now >= self.next_routes;
        self.next_review = now + BACKGROUND_INTERVAL;
        if is_due {
            self.last_routes = now;
            // Repetitions make up for a lost packet, so they become rarer as the last change ages.
            let longest = self.config.timing(0).ping_timeout;
            let usual = ((now - self.routes_changed) / 8)
                .min(longest)
                .max(BACKGROUND_INTERVAL);
            self.next_routes = now + scaling.map_or(usual, IntervalScaling::routes_interval);
        }
        let withdrawal = scaling.map(|scaling| scaling.routes_delay(self.hosts.len()));
        for index in 0..self.hosts.len() {
            let (reach, since) = self.hosts[index].reach;
            // A relay route is only reported once it has lasted. At first, a dead node seems
            // reachable through members that haven't noticed its death yet.
            let is_settled = now - since
                >= BACKGROUND_INTERVAL * SETTLING_INTERVALS + withdrawal.unwrap_or_default();
            if is_settled && reach != self.hosts[index].reported {
                report_reachability(&mut self.outbox, &mut self.hosts[index]);
            }
            let host = &self.hosts[index];
            if !host.is_direct() && !host.numbers.is_known() {
                // A node's messages are only accepted once it has answered a ping.
                self.ask_through_relay(now, index);
            } else if is_due {
                self.advertise_to(now, index);
            }
        }
    }

    fn advertise_to(&mut self, now: Instant, index: usize) {
        if !self.hosts[index].is_direct() {
            return;
        }
        let to = self.hosts[index].id;
        let others = self.hosts.iter().filter(|host| host.id != to);
        let routes: Vec<_> = others
            .map(|host| self.route_to(now, host, to).encode())
            .collect();
        self.send_routes(now, index, &routes);
    }

    fn send_routes(&mut self, now: Instant, index: usize, routes: &[[u8; 5]]) {
        for routes in routes.chunks(ROUTES_MAX) {
            self.assign_number(now);
            let Some(up) = self.hosts[index].links.iter().find(|link| link.is_up) else {
                return;
            };
            let routes = Routes {
                link: up.number,
                number: self.number,
                routes,
            };
            let bytes = self.outbox.encrypt(Body::Routes(routes), |_| ());
            self.outbox.transmit(up, PacketType::Data, bytes);
        }
    }

    /// Returns this node's route to `host` as it is advertised to `neighbour`. A route that leads
    /// through the neighbour itself is left out (split horizon).
    ///
    /// A large cluster only has routes with one relay. Otherwise the routes to a lost node would
    /// grow hop by hop, each time with a packet on every link.
    fn route_to(&self, now: Instant, host: &PeerHost, neighbour: NodeId) -> Route {
        let node = wire_id(host.id);
        // The node may still drop what arrives on a link that has just returned. A route over such
        // a link would make other members send their messages through here, only to lose them.
        let near = host
            .links
            .iter()
            .filter(|link| link.is_up && !host.is_recovering(now))
            .map(|link| self.payload_of(link));
        match (near.min(), host.relay_route) {
            (Some(payload), _) => Route {
                node,
                hops: 1,
                payload,
            },
            (None, Some((next, route))) if next != neighbour && self.config.scaling().is_none() => {
                Route {
                    hops: route.hops + 1,
                    ..route
                }
            }
            _ => Route {
                node,
                hops: 0,
                payload: 0,
            },
        }
    }
}
