//! What happens when a link comes up, goes down or changes its MTU: the event is reported, relay
//! routes are recomputed, and datagrams that may have been lost are resent.

use core::net::IpAddr;

use ringwright_totem::Instant;

use super::Knet;
use crate::knet::packet::{Body, Packet};
use crate::knet::{Cause, Event, PacketType};

impl Knet {
    pub(super) fn bring_up(&mut self, now: Instant, index: usize, number: u8) {
        let host = &mut self.hosts[index];
        let node = host.id;
        let Some(link) = host.link(number) else {
            return;
        };
        link.bring_up(now);
        self.outbox.event(Event::LinkUp { node, link: number });
        self.on_mtu_change(index, number, 0);
        self.reroute_around(now, index);
        self.advertise_to_new_neighbour(now, index);
    }

    pub(super) fn take_down(&mut self, now: Instant, index: usize, number: u8, cause: Cause) {
        let host = &mut self.hosts[index];
        let node = host.id;
        let Some(link) = host.link(number).filter(|link| link.is_up) else {
            return;
        };
        link.take_down(now, cause);
        self.outbox.event(Event::LinkDown {
            node,
            link: number,
            cause,
        });
        self.reroute_around(now, index);
        self.resend(now, index, number);
    }

    /// Resends, on other paths, what may have been lost on a link.
    pub(super) fn resend(&mut self, now: Instant, index: usize, number: u8) {
        let host = &mut self.hosts[index];
        let lost = host.take_in_flight(number);
        let links = host.choose(now, &self.config);
        let uses_relay = self.uses_relay(now, index);
        for bytes in lost {
            self.outbox.stats.resent += 1;
            let host = &mut self.hosts[index];
            for link in &mut host.links {
                if link.number != number && links.has(link.number) {
                    link.on_message_sent(now, bytes.len(), false);
                    self.outbox.transmit(link, PacketType::Data, bytes.clone());
                }
            }
            if uses_relay {
                self.resend_through_relay(now, index, &bytes);
            }
        }
    }

    /// Resends an encrypted datagram through a relay. It has to be decrypted first, since a relayed
    /// packet has another header.
    fn resend_through_relay(&mut self, now: Instant, index: usize, bytes: &[u8]) {
        let mut bytes = bytes.to_vec();
        let range = self.outbox.slots.open(&mut bytes);
        let packet = range.and_then(|range| Packet::decode(&bytes[range]).ok());
        if let Some(Body::Data(data)) = packet.map(|packet| packet.body) {
            self.send_through_relay(now, index, data, |_| ());
        }
    }

    /// Reports a link's MTU if it differs from `before`, and updates the size of fragments.
    pub(super) fn on_mtu_change(&mut self, index: usize, number: u8, before: u16) {
        let host = &self.hosts[index];
        let link = host.links.iter().find(|link| link.number == number);
        let Some(link) = link.filter(|link| link.is_up && link.path.size() != before) else {
            return;
        };
        let (node, payload) = (host.id, self.payload_of(link));
        self.outbox.event(Event::Mtu {
            node,
            link: number,
            payload,
        });
        self.update_payload_size();
    }

    pub(super) fn lose_socket(&mut self, now: Instant, number: u8, to: IpAddr) {
        for index in 0..self.hosts.len() {
            let link = self.hosts[index].link(number);
            if link.is_some_and(|link| link.address.ip() == to) {
                self.take_down(now, index, number, Cause::NoSocket);
            }
        }
    }

    /// Lowers the MTU of the path to `to`, because our own kernel has refused a longer datagram.
    pub(super) fn too_long(&mut self, now: Instant, number: u8, to: IpAddr, mtu: u16) {
        for index in 0..self.hosts.len() {
            if !self.hosts[index]
                .links
                .iter()
                .any(|link| link.address.ip() == to)
            {
                continue;
            }
            let link = self.hosts[index].link(number);
            if let Some(link) = link.filter(|link| link.address.ip() == to) {
                let before = link.path.size();
                link.path.on_local_limit(now, mtu);
                self.on_mtu_change(index, number, before);
                self.wake = now;
            }
        }
    }
}
