//! Leaving the cluster cleanly: this node's resources are stopped and taken over first.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::state::Planning;
use crate::config::intent;
use crate::fencing::watchdog::Watchdog;
use crate::io::Event;
use crate::lease::Leases;
use crate::local::Local;
use crate::shared::SharedState;
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::outbox::Effects;
use crate::{Instant, fencing};

/// A leaving node that isn't asked to stop anything for this long may leave with resources still running.
const LEFT: Duration = Duration::from_secs(2);
/// Maximum time a leaving node that holds nothing waits for its resources to start elsewhere.
const HANDOVER: Duration = Duration::from_secs(10);

/// A departure in progress.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Leaving {
    since: Instant,
    /// Resources that this node held at the start.
    held: Vec<String>,
    /// The reason why this node can't leave yet was reported.
    reported: bool,
    /// This node leaves the ring, and no more changes are accepted.
    gone: bool,
}

impl Leaving {
    pub(crate) fn new(now: Instant, own: &NodeStatus) -> Self {
        Self {
            since: now,
            held: own.holdings().map(Into::into).collect(),
            reported: false,
            gone: false,
        }
    }

    /// This node leaves the ring.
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
    /// The departure in progress, if any.
    pub(crate) leaving: Option<&'a Leaving>,
    /// The configuration, and whether the members know of the departure.
    pub(crate) shared: &'a SharedState,
    /// The resources that this node still holds.
    pub(crate) own: &'a NodeStatus,
    /// The steps that move resources to other nodes.
    pub(crate) planning: &'a Planning,
    /// This node's jobs.
    pub(crate) local: &'a Local,
    /// The leases, which end by themselves.
    pub(crate) leases: &'a Leases,
    /// Tells whether leaving would reset the host.
    pub(crate) watchdog: &'a Watchdog,
}

impl Departure<'_> {
    /// Returns the maximum time that a leaving node waits for its resources to stop.
    fn escalation(&self) -> Duration {
        self.shared.base.setting("shutdown-escalation").period()
    }

    /// Returns when [`Self::can_leave`] may change by itself.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let since = self.leaving?.since;
        let ends = [since + LEFT, since + HANDOVER, since + self.escalation()];
        ends.into_iter().find(|end| *end > self.cx.now)
    }

    /// Returns true if this node can leave: it announced that, holds nothing and its resources run elsewhere, or it has waited long
    /// enough.
    pub(crate) fn can_leave(&self) -> bool {
        let Some(Leaving { since, held, .. }) = self.leaving else {
            return false;
        };
        let is_announced = self.has_announced_leave();
        let waited = self.cx.now.since(*since);
        // Other nodes may be busy for a long time.
        let is_taken_over = || {
            !self.planning.dirty
                && !held
                    .iter()
                    .any(|id| self.planning.is_at_work_on(self.cx, id))
        };
        let over = is_taken_over() || waited >= HANDOVER;
        let done = !self.cx.is_settled() || is_announced && over;
        let holds = self.own.holdings().next().is_some();
        // Unmanaged resources may stay, as in Pacemaker. If only this node is in maintenance, other nodes would start
        // them as soon as it has left. Resources that couldn't be stopped may still get this node fenced.
        let base = &self.shared.base;
        let mut holdings = self.own.holdings();
        let is_left = holdings.all(|id| self.leases.is_held(id) || intent::is_unmanaged(base, id))
            && self.cx.is_quorate()
            && is_announced
            && !self.planning.dirty
            && self.planning.transition.is_none()
            && waited >= LEFT
            && !fencing::is_stuck(self.shared, self.cx.me);
        let idle = done && self.local.is_idle() && (!holds || is_left) && !self.watchdog.is_armed();
        // Without quorum there is no plan, so unmanaged resources stay as they are.
        let is_stranded = !self.cx.is_quorate()
            && waited >= LEFT
            && self.local.is_idle()
            && self.own.holdings().all(|id| intent::is_unmanaged(base, id));
        // A ring that keeps changing carries no announcement. Leases end by themselves.
        let is_unheard = !is_announced
            && waited >= HANDOVER
            && self.local.is_idle()
            && self.own.holdings().all(|id| self.leases.is_held(id));
        idle || is_stranded || is_unheard || waited >= self.escalation()
    }

    fn has_announced_leave(&self) -> bool {
        let own = self.shared.nodes.get(&self.cx.me);
        own.is_none_or(|own| own.attributes.contains_key("shutdown"))
    }

    /// Returns why this node can't leave: resources that couldn't be stopped, or that must not be. Other nodes would start them
    /// once it has left.
    pub(crate) fn blocker(&self) -> Option<Event> {
        let waits = self
            .leaving
            .is_some_and(|leaving| self.cx.now.since(leaving.since) >= LEFT);
        let is_idle =
            self.planning.transition.is_none() && !self.planning.dirty && self.local.is_idle();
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
            history.is_some_and(|history| self.shared.is_stuck_by(id, history))
        };
        let (stuck, resources): (Vec<_>, Vec<_>) = self.own.holdings().partition(is_stuck);
        let names = |ids: Vec<&str>| ids.into_iter().map(Into::into).collect();
        let node = self.own.name.clone();
        match (stuck.is_empty(), resources.is_empty()) {
            (true, true) => None,
            (true, false) => Some(Event::Stays {
                node,
                resources: names(resources),
            }),
            (false, _) => Some(Event::Stuck {
                resources: names(stuck),
            }),
        }
    }

    /// Describes why this node can't leave.
    pub(crate) fn warning(&self) -> Option<String> {
        self.blocker().as_ref().map(ToString::to_string)
    }
}
