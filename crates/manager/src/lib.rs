//! Keeps the resources of a cluster running: all members share one configuration and compute the same placement, and each
//! carries out its own part.
//!
//! ```text
//!                 ring ──ordered messages─► state ──► plan ──► transition
//!                                             ▲                    │ own steps
//!                                             │                    ▼
//!                                          reports ◄── local ◄─ executor
//! ```
//!
//! [`Manager`] has no clock, socket or thread. The crate `ringwright-node` feeds it what the ring delivers, and forwards its
//! [`Output`]s.
//!
//! `shared` is the shared state, `membership` brings members to the same state, `plan` computes the steps that follow from it,
//! `transition` carries them out, `local` runs this node's actions, `lease` tracks how long it may hold resources,
//! `lease_length` how long a lease should be, and
//! `fencing` fences nodes. All members compute the same results. The member that tools call the DC announces what needs a
//! single sender (the time, overdue actions), and reports.
//!
//! `options` defines the options, `values` checks them, `refusals` finds what can't be run, and `placement_input` builds placement's input.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod change;
mod changes;
mod codec;
mod constraints;
mod dependents;
mod device;
mod document;
mod fatal_stops;
mod fencing;
mod graph;
mod history;
mod instances;
mod intent;
mod io;
mod lease;
mod lease_length;
mod leaving;
mod lengths;
mod local;
mod maintenance;
mod membership;
mod message;
mod namesakes;
mod newcomers;
mod nodelist;
mod options;
mod own;
mod owners;
mod pause;
mod placement_input;
mod plan;
mod refusals;
mod report;
pub mod resource;
mod retry;
mod shared;
mod status;
mod stored_cib;
mod storing;
mod superseded;
mod ticket;
mod tickets;
mod transition;
mod unfinished;
mod unplugged;
mod vouch;
mod warnings;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

use bytes::Bytes;
use ringwright_cib::Cib;
use ringwright_cib::primitive::base_id;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::{Instant, NodeId, RingId};
use serde::{Deserialize, Serialize};

pub use change::{Change, ChangeError, STALE};
pub use device::{Device, FenceLevels, Plan as FencePlan};
pub use document::CIB_MAX;
pub use fencing::{NotFencedReason, PastFencing};
pub use graph::{Graph, Limits, Progress, Step, Transition, Work};
pub use history::{History, Record};
pub use io::{AbandonReason, Event, Input, Output, Settings};
pub use lease::wait_of;
pub use lengths::LEASE_MIN;
pub use message::FEATURE;
pub use nodelist::Nodelist;
pub use shared::SharedState;
pub use status::{NodeStatus, PRIVATE, PossibleHolders, Presence, Unfenced};
pub use stored_cib::{CibVersion, ConfigMark, Damaged, StoredCib};
pub use ticket::Ticket;
pub use unplugged::{UNPLUGGED, UNPLUGGED_BAN};
pub use vouch::datagram_name;

use lease::Leases;
use lease_length::LeaseLength;
use leaving::Leaving;
use lengths::Lengths;
use local::Local;
use membership::View;
use message::{GROUP, Message, PID, Parts};
use newcomers::Newcomers;
use retry::Retries;
use unfinished::Unfinished;
use vouch::Vouching;

/// Maximum number of changes waiting for an answer.
const CHANGES_MAX: usize = 64;
/// Number of agents run at once on a node that doesn't report its processors.
const JOBS: usize = 4;
/// Maximum size of messages queued for the ring, in bytes. Above it, no more changes are accepted.
const OUTBOX_MAX: usize = 16 << 20;

/// Input for planning a transition.
#[derive(Debug)]
pub(crate) struct Situation<'a> {
    pub(crate) shared: &'a SharedState,
    pub(crate) quorate: bool,
    pub(crate) dc: NodeId,
    pub(crate) members: &'a [NodeId],
    /// All nodes on the ring, with or without a resource manager.
    pub(crate) heard: &'a [NodeId],
    /// Lowest and highest feature version among the members.
    pub(crate) features: (u32, u32),
    /// Resources with a running action; an empty name stands for fencing. The plan leaves them out.
    pub(crate) busy: &'a BTreeSet<String>,
}

/// A change that a caller is waiting for.
#[derive(Debug, Serialize, Deserialize)]
struct Asked {
    change: Change,
    progress: AskedProgress,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
enum AskedProgress {
    /// Waiting for the ring to accept it.
    Queued,
    /// Accepted by the ring, not yet delivered.
    Sent,
    /// To be sent later: it was delivered before the members had settled, or they are about to gain quorum.
    Again,
    /// Applied. All members still have to store it.
    Made {
        term: u64,
        version: CibVersion,
        at: Instant,
    },
}

/// A node's resource manager.
#[derive(Debug, Serialize, Deserialize)]
pub struct Manager {
    me: NodeId,
    unix_at_zero: u64,
    started: Instant,
    now: Instant,
    lease_length: LeaseLength,
    vouching: Vouching,
    /// Time that corosync takes to declare a lost node failed. A node that is back by then isn't fenced.
    late: Duration,
    tickets: tickets::Tickets,
    /// Addresses in the nodelist, with their nodes' names.
    hosts: BTreeMap<IpAddr, String>,
    /// Names of all nodes in the nodelist.
    listed: BTreeMap<NodeId, String>,
    ring: RingId,
    /// When the ring was installed. While this node is alone, when its first singleton ring was.
    ring_since: Instant,
    ring_members: Vec<NodeId>,
    synchronised: bool,
    /// Resources whose lease has expired while this node kept its place among services. They aren't reported as stopped yet.
    suspended: BTreeSet<String>,
    quorate: bool,
    /// Nodes that joined with this ring. One that isn't in the group may know other holders of resources.
    joined: Vec<NodeId>,
    newcomers: Newcomers,
    parts: Parts,
    shared: SharedState,
    /// Ring of the last quorate membership in which this process settled.
    last_quorate_ring: u64,
    view: Option<View>,
    transition: Option<Transition>,
    unfinished: Unfinished,
    /// Something has changed since the last plan.
    dirty: bool,
    /// Plans in a row since the last input.
    plans: u32,
    recheck: Option<u64>,
    /// This node's own status. Ahead of the shared state by the reports in transit.
    own: NodeStatus,
    calls: u32,
    local: Local,
    /// Fencings by target.
    fencing: BTreeMap<NodeId, fencing::Fence>,
    /// Since when each node has been off the ring.
    lost_since: BTreeMap<NodeId, Instant>,
    fence_notes: fencing::Notes,
    /// Time of the next attempt to fence nodes that couldn't be fenced.
    retry_at: Option<Instant>,
    /// Nodes that placement wanted to fence, but that were spared.
    spared: BTreeMap<NodeId, NotFencedReason>,
    /// Reasons why the last plan failed, or parts of it did.
    impossible: BTreeSet<String>,
    leases: Leases,
    retries: Retries,
    /// The lease option of the last configuration that was stored everywhere.
    lease_before: Option<LeaseOption>,
    /// Cleanups that wait for the end of a transition with a start.
    postponed: Vec<Change>,
    asked: BTreeMap<u64, Asked>,
    /// The last configuration passed to the store, and the last one it has stored.
    storing: ConfigMark,
    /// When that began.
    storing_since: Instant,
    durable: ConfigMark,
    leaving: Option<Leaving>,
    reported_waits: BTreeSet<String>,
    reported_overdue: BTreeSet<(u32, u32)>,
    /// Messages for the ring. The last part of a change comes with the change's id.
    outbox: VecDeque<(Bytes, Option<u64>)>,
    outbox_bytes: usize,
    #[serde(skip)]
    outputs: VecDeque<Output>,
}

/// The lease option of an earlier configuration.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct LeaseOption {
    lease: Option<Duration>,
    /// The option isn't set.
    is_default: bool,
}

impl Manager {
    /// Creates the manager of node `me`. It starts work with its first membership.
    #[must_use]
    pub fn new(
        settings: Settings,
        me: NodeId,
        nodes: impl Into<Nodelist>,
        timing: &Timing,
        now: Instant,
    ) -> Self {
        let nodes: Nodelist = nodes.into();
        let name = nodes.name(me);
        let base = settings.base.unwrap_or_default();
        let stored = base.mark();
        let lengths = Lengths::new(timing, settings.exact_leases, nodes.names.len());
        let lease_length = LeaseLength::new(lengths);
        let shared = SharedState {
            base,
            lease: lease_length.terms.limit,
            ..SharedState::default()
        };
        Self {
            me,
            unix_at_zero: settings.unix_at_zero,
            started: now,
            now,
            lease_length,
            vouching: Vouching::new(nodes.votes),
            late: fencing::late(timing),
            tickets: tickets::Tickets::new(settings.secret),
            hosts: nodes.hosts,
            ring: RingId::default(),
            ring_since: now,
            ring_members: Vec::new(),
            synchronised: false,
            suspended: BTreeSet::new(),
            quorate: false,
            joined: Vec::new(),
            newcomers: Newcomers::default(),
            parts: Parts::default(),
            shared,
            last_quorate_ring: 0,
            view: None,
            transition: None,
            unfinished: Unfinished::default(),
            dirty: false,
            plans: 0,
            recheck: None,
            own: NodeStatus::new(&name, FEATURE),
            calls: 0,
            local: Local::new(match settings.jobs {
                0 => JOBS,
                jobs => jobs as usize,
            }),
            fencing: BTreeMap::new(),
            lost_since: BTreeMap::new(),
            fence_notes: fencing::Notes::default(),
            retry_at: None,
            spared: BTreeMap::new(),
            impossible: BTreeSet::new(),
            leases: Leases::new(nodes.names.keys().copied().collect(), timing, now),
            listed: nodes.names,
            retries: Retries::default(),
            lease_before: None,
            postponed: Vec::new(),
            asked: BTreeMap::new(),
            storing: stored,
            storing_since: now,
            durable: stored,
            leaving: None,
            reported_waits: BTreeSet::new(),
            reported_overdue: BTreeSet::new(),
            outbox: VecDeque::new(),
            outbox_bytes: 0,
            outputs: VecDeque::new(),
        }
    }

    /// Applies a changed nodelist or timers; `settings` are those it was created with. Leases follow.
    pub fn reconfigure(
        &mut self,
        settings: &Settings,
        nodes: impl Into<Nodelist>,
        timing: &Timing,
    ) {
        let Nodelist {
            names,
            hosts,
            votes,
        } = nodes.into();
        self.lease_length.lengths = Lengths::new(timing, settings.exact_leases, names.len());
        self.vouching.reconfigure(votes);
        self.late = fencing::late(timing);
        self.leases.reconfigure(names.keys().copied(), timing);
        self.hosts = hosts;
        self.listed = names;
    }

    /// The process id and group through which managers exchange their messages.
    ///
    /// # Panics
    /// Never: the group's name fits.
    #[must_use]
    pub fn process(&self) -> (u32, GroupName) {
        (PID, GroupName::new(GROUP).expect("the name fits"))
    }

    /// Returns true for a manager's process: see [`Manager::process`].
    #[must_use]
    pub fn is_process(&self, pid: u32, group: &GroupName) -> bool {
        pid == PID && group.as_bytes() == GROUP
    }

    /// The state shared by the members, as far as this node has processed it.
    #[must_use]
    pub fn shared(&self) -> &SharedState {
        &self.shared
    }

    /// Members of the group, ascending: nodes that run ringwright. Empty before the first membership.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        self.view.as_ref().map_or(&[], |view| &view.id.members)
    }

    /// Returns true if the members agree on one state.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.settled)
    }

    /// Returns true if the members may change the shared state.
    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.view.as_ref().is_some_and(View::is_quorate)
    }

    /// The member that tools call the DC: the one with the lowest id.
    #[must_use]
    pub fn dc(&self) -> Option<NodeId> {
        self.members().first().copied()
    }

    /// The current transition.
    #[must_use]
    pub fn transition(&self) -> Option<&Transition> {
        self.transition.as_ref()
    }

    /// Returns true if nothing is in progress or pending: all actions have ended, and the configuration is stored.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.transition.is_none() && self.unfinished.is_empty() && !self.dirty && self.is_stored()
    }

    /// Returns true if this node has stored the current configuration.
    #[must_use]
    pub fn is_stored(&self) -> bool {
        self.durable == self.storing
    }

    /// Returns true if this node is leaving.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.leaving.is_some()
    }

    /// The whole cluster information base: configuration and status.
    #[must_use]
    pub fn cib(&self) -> Cib {
        self.shared.cib(self.is_quorate(), self.dc())
    }

    /// The CIB as passed to placement, for display. Without fencing, it shows a lost node's resources as stopped.
    /// After a cleanup, resources that ran are shown as running until they are probed.
    #[must_use]
    pub fn cib_to_show(&self) -> Cib {
        let mut cib = self.cib();
        self.shared.recall(&mut cib);
        placement_input::placement_input(&self.shared, cib, &self.ring_members, &self.unrunnable())
    }

    /// Resources that this node holds on a lease, with the end of each lease.
    pub fn leases(&self) -> impl Iterator<Item = (&str, Option<Instant>)> {
        self.leases.held()
    }

    /// The longest lease of any member; `None` if addresses are held until they are stopped. See [`Manager::hold_lease`].
    #[must_use]
    pub fn lease(&self) -> Option<Duration> {
        options::lease(&self.shared.base, self.shared.lease, self.shared.lease_min)
    }

    /// Returns true if the configuration has resources that a new ring may stop or restart: anything but leases, health checks and
    /// fence devices. They need a [patient](ringwright_totem::ring::Mode) ring.
    #[must_use]
    pub fn has_services(&self) -> bool {
        let (base, found) = (&self.shared.base, self.shared.base.dependents());
        // A deleted service runs until it is stopped.
        let is_service = |(id, it): (&String, &History)| {
            !it.agent.is_address()
                && it.agent.starts_something()
                && !found.leased.contains(base_id(id))
                && it.may_hold()
        };
        found.has_services
            || self.own.resources.iter().any(is_service)
            || !found.leased.is_empty() && !options::has_leases(base)
    }

    /// Reasons why there is no plan, or why parts of it can't be carried out. Empty if all is well.
    pub fn impossible(&self) -> impl Iterator<Item = &str> {
        self.impossible.iter().map(String::as_str)
    }

    /// Configured resources that can't be run, with the reason. They are left as they are.
    #[must_use]
    pub fn unrunnable(&self) -> BTreeMap<String, String> {
        refusals::unrunnable(&self.shared.base)
    }

    /// Returns the next output to carry out, oldest first.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns the next message to the group. It stays the next until [`Manager::message_taken`].
    #[must_use]
    pub fn next_message(&self) -> Option<Bytes> {
        self.outbox.front().map(|(message, _)| message.clone())
    }

    /// Removes the message that the ring has accepted.
    pub fn message_taken(&mut self) {
        let Some((sent, change)) = self.outbox.pop_front() else {
            return;
        };
        self.outbox_bytes -= sent.len();
        if let Some(asked) = change.and_then(|id| self.asked.get_mut(&id)) {
            asked.progress = AskedProgress::Sent;
        }
    }

    /// Returns the latest time at which to call [`Manager::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let lease = self.hold_lease();
        [
            self.local
                .poll_timeout()
                .filter(|at| at.as_nanos() < u64::MAX),
            self.leases.poll_timeout(self.now, lease),
            self.vouch_timeout(),
            self.ticket_timeout(),
            self.retries.poll_timeout(self.now),
            self.fence_timeout(),
            self.driver_timeout(),
            self.storing_timeout(),
            self.leaving_timeout(),
            self.join_deadline(),
            self.newcomers.poll_timeout().filter(|_| self.synchronised),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Returns when the DC has to make its next announcement.
    fn driver_timeout(&self) -> Option<Instant> {
        if self.dc() != Some(self.me) || !self.is_settled() {
            return None;
        }
        let untold = self
            .running()
            .filter(|(number, ..)| !self.reported_overdue.contains(number));
        let overdue = untold.map(|(_, step, since)| since + self.time_limit(step));
        let recheck = self.recheck.map(|at| self.at_unix(at));
        let others = [recheck, self.retry_at, self.proceed_timeout()];
        overdue.chain(others.into_iter().flatten()).min()
    }

    fn unix(&self) -> u64 {
        self.unix_at_zero + self.now.since(Instant::ZERO).as_secs()
    }

    fn at_unix(&self, seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds.saturating_sub(self.unix_at_zero))
    }

    fn event(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    fn send(&mut self, message: &Message) {
        for part in message.parts() {
            self.outbox_bytes += part.len();
            self.outbox.push_back((part, None));
        }
        if let (Message::Change { id, .. }, Some(last)) = (message, self.outbox.back_mut()) {
            last.1 = Some(*id);
        }
    }

    /// Drops messages that the ring hasn't accepted, since they have no effect in another membership.
    fn clear_outbox(&mut self) {
        self.outbox.clear();
        self.outbox_bytes = 0;
        for asked in self.asked.values_mut() {
            if asked.progress == AskedProgress::Queued {
                asked.progress = AskedProgress::Again;
            }
        }
    }

    /// Handles an answer or a request.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        self.now = now;
        match input {
            Input::Done { attempt, outcome } => self.on_done(attempt, outcome),
            Input::Renewed {
                resource,
                until,
                renewal,
            } => self.on_renewed(&resource, until, renewal),
            Input::Revoked { attempt } => {
                if let Some(node) = self.leases.on_revoked(now, attempt) {
                    self.event(Event::Revoked { node });
                }
            }
            Input::Stored(mark) => self.on_durable(mark),
            Input::Change { id, change } => self.ask(id, change),
        }
        self.run_pending();
    }

    /// Handles expired timers.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.now = now;
        self.end_wait_for_newcomers();
        self.on_time();
        self.run_pending();
        self.report_leave_blocker();
    }

    fn ask(&mut self, id: u64, change: Change) {
        let lacks_quorum = self.is_settled() && !self.may_make(&change);
        let refused = if self.has_left() {
            Some(ChangeError::Leaving)
        } else if self.asked.len() >= CHANGES_MAX
            || self.asked.contains_key(&id)
            || self.outbox_bytes > OUTBOX_MAX
        {
            Some(ChangeError::TooMany { limit: CHANGES_MAX })
        } else if lacks_quorum && !self.defers_changes() {
            Some(ChangeError::NoQuorum)
        } else {
            self.refuse(&change)
        };
        if let Some(refused) = refused {
            self.answer(id, Err(refused));
            return;
        }
        let progress = if lacks_quorum {
            AskedProgress::Again
        } else {
            let change = change.clone();
            self.send(&Message::Change { id, change });
            AskedProgress::Queued
        };
        self.asked.insert(id, Asked { change, progress });
    }

    fn answer(&mut self, id: u64, result: Result<CibVersion, ChangeError>) {
        self.asked.remove(&id);
        self.outputs.push_back(Output::Changed { id, result });
    }

    /// Returns the reason to refuse a change without sending it. Problems in the current configuration don't prevent other
    /// changes.
    fn refuse(&self, change: &Change) -> Option<ChangeError> {
        let text = match change {
            Change::Replace { text, .. } => text,
            Change::Attribute {
                node,
                name,
                value: Some(_),
            } if name == fencing::TERMINATE => {
                let why = self.refuse_to_fence(node)?;
                return Some(ChangeError::Refused(alloc::vec![why]));
            }
            _ => return None,
        };
        if text.len() > CIB_MAX {
            return Some(ChangeError::TooLong { len: text.len() });
        }
        match StoredCib::parse("cib.xml", text) {
            Err(diagnostic) => Some(ChangeError::Malformed(diagnostic)),
            Ok(base) => {
                let mut reasons = self.refusals(&base);
                if !reasons.is_empty() {
                    let before = self.refusals(&self.shared.base);
                    reasons.retain(|reason| !before.contains(reason));
                }
                (!reasons.is_empty()).then_some(ChangeError::Refused(reasons))
            }
        }
    }

    /// Describes floating addresses that a new nodelist would give to nodes.
    #[must_use]
    pub fn conflicts(&self, new: impl Into<Nodelist>) -> Vec<String> {
        let cib = self.shared.base.document();
        let mut taken = owners::refusals(cib, &new.into().hosts);
        let before = owners::refusals(cib, &self.hosts);
        taken.retain(|reason| !before.contains(reason));
        taken
    }

    /// Returns the reasons to refuse a configuration.
    fn refusals(&self, base: &StoredCib) -> Vec<String> {
        let mut reasons = document::refusals(base);
        reasons.extend(document::misnamed(base, &self.listed, &self.shared.names()));
        reasons.extend(refusals::refusals(base));
        reasons.extend(owners::refusals(base.document(), &self.hosts));
        reasons
    }
}

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
