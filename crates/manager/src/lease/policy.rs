//! This node's *lease policy*: how long its leases are, whether it holds any, and which addresses
//! it holds without a lease.
//!
//! The node announces its policy in an ordered message, and the other members rely on it once the
//! node is lost. So the node announces a stricter policy only after its kernel already keeps to it.
//! It acts on a looser policy (a longer lease, a first lease, or an address without a lease) only
//! after all members have received it. By default, a lease is just long enough to outlast any pause
//! that doesn't change the ring. The proof is in `docs/internals/leases.md`.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::time::Duration;

use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::value::TIME_MAX;
use ringwright_totem::ring::{Conditions, Visits};

use super::Leases;
use super::acks::LeaseAcks;
use super::option::configured_lease;
use super::peers::PeerLeases;
use super::quorum::LeaseQuorum;
use super::timers::LeaseDurations;
use crate::config::options::has_leases;
use crate::graph::{Graph, Work};
use crate::local::JobQueue;
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::shared::history::History;
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::message::{Hello, LeasePolicy, Message};
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};

/// How far this node's last announcement has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum AnnouncementProgress {
    /// The announcement is queued, or on its way round the ring.
    Sent,
    /// The ring delivered the announcement to this node at this time.
    Delivered(Instant),
    /// The token has shown that all members of a quorate ring have received the announcement.
    ReceivedByAll,
}

/// This node's lease policy, and how much of it the other members know.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct OwnLeasePolicy {
    /// The lease lengths that follow from the ring's timers.
    pub(crate) lengths: LeaseDurations,
    /// The ring's detection mode and delay at the last token.
    pub(crate) conditions: Conditions,
    /// The length that this node gives to its leases now.
    pub(crate) current_length: Duration,
    /// The policy that this node announced last.
    pub(crate) announced: LeasePolicy,
    /// How far that announcement has got.
    progress: AnnouncementProgress,
    /// True if all members know that this node may hold leases.
    pub(crate) may_hold: bool,
    /// The addresses that all members know this node may hold without a lease.
    pub(crate) allowed_unleased: BTreeSet<String>,
    /// The resources that may be on this host without a lease, or are about to be.
    pub(crate) unleased: BTreeSet<String>,
    /// True if the last plan starts a resource here on a lease.
    expects_lease: bool,
    /// The shortest lease that a member may hold; `None` if nothing is leased.
    shortest: Option<Duration>,
    /// An increase of the shortest lease that the members have announced, and when this node saw
    /// the announcement. The members may not be using the longer lease yet.
    pending_shortest: Option<(Instant, Duration)>,
}

/// Rounds a duration up to whole milliseconds.
fn rounded_up(length: Duration) -> Duration {
    Duration::from_millis(u64::try_from(length.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX))
}

impl OwnLeasePolicy {
    pub(crate) fn new(lengths: LeaseDurations) -> Self {
        let limit = rounded_up(lengths.limit);
        Self {
            lengths,
            conditions: Conditions::default(),
            current_length: limit,
            announced: LeasePolicy {
                limit,
                length: None,
                holds: false,
                unleased: BTreeSet::new(),
            },
            progress: AnnouncementProgress::Sent,
            may_hold: false,
            allowed_unleased: BTreeSet::new(),
            unleased: BTreeSet::new(),
            expects_lease: false,
            shortest: None,
            pending_shortest: None,
        }
    }

    /// Takes over the unleased resources that the members know from an earlier process of this
    /// node, as if this process had announced them. `may_be_here` returns false for resources that
    /// a probe has found stopped meanwhile.
    pub(super) fn inherit(&mut self, left: &BTreeSet<String>, may_be_here: impl Fn(&str) -> bool) {
        self.announced.unleased.extend(left.iter().cloned());
        self.unleased
            .extend(left.iter().filter(|id| may_be_here(id)).cloned());
    }

    /// Handles the start of a new membership. New members only learn of the policy from this node's
    /// `Hello`, so an unfinished announcement starts again.
    pub(crate) fn on_members(&mut self) {
        if self.progress != AnnouncementProgress::ReceivedByAll {
            self.progress = AnnouncementProgress::Sent;
        }
    }

    /// Returns a time within which the ring, in its present mode, has dropped a lost node and is
    /// working again.
    pub(crate) fn outage_bound(&self) -> Duration {
        self.lengths.needed_length(self.conditions, false)
    }

    /// Returns the length that this node gives to its leases; `None` if leases are off.
    pub(crate) fn own_lease_length(
        &self,
        shared: &SharedState,
        leases: &Leases,
    ) -> Option<Duration> {
        // After leases are switched off, existing leases are still renewed until their addresses
        // have been started again without a lease.
        let is_needed = has_leases(&shared.config) || leases.is_holding();
        is_needed.then_some(self.current_length)
    }

    /// Returns how long a datagram may be queued behind the ring's messages, so that lease
    /// acknowledgements still arrive in time; `None` without leases. A holder asks when half of its
    /// lease is left, and both its request and the answer may be queued.
    pub(crate) fn queueing_max(&self) -> Option<Duration> {
        self.shortest.map(|lease| lease / 4)
    }

    /// Handles a member's announcement of its lease policy. It counts at once, whether or not the
    /// members have settled.
    pub(crate) fn on_announced(
        &mut self,
        cx: &Context,
        peer_leases: &mut PeerLeases,
        from: NodeId,
        policy: &LeasePolicy,
    ) {
        if from == cx.me && *policy == self.announced && self.progress == AnnouncementProgress::Sent
        {
            self.progress = AnnouncementProgress::Delivered(cx.now);
        }
        peer_leases.on_policy(cx.now, from, policy);
    }
}

impl SharedState {
    /// Records a member's new lease policy in the shared state.
    pub(crate) fn on_lease_policy(&mut self, from: NodeId, policy: &LeasePolicy) {
        self.raise_lease_bounds(policy);
        if let Some(status) = self.nodes.get_mut(&from) {
            status.unleased.clone_from(&policy.unleased);
        }
    }

    /// Raises the lease lengths that the members assume for a node whose own announcement they
    /// can't rely on.
    pub(crate) fn raise_lease_bounds(&mut self, policy: &LeasePolicy) {
        self.default_lease = self.default_lease.max(policy.limit.min(TIME_MAX));
        self.longest_announced_lease = self
            .longest_announced_lease
            .max(policy.length.unwrap_or_default().min(TIME_MAX));
    }

    /// Returns the longest lease of any member; `None` if leases are off.
    pub(crate) fn members_lease(&self) -> Option<Duration> {
        super::option::lease(&self.config, self.default_lease, self.lease_min)
    }

    /// Returns the longest lease that a node may hold if its own announcement is unknown or
    /// outdated.
    pub(crate) fn longest_lease(&self) -> Duration {
        let configured = configured_lease(&self.config).unwrap_or_default();
        self.default_lease
            .max(self.longest_announced_lease)
            .max(configured)
    }

    /// Returns true if the configuration has resources that a new ring may stop or restart:
    /// anything but leases, health checks and fence devices. They need a
    /// [patient](ringwright_totem::ring::Mode) ring.
    pub(crate) fn has_services(&self, own: &NodeStatus) -> bool {
        let (config, found) = (&self.config, self.config.resource_kinds());
        // A deleted service runs until it is stopped.
        let is_service = |(id, history): (&String, &History)| {
            !history.agent.is_address()
                && history.agent.starts_something()
                && !found.leased.contains(base_id(id))
                && history.may_hold()
        };
        found.has_services
            || own.resources.iter().any(is_service)
            || !found.leased.is_empty() && !has_leases(config)
    }
}

/// Adapts this node's lease policy to what it needs, and announces the changes to the members.
pub(crate) struct LeasePolicyHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration, and the lengths that the members assume.
    pub(crate) shared: &'a SharedState,
    /// The histories of this node's resources.
    pub(crate) own: &'a NodeStatus,
    /// This node's jobs, which may wait for a lease.
    pub(crate) local: &'a JobQueue,
    /// What the other nodes have announced.
    pub(crate) peer_leases: &'a PeerLeases,
    /// The lease acknowledgements, which tell whether the other members can acknowledge this node's
    /// renewals.
    pub(crate) lease_acks: &'a LeaseAcks,
    /// The ring's quorum, which tells whether a successor would learn of a looser policy.
    pub(crate) lease_quorum: &'a LeaseQuorum,
    /// Resources that will be started on a lease again.
    pub(crate) suspended: &'a BTreeSet<String>,
    /// True while a transition is being carried out.
    pub(crate) in_transition: bool,
    /// This node's leases. The handler only changes the time at which the leases of an earlier
    /// process end.
    pub(crate) leases: &'a mut Leases,
    pub(crate) lease_policy: &'a mut OwnLeasePolicy,
    /// The output queues, which take the announcements.
    pub(crate) out: &'a mut Effects,
}

impl LeasePolicyHandler<'_> {
    /// Returns the length that this node's leases should have now.
    fn needed_length(&self) -> Duration {
        let wanted = self.wanted_length();
        if self.lease_quorum.reaches_successors(&self.shared.config) {
            wanted
        } else {
            // The other side would still wait for the old length.
            wanted.min(self.lease_policy.current_length)
        }
    }

    /// Returns the length that the option sets, or that the ring needs.
    fn wanted_length(&self) -> Duration {
        if let Some(configured) =
            configured_lease(&self.shared.config).and(self.shared.members_lease())
        {
            return rounded_up(configured.max(self.lease_policy.lengths.vote_delay));
        }
        let OwnLeasePolicy {
            lengths,
            conditions,
            ..
        } = &*self.lease_policy;
        let others = |nodes: &[NodeId]| -> BTreeSet<NodeId> {
            nodes
                .iter()
                .copied()
                .filter(|node| *node != self.cx.me)
                .collect()
        };
        let on_ring = others(&self.cx.ring.members);
        // With a tie breaker, the others may take over without a majority.
        let is_needed_for_majority = self.lease_quorum.options().tie_breaker.is_none()
            && self.lease_acks.is_majority_required()
            && !self.lease_acks.is_majority(&on_ring);
        if on_ring.is_empty() || is_needed_for_majority {
            // The others couldn't take over without this node anyway, so a short lease gains
            // nothing. And a node that returns may run corosync, which acknowledges no renewals.
            return rounded_up(lengths.limit);
        }
        // The shortest lease is only used without services, because a service would be restarted
        // whenever its address disappears for a moment.
        let can_get_acks = self.lease_acks.is_majority(&others(self.cx.members()))
            && !self.shared.has_services(self.own);
        rounded_up(lengths.needed_length(*conditions, can_get_acks))
    }

    /// Notes which resources a new plan starts here with a lease and without a lease. All of them
    /// are then announced at once, before their starts are due.
    pub(crate) fn expect_leases(&mut self, graph: &Graph) {
        self.forget_dropped_starts();
        self.lease_policy.expects_lease = false;
        for step in &graph.steps {
            let Work::Agent { node, action, .. } = &step.work else {
                continue;
            };
            if *node != self.cx.me || action.operation != Operation::Start {
                continue;
            }
            if self.shared.needs_lease(&action.resource) {
                self.lease_policy.expects_lease = true;
            } else if action.agent.is_address() {
                self.lease_policy.unleased.insert(action.resource.clone());
            }
        }
    }

    /// Checks whether all members have received this node's announcement by now, and adapts the
    /// policy. Call this with each new visit of the token.
    pub(crate) fn on_evidence(&mut self, visits: Visits) {
        if !self.may_announce() {
            return;
        }
        let policy = &mut *self.lease_policy;
        if matches!(policy.progress, AnnouncementProgress::Delivered(at) if visits.all_received_before > Some(at))
        {
            policy.progress = AnnouncementProgress::ReceivedByAll;
        }
        if policy.progress == AnnouncementProgress::ReceivedByAll {
            policy.may_hold = policy.announced.holds;
            if policy.allowed_unleased != policy.announced.unleased {
                policy
                    .allowed_unleased
                    .clone_from(&policy.announced.unleased);
            }
        }
        self.update_policy();
        let OwnLeasePolicy {
            announced: stated, ..
        } = &*self.lease_policy;
        let is_awaited = stated.holds && !self.lease_policy.may_hold
            || stated.unleased != self.lease_policy.allowed_unleased;
        if is_awaited
            && matches!(
                self.lease_policy.progress,
                AnnouncementProgress::Delivered(_)
            )
            && self.out.outbox.front().is_none()
        {
            // An idle ring holds its token, which would delay the proof that all members have the
            // announcement. Any message makes the token move.
            self.out
                .send(&Message::Lease(self.lease_policy.announced.clone()));
        }
    }

    /// Returns true if an announcement made now reaches at least one member of every ring that may
    /// be quorate later.
    fn may_announce(&self) -> bool {
        self.cx.is_quorate() || self.cx.is_settled() && self.shared.config.frequent().ignores_quorum
    }

    /// Adapts the policy to what this node needs, and announces it if it has changed.
    pub(crate) fn update_policy(&mut self) {
        // Only one announcement is in flight at a time.
        if self.lease_policy.progress == AnnouncementProgress::Sent || !self.may_announce() {
            return;
        }
        self.leases.leftovers_end = self.peer_leases.leftovers_end(self.shared.longest_lease());
        let (needed, stated) = (self.needed_length(), &self.lease_policy.announced);
        // A longer lease is only used once all members know of it.
        let allowed = match stated.length.unwrap_or(stated.limit) {
            allowed if self.lease_policy.progress == AnnouncementProgress::ReceivedByAll => allowed,
            allowed => allowed.min(self.lease_policy.current_length),
        };
        self.lease_policy.current_length = needed.min(allowed);
        let kernel_complies = self.leases.end_within(needed);
        // A shorter length is only announced once no lease in the kernel is longer, including the
        // leases of an earlier process.
        let length = match stated.length {
            Some(announced_length) if needed >= announced_length || kernel_complies => Some(needed),
            None if kernel_complies && self.has_no_leftovers() => Some(needed),
            length => length,
        };
        // The limit never falls, because the members rely on it whenever they don't know this
        // node's length.
        let limit = stated
            .limit
            .max(rounded_up(self.lease_policy.lengths.limit));
        let holds = self.leases.is_holding()
            || !self.leases.end_within(Duration::ZERO)
            || !self.suspended.is_empty()
            || self.lease_policy.expects_lease && self.in_transition
            || self.local.awaits_lease();
        if (limit, length, holds) == (stated.limit, stated.length, stated.holds)
            && !self.must_announce_unleased()
        {
            return;
        }
        let policy = &mut *self.lease_policy;
        // Stricter parts of the policy apply at once. Looser parts wait until all members have
        // received them; see `on_evidence`.
        policy.may_hold &= holds;
        policy
            .allowed_unleased
            .retain(|id| policy.unleased.contains(id));
        policy.announced = LeasePolicy {
            limit,
            length,
            holds,
            unleased: policy.unleased.clone(),
        };
        policy.progress = AnnouncementProgress::Sent;
        self.out
            .send(&Message::Lease(self.lease_policy.announced.clone()));
    }

    /// Returns true if the members have to hear now of a change in what this node may hold without
    /// a lease.
    fn must_announce_unleased(&self) -> bool {
        let OwnLeasePolicy {
            unleased,
            announced: stated,
            ..
        } = &*self.lease_policy;
        // Each announcement lists all unleased resources. So stops are announced together when the
        // transition ends, unless a start could be waiting for one of them.
        let is_urgent = |id: &String| !self.in_transition || self.shared.needs_lease(id);
        !unleased.is_subset(&stated.unleased) || stated.unleased.difference(unleased).any(is_urgent)
    }

    /// Tracks the shortest lease of any member. A shorter length counts at once, and a longer
    /// length once the members can be using it.
    pub(crate) fn note_shortest_lease(&mut self, visits: Visits) {
        if !self.cx.is_settled() {
            return;
        }
        let announced_length = self
            .peer_leases
            .shortest_announced_length(self.cx.members());
        let announced_length = announced_length.filter(|_| has_leases(&self.shared.config));
        let has_leased = !self.shared.config.resource_kinds().leased.is_empty();
        let stated = announced_length
            .or(self.lease_policy.own_lease_length(self.shared, self.leases))
            .filter(|_| has_leased);
        let OwnLeasePolicy {
            shortest,
            pending_shortest: rising,
            ..
        } = &mut *self.lease_policy;
        match (*shortest, stated) {
            (Some(old), Some(new)) if new > old => {
                let (since, length) = *rising.get_or_insert((self.cx.now, new));
                if visits.all_received_before > Some(since) {
                    (*shortest, *rising) = (Some(length.min(new)), None);
                }
            }
            _ => (*shortest, *rising) = (stated, None),
        }
    }

    /// Returns true if no lease of an earlier process can be left here unnoticed.
    fn has_no_leftovers(&self) -> bool {
        let histories = self.own.resources.iter();
        let known =
            histories.filter(|(id, history)| !history.may_hold() || self.leases.is_held(id));
        let probed: BTreeSet<_> = known.map(|(id, _)| base_id(id)).collect();
        let mut leased = self.shared.config.resource_kinds().leased.iter();
        leased.all(|id| probed.contains(&**id)) || self.cx.now >= self.leases.leftovers_end
    }
}

/// Takes over what the members have said about leases in their `Hello` messages. All members run
/// this as they settle.
pub(crate) fn adopt_lease_policies(
    cx: &Context,
    shared: &mut SharedState,
    peer_leases: &mut PeerLeases,
    hellos: &BTreeMap<NodeId, Hello>,
) {
    let has_announced = |node| {
        hellos
            .get(node)
            .is_some_and(|hello| hello.lease.length.is_some())
    };
    if shared
        .nodes
        .keys()
        .chain(hellos.values().flat_map(|hello| hello.listed.keys()))
        .all(has_announced)
    {
        // Every node is present and has announced a length, so no node can still hold a lease with
        // an earlier, longer length.
        shared.longest_announced_lease = Duration::ZERO;
    }
    for (node, hello) in hellos {
        shared.raise_lease_bounds(&hello.lease);
        shared.lease_min = shared.lease_min.max(hello.lease_min);
        peer_leases.on_introduced(*node);
        peer_leases.on_support(cx.now, &hello.support);
        peer_leases.on_absences(cx.now, &hello.absences);
    }
}
