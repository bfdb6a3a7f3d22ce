//! **Internal to ringwright: any release may change it.**
//!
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
//! The folders follow the diagram. `shared` is the shared state, and `sync` brings the members to the same one. `input` prepares it for
//! the scheduler, `plan` turns the result into a `graph` of steps and carries them out, and `local` runs this node's actions. `lease` tracks
//! how long it may hold resources, and `fencing` fences nodes. `config` reads the configuration, and `support` finds what can't be run.
//!
//! All members compute the same results. The member that tools call the DC announces what needs a single sender (the time, overdue
//! actions), and reports.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod codec;
mod config;
mod device;
mod fencing;
mod graph;
mod input;
mod io;
mod lease;
mod local;
mod nodelist;
mod plan;
pub mod resource;
mod shared;
mod support;
mod sync;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use core::net::IpAddr;
use core::time::Duration;

use ringwright_cib::Cib;
use ringwright_cib::primitive::base_id;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::{Instant, NodeId, RingId};
use serde::{Deserialize, Serialize};

pub use config::document::CIB_MAX;
pub use config::stored_cib::{CibVersion, ConfigMark, Damaged, StoredCib};
pub use device::{Device, FenceLevels, Plan as FencePlan};
pub use fencing::{NotFencedReason, PastFencing};
pub use graph::{Graph, Limits, Progress, Step, Transition, Work};
pub use input::unplugged::{UNPLUGGED, UNPLUGGED_BAN};
pub use io::{AbandonReason, Event, Input, Output, Settings};
pub use lease::timers::LEASE_MIN;
pub use lease::vouch::datagram_name;
pub use lease::wait_of;
pub use nodelist::Nodelist;
pub use resource::Ticket;
pub use shared::SharedState;
pub use shared::change::{Change, ChangeError, STALE};
pub use shared::history::{History, Record};
pub use shared::status::{NodeStatus, PRIVATE, PossibleHolders, Presence, Unfenced};
pub use sync::message::FEATURE;

use fencing::state::Fencings;
use fencing::watchdog::Watchdog;
use lease::Leases;
use lease::contest::NetworkChecks;
use lease::others::Others;
use lease::terms::Terms;
use lease::tickets::Tickets;
use lease::timers::Lengths;
use lease::vouch::Vouching;
use local::Local;
use local::retry::Retries;
use plan::leaving::Leaving;
use plan::state::Planning;
use sync::asked::Asked;
use sync::membership::View;
use sync::message::{GROUP, PID, Parts};
use sync::outbox::Outbox;
use sync::ring::RingState;
use sync::storing::Storage;

/// Number of agents run at once on a node that doesn't report its processors.
const JOBS: usize = 4;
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

/// A node's resource manager.
#[derive(Debug, Serialize, Deserialize)]
pub struct Manager {
    me: NodeId,
    now: Instant,
    clock: Clock,
    listed: Listed,
    ring: RingState,
    view: Option<View>,
    parts: Parts,
    outbox: Outbox,
    asked: BTreeMap<u64, Asked>,
    storage: Storage,
    leaving: Option<Leaving>,
    shared: SharedState,
    planning: Planning,
    /// This node's own status. Ahead of the shared state by the reports in transit.
    own: NodeStatus,
    local: Local,
    calls: u32,
    retries: Retries,
    /// The leases that this node holds.
    leases: Leases,
    /// The terms on which this node holds addresses.
    terms: Terms,
    /// What this node knows about the leases of other nodes.
    others: Others,
    /// Whether this host is connected, for starts in a partition without a majority.
    network_checks: NetworkChecks,
    vouching: Vouching,
    tickets: Tickets,
    /// Resources whose lease has expired while this node kept its place among services. They aren't reported as stopped yet.
    suspended: BTreeSet<String>,
    fencing: Fencings,
    watchdog: Watchdog,
    #[serde(skip)]
    outputs: VecDeque<Output>,
}

/// The relation of the caller's instants to the time of day, and to this process's start.
#[derive(Debug, Serialize, Deserialize)]
struct Clock {
    unix_at_zero: u64,
    started: Instant,
}

/// The nodelist: the names of all nodes, and their addresses.
#[derive(Debug, Serialize, Deserialize)]
struct Listed {
    names: BTreeMap<NodeId, String>,
    hosts: BTreeMap<IpAddr, String>,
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
        let watchdog = Watchdog::new(&settings);
        let base = settings.base.unwrap_or_default();
        let stored = base.mark();
        let lengths = Lengths::new(timing, settings.exact_leases, nodes.names.len());
        let terms = Terms::new(lengths);
        let shared = SharedState {
            base,
            lease: terms.stated.limit,
            ..SharedState::default()
        };
        let Nodelist {
            names,
            hosts,
            votes,
        } = nodes;
        Self {
            me,
            now,
            clock: Clock {
                unix_at_zero: settings.unix_at_zero,
                started: now,
            },
            ring: RingState::new(now),
            view: None,
            parts: Parts::default(),
            outbox: Outbox::default(),
            asked: BTreeMap::new(),
            storage: Storage::new(stored, now),
            leaving: None,
            shared,
            planning: Planning::default(),
            own: NodeStatus::new(&name, FEATURE),
            local: Local::new(match settings.jobs {
                0 => JOBS,
                jobs => jobs as usize,
            }),
            calls: 0,
            retries: Retries::default(),
            leases: Leases::default(),
            terms,
            others: Others::new(names.keys().copied(), timing, now),
            network_checks: NetworkChecks::default(),
            vouching: Vouching::new(votes),
            tickets: Tickets::new(settings.secret),
            suspended: BTreeSet::new(),
            fencing: Fencings::new(fencing::late(timing)),
            watchdog,
            listed: Listed { names, hosts },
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
        self.terms.lengths = Lengths::new(timing, settings.exact_leases, names.len());
        self.vouching.reconfigure(votes);
        self.fencing.late = fencing::late(timing);
        self.others.reconfigure(names.keys().copied(), timing);
        self.listed.hosts = hosts;
        self.listed.names = names;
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
        self.planning.transition.as_ref()
    }

    /// Returns true if nothing is in progress or pending: all actions have ended, and the configuration is stored.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.planning.is_idle() && self.is_stored()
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
        input::cib::placement_input(&self.shared, cib, &self.ring.members, &self.unrunnable())
    }

    /// Resources that this node holds on a lease, with the end of each lease.
    pub fn leases(&self) -> impl Iterator<Item = (&str, Option<Instant>)> {
        self.leases.held()
    }

    /// The longest lease of any member; `None` if addresses are held until they are stopped. See [`Manager::hold_lease`].
    #[must_use]
    pub fn lease(&self) -> Option<Duration> {
        lease::option::lease(&self.shared.base, self.shared.lease, self.shared.lease_min)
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
            || !found.leased.is_empty() && !config::options::has_leases(base)
    }

    /// Configured resources that can't be run, with the reason. They are left as they are.
    #[must_use]
    pub fn unrunnable(&self) -> BTreeMap<String, String> {
        support::refusals::unrunnable(&self.shared.base)
    }

    /// Returns the next output to carry out, oldest first.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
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
            self.ring
                .newcomers
                .poll_timeout()
                .filter(|_| self.ring.synchronised),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn unix(&self) -> u64 {
        self.clock.unix_at_zero + self.now.since(Instant::ZERO).as_secs()
    }

    fn at_unix(&self, seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds.saturating_sub(self.clock.unix_at_zero))
    }

    fn event(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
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
                if let Some(node) = self.others.on_revoked(now, attempt) {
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
}

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
