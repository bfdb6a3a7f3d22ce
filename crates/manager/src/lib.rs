//! **Internal to ringwright: any release may change it.**
//!
//! The resource manager, which does the job of Pacemaker's daemons: it keeps the resources of a
//! cluster (floating addresses and services) running. All members share one configuration and
//! compute the same placement from it, and each member carries out the steps that concern its own
//! node.
//!
//! ```text
//!                 ring ──ordered messages─► state ──► plan ──► transition
//!                                             ▲                    │ own steps
//!                                             │                    ▼
//!                                          reports ◄── local ◄─ executor
//! ```
//!
//! [`Manager`] has no clock, socket or thread. The crate `ringwright-node` feeds it what the ring
//! delivers, and forwards its [`Output`]s to the *executor*, which is the code that runs agents and
//! changes the host's addresses.
//!
//! The folders follow the diagram. `shared` is the replicated state, and `sync` brings all members
//! to the same state after a membership change. `input` prepares that state for the scheduler.
//! `plan` turns the scheduler's result into a `graph` of steps and carries the steps out, and
//! `local` runs this node's actions. `lease` tracks how long this node may hold resources, and
//! `fencing` fences nodes. `config` reads the configuration, and `support` finds the settings that
//! can't be carried out. `dispatch` passes each input to these parts, and lends each part only the
//! state that it needs.
//!
//! Unlike in Pacemaker, no single node decides. The member that tools show as the DC (designated
//! controller) only sends the announcements that need a single sender, such as the time and overdue
//! actions.
//!
//! # Modules
//!
//! No part sees the whole `Manager`. A part's methods take the other state that they use as
//! arguments: usually the `Context` (this node, the time, the membership) to read, and the
//! `Effects` (messages and outputs) to append to. Work that spans several parts has a handler, a
//! struct of references that lives for one call. Its fields say what it may read and what it may
//! change.
//!
//! | handler | task |
//! |---|---|
//! | `ChangeHandler` | checks, sends and applies configuration changes |
//! | `TransitionHandler` | makes plans, and carries out the steps that need no agent |
//! | `Gatekeeper`, `WaitHandler` | decide whether a job may begin, and work on what it waits for |
//! | `ResourceHandler` | queues this node's actions, and records and reports their results |
//! | `LeasePolicyHandler` | adapts and announces this node's lease policy |
//! | `WatchdogHandler` | announces the watchdog's reset delay, and renews the watchdog's lease |
//! | `Fencer`, `FenceRecorder` | carry out this node's fencings, and record the results of all members |
//! | `Departure` | decides whether this node can leave |
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod codec;
mod config;
mod device;
mod dispatch;
pub mod embedded;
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

use alloc::collections::BTreeSet;
use alloc::string::String;

use bytes::Bytes;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::{Instant, NodeId, RingId};

use fencing::state::Fencings;
use fencing::watchdog::Watchdog;
use lease::Leases;
use lease::acks::LeaseAcks;
use lease::network_check::NetworkChecks;
use lease::peers::PeerLeases;
use lease::policy::OwnLeasePolicy;
use lease::quorum::LeaseQuorum;
use lease::revocation::RevocationNonces;
use lease::timers::LeaseDurations;
use local::JobQueue;
use local::retry::Retries;
use plan::leaving::Leaving;
use plan::state::Planning;
use sync::context::{Clock, Context, ListedNodes};
use sync::message::PartialMessages;
use sync::outbox::Effects;
use sync::pending_changes::{ChangeProgress, PendingChanges};
use sync::ring::RingState;
use sync::storing::Storage;

pub use config::document::CIB_MAX;
pub use config::stored_cib::{CibVersion, ConfigMark, DamagedCib, StoredCib};
pub use device::{Device, FenceLevels, FencePlan};
pub use fencing::{NotFencedReason, PastFencing};
pub use graph::{Graph, Limits, Progress, Step, Transition, Work};
pub use input::unplugged::{UNPLUGGED, UNPLUGGED_BAN};
pub use io::{AbandonReason, Event, Input, Output, Settings};
pub use lease::acks::datagram_name;
pub use lease::timers::LEASE_MIN;
pub use lease::wait_of;
pub use nodelist::Nodelist;
pub use plan::changes::configuration_errors;
pub use resource::RevocationNonce;
pub use shared::SharedState;
pub use shared::change::{Change, ChangeError, STALE};
pub use shared::history::{History, Record};
pub use shared::status::{NodeStatus, PRIVATE, PossibleHolders, Presence, Unfenced};
pub use sync::message::PROTOCOL_VERSION;

/// How many agents run at once on a node that hasn't set a number with [`Settings::with_jobs`].
const DEFAULT_JOBS: usize = 4;
/// Everything that a plan depends on. All members have the same values at the same point of the
/// message order.
#[derive(Debug)]
pub(crate) struct PlanInput<'a> {
    /// The configuration and the status of all nodes.
    pub(crate) shared: &'a SharedState,
    pub(crate) quorate: bool,
    /// The member that tools show as the designated controller.
    pub(crate) dc: NodeId,
    /// The nodes that run a resource manager, in ascending order.
    pub(crate) members: &'a [NodeId],
    /// All nodes on the ring, with or without a resource manager.
    pub(crate) ring_members: &'a [NodeId],
    /// The lowest and the highest version of the managers' protocol among the members.
    pub(crate) features: (u32, u32),
    /// Resources with an action that is still running, which the plan leaves alone. An empty name
    /// stands for a running fencing.
    pub(crate) busy: &'a BTreeSet<String>,
}

/// The resource manager of one node: a state machine that is fed the ring's events and returns
/// [`Output`]s.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Manager {
    /// This node, the time, the ring and the membership.
    cx: Context,
    /// Messages from other members that have arrived only in part.
    parts: PartialMessages,
    /// Messages and outputs that the caller has yet to take.
    out: Effects,
    /// The changes that callers on this node are waiting for.
    callers: PendingChanges,
    /// How far this node has got with writing the configuration to its disk.
    storage: Storage,
    /// The state of this node's departure, once [`Manager::leave`] was called.
    leaving: Option<Leaving>,
    /// The replicated state, which is the same on all members.
    shared: SharedState,
    /// The current transition, and what decides when the next plan is made.
    planning: Planning,
    /// This node's own status. It is ahead of `shared` by the reports that the ring hasn't
    /// delivered yet.
    own: NodeStatus,
    /// The queued, running and recurring actions on this node's resources.
    local: JobQueue,
    /// The number of the last action result on this node, which is Pacemaker's `call-id`.
    last_call_id: u32,
    /// Late and failed starts of leased resources, and when to try them again.
    retries: Retries,
    /// The leases that this node holds.
    leases: Leases,
    /// Whether the installed ring may hold leases.
    lease_quorum: LeaseQuorum,
    /// The length of this node's leases, and what it has announced about them.
    lease_policy: OwnLeasePolicy,
    /// What this node knows about the leases of other nodes.
    peer_leases: PeerLeases,
    /// Whether this host is connected, for starts in a partition without a majority.
    network_checks: NetworkChecks,
    /// Asks other members to acknowledge lease renewals while the token is missing, and answers
    /// their requests.
    lease_acks: LeaseAcks,
    /// The nonces with which this node's and other nodes' leases can be revoked.
    revocation_nonces: RevocationNonces,
    /// Resources whose lease has expired while this node stayed in the ring. They aren't reported
    /// as stopped yet, so that the services which depend on them aren't restarted.
    suspended: BTreeSet<String>,
    /// The fencings that this node carries out, and notes on past fencings.
    fencing: Fencings,
    /// The state of self-fencing through this host's watchdog.
    watchdog: Watchdog,
}

impl Manager {
    /// Creates the manager of node `me`. It begins to work when it has joined the managers' process
    /// group.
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
        let config = settings.stored_config.unwrap_or_default();
        let stored = config.mark();
        let lengths = LeaseDurations::new(timing, &nodes.quorum, settings.exact_leases);
        let policy = OwnLeasePolicy::new(lengths);
        let shared = SharedState {
            config,
            default_lease: policy.announced.limit,
            ..SharedState::default()
        };
        let Nodelist {
            names,
            hosts,
            quorum,
        } = nodes;
        let own = NodeStatus {
            attributes: settings.attributes,
            ..NodeStatus::new(&name, PROTOCOL_VERSION)
        };
        let others = PeerLeases::new(&quorum, timing, now);
        Self {
            cx: Context {
                me,
                now,
                clock: Clock {
                    unix_at_zero: settings.unix_at_zero,
                    started: now,
                },
                listed: ListedNodes { names, hosts },
                ring: RingState::new(now),
                view: None,
            },
            parts: PartialMessages::default(),
            out: Effects::default(),
            callers: PendingChanges::default(),
            storage: Storage::new(stored, now),
            leaving: None,
            shared,
            planning: Planning::default(),
            own,
            local: JobQueue::new(match settings.jobs {
                0 => DEFAULT_JOBS,
                jobs => jobs as usize,
            }),
            last_call_id: 0,
            retries: Retries::default(),
            leases: Leases::default(),
            lease_policy: policy,
            peer_leases: others,
            network_checks: NetworkChecks::default(),
            lease_acks: LeaseAcks::new(&quorum),
            lease_quorum: LeaseQuorum::new(quorum),
            revocation_nonces: RevocationNonces::new(settings.secret),
            suspended: BTreeSet::new(),
            fencing: Fencings::new(fencing::corosync_detection_time(timing)),
            watchdog,
        }
    }

    /// Applies a changed nodelist or changed timers. `settings` must be the settings that the
    /// manager was created with. The length of leases adapts to the new timers.
    pub fn reconfigure(
        &mut self,
        settings: &Settings,
        nodes: impl Into<Nodelist>,
        timing: &Timing,
    ) {
        let Nodelist {
            names,
            hosts,
            quorum,
        } = nodes.into();
        self.lease_quorum.reconfigure(quorum);
        let quorum = self.lease_quorum.options();
        self.lease_policy.lengths = LeaseDurations::new(timing, quorum, settings.exact_leases);
        self.lease_acks.reconfigure(quorum);
        self.fencing.corosync_detection_time = fencing::corosync_detection_time(timing);
        self.peer_leases.reconfigure(quorum, timing);
        self.cx.listed = ListedNodes { names, hosts };
    }

    /// Returns the next output to carry out, oldest first.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.outputs.pop_front()
    }

    /// Returns the next message for the managers' process group. The same message is returned until
    /// [`Manager::message_taken`] is called.
    #[must_use]
    pub fn next_message(&self) -> Option<Bytes> {
        self.out.outbox.front()
    }

    /// Removes the message that the ring has accepted.
    pub fn message_taken(&mut self) {
        if let Some(id) = self.out.outbox.pop() {
            self.callers.set_progress(id, ChangeProgress::Sent);
        }
    }

    /// Returns the next datagram for another node's manager, with that node's id. These datagrams
    /// bypass the ring.
    pub fn poll_datagram(&mut self) -> Option<(NodeId, Bytes)> {
        self.lease_acks.poll_datagram()
    }
}

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
