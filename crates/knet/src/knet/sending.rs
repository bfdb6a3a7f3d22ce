//! Fragmentation, encryption and sending of messages.

use bytes::Bytes;
use ringwright_totem::{Instant, Target};

use super::{Knet, MESSAGE_LEN_MAX, MESSAGE_LEN_MIN, TARGET};
use crate::fresh::{halves, next};
use crate::host::Host;
use crate::outbox::Outbox;
use crate::packet::Data;
use crate::policy::LinkSet;
use crate::{PacketType, Rejected};

/// Number of messages between two extra pings, by which nodes that receive none of them follow the sequence numbers.
const EXTRA_PING: u16 = 8191;

impl Knet {
    pub(super) fn send(
        &mut self,
        now: Instant,
        to: Target,
        message: &[u8],
    ) -> Result<(), Rejected> {
        if !(MESSAGE_LEN_MIN..=MESSAGE_LEN_MAX).contains(&message.len()) {
            return Err(Rejected::Length(message.len()));
        }
        let hosts = match to {
            Target::All => 0..self.hosts.len(),
            Target::Node(node) => {
                let index = self.find(node).ok_or(Rejected::Node(node))?;
                index..index + 1
            }
        };
        if !hosts.clone().any(|index| self.hosts[index].is_reachable()) {
            self.outbox.stats.unsent += 1;
            return Ok(());
        }
        self.outbox.stats.sent += 1;
        self.count(now);
        let (number, copy) = self.number_for(to, message);
        self.seal(number, to, message);
        // A full queue drops the end of a burst, so each begins with another node, and each copy with another fragment.
        let fragments = self.sealed.len();
        let place = match (fragments, copy) {
            (1, _) if message.len() < self.payload / 2 => 0,
            (_, 0) => spread(self.seq(), hosts.len()) * fragments,
            _ => spread(copy, hosts.len() * fragments),
        };
        self.sealed.rotate_left(place % fragments);
        let first = hosts.start + place / fragments;
        for index in (first..hosts.end).chain(hosts.start..first) {
            let host = &mut self.hosts[index];
            let links = host.choose(now, &self.config);
            for bytes in &self.sealed {
                carry(&mut self.outbox, host, now, links, bytes);
            }
            self.wake = self.wake.min(host.next_ping(links, now));
            if self.takes_detour(now, index) {
                for data in cut(number, to, message, self.payload) {
                    self.send_detour(now, index, data, |packet| address(packet, &data, to));
                }
            }
        }
        Ok(())
    }

    /// Returns the latest number, or among ringwright's nodes that of an earlier copy of this message; and the count of such copies.
    fn number_for(&mut self, to: Target, message: &[u8]) -> (u32, u16) {
        let is_ours = |host: &Host| host.numbers.is_checked() || !host.is_reachable();
        if to == Target::All && message.len() > self.payload && self.hosts.iter().all(is_ours) {
            self.resent.number(message, self.payload, self.number)
        } else {
            (self.number, 0)
        }
    }

    /// Assigns the next number.
    pub(super) fn count(&mut self, now: Instant) {
        self.number = next(self.number);
        let seq = self.seq();
        if seq.is_multiple_of(EXTRA_PING) {
            for link in self.hosts.iter_mut().flat_map(|host| &mut host.links) {
                self.outbox.ping(now, link, seq, false);
            }
        }
    }

    /// Splits a message into packets and encrypts them.
    fn seal(&mut self, number: u32, to: Target, message: &[u8]) {
        self.sealed.clear();
        let fragments = cut(number, to, message, self.payload);
        let patch = |packet: &mut [u8], data: &Data<'_>| address(packet, data, to);
        self.sealed
            .extend(self.outbox.seal_fragments(fragments, patch));
    }
}

/// Returns one of `len` places for each `turn`. Steps of the golden ratio spread evenly.
fn spread(turn: u16, len: usize) -> usize {
    (usize::from(turn.wrapping_mul(40_503)) * len) >> 16
}

/// Splits a message into fragments of `payload` bytes.
fn cut(number: u32, to: Target, message: &[u8], payload: usize) -> impl Iterator<Item = Data<'_>> {
    let (epoch, seq) = halves(number);
    let fragments = u8::try_from(message.len().div_ceil(payload))
        .expect("at most 255 fragments, even with the smallest MTU");
    (1..=fragments)
        .zip(message.chunks(payload))
        .map(move |(fragment, payload)| Data {
            seq,
            epoch,
            compression: 0,
            broadcast: to == Target::All,
            fragments,
            fragment: if fragments == 1 { 0 } else { fragment },
            channel: 0,
            payload,
        })
}

/// Fills in the message's target if the packet holds the message's beginning.
fn address(packet: &mut [u8], data: &Data<'_>, to: Target) {
    let target = match to {
        Target::All => 0,
        Target::Node(node) => node.0,
    };
    if data.fragment <= 1 {
        let start = packet.len() - data.payload.len();
        packet[start..][TARGET].copy_from_slice(&target.to_le_bytes());
    }
}

/// Sends a datagram to a node on some links, and keeps it if it could be resent on another path.
pub(super) fn carry(
    outbox: &mut Outbox,
    host: &mut Host,
    now: Instant,
    links: LinkSet,
    bytes: &Bytes,
) {
    for link in host.links.iter_mut().filter(|link| links.has(link.number)) {
        link.carry(now, bytes.len());
        outbox.transmit(link, PacketType::Data, bytes.clone());
    }
    // What also takes a detour now would be stale when the link goes down: a message of an earlier ring breaks the current one.
    let is_detoured = host.detour.is_some() && host.is_silent(now);
    let is_redundant =
        host.detour.is_some() || host.links.iter().filter(|link| link.is_up).count() > 1;
    if is_redundant && !is_detoured {
        host.remember(now, links, bytes);
    }
}
