//! Sends a message of the ring: splits it into fragments, encrypts them, and transmits them on the
//! chosen links to each destination, and through a relay if the links are silent.

use bytes::Bytes;
use ringwright_totem::wire::Kind;
use ringwright_totem::{Instant, Target};

use super::{Knet, MESSAGE_LEN_MAX, MESSAGE_LEN_MIN, TARGET};
use crate::knet::host::PeerHost;
use crate::knet::outbox::Outbox;
use crate::knet::packet::Data;
use crate::knet::policy::LinkSet;
use crate::knet::replay_protection::{next, split_number};
use crate::knet::{PacketType, Rejected};

/// After this many messages, an extra ping goes to all nodes. It keeps the nodes that receive none
/// of these messages up to date with the sequence number.
const MESSAGES_PER_EXTRA_PING: u16 = 8191;
/// The offset of the type in a Totem frame.
const FRAME_TYPE: usize = 3;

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
        // As in libknet, a message without a reachable destination is dropped silently and uses up
        // no number. The ring repeats what matters.
        if !hosts.clone().any(|index| self.hosts[index].is_reachable()) {
            self.outbox.stats.unsent += 1;
            return Ok(());
        }
        self.outbox.stats.sent += 1;
        self.assign_number(now);
        let (number, retransmissions) = self.number_for(to, message);
        self.encrypt_message(number, to, message);
        let (first_host, first_fragment) =
            self.start_of_burst(message.len(), retransmissions, hosts.len());
        self.datagrams.rotate_left(first_fragment);
        let is_ordered = message[FRAME_TYPE] == Kind::Mcast.number();
        let first = hosts.start + first_host;
        for index in (first..hosts.end).chain(hosts.start..first) {
            let uses_relay = self.uses_relay(now, index);
            let host = &mut self.hosts[index];
            // Skip the links of a recovering node that gets the message through a relay. It may
            // accept both copies, and libknet can't tell that they are one message. corosync counts
            // each copy of a token as an idle rotation, so it would hold the token before the other
            // members know that they have to ask for it.
            let links = if uses_relay && host.is_recovering(now) {
                LinkSet::default()
            } else {
                host.choose(now, &self.config)
            };
            for bytes in &self.datagrams {
                send_on_links(&mut self.outbox, host, now, links, bytes, is_ordered);
            }
            self.wake = self.wake.min(host.next_ping(links, now));
            if uses_relay {
                for data in fragments_of(number, to, message, self.payload_len) {
                    self.send_through_relay(now, index, data, |packet| {
                        fill_in_target(packet, &data, to);
                    });
                }
            }
        }
        Ok(())
    }

    /// Returns the indices of the destination and of the fragment to send first. A full queue drops
    /// the end of a burst, so the start varies, and the loss doesn't always hit the same datagram.
    fn start_of_burst(&self, len: usize, retransmissions: u16, hosts: usize) -> (usize, usize) {
        let fragments = self.datagrams.len();
        if fragments == 1 && len < self.payload_len / 2 {
            // Short datagrams hardly fill a queue. Half a packet is only a rough limit for "short".
            (0, 0)
        } else if retransmissions == 0 {
            (rotating_index(self.seq(), hosts), 0)
        } else {
            // The receivers collect fragments across copies, so the first fragment varies too.
            let datagram = rotating_index(retransmissions, hosts * fragments);
            (datagram / fragments, datagram % fragments)
        }
    }

    /// Returns the knet number for a message, and the number of its earlier copies. Among
    /// ringwright's nodes, a retransmission keeps the number of its earlier copies.
    fn number_for(&mut self, to: Target, message: &[u8]) -> (u32, u16) {
        // An unreachable host gets no copy, so it doesn't matter whether it runs libknet.
        let is_ours = |host: &PeerHost| host.numbers.is_checked() || !host.is_reachable();
        if to == Target::All && message.len() > self.payload_len && self.hosts.iter().all(is_ours) {
            self.resent.number(message, self.payload_len, self.number)
        } else {
            (self.number, 0)
        }
    }

    pub(super) fn assign_number(&mut self, now: Instant) {
        self.number = next(self.number);
        let seq = self.seq();
        if seq.is_multiple_of(MESSAGES_PER_EXTRA_PING) {
            for link in self.hosts.iter_mut().flat_map(|host| &mut host.links) {
                self.outbox.ping(now, link, seq, false);
            }
        }
    }

    /// Splits a message into packets and encrypts them.
    fn encrypt_message(&mut self, number: u32, to: Target, message: &[u8]) {
        self.datagrams.clear();
        let fragments = fragments_of(number, to, message, self.payload_len);
        let patch = |packet: &mut [u8], data: &Data<'_>| fill_in_target(packet, data, to);
        self.datagrams
            .extend(self.outbox.encrypt_fragments(fragments, patch));
    }
}

/// Returns an index below `len` that changes with each `turn`. Steps of the golden ratio spread the
/// indices evenly.
fn rotating_index(turn: u16, len: usize) -> usize {
    // 40,503 is 2¹⁶ divided by the golden ratio.
    (usize::from(turn.wrapping_mul(40_503)) * len) >> 16
}

/// Splits a message into fragments of `payload_len` bytes.
fn fragments_of(
    number: u32,
    to: Target,
    message: &[u8],
    payload_len: usize,
) -> impl Iterator<Item = Data<'_>> {
    let (epoch, seq) = split_number(number);
    let fragments = u8::try_from(message.len().div_ceil(payload_len))
        .expect("at most 255 fragments, even with the smallest MTU");
    (1..=fragments)
        .zip(message.chunks(payload_len))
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
fn fill_in_target(packet: &mut [u8], data: &Data<'_>, to: Target) {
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
pub(super) fn send_on_links(
    outbox: &mut Outbox,
    host: &mut PeerHost,
    now: Instant,
    links: LinkSet,
    bytes: &Bytes,
    is_ordered: bool,
) {
    for link in host.links.iter_mut().filter(|link| links.has(link.number)) {
        link.on_message_sent(now, bytes.len(), is_ordered);
        outbox.transmit(link, PacketType::Data, bytes.clone());
    }
    // A datagram that also goes through a relay isn't kept. It would be stale by the time the link
    // goes down, and a message of an earlier ring breaks the current ring.
    let is_relayed = host.needed_relay(now).is_some();
    let is_redundant =
        host.relay_route.is_some() || host.links.iter().filter(|link| link.is_up).count() > 1;
    if is_redundant && !is_relayed {
        host.keep_for_resending(now, links, bytes);
    }
}
