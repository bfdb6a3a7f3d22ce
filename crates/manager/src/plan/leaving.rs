//! Leaving the cluster cleanly: this node's resources are stopped and taken over first.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::config::intent;
use crate::io::Event;
use crate::shared::change::ChangeError;
use crate::shared::report::Report;
use crate::sync::message::Message;
use crate::{Instant, Manager, fencing};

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

impl Manager {
    /// Returns the maximum time that a leaving node waits for its resources to stop.
    fn escalation(&self) -> Duration {
        self.shared.base.setting("shutdown-escalation").period()
    }

    /// Returns when [`Manager::can_leave`] may change by itself.
    pub(crate) fn leaving_timeout(&self) -> Option<Instant> {
        let since = self.leaving.as_ref()?.since;
        let ends = [since + LEFT, since + HANDOVER, since + self.escalation()];
        ends.into_iter().find(|end| *end > self.now)
    }

    /// Starts leaving the cluster. The resources held by this node are stopped first.
    pub fn leave(&mut self, now: Instant) {
        self.now = now;
        if self.leaving.is_some() {
            return;
        }
        self.leaving = Some(Leaving {
            since: now,
            held: self.own.holdings().map(Into::into).collect(),
            reported: false,
            gone: false,
        });
        let value = Some(alloc::format!("{}", self.unix()));
        self.own.set("shutdown", value.as_deref());
        self.send(&Message::Report(Report {
            attributes: alloc::vec![("shutdown".into(), value)],
            ..Report::default()
        }));
        self.run_pending();
    }

    /// Returns true if this node can leave: it announced that, holds nothing and its resources run elsewhere, or it has waited long
    /// enough.
    #[must_use]
    pub fn can_leave(&self) -> bool {
        let Some(Leaving { since, held, .. }) = &self.leaving else {
            return false;
        };
        let is_announced = self.has_announced_leave();
        let waited = self.now.since(*since);
        // Other nodes may be busy for a long time.
        let is_taken_over =
            || !self.planning.dirty && !held.iter().any(|id| self.is_at_work_on(id));
        let over = is_taken_over() || waited >= HANDOVER;
        let done = !self.is_settled() || is_announced && over;
        let holds = self.own.holdings().next().is_some();
        // Unmanaged resources may stay, as in Pacemaker. If only this node is in maintenance, other nodes would start
        // them as soon as it has left. Resources that couldn't be stopped may still get this node fenced.
        let base = &self.shared.base;
        let mut holdings = self.own.holdings();
        let is_left = holdings.all(|id| self.leases.is_held(id) || intent::is_unmanaged(base, id))
            && self.is_quorate()
            && is_announced
            && !self.planning.dirty
            && self.planning.transition.is_none()
            && waited >= LEFT
            && !fencing::is_stuck(&self.shared, self.me);
        let idle = done && self.local.is_idle() && (!holds || is_left) && !self.watchdog.is_armed();
        // Without quorum there is no plan, so unmanaged resources stay as they are.
        let is_stranded = !self.is_quorate()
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
        let own = self.shared.nodes.get(&self.me);
        own.is_none_or(|own| own.attributes.contains_key("shutdown"))
    }

    /// Refuses changes from now on, since this node leaves the ring. Until then agents may set attributes while they stop.
    pub fn finish_leaving(&mut self) {
        if let Some(leaving) = &mut self.leaving {
            leaving.gone = true;
        }
        let waiting: Vec<_> = self.asked.keys().copied().collect();
        for id in waiting {
            self.answer(id, Err(ChangeError::Leaving));
        }
    }

    pub(crate) fn has_left(&self) -> bool {
        self.leaving.as_ref().is_some_and(|leaving| leaving.gone)
    }

    /// Returns why this node can't leave: resources that couldn't be stopped, or that must not be. Other nodes would start them
    /// once it has left.
    fn leave_blocker(&self) -> Option<Event> {
        let leaving = self.leaving.as_ref();
        let waits = leaving.is_some_and(|leaving| self.now.since(leaving.since) >= LEFT);
        let is_idle =
            self.planning.transition.is_none() && !self.planning.dirty && self.local.is_idle();
        if !waits
            || !is_idle
            || !self.has_announced_leave()
            || self.can_leave()
            || !self.is_quorate()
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

    /// Reports once why this node can't leave.
    pub(crate) fn report_leave_blocker(&mut self) {
        let stays = self.leave_blocker();
        if let Some(leaving) = &mut self.leaving
            && !leaving.reported
            && let Some(stays) = stays
        {
            leaving.reported = true;
            self.event(stays);
        }
    }

    /// Describes why this node can't leave.
    pub(crate) fn leave_warning(&self) -> Option<String> {
        self.leave_blocker().as_ref().map(ToString::to_string)
    }
}
