//! Handling of received datagrams.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::net::IpAddr;

use ringwright_totem::{Instant, NodeId};

use super::{Knet, TARGET};
use crate::fresh::halves;
use crate::identity::Badge;
use crate::inbox::Received;
use crate::link::{Link, Redundancy};
use crate::mtu::Discovery;
use crate::outbox::read_clock;
use crate::packet::{Body, Data, Packet, Ping, Probe};
use crate::policy::LinkSet;
use crate::{Cause, DropReason, Event, Output};

impl Knet {
    pub(super) fn receive(
        &mut self,
        now: Instant,
        link: u8,
        from: IpAddr,
        bytes: &mut [u8],
    ) -> Result<(), DropReason> {
        let len = bytes.len();
        let suite = self.suite();
        let range = self
            .outbox
            .slots
            .open(bytes)
            .ok_or(DropReason::Credentials)?;
        self.outbox.stats.decrypted += u64::from(range.len() < len);
        if self.suite() != suite {
            self.measure();
        }
        let packet = Packet::decode(&bytes[range.clone()]).map_err(|_| DropReason::Malformed)?;
        let node = NodeId(packet.node.into());
        let index = self.find(node);
        let mut has_cluster = false;
        if matches!(packet.body, Body::Ping(_) | Body::Pong(_)) && self.config.identity.is_some() {
            let badge = Badge::decode(&bytes[range]).ok_or(DropReason::OtherCluster)?;
            self.check_badge(now, node, &packet.body, &badge)?;
            if badge.retired.is_some() {
                return Ok(());
            }
            has_cluster = badge.cluster.is_some();
            if let (Body::Pong(pong), Some(index), Some(cluster)) =
                (packet.body, index, badge.cluster)
                && self.hosts[index].link_to(pong.link, from).is_some()
            {
                self.adoption.renew(now, cluster);
            }
        }
        if self.config.reports_callers
            && matches!(packet.body, Body::Ping(_))
            && ![NodeId(0), self.config.me].contains(&node)
            && index.is_none_or(|index| !self.hosts[index].is_direct())
        {
            self.outbox.event(Event::Caller { node, has_cluster });
            if index.is_none() {
                return Ok(());
            }
        }
        let index = index.ok_or(DropReason::Node)?;
        self.on_packet(now, index, (link, from), packet.body, len)
    }

    /// Fails unless the sender of a ping or a pong with this badge may have a link to this node.
    fn check_badge(
        &mut self,
        now: Instant,
        node: NodeId,
        body: &Body<'_>,
        badge: &Badge,
    ) -> Result<(), DropReason> {
        let Some(identity) = &self.config.identity else {
            return Ok(());
        };
        let admitted = identity.admit(now, self.adoption, node, badge);
        if admitted == Err(DropReason::Retired) && matches!(body, Body::Ping(_)) {
            let disk = badge.disk;
            self.outbox.event(Event::RetiredCaller { node, disk });
        }
        admitted?;
        // The sender takes this address for that of another node.
        if u32::from(badge.to) != self.config.me.0 {
            return Err(DropReason::Misdirected);
        }
        if badge.retired == Some(identity.disk) {
            // Copies of all disks retire the originals among themselves. So a disk that this node has never known as a voter may be
            // from a clone of the cluster, and must not disable a healthy node. A disk that is really retired has no majority anyway.
            if identity.voters.get(&node).and_then(|(disk, _)| *disk) != Some(badge.disk) {
                return Err(DropReason::UnknownVoter);
            }
            self.outbox.event(Event::Retired);
        }
        Ok(())
    }

    /// Handles a packet of `len` bytes from the host at `index`, which arrived on this link from this address.
    fn on_packet(
        &mut self,
        now: Instant,
        index: usize,
        (link, from): (u8, IpAddr),
        body: Body<'_>,
        len: usize,
    ) -> Result<(), DropReason> {
        let (number, is_data) = match body {
            Body::Data(_) | Body::Routes(_) | Body::Detour(_) | Body::RelayedPing(_) => {
                (link, true)
            }
            Body::Ping(ping) | Body::Pong(ping) => (ping.link, false),
            Body::Probe(probe) | Body::Reply(probe) => (probe.link, false),
        };
        let host = &mut self.hosts[index];
        let is_checked = is_data || self.config.block_unlisted;
        let path = if is_checked {
            host.link_to(number, from)
        } else {
            host.link(number)
        };
        let path = path
            .filter(|path| is_data || path.number == number)
            .ok_or(DropReason::Address)?;
        path.hear(now);
        let received = &mut path.stats.received;
        match body {
            Body::Data(data) => {
                received.data.add(len);
                path.confirm();
                let number = path.number;
                self.check_number(now, index, data.number())?;
                self.note_data(now, index, data.broadcast);
                self.admit(now, index, number)?;
                self.data(index, &data)?;
                self.time_fragment(now, index, &data);
            }
            Body::Detour(detour) => {
                received.data.add(len);
                host.is_sending |= detour.data.fragments > 1;
                let from = host.id;
                self.detour(now, from, detour)?;
            }
            Body::RelayedPing(ping) => {
                let from = host.id;
                self.on_relayed_ping(now, from, ping)?;
            }
            Body::Routes(routes) => self.on_routes(now, index, routes),
            Body::Ping(ping) => {
                received.ping.add(len);
                self.outbox.pong(path, ping, self.number);
                if !path.is_up {
                    self.wake = now;
                }
                if !host.numbers.is_checked() {
                    host.inbox.ping(ping);
                } else if host.numbers.is_surprising_seq(ping.seq) {
                    self.doubt(now, index);
                }
            }
            Body::Pong(ping) => {
                received.pong.add(len);
                self.pong(now, index, ping);
                self.postpone_wakeup(now);
            }
            Body::Probe(probe) => {
                received.mtu.add(len);
                self.outbox.reply(path, probe);
            }
            Body::Reply(probe) => {
                received.mtu.add(len);
                self.reply(now, index, probe);
            }
        }
        Ok(())
    }

    /// Counts an undecryptable datagram for the node that has the sender's address.
    pub(super) fn count_unreadable(&mut self, link: u8, from: IpAddr) {
        if let Some(link) = self.link_to(link, from) {
            link.stats.unreadable += 1;
        }
    }

    /// Refuses a message that is a replay, or comes from a process that hasn't answered yet.
    pub(super) fn check_number(
        &mut self,
        now: Instant,
        index: usize,
        number: u32,
    ) -> Result<(), DropReason> {
        let numbers = &mut self.hosts[index].numbers;
        if numbers.accept(number) {
            return Ok(());
        }
        let reason = if numbers.is_known() {
            DropReason::Replayed
        } else {
            DropReason::Early
        };
        self.doubt(now, index);
        Err(reason)
    }

    /// A packet is either old, or the host at `index` has restarted: asks it soon.
    pub(super) fn doubt(&mut self, now: Instant, index: usize) {
        let host = &mut self.hosts[index];
        host.links.iter_mut().for_each(Link::doubt);
        self.wake = self.wake.min(host.next_ping(LinkSet::ALL, now));
        if host.is_silent(now) {
            self.ask_through_relay(now, index);
        }
    }

    /// The host at `index` has answered the ping that left at `sent` with its number. Returns true if it has restarted.
    pub(super) fn on_answer(
        &mut self,
        now: Instant,
        index: usize,
        sent: Instant,
        number: u32,
    ) -> bool {
        let host = &mut self.hosts[index];
        let is_restart = host.numbers.prove(now, sent, number);
        if is_restart {
            host.inbox.reset();
            host.links.iter_mut().for_each(Link::on_restart);
            // Its port really was closed.
            self.end_checks(now, index, Instant::from_nanos(u64::MAX));
            self.advertise_soon(now);
            self.greet(now, index);
            // It may wait seconds for libknet before it says so by a JOIN.
            if matches!(halves(number), (1.., 0)) {
                let node = self.hosts[index].id;
                self.outbox.outputs.push_back(Output::Restarted(node));
            }
        }
        is_restart
    }

    /// Handles data that arrived directly or on a detour.
    pub(super) fn data(&mut self, index: usize, data: &Data<'_>) -> Result<(), DropReason> {
        let received = self.hosts[index].inbox.take(data)?;
        let stats = &mut self.outbox.stats;
        if data.compression != 0 && received != Received::Copy {
            stats.compressed_bytes += data.payload.len() as u64;
            if let Received::Message(message) = &received {
                stats.compressed += 1;
                stats.expanded_bytes += message.len() as u64;
            }
        }
        match received {
            Received::Message(message) => self.deliver(index, message)?,
            Received::Fragment => self.hosts[index].is_sending = true,
            Received::Copy => {
                stats.duplicates += 1;
                self.hosts[index].is_sending |= data.fragments > 1;
            }
        }
        Ok(())
    }

    /// Accepts messages of a reachable node. If it isn't, but has answered a ping, its link comes up at once.
    fn admit(&mut self, now: Instant, index: usize, number: u8) -> Result<(), DropReason> {
        if self.hosts[index].is_reachable() {
            return Ok(());
        }
        let link = self.hosts[index].link(number);
        link.filter(|link| link.pongs() > 0 && self.joining.is_none())
            .ok_or(DropReason::Early)?;
        self.bring_up(now, index, number);
        Ok(())
    }

    fn deliver(&mut self, index: usize, message: Cow<'_, [u8]>) -> Result<(), DropReason> {
        let target = message.get(TARGET).and_then(|bytes| bytes.first_chunk());
        let target = u32::from_le_bytes(*target.ok_or(DropReason::Malformed)?);
        if target != 0 && target != self.config.me.0 {
            return Err(DropReason::Misdirected);
        }
        self.outbox.stats.delivered += 1;
        let message = match message {
            Cow::Borrowed(message) => self.outbox.arena.copy(message),
            Cow::Owned(message) => message.into(),
        };
        let from = self.hosts[index].id;
        self.outbox
            .outputs
            .push_back(Output::Deliver { from, message });
        Ok(())
    }

    fn pong(&mut self, now: Instant, index: usize, ping: Ping) {
        let Ok(sent) = u64::try_from(read_clock(ping.time)).map(Instant::from_nanos) else {
            return;
        };
        let link = self.hosts[index].link(ping.link);
        if !link.is_some_and(|link| link.pong(now, sent)) {
            return;
        }
        self.on_answer(now, index, sent, ping.number);
        let host = &mut self.hosts[index];
        let is_needed = host.redundancy(ping.link) == Redundancy::Unreachable
            && (host.is_direct() || host.detour.is_none());
        let Some(link) = host.link(ping.link) else {
            return;
        };
        link.overrule(now, sent);
        if !link.is_up {
            self.wake = now;
            if link.pongs() == 1 {
                link.path = Discovery::new(now);
            }
        }
        if link.is_ready() || is_needed && link.is_missed(now) && link.pongs() > 0 {
            if self.joining.is_none() {
                self.bring_up(now, index, ping.link);
            }
        } else if link.is_prompt(now - sent) {
            let others = host
                .links
                .iter_mut()
                .filter(|link| link.number != ping.link);
            let dead: Vec<u8> = others
                .filter_map(|link| link.add_evidence(now).then_some(link.number))
                .collect();
            for link in dead {
                self.take_down(now, index, link, Cause::OthersAnswer);
            }
        }
    }

    fn reply(&mut self, now: Instant, index: usize, probe: Probe) {
        let Some(link) = self.hosts[index].link(probe.link) else {
            return;
        };
        let before = link.path.size();
        let (size, check) = (u16::from_le_bytes(probe.size), link.mtu_check_interval());
        if link.path.reply(now, size, check) {
            self.wake = now;
            self.resized(index, probe.link, before);
        }
    }
}
