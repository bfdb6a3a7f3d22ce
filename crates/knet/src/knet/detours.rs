//! Members forward messages between nodes that can't reach each other.
//!
//! Each ringwright member advertises to its neighbours which nodes it reaches, and over how many hops. libknet ignores such packets. A
//! node that hears nothing from a peer also sends its messages to the neighbour with the shortest route. Duplicates are dropped on
//! arrival, so a detour taken too early costs only its traffic.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::{Instant, NodeId};

use super::Knet;
use crate::fresh::halves;
use crate::host::{Host, Reach};
use crate::outbox::{Outbox, number};
use crate::packet::{Body, Data, Detour, Relaying, Route, Routes};
use crate::{DropReason, Event, PacketType};

/// Maximum number of members that forward a packet.
const HOPS_MAX: u8 = 8;
/// Time between two advertisements, longer in large clusters.
const ROUTES_INTERVAL: Duration = Duration::from_secs(1);
/// Changes are advertised at once, but only after this time for each peer since the last advertisement. Otherwise each link that comes up
/// in a starting cluster would cost a packet to every node.
const ROUTES_PAUSE: Duration = Duration::from_millis(2);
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
    /// Updates the detours after a change of links.
    pub(super) fn reroute(&mut self, now: Instant) {
        self.reroute_hosts(now, 0..self.hosts.len());
    }

    /// Updates the detours to the hosts at these indices.
    fn reroute_hosts(&mut self, now: Instant, indices: impl IntoIterator<Item = usize>) {
        let detours: Vec<_> = indices
            .into_iter()
            .map(|index| (index, self.detour_to(now, self.hosts[index].id)))
            .collect();
        for (index, detour) in detours {
            let host = &mut self.hosts[index];
            host.detour = detour;
            let reach = host.reach();
            if reach == host.reach.0 {
                continue;
            }
            host.reach = (reach, now);
            match reach {
                Reach::None => host.forget(),
                // libknet may come back as another process without a ping that says so, and duplicates do no harm.
                Reach::Detour(_) if !host.numbers.is_checked() => host.inbox.reset(),
                Reach::Detour(_) | Reach::Direct => {}
            }
            if !matches!(reach, Reach::Detour(_)) {
                report(&mut self.outbox, host);
            }
            self.advertise_soon(now);
        }
        self.measure();
        self.wake = now;
    }

    pub(super) fn advertise_soon(&mut self, now: Instant) {
        let peers = u32::try_from(self.hosts.len()).unwrap_or(u32::MAX);
        let soon = now.max(self.last_routes + ROUTES_PAUSE * peers);
        self.next_routes = self.next_routes.min(soon);
        self.wake = self.wake.min(soon);
    }

    /// Returns true if messages to the host at `index` also go through its relay.
    pub(super) fn takes_detour(&self, now: Instant, index: usize) -> bool {
        let host = &self.hosts[index];
        let relay = host.detour.filter(|_| host.is_silent(now));
        let relay = relay.and_then(|(relay, _)| self.find(relay));
        // If the best relay is silent too, the fault is rather here, or everything is slow, and copies would only add to that.
        relay.is_some_and(|relay| !host.is_direct() || !self.hosts[relay].is_silent(now))
    }

    /// Chooses another relay for nodes whose relay has stopped answering, long before its links go down.
    pub(super) fn replace_silent_relays(&mut self, now: Instant) {
        let is_silent = |relay| {
            self.find(relay)
                .is_some_and(|index| self.hosts[index].is_suspect(now))
        };
        let must_change = |&index: &usize| {
            let host = &self.hosts[index];
            host.detour.is_some_and(|(relay, _)| is_silent(relay))
                && self.detour_to(now, host.id) != host.detour
        };
        let changed: Vec<_> = (0..self.hosts.len()).filter(must_change).collect();
        if !changed.is_empty() {
            self.reroute_hosts(now, changed);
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
        self.last_routes = now;
        self.next_routes = now + ROUTES_INTERVAL * part.saturating_add(1);
        for host in &mut self.hosts {
            if now - host.reach.1 >= REPORT_DELAY {
                report(&mut self.outbox, host);
            }
        }
        for index in 0..self.hosts.len() {
            let to = self.hosts[index].id;
            if !self.hosts[index].is_direct() {
                // Its messages are only accepted after an answer.
                if !self.hosts[index].numbers.is_known() {
                    self.ask_through_relay(now, index);
                }
                continue;
            }
            let others = self.hosts.iter().filter(|host| host.id != to);
            let routes: Vec<_> = others
                .map(|host| self.route_to(host, to).encode())
                .collect();
            self.send_routes(now, index, &routes);
        }
    }

    fn send_routes(&mut self, now: Instant, index: usize, routes: &[[u8; 5]]) {
        for routes in routes.chunks(ROUTES_MAX) {
            self.count(now);
            let Some(up) = self.hosts[index].links.iter().find(|link| link.is_up) else {
                return;
            };
            let routes = Routes {
                link: up.number,
                number: self.number,
                routes,
            };
            let bytes = self.outbox.seal(Body::Routes(routes), |_| ());
            self.outbox.transmit(up, PacketType::Data, bytes);
        }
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
        if !self.hosts[index].numbers.accept_routes(routes.number) {
            return self.doubt(now, index);
        }
        let mut changed = Vec::new();
        for route in routes.iter().filter(|_| self.config.detours) {
            let node = NodeId(route.node.into());
            if let Some(to) = self.find(node)
                && self.hosts[index].routes.insert(node, route) != Some(route)
            {
                changed.push(to);
            }
        }
        if !changed.is_empty() {
            self.reroute_hosts(now, changed);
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
            self.check_number(now, origin, data.number())?;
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
            let (epoch, seq) = halves(self.renumber(now, relaying.origin, data.number()));
            self.forward(now, next, Body::Data(Data { seq, epoch, ..data }), |_| ());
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
    fn renumber(&mut self, now: Instant, origin: u16, number: u32) -> u32 {
        let known = self
            .renumbered
            .iter()
            .find(|known| (known.0, known.1) == (origin, number));
        if let Some(&(_, _, own)) = known {
            return own;
        }
        self.count(now);
        if self.renumbered.len() == RENUMBERED_MAX {
            self.renumbered.pop_front();
        }
        self.renumbered.push_back((origin, number, self.number));
        self.number
    }
}
