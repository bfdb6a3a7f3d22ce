//! ringwright's nodes append 12 bytes to a token or a hold cancel. corosync ignores them, and doesn't pass them on.
//!
//! | off | size | field |
//! |---|---|---|
//! | 0 | 4 | `rwf1` |
//! | 4 | u32 | serial |
//! | 8 | u32 | holder |

use super::{Malformed, Reader, Writer};
use crate::NodeId;

/// Length in bytes.
pub(super) const FLOOR_LEN: usize = 12;

const MARK: &[u8; 4] = b"rwf1";

/// Who has the floor: the right to send new messages on a ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Floor {
    /// The number of times that the floor has changed hands on this ring; wraps.
    pub serial: u32,
    /// The member that has it; 0 if it travels with the token.
    pub holder: NodeId,
}

impl Floor {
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
