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
    /// What the frame means between ringwright's nodes.
    pub extension: Extension,
}

/// The meaning of a hold cancel. The last four variants have no bytes of their own, and are decoded as [`Extension::None`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Extension {
    /// corosync's meaning: the sender has something to send.
    None,
    /// The sender asks for the [`Floor`]. On the wire the holder is 0.
    FloorRequest,
    /// The sender hands the floor over. The number is that of the ring's last message.
    FloorGrant(Floor, u32),
    /// The sender lacks quorum, and receives such reports from these nodes.
    Hears(Vec<NodeId>),
    /// The sender's token is overdue. A host without a daemon refuses the datagram.
    TokenOverdue,
    /// The sender is alive, although the receiver may take the token for overdue.
    Alive,
    /// The sender gathers, and asks for the receiver's last JOIN.
    JoinRequest,
    /// The sender is alone, and has long received nothing.
    Isolated,
}

impl HoldCancel {
    pub(super) fn decode(header: Header, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let ring_id = r.ring()?;
        let extension = match Floor::decode(r)? {
            None if r.rest().starts_with(HEARS) => {
                r.skip(HEARS.len())?;
                let count = r.count("heard nodes", NODES_MAX)?;
                Extension::Hears(r.nodes(count)?)
            }
            None => Extension::None,
            Some(floor) if floor.holder == NodeId(0) => Extension::FloorRequest,
            Some(floor) => Extension::FloorGrant(floor, r.u32()?),
        };
        Ok(Self {
            header,
            ring_id,
            extension,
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
        let extension = match &self.extension {
            Extension::FloorRequest => FLOOR_LEN,
            Extension::FloorGrant(..) => FLOOR_LEN + 4,
            Extension::Hears(nodes) => nodes.len().saturating_mul(4).saturating_add(8),
            _ => 0,
        };
        extension.saturating_add(HEADER_LEN + 12)
    }

    /// Writes the frame.
    pub fn write(&self, w: &mut Writer) {
        self.header.encode(Kind::HoldCancel, w);
        w.ring(self.ring_id);
        match self.extension {
            Extension::Hears(ref nodes) => {
                w.bytes(HEARS).count(nodes.len()).nodes(nodes);
            }
            Extension::FloorRequest => Floor::default().write(w),
            Extension::FloorGrant(floor, seq) => {
                floor.write(w);
                w.u32(seq);
            }
            _ => {}
        }
    }
}
