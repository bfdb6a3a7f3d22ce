//! Decides when a frame from outside the ring leads to a merge.

use super::sequence::{LEAP_MAX, RING_SEQ_MAX};
use super::{Phase, Ring};
use crate::NodeId;
use crate::event::GatherReason;
use crate::wire::MergeDetect;

impl Ring {
    pub(super) fn on_merge_detect(&mut self, merge: &MergeDetect) {
        if !self.cx.is_listed(merge.system_from) {
            return self.cx.drop_unlisted(merge.system_from);
        }
        if merge.ring_id != self.cx.ring_id {
            self.on_foreign(
                (merge.system_from, merge.ring_id.seq),
                GatherReason::Merge,
                GatherReason::MergeDuringGather,
            );
        }
    }

    /// Returns true if a ring with an outsider that has this sequence would wait for this node's disk. The present ring goes on
    /// meanwhile. A sequence that isn't plausible yet is left to the outsider's JOINs.
    pub(super) fn waits_for_disk(&mut self, node: NodeId, seq: u64) -> bool {
        let is_outsider =
            matches!(self.phase, Phase::Operational(_)) && !self.cx.lists.is_proc(node);
        let is_plausible = seq
            <= self
                .cx
                .ring_seq_high
                .saturating_add(LEAP_MAX)
                .min(RING_SEQ_MAX);
        is_outsider && is_plausible && !self.cx.has_room_for(node, seq)
    }

    /// Handles a frame from a node on a ring with another sequence by proposing to merge.
    pub(super) fn on_foreign(
        &mut self,
        (from, seq): (NodeId, u64),
        operational: GatherReason,
        gathering: GatherReason,
    ) {
        if !self.cx.ask(|rules, view| rules.heeds(view, from, None))
            || self.waits_for_disk(from, seq)
        {
            return;
        }
        match &mut self.phase {
            Phase::Operational(phase) => {
                if phase.puts_off(&self.cx, from) {
                    return;
                }
                self.cx.lists.add_proc(from);
                self.gather(operational);
            }
            Phase::Gather(_) if !self.cx.lists.is_proc(from) => {
                self.cx.lists.add_proc(from);
                self.gather(gathering);
            }
            _ => {}
        }
    }
}
