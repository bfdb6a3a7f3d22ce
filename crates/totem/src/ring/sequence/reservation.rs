//! Ring sequences that are stored before they are needed, so that no ring waits for a disk.
//!
//! A node may only take part in a ring whose sequence it has stored. Otherwise it could repeat a ring id after a crash. Storing each
//! one while the commit token waits would take the syncs of all members in a row. So a node stores a higher number in the background.
//! After a restart it continues from there, which is beyond what the others have stored: they admit it once they have caught up.

use core::time::Duration;

use super::RING_SEQ_MAX;
use crate::{Instant, NodeId};

/// Distance between the highest known ring sequence and the stored one: 64 rings. More is stored when half of it is used.
const AHEAD: u64 = 256;

#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Reservation {
    /// The highest sequence that is known to be stored.
    stored: u64,
    /// The sequence that is being stored, and since when. One write runs at a time.
    writing: Option<(u64, Instant)>,
    /// The highest sequence that a ring may need.
    wanted: u64,
    /// A node outside the ring that waits for this write.
    pub(in crate::ring) caller: Option<NodeId>,
}

fn ahead_of(seq: u64) -> u64 {
    (seq + AHEAD).min(RING_SEQ_MAX).max(seq)
}

impl Reservation {
    /// Returns a first reservation beyond `seq`. The caller stores [`Reservation::stored`] before it goes on.
    pub(in crate::ring) fn new(seq: u64) -> Self {
        Self {
            stored: ahead_of(seq),
            writing: None,
            wanted: seq,
            caller: None,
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

    /// Records a completed write. Returns the highest wanted sequence, or `None` if no such write was under way.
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
