//! Fencing: making sure that a node is off. One member asks the devices, and all members process the result.
//!
//! `guard` decides which nodes may be fenced, `request` handles an administrator's wish, `topology` chooses the devices,
//! `sequence` orders the requests, and `report` processes the results. `watchdog` takes over where no device can fence. `served` and `notes` hold warnings for `status`.

mod guard;
mod notes;
pub(super) mod report;
pub(super) mod request;
mod sequence;
pub(super) mod served;
pub(super) mod state;
mod supplies;
mod topology;
pub(super) mod watchdog;

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_cib::Cib;
use ringwright_cib::options::Setting;
use ringwright_totem::ring::timing::Timing;
use serde::{Deserialize, Serialize};

use super::Situation;
use super::device::{self, Device, FenceLevels, Plan};
use super::io::Output;
use super::local::GRACE;
use crate::config::{intent, options};
use crate::lease::Leases;
use crate::lease::others::Others;
use crate::lease::terms::Terms;
use crate::lease::vouch::Vouching;
use crate::local::Local;
use crate::resource::{Action, AttemptId, Execution, ExitCode, FenceOperation, Operation, Outcome};
use crate::shared::SharedState;
use crate::shared::status::Presence;
use crate::support::refusals;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};
use sequence::{FenceSequence, Next};
use state::Fencings;
use watchdog::Resetting;

pub use guard::NotFencedReason;
pub(super) use guard::{TERMINATE, is_stuck, judge, may_fence_online};
pub(super) use notes::Notes;
pub use notes::PastFencing;
pub(super) use report::FenceReport;
pub(super) use sequence::NotFenced;

/// Maximum pause between attempts. Pauses start at a second and double.
const PAUSE_MAX: Duration = Duration::from_mins(1);
/// Failure of a fencing whose devices report success while the node is still online. The machine may be about to go down.
const STILL_HEARD: &str = "its devices report success, but it is still online";
/// A node that sent something from outside the ring within this time is alive and trying to rejoin.
const CALL_VALID: Duration = Duration::from_secs(1);
/// Maximum time for a live node to rejoin before it is fenced after all: its resources run nowhere in the meantime.
const CALLS_MAX: Duration = Duration::from_secs(15);

/// Returns how long corosync takes to detect a lost node. This ring takes a tenth of that, and most interruptions are over by
/// then.
pub(super) fn late(timing: &Timing) -> Duration {
    timing.token() + timing.consensus()
}

/// A fencing that this node carries out.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Fence {
    /// Id by which the other members know it.
    id: AttemptId,
    step: Option<(u32, u32)>,
    /// True if the node was online when this began.
    heard: bool,
    begun: Instant,
    /// True if the node's process was started again since an agent was asked to act on it.
    restarted: bool,
    /// When the node was last heard from outside the ring.
    called: Option<Instant>,
    /// Devices that were last reported to have switched off a supply.
    reported_off: Vec<String>,
    sequence: FenceSequence,
    state: FenceState,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum FenceState {
    Waiting(Instant),
    /// Waits for proof that the ring was alive after this time. If this process was paused, the node may be back without its
    /// knowing.
    Proving(Instant),
    /// An agent was asked, and has to answer by this time.
    Asking(AttemptId, Instant),
    /// The devices reported success, and the ring has until this time to lose the node.
    Watching(Instant),
    /// No device has fenced the node, and its watchdog has to.
    Resetting(Resetting),
    Over {
        result: Result<(), NotFenced>,
        reported: bool,
    },
}

/// Plans how a node is fenced and by which member: one that can use the devices of the first level, preferably the one where the
/// first device runs. After each failure, another member takes its turn.
pub(super) fn plan(situation: &Situation<'_>, cib: &Cib, target: NodeId, name: &str) -> Plan {
    let shared = situation.shared;
    let others = situation.members.iter().filter(|node| **node != target);
    let mut members: Vec<NodeId> = others.copied().collect();
    if members.is_empty() {
        // Alone, a node can only fence itself.
        members.push(target);
    }
    let named: Vec<_> = members
        .iter()
        .filter_map(|node| Some((*node, shared.nodes.get(node)?.name.as_str())))
        .collect();
    let mut devices = device::devices(cib, &named, i64::try_from(shared.now).ok());
    let unrunnable = refusals::unrunnable(&shared.base);
    devices.retain(|device| !unrunnable.contains_key(&device.id));
    let levels: FenceLevels = match topology::levels(cib, name) {
        None => devices
            .into_iter()
            .map(|device| alloc::vec![device])
            .collect(),
        Some(levels) => {
            let device = |id: &String| devices.iter().find(|device| device.id == *id).cloned();
            // A level with a missing or disabled device can't be used.
            let level = |ids: &Vec<String>| ids.iter().map(device).collect::<Option<Vec<_>>>();
            levels.values().filter_map(level).collect()
        }
    };
    let usable = |node: &NodeId| {
        let may = |level: &&Vec<Device>| level.iter().all(|device| device.users.contains(node));
        levels.iter().filter(may).cloned().collect::<FenceLevels>()
    };
    let runs = |node: NodeId, levels: &FenceLevels| {
        let first = levels.first().and_then(|level| level.first());
        let status = shared.nodes.get(&node);
        first.is_some_and(|first| status.is_some_and(|s| s.holdings().any(|id| id == first.id)))
    };
    let able = members.iter().map(|node| (*node, usable(node)));
    let mut able: Vec<_> = able.filter(|(_, levels)| !levels.is_empty()).collect();
    able.sort_by_key(|(node, usable)| {
        (
            usable.first() != levels.first(),
            !runs(*node, usable),
            *node,
        )
    });
    let turn = shared
        .unfenced
        .get(&target)
        .map_or(0, |it| it.failures as usize);
    let (by, mut levels) = match able.len() {
        0 => (members[0], FenceLevels::new()),
        count => able.swap_remove(turn % count),
    };
    // Rules may give a device different parameters on each node.
    let user = named.iter().filter(|(node, _)| *node == by);
    let user: Vec<_> = user.copied().collect();
    let own = device::devices(cib, &user, i64::try_from(shared.now).ok());
    for device in levels.iter_mut().flatten() {
        if let Some(own) = own.iter().find(|own| own.id == device.id) {
            device.parameters.clone_from(&own.parameters);
        }
    }
    Plan {
        by,
        levels,
        head_start: head_start(situation, target),
    }
}

/// Returns the target's head start. A node that was never seen may be about to start. If both halves of a cluster could fence
/// each other, the one with the more important resources is fenced later: `priority-fencing-delay`.
fn head_start(situation: &Situation<'_>, target: NodeId) -> Duration {
    let (shared, base) = (situation.shared, &situation.shared.base);
    let seen = shared
        .nodes
        .values()
        .filter(|status| status.presence != Presence::Unseen);
    let all = seen.count();
    if shared
        .nodes
        .get(&target)
        .is_none_or(|status| status.presence == Presence::Unseen)
    {
        return base.setting("dc-deadtime").time();
    }
    if situation.heard.contains(&target) || situation.members.len() * 2 > all {
        return Duration::ZERO;
    }
    let priorities = shared.nodes.iter().map(|(node, status)| {
        let held = status
            .resources
            .iter()
            .filter(|(_, history)| history.may_hold());
        let held = held.map(|(id, history)| intent::priority(base, id, history.is_promoted()));
        (*node, held.sum::<i64>())
    });
    let priorities: Vec<_> = priorities.collect();
    let most = priorities.iter().map(|(_, priority)| *priority).max();
    let is_most = |(node, priority): &(NodeId, i64)| *node == target && Some(*priority) == most;
    let alike = priorities
        .iter()
        .all(|(_, priority)| Some(*priority) == most);
    if alike || !priorities.iter().any(is_most) {
        return Duration::ZERO;
    }
    base.setting("priority-fencing-delay").time()
}

/// Answers actions on a device's resource that need no agent. A device runs nowhere, so there is nothing to
/// find and nothing to stop. Its start and its monitor ask the agent whether the device responds.
pub(super) fn answer(action: &Action) -> Option<Outcome> {
    let asks = matches!(action.operation, Operation::Start | Operation::Monitor);
    if !action.agent.is_device() || asks && !action.is_probe() {
        return None;
    }
    Some(Outcome::done(if action.is_probe() {
        ExitCode::NotRunning
    } else {
        ExitCode::Ok
    }))
}

impl Plan {
    /// Returns the maximum time it may take.
    pub(super) fn time_limit(&self) -> Duration {
        let timeout = Setting::new("stonith-timeout", None).time();
        let device = |device: &Device| device.time_limit(timeout) * 3 + device.delay("").1;
        let all = self.levels.iter().flatten().map(device);
        all.sum::<Duration>() + self.head_start + timeout
    }
}

impl Fence {
    /// Returns true if the node is alive and may soon be back.
    fn is_awaited(&self, now: Instant) -> bool {
        let calls = self.called.is_some_and(|called| now < called + CALL_VALID);
        calls && now < self.begun + CALLS_MAX
    }
}

/// Carries out the fencings that plans have assigned to this node.
pub(crate) struct Fencer<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration, and the status of the targets.
    pub(crate) shared: &'a SharedState,
    /// Evidence that this node's ring is alive.
    pub(crate) leases: &'a Leases,
    /// Tells how long the ring needs to lose a node.
    pub(crate) terms: &'a Terms,
    /// Tells since when a target has been silent.
    pub(crate) others: &'a Others,
    /// Tells whether this ring is a majority.
    pub(crate) vouching: &'a Vouching,
    /// Numbers the requests to the executor.
    pub(crate) local: &'a mut Local,
    /// The fencings in progress.
    pub(crate) fencing: &'a mut Fencings,
    /// Takes requests to fence agents, and reports to the members.
    pub(crate) out: &'a mut Effects,
}

impl Fencer<'_> {
    /// Starts to fence a node.
    pub(crate) fn fence(
        &mut self,
        step: (u32, u32),
        target: NodeId,
        operation: FenceOperation,
        plan: Plan,
    ) {
        if let Some(fence) = self.fencing.own.get_mut(&target) {
            // Already in progress: it took longer than the members waited.
            fence.step = Some(step);
            return;
        }
        let name = self
            .shared
            .nodes
            .get(&target)
            .map(|status| status.name.clone());
        let name = name.unwrap_or_default();
        let timeout = self.shared.base.setting("stonith-timeout").period();
        let heard = self.cx.hears(target);
        let (begun, late) = if heard {
            (self.cx.now, Duration::ZERO)
        } else {
            // Neither a failed attempt nor an earlier request shortens the wait.
            let lost = *self.fencing.lost_since.entry(target).or_insert(self.cx.now);
            // This node may have missed the target earlier than the others, while it was cut off itself.
            let lost = lost.max(self.others.steady_since());
            (
                lost,
                self.fencing.late.saturating_sub(self.cx.now.since(lost)),
            )
        };
        let head_start = plan.head_start.max(late);
        let mut sequence = FenceSequence::new(&name, operation, plan.levels, timeout, head_start);
        sequence.name_disabled(&device::disabled(&self.shared.base));
        let fence = Fence {
            id: self.local.next_attempt(),
            step: Some(step),
            heard,
            begun,
            restarted: false,
            called: None,
            reported_off: Vec::new(),
            sequence,
            state: FenceState::Waiting(self.cx.now),
        };
        self.fencing.own.insert(target, fence);
        self.continue_fencing(target);
    }

    /// Takes the next step of a fencing. Switching the node off first needs proof that the ring is alive.
    fn continue_fencing(&mut self, target: NodeId) {
        self.advance_fencing(target, false);
    }

    fn advance_fencing(&mut self, target: NodeId, is_proven: bool) {
        let (now, heard) = (self.cx.now, self.cx.hears(target));
        let Some(fence) = self.fencing.own.get_mut(&target) else {
            return;
        };
        match fence.sequence.next() {
            Next::Ask(request) if request.operation.stops_target() && !is_proven => {
                fence.state = FenceState::Proving(now);
            }
            Next::Ask(request) => {
                let attempt = self.local.next_attempt();
                let deadline = now + fence.sequence.time_limit() + GRACE;
                fence.state = FenceState::Asking(attempt, deadline);
                self.out.push(Output::Fence { attempt, request });
            }
            Next::Wait(least, most) => {
                // Two nodes that fence each other must wait for different times.
                let spread =
                    u64::try_from(most.saturating_sub(least).as_nanos()).unwrap_or(u64::MAX);
                let mixed =
                    super::codec::fnv(format!("{} {}", self.cx.me, now.as_nanos()).as_bytes());
                let more = mixed.checked_rem(spread).unwrap_or(0);
                fence.state = FenceState::Waiting(now + least + Duration::from_nanos(more));
            }
            Next::Over => {
                fence.state = match fence.sequence.result() {
                    // The ring needs this long to notice that the node is gone.
                    Ok(()) if heard && !fence.restarted => {
                        FenceState::Watching(now + self.terms.outage() * 2)
                    }
                    Err(devices) if options::watchdog(&self.shared.base).is_some() => {
                        FenceState::Resetting(Resetting {
                            devices,
                            asked: None,
                        })
                    }
                    result => FenceState::Over {
                        result,
                        reported: false,
                    },
                };
            }
        }
    }

    /// Handles a fence agent's answer. Returns true if the attempt belongs to a fencing.
    pub(crate) fn on_answer(&mut self, attempt: AttemptId, outcome: &Outcome) -> bool {
        let asked =
            |fence: &Fence| matches!(fence.state, FenceState::Asking(asked, _) if asked == attempt);
        let found = self.fencing.own.iter_mut().find(|(_, fence)| asked(fence));
        let Some((target, fence)) = found.map(|(target, fence)| (*target, fence)) else {
            return false;
        };
        let reported = |sequence: &FenceSequence| {
            let goes_on = sequence.next() != Next::Over;
            let failure = sequence.failure().filter(|_| goes_on);
            failure.or(sequence.unrestored()).map(ToString::to_string)
        };
        let before = reported(&fence.sequence);
        fence.sequence.on_answer(outcome);
        let news = reported(&fence.sequence).filter(|why| before.as_ref() != Some(why));
        if let Some(why) = news
            && self.cx.is_greeted()
        {
            self.out.send(&Message::FenceFailed { target, why });
        }
        self.continue_fencing(target);
        true
    }

    /// Handles deadlines that have passed, and reports results to the other members.
    pub(crate) fn poll(&mut self) {
        let targets: Vec<_> = self.fencing.own.keys().copied().collect();
        for target in targets {
            let (now, heard) = (self.cx.now, self.cx.hears(target));
            let may_fence = may_fence_online(self.shared, target);
            let is_well = heard && !may_fence;
            let alive = self.leases.evidence_of(self.cx.ring.id);
            let Some(fence) = self.fencing.own.get_mut(&target) else {
                continue;
            };
            match fence.state {
                FenceState::Waiting(until) if until <= now => {
                    fence.state = FenceState::Proving(now);
                }
                FenceState::Proving(_) if !may_fence && fence.is_awaited(now) => {
                    fence.state = FenceState::Waiting(now + CALL_VALID);
                }
                FenceState::Proving(since) if alive.is_some_and(|alive| alive >= since) => {
                    // Last check before an agent acts on the node.
                    if is_well {
                        fence.sequence.spare(false);
                    } else {
                        fence.sequence.on_wait_over();
                    }
                    self.advance_fencing(target, true);
                }
                FenceState::Asking(_, until) if until <= now => {
                    let reason = "the fence agent did not answer";
                    let late = Outcome::failed(Execution::TimedOut, ExitCode::Error, reason);
                    fence.sequence.on_answer(&late);
                    self.continue_fencing(target);
                }
                FenceState::Resetting(ref wait) => {
                    let wait = wait.clone();
                    let state = self.await_reset(target, wait);
                    self.fencing
                        .own
                        .entry(target)
                        .and_modify(|fence| fence.state = state);
                }
                FenceState::Watching(_) if !heard || fence.restarted => {
                    fence.state = FenceState::Over {
                        result: Ok(()),
                        reported: false,
                    };
                }
                FenceState::Watching(until) if until <= now => {
                    let why = STILL_HEARD.to_string();
                    fence.state = FenceState::Over {
                        result: Err(NotFenced { why, nobody: false }),
                        reported: false,
                    };
                }
                _ => {}
            }
        }
        self.report_supplies();
        self.report_fenced();
        self.restore_supplies();
    }

    /// Reports results to the other members, again after each membership change until they have received them.
    fn report_fenced(&mut self) {
        // Earlier, it isn't known which nodes were restarted.
        if !self.cx.is_settled() {
            return;
        }
        let members = self.cx.members().to_vec();
        let mut messages = Vec::new();
        for (target, fence) in &mut self.fencing.own {
            if let FenceState::Over { result, reported } = &mut fence.state
                && !core::mem::replace(reported, true)
            {
                // The devices' report is about the process that ran when they were asked.
                let untrue = match (fence.restarted, members.contains(target)) {
                    (false, true) => Some("it is already back"),
                    (true, false) => Some("it came back, and was lost again"),
                    _ => None,
                };
                if let Some(why) = untrue.filter(|_| result.is_ok()) {
                    let why = why.to_string();
                    *result = Err(NotFenced { why, nobody: false });
                }
                let failure = result.as_ref().err();
                messages.push(Message::Fenced {
                    step: fence.step,
                    target: *target,
                    failure: failure.map(|failure| failure.why.clone()),
                    attempt: fence.id.0,
                    nobody: failure.is_some_and(|failure| failure.nobody),
                });
            }
        }
        for message in &messages {
            self.out.send(message);
        }
    }

    /// Spares nodes that were offline and are back.
    pub(crate) fn spare_returned(&mut self) {
        let back = self.fencing.own.iter().filter(|(target, fence)| {
            let is_over = matches!(
                fence.state,
                FenceState::Watching(_) | FenceState::Over { .. }
            );
            !fence.heard && !is_over && self.cx.hears(**target)
        });
        let back: Vec<_> = back.map(|(target, _)| *target).collect();
        for target in back {
            self.spare(target);
        }
    }

    /// Nodes have joined as new processes. A device that acted on one of them may report that only now.
    pub(crate) fn note_restarted(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            let fence = self.fencing.own.get_mut(node);
            if let Some(fence) = fence.filter(|fence| fence.sequence.has_begun()) {
                fence.restarted = true;
                self.spare(*node);
            }
        }
    }

    /// Stops fencing a node, apart from requests in progress.
    fn spare(&mut self, target: NodeId) {
        if let Some(fence) = self.fencing.own.get_mut(&target) {
            let is_asked = matches!(fence.state, FenceState::Asking(..));
            fence.sequence.spare(is_asked);
            if matches!(fence.state, FenceState::Waiting(_) | FenceState::Proving(_)) {
                self.continue_fencing(target);
            }
        }
    }

    /// The membership has changed. Fencings that have begun complete, and the other members wait for them; everything else is planned
    /// again.
    pub(crate) fn on_members(&mut self) {
        self.spare_returned();

        self.fencing.notes.failures.clear();
        self.fencing.retry_at = None;

        self.fencing.own.retain(|_, fence| {
            fence.step = None;
            fence.reported_off.clear();
            match &mut fence.state {
                FenceState::Over { result, reported } => {
                    *reported = false;
                    result.is_ok()
                }
                FenceState::Asking(attempt, _) if !fence.sequence.has_begun() => {
                    self.out.push(Output::Cancel(*attempt));
                    false
                }
                _ => fence.sequence.has_begun(),
            }
        });
    }
}
