//! Begins and ends transitions, and carries out the steps that need no agent.
//!
//! This module also sends the announcements that only the DC (designated controller) makes: that a
//! step is overdue, and that it is time to plan again.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use super::state::Planning;
use super::{PlanResult, plan};
use crate::fencing::state::Fencings;
use crate::graph::{Graph, Limits, Step, Transition, Work};
use crate::io::{AbandonReason, Event};
use crate::lease::wait_of;
use crate::local::delay::delay;
use crate::local::pause::PAUSE_MAX;
use crate::local::{ANSWER_GRACE, JobQueue};
use crate::shared::SharedState;
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::membership::View;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId, PlanInput};

/// The pause after too many consecutive plans that end at once.
const PLANS_PAUSE: Duration = Duration::from_secs(10);

/// How many transitions in a row may be abandoned because a node attribute changed. The next
/// transition runs to its end. Otherwise an agent that sets an attribute in each `notify` would
/// block everything else.
const ATTRIBUTE_ABORTS_MAX: u32 = 3;

/// Maximum time for a report to pass through the ring before the DC declares an action overdue.
const REPORT_MAX: Duration = Duration::from_secs(30);

impl Planning {
    /// Notes that a new plan is needed, and abandons the current transition. Returns false if there
    /// is no transition, or if it has to run to its end.
    pub(crate) fn abandon(&mut self, cx: &Context, why: AbandonReason) -> bool {
        self.needs_plan = true;
        let disturbed = cx.view.as_ref().map_or(0, |view| view.attribute_aborts);
        if why == AbandonReason::Attribute && disturbed >= ATTRIBUTE_ABORTS_MAX {
            return false;
        }
        let Some(transition) = &mut self.transition else {
            return false;
        };
        transition.abandon(why);
        true
    }

    /// Returns when the DC has to make its next announcement.
    pub(crate) fn dc_timeout(
        &self,
        cx: &Context,
        shared: &SharedState,
        fencing: &Fencings,
    ) -> Option<Instant> {
        if cx.dc() != Some(cx.me) || !cx.is_settled() {
            return None;
        }
        let untold = self
            .running()
            .filter(|(number, ..)| !self.reported_overdue.contains(number));
        let overdue = untold.map(|(_, step, since)| since + time_limit(shared, step));
        let recheck = self.recheck.map(|at| cx.at_unix(at));
        let others = [recheck, fencing.retry_at, self.unfinished.proceed_timeout()];
        overdue.chain(others.into_iter().flatten()).min()
    }

    /// If this node is the DC, sends the announcements that are due: overdue steps, the end of the
    /// wait for results, and the time.
    pub(crate) fn announce_as_dc(
        &mut self,
        cx: &Context,
        shared: &SharedState,
        fencing: &mut Fencings,
        out: &mut Effects,
    ) {
        if cx.dc() != Some(cx.me) || !cx.is_settled() {
            return;
        }
        self.unfinished.announce_proceed(cx, out);
        let late = self.running().filter(|(number, step, since)| {
            let is_reported = self.reported_overdue.contains(number);
            !is_reported && *since + time_limit(shared, step) <= cx.now
        });
        let late: Vec<_> = late.map(|(number, ..)| number).collect();
        for step in late {
            out.send(&Message::Overdue { step });
            self.reported_overdue.insert(step);
        }
        let retries = fencing.retry_at.is_some_and(|at| at <= cx.now);
        if retries || self.recheck.is_some_and(|at| cx.at_unix(at) <= cx.now) {
            (self.recheck, fencing.retry_at) = (None, None);
            out.send(&Message::Tick {
                now: cx.unix_seconds(),
            });
        }
    }
}

/// Makes plans, begins and ends transitions, and carries out the steps that need no agent.
pub(crate) struct TransitionHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The input for plans. Steps edit the status of nodes in it.
    pub(crate) shared: &'a mut SharedState,
    /// This node's status, which steps edit in the same way.
    pub(crate) own: &'a mut NodeStatus,
    /// The transitions.
    pub(crate) planning: &'a mut Planning,
    /// This node's recurring operations, which steps cancel.
    pub(crate) local: &'a mut JobQueue,
    /// The output queues, which take events, and requests to the executor.
    pub(crate) out: &'a mut Effects,
}

impl TransitionHandler<'_> {
    /// Makes a plan; `None` without a membership.
    pub(crate) fn make_plan(&self) -> Option<PlanResult> {
        let busy = self.planning.unfinished.busy_resources(self.cx);
        let (view, dc) = (self.cx.view.as_ref()?, self.cx.dc()?);
        let planned = plan(&PlanInput {
            shared: self.shared,
            quorate: view.is_quorate(),
            dc,
            members: &view.id.members,
            ring_members: &self.cx.ring.members,
            features: view.protocol_versions(),
            busy: &busy,
        });
        Some(planned.unwrap_or_else(|why| PlanResult {
            errors: BTreeSet::from([why]),
            ..PlanResult::default()
        }))
    }

    /// Reports what a plan can't do, and notes when to plan again. Returns true if the plan has
    /// steps.
    pub(crate) fn accept_plan(&mut self, graph: &Graph, impossible: BTreeSet<String>) -> bool {
        for why in &impossible {
            if !self.planning.errors.contains(why) {
                self.out.event(Event::NotPlaced(why.clone()));
            }
        }
        self.planning.errors = impossible;
        self.planning.recheck = graph.recheck;
        if graph.steps.is_empty() {
            if self.planning.unfinished.busy_resources(self.cx).is_empty() {
                self.shared.handovers.clear();
            }
            return false;
        }
        true
    }

    /// Makes the steps of a plan the current transition.
    pub(crate) fn begin_transition(&mut self, graph: Graph) {
        self.shared.transition = self.shared.transition.wrapping_add(1);
        let transition = self.shared.transition;
        let steps = graph.steps.len();
        let limits = self.limits();
        self.planning.transition = Some(Transition::new(transition, graph, limits));
        self.out.event(Event::Planned { transition, steps });
    }

    /// Returns the limits on concurrent actions.
    fn limits(&self) -> Limits {
        let config = &self.shared.config;
        let limit = config.setting("node-action-limit").limit();
        let jobs = self.cx.view.iter().flat_map(View::job_limits);
        let own = |jobs: u32| {
            if jobs == 0 {
                crate::DEFAULT_JOBS
            } else {
                jobs as usize
            }
        };
        Limits {
            all: config.setting("batch-limit").limit(),
            nodes: jobs
                .map(|(node, jobs)| (node, limit.unwrap_or_else(|| own(jobs))))
                .collect(),
            migrations: config.setting("migration-limit").limit(),
        }
    }

    /// Pauses planning. An endless series of plans would block this node, including its ring.
    /// Returns the end of the pause.
    pub(crate) fn plan_later(&mut self) -> Instant {
        let why = "each plan needs another at once; planning again in 10 s".to_string();
        self.out.event(Event::NotPlaced(why.clone()));
        self.planning.errors.insert(why);
        self.cx.now + PLANS_PAUSE
    }

    /// Carries out and ends a step that needs no agent.
    pub(crate) fn apply_step(&mut self, number: u32, step: &Step) {
        match &step.work {
            Work::Pseudo(_) => {}
            Work::Cancel {
                node,
                resource,
                key,
            } => {
                self.forget_record(*node, resource, key);
                if *node == self.cx.me {
                    let ended = self.local.cancel_recurring(resource, |name| name == *key);
                    self.out.emit(ended);
                }
            }
            Work::ClearFailCount { node, resource } => {
                let forgive = |status: &mut NodeStatus| status.clear_failures(Some(resource));
                if let Some(status) = self.shared.nodes.get_mut(node) {
                    forgive(status);
                }
                if *node == self.cx.me {
                    forgive(self.own);
                }
                // Plan again: a resource that had failed can be started now.
                self.planning.needs_plan = true;
            }
            Work::DeleteHistory { node, resource } => {
                if let Some(status) = self.shared.nodes.get_mut(node) {
                    status.resources.remove(resource);
                }
                if *node == self.cx.me {
                    self.own.resources.remove(resource);
                }
            }
            Work::Agent { .. } | Work::Fence { .. } => return,
        }
        self.planning.end_step(number, step);
    }

    /// Removes the history record `key`, such as `monitor_30000`, of a resource on a node.
    fn forget_record(&mut self, node: NodeId, resource: &str, key: &str) {
        let forget = |status: &mut NodeStatus| {
            if let Some(history) = status.resources.get_mut(resource) {
                history.forget(key);
            }
        };
        if let Some(status) = self.shared.nodes.get_mut(&node) {
            forget(status);
        }
        if node == self.cx.me {
            forget(self.own);
        }
    }

    /// Forgets what only mattered until the end of a transition.
    pub(crate) fn forget_transition(&mut self, abandoned: Option<AbandonReason>) {
        if self.planning.unfinished.is_empty() {
            self.planning.reported_overdue.clear();
        }
        if abandoned.is_none() && self.planning.unfinished.busy_resources(self.cx).is_empty() {
            // No node has taken these resources over. A node that starts one of them later isn't
            // the direct successor of its last holder.
            self.shared.handovers.clear();
        }
    }
}

/// Returns how long a step may take before it is declared overdue.
fn time_limit(shared: &SharedState, step: &Step) -> Duration {
    let own = match &step.work {
        // A step may legitimately wait before its agent runs: for the pause after failures, for its
        // `start-delay`, and for the leases of other nodes.
        Work::Agent { action, .. } => action.timeout + PAUSE_MAX + delay(action, shared.now),
        Work::Fence { plan, .. } => plan.time_limit(),
        _ => Duration::ZERO,
    };
    let lease = wait_of(shared.longest_lease());
    own + lease * 2 + ANSWER_GRACE * 2 + REPORT_MAX
}
