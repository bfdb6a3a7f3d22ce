//! Members forward messages between nodes that can't reach each other.
//!
//! A node that hears nothing from a peer also sends its messages to the neighbour that has advertised the shortest route. Duplicates are
//! dropped on arrival, so a detour taken too early costs only its traffic.

use alloc::vec::Vec;

use ringwright_totem::{Instant, NodeId};

use super::Knet;
use crate::fresh::halves;
use crate::host::{Host, Reach};
use crate::outbox::{Outbox, number};
use crate::packet::{Body, Data, Detour, Relaying, Route, Routes};
use crate::{DropReason, Event, PacketType};

/// Maximum number of members that forward a packet.
const HOPS_MAX: u8 = 8;
/// Messages remembered that were forwarded to nodes without detours: their fragments must share a number.
const RENUMBERED_MAX: usize = 64;

/// Reports how a node is reached unless the last event did.
pub(super) fn report(outbox: &mut Outbox, host: &mut Host) {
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

/// Returns the route to a node over a neighbour, if that can take messages.
fn usable_route(relay: &Host, node: NodeId) -> Option<Route> {
    let route = relay.is_direct().then(|| relay.routes.get(&node))??;
    (relay.id != node && (1..HOPS_MAX).contains(&route.hops)).then_some(*route)
}

impl Knet {
    /// Updates all detours.
    pub(super) fn reroute(&mut self, now: Instant) {
        self.reroute_hosts(now, 0..self.hosts.len());
    }

    /// Updates the detours that depend on the links to the host at `index`.
    pub(super) fn reroute_around(&mut self, now: Instant, index: usize) {
        let concerned =
            (0..self.hosts.len()).filter(|&to| to == index || self.may_reroute(index, to));
        self.reroute_hosts(now, concerned.collect::<Vec<_>>());
    }

    /// Returns true if the host at `relay` is the relay to the one at `to`, or a better one.
    fn may_reroute(&self, relay: usize, to: usize) -> bool {
        let (relay, to) = (&self.hosts[relay], &self.hosts[to]);
        let offer = || usable_route(relay, to.id).map(|route| (route.hops, relay.id));
        match to.detour {
            None => offer().is_some(),
            Some((chosen, _)) if chosen == relay.id => true,
            // No route is shorter than one hop.
            Some((chosen, route)) if route.hops == 1 && chosen < relay.id => false,
            Some((chosen, route)) => offer().is_some_and(|offer| offer < (route.hops, chosen)),
        }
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
        let mut best = None;
        for host in self.hosts.iter() {
            let Some(route) = usable_route(host, node) else {
                continue;
            };
            // If a longer route could win, two members would choose each other and withdraw their routes in turn, without end.
            let cost = (route.hops, host.is_suspect(now));
            if cost == (1, false) {
                return Some((host.id, route));
            }
            if best.is_none_or(|(least, _)| cost < least) {
                best = Some((cost, (host.id, route)));
            }
        }
        best.map(|(_, detour)| detour)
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
                && self.may_reroute(index, to)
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
            if self.config.crowd().is_some() {
                // Its other messages keep the links from being checked.
                self.check_links(now, origin);
            }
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
