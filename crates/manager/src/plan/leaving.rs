//! Decides when a node that is shutting down may leave the cluster.
//!
//! The node first announces its departure with the attribute `shutdown`. The scheduler then moves
//! its resources away, and the node leaves once they run elsewhere.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use super::state::Planning;
use crate::config::intent;
use crate::fencing::watchdog::Watchdog;
use crate::io::Event;
use crate::lease::Leases;
use crate::local::JobQueue;
use crate::shared::SharedState;
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::outbox::Effects;
use crate::{Instant, fencing};

/// A leaving node that hasn't been asked to stop anything after this time may leave with unmanaged
/// or leased resources still running.
const STOP_REQUEST_WAIT: Duration = Duration::from_secs(2);
/// Maximum time a leaving node that holds nothing waits for its resources to start elsewhere.
const HANDOVER_WAIT: Duration = Duration::from_secs(10);

/// A departure in progress.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Leaving {
    since: Instant,
    /// The resources that this node held when the departure began.
    held: Vec<String>,
    /// True if the reason why this node can't leave yet has been reported.
    reported: bool,
    /// True once this node is leaving the ring itself, after which it accepts no more changes.
    gone: bool,
}

impl Leaving {
    pub(crate) fn new(now: Instant, own: &NodeStatus) -> Self {
        Self {
            since: now,
            held: own.possibly_held().map(Into::into).collect(),
            reported: false,
            gone: false,
        }
    }

    /// Notes that this node is leaving the ring itself.
    pub(crate) fn finish(&mut self) {
        self.gone = true;
    }

    pub(crate) fn has_left(&self) -> bool {
        self.gone
    }

    /// Reports why this node can't leave, unless a reason was reported before.
    pub(crate) fn report_once(&mut self, out: &mut Effects, blocker: Event) {
        if !core::mem::replace(&mut self.reported, true) {
            out.event(blocker);
        }
    }
}

/// Decides whether this node can leave. It changes nothing.
pub(crate) struct Departure<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    pub(crate) leaving: Option<&'a Leaving>,
    /// The configuration, and whether the members know of the departure.
    pub(crate) shared: &'a SharedState,
    /// The resources that this node still holds.
    pub(crate) own: &'a NodeStatus,
    /// The steps that move resources to other nodes.
    pub(crate) planning: &'a Planning,
    /// This node's jobs.
    pub(crate) local: &'a JobQueue,
    /// The leases, which end by themselves.
    pub(crate) leases: &'a Leases,
    /// This host's watchdog, which tells whether leaving would reset the host.
    pub(crate) watchdog: &'a Watchdog,
}

impl Departure<'_> {
    /// Returns the maximum time that a leaving node waits for its resources to stop.
    fn shutdown_escalation(&self) -> Duration {
        self.shared.config.setting("shutdown-escalation").period()
    }

    /// Returns when [`Self::can_leave`] may change by itself.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let since = self.leaving?.since;
        let ends = [
            since + STOP_REQUEST_WAIT,
            since + HANDOVER_WAIT,
            since + self.shutdown_escalation(),
        ];
        ends.into_iter().find(|end| *end > self.cx.now)
    }

    /// Returns true if this node can leave now: it has announced its departure, holds nothing, and
    /// its resources run elsewhere. Also returns true once it has waited long enough.
    pub(crate) fn can_leave(&self) -> bool {
        let Some(Leaving { since, held, .. }) = self.leaving else {
            return false;
        };
        let is_announced = self.has_announced_leave();
        let waited = self.cx.now.since(*since);
        // Other nodes may need a long time to start the resources, so this wait is limited.
        let is_taken_over = || {
            !self.planning.needs_plan
                && !held
                    .iter()
                    .any(|id| self.planning.has_step_for(self.cx, id))
        };
        let over = is_taken_over() || waited >= HANDOVER_WAIT;
        let done = !self.cx.is_settled() || is_announced && over;
        let holds = self.own.possibly_held().next().is_some();
        // Unmanaged resources may stay, as in Pacemaker. That excludes the case in which only this
        // node is in maintenance, because other nodes would start the resources as soon as it has
        // left. A resource that couldn't be stopped may still get this node fenced.
        let config = &self.shared.config;
        let mut held_resources = self.own.possibly_held();
        let may_leave_them_running = held_resources
            .all(|id| self.leases.is_held(id) || intent::is_unmanaged(config, id))
            && self.cx.is_quorate()
            && is_announced
            && !self.planning.needs_plan
            && self.planning.transition.is_none()
            && waited >= STOP_REQUEST_WAIT
            && !fencing::has_failed_stop(self.shared, self.cx.me);
        let idle = done
            && self.local.is_idle()
            && (!holds || may_leave_them_running)
            && !self.watchdog.is_armed();
        // Without quorum there is no plan, so unmanaged resources stay as they are.
        let is_in_minority = !self.cx.is_quorate()
            && waited >= STOP_REQUEST_WAIT
            && self.local.is_idle()
            && self
                .own
                .possibly_held()
                .all(|id| intent::is_unmanaged(config, id));
        // A ring that keeps changing never delivers the announcement. The node can leave anyway,
        // because its leases end by themselves.
        let is_unheard = !is_announced
            && waited >= HANDOVER_WAIT
            && self.local.is_idle()
            && self.own.possibly_held().all(|id| self.leases.is_held(id));
        idle || is_in_minority || is_unheard || waited >= self.shutdown_escalation()
    }

    /// Returns true if the members have received this node's `shutdown` attribute.
    fn has_announced_leave(&self) -> bool {
        let own = self.shared.nodes.get(&self.cx.me);
        own.is_none_or(|own| own.attributes.contains_key("shutdown"))
    }

    /// Returns an event that says why this node can't leave: it has resources that couldn't be
    /// stopped, or that must not be stopped. Other nodes would start them a second time once it has
    /// left.
    pub(crate) fn blocker(&self) -> Option<Event> {
        let waits = self
            .leaving
            .is_some_and(|leaving| self.cx.now.since(leaving.since) >= STOP_REQUEST_WAIT);
        let is_idle =
            self.planning.transition.is_none() && !self.planning.needs_plan && self.local.is_idle();
        if !waits
            || !is_idle
            || !self.has_announced_leave()
            || self.can_leave()
            || !self.cx.is_quorate()
        {
            return None;
        }
        let is_stuck = |id: &&str| {
            let history = self.own.resources.get(*id);
            history.is_some_and(|history| self.shared.stop_justifies_fencing(id, history))
        };
        let (stuck, resources): (Vec<_>, Vec<_>) = self.own.possibly_held().partition(is_stuck);
        let names = |ids: Vec<&str>| ids.into_iter().map(Into::into).collect();
        let node = self.own.name.clone();
        match (stuck.is_empty(), resources.is_empty()) {
            (true, true) => None,
            (true, false) => Some(Event::LeaveBlockedByMaintenance {
                node,
                resources: names(resources),
            }),
            (false, _) => Some(Event::LeaveBlockedByFailedStop {
                resources: names(stuck),
            }),
        }
    }

    /// Describes why this node can't leave.
    pub(crate) fn warning(&self) -> Option<String> {
        self.blocker().as_ref().map(ToString::to_string)
    }
}
