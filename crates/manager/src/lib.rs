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
//! `dispatch` passes each input to these parts, and lends each part only the state that it needs.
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
mod dispatch;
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
use sync::asked::{AskedProgress, Callers};
use sync::context::{Clock, Context, Listed};
use sync::message::Parts;
use sync::outbox::Effects;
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
    /// This node, the time, the ring and the membership.
    cx: Context,
    parts: Parts,
    /// Messages and outputs that the caller has yet to take.
    out: Effects,
    /// The changes that callers on this node are waiting for.
    callers: Callers,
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
        let lengths = Lengths::new(timing, settings.exact_leases);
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
        let others = Others::new(names.keys().copied(), timing, now);
        Self {
            cx: Context {
                me,
                now,
                clock: Clock {
                    unix_at_zero: settings.unix_at_zero,
                    started: now,
                },
                listed: Listed { names, hosts },
                ring: RingState::new(now),
                view: None,
            },
            parts: Parts::default(),
            out: Effects::default(),
            callers: Callers::default(),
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
            others,
            network_checks: NetworkChecks::default(),
            vouching: Vouching::new(votes),
            tickets: Tickets::new(settings.secret),
            suspended: BTreeSet::new(),
            fencing: Fencings::new(fencing::late(timing)),
            watchdog,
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
        self.terms.lengths = Lengths::new(timing, settings.exact_leases);
        self.vouching.reconfigure(votes);
        self.fencing.late = fencing::late(timing);
        self.others.reconfigure(names.keys().copied(), timing);
        self.cx.listed.hosts = hosts;
        self.cx.listed.names = names;
    }

    /// Returns the next output to carry out, oldest first.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.outputs.pop_front()
    }

    /// Returns the next message to the group. It stays the next until [`Manager::message_taken`].
    #[must_use]
    pub fn next_message(&self) -> Option<Bytes> {
        self.out.outbox.front()
    }

    /// Removes the message that the ring has accepted.
    pub fn message_taken(&mut self) {
        if let Some(id) = self.out.outbox.pop() {
            self.callers.set_progress(id, AskedProgress::Sent);
        }
    }

    /// Returns the next datagram for another manager.
    pub fn poll_datagram(&mut self) -> Option<(NodeId, Bytes)> {
        self.vouching.poll_datagram()
    }
}

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
