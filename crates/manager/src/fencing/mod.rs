//! Fencing (Pacemaker's STONITH): making sure that a node is off before its resources start
//! elsewhere. One member asks the fence devices, and all members process the result.
//!
//! This file chooses that member and drives its fencings. `guard` decides which nodes may be
//! fenced, and `request` handles an administrator's request to fence a node. `topology` chooses the
//! devices, `sequence` orders the requests to them, and `report` processes the results. `watchdog`
//! takes over where no device can fence. `served` and `notes` produce warnings for `status`.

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

use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::options::Setting;
use ringwright_scheduler::node_priorities;
use ringwright_totem::ring::timing::Timing;

use super::PlanInput;
use super::device::{self, Device, FenceLevels, FencePlan};
use super::io::Output;
use super::local::ANSWER_GRACE;
use crate::config::options;
use crate::lease::Leases;
use crate::lease::acks::LeaseAcks;
use crate::lease::peers::PeerLeases;
use crate::lease::policy::OwnLeasePolicy;
use crate::local::JobQueue;
use crate::resource::{Action, AttemptId, Execution, ExitCode, FenceOperation, Operation, Outcome};
use crate::shared::SharedState;
use crate::shared::status::Presence;
use crate::support::refusals;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};
use sequence::{FenceSequence, NextStep};
use state::Fencings;
use watchdog::PendingReset;

pub use guard::NotFencedReason;
pub(super) use guard::{TERMINATE, check_target, has_failed_stop, may_fence_online};
pub(super) use notes::FencingNotes;
pub use notes::PastFencing;
pub(super) use report::FenceReport;
pub(super) use sequence::NotFenced;

/// The longest pause between two attempts to fence a node. The pause starts at one second and
/// doubles.
const PAUSE_MAX: Duration = Duration::from_mins(1);
/// The failure message for a fencing whose devices report success while the node is still online.
/// The machine may be about to go down.
const STILL_ONLINE: &str = "its devices report success, but it is still online";
/// A node outside the ring counts as alive and trying to rejoin if it has sent a message within
/// this time.
const RECENTLY_HEARD: Duration = Duration::from_secs(1);
/// How long a node that is trying to rejoin is spared before it is fenced anyway. Its resources run
/// nowhere in the meantime.
const REJOIN_WAIT_MAX: Duration = Duration::from_secs(15);

/// Returns how long corosync takes to detect a lost node: `token` + `consensus`. Fast failure
/// detection takes about a tenth of that, but fencing waits the full time, because most
/// interruptions are over by then.
pub(super) fn corosync_detection_time(timing: &Timing) -> Duration {
    timing.token() + timing.consensus()
}

/// A fencing that this node carries out.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct ActiveFencing {
    /// The id under which this fencing is reported to the other members.
    id: AttemptId,
    /// The transition number and step number that wait for this fencing; `None` after a membership
    /// change.
    step: Option<(u32, u32)>,
    /// True if the target was online when the fencing began.
    was_online: bool,
    /// When the target was lost, or when the fencing began if the target was online.
    begun: Instant,
    /// True if the target's process has restarted since a fence agent was asked to act on it.
    restarted: bool,
    /// When the target last sent a message from outside the ring.
    last_heard: Option<Instant>,
    /// The ids of the devices that this node last reported as having switched off one of the
    /// target's power supplies.
    reported_off: Vec<String>,
    /// The requests to the devices, and how far they have got.
    sequence: FenceSequence,
    state: FenceState,
}

/// What a fencing is waiting for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum FenceState {
    /// Waits until this time, for a configured delay or between two attempts.
    Waiting(Instant),
    /// Waits for evidence that the ring was alive after this time. If this process was paused, the
    /// target may be back without this node knowing it.
    AwaitingToken(Instant),
    /// A fence agent was asked with this attempt id, and has to answer by this time.
    Asking(AttemptId, Instant),
    /// The devices reported success, and the target has to drop out of the ring by this time.
    AwaitingDeparture(Instant),
    /// No device has fenced the node, and its watchdog has to.
    Resetting(PendingReset),
    /// The fencing has ended.
    Over {
        result: Result<(), NotFenced>,
        /// True if the result was sent to the current membership.
        reported: bool,
    },
}

/// Plans how `target`, which is called `name`, is fenced and by which member.
///
/// The member must be able to use the devices of the first level, and is preferably the member on
/// which the first device's resource runs. After each failure, another member takes its turn.
pub(super) fn plan(situation: &PlanInput<'_>, cib: &Cib, target: NodeId, name: &str) -> FencePlan {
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
    let unrunnable = refusals::unrunnable(&shared.config);
    devices.retain(|device| !unrunnable.contains_key(&device.id));
    let levels: FenceLevels = match topology::levels(cib, name) {
        // Without a fencing topology, each device is a level of its own.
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
        first
            .is_some_and(|first| status.is_some_and(|s| s.possibly_held().any(|id| id == first.id)))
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
        .map_or(0, |unfenced| unfenced.failures as usize);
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
    FencePlan {
        by,
        levels,
        extra_delay: extra_delay(situation, target, name),
    }
}

/// Returns the extra delay before `target` is fenced.
///
/// A node that was never seen may be about to start, and gets `dc-deadtime`. If both halves of a
/// split cluster could fence each other, the node with the more important resources gets
/// `priority-fencing-delay`, so that it wins the race.
fn extra_delay(situation: &PlanInput<'_>, target: NodeId, name: &str) -> Duration {
    let (shared, config) = (situation.shared, &situation.shared.config);
    if is_unseen(shared, target) {
        return config.setting("dc-deadtime").time();
    }
    let delay = config.setting("priority-fencing-delay").time();
    if delay.is_zero() || !may_be_race(shared, situation.ring_members, target) {
        return Duration::ZERO;
    }
    let now = i64::try_from(shared.now).unwrap_or(i64::MAX);
    // Not the scheduler's input, in which a lost node has already released its leased resources.
    let cib = shared.cib(situation.quorate, Some(situation.dc));
    let priorities = node_priorities(&cib, now);
    let (lowest, highest) = (priorities.values().min(), priorities.values().max());
    if lowest != highest && priorities.get(name) == highest {
        delay
    } else {
        Duration::ZERO
    }
}

/// Returns true if no member has seen the node since the cluster started.
fn is_unseen(shared: &SharedState, node: NodeId) -> bool {
    let status = shared.nodes.get(&node);
    status.is_none_or(|status| status.presence == Presence::Unseen)
}

/// Returns true if the target may be fencing this ring's nodes at the same time: it is off the
/// ring, and the ring has at most half of the nodes.
fn may_be_race(shared: &SharedState, ring_members: &[NodeId], target: NodeId) -> bool {
    let here = shared
        .nodes
        .keys()
        .filter(|node| ring_members.contains(node));
    !ring_members.contains(&target) && here.count() * 2 <= shared.nodes.len()
}

/// Returns the outcome of an action on a fence device's resource that needs no agent, or `None` if
/// the agent has to run.
///
/// A fence device doesn't run on a node, so a probe finds nothing and a stop has nothing to do.
/// Only its start and its recurring monitor ask the agent whether the device responds.
pub(super) fn outcome_without_agent(action: &Action) -> Option<Outcome> {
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

impl FencePlan {
    /// Returns the longest time that carrying out the plan may take.
    pub(super) fn time_limit(&self) -> Duration {
        let timeout = Setting::new("stonith-timeout", None).time();
        let device = |device: &Device| device.time_limit(timeout) * 3 + device.delay("").1;
        let all = self.levels.iter().flatten().map(device);
        all.sum::<Duration>() + self.extra_delay + timeout
    }
}

impl ActiveFencing {
    /// Returns true if the target is alive outside the ring, and still has time to rejoin.
    fn may_rejoin(&self, now: Instant) -> bool {
        let calls = self
            .last_heard
            .is_some_and(|called| now < called + RECENTLY_HEARD);
        calls && now < self.begun + REJOIN_WAIT_MAX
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
    /// This node's lease policy, which tells how long the ring needs to notice that a node is gone.
    pub(crate) lease_policy: &'a OwnLeasePolicy,
    /// What is known about the other nodes' leases, which tells since when a target has been
    /// silent.
    pub(crate) peer_leases: &'a PeerLeases,
    /// The lease acknowledgements, which tell whether this ring has a majority of the votes.
    pub(crate) lease_acks: &'a LeaseAcks,
    /// This node's job queue, which numbers the requests to the executor.
    pub(crate) local: &'a mut JobQueue,
    /// The fencings in progress.
    pub(crate) fencing: &'a mut Fencings,
    /// The output queues, which take requests to fence agents, and reports to the members.
    pub(crate) out: &'a mut Effects,
}

impl Fencer<'_> {
    /// Starts to fence `target`, for the step with this transition number and step number.
    pub(crate) fn fence(
        &mut self,
        step: (u32, u32),
        target: NodeId,
        operation: FenceOperation,
        plan: FencePlan,
    ) {
        if let Some(fence) = self.fencing.own.get_mut(&target) {
            // The fencing is already in progress, because it has outlasted the step that asked for
            // it. The new step waits for the same fencing.
            fence.step = Some(step);
            return;
        }
        let name = self
            .shared
            .nodes
            .get(&target)
            .map(|status| status.name.clone());
        let name = name.unwrap_or_default();
        let timeout = self.shared.config.setting("stonith-timeout").period();
        let heard = self.cx.is_online(target);
        let (begun, late) = if heard {
            (self.cx.now, Duration::ZERO)
        } else {
            // A lost node has a fixed time to come back, counted from its loss. Neither a failed
            // attempt nor an earlier request shortens that time.
            let lost = *self.fencing.lost_since.entry(target).or_insert(self.cx.now);
            // This node may have lost the target earlier than the others did, while this node was
            // cut off itself.
            let lost = lost.max(self.peer_leases.majority_since());
            (
                lost,
                self.fencing
                    .corosync_detection_time
                    .saturating_sub(self.cx.now.since(lost)),
            )
        };
        let head_start = if is_unseen(self.shared, target) {
            // Both times are there to let the node appear, so they run together.
            plan.extra_delay.max(late)
        } else {
            // Both sides of a fence race wait for `late`, so only a delay on top gives a lead.
            plan.extra_delay + late
        };
        let mut sequence = FenceSequence::new(&name, operation, plan.levels, timeout, head_start);
        sequence.name_disabled(&device::disabled(&self.shared.config));
        let fence = ActiveFencing {
            id: self.local.next_attempt(),
            step: Some(step),
            was_online: heard,
            begun,
            restarted: false,
            last_heard: None,
            reported_off: Vec::new(),
            sequence,
            state: FenceState::Waiting(self.cx.now),
        };
        self.fencing.own.insert(target, fence);
        self.continue_fencing(target);
    }

    /// Takes the next step of a fencing. A request that switches the target off first waits for
    /// evidence that the ring is alive.
    fn continue_fencing(&mut self, target: NodeId) {
        self.advance_fencing(target, false);
    }

    /// Takes the next step of a fencing. `is_proven` is true if the token has just shown that the
    /// ring is alive.
    fn advance_fencing(&mut self, target: NodeId, is_proven: bool) {
        let (now, heard) = (self.cx.now, self.cx.is_online(target));
        let Some(fence) = self.fencing.own.get_mut(&target) else {
            return;
        };
        match fence.sequence.next() {
            NextStep::Ask(request) if request.operation.stops_target() && !is_proven => {
                fence.state = FenceState::AwaitingToken(now);
            }
            NextStep::Ask(request) => {
                let attempt = self.local.next_attempt();
                let deadline = now + fence.sequence.time_limit() + ANSWER_GRACE;
                fence.state = FenceState::Asking(attempt, deadline);
                self.out.push(Output::Fence { attempt, request });
            }
            NextStep::Wait(least, most) => {
                // Two nodes that fence each other must wait for different times. The core has no
                // random numbers, so a hash of the node id and the time is used.
                let spread =
                    u64::try_from(most.saturating_sub(least).as_nanos()).unwrap_or(u64::MAX);
                let mixed =
                    super::codec::fnv(format!("{} {}", self.cx.me, now.as_nanos()).as_bytes());
                let more = mixed.checked_rem(spread).unwrap_or(0);
                fence.state = FenceState::Waiting(now + least + Duration::from_nanos(more));
            }
            NextStep::Over => {
                fence.state = match fence.sequence.result() {
                    // The target is still on the ring. The ring needs this long to notice that it
                    // is gone.
                    Ok(()) if heard && !fence.restarted => {
                        FenceState::AwaitingDeparture(now + self.lease_policy.outage_bound() * 2)
                    }
                    Err(devices) if options::watchdog_timeout(&self.shared.config).is_some() => {
                        FenceState::Resetting(PendingReset {
                            device_failure: devices,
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
        let asked = |fence: &ActiveFencing| matches!(fence.state, FenceState::Asking(asked, _) if asked == attempt);
        let found = self.fencing.own.iter_mut().find(|(_, fence)| asked(fence));
        let Some((target, fence)) = found.map(|(target, fence)| (*target, fence)) else {
            return false;
        };
        let reported = |sequence: &FenceSequence| {
            let goes_on = sequence.next() != NextStep::Over;
            let failure = sequence.failure().filter(|_| goes_on);
            failure.or(sequence.unrestored()).map(ToString::to_string)
        };
        let before = reported(&fence.sequence);
        fence.sequence.on_answer(outcome);
        let news = reported(&fence.sequence).filter(|why| before.as_ref() != Some(why));
        if let Some(why) = news
            && self.cx.has_sent_hello()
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
            let (now, heard) = (self.cx.now, self.cx.is_online(target));
            let may_fence = may_fence_online(self.shared, target);
            let is_well = heard && !may_fence;
            // In a fence race, the configured delays must decide. Waiting for the target to rejoin
            // would hold up the side that should win, or let both sides act at the same time.
            let is_race = !self.lease_acks.is_majority_required()
                && may_be_race(self.shared, &self.cx.ring.members, target);
            let alive = self.leases.evidence_of(self.cx.ring.id);
            let Some(fence) = self.fencing.own.get_mut(&target) else {
                continue;
            };
            match fence.state {
                FenceState::Waiting(until) if until <= now => {
                    fence.state = FenceState::AwaitingToken(now);
                }
                FenceState::AwaitingToken(_) if !may_fence && !is_race && fence.may_rejoin(now) => {
                    fence.state = FenceState::Waiting(now + RECENTLY_HEARD);
                }
                FenceState::AwaitingToken(since) if alive.is_some_and(|alive| alive >= since) => {
                    // This is the last check before an agent acts on the node: a target that is
                    // online again, and has done nothing wrong, is spared.
                    if is_well {
                        fence.sequence.cancel_for_returned_node(false);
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
                FenceState::AwaitingDeparture(_) if !heard || fence.restarted => {
                    fence.state = FenceState::Over {
                        result: Ok(()),
                        reported: false,
                    };
                }
                FenceState::AwaitingDeparture(until) if until <= now => {
                    let why = STILL_ONLINE.to_string();
                    fence.state = FenceState::Over {
                        result: Err(NotFenced {
                            why,
                            no_device: false,
                        }),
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

    /// Reports the results of ended fencings to the other members. The report is repeated after
    /// each membership change, until the ring has delivered it.
    fn report_fenced(&mut self) {
        // Before the members have settled, it isn't known which nodes were restarted.
        if !self.cx.is_settled() {
            return;
        }
        let members = self.cx.members().to_vec();
        let mut messages = Vec::new();
        for (target, fence) in &mut self.fencing.own {
            if let FenceState::Over { result, reported } = &mut fence.state
                && !core::mem::replace(reported, true)
            {
                // The devices' report only concerns the process that was running when they were
                // asked.
                let untrue = match (fence.restarted, members.contains(target)) {
                    (false, true) => Some("it is already back"),
                    (true, false) => Some("it came back, and was lost again"),
                    _ => None,
                };
                if let Some(why) = untrue.filter(|_| result.is_ok()) {
                    let why = why.to_string();
                    *result = Err(NotFenced {
                        why,
                        no_device: false,
                    });
                }
                let failure = result.as_ref().err();
                messages.push(Message::Fenced {
                    step: fence.step,
                    target: *target,
                    failure: failure.map(|failure| failure.why.clone()),
                    attempt: fence.id.0,
                    no_device: failure.is_some_and(|failure| failure.no_device),
                });
            }
        }
        for message in &messages {
            self.out.send(message);
        }
    }

    /// Stops fencing the nodes that were offline and have rejoined the ring.
    pub(crate) fn spare_returned(&mut self) {
        let back = self.fencing.own.iter().filter(|(target, fence)| {
            let is_over = matches!(
                fence.state,
                FenceState::AwaitingDeparture(_) | FenceState::Over { .. }
            );
            !fence.was_online && !is_over && self.cx.is_online(**target)
        });
        let back: Vec<_> = back.map(|(target, _)| *target).collect();
        for target in back {
            self.cancel_fencing(target);
        }
    }

    /// Notes that these nodes have joined as new processes. A device that has rebooted one of them
    /// may not have reported its success yet.
    pub(crate) fn note_restarted(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            let fence = self.fencing.own.get_mut(node);
            if let Some(fence) = fence.filter(|fence| fence.sequence.has_begun()) {
                fence.restarted = true;
                self.cancel_fencing(*node);
            }
        }
    }

    /// Stops fencing a node. A request that is in progress still completes.
    fn cancel_fencing(&mut self, target: NodeId) {
        if let Some(fence) = self.fencing.own.get_mut(&target) {
            let is_asked = matches!(fence.state, FenceState::Asking(..));
            fence.sequence.cancel_for_returned_node(is_asked);
            if matches!(
                fence.state,
                FenceState::Waiting(_) | FenceState::AwaitingToken(_)
            ) {
                self.continue_fencing(target);
            }
        }
    }

    /// Handles a membership change.
    pub(crate) fn on_members(&mut self) {
        self.spare_returned();

        self.fencing.notes.failures.clear();
        self.fencing.retry_at = None;

        // Fencings whose devices have begun to act complete, and the other members wait for them.
        // All other fencings are dropped, and planned again if they are still needed.
        self.fencing.own.retain(|_, fence| {
            fence.step = None;
            fence.reported_off.clear();
            match &mut fence.state {
                // The report may have been lost with the old membership, so a success is reported
                // again.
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
