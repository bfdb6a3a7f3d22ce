//! Decides when a frame from outside the ring starts a merge.
//!
//! Two rings that can reach each other again notice it by each other's messages, or by the merge
//! detection frames of an idle ring. Both then enter the gather phase.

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

    /// Returns true if a merge with `node`, whose ring has the sequence number `seq`, has to wait
    /// until this node has stored a higher number. The present ring goes on meanwhile. A number
    /// that isn't plausible yet is left to the check of that node's JOINs.
    pub(super) fn waits_for_disk(&mut self, node: NodeId, seq: u64) -> bool {
        let is_outside_ring =
            matches!(self.phase, Phase::Operational(_)) && !self.cx.lists.is_in_join_list(node);
        let is_plausible = seq
            <= self
                .cx
                .ring_seq_high
                .saturating_add(LEAP_MAX)
                .min(RING_SEQ_MAX);
        is_outside_ring && is_plausible && !self.cx.is_preallocated_for(node, seq)
    }

    /// Handles a frame from a node on another ring: adds the node to the join list, and starts a
    /// gather phase. `operational` and `gathering` are the reasons to report, depending on the
    /// present phase.
    pub(super) fn on_foreign(
        &mut self,
        (from, seq): (NodeId, u64),
        operational: GatherReason,
        gathering: GatherReason,
    ) {
        if !self
            .cx
            .ask(|rules, view| rules.accepts_frame(view, from, None))
            || self.waits_for_disk(from, seq)
        {
            return;
        }
        match &mut self.phase {
            Phase::Operational(phase) => {
                if phase.postpones_merge(&self.cx, from) {
                    return;
                }
                self.cx.lists.add_to_join_list(from);
                self.gather(operational);
            }
            Phase::Gather(_) if !self.cx.lists.is_in_join_list(from) => {
                self.cx.lists.add_to_join_list(from);
                self.gather(gathering);
            }
            // A ring in commit or recovery is finished first. The other ring will be heard again.
            _ => {}
        }
    }
}
