//! Processes the reports that members send about their fencings, and schedules another attempt
//! after a failure.
//!
//! All members run this code on the same ordered messages, so they agree on which nodes are fenced.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::state::Fencings;
use super::{FenceState, NotFenced, PAUSE_MAX, PastFencing, STILL_ONLINE, may_fence_online};
use crate::NodeId;
use crate::io::{Event, Output};
use crate::local::pause::backoff;
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence, Unfenced};
use crate::sync::context::Context;
use crate::sync::outbox::Effects;

/// A member's report on a fencing that it carried out.
pub(crate) struct FenceReport {
    /// The transition number and step number that waited for the fencing, if any.
    pub(crate) step: Option<(u32, u32)>,
    /// The node that was to be fenced.
    pub(crate) target: NodeId,
    /// The sender's id for the fencing.
    pub(crate) attempt: u64,
    pub(crate) result: Result<(), NotFenced>,
}

impl SharedState {
    /// Returns true if a node is known to be off.
    pub(crate) fn is_fenced(&self, node: NodeId) -> bool {
        let status = self.nodes.get(&node);
        status.is_some_and(|status| status.presence == Presence::Fenced)
    }

    /// Records which of `target`'s power supplies the member `from` has switched off. An empty list
    /// means that all are on again.
    pub(crate) fn on_supplies(&mut self, from: NodeId, target: NodeId, off: Vec<String>) {
        if off.is_empty() {
            self.supplies_off.remove(&target);
        } else {
            self.supplies_off.insert(target, (from, off));
        }
    }

    /// Records the watchdog reset delay that a member has announced.
    pub(crate) fn on_watchdog(&mut self, from: NodeId, reset_delay: Option<Duration>) {
        if let Some(status) = self.nodes.get_mut(&from) {
            status.watchdog = reset_delay;
        }
    }

    /// Handles an administrator's request to fence a node: the node is tried at once, even if the
    /// last attempt has just failed.
    pub(crate) fn on_fence_request(&mut self, name: &str) {
        let target = self.node_of(name);
        if let Some(failed) = target.and_then(|target| self.unfenced.get_mut(&target)) {
            failed.is_backing_off = false;
        }
    }
}

/// Records how fencings have ended, in the same way on all members.
pub(crate) struct FenceRecorder<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// Records which nodes are fenced, and which could not be.
    pub(crate) shared: &'a mut SharedState,
    /// This node's status, from which a request to fence this node may have to be removed.
    pub(crate) own: &'a mut NodeStatus,
    /// The notes on fencings, and the time of the next attempt.
    pub(crate) fencing: &'a mut Fencings,
    /// The output queues, which take the events.
    pub(crate) out: &'a mut Effects,
}

impl FenceRecorder<'_> {
    /// Handles a member's report that an attempt failed and the fencing goes on.
    pub(crate) fn on_fence_failure(&mut self, target: NodeId, why: String) {
        self.fencing.notes.failures.insert(target, why.clone());
        self.out.event(Event::FenceFailed { node: target, why });
    }

    /// Records the result of a fencing. Returns the reason for a failure, unless an operator has
    /// confirmed meanwhile that the node is off.
    pub(crate) fn on_result(
        &mut self,
        target: NodeId,
        result: Result<(), NotFenced>,
    ) -> Option<String> {
        self.shared.supplies_off.remove(&target);
        let attempts = self.fencing.notes.failures.remove(&target);
        match result {
            // An operator has confirmed meanwhile that the node is off, which outranks a device's
            // failure.
            Err(_) if self.shared.is_fenced(target) => None,
            // The node was rebooted and has already rejoined, so it is not off.
            Ok(()) if self.cx.members().contains(&target) => {
                self.withdraw_request(target);
                self.shared.unfenced.remove(&target);
                None
            }
            Ok(()) => {
                self.fencing.notes.fenced(target, attempts);
                self.shared.on_fenced(target);
                None
            }
            Err(failed) => {
                self.withdraw_request(target);
                let why = failed.why.clone();
                // A failed request to fence a healthy member isn't retried, unless the machine may
                // still be going down.
                if why == STILL_ONLINE || !self.is_healthy_member(target) {
                    let pause = self.note_unfenced(target, failed);
                    let at = self.cx.now + pause;
                    self.fencing.retry_at =
                        Some(self.fencing.retry_at.map_or(at, |other| other.min(at)));
                }
                Some(why)
            }
        }
    }

    /// Notes the end of a fencing for `status`, and reports it.
    pub(crate) fn note_end(&mut self, node: NodeId, by: NodeId, failure: Option<String>) {
        self.fencing.notes.record(PastFencing {
            node,
            by,
            confirmed: false,
            at: self.cx.now,
            failure: failure.clone(),
        });
        self.out.event(Event::Fenced { node, failure });
    }

    /// Notes an operator's confirmation that a node is off for `status`, and reports it.
    pub(crate) fn note_confirmed(&mut self, by: NodeId, target: NodeId) {
        self.fencing.notes.record(PastFencing {
            node: target,
            by,
            confirmed: true,
            at: self.cx.now,
            failure: None,
        });
        let (node, failure) = (target, None);
        self.out.event(Event::Fenced { node, failure });
    }

    /// Ends this node's fencing of a node that an operator has confirmed to be off, and cancels its
    /// agent.
    pub(crate) fn end_confirmed(&mut self, target: NodeId) {
        self.fencing.notes.failures.remove(&target);
        if let Some(fence) = self.fencing.own.get_mut(&target) {
            if let FenceState::Asking(attempt, _) = fence.state {
                self.out.push(Output::Cancel(attempt));
            }
            fence.state = FenceState::Over {
                result: Ok(()),
                reported: false,
            };
        }
    }

    /// Counts restarted nodes as fenced if they had been asked to reset themselves. They are back
    /// before their announced reset delay has run out.
    pub(crate) fn note_resets(&mut self, restarted: &[NodeId], by: NodeId) {
        for &node in restarted {
            if self
                .shared
                .nodes
                .get(&node)
                .is_some_and(|status| status.is_resetting)
            {
                self.shared.on_fenced(node);
                self.note_end(node, by, None);
            }
        }
    }

    /// Allows the next attempt for each node that couldn't be fenced. An online node that no longer
    /// has to be fenced is dropped from the list, so that it doesn't block the fencing of others.
    pub(crate) fn retry_fencing(&mut self) {
        let nodes: Vec<_> = self.shared.unfenced.keys().copied().collect();
        for node in nodes {
            if self.is_healthy_member(node) {
                self.shared.unfenced.remove(&node);
            }
        }
        let unfenced = self.shared.unfenced.values_mut();
        unfenced.for_each(|unfenced| unfenced.is_backing_off = false);
    }

    /// Returns true for a member that there is no reason to fence.
    fn is_healthy_member(&self, node: NodeId) -> bool {
        self.cx.members().contains(&node) && !may_fence_online(self.shared, node)
    }

    /// Counts a failed fencing. Returns the pause before the next attempt.
    fn note_unfenced(&mut self, target: NodeId, failed: NotFenced) -> Duration {
        let config = &self.shared.config;
        let recheck = config.setting("cluster-recheck-interval").period();
        let most = config
            .setting("stonith-max-attempts")
            .limit()
            .unwrap_or(usize::MAX);
        let before = self
            .shared
            .unfenced
            .get(&target)
            .map_or(0, |unfenced| unfenced.failures);
        let failures = before.saturating_add(1);
        let is_done = failed.why == STILL_ONLINE;
        let unfenced = Unfenced {
            failures,
            why: failed.why,
            no_device: failed.no_device,
            is_backing_off: true,
        };
        self.shared.unfenced.insert(target, unfenced);
        // Quick retries can't help if no device serves the node, or if the attempts are used up.
        if failed.no_device || failures as usize >= most {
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
