//! Checks ICMP reports of a closed port, which anybody can forge.
//!
//! A report only counts if it quotes a datagram of this node, which an attacker who isn't on the
//! path can't do. Even then it only starts a check: the node is pinged on all paths, and any answer
//! overrules the report.

use core::net::SocketAddr;

use ringwright_totem::Instant;

use super::Knet;
use crate::knet::link::Link;
use crate::knet::{Cause, Output};

impl Knet {
    /// Starts a check if the report that the port at `to` is closed quotes one of our datagrams.
    pub(super) fn on_port_refused(
        &mut self,
        now: Instant,
        number: u8,
        to: SocketAddr,
        quoted: &[u8],
    ) {
        if !self.outbox.slots.may_have_sent(quoted) {
            return;
        }
        let seq = self.seq();
        for index in 0..self.hosts.len() {
            let host = &mut self.hosts[index];
            let is_meant =
                |link: &&mut Link| (link.address.ip(), link.address.port()) == (to.ip(), to.port());
            let link = host.link(number).filter(is_meant);
            if !link.is_some_and(|link| link.on_refusal(now)) {
                continue;
            }
            self.outbox.outputs.push_back(Output::PortReported(host.id));
            // A process that is gone has closed its other ports too.
            let needs_ping = |link: &&mut Link| {
                link.pongs() > 0 && (link.number == number || link.refused_at().is_none())
            };
            for link in host.links.iter_mut().filter(needs_ping) {
                self.outbox.ping(now, link, seq, true);
            }
            self.ask_through_relay(now, index);
            self.wake = self.wake.min(now);
        }
    }

    /// Ends the checks of the peer at `index` that are due by `until`. No answer has overruled
    /// their reports, so the links go down.
    pub(super) fn end_checks(&mut self, now: Instant, index: usize, until: Instant) {
        for place in 0..self.hosts[index].links.len() {
            let link = &mut self.hosts[index].links[place];
            let Some(since) = link.end_check(until) else {
                continue;
            };
            let number = link.number;
            self.take_down(now, index, number, Cause::Refused);
            let host = &self.hosts[index];
            // If the node answers through a relay, a packet filter refuses in its name.
            if !host.is_direct() && host.relay_answered.is_none_or(|at| at < since) {
                self.outbox.outputs.push_back(Output::Gone(host.id));
            }
        }
    }
}
