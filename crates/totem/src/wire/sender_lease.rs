//! The sender lease on the wire: 12 bytes that ringwright's nodes append to a token or a hold
//! cancel. corosync ignores these bytes, and doesn't pass them on.
//!
//! | off | size | field |
//! |---|---|---|
//! | 0 | 4 | `rwf1` |
//! | 4 | u32 | serial |
//! | 8 | u32 | holder |

use super::{Malformed, Reader, Writer};
use crate::NodeId;

/// The length of an encoded sender lease, in bytes.
pub(super) const SENDER_LEASE_LEN: usize = 12;

/// The bytes with which an encoded sender lease begins.
const MARK: &[u8; 4] = b"rwf1";

/// Says which member has the sender lease: the right to send new messages on a ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct SenderLease {
    /// The number of times that the holder has changed on this ring. It wraps around.
    pub serial: u32,
    /// The member that has the lease; 0 if the lease travels with the token.
    pub holder: NodeId,
}

impl SenderLease {
    /// Returns `None` if the rest of the frame is something else.
    pub(super) fn decode(r: &mut Reader<'_>) -> Result<Option<Self>, Malformed> {
        if !r.rest().starts_with(MARK) {
            return Ok(None);
        }
        r.skip(MARK.len())?;
        Ok(Some(Self {
            serial: r.u32()?,
            holder: r.node()?,
        }))
    }

    pub(super) fn write(self, w: &mut Writer) {
        w.bytes(MARK).u32(self.serial).node(self.holder);
    }
}
