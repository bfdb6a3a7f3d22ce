//! Join, type 3, 33 + 4·(p+f) bytes, to all; with node 0 in the header a LEAVE.
//!
//! | off | size | field |
//! |---|---|---|
//! | 13 | u32 | `system_from` |
//! | 17 | u32 | p |
//! | 21 | u32 | f |
//! | 25 | u64 | `ring_seq` |
//! | 33 | 4·p | `proc_list` |
//! | 33 + 4·p | 4·f | `failed_list` |
//!
//! ringwright's nodes append their [`Observations`], which corosync ignores:
//!
//! | off | size | field |
//! |---|---|---|
//! | 0 | 4 | `rwj1` |
//! | 4 | u8 | `has_majority` |
//! | 5 | u8 | `was_away` |
//! | 6 | u16 | `broken_paths` |
//! | 8 | u32 | u |
//! | 12 | 4·u | `unheard` |

use alloc::vec::Vec;

use bytes::Bytes;

use super::{Header, Kind, Malformed, NODES_MAX, Reader, Writer};
use crate::NodeId;

/// The bytes with which the appended [`Observations`] begin.
const OBSERVATIONS: &[u8; 4] = b"rwj1";

/// A node's proposal for the members of the next ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Join {
    /// The common header; node 0 marks a LEAVE.
    pub header: Header,
    /// The sender, also in a LEAVE.
    pub system_from: NodeId,
    /// The sequence number of the sender's current ring.
    pub ring_seq: u64,
    /// The candidates, in the sender's own order.
    pub proc_list: Vec<NodeId>,
    /// Candidates that the sender has declared failed; in a LEAVE, the leaving node comes last.
    pub failed_list: Vec<NodeId>,
    /// What the sender has observed itself; `None` from corosync.
    pub observations: Option<Observations>,
}

/// What a node has observed itself during the gather phase. The failed list alone would only show
/// the node's conclusions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observations {
    /// True if the sender's last ring had most of the listed nodes.
    pub has_majority: bool,
    /// True if the sender has recently been paused or cut off.
    pub was_away: bool,
    /// The number of candidates that the sender doesn't hear, or that don't hear the sender.
    pub broken_paths: u16,
    /// The candidates from which no JOIN has reached the sender for several intervals.
    pub unheard: Vec<NodeId>,
}

impl Observations {
    fn decode(r: &mut Reader<'_>) -> Result<Option<Self>, Malformed> {
        if !r.rest().starts_with(OBSERVATIONS) {
            return Ok(None);
        }
        r.skip(OBSERVATIONS.len())?;
        let (has_majority, was_away, broken_paths) = (r.u8()? != 0, r.u8()? != 0, r.u16()?);
        let count = r.count("unheard nodes", NODES_MAX)?;
        Ok(Some(Self {
            has_majority,
            was_away,
            broken_paths,
            unheard: r.nodes(count)?,
        }))
    }
}

impl Join {
    /// Returns true if this is a LEAVE.
    #[must_use]
    pub fn is_leave(&self) -> bool {
        self.header.node == NodeId(0)
    }

    pub(super) fn decode(header: Header, r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let system_from = r.node()?;
        let candidates = r.count("proc_list_entries", NODES_MAX)?;
        let failed = r.count("failed_list_entries", NODES_MAX)?;
        let ring_seq = r.u64()?;
        Ok(Self {
            header,
            system_from,
            ring_seq,
            proc_list: r.nodes(candidates)?,
            failed_list: r.nodes(failed)?,
            observations: Observations::decode(r)?,
        })
    }

    /// Encodes the frame.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let entries = self.proc_list.len().saturating_add(self.failed_list.len());
        let mut w = Writer::frame(
            Kind::Join,
            self.header,
            entries.saturating_mul(4).saturating_add(32),
        );
        w.node(self.system_from)
            .count(self.proc_list.len())
            .count(self.failed_list.len())
            .u64(self.ring_seq);
        w.nodes(&self.proc_list).nodes(&self.failed_list);
        if let Some(observations) = &self.observations {
            w.bytes(OBSERVATIONS)
                .u8(observations.has_majority.into())
                .u8(observations.was_away.into())
                .u16(observations.broken_paths);
            w.count(observations.unheard.len())
                .nodes(&observations.unheard);
        }
        w.finish()
    }
}
