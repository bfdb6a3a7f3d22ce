//! Hold cancel, type 5, 25 bytes, to all: `ring_id` at 13. Between ringwright's nodes a [`Floor`] and a u32 may follow, or `rwh1`,
//! a u32 count and as many node ids.

use alloc::vec::Vec;

use bytes::Bytes;

use super::floor::FLOOR_LEN;
use super::{Floor, HEADER_LEN, Header, Kind, Malformed, NODES_MAX, Reader, Writer};
use crate::{NodeId, RingId};

const HEARS: &[u8; 4] = b"rwh1";

/// A request to release a held token, because a node has something to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldCancel {
    /// The common header.
    pub header: Header,
    /// The ring whose token is held.
    pub ring_id: RingId,
    /// An extension that only ringwright's nodes send.
    pub motion: Option<Motion>,
}

/// An extension of a hold cancel: a request for the floor, its handover, or a report of the nodes that the sender hears.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Motion {
    /// The sender asks for the [`Floor`]. On the wire the holder is 0.
    Ask,
    /// The sender hands it over. The number is that of the ring's last message.
    Hand(Floor, u32),
    /// The sender lacks quorum, and receives such reports from these nodes.
    Hears(Vec<NodeId>),
}

impl HoldCancel {
    pub(super) fn decode(header: Header, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let ring_id = r.ring()?;
        let motion = match Floor::decode(r)? {
            None if r.rest().starts_with(HEARS) => {
                r.skip(HEARS.len())?;
                let count = r.count("heard nodes", NODES_MAX)?;
                Some(Motion::Hears(r.nodes(count)?))
            }
            None => None,
            Some(floor) if floor.holder == NodeId(0) => Some(Motion::Ask),
            Some(floor) => Some(Motion::Hand(floor, r.u32()?)),
        };
        Ok(Self {
            header,
            ring_id,
            motion,
        })
    }

    /// Encodes the frame.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::with_capacity(self.encoded_len());
        self.write(&mut w);
        w.finish()
    }

    /// Returns the length of the frame in bytes.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        let motion = match &self.motion {
            None => 0,
            Some(Motion::Ask) => FLOOR_LEN,
            Some(Motion::Hand(..)) => FLOOR_LEN + 4,
            Some(Motion::Hears(nodes)) => nodes.len().saturating_mul(4).saturating_add(8),
        };
        motion.saturating_add(HEADER_LEN + 12)
    }

    /// Writes the frame.
    pub fn write(&self, w: &mut Writer) {
        self.header.encode(Kind::HoldCancel, w);
        w.ring(self.ring_id);
        match self.motion {
            None => {}
            Some(Motion::Hears(ref nodes)) => {
                w.bytes(HEARS).count(nodes.len()).nodes(nodes);
            }
            Some(Motion::Ask) => Floor::default().write(w),
            Some(Motion::Hand(floor, seq)) => {
                floor.write(w);
                w.u32(seq);
            }
        }
    }
}
