//! Packets on their way between machines, and the queue that orders them by arrival time.
//! [`Network`](super::Network) creates the packets, and the engine holds them in
//! [`PacketsInFlight`] until they arrive.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::IpAddr;

use bytes::Bytes;
use ringwright_totem::{Instant, NodeId};

use super::Encryption;

/// A datagram in flight.
#[derive(Clone, Debug)]
pub struct PacketInFlight {
    /// The machine that sent it.
    pub from: NodeId,
    /// The destination machine.
    pub to: NodeId,
    /// The source address.
    pub source: IpAddr,
    /// The destination address.
    pub destination: IpAddr,
    /// The destination port.
    pub port: u16,
    /// The key, if any, with which the payload counts as encrypted.
    pub encryption: Encryption,
    /// The payload.
    pub bytes: Bytes,
    /// The kind of packet.
    pub kind: FlightKind,
}

/// The kinds of packets between hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlightKind {
    /// A daemon's datagram.
    Datagram,
    /// An ICMP error, which reports that a datagram was refused.
    Refusal,
    /// A ping.
    Ping,
    /// The answer to a ping.
    Pong,
}

/// All packets in flight. Those that arrive at the same time keep their order.
#[derive(Debug, Default)]
pub struct PacketsInFlight {
    /// The arrival time, serial number and index in `slots` of each packet. The heap only moves
    /// these small keys, not the packets.
    queue: BinaryHeap<Reverse<(Instant, u64, usize)>>,
    /// The packets; `None` marks a free slot.
    slots: Vec<Option<PacketInFlight>>,
    /// The indexes of the free slots.
    free: Vec<usize>,
    /// The number of packets pushed so far, which gives each its serial number.
    count: u64,
}

impl PacketsInFlight {
    /// Adds a packet that arrives at this time.
    pub fn push(&mut self, at: Instant, flight: PacketInFlight) {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        self.slots[slot] = Some(flight);
        self.count += 1;
        self.queue.push(Reverse((at, self.count, slot)));
    }

    /// Returns the time of the next arrival.
    pub fn next(&self) -> Option<Instant> {
        self.queue.peek().map(|Reverse((at, ..))| *at)
    }

    /// Removes the next packet if it has arrived by `now`, and returns it with its time.
    pub fn pop(&mut self, now: Instant) -> Option<(Instant, PacketInFlight)> {
        self.next().filter(|at| *at <= now)?;
        let Reverse((at, _, slot)) = self.queue.pop()?;
        self.free.push(slot);
        Some((at, self.slots[slot].take()?))
    }
}

/// The offset of a frame's type, after the magic and the version.
const TYPE_AT: usize = 3;
/// The length of knet's header before a frame.
const KNET_LEN: usize = 14;

/// Returns the type of the frame that a datagram carries; `None` for later fragments and for knet's
/// own packets.
pub(super) fn kind_number(bytes: &[u8]) -> Option<u8> {
    match bytes {
        // Version 1, type data, and the first fragment or none.
        [1, 0, rest @ ..] => {
            let is_first = rest.get(10).is_some_and(|&fragment| fragment <= 1);
            let kind = bytes.get(KNET_LEN + TYPE_AT).copied();
            kind.filter(|_| is_first)
        }
        [1, ..] => None,
        _ => bytes.get(TYPE_AT).copied(),
    }
}
