//! A cluster node.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use ringwright_totem as totem;
use ringwright_totem::group::JoinError;
use ringwright_totem::ring::{Cause, Configuration};
use ringwright_totem::{
    ConfigError, Engine, Event, Instant, NodeId, Rejected, RingId, Stable, Target,
};

use crate::GroupName;
use crate::config::{Config, NodeEntry};
use crate::io::{Input, Output};
use crate::manager::{self, Manager};
use crate::member::{Member, MemberState};

/// A cluster node without clock or socket.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Node {
    config: Config,
    /// Nodes removed from the nodelist.
    former: Vec<NodeEntry>,
    engine: Engine,
    members: BTreeMap<NodeId, Member>,
    quorate: bool,
    manager: Option<Manager>,
    /// True if the ring knows that the manager has services.
    has_services: bool,
    #[cfg_attr(feature = "snapshot", serde(skip))]
    outputs: VecDeque<Output>,
}

impl Node {
    /// Starts a node. Its first datagrams are among the outputs.
    ///
    /// `stable` is what the last [`Output::Store`] made durable, or the default on first start. `seed` feeds the only source of
    /// randomness, the delay set by `totem.send_join`.
    ///
    /// # Panics
    /// Never: a new node's queue has room for the first message.
    pub fn new(
        config: Config,
        stable: Stable,
        seed: u64,
        now: Instant,
    ) -> Result<Self, ConfigError> {
        let engine = Engine::new(config.totem(), stable, seed, now)?;
        let quorate = config.quorum().is_none() && !config.is_quorum_told;
        let manager = config.manager(now);
        let mut node = Self {
            config,
            former: Vec::new(),
            engine,
            members: BTreeMap::new(),
            quorate,
            manager,
            has_services: false,
            outputs: VecDeque::new(),
        };
        node.take_outputs(now);
        if let Some(manager) = &node.manager {
            let (pid, group) = manager.process();
            node.engine.prioritise(pid, group.clone());
            let join = totem::Input::JoinGroup { pid, group };
            node.engine
                .handle_input(now, join)
                .expect("an empty queue has room for a join");
            node.take_outputs(now);
        }
        Ok(node)
    }

    /// Processes one input. A rejected input changes nothing, nor does any input after [`Output::Left`].
    pub fn handle_input(&mut self, now: Instant, input: Input) -> Result<(), Rejected> {
        if self.engine.has_left() {
            return match input {
                Input::Datagram(_)
                | Input::Timeout
                | Input::Resource(_)
                | Input::Reserved(_)
                | Input::Followed(_)
                | Input::Quorate(_)
                | Input::Leave => Ok(()),
                _ => Err(Rejected::Leaving),
            };
        }
        let result = self.feed(now, input);
        self.pass_visits(now);
        self.take_outputs(now);
        self.finish_leaving(now);
        result
    }

    fn feed(&mut self, now: Instant, input: Input) -> Result<(), Rejected> {
        let input = match input {
            Input::Resource(input) => {
                self.manage(now, input);
                return Ok(());
            }
            Input::Leave => match &mut self.manager {
                Some(manager) => {
                    manager.leave(now);
                    return Ok(());
                }
                None => totem::Input::Leave,
            },
            Input::Datagram(datagram) => {
                let (manager, ring) = (self.manager.as_mut(), self.engine.ring());
                if manager.is_some_and(|manager| manager.on_datagram(now, &datagram, ring)) {
                    return Ok(());
                }
                totem::Input::Datagram(datagram)
            }
            Input::LinkHint(sign) => totem::Input::LinkHint(sign),
            Input::Reserved(seq) => totem::Input::Reserved(seq),
            Input::Followed(applies) => totem::Input::Need {
                cause: Cause::Program,
                applies,
            },
            Input::Timeout => {
                // Votes may change without an event.
                self.pass_votes();
                if let Some(manager) = &mut self.manager {
                    manager.handle_timeout(now);
                }
                totem::Input::Timeout
            }
            Input::JoinGroup { pid, group } if self.is_manager_process(pid, &group) => {
                return Err(Rejected::Join(JoinError::AlreadyIn));
            }
            Input::JoinGroup { pid, group } => totem::Input::JoinGroup { pid, group },
            Input::LeaveGroup { pid, group, .. } | Input::Multicast { pid, group, .. }
                if self.is_manager_process(pid, &group) =>
            {
                return Err(Rejected::NotInGroup);
            }
            Input::LeaveGroup { pid, group, died } => totem::Input::LeaveGroup { pid, group, died },
            Input::Multicast {
                pid,
                group,
                payload,
            } => totem::Input::Multicast {
                pid,
                group,
                payload,
            },
            Input::Quorum(call) => totem::Input::Quorum(call),
            Input::Quorate(quorate) => {
                self.on_told_quorum(quorate);
                return Ok(());
            }
            Input::Reload => totem::Input::Reload,
            Input::MulticastPart { pid, group, part } => {
                totem::Input::MulticastPart { pid, group, part }
            }
            Input::Kill { node, reason } => totem::Input::Kill { node, reason },
            Input::Rekey { phase } => totem::Input::Rekey { phase },
            Input::Reconfigure(config) => return self.reconfigure(now, *config),
        };
        self.engine.handle_input(now, input)
    }

    fn on_told_quorum(&mut self, quorate: bool) {
        if self.config.is_quorum_told {
            self.quorate = quorate;
            self.outputs.push_back(Output::Event(Event::Quorum {
                quorate,
                members: self.engine.ring().members().to_vec(),
                ring_id: self.ring_id(),
            }));
        }
    }

    fn reconfigure(&mut self, now: Instant, config: Config) -> Result<(), Rejected> {
        let read = totem::Input::Reconfigure(Box::new(config.totem()));
        self.engine.handle_input(now, read)?;
        let resources = self.config.resources().cloned();
        if let (Some(manager), Some(settings)) = (&mut self.manager, &resources) {
            manager.reconfigure(settings, &config, config.timing());
        }
        let before = core::mem::replace(&mut self.config, config.with_resources(resources));
        self.pass_votes();
        self.former.extend_from_slice(before.nodes());
        let listed = self.config.nodes();
        self.former
            .retain(|old| listed.iter().all(|node| node.id != old.id));
        Ok(())
    }

    /// Returns true for the resource manager's own process in its group.
    fn is_manager_process(&self, pid: u32, group: &GroupName) -> bool {
        let manager = self.manager.as_ref();
        manager.is_some_and(|manager| manager.is_process(pid, group))
    }

    fn manage(&mut self, now: Instant, input: manager::Input) {
        if let Some(manager) = &mut self.manager {
            manager.handle_input(now, input);
        } else if let Some(answer) = input.unmanaged() {
            self.outputs.push_back(Output::Resource(Box::new(answer)));
        }
    }

    /// Returns the next output to carry out, oldest first.
    #[inline]
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns the latest time at which to pass [`Input::Timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if self.engine.has_left() {
            return None;
        }
        let manager = self.manager.as_ref().and_then(Manager::poll_timeout);
        [self.engine.poll_timeout(), manager]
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
    pub fn manager(&self) -> Option<&Manager> {
        self.manager.as_ref()
    }

    /// All current and former members.
    #[must_use]
    pub fn members(&self) -> &BTreeMap<NodeId, Member> {
        &self.members
    }

    /// Returns true if this partition may act, as last published. Always true without a quorum provider.
    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// The current ring, or the one being formed.
    #[must_use]
    pub fn ring_id(&self) -> RingId {
        self.engine.ring().ring_id()
    }

    fn pass_visits(&mut self, now: Instant) {
        let ring = self.engine.ring();
        if let Some(manager) = &mut self.manager {
            manager.note_last_heard(|node| ring.last_heard(node));
            manager.on_visits(now, ring);
            self.engine.limit_queueing(manager.queueing_max());
        }
    }

    fn pass_votes(&mut self) {
        let votes = self.engine.quorum().zip(self.config.quorum());
        if let (Some(manager), Some((quorum, options))) = (&mut self.manager, votes) {
            manager.on_votes(quorum.needs_majority_of(&options.nodes));
        }
    }

    /// Leaves the ring once the manager allows it.
    fn finish_leaving(&mut self, now: Instant) {
        if let Some(manager) = self.manager.as_mut().filter(|it| it.can_leave()) {
            manager.finish_leaving();
            // Repeated calls have no effect.
            let _ = self.engine.handle_input(now, totem::Input::Leave);
            self.take_outputs(now);
        }
    }

    /// Passes outputs between the protocol and the manager until neither has any left.
    fn take_outputs(&mut self, now: Instant) {
        loop {
            while let Some(output) = self.engine.poll_output() {
                if let totem::Output::Event(event) = &output {
                    self.observe(event);
                }
                if self.notify_manager(now, &output) {
                    continue;
                }
                self.outputs.push_back(output.into());
                self.take_manager_outputs();
            }
            self.take_manager_outputs();
            if !(self.announce_services(now) | self.send_for_manager(now)) {
                return;
            }
        }
    }

    /// Passes an output to the manager. Returns true if it is for the manager only.
    fn notify_manager(&mut self, now: Instant, output: &totem::Output) -> bool {
        let Some(manager) = &mut self.manager else {
            return false;
        };
        match output {
            totem::Output::Event(Event::Regular(configuration)) => {
                manager.on_ring(now, configuration);
                if self.config.quorum().is_none() {
                    manager.on_quorum(now, true);
                }
            }
            totem::Output::Event(Event::Synchronised(_)) => manager.on_synchronised(now),
            totem::Output::Event(Event::Quorum { quorate, .. }) => manager.on_quorum(now, *quorate),
            totem::Output::Group(event) => return manager.on_group(now, event),
            _ => {}
        }
        false
    }

    fn take_manager_outputs(&mut self) {
        while let Some(output) = self.manager.as_mut().and_then(Manager::poll_output) {
            self.outputs.push_back(Output::Resource(Box::new(output)));
        }
        while let Some((node, bytes)) = self.manager.as_mut().and_then(Manager::poll_datagram) {
            let to = Target::Node(node);
            self.outputs.push_back(Output::Transmit { to, bytes });
        }
    }

    /// Tells the ring whether the manager has services. Returns true if that has changed.
    fn announce_services(&mut self, now: Instant) -> bool {
        let applies = self.manager.as_ref().is_some_and(Manager::has_services);
        if core::mem::replace(&mut self.has_services, applies) == applies {
            return false;
        }
        let cause = Cause::Services;
        let need = totem::Input::Need { cause, applies };
        self.engine.handle_input(now, need).is_ok()
    }

    /// Sends the manager's messages while the ring has room. Returns true if any were taken.
    fn send_for_manager(&mut self, now: Instant) -> bool {
        let mut sent = false;
        while let Some(manager) = &mut self.manager
            && let Some(payload) = manager.next_message()
        {
            let (pid, group) = manager.process();
            let multicast = totem::Input::Multicast {
                pid,
                group,
                payload,
            };
            match self.engine.handle_input(now, multicast) {
                // There is room again after the next delivery.
                Err(Rejected::QueueFull { .. }) => break,
                // The node is leaving, and the message is no longer needed.
                Ok(()) | Err(_) => manager.message_taken(),
            }
            sent = true;
        }
        sent
    }

    fn observe(&mut self, event: &Event) {
        match event {
            Event::Transitional(Configuration { left, .. }) => {
                for node in left {
                    if let Some(member) = self.members.get_mut(node) {
                        member.state = MemberState::Left;
                    }
                }
            }
            Event::Regular(Configuration { joined, .. }) => {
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
                self.quorate = *quorate;
                self.pass_votes();
            }
            _ => {}
        }
    }
}
