//! The ORF token, type 0, 57 + 16·n bytes, unicast to the next node.
//!
//! | off | size | field |
//! |---|---|---|
//! | 13 | u32 | seq |
//! | 17 | u32 | token_seq |
//! | 21 | u32 | aru |
//! | 25 | u32 | aru_addr |
//! | 29 | 12 | ring_id |
//! | 41 | u32 | backlog |
//! | 45 | u32 | fcc |
//! | 49 | i32 | retrans_flg |
//! | 53 | i32 | n |
//! | 57 | 16·n | retransmission requests: ring_id, u32 seq |
//! | | 12 | among ringwright's nodes: the [`SenderLease`] |

use alloc::vec::Vec;

use bytes::Bytes;

use super::sender_lease::SENDER_LEASE_LEN;
use super::{HEADER_LEN, Header, Kind, Malformed, Reader, SenderLease, Writer};
use crate::{NodeId, RingId};

/// Maximum number of retransmission requests in a token.
pub const RTR_MAX: usize = 30;

/// Totem's regular token, which corosync calls the ORF token (ordering, reliability, flow control).
/// The node that has it may send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Token {
    /// The common header; its node is the one that forwarded the token.
    pub header: Header,
    /// The highest message sequence number assigned on this ring.
    pub seq: u32,
    /// Incremented at every hop, to detect duplicates.
    pub token_seq: u32,
    /// "All received up to": every node has all messages up to this sequence number. It is
    /// `u32::MAX` in a ring's first token.
    pub aru: u32,
    /// The node that lowered `aru`; 0 for none.
    pub aru_addr: NodeId,
    /// The ring to which this token belongs.
    pub ring_id: RingId,
    /// Number of packets queued on all nodes together.
    pub backlog: u32,
    /// Number of packets sent in the last rotation, including retransmissions.
    pub fcc: u32,
    /// In recovery: 1 while any node still has old messages to send.
    pub retrans_flg: i32,
    /// Requests for missing messages; at most [`RTR_MAX`].
    pub rtr: Vec<RetransmitRequest>,
    /// The holder of the sender lease; `None` unless all members have agreed to use that lease.
    pub sender_lease: Option<SenderLease>,
}

/// A request for a missing message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct RetransmitRequest {
    /// The ring to which `seq` belongs.
    pub ring_id: RingId,
    /// The missing message.
    pub seq: u32,
}

impl Token {
    pub(super) fn decode(header: Header, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            header,
            seq: r.u32()?,
            token_seq: r.u32()?,
            aru: r.u32()?,
            aru_addr: r.node()?,
            ring_id: r.ring()?,
            backlog: r.u32()?,
            fcc: r.u32()?,
            retrans_flg: r.i32()?,
            rtr: {
                let n = r.count("rtr_list_entries", RTR_MAX)?;
                (0..n)
                    .map(|_| {
                        Ok(RetransmitRequest {
                            ring_id: r.ring()?,
                            seq: r.u32()?,
                        })
                    })
                    .collect::<Result<_, Malformed>>()?
            },
            sender_lease: SenderLease::decode(r)?,
        })
    }

    /// Encodes the token.
    ///
    /// # Panics
    /// If there are more than [`RTR_MAX`] requests.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::with_capacity(self.encoded_len());
        self.write(&mut w);
        w.finish()
    }

    /// Returns the length of the encoded token in bytes.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        let requests = self.rtr.len().saturating_mul(16);
        let rest = requests.saturating_add(self.sender_lease.map_or(0, |_| SENDER_LEASE_LEN));
        HEADER_LEN.saturating_add(44).saturating_add(rest)
    }

    /// Writes the encoded token to `w`.
    ///
    /// # Panics
    /// If there are more than [`RTR_MAX`] requests.
    pub fn write(&self, w: &mut Writer) {
        assert!(
            self.rtr.len() <= RTR_MAX,
            "{} retransmission requests",
            self.rtr.len()
        );
        self.header.encode(Kind::Token, w);
        w.u32(self.seq)
            .u32(self.token_seq)
            .u32(self.aru)
            .node(self.aru_addr)
            .ring(self.ring_id);
        w.u32(self.backlog)
            .u32(self.fcc)
            .i32(self.retrans_flg)
            .count(self.rtr.len());
        for request in &self.rtr {
            w.ring(request.ring_id).u32(request.seq);
        }
        if let Some(lease) = self.sender_lease {
            lease.write(w);
        }
    }
}
