//! Preallocation of ring sequence numbers: they are stored before they are needed, so that no ring
//! waits for a disk.
//!
//! A node may only take part in a ring whose sequence number it has stored. Otherwise it could
//! repeat a ring id after a crash. Storing each number while the commit token waits would take the
//! disk syncs of all members, one after the other. So a node stores a higher number in the
//! background. After a restart it continues from that number, which is beyond what the other nodes
//! have stored. They admit the node once their own writes have caught up.

use core::time::Duration;

use super::RING_SEQ_MAX;
use crate::{Instant, NodeId};

/// How far the stored sequence number is ahead of the highest known number: enough for 64 rings.
/// The next write starts when half of that is used.
const AHEAD: u64 = 256;

/// The bookkeeping of the stored and the needed ring sequence numbers.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Preallocation {
    /// The highest sequence that is known to be stored.
    stored: u64,
    /// The sequence that is being stored, and since when. One write runs at a time.
    writing: Option<(u64, Instant)>,
    /// The highest sequence that a ring may need.
    wanted: u64,
    /// A node outside the ring whose merge waits for the running write.
    pub(in crate::ring) waiting_node: Option<NodeId>,
}

fn ahead_of(seq: u64) -> u64 {
    (seq + AHEAD).min(RING_SEQ_MAX).max(seq)
}

impl Preallocation {
    /// Returns a first preallocation beyond `seq`. The caller stores [`Preallocation::stored`]
    /// before it goes on.
    pub(in crate::ring) fn new(seq: u64) -> Self {
        Self {
            stored: ahead_of(seq),
            writing: None,
            wanted: seq,
            waiting_node: None,
        }
    }

    pub(in crate::ring) fn stored(&self) -> u64 {
        self.stored
    }

    /// Records that a ring may need `seq`. Returns the sequence to write now, if any.
    pub(in crate::ring) fn want(&mut self, seq: u64, now: Instant) -> Option<u64> {
        self.wanted = self.wanted.max(seq);
        let next = ahead_of(self.wanted);
        let is_short = self.wanted > self.stored || next > self.stored.saturating_add(AHEAD / 2);
        (is_short && self.writing.is_none()).then(|| self.writing.insert((next, now)).0)
    }

    /// Records a completed write. Returns the highest wanted sequence, or `None` if no such write
    /// was in progress.
    pub(in crate::ring) fn on_written(&mut self, seq: u64) -> Option<u64> {
        self.writing.take_if(|(writing, _)| *writing == seq)?;
        self.stored = seq;
        Some(self.wanted)
    }

    /// Returns true if the next ring has waited for the disk for longer than `limit`.
    pub(in crate::ring) fn is_stuck(&self, now: Instant, limit: Duration) -> bool {
        let is_late = |(_, since): (u64, Instant)| now.since(since) > limit;
        self.wanted > self.stored && self.writing.is_some_and(is_late)
    }
}
