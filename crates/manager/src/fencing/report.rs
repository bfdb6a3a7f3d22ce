//! Processes members' reports on fencings, and retries failed ones.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::super::io::{AbandonReason, Event};
use super::{NotFenced, PAUSE_MAX, PastFencing, STILL_HEARD};
use crate::local::pause::backoff;
use crate::shared::status::{Presence, Unfenced};
use crate::{Manager, NodeId};

/// A member's report on a fencing that it carried out.
pub(crate) struct FenceReport {
    pub(crate) step: Option<(u32, u32)>,
    pub(crate) target: NodeId,
    pub(crate) attempt: u64,
    pub(crate) result: Result<(), NotFenced>,
}

impl Manager {
    /// Handles a member's report that an attempt failed and the fencing goes on.
    pub(crate) fn on_fence_failure(&mut self, target: NodeId, why: String) {
        self.fencing.notes.failures.insert(target, why.clone());
        self.event(Event::FenceFailed { node: target, why });
    }

    /// Handles a member's report on a fencing.
    pub(crate) fn on_fenced(&mut self, from: NodeId, reported: FenceReport) {
        let FenceReport {
            step,
            target,
            attempt,
            result,
        } = reported;
        if let Some(view) = &mut self.view {
            view.in_flight.remove(&(from, attempt));
        }
        if from == self.me {
            self.fencing.own.retain(|_, fence| fence.id.0 != attempt);
        }
        // A node that was fenced and has started again may hold resources.
        let is_back = self.members().contains(&target);
        if let Some(step) = step {
            self.end_fence_step(step, result.is_ok() && !is_back);
        }
        self.shared.supplies.remove(&target);
        let attempts = self.fencing.notes.failures.remove(&target);
        let status = self.shared.nodes.get(&target);
        let is_confirmed = status.is_some_and(|status| status.presence == Presence::Fenced);
        let failure = match result {
            Err(_) if is_confirmed => None,
            Ok(()) if is_back => {
                self.withdraw_request(target);
                self.shared.unfenced.remove(&target);
                self.planning.dirty = true;
                None
            }
            Ok(()) => {
                self.fencing.notes.fenced(target, attempts);
                self.shared.fenced(target);
                self.planning.dirty = true;
                None
            }
            Err(failed) => {
                self.withdraw_request(target);
                let why = failed.why.clone();
                // A failed request is over, unless the machine may still go down.
                if why == STILL_HEARD || !self.is_well(target) {
                    let pause = self.note_unfenced(target, failed);
                    let at = self.now + pause;
                    self.fencing.retry_at =
                        Some(self.fencing.retry_at.map_or(at, |other| other.min(at)));
                }
                self.abandon(AbandonReason::NotFenced);
                Some(why)
            }
        };
        if !is_confirmed {
            self.note_end(target, from, failure);
        }
    }

    /// Notes the end of a fencing for `status`, and reports it.
    pub(super) fn note_end(&mut self, node: NodeId, by: NodeId, failure: Option<String>) {
        self.fencing.notes.record(PastFencing {
            node,
            by,
            confirmed: false,
            at: self.now,
            failure: failure.clone(),
        });
        self.event(Event::Fenced { node, failure });
    }

    /// Allows the next attempts. An online node that no longer has to be fenced doesn't delay others any further.
    pub(crate) fn retry_fencing(&mut self) {
        let nodes: Vec<_> = self.shared.unfenced.keys().copied().collect();
        for node in nodes {
            if self.is_well(node) {
                self.shared.unfenced.remove(&node);
            }
        }
        let unfenced = self.shared.unfenced.values_mut();
        unfenced.for_each(|unfenced| unfenced.waits = false);
    }

    /// Returns true for a member that there is no reason to fence.
    fn is_well(&self, node: NodeId) -> bool {
        self.members().contains(&node) && !self.may_fence_online(node)
    }

    /// Counts a failure. Returns the pause before the next attempt.
    fn note_unfenced(&mut self, target: NodeId, failed: NotFenced) -> Duration {
        let base = &self.shared.base;
        let recheck = base.setting("cluster-recheck-interval").period();
        let most = base
            .setting("stonith-max-attempts")
            .limit()
            .unwrap_or(usize::MAX);
        let before = self
            .shared
            .unfenced
            .get(&target)
            .map_or(0, |it| it.failures);
        let failures = before.saturating_add(1);
        let is_done = failed.why == STILL_HEARD;
        let unfenced = Unfenced {
            failures,
            why: failed.why,
            nobody: failed.nobody,
            waits: true,
        };
        self.shared.unfenced.insert(target, unfenced);
        if failed.nobody || failures as usize >= most {
            return recheck;
        }
        // A machine that goes down slowly must not be switched off again while it boots.
        let least = if is_done {
            PAUSE_MAX
        } else {
            Duration::from_secs(1)
        };
        backoff(least, PAUSE_MAX, failures)
    }
}
