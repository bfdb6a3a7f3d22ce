//! Builds outgoing packets, encrypts them, and queues them as outputs. All parts of
//! [`Knet`](crate::knet::Knet) send through the [`Outbox`], which also has the counters.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::net::IpAddr;

use bytes::Bytes;
use ringwright_totem::tuning::QUIET_INTERVAL;
use ringwright_totem::wire::Arena;
use ringwright_totem::{Instant, NodeId};

use crate::knet::crypto::Slots;
use crate::knet::identity::WireIdentity;
use crate::knet::link::Link;
use crate::knet::packet::{Body, Data, HEADER_LEN, Packet, Ping, Probe, REPLY_LEN};
use crate::knet::stats::{PacketType, Stats};
use crate::knet::{DropReason, Event, Output, mtu};

/// The queue of outputs, and the state needed to build packets.
#[derive(Debug)]
pub(crate) struct Outbox {
    /// This node's id in packets.
    me: u16,
    /// What pings and pongs say about this node, if it has an identity.
    pub(crate) identity: Option<WireIdentity>,
    /// The number in pings; see [`Knet::set_list_term`](crate::knet::Knet::set_list_term).
    pub(crate) list_term: u32,
    /// The keys, ciphers and hashes.
    pub(crate) slots: Slots,
    /// The memory for datagrams and delivered messages.
    pub(crate) arena: Arena,
    /// Scratch space for packets.
    buffer: Vec<u8>,
    pub(crate) outputs: VecDeque<Output>,
    /// The counters of all links together.
    pub(crate) stats: Stats,
    /// For each [`DropReason`]: when it was last reported, and the count then.
    reports: [(Option<Instant>, u64); DropReason::KINDS],
}

impl Outbox {
    pub(crate) fn new(me: NodeId, slots: Slots) -> Self {
        Self {
            me: wire_id(me),
            identity: None,
            list_term: 0,
            slots,
            arena: Arena::default(),
            buffer: Vec::new(),
            outputs: VecDeque::new(),
            stats: Stats::default(),
            reports: [(None, 0); DropReason::KINDS],
        }
    }

    /// Encrypts a packet. `patch` may change its bytes before that.
    pub(crate) fn encrypt(&mut self, body: Body<'_>, patch: impl FnOnce(&mut [u8])) -> Bytes {
        let write = encode(self.me, body, patch);
        self.slots
            .encrypt_each(&mut self.buffer, [write], &mut self.stats);
        self.arena.copy(&self.buffer)
    }

    /// Encrypts a ping or a pong for node `to`, with this node's identity if it has one. `retired`
    /// tells the receiver that its disk with this id has lost its vote.
    pub(crate) fn encrypt_with_identity(
        &mut self,
        body: Body<'_>,
        to: NodeId,
        retired: Option<u64>,
    ) -> Bytes {
        let (node, sender_identity) = (self.me, self.identity);
        let write = |buffer: &mut Vec<u8>| {
            let start = buffer.len();
            Packet { node, body }.encode(buffer);
            if let Some(mut sender_identity) = sender_identity {
                (sender_identity.to, sender_identity.retired) = (wire_id(to), retired);
                sender_identity.encode(buffer, start);
            }
        };
        self.slots
            .encrypt_each(&mut self.buffer, [write], &mut self.stats);
        self.arena.copy(&self.buffer)
    }

    /// Encrypts the fragments of a message. `patch` may change the bytes of each before that.
    pub(crate) fn encrypt_fragments<'a>(
        &mut self,
        fragments: impl Iterator<Item = Data<'a>>,
        patch: impl Fn(&mut [u8], &Data<'_>) + Copy,
    ) -> impl Iterator<Item = Bytes> {
        let me = self.me;
        let writes =
            fragments.map(|data| encode(me, Body::Data(data), move |packet| patch(packet, &data)));
        let len = self
            .slots
            .encrypt_each(&mut self.buffer, writes, &mut self.stats);
        let datagrams = self.buffer.chunks(len);
        datagrams.map(|datagram| self.arena.copy(datagram))
    }

    pub(crate) fn transmit(&mut self, link: &Link, kind: PacketType, bytes: Bytes) {
        self.outputs.push_back(Output::Transmit {
            link: link.number,
            to: link.address,
            kind,
            bytes,
        });
    }

    pub(crate) fn event(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    pub(crate) fn ping(&mut self, now: Instant, link: &mut Link, seq: u16, timed: bool) {
        let ping = Ping {
            link: link.number,
            time: encode_time(now),
            seq,
            timed,
            number: self.list_term,
        };
        let bytes = self.encrypt_with_identity(Body::Ping(ping), link.node, None);
        link.on_ping_sent(now);
        link.stats.sent.ping.add(bytes.len());
        self.transmit(link, PacketType::Ping, bytes);
    }

    pub(crate) fn pong(&mut self, link: &mut Link, ping: Ping, number: u32) {
        let bytes =
            self.encrypt_with_identity(Body::Pong(Ping { number, ..ping }), link.node, None);
        link.stats.sent.pong.add(bytes.len());
        self.transmit(link, PacketType::Pong, bytes);
    }

    /// Sends an MTU probe whose IP packet has at most `aim` bytes.
    pub(crate) fn probe(&mut self, link: &mut Link, aim: u16) {
        let (packet, size) = mtu::probe_len(self.slots.suite(), link.address.is_ipv6(), aim);
        let probe = Probe {
            link: link.number,
            size: size.to_le_bytes(),
            filler: packet - REPLY_LEN,
        };
        let bytes = self.encrypt(Body::Probe(probe), |_| ());
        link.path.on_probe_sent(size);
        link.stats.sent.mtu.add(bytes.len());
        self.transmit(link, PacketType::Mtu, bytes);
    }

    pub(crate) fn reply(&mut self, link: &mut Link, probe: Probe) {
        let bytes = self.encrypt(Body::Reply(Probe { filler: 0, ..probe }), |_| ());
        link.stats.sent.mtu.add(bytes.len());
        self.transmit(link, PacketType::Mtu, bytes);
    }

    /// Counts a dropped datagram, and reports it unless its reason was reported recently.
    pub(crate) fn drop(&mut self, now: Instant, reason: DropReason, link: u8, from: IpAddr) {
        let count = &mut self.stats.dropped[reason.index()];
        *count += 1;
        let (reported, before) = &mut self.reports[reason.index()];
        if reported.is_none_or(|reported| now - reported >= QUIET_INTERVAL) {
            let since = *count - *before;
            (*reported, *before) = (Some(now), *count);
            self.event(Event::Dropped {
                reason,
                link,
                from,
                count: since,
            });
        }
    }
}

/// Returns a function that appends a packet, and lets `patch` change its bytes.
fn encode(node: u16, body: Body<'_>, patch: impl FnOnce(&mut [u8])) -> impl FnOnce(&mut Vec<u8>) {
    move |buffer| {
        let start = buffer.len();
        Packet { node, body }.encode(buffer);
        patch(&mut buffer[start..]);
    }
}

/// Returns a node's id as packets encode it.
pub(crate) fn wire_id(id: NodeId) -> u16 {
    u16::try_from(id.0).expect("Config::check limits ids to 65535")
}

/// Encodes a time as libknet does: seconds and nanoseconds.
fn encode_time(now: Instant) -> [u8; 16] {
    let (seconds, nanos) = (
        now.as_nanos() / 1_000_000_000,
        now.as_nanos() % 1_000_000_000,
    );
    let mut time = [0; 16];
    time[..8].copy_from_slice(&seconds.to_le_bytes());
    time[8..].copy_from_slice(&nanos.to_le_bytes());
    time
}

/// Decodes a time in either byte order to nanoseconds.
pub(crate) fn read_clock(time: [u8; 16]) -> i128 {
    let [seconds, nanos] = [0, 8].map(|at| {
        let bytes: [u8; 8] = time[at..at + 8].try_into().expect("8 bytes");
        (i64::from_le_bytes(bytes), i64::from_be_bytes(bytes))
    });
    // libknet writes the time in its host's byte order and doesn't say which. The nanoseconds tell,
    // as they must be below one second.
    let (seconds, nanos) = if (0..1_000_000_000).contains(&nanos.0) {
        (seconds.0, nanos.0)
    } else {
        (seconds.1, nanos.1)
    };
    i128::from(seconds) * 1_000_000_000 + i128::from(nanos)
}

const _: () = assert!(HEADER_LEN < REPLY_LEN);
