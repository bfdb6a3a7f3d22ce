//! Hold cancel, type 5, 25 bytes: `ring_id` at 13. Between ringwright's nodes an [`Extension`] may follow, which corosync ignores.

use bytes::Bytes;

use super::floor::FLOOR_LEN;
use super::{Floor, HEADER_LEN, Header, Kind, Malformed, Reader, Writer};
use crate::{NodeId, RingId};

const TOKEN_OVERDUE: &[u8; 4] = b"rwo1";
const ISOLATED: &[u8; 4] = b"rwi1";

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

/// The meaning of a hold cancel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extension {
    /// corosync's meaning: the sender has something to send. No bytes follow.
    None,
    /// The sender asks for the floor. A [`Floor`] follows whose holder is 0.
    FloorRequest,
    /// The sender hands the floor over. A [`Floor`] follows, and the sequence number of the ring's last message as a u32.
    FloorGrant(Floor, u32),
    /// The sender is alive, and its token is overdue. `rwo1` follows.
    TokenOverdue,
    /// The sender is alone, and has long received nothing. `rwi1` follows.
    Isolated,
}

impl HoldCancel {
    pub(super) fn decode(header: Header, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let ring_id = r.ring()?;
        let extension = match Floor::decode(r)? {
            None if r.rest().starts_with(TOKEN_OVERDUE) => Extension::TokenOverdue,
            None if r.rest().starts_with(ISOLATED) => Extension::Isolated,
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
            Extension::TokenOverdue | Extension::Isolated => 4,
            Extension::None => 0,
        };
        extension.saturating_add(HEADER_LEN + 12)
    }

    /// Writes the frame.
    pub fn write(&self, w: &mut Writer) {
        self.header.encode(Kind::HoldCancel, w);
        w.ring(self.ring_id);
        match self.extension {
            Extension::None => {}
            Extension::TokenOverdue => _ = w.bytes(TOKEN_OVERDUE),
            Extension::Isolated => _ = w.bytes(ISOLATED),
            Extension::FloorRequest => Floor::default().write(w),
            Extension::FloorGrant(floor, seq) => {
                floor.write(w);
                w.u32(seq);
            }
        }
    }
}
