//! Relay routes: members forward messages between nodes that can't reach each other. corosync has
//! no such feature.
//!
//! A node that hears nothing from a peer also sends its messages to the neighbour that has
//! advertised the shortest route. Duplicates are dropped on arrival, so relaying too early only
//! costs traffic.

use alloc::vec::Vec;

use ringwright_totem::{Instant, NodeId};

use super::Knet;
use crate::knet::host::{PeerHost, Reach};
use crate::knet::outbox::{Outbox, wire_id};
use crate::knet::packet::{Body, Data, RelayedData, Relaying, Route, Routes};
use crate::knet::replay_protection::split_number;
use crate::knet::{DropReason, Event, PacketType};

/// Maximum number of members that forward a packet.
const HOPS_MAX: u8 = 8;
/// The number of messages relayed to libknet nodes that are remembered, so that all fragments of a
/// message get the same new number.
const RENUMBERED_MAX: usize = 64;

/// Reports how a node is reached, if that has changed since the last event.
pub(super) fn report_reachability(outbox: &mut Outbox, host: &mut PeerHost) {
    let (node, reach) = (host.id, host.reach.0);
    let was = core::mem::replace(&mut host.reported, reach);
    if reach == was {
        return;
    }
    outbox.event(match reach {
        Reach::None => Event::Unreachable(node),
        Reach::Relayed(through) => Event::RelayRoute { node, through },
        Reach::Direct if was == Reach::None => Event::Reachable(node),
        Reach::Direct => Event::Direct(node),
    });
}

/// Returns the route to `node` that the neighbour `relay` has advertised, if the neighbour has a
/// working link and the route isn't too long.
fn usable_route(relay: &PeerHost, node: NodeId) -> Option<Route> {
    let route = relay.is_direct().then(|| relay.routes.get(&node))??;
    (relay.id != node && (1..HOPS_MAX).contains(&route.hops)).then_some(*route)
}

impl Knet {
    pub(super) fn reroute(&mut self, now: Instant) {
        self.reroute_hosts(now, 0..self.hosts.len());
    }

    /// Recomputes the relay routes that depend on the links to the peer at `index`.
    pub(super) fn reroute_around(&mut self, now: Instant, index: usize) {
        let concerned =
            (0..self.hosts.len()).filter(|&to| to == index || self.may_reroute(index, to));
        self.reroute_hosts(now, concerned.collect::<Vec<_>>());
    }

    /// Returns true if the peer at index `relay` is the present relay to the peer at index `to`, or
    /// would be a better relay.
    fn may_reroute(&self, relay: usize, to: usize) -> bool {
        let (relay, to) = (&self.hosts[relay], &self.hosts[to]);
        let candidate = || usable_route(relay, to.id).map(|route| (route.hops, relay.id));
        match to.relay_route {
            None => candidate().is_some(),
            Some((chosen, _)) if chosen == relay.id => true,
            // No route is shorter than one hop.
            Some((chosen, route)) if route.hops == 1 && chosen < relay.id => false,
            Some((chosen, route)) => candidate().is_some_and(|other| other < (route.hops, chosen)),
        }
    }

    /// Recomputes the relay routes to the peers at these indices.
    fn reroute_hosts(&mut self, now: Instant, indices: impl IntoIterator<Item = usize>) {
        let relay_routes: Vec<_> = indices
            .into_iter()
            .map(|index| (index, self.best_relay_to(now, self.hosts[index].id)))
            .collect();
        for (index, relayed) in relay_routes {
            let host = &mut self.hosts[index];
            host.relay_route = relayed;
            if relayed.is_none() {
                // The link is the only path now. Members that lost the node together would
                // otherwise withdraw their routes in turn, each in favour of the other's.
                host.recovering_until = Instant::ZERO;
            }
            let reach = host.reach();
            if reach == host.reach.0 {
                continue;
            }
            host.reach = (reach, now);
            match reach {
                Reach::None => host.reset_message_state(),
                // A libknet node may restart without a ping that says so. Resetting the duplicate
                // filter is safe, since duplicates do no harm.
                Reach::Relayed(_) if !host.numbers.is_checked() => host.inbox.reset(),
                Reach::Relayed(_) | Reach::Direct => {}
            }
            // A relay route is reported later, by `advertise_routes`, once it has lasted.
            if !matches!(reach, Reach::Relayed(_)) {
                report_reachability(&mut self.outbox, host);
            }
            self.advertise_soon(now);
        }
        self.update_payload_size();
        self.wake = now;
    }

    /// Returns true if messages to the host at `index` go through its relay.
    pub(super) fn uses_relay(&self, now: Instant, index: usize) -> bool {
        let host = &self.hosts[index];
        let relay = host.needed_relay(now).and_then(|relay| self.find(relay));
        // If the best relay is silent too, the fault is probably on this node, or everything is
        // slow. Copies would then only add load.
        relay.is_some_and(|relay| !host.is_direct() || !self.hosts[relay].is_silent(now))
    }

    /// Chooses another relay for nodes whose relay has stopped answering, long before its links go
    /// down.
    pub(super) fn replace_silent_relays(&mut self, now: Instant) {
        let is_silent = |relay| {
            self.find(relay)
                .is_some_and(|index| self.hosts[index].is_suspect(now))
        };
        let must_change = |&index: &usize| {
            let host = &self.hosts[index];
            host.relay_route.is_some_and(|(relay, _)| is_silent(relay))
                && self.best_relay_to(now, host.id) != host.relay_route
        };
        let changed: Vec<_> = (0..self.hosts.len()).filter(must_change).collect();
        if !changed.is_empty() {
            self.reroute_hosts(now, changed);
        }
    }

    /// Returns the neighbour with the shortest route to a node. Among equal routes, a neighbour
    /// that answers is preferred.
    fn best_relay_to(&self, now: Instant, node: NodeId) -> Option<(NodeId, Route)> {
        let mut best = None;
        for host in self.hosts.iter() {
            let Some(route) = usable_route(host, node) else {
                continue;
            };
            // If a longer route could win, two members would choose each other and withdraw their
            // routes in turn, without end.
            let cost = (route.hops, host.is_suspect(now));
            // No route can be better, and hosts are in the order of their ids, which breaks ties.
            if cost == (1, false) {
                return Some((host.id, route));
            }
            if best.is_none_or(|(least, _)| cost < least) {
                best = Some((cost, (host.id, route)));
            }
        }
        best.map(|(_, relayed)| relayed)
    }

    /// Handles the routes that a neighbour has advertised.
    pub(super) fn on_routes(&mut self, now: Instant, index: usize, routes: Routes<'_>) {
        if !self.hosts[index].numbers.accept_routes(routes.number) {
            return self.probe_for_restart(now, index);
        }
        let mut changed = Vec::new();
        for route in routes.iter().filter(|_| self.config.relays) {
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
    pub(super) fn send_through_relay(
        &mut self,
        now: Instant,
        index: usize,
        data: Data<'_>,
        patch: impl FnOnce(&mut [u8]),
    ) {
        let host = &self.hosts[index];
        let Some((next, _)) = host.relay_route else {
            return;
        };
        let relaying = self.relaying_to(index);
        self.forward(
            now,
            next,
            Body::RelayedData(RelayedData { relaying, data }),
            patch,
        );
    }

    /// Returns the addresses of a packet from this node to the host at `index`.
    pub(super) fn relaying_to(&self, index: usize) -> Relaying {
        Relaying {
            to: wire_id(self.hosts[index].id),
            origin: wire_id(self.config.me),
            hops: HOPS_MAX,
        }
    }

    /// Encrypts a packet and sends it to the neighbour `next`.
    pub(super) fn forward(
        &mut self,
        now: Instant,
        next: NodeId,
        body: Body<'_>,
        patch: impl FnOnce(&mut [u8]),
    ) {
        let Some(index) = self.find(next) else { return };
        let bytes = self.outbox.encrypt(body, patch);
        let host = &mut self.hosts[index];
        let links = host.choose(now, &self.config);
        for link in host.links.iter_mut().filter(|link| links.has(link.number)) {
            link.on_message_sent(now, bytes.len(), false);
            self.outbox.transmit(link, PacketType::Data, bytes.clone());
        }
        self.wake = self.wake.min(host.next_ping(links, now));
    }

    /// Delivers relayed data if it is for this node, and otherwise forwards it.
    pub(super) fn on_relayed_data(
        &mut self,
        now: Instant,
        from: NodeId,
        relayed: RelayedData<'_>,
    ) -> Result<(), DropReason> {
        let RelayedData { mut relaying, data } = relayed;
        let (to, origin) = (NodeId(relaying.to.into()), NodeId(relaying.origin.into()));
        if origin == self.config.me {
            // A routing loop, which exists for a moment after a node is lost.
            return Ok(());
        }
        let origin = self.find(origin).ok_or(DropReason::Node)?;
        if to == self.config.me {
            self.check_number(now, origin, data.number())?;
            if self.config.scaling().is_some() {
                // The origin can't reach us directly. In a large cluster, its other messages would
                // keep our links to it from being checked.
                self.check_links(now, origin);
            }
            return self.on_data(origin, &data);
        }
        relaying.hops = relaying
            .hops
            .checked_sub(1)
            .ok_or(DropReason::Misdirected)?;
        let Some((next, understands_relaying)) = self.next_hop(now, from, to)? else {
            return Ok(());
        };
        if understands_relaying {
            self.forward(
                now,
                next,
                Body::RelayedData(RelayedData { relaying, data }),
                |_| (),
            );
        } else {
            // libknet accepts data only from their sender's own address, so the message gets this
            // node's id and number.
            let (epoch, seq) = split_number(self.renumber(now, relaying.origin, data.number()));
            self.forward(now, next, Body::Data(Data { seq, epoch, ..data }), |_| ());
        }
        Ok(())
    }

    /// Returns the neighbour that gets a packet which `from` has sent here for `to`, and whether it
    /// is a ringwright node.
    pub(super) fn next_hop(
        &mut self,
        now: Instant,
        from: NodeId,
        to: NodeId,
    ) -> Result<Option<(NodeId, bool)>, DropReason> {
        let host = &self.hosts[self.find(to).ok_or(DropReason::Misdirected)?];
        self.outbox.stats.forwarded += 1;
        // Members that lost the node together may have routes through each other. A longer route,
        // or a route back to the sender, may be such a loop. Then the link is the better chance.
        let avoids_link = host.is_recovering(now)
            && host
                .relay_route
                .is_some_and(|(next, route)| next != from && route.hops == 1);
        let next = if host.is_direct() && !avoids_link {
            // Only a ringwright node advertises routes, so only such a node understands a relayed
            // packet.
            Some((to, !host.routes.is_empty()))
        } else {
            host.relay_route.map(|(next, _)| (next, true))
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
        self.assign_number(now);
        if self.renumbered.len() == RENUMBERED_MAX {
            self.renumbered.pop_front();
        }
        self.renumbered.push_back((origin, number, self.number));
        self.number
    }
}
