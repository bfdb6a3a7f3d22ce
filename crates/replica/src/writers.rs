//! Finds the node that should get the sequencer's role because it is the only node that writes.

use core::time::Duration;

/// A node counts as the only writer once no other node has issued a command or a read for this
/// long.
const SOLE_WRITER_TIME: Duration = Duration::from_secs(1);

/// Finds out whether all commands and reads come from one node.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Writers {
    /// The node that has last issued a command or a read.
    node: u32,
    /// When that node last issued a command or a read.
    last_at: Duration,
    /// When any other node last issued a command or a read.
    other_at: Duration,
    /// The number of batches that the node has issued in a row, without a pause.
    batches: u32,
}

impl Writers {
    /// Begins a term. Any node may have been writing until now.
    pub(crate) fn new(now: Duration) -> Self {
        Self {
            last_at: now,
            other_at: now,
            ..Self::default()
        }
    }

    /// Records that a node has issued this number of batches of commands; 0 for a read.
    pub(crate) fn record_batches(&mut self, now: Duration, node: u32, batches: u32) {
        if core::mem::replace(&mut self.node, node) != node {
            (self.other_at, self.batches) = (self.last_at, 0);
        } else if self.last_at + SOLE_WRITER_TIME <= now {
            self.batches = 0;
        }
        (self.last_at, self.batches) = (now, self.batches.saturating_add(batches));
    }

    /// Returns the node that has been the only writer for at least this number of batches.
    pub(crate) fn sole_writer(&self, batches: u32) -> Option<u32> {
        let is_alone = self.other_at + SOLE_WRITER_TIME <= self.last_at;
        (is_alone && self.batches >= batches).then_some(self.node)
    }
}
