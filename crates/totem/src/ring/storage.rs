//! Asks the caller to store ring sequences, as the node's `Reservation` needs them.

use core::time::Duration;

use super::Output;
use super::context::Context;
use super::sequence::reservation::Reservation;
use crate::NodeId;

impl Context {
    /// Stores a first reservation while the node waits: there is no ring yet that this could delay.
    pub(super) fn reserve_anew(&mut self) {
        let reservation = Reservation::new(self.ring_id.seq);
        self.output(Output::Store(reservation.stored()));
        self.reservation = Some(reservation);
    }

    /// Returns true if this node may take part in a ring with this sequence now. Stores more in time.
    pub(super) fn reserve(&mut self, seq: u64) -> bool {
        let Some(it) = &mut self.reservation else {
            return true;
        };
        let is_stored = seq <= it.stored();
        if let Some(next) = it.want(seq, self.now) {
            self.output(Output::Reserve(next));
        }
        is_stored
    }

    /// Returns true if a ring with a node that has the sequence `seq` can be formed without waiting for the disk. Otherwise the
    /// node is remembered.
    pub(super) fn has_room_for(&mut self, node: NodeId, seq: u64) -> bool {
        let has_room = self.reserve(seq.saturating_add(4));
        if let Some(it) = self.reservation.as_mut().filter(|_| !has_room) {
            it.caller = Some(node);
        }
        has_room
    }

    /// Records a completed write. Returns a node that has waited for it.
    pub(super) fn on_reserved(&mut self, seq: u64) -> Option<NodeId> {
        let wanted = self.reservation.as_mut()?.on_written(seq)?;
        let has_room = self.reserve(wanted);
        self.reservation.as_mut()?.caller.take_if(|_| has_room)
    }

    /// Returns true if the next ring has waited for this node's disk for longer than `limit`. The node then falls silent, so that
    /// the others go on without it.
    pub(super) fn is_disk_stuck(&self, limit: Duration) -> bool {
        let reservation = self.reservation.as_ref();
        reservation.is_some_and(|it| it.is_stuck(self.now, limit))
    }
}
