//! Handles a received datagram: authenticates and decrypts it, checks its sender, its address and
//! its number, and then passes it to the handler for its type.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::net::IpAddr;

use ringwright_totem::{Instant, NodeId};

use super::{Knet, TARGET};
use crate::knet::identity::WireIdentity;
use crate::knet::inbox::Received;
use crate::knet::link::{Link, Redundancy};
use crate::knet::mtu::Discovery;
use crate::knet::outbox::read_clock;
use crate::knet::packet::{Body, Data, Packet, Ping, Probe};
use crate::knet::policy::LinkSet;
use crate::knet::replay_protection::split_number;
use crate::knet::{Cause, DropReason, Event, Output};

impl Knet {
    /// Handles a datagram that has arrived on a link's socket. An error gives the reason for
    /// dropping it.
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
        // A peer's datagram may have made this node switch to the new key, which changes the space
        // in a packet.
        if self.suite() != suite {
            self.update_payload_size();
        }
        let packet = Packet::decode(&bytes[range.clone()]).map_err(|_| DropReason::Malformed)?;
        let node = NodeId(packet.node.into());
        let index = self.find(node);
        let mut has_cluster = false;
        if matches!(packet.body, Body::Ping(_) | Body::Pong(_)) && self.config.identity.is_some() {
            let sender_identity =
                WireIdentity::decode(&bytes[range]).ok_or(DropReason::OtherCluster)?;
            // The answers of a refused cluster count too, so that it can outnumber the adopted
            // cluster.
            if let (Body::Pong(pong), Some(index), Some(cluster)) =
                (packet.body, index, sender_identity.cluster)
                && self
                    .config
                    .identity
                    .as_ref()
                    .is_some_and(|identity| identity.cluster.is_none())
                && u32::from(sender_identity.to) == self.config.me.0
                && self.hosts[index].link_to(pong.link, from).is_some()
            {
                self.adoption.on_answer(now, node, cluster);
            }
            self.check_identity(now, node, &packet.body, &sender_identity)?;
            // This pong comes from `Knet::dismiss`. It answers no ping, and must not bring a link
            // up.
            if sender_identity.retired.is_some() {
                return Ok(());
            }
            has_cluster = sender_identity.cluster.is_some();
        }
        if let Body::Ping(ping) = packet.body
            && ![NodeId(0), self.config.me].contains(&node)
            && index.is_none_or(|index| !self.hosts[index].is_direct())
        {
            self.outbox.event(Event::Caller {
                node,
                has_cluster,
                list_term: ping.number,
            });
            // A cluster that looks for its nodes expects such pings, so they aren't counted.
            if index.is_none() && self.config.reports_callers {
                return Ok(());
            }
        }
        let index = index.ok_or(DropReason::Node)?;
        let host = &mut self.hosts[index];
        if self.config.reports_callers
            && let Body::Pong(pong) = packet.body
            && !host.is_direct()
            && host.link_to(pong.link, from).is_none()
            && let Ok(sent) = u64::try_from(read_clock(pong.time)).map(Instant::from_nanos)
            && host
                .link(pong.link)
                .is_some_and(|link| link.take_pending_ping(sent))
        {
            self.outbox.event(Event::AnswerFromOtherAddress(node));
            return Ok(());
        }
        self.on_packet(now, index, (link, from), packet.body, len)
    }

    /// Checks that the sender of a ping or a pong with this identity may have a link to this node.
    fn check_identity(
        &mut self,
        now: Instant,
        node: NodeId,
        body: &Body<'_>,
        sender_identity: &WireIdentity,
    ) -> Result<(), DropReason> {
        let Some(identity) = &self.config.identity else {
            return Ok(());
        };
        let admitted = identity.admit(now, &self.adoption, node, sender_identity);
        if admitted == Err(DropReason::Retired) && matches!(body, Body::Ping(_)) {
            let disk = sender_identity.disk;
            self.outbox.event(Event::RetiredCaller { node, disk });
        }
        admitted?;
        // The sender believes that our address belongs to another node.
        if u32::from(sender_identity.to) != self.config.me.0 {
            return Err(DropReason::Misdirected);
        }
        if sender_identity.retired == Some(identity.disk) {
            // When all disks of a cluster are copied, the copies retire the originals among
            // themselves. So a disk that this node has never known as a voter may belong to such a
            // clone, and must not disable a healthy node. A disk that really is retired has no
            // majority anyway.
            if identity.voters.get(&node).and_then(|(disk, _)| *disk) != Some(sender_identity.disk)
            {
                return Err(DropReason::UnknownVoter);
            }
            self.outbox.event(Event::Retired);
        }
        Ok(())
    }

    /// Handles a packet of `len` bytes from the host at `index`, which arrived on this link from
    /// this address.
    fn on_packet(
        &mut self,
        now: Instant,
        index: usize,
        (link, from): (u8, IpAddr),
        body: Body<'_>,
        len: usize,
    ) -> Result<(), DropReason> {
        // Pings and probes name their link, as in libknet. Data belongs to the link on whose socket
        // it has arrived.
        let (number, is_data) = match body {
            Body::Data(_) | Body::Routes(_) | Body::RelayedData(_) | Body::RelayedPing(_) => {
                (link, true)
            }
            Body::Ping(ping) | Body::Pong(ping) => (ping.link, false),
            Body::Probe(probe) | Body::Reply(probe) => (probe.link, false),
        };
        let host = &mut self.hosts[index];
        // As in libknet, `block_unlisted_ips: no` only lifts the address check for pings and
        // probes. Their answers still go to the configured address.
        let is_checked = is_data || self.config.block_unlisted;
        let path = if is_checked {
            host.link_to(number, from)
        } else {
            host.link(number)
        };
        let path = path
            .filter(|path| is_data || path.number == number)
            .ok_or(DropReason::Address)?;
        path.on_packet_received(now);
        let received = &mut path.stats.received;
        match body {
            Body::Data(data) => {
                received.data.add(len);
                path.on_message_received();
                let number = path.number;
                self.check_number(now, index, data.number())?;
                self.note_data(now, index, data.broadcast);
                self.admit(now, index, number)?;
                self.on_data(index, &data)?;
                self.time_fragment(now, index, &data);
            }
            Body::RelayedData(relayed) => {
                received.data.add(len);
                host.is_sending |= relayed.data.fragments > 1;
                let from = host.id;
                self.on_relayed_data(now, from, relayed)?;
            }
            Body::RelayedPing(ping) => {
                let from = host.id;
                self.on_relayed_ping(now, from, ping)?;
            }
            Body::Routes(routes) => self.on_routes(now, index, routes),
            Body::Ping(ping) => {
                received.ping.add(len);
                self.outbox.pong(path, ping, self.number);
                // A ping never brings a link up, but it shows that the node is there, so our own
                // next ping may be due sooner.
                if !path.is_up {
                    self.wake = now;
                }
                // libknet's pings are the only sign of its restart, so they reach the duplicate
                // filter. A ping may be a replay, so for a ringwright node it only prompts a ping
                // of our own.
                if !host.numbers.is_checked() {
                    host.inbox.ping(ping);
                } else if host.numbers.is_surprising_seq(ping.seq) {
                    self.probe_for_restart(now, index);
                }
            }
            Body::Pong(ping) => {
                received.pong.add(len);
                self.on_pong(now, index, ping);
                self.postpone_wakeup(now);
            }
            Body::Probe(probe) => {
                received.mtu.add(len);
                self.outbox.reply(path, probe);
            }
            Body::Reply(probe) => {
                received.mtu.add(len);
                self.on_probe_reply(now, index, probe);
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
        self.probe_for_restart(now, index);
        Err(reason)
    }

    /// Pings the peer at `index` soon, because an unexpected packet from it is either a replay or
    /// the sign of a restart.
    pub(super) fn probe_for_restart(&mut self, now: Instant, index: usize) {
        let host = &mut self.hosts[index];
        host.links.iter_mut().for_each(Link::ping_early);
        self.wake = self.wake.min(host.next_ping(LinkSet::ALL, now));
        if host.is_silent(now) {
            self.ask_through_relay(now, index);
        }
    }

    /// Handles the answer of the peer at `index` to the ping that was sent at `sent`. `number` is
    /// the peer's latest message number. Returns true if the peer has restarted.
    pub(super) fn on_answer(
        &mut self,
        now: Instant,
        index: usize,
        sent: Instant,
        number: u32,
    ) -> bool {
        let host = &mut self.hosts[index];
        let is_restart = host.numbers.on_fresh_pong(now, sent, number);
        if is_restart {
            host.inbox.reset();
            host.links.iter_mut().for_each(Link::on_restart);
            // The restart shows that the reports of a closed port were true.
            self.end_checks(now, index, Instant::from_nanos(u64::MAX));
            self.advertise_soon(now);
            self.advertise_to_new_neighbour(now, index);
            // The new process has sent no message yet. It may wait seconds for libknet peers before
            // it sends its first JOIN, so the ring is told now.
            if matches!(split_number(number), (1.., 0)) {
                let node = self.hosts[index].id;
                self.outbox.outputs.push_back(Output::Restarted(node));
            }
        }
        is_restart
    }

    /// Handles data that has arrived directly or through a relay.
    pub(super) fn on_data(&mut self, index: usize, data: &Data<'_>) -> Result<(), DropReason> {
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

    /// Checks that messages from the peer at `index` may be accepted. If the peer isn't reachable
    /// yet, but has answered a ping on this link, the link comes up at once.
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

    /// Passes a complete message to the ring, unless Totem's header names another target.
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

    /// Handles a pong, which may bring its link up, or prove another link dead.
    fn on_pong(&mut self, now: Instant, index: usize, ping: Ping) {
        let Ok(sent) = u64::try_from(read_clock(ping.time)).map(Instant::from_nanos) else {
            return;
        };
        let was_cut = self.hosts[index].was_cut_at(sent, ping.link);
        let link = self.hosts[index].link(ping.link);
        let Some(recovery_time) = link.and_then(|link| {
            link.on_pong(now, sent)
                .then(|| link.libknet_recovery_time())
        }) else {
            return;
        };
        self.on_answer(now, index, sent, ping.number);
        let host = &mut self.hosts[index];
        // libknet drops our messages until enough of its own pings are answered, and doesn't say
        // when that is. One lost ping can take its end down, even if our end has stayed up.
        if was_cut && host.relay_route.is_some() && !host.numbers.is_checked() {
            host.recovering_until = now + recovery_time;
        }
        let is_needed = host.redundancy(ping.link) == Redundancy::Unreachable
            && (host.is_direct() || host.relay_route.is_none());
        let Some(link) = host.link(ping.link) else {
            return;
        };
        link.discard_refusals(now, sent);
        if !link.is_up {
            self.wake = now;
            // The path may have changed while the link was down, so its MTU is measured again.
            if link.pongs() == 1 {
                link.path = Discovery::new(now);
            }
        }
        // The usual number of pongs guards against a flapping link. If the link has worked recently
        // and no other path answers, one pong is enough, since there is nothing better to use.
        if link.is_ready() || is_needed && link.is_expected_back(now) && link.pongs() > 0 {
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

    /// Handles the reply to an MTU probe.
    fn on_probe_reply(&mut self, now: Instant, index: usize, probe: Probe) {
        let Some(link) = self.hosts[index].link(probe.link) else {
            return;
        };
        let before = link.path.size();
        let (size, check) = (u16::from_le_bytes(probe.size), link.mtu_check_interval());
        if link.path.on_reply(now, size, check) {
            self.wake = now;
            self.on_mtu_change(index, probe.link, before);
        }
    }
}
