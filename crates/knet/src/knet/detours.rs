//! Members forward messages between nodes that can't reach each other.
//!
//! Each ringwright member advertises to its neighbours which nodes it reaches, and over how many hops. libknet ignores such packets. A
//! node that hears nothing from a peer also sends its messages to the neighbour with the shortest route. Duplicates are dropped on
//! arrival, so a detour taken too early costs only its traffic.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::{Instant, NodeId};

use super::Knet;
use crate::host::{Host, Reach};
use crate::outbox::{Outbox, number};
use crate::packet::{Body, Data, Detour, Relaying, Route, Routes};
use crate::{DropReason, Event, PacketType};

/// Maximum number of members that forward a packet.
const HOPS_MAX: u8 = 8;
/// Time between two advertisements, longer in large clusters. Changes are advertised at once.
const ROUTES_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of routes in a packet, which then fits every path.
const ROUTES_MAX: usize = 64;
/// Messages remembered that were forwarded to nodes without detours: their fragments must share a number.
const RENUMBERED_MAX: usize = 64;

/// A detour is reported after this time: at first, a dead node seems reachable over members that haven't noticed its death yet.
const REPORT_DELAY: Duration = Duration::from_secs(3);

/// Reports how a node is reached unless the last event did.
fn report(outbox: &mut Outbox, host: &mut Host) {
    let (node, reach) = (host.id, host.reach.0);
    let was = core::mem::replace(&mut host.reported, reach);
    if reach == was {
        return;
    }
    outbox.event(match reach {
        Reach::None => Event::Unreachable(node),
        Reach::Detour(through) => Event::Detour { node, through },
        Reach::Direct if was == Reach::None => Event::Reachable(node),
        Reach::Direct => Event::Direct(node),
    });
}

impl Knet {
    /// Updates the detours after a change of links or of the neighbours' routes.
    pub(super) fn reroute(&mut self, now: Instant) {
        let detours: Vec<_> = self
            .hosts
            .iter()
            .map(|host| self.detour_to(now, host.id))
            .collect();
        for (host, detour) in self.hosts.iter_mut().zip(detours) {
            host.detour = detour;
            let reach = host.reach();
            if reach == host.reach.0 {
                continue;
            }
            host.reach = (reach, now);
            self.next_routes = now;
            match reach {
                Reach::None => host.forget(),
                // The node may come back as another process, and duplicates do no harm.
                Reach::Detour(_) => host.inbox.reset(),
                Reach::Direct => {}
            }
            if !matches!(reach, Reach::Detour(_)) {
                report(&mut self.outbox, host);
            }
        }
        self.measure();
        self.wake = now;
    }

    /// Chooses another relay for nodes whose relay has stopped answering, long before its links go down.
    pub(super) fn replace_silent_relays(&mut self, now: Instant) {
        let is_silent = |relay| {
            self.find(relay)
                .is_some_and(|index| self.hosts[index].is_suspect(now))
        };
        let must_change = |host: &Host| {
            host.detour.is_some_and(|(relay, _)| is_silent(relay))
                && self.detour_to(now, host.id) != host.detour
        };
        if self.hosts.iter().any(must_change) {
            self.reroute(now);
        }
    }

    /// Returns the neighbour with the shortest route to a node, one that answers if possible.
    fn detour_to(&self, now: Instant, node: NodeId) -> Option<(NodeId, Route)> {
        let neighbours = self
            .hosts
            .iter()
            .filter(|host| host.id != node && host.is_direct());
        let routes = neighbours.filter_map(|host| Some((host, *host.routes.get(&node)?)));
        let routes = routes.filter(|(_, route)| (1..HOPS_MAX).contains(&route.hops));
        // If a longer route could win, two members would choose each other and withdraw their routes in turn, without end.
        let best = routes.min_by_key(|(host, route)| (route.hops, host.is_suspect(now)));
        best.map(|(host, route)| (host.id, route))
    }

    /// Advertises this node's routes to its neighbours when due.
    pub(super) fn advertise_routes(&mut self, now: Instant) {
        if now < self.next_routes || self.hosts.len() < 2 || !self.config.detours {
            return;
        }
        let part = u32::try_from(self.hosts.len() / 16).unwrap_or(u32::MAX);
        self.next_routes = now + ROUTES_INTERVAL * part.saturating_add(1);
        for host in &mut self.hosts {
            if now - host.reach.1 >= REPORT_DELAY {
                report(&mut self.outbox, host);
            }
        }
        for index in 0..self.hosts.len() {
            let to = self.hosts[index].id;
            if !self.hosts[index].is_direct() {
                continue;
            }
            let others = self.hosts.iter().filter(|host| host.id != to);
            let routes: Vec<_> = others
                .map(|host| self.route_to(host, to).encode())
                .collect();
            self.send_routes(index, &routes);
        }
    }

    fn send_routes(&mut self, index: usize, routes: &[[u8; 5]]) {
        let Some(up) = self.hosts[index].links.iter().find(|link| link.is_up) else {
            return;
        };
        for routes in routes.chunks(ROUTES_MAX) {
            let routes = Routes {
                link: up.number,
                routes,
            };
            let bytes = self.outbox.seal(Body::Routes(routes), |_| ());
            self.outbox.transmit(up, PacketType::Data, bytes);
        }
    }

    /// Withdraws the routes to a restarted node for a moment, since members that reach it over this node can't see the restart.
    pub(super) fn report_restart(&mut self, now: Instant, index: usize) {
        if !self.config.detours {
            return;
        }
        let node = number(self.hosts[index].id);
        let gone = Route {
            node,
            hops: 0,
            payload: 0,
        }
        .encode();
        for other in (0..self.hosts.len()).filter(|&other| other != index) {
            self.send_routes(other, &[gone]);
        }
        (self.next_routes, self.wake) = (now, now);
    }

    /// Returns this node's route to a host as advertised to `neighbour`: none that leads over the neighbour itself.
    fn route_to(&self, host: &Host, neighbour: NodeId) -> Route {
        let node = number(host.id);
        let near = host
            .links
            .iter()
            .filter(|link| link.is_up)
            .map(|link| self.payload_of(link));
        match (near.min(), host.detour) {
            (Some(payload), _) => Route {
                node,
                hops: 1,
                payload,
            },
            (None, Some((next, route))) if next != neighbour => Route {
                hops: route.hops + 1,
                ..route
            },
            _ => Route {
                node,
                hops: 0,
                payload: 0,
            },
        }
    }

    /// A neighbour advertised its routes.
    pub(super) fn on_routes(&mut self, now: Instant, index: usize, routes: Routes<'_>) {
        let mut is_changed = false;
        for route in routes.iter() {
            let node = NodeId(route.node.into());
            if self.config.detours && self.find(node).is_some() {
                is_changed |= self.hosts[index].routes.insert(node, route) != Some(route);
            }
        }
        if is_changed {
            self.reroute(now);
        }
    }

    /// Sends data to a node over another member.
    pub(super) fn send_detour(
        &mut self,
        now: Instant,
        index: usize,
        data: Data<'_>,
        patch: impl FnOnce(&mut [u8]),
    ) {
        let host = &self.hosts[index];
        let Some((next, _)) = host.detour else { return };
        let relaying = self.relaying_to(index);
        self.forward(now, next, Body::Detour(Detour { relaying, data }), patch);
    }

    /// Returns the addresses of a packet from this node to the host at `index`.
    pub(super) fn relaying_to(&self, index: usize) -> Relaying {
        Relaying {
            to: number(self.hosts[index].id),
            origin: number(self.config.me),
            hops: HOPS_MAX,
        }
    }

    pub(super) fn forward(
        &mut self,
        now: Instant,
        next: NodeId,
        body: Body<'_>,
        patch: impl FnOnce(&mut [u8]),
    ) {
        let Some(index) = self.find(next) else { return };
        let bytes = self.outbox.seal(body, patch);
        let host = &mut self.hosts[index];
        let links = host.choose(now, &self.config);
        for link in host.links.iter_mut().filter(|link| links.has(link.number)) {
            link.carry(now, bytes.len());
            self.outbox.transmit(link, PacketType::Data, bytes.clone());
        }
        self.wake = self.wake.min(host.next_ping(links, now));
    }

    /// Delivers data that arrived on a detour, or forwards it.
    pub(super) fn detour(
        &mut self,
        now: Instant,
        from: NodeId,
        detour: Detour<'_>,
    ) -> Result<(), DropReason> {
        let Detour { mut relaying, data } = detour;
        let (to, origin) = (NodeId(relaying.to.into()), NodeId(relaying.origin.into()));
        if origin == self.config.me {
            // A routing loop, which exists for a moment after a node is lost.
            return Ok(());
        }
        let origin = self.find(origin).ok_or(DropReason::Node)?;
        if to == self.config.me {
            return self.data(origin, &data);
        }
        relaying.hops = relaying
            .hops
            .checked_sub(1)
            .ok_or(DropReason::Misdirected)?;
        let Some((next, knows_detours)) = self.next_hop(from, to)? else {
            return Ok(());
        };
        if knows_detours {
            self.forward(now, next, Body::Detour(Detour { relaying, data }), |_| ());
        } else {
            // libknet accepts data only from their sender's own address, so the message gets this node's id and number.
            let seq = self.renumber(now, relaying.origin, data.seq);
            self.forward(now, next, Body::Data(Data { seq, ..data }), |_| ());
        }
        Ok(())
    }

    /// Returns the neighbour that gets a packet which `from` has sent here for `to`, and whether it is a ringwright node.
    pub(super) fn next_hop(
        &mut self,
        from: NodeId,
        to: NodeId,
    ) -> Result<Option<(NodeId, bool)>, DropReason> {
        let host = &self.hosts[self.find(to).ok_or(DropReason::Misdirected)?];
        self.outbox.stats.forwarded += 1;
        let next = if host.is_direct() {
            Some((to, !host.routes.is_empty()))
        } else {
            host.detour.map(|(next, _)| (next, true))
        };
        Ok(next.filter(|&(next, _)| next != from))
    }

    /// Returns this node's number for a forwarded message, the same for all of its fragments.
    fn renumber(&mut self, now: Instant, origin: u16, seq: u16) -> u16 {
        let known = self
            .renumbered
            .iter()
            .find(|known| (known.0, known.1) == (origin, seq));
        if let Some(&(_, _, own)) = known {
            return own;
        }
        self.count(now);
        if self.renumbered.len() == RENUMBERED_MAX {
            self.renumbered.pop_front();
        }
        self.renumbered.push_back((origin, seq, self.seq));
        self.seq
    }
}
