//! Reassembles messages from the packets that the ring delivers. A long message spans several
//! consecutive packets of its sender, so there is one partial message for each sender.

use alloc::vec::Vec;

use bytes::Bytes;
use ringwright_map::VecMap;

use crate::NodeId;
use crate::wire::packet::Packet;
use crate::wire::{Arena, Malformed};

/// Maximum size of a reassembled message in bytes: 1 MiB plus room for headers.
pub const MESSAGE_MAX: usize = (1 << 20) + (64 << 10);

/// Maximum number of pieces of a message. The smallest configurable packets hold 196 bytes each.
const PARTS_MAX: usize = MESSAGE_MAX / 128;

/// Error for a packet from which nothing could be delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Undeliverable {
    /// The packet's lengths are wrong.
    #[error("{0}")]
    Malformed(Malformed),
    /// The message exceeded [`MESSAGE_MAX`] or arrived in more pieces than the smallest packets
    /// need, and was dropped.
    #[error("a message of more than {MESSAGE_MAX} bytes")]
    TooLong,
}

/// The beginning of a message from one sender.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Partial {
    /// The fragments that have arrived so far.
    parts: Vec<Bytes>,
    /// Total size of `parts` in bytes.
    len: usize,
    /// The fragment id of the sender's last packet, which its next packet has to continue; 0 if
    /// that packet ended a message.
    last_fragment: u8,
    /// The beginning of the message was missed: drop everything up to the next end of a message.
    throw_away: bool,
}

/// Partially received messages, per sender.
#[doc(hidden)]
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Reassembly {
    /// The incomplete message of each sender.
    partial: VecMap<NodeId, Partial>,
    /// Reused allocation for a packet's pieces.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    pieces: Vec<Bytes>,
    /// Buffer in which messages are joined.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    arena: Arena,
}

impl Reassembly {
    /// Processes the next packet from `from` and returns the messages it completes, in order.
    ///
    /// Return the list with [`Reassembly::recycle`] to save an allocation for the next packet.
    ///
    /// # Errors
    ///
    /// Returns [`Undeliverable`] if the packet is malformed, or if its message has become too long.
    pub fn push(&mut self, from: NodeId, payload: &Bytes) -> Result<Vec<Bytes>, Undeliverable> {
        let pieces = core::mem::take(&mut self.pieces);
        let packet = Packet::decode_into(payload, pieces).map_err(Undeliverable::Malformed)?;
        let partial = self.partial.entry(from).or_default();
        let ends = packet.fragmented == 0;
        let messages = partial.push(packet, &mut self.arena);
        // Whatever became of this packet, the sender's next packet begins a new message, so an
        // error or a lost beginning ends here.
        if ends {
            partial.end();
        }
        messages
    }

    /// Takes back a list of messages to reuse its allocation.
    pub fn recycle(&mut self, mut messages: Vec<Bytes>) {
        messages.clear();
        self.pieces = messages;
    }

    /// Drops a partial message that `node` will not finish.
    pub fn forget(&mut self, node: NodeId) {
        self.partial.remove(&node);
    }
}

impl Partial {
    fn push(&mut self, packet: Packet, arena: &mut Arena) -> Result<Vec<Bytes>, Undeliverable> {
        // The packet doesn't continue the fragment that we have, so the beginning of its first
        // message is lost.
        if self.throw_away || packet.continuation != self.last_fragment {
            self.throw_away = true;
            return Ok(Vec::new());
        }
        self.last_fragment = packet.fragmented;
        let mut pieces = packet.pieces;
        // The last piece of a fragmented packet is the beginning of an incomplete message.
        let tail = if packet.fragmented == 0 {
            None
        } else {
            pieces.pop()
        };
        if let (true, Some(first)) = (packet.continuation != 0, pieces.first_mut()) {
            self.keep(core::mem::take(first))?;
            *first = self.join(arena);
        }
        if let Some(tail) = tail {
            self.keep(tail)?;
        }
        Ok(pieces)
    }

    /// Appends a fragment, or drops the whole message if it exceeds the limits.
    fn keep(&mut self, part: Bytes) -> Result<(), Undeliverable> {
        if self.len + part.len() > MESSAGE_MAX || self.parts.len() == PARTS_MAX {
            self.forget();
            self.throw_away = true;
            return Err(Undeliverable::TooLong);
        }
        self.len += part.len();
        self.parts.push(part);
        Ok(())
    }

    /// Returns the collected fragments as one message.
    fn join(&mut self, arena: &mut Arena) -> Bytes {
        let mut w = arena.writer(self.len);
        for part in &self.parts {
            w.bytes(part);
        }
        self.forget();
        arena.finish(w)
    }

    /// Resets the state: the next packet starts with a new message.
    fn end(&mut self) {
        self.forget();
        self.last_fragment = 0;
        self.throw_away = false;
    }

    fn forget(&mut self) {
        self.parts.clear();
        self.len = 0;
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    fn packet(fragmented: u8, continuation: u8, pieces: &[&'static [u8]]) -> Bytes {
        let pieces = pieces.iter().map(|p| Bytes::from_static(p)).collect();
        Packet {
            fragmented,
            continuation,
            pieces,
        }
        .encode()
    }

    #[test]
    fn fragments_join_across_packets() {
        let mut r = Reassembly::default();
        assert_eq!(
            r.push(NodeId(1), &packet(1, 0, &[b"a", b"b1"])).unwrap(),
            ["a"]
        );
        assert!(
            r.push(NodeId(1), &packet(2, 1, &[b"b2"]))
                .unwrap()
                .is_empty()
        );
        assert_eq!(
            r.push(NodeId(1), &packet(0, 2, &[b"b3", b"c"])).unwrap(),
            ["b1b2b3", "c"]
        );
        assert!(r.partial[&NodeId(1)].parts.is_empty());
    }

    #[test]
    fn message_without_its_beginning_is_dropped() {
        let mut r = Reassembly::default();
        assert!(
            r.push(NodeId(1), &packet(3, 2, &[b"x"]))
                .unwrap()
                .is_empty()
        );
        assert!(
            r.push(NodeId(1), &packet(0, 3, &[b"x", b"lost too"]))
                .unwrap()
                .is_empty()
        );
        assert_eq!(
            r.push(NodeId(1), &packet(0, 0, &[b"whole"])).unwrap(),
            ["whole"]
        );
    }

    #[test]
    fn message_in_too_many_pieces_is_dropped() {
        let mut r = Reassembly::default();
        let pieces = PARTS_MAX + 2;
        let mut refused = 0;
        for i in 0..pieces {
            let id = |i: usize| u8::try_from(i % 255 + 1).unwrap();
            let continuation = if i == 0 { 0 } else { id(i - 1) };
            let pushed = r.push(NodeId(1), &packet(id(i), continuation, &[b""]));
            refused += usize::from(pushed == Err(Undeliverable::TooLong));
        }
        assert_eq!((refused, r.partial[&NodeId(1)].parts.len()), (1, 0));
    }

    #[test]
    fn oversized_message_is_dropped() {
        let mut r = Reassembly::default();
        let piece = Bytes::from(vec![0; 60_000]);
        let mut refused = 0;
        for i in 0..=20_u8 {
            let continuation = i;
            let payload = Packet {
                fragmented: i + 1,
                continuation,
                pieces: vec![piece.clone()],
            }
            .encode();
            refused += usize::from(r.push(NodeId(1), &payload) == Err(Undeliverable::TooLong));
        }
        assert_eq!(refused, 1);
        assert!(
            r.push(NodeId(1), &packet(0, 21, &[b"end"]))
                .unwrap()
                .is_empty()
        );
        assert_eq!(
            r.push(NodeId(1), &packet(0, 0, &[b"next"])).unwrap(),
            ["next"]
        );
    }
}
