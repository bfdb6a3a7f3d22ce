//! Hold cancel, type 5, 25 bytes: `ring_id` at 13. Between ringwright's nodes an [`Extension`] may
//! follow, which corosync ignores.

use bytes::Bytes;

use super::sender_lease::SENDER_LEASE_LEN;
use super::{HEADER_LEN, Header, Kind, Malformed, Reader, SenderLease, Writer};
use crate::{NodeId, RingId};

/// The bytes that mark [`Extension::TokenOverdue`].
const TOKEN_OVERDUE: &[u8; 4] = b"rwo1";
/// The bytes that mark [`Extension::Isolated`].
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
    /// The sender requests the sender lease. A [`SenderLease`] follows whose holder is 0.
    LeaseRequest,
    /// The sender grants the sender lease. A [`SenderLease`] follows, and the sequence number of
    /// the ring's last message as a u32.
    LeaseGrant(SenderLease, u32),
    /// The sender is alive, and its token is overdue. `rwo1` follows.
    TokenOverdue,
    /// The sender is alone, and has long received nothing. `rwi1` follows.
    Isolated,
}

impl HoldCancel {
    pub(super) fn decode(header: Header, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let ring_id = r.ring()?;
        let extension = match SenderLease::decode(r)? {
            None if r.rest().starts_with(TOKEN_OVERDUE) => Extension::TokenOverdue,
            None if r.rest().starts_with(ISOLATED) => Extension::Isolated,
            None => Extension::None,
            Some(lease) if lease.holder == NodeId(0) => Extension::LeaseRequest,
            Some(lease) => Extension::LeaseGrant(lease, r.u32()?),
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
            Extension::LeaseRequest => SENDER_LEASE_LEN,
            Extension::LeaseGrant(..) => SENDER_LEASE_LEN + 4,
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
            Extension::LeaseRequest => SenderLease::default().write(w),
            Extension::LeaseGrant(lease, seq) => {
                lease.write(w);
                w.u32(seq);
            }
        }
    }
}
