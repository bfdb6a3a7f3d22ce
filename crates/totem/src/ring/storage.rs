//! Asks the caller to store ring sequence numbers ahead of time, and holds back a new ring until
//! its number is on disk. `sequence::preallocation` explains why, and has the bookkeeping.

use core::time::Duration;

use super::Output;
use super::context::Context;
use super::sequence::preallocation::Preallocation;
use crate::NodeId;

impl Context {
    /// Preallocates the first range of ring sequence numbers. The node waits for this write, as
    /// there is no ring yet that it could delay.
    pub(super) fn start_preallocation(&mut self) {
        let preallocation = Preallocation::new(self.ring_id.seq);
        self.output(Output::Store(preallocation.stored()));
        self.preallocation = Some(preallocation);
    }

    /// Returns true if this node may take part in a ring with the sequence number `seq` now. Starts
    /// another write if the stored range is running out.
    pub(super) fn preallocate(&mut self, seq: u64) -> bool {
        let Some(preallocation) = &mut self.preallocation else {
            return true;
        };
        let is_stored = seq <= preallocation.stored();
        if let Some(next) = preallocation.want(seq, self.now) {
            self.output(Output::Preallocate(next));
        }
        is_stored
    }

    /// Returns true if a ring with `node`, whose sequence number is `seq`, can be formed without
    /// waiting for the disk. Otherwise the node is remembered until the write completes.
    pub(super) fn is_preallocated_for(&mut self, node: NodeId, seq: u64) -> bool {
        let is_stored = self.preallocate(seq.saturating_add(4));
        if let Some(preallocation) = self.preallocation.as_mut().filter(|_| !is_stored) {
            preallocation.waiting_node = Some(node);
        }
        is_stored
    }

    /// Records a completed write. Returns the node whose merge has been waiting for the write, if
    /// any.
    pub(super) fn on_preallocated(&mut self, seq: u64) -> Option<NodeId> {
        let wanted = self.preallocation.as_mut()?.on_written(seq)?;
        let is_stored = self.preallocate(wanted);
        self.preallocation
            .as_mut()?
            .waiting_node
            .take_if(|_| is_stored)
    }

    /// Returns true if the next ring has waited for this node's disk for longer than `limit`. The
    /// node then falls silent, so that the others go on without it.
    pub(super) fn is_disk_stuck(&self, limit: Duration) -> bool {
        let preallocation = self.preallocation.as_ref();
        preallocation.is_some_and(|preallocation| preallocation.is_stuck(self.now, limit))
    }
}
