//! Hold cancel, type 5, 25 bytes, to all: `ring_id` at 13. Between ringwright's nodes a [`Floor`] and a u32 may follow.

use bytes::Bytes;

use super::floor::FLOOR_LEN;
use super::{Floor, HEADER_LEN, Header, Kind, Malformed, Reader, Writer};
use crate::{NodeId, RingId};

/// Maximum length of a hold cancel in bytes.
pub const HOLD_CANCEL_LEN_MAX: usize = HEADER_LEN + 12 + FLOOR_LEN + 4;

/// A request to release a held token, because a node has something to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldCancel {
    /// The common header.
    pub header: Header,
    /// The ring whose token is held.
    pub ring_id: RingId,
    /// A request for the floor, or its handover; corosync sends neither.
    pub motion: Option<Motion>,
}

/// A request for the [`Floor`], or its handover. A hold cancel carries it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Motion {
    /// The sender asks for it. On the wire the holder is 0.
    Ask,
    /// The sender hands it over. The number is that of the ring's last message.
    Hand(Floor, u32),
}

impl HoldCancel {
    pub(super) fn decode(header: Header, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let ring_id = r.ring()?;
        let motion = match Floor::decode(r)? {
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
        let mut w = Writer::with_capacity(HOLD_CANCEL_LEN_MAX);
        self.write(&mut w);
        w.finish()
    }

    /// Writes the frame, at most [`HOLD_CANCEL_LEN_MAX`] bytes.
    pub fn write(&self, w: &mut Writer) {
        self.header.encode(Kind::HoldCancel, w);
        w.ring(self.ring_id);
        match self.motion {
            None => {}
            Some(Motion::Ask) => Floor::default().write(w),
            Some(Motion::Hand(floor, seq)) => {
                floor.write(w);
                w.u32(seq);
            }
        }
    }
}
