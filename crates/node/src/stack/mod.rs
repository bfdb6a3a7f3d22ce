//! The [`Stack`]: the Totem engine, and the two optional parts above it, which are the resource
//! manager and the coordinator of replicas, leaders and shards.
//!
//! Each request goes to the part that it is meant for. The stack then passes outputs between the
//! parts until all are idle.

mod cmap;
#[cfg(feature = "replication")]
mod coordinating;
mod io;
mod member;
#[cfg(not(feature = "replication"))]
mod no_coordinator;
mod resources;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::ControlFlow::{Break, Continue};

#[cfg(feature = "resources")]
pub use ringwright_manager as manager;
use ringwright_totem::quorum::{Info, info_flag};
use ringwright_totem::ring::{self, Configuration};
use ringwright_totem::{
    Config, ConfigError, Engine, Event, Input, Instant, NodeEntry, NodeId, Output, Rejected,
    RingId, Stable,
};

use crate::coordination::Coordinator;
pub use cmap::Cmap;
pub use io::{Contact, Effect, Request};
pub use member::{Member, MemberState};
use resources::{ResourceManager, Resources};

/// The types of the resource manager that [`Request`] and [`Effect`] mention. In this build they
/// have no values.
#[cfg(not(feature = "resources"))]
pub mod manager {
    pub use crate::stack::resources::{
        NoManager as Input, NoManager as Output, NoManager as Settings,
    };
}

/// Shares one ring among the programs' groups, the resource manager and replication. This is the
/// part of a [`Node`](crate::Node) that a journal records. Only the node changes it.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Stack {
    config: Config,
    /// The entries of the nodes that a reload has removed from the nodelist.
    former: Vec<NodeEntry>,
    /// Totem, votequorum and the process groups.
    engine: Engine,
    /// All current and former members.
    members: BTreeMap<NodeId, Member>,
    /// True if this partition had quorum when that was last reported.
    quorate: bool,
    /// True if votequorum or the registry has last found this partition quorate.
    #[cfg_attr(feature = "snapshot", serde(default))]
    has_votes: bool,
    /// True while the node misses the members on whose votes its quorum rests.
    #[cfg_attr(feature = "snapshot", serde(default))]
    is_suspended: bool,
    /// The installed ring and its members, as far as the outputs have shown them.
    #[cfg_attr(feature = "snapshot", serde(default))]
    installed: (RingId, Vec<NodeId>),
    /// The resource manager; `None` if the configuration has no settings for resources.
    resources: Option<Resources>,
    /// Replicas, leaders and shards; `None` until the first input for them.
    #[cfg_attr(
        feature = "snapshot",
        serde(default, skip_serializing_if = "Option::is_none")
    )]
    coordinator: Option<Box<Coordinator>>,
    /// The outputs that the caller hasn't polled yet.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    outputs: VecDeque<Effect>,
}

impl Stack {
    /// Starts the ring, and a resource manager if there are `settings` for one.
    pub(crate) fn new(
        config: Config,
        settings: Option<manager::Settings>,
        stable: Stable,
        seed: u64,
        now: Instant,
    ) -> Result<Self, ConfigError> {
        let engine = Engine::new(config.clone(), stable, seed, now)?;
        let quorate = config.quorum().is_none() && !config.uses_registry_quorum();
        let resources = settings.map(|settings| Resources::start(settings, &config, now));
        let mut stack = Self {
            config,
            former: Vec::new(),
            engine,
            members: BTreeMap::new(),
            quorate,
            has_votes: false,
            is_suspended: false,
            installed: Default::default(),
            resources,
            coordinator: None,
            outputs: VecDeque::new(),
        };
        stack.take_outputs(now);
        if let Some(resources) = &stack.resources {
            resources.join_group(now, &mut stack.engine);
            stack.take_outputs(now);
        }
        Ok(stack)
    }

    /// Handles a request. After an error, nothing has changed.
    pub(crate) fn handle(&mut self, now: Instant, request: Request) -> Result<(), Rejected> {
        if self.engine.has_left() {
            return match request {
                Request::Resource(_)
                | Request::Ring(
                    Input::Datagram(_)
                    | Input::Timeout
                    | Input::Preallocated(_)
                    | Input::ConservativeTimeouts(_)
                    | Input::Leave,
                ) => Ok(()),
                _ => Err(Rejected::Leaving),
            };
        }
        let result = match request {
            Request::Ring(input) => match self.coordinate(now, input) {
                Continue(input) => self.feed(now, input),
                Break(result) => result,
            },
            Request::Coordination(input) => self.feed_coordinator(now, *input),
            Request::Resource(input) => {
                if let Some(resources) = &mut self.resources {
                    resources.handle_input(now, input);
                } else if let Some(answer) = Resources::refuse(input) {
                    self.outputs.push_back(Effect::Resource(Box::new(answer)));
                }
                Ok(())
            }
            Request::StopResources => {
                if let Some(resources) = &mut self.resources {
                    resources.stop_all(now);
                }
                Ok(())
            }
        };
        if let Some(resources) = &mut self.resources {
            resources.after_input(now, &mut self.engine);
        }
        self.take_outputs(now);
        self.finish_leaving(now);
        result
    }

    /// Passes an input to the resource manager or to the Totem engine.
    fn feed(&mut self, now: Instant, input: Input) -> Result<(), Rejected> {
        let intercepted = match &mut self.resources {
            Some(resources) => resources.intercept(now, input, &self.engine, &self.config),
            None => Continue(input),
        };
        match intercepted {
            Continue(Input::Reconfigure(config)) => self.reconfigure(now, *config),
            Continue(input) => self.engine.handle_input(now, input),
            Break(result) => result,
        }
    }

    fn reconfigure(&mut self, now: Instant, config: Config) -> Result<(), Rejected> {
        let read = Input::Reconfigure(Box::new(config.clone()));
        self.engine.handle_input(now, read)?;
        if let Some(resources) = &mut self.resources {
            resources.reconfigure(&config);
        }
        let before = core::mem::replace(&mut self.config, config);
        self.pass_votes();
        self.pass_least_lease();
        self.former.extend_from_slice(before.nodes());
        let listed = self.config.nodes();
        self.former
            .retain(|old| listed.iter().all(|node| node.id != old.id));
        Ok(())
    }

    /// Returns the next output to carry out, oldest first.
    #[inline]
    pub(crate) fn poll_effect(&mut self) -> Option<Effect> {
        self.outputs.pop_front()
    }

    /// Returns the latest time at which to pass [`Input::Timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if self.engine.has_left() {
            return None;
        }
        let manager = self.resources.as_ref().and_then(Resources::poll_timeout);
        let coordinator = self
            .coordinator
            .as_ref()
            .and_then(|coordinator| coordinator.poll_timeout());
        let coordinator = coordinator.map(|at| Instant::ZERO + at);
        [self.engine.poll_timeout(), manager, coordinator]
            .into_iter()
            .flatten()
            .min()
    }

    /// The current configuration.
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the entry of a node that is or was in the nodelist.
    #[must_use]
    pub fn entry(&self, id: NodeId) -> Option<&NodeEntry> {
        let mut known = self.config.nodes().iter().chain(self.former.iter().rev());
        known.find(|node| node.id == id)
    }

    /// The totem engine.
    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// The resource manager, if there is one.
    #[cfg(feature = "resources")]
    #[must_use]
    pub fn manager(&self) -> Option<&manager::Manager> {
        self.resources.as_ref().map(Resources::manager)
    }

    /// Returns true once the node has replicas, leaders or shards.
    #[must_use]
    pub fn has_coordinator(&self) -> bool {
        self.coordinator.is_some()
    }

    /// Checks the invariants of the ring, the replicas and the leases. This takes long, so it is
    /// meant for simulations.
    ///
    /// # Panics
    /// If an invariant doesn't hold, which is a bug.
    pub fn check(&self) {
        self.engine.check();
        if let Some(coordinator) = &self.coordinator {
            coordinator.check();
        }
    }

    /// All current and former members.
    #[must_use]
    pub fn members(&self) -> &BTreeMap<NodeId, Member> {
        &self.members
    }

    /// Returns true if this partition may act, as last published. Always true without a quorum
    /// provider.
    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// Returns true if this node reports no quorum because it misses most members, whatever
    /// votequorum has counted.
    #[must_use]
    pub fn is_quorum_suspended(&self) -> bool {
        self.is_suspended
    }

    /// Returns votequorum's record of a node, without the flag for quorum while that is suspended.
    #[must_use]
    pub fn vote_info(&self, node: NodeId) -> Option<Info> {
        let mut info = self.engine.quorum()?.info(node)?;
        if self.is_suspended {
            info.flags &= !info_flag::QUORATE;
        }
        Some(info)
    }

    /// The current ring, or the one being formed.
    #[must_use]
    pub fn ring_id(&self) -> RingId {
        self.engine.ring().ring_id()
    }

    fn pass_votes(&mut self) {
        if let Some(resources) = &mut self.resources {
            resources.update_votes(&self.engine, &self.config);
        }
    }

    /// Leaves the ring once the coordinator and the manager allow it.
    fn finish_leaving(&mut self, now: Instant) {
        if self
            .coordinator
            .as_mut()
            .is_some_and(|coordinator| coordinator.finish_leaving())
        {
            self.feed(now, Input::Leave)
                .expect("a node may always leave");
            self.take_outputs(now);
        }
        if self
            .resources
            .as_mut()
            .is_some_and(Resources::finish_leaving)
        {
            // Repeated calls have no effect.
            let _ = self.engine.handle_input(now, Input::Leave);
            self.take_outputs(now);
        }
    }

    /// Passes outputs between the protocol, the coordinator and the manager until none has any
    /// left.
    fn take_outputs(&mut self, now: Instant) {
        loop {
            while let Some(output) = self.engine.poll_output() {
                if let Output::Event(event) = &output {
                    self.observe(event);
                }
                if self.coordinator.is_some() && self.notify_coordinator(now, &output) {
                    continue;
                }
                let Some(resources) = &mut self.resources else {
                    self.outputs.push_back(Effect::Ring(output));
                    continue;
                };
                if !resources.notify(now, &output, &self.config) {
                    self.outputs.push_back(Effect::Ring(output));
                    resources.take_outputs(&mut self.outputs);
                }
            }
            // Nothing follows `Output::Left`: a caller stops there, so its journal would lack the
            // later outputs that a replay finds.
            let coordinates = self.coordinator.is_some() && !self.engine.has_left();
            let mut has_fed_ring = coordinates && self.drain_coordinator(now);
            if let Some(resources) = &mut self.resources {
                resources.take_outputs(&mut self.outputs);
                has_fed_ring |= resources.feed_ring(now, &mut self.engine);
            }
            if !has_fed_ring {
                break;
            }
        }
        // The votes of a new ring are only known once it is synchronised.
        let is_counted = self.engine.is_synchronised() && !self.engine.has_left();
        if self.has_votes && !self.is_suspended && is_counted {
            self.report_quorum(true);
        }
    }

    /// Updates the records of the members, and the quorum, from an event of the engine.
    fn observe(&mut self, event: &Event) {
        match event {
            Event::Transitional(Configuration { left, .. }) => {
                for node in left {
                    if let Some(member) = self.members.get_mut(node) {
                        member.state = MemberState::Left;
                    }
                }
            }
            Event::Regular(Configuration {
                ring_id,
                members,
                joined,
                ..
            }) => {
                (self.installed, self.is_suspended) = ((*ring_id, members.clone()), false);
                for &node in joined {
                    let new = Member {
                        state: MemberState::Joined,
                        join_count: 0,
                        config_version: None,
                    };
                    let member = self.members.entry(node).or_insert(new);
                    member.state = MemberState::Joined;
                    member.join_count = member.join_count.saturating_add(1);
                }
            }
            Event::ConfigVersion { node, version } => {
                if let Some(member) = self.members.get_mut(node) {
                    member.config_version = Some(*version);
                }
            }
            Event::Quorum { quorate, .. } => {
                (self.quorate, self.has_votes) = (*quorate, *quorate);
                self.pass_votes();
            }
            Event::Ring(ring::Event::MembersUnheard(heard)) if self.needs_more_than(heard) => {
                self.is_suspended = true;
                self.report_quorum(false);
            }
            Event::Ring(ring::Event::MembersHeard) => self.is_suspended = false,
            _ => {}
        }
    }

    /// Returns true if these nodes can't have quorum by themselves.
    fn needs_more_than(&self, nodes: &[NodeId]) -> bool {
        let Some(options) = self.config.quorum() else {
            return self.config.uses_registry_quorum();
        };
        let exclusivity = options.exclusivity();
        // With options such as `two_node` or a quorum device, a minority may stay quorate, so the
        // heard nodes alone prove nothing.
        exclusivity.is_plain() && exclusivity.basis(nodes).is_none()
    }

    /// Suspends or resumes the quorum of the installed ring, for programs and clients.
    ///
    /// votequorum isn't told, because it would arm `wait_for_all`. Nor is the resource manager,
    /// whose leases end by themselves, and survive a short outage.
    fn report_quorum(&mut self, quorate: bool) {
        if core::mem::replace(&mut self.quorate, quorate) != quorate {
            let (ring_id, members) = self.installed.clone();
            self.outputs
                .push_back(Effect::Ring(Output::Event(Event::Quorum {
                    quorate,
                    members,
                    ring_id,
                })));
        }
    }
}
