//! An administrator's request to fence an online node, which sets the node attribute `terminate`.
//!
//! A request is either carried out at once or dropped, so that it can't switch the node off much
//! later.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::guard::{NotFencedReason, TERMINATE, check_online_target, is_requested};
use super::report::FenceRecorder;
use crate::NodeId;
use crate::config::options;
use crate::shared::SharedState;
use crate::sync::context::Context;

/// Returns why the node called `name` can't be fenced on request, or `None` if it can.
pub(crate) fn why_request_is_refused(
    cx: &Context,
    shared: &SharedState,
    name: &str,
) -> Option<String> {
    let target = shared.node_of(name)?;
    let config = &shared.config;
    let why = if !options::is_fencing_enabled(config) {
        "stonith-enabled is false".to_string()
    } else if !options::can_fence(config) {
        "there is no fence device".to_string()
    } else if !cx.is_quorate() {
        NotFencedReason::NoQuorum.to_string()
    } else if shared.shares_name(target) {
        NotFencedReason::DuplicateName.to_string()
    } else {
        let refused = check_online_target(shared, &cx.ring.members, target).err()?;
        refused.to_string()
    };
    Some(format!("{name} can't be fenced: {why}"))
}

impl FenceRecorder<'_> {
    /// Drops the fence requests that the last plan had to refuse, and records why, so that they
    /// can't switch off a node later. Returns true if any request was dropped. The fencings of the
    /// nodes in `begun` are already running, and continue.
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
