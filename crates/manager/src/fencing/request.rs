//! Fencing an online node because an administrator asks for it, with the attribute `terminate`.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::guard::{NotFencedReason, TERMINATE, is_requested, judge_online};
use super::report::FenceRecorder;
use crate::NodeId;
use crate::config::options;
use crate::shared::SharedState;
use crate::sync::context::Context;

/// Returns why an online node can't be fenced on request.
pub(crate) fn refuse_to_fence(cx: &Context, shared: &SharedState, name: &str) -> Option<String> {
    let target = shared.node_of(name)?;
    let base = &shared.base;
    let why = if !options::fences(base) {
        "stonith-enabled is false".to_string()
    } else if !options::has_fencer(base) {
        "there is no fence device".to_string()
    } else if !cx.is_quorate() {
        NotFencedReason::NoQuorum.to_string()
    } else if shared.has_namesake(target) {
        NotFencedReason::Namesake.to_string()
    } else {
        let refused = judge_online(shared, &cx.ring.members, target).err()?;
        refused.to_string()
    };
    Some(format!("{name} can't be fenced: {why}"))
}

impl FenceRecorder<'_> {
    /// Drops the requests that the last plan had to refuse, and notes why: they must not switch off a node later. Returns true if
    /// there was one. The fencings of the nodes in `begun` are running, and go on.
    pub(crate) fn drop_refused_requests(&mut self, begun: &[NodeId]) -> bool {
        let refused = self.fencing.spared.iter().filter(|(target, _)| {
            self.cx.members().contains(target)
                && is_requested(self.shared, **target)
                && !begun.contains(target)
        });
        let refused: Vec<_> = refused.map(|(target, why)| (*target, *why)).collect();
        for (target, why) in &refused {
            self.withdraw_request(*target);
            let by = self.cx.dc().unwrap_or(self.cx.me);
            self.note_end(*target, by, Some(why.to_string()));
        }
        !refused.is_empty()
    }

    /// Withdraws the request to fence a node.
    pub(super) fn withdraw_request(&mut self, target: NodeId) {
        if let Some(status) = self.shared.nodes.get_mut(&target) {
            status.set(TERMINATE, None);
        }
        if target == self.cx.me {
            self.own.set(TERMINATE, None);
        }
    }
}
