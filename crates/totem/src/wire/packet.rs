//! A totempg packet, the payload of a normal MCAST: packed messages and message fragments.
//!
//! | off | size | field |
//! |---|---|---|
//! | 0 | u16 | version 0 |
//! | 2 | u16 | type 0 |
//! | 4 | u8 | fragmented |
//! | 5 | u8 | continuation |
//! | 6 | u16 | k |
//! | 8 | 2·k | lengths |
//! | 8 + 2·k | … | the pieces, back to back |

use alloc::vec::Vec;

use bytes::Bytes;

use super::{Malformed, Reader, Writer};

/// Length of a packet's fixed header, before the list of lengths, in bytes.
pub const PACKET_HEADER_LEN: usize = 8;
/// Overhead per piece in bytes.
pub const PIECE_OVERHEAD: usize = 2;

/// One packet of a node's messages. Each piece in it is a whole message or a fragment of a message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Packet {
    /// 0 if the last piece ends its message. Otherwise a fragment id, and the message continues in
    /// this node's next packet.
    pub fragmented: u8,
    /// 0 if the first piece starts its message. Otherwise the [`Packet::fragmented`] of this node's
    /// previous packet.
    pub continuation: u8,
    /// At most 65535 pieces of at most 65535 bytes each.
    pub pieces: Vec<Bytes>,
}

impl Packet {
    /// Decodes a normal MCAST's payload; the pieces share its memory. The lengths must add up to
    /// exactly the payload length.
    ///
    /// # Errors
    ///
    /// Returns [`Malformed`] if the header is wrong, or if the lengths don't add up.
    pub fn decode(payload: &Bytes) -> Result<Self, Malformed> {
        Self::decode_into(payload, Vec::new())
    }

    /// Like [`Packet::decode`], but reuses the allocation of `pieces`, which must be empty.
    ///
    /// # Errors
    ///
    /// Returns [`Malformed`] if the header is wrong, or if the lengths don't add up.
    pub fn decode_into(payload: &Bytes, mut pieces: Vec<Bytes>) -> Result<Self, Malformed> {
        let mut r = Reader::new(payload);
        for field in ["totempg version", "totempg type"] {
            match r.u16()? {
                0 => {}
                value => {
                    return Err(Malformed::OutOfRange {
                        field,
                        value: value.into(),
                        max: 0,
                    });
                }
            }
        }
        let (fragmented, continuation, n) = (r.u8()?, r.u8()?, usize::from(r.u16()?));
        let mut lengths = Reader::new(r.take(n.saturating_mul(2))?);
        let mut expected = payload.len().saturating_sub(r.rest().len());
        let have = payload.len();
        for _ in 0..n {
            let len = usize::from(lengths.u16()?);
            expected = expected.saturating_add(len);
            // Pieces that do not fit are detected by the sum below.
            if let Ok(piece) = r.take(len) {
                pieces.push(payload.slice_ref(piece));
            }
        }
        if have != expected {
            return Err(Malformed::Length { have, expected });
        }
        Ok(Self {
            fragmented,
            continuation,
            pieces,
        })
    }

    /// Encodes the packet for [`Packet::decode`].
    ///
    /// # Panics
    /// If there are more than 65535 pieces, or one is longer: a datagram cannot hold them.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::with_capacity(self.encoded_len());
        self.write(&mut w);
        w.finish()
    }

    /// Writes the encoded packet to `w`.
    ///
    /// # Panics
    /// If there are more than 65535 pieces, or one is longer: a datagram cannot hold them.
    pub fn write(&self, w: &mut Writer) {
        let lengths = self.pieces.iter().map(Bytes::len);
        Self::write_head(w, self.fragmented, self.continuation, lengths);
        for piece in &self.pieces {
            w.bytes(piece);
        }
    }

    /// Writes everything that precedes the pieces.
    pub(crate) fn write_head(
        w: &mut Writer,
        fragmented: u8,
        continuation: u8,
        lengths: impl ExactSizeIterator<Item = usize>,
    ) {
        w.u16(0).u16(0).u8(fragmented).u8(continuation);
        w.short_count(lengths.len());
        for length in lengths {
            w.short_count(length);
        }
    }

    /// Returns the length of the encoded packet in bytes.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        let pieces = self
            .pieces
            .iter()
            .map(|piece| piece.len().saturating_add(PIECE_OVERHEAD));
        pieces.fold(PACKET_HEADER_LEN, usize::saturating_add)
    }
}
