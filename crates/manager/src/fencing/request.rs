//! Fencing an online node because an administrator asks for it, with the attribute `terminate`.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::super::Manager;
use super::super::graph::Work;
use super::guard::{NotFencedReason, TERMINATE, is_requested, judge_online};
use crate::NodeId;
use crate::config::options;

impl Manager {
    /// Returns why an online node can't be fenced on request.
    pub(crate) fn refuse_to_fence(&self, name: &str) -> Option<String> {
        let target = self.shared.node_of(name)?;
        let base = &self.shared.base;
        let why = if !options::fences(base) {
            "stonith-enabled is false".to_string()
        } else if !options::has_fencer(base) {
            "there is no fence device".to_string()
        } else if !self.is_quorate() {
            NotFencedReason::NoQuorum.to_string()
        } else if self.shared.has_namesake(target) {
            NotFencedReason::Namesake.to_string()
        } else {
            let refused = judge_online(&self.shared, &self.ring.members, target).err()?;
            refused.to_string()
        };
        Some(format!("{name} can't be fenced: {why}"))
    }

    /// Drops the requests that the last plan had to refuse, and notes why: they must not switch off a node later. Returns true if
    /// there was one.
    pub(crate) fn drop_refused_requests(&mut self) -> bool {
        let is_begun = |target: NodeId| {
            let mut running = self.running();
            running.any(|(_, step, _)| matches!(step.work, Work::Fence { target: begun, .. } if begun == target))
        };
        let refused = self.fencing.spared.iter().filter(|(target, _)| {
            self.members().contains(target)
                && is_requested(&self.shared, **target)
                && !is_begun(**target)
        });
        let refused: Vec<_> = refused.map(|(target, why)| (*target, *why)).collect();
        for (target, why) in &refused {
            self.withdraw_request(*target);
            let by = self.dc().unwrap_or(self.me);
            self.note_end(*target, by, Some(why.to_string()));
        }
        !refused.is_empty()
    }

    /// An administrator asks to fence a node: it is tried at once, even if the last attempt has just failed.
    pub(crate) fn on_request(&mut self, name: &str) {
        let target = self.shared.node_of(name);
        if let Some(failed) = target.and_then(|target| self.shared.unfenced.get_mut(&target)) {
            failed.waits = false;
        }
    }

    /// Withdraws the request to fence a node.
    pub(super) fn withdraw_request(&mut self, target: NodeId) {
        if let Some(status) = self.shared.nodes.get_mut(&target) {
            status.set(TERMINATE, None);
        }
        if target == self.me {
            self.own.set(TERMINATE, None);
        }
    }
}
