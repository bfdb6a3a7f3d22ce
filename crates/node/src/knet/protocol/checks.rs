//! Pings a node through another member. This happens when the node's host doesn't answer the ring's
//! ICMP pings, when its port is reported closed, and to learn the message numbers of a node without
//! a link.
//!
//! An idle link takes a while to notice that it is broken. Without these pings, the ring would
//! meanwhile take the broken path for a dead host.

use ringwright_totem::tuning::{
    CHECK_INTERVAL, QUEUE_FACTOR, RELAY_AFTER_SILENCE, SCHEDULING_DELAY,
};
use ringwright_totem::{Instant, NodeId};

use super::Knet;
use crate::knet::packet::{Body, Data, RelayedPing};
use crate::knet::policy::LinkSet;
use crate::knet::{DropReason, Output, Rejected};

impl Knet {
    /// Handles the ring's ping of a node's host, and tells the ring if the node is alive although
    /// its host may not answer.
    pub(super) fn check(&mut self, now: Instant, node: NodeId) -> Result<(), Rejected> {
        let index = self.find(node).ok_or(Rejected::Node(node))?;
        let scaling = self
            .config
            .scaling()
            .map(|scaling| scaling.routes_delay(self.hosts.len()));
        // After this much silence, the ring would have excluded a dead host, even behind a queue.
        // So only the path is broken. A large ring takes longer.
        let broken = RELAY_AFTER_SILENCE * QUEUE_FACTOR + scaling.unwrap_or_default();
        let relay = self.hosts[index]
            .relay_route
            .and_then(|(id, _)| self.find(id));
        let relay_answers = relay.is_some_and(|relay| !self.hosts[relay].is_silent(now));
        let host = &mut self.hosts[index];
        let before = host.checked.replace(now);
        // The ring only pings a host again so soon if the host hasn't answered.
        let is_repeated = before.is_some_and(|before| now - before <= CHECK_INTERVAL);
        // The host's answer may be queued behind a long message, of which the ring sees nothing
        // until it is complete.
        let is_sending = core::mem::take(&mut host.is_sending) && is_repeated;
        let has_route =
            host.relay_route.is_some() && host.all_up_links(|link| link.is_silent_for(now, broken));
        // A route outlives a dead host by many seconds. So a route alone only counts as an answer
        // if a real answer can't arrive in time: the ring is already repeating its ping, or the
        // relay is silent, or the node runs libknet.
        let can_answer = !is_repeated && relay_answers && host.numbers.is_checked();
        if is_sending || has_route && !can_answer {
            self.outbox.outputs.push_back(Output::Relayed(node));
        }
        if is_repeated || has_route && can_answer {
            self.ask_through_relay(now, index);
        }
        Ok(())
    }

    /// Reports a message that arrives slowly. Its last fragment doesn't count, since that also
    /// passes a path that drops long datagrams.
    pub(super) fn time_fragment(&mut self, now: Instant, index: usize, data: &Data<'_>) {
        if !(1..data.fragments).contains(&data.fragment) {
            return;
        }
        let host = &mut self.hosts[index];
        if let Some((_, since)) = host.arriving.filter(|(seq, _)| *seq == data.seq) {
            if now < since + SCHEDULING_DELAY {
                return;
            }
            self.outbox
                .outputs
                .push_back(Output::SlowReassembly(host.id));
        }
        host.arriving = Some((data.seq, now));
    }

    /// Pings the host at `index` through its relay, unless it has none, or the answer to the last
    /// such ping may still be on its way.
    pub(super) fn ask_through_relay(&mut self, now: Instant, index: usize) {
        let relay = self.hosts[index].relay_route;
        let Some(relay) = relay.and_then(|(relay, _)| self.find(relay)) else {
            return;
        };
        let relay = &self.hosts[relay];
        let (through, pause) = (relay.id, CHECK_INTERVAL.max(relay.answer_timeout() * 2));
        let host = &mut self.hosts[index];
        if host.relay_asked.is_none_or(|asked| now - asked >= pause) {
            host.relay_asked = Some(now);
            host.relayed_pings.on_ping_sent(now);
            self.relay_ping(now, index, through, false, now.as_nanos());
        }
    }

    /// Pings the links to the host at `index` like busy ones.
    pub(super) fn check_links(&mut self, now: Instant, index: usize) {
        let host = &mut self.hosts[index];
        host.links.iter_mut().for_each(|link| link.check_soon(now));
        self.wake = self.wake.min(host.next_ping(LinkSet::ALL, now));
    }

    /// Sends a ping or an answer through the member `through`, and tests the links to the node at
    /// once.
    fn relay_ping(
        &mut self,
        now: Instant,
        index: usize,
        through: NodeId,
        is_answer: bool,
        time: u64,
    ) {
        self.check_links(now, index);
        let ping = RelayedPing {
            relaying: self.relaying_to(index),
            is_answer,
            time,
            number: self.number,
        };
        self.forward(now, through, Body::RelayedPing(ping), |_| ());
    }

    /// Answers, reports or forwards a ping that the neighbour `from` has sent here.
    pub(super) fn on_relayed_ping(
        &mut self,
        now: Instant,
        from: NodeId,
        mut ping: RelayedPing,
    ) -> Result<(), DropReason> {
        let relaying = &mut ping.relaying;
        let (to, origin) = (NodeId(relaying.to.into()), NodeId(relaying.origin.into()));
        if to != self.config.me {
            relaying.hops = relaying
                .hops
                .checked_sub(1)
                .ok_or(DropReason::Misdirected)?;
            if let Some((next, true)) = self.next_hop(now, from, to)? {
                self.forward(now, next, Body::RelayedPing(ping), |_| ());
            }
            return Ok(());
        }
        let index = self.find(origin).ok_or(DropReason::Node)?;
        if !ping.is_answer {
            self.relay_ping(now, index, from, true, ping.time);
            if self.hosts[index].numbers.is_surprising(ping.number) {
                self.probe_for_restart(now, index);
            }
            return Ok(());
        }
        let asked = Instant::from_nanos(ping.time);
        if !self.hosts[index].relayed_pings.take_pending_ping(asked) {
            return Err(DropReason::Replayed);
        }
        if self.on_answer(now, index, asked, ping.number) {
            return Ok(());
        }
        self.hosts[index].relay_answered = Some(asked);
        self.outbox.outputs.push_back(Output::Relayed(origin));
        Ok(())
    }
}
