//! The protocol of one node, combining ring, synchronisation, quorum and groups. No other module depends on all of them.

mod config;
mod display;
mod io;
mod queues;
mod reload;
mod services;
mod stance;
mod votes;

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use bytes::Bytes;

use crate::group::{
    self, Groups, PARTIAL_MAX, Part, QUEUE_BYTES_MAX, Reassembly, SendQueue, Undeliverable,
};
use crate::quorum::Votequorum;
pub use crate::ring::Target;
use crate::ring::{self, Cause, Configuration, PhaseName, Ring, RingConfig, Stance};
use crate::sync::{Action, ConfigVersion, Sync};
use crate::wire::Arena;
use crate::wire::service::cpg::{GroupName, Reason};
use crate::wire::service::{self, CMAP, CPG, Message, QUORUM, VOTEQUORUM, cfg, cpg};
use crate::{Instant, NodeId};
pub use config::{Config, ConfigError, NET_MTU_DEFAULT, NET_MTU_RANGE};
use io::ATOMIC_MAX;
pub use io::{DeviceCall, Event, Input, Output, PAYLOAD_MAX, QuorumCall, Rejected, Stable};
use queues::{Place, SendQueues};

/// The protocol state of one node. See the crate documentation.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Engine {
    me: NodeId,
    #[cfg_attr(feature = "snapshot", serde(skip))]
    now: Instant,
    ring: Ring,
    queues: SendQueues,
    /// Partially received messages, during synchronisation and otherwise.
    partial_sync: Reassembly,
    partial_normal: Reassembly,
    sync: Sync,
    transitional: Vec<NodeId>,
    version: ConfigVersion,
    quorum: Option<Votequorum>,
    /// Configuration reloaded during synchronisation, to be announced to the other members afterwards.
    unannounced: Option<Box<Config>>,
    /// What runs on this node that needs patience, and the stance that was last sent on this ring.
    needs: BTreeSet<Cause>,
    announced: Option<Stance>,
    groups: Groups,
    /// The process whose messages overtake those of others.
    urgent: Option<(u32, GroupName)>,
    stable: Stable,
    /// Deadline for sending the last messages of a graceful exit.
    leaving: Option<Instant>,
    /// True once [`Output::Left`] has been returned.
    left: bool,
    undeliverable: u64,
    /// Buffer for messages from local processes.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    arena: Arena,
    #[cfg_attr(feature = "snapshot", serde(skip))]
    outputs: VecDeque<Output>,
}

impl Engine {
    /// Starts a node. The outputs include its first JOIN.
    ///
    /// `seed` is the only source of randomness, used for the `send_join` delay.
    pub fn new(
        config: Config,
        stable: Stable,
        seed: u64,
        now: Instant,
    ) -> Result<Self, ConfigError> {
        config.check()?;
        let stable = Stable {
            ring_seq: ring::usable(stable.ring_seq),
            ..stable
        };
        let Config {
            me,
            nodes,
            timing,
            net_mtu,
            config_version,
            quorum,
            reserves,
        } = config;
        let mut outputs = VecDeque::new();
        let mut votes = None;
        let mut services = alloc::vec![CMAP, CPG, QUORUM];
        let needs_no_majority = quorum.as_ref().is_some_and(|it| !it.is_plain_majority());
        if let Some(options) = quorum {
            let (service, notices) = Votequorum::new(me, &options, stable.expected_votes)
                .map_err(ConfigError::Quorum)?;
            outputs.extend(
                notices
                    .into_iter()
                    .map(|notice| Output::Event(Event::QuorumNotice(notice))),
            );
            votes = Some(service);
            services.push(VOTEQUORUM);
        }
        let ring_config = RingConfig::new(me, nodes)
            .with_timing(timing)
            .with_reservation(reserves);
        let ring = Ring::new(ring_config, stable.ring_seq, seed, now);
        let mut engine = Self {
            me,
            now,
            ring,
            queues: SendQueues {
                sync: SendQueue::new(net_mtu),
                normal: SendQueue::new(net_mtu),
                synchronising: true,
            },
            partial_sync: Reassembly::default(),
            partial_normal: Reassembly::default(),
            sync: Sync::new(services),
            transitional: Vec::new(),
            version: ConfigVersion::new(config_version),
            quorum: votes,
            unannounced: None,
            needs: BTreeSet::new(),
            announced: None,
            groups: Groups::new(me),
            urgent: None,
            stable,
            leaving: None,
            left: false,
            undeliverable: 0,
            arena: Arena::default(),
            outputs,
        };
        if needs_no_majority {
            engine.set_need(Cause::Quorum, true);
        }
        engine.settle();
        Ok(engine)
    }

    /// Processes one input. Rejected inputs and inputs after [`Output::Left`] change nothing.
    pub fn handle_input(&mut self, now: Instant, input: Input) -> Result<(), Rejected> {
        self.now = now;
        match input {
            Input::Datagram(_)
            | Input::Timeout
            | Input::LinkHint(_)
            | Input::Leave
            | Input::Reserved(_)
            | Input::Need { .. }
                if self.left =>
            {
                return Ok(());
            }
            Input::Datagram(datagram) => {
                self.ring.handle_datagram(now, &datagram, &mut self.queues);
            }
            Input::Timeout => self.on_timeout(),
            Input::LinkHint(hint) => self.ring.handle_link_hint(now, hint, &mut self.queues),
            Input::Reserved(seq) => self.ring.handle_reserved(now, seq, &mut self.queues),
            Input::Need { cause, applies } => self.set_need(cause, applies),
            Input::Leave => self.leave(),
            _ if self.leaving.is_some() || self.left => return Err(Rejected::Leaving),
            Input::JoinGroup { pid, group } => {
                self.room_for(0)?;
                let join = self.groups.join(pid, &group).map_err(Rejected::Join)?;
                self.send_for_client(join);
            }
            Input::LeaveGroup { pid, group, died } => {
                self.room_for(0)?;
                let reason = if died {
                    Reason::ProcDown
                } else {
                    Reason::Leave
                };
                let leave = self
                    .groups
                    .leave(pid, &group, reason)
                    .ok_or(Rejected::NotInGroup)?;
                self.send_for_client(leave);
            }
            Input::Multicast {
                pid,
                group,
                payload,
            } => self.multicast(pid, group, payload)?,
            Input::MulticastPart { pid, group, part } => self.multicast_part(pid, group, part)?,
            Input::Quorum(call) => self.call_quorum(&call)?,
            Input::Reload => self.request_reload()?,
            Input::Kill { node, reason } => self.kill(node, reason)?,
            Input::Rekey { phase } => self.announce_rekey(phase)?,
            Input::Reconfigure(config) => self.reconfigure(config)?,
        }
        if !self.left {
            self.settle();
        }
        Ok(())
    }

    /// Returns the next output, oldest first.
    #[inline]
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns when [`Input::Timeout`] is due at the latest.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if self.left {
            return None;
        }
        let quorum = self.quorum.as_ref().and_then(Votequorum::poll_timeout);
        [self.ring.poll_timeout(), quorum, self.leaving]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns the ring protocol state: phase, ring id, members, counters.
    #[must_use]
    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    /// Returns votequorum, if configured.
    #[must_use]
    pub fn quorum(&self) -> Option<&Votequorum> {
        self.quorum.as_ref()
    }

    /// Returns the process groups.
    #[must_use]
    pub fn groups(&self) -> &Groups {
        &self.groups
    }

    /// Returns the state from the last [`Output::Store`].
    #[must_use]
    pub fn stable(&self) -> Stable {
        self.stable
    }

    /// Returns true if services are synchronised and local messages can be sent.
    #[must_use]
    pub fn is_synchronised(&self) -> bool {
        !self.queues.synchronising
    }

    /// Returns true if the node has left: nothing follows [`Output::Left`].
    #[must_use]
    pub fn has_left(&self) -> bool {
        self.left
    }

    /// Returns the number of packets and messages from members that could not be decoded.
    #[must_use]
    pub fn undeliverable(&self) -> u64 {
        self.undeliverable
    }

    /// Checks the invariants that hold between inputs.
    ///
    /// # Panics
    /// If an invariant is violated, which is a bug in this crate.
    pub fn check(&self) {
        self.ring.check();
        let (stored, current) = (self.stable.ring_seq, self.ring.ring_id().seq);
        assert!(
            stored <= current || self.ring.reserves(),
            "ring sequence {stored} is stored, but {current} is current"
        );
    }

    fn on_timeout(&mut self) {
        self.ring.handle_timeout(self.now, &mut self.queues);
        if let Some(quorum) = &mut self.quorum {
            quorum.on_timeout(self.now);
        }
        if self.leaving.is_some_and(|at| at <= self.now) {
            self.leave_ring();
        }
    }

    /// Returns an error if the queue has no room for `len` more bytes and a reserve for small messages.
    fn room_for(&self, len: usize) -> Result<(), Rejected> {
        let reserve = 64 << 10;
        let limit = QUEUE_BYTES_MAX - reserve;
        if self.queues.normal.bytes() + len > limit {
            Err(Rejected::QueueFull { limit })
        } else {
            Ok(())
        }
    }

    fn multicast(&mut self, pid: u32, group: GroupName, payload: Bytes) -> Result<(), Rejected> {
        if payload.len() > PAYLOAD_MAX {
            return Err(Rejected::TooLong { len: payload.len() });
        }
        if !self.groups.may_send(pid, &group) {
            return Err(Rejected::NotInGroup);
        }
        self.room_for(payload.len())?;
        let source = service::Source {
            node: self.me,
            conn: pid.into(),
        };
        if payload.len() > ATOMIC_MAX {
            self.send_in_parts(pid, &group, source, &payload);
        } else {
            self.send_for_client(cpg::Message::Mcast {
                group,
                pid,
                source,
                payload,
            });
        }
        Ok(())
    }

    fn multicast_part(&mut self, pid: u32, group: GroupName, part: Part) -> Result<(), Rejected> {
        let Part {
            total,
            kind,
            payload,
        } = part;
        if payload.len() > ATOMIC_MAX {
            return Err(Rejected::TooLong { len: payload.len() });
        }
        if !self.groups.may_send(pid, &group) {
            return Err(Rejected::NotInGroup);
        }
        self.room_for(payload.len())?;
        self.send_for_client(cpg::Message::Partial {
            group,
            pid,
            kind,
            msglen: total,
            source: service::Source {
                node: self.me,
                conn: pid.into(),
            },
            payload,
        });
        Ok(())
    }

    /// Sends a payload that is too long for one message in several parts, as corosync's clients do.
    fn send_in_parts(
        &mut self,
        pid: u32,
        group: &GroupName,
        source: service::Source,
        payload: &Bytes,
    ) {
        let msglen = u32::try_from(payload.len()).expect("at most PAYLOAD_MAX bytes");
        for start in (0..payload.len()).step_by(ATOMIC_MAX) {
            let end = payload.len().min(start + ATOMIC_MAX);
            let kind = match (start, end) {
                (0, _) => cpg::PartialKind::First,
                (_, end) if end == payload.len() => cpg::PartialKind::Last,
                _ => cpg::PartialKind::Continued,
            };
            self.send_for_client(cpg::Message::Partial {
                group: group.clone(),
                pid,
                kind,
                msglen,
                source,
                payload: payload.slice(start..end),
            });
        }
    }

    /// Sends queued messages and votequorum's last message, then leaves, at the latest after `token_retransmit`.
    fn leave(&mut self) {
        if self.leaving.is_some() {
            return;
        }
        self.leaving = Some(self.now + self.ring.timing().token_retransmit());
        if let Some(quorum) = &mut self.quorum {
            quorum.leave();
        }
        let asked: Vec<_> = self
            .groups
            .asked()
            .map(|(group, pid)| (group.clone(), pid))
            .collect();
        for (group, pid) in asked {
            if let Some(leave) = self.groups.leave(pid, &group, Reason::Leave) {
                self.send_for_client(leave);
            }
        }
    }

    fn leave_if_idle(&mut self) {
        let alone = self.ring.phase() != PhaseName::Operational;
        if self.leaving.is_some()
            && (alone || self.queues.normal.is_empty() && !self.queues.synchronising)
        {
            self.leave_ring();
        }
    }

    fn leave_ring(&mut self) {
        self.leaving = None;
        self.left = true;
        self.ring.leave();
        self.take_ring_outputs();
        self.outputs.push_back(Output::Left);
    }

    /// Queues a message from a service, to be sent immediately during synchronisation.
    fn send(&mut self, message: &Message) {
        let queue = if self.queues.synchronising {
            &mut self.queues.sync
        } else {
            &mut self.queues.normal
        };
        queue
            .push(message.encode())
            .expect("clients leave room for service messages");
        self.ring.wake(self.now, &mut self.queues);
    }

    /// Queues a message from a local process, to be sent once services are synchronised.
    fn send_for_client(&mut self, message: cpg::Message) {
        let place = self.place_of(&message);
        let (head, tail) = message.encode_in(&mut self.arena);
        self.queue(head, tail, place);
    }

    fn queue(&mut self, head: Bytes, tail: Bytes, place: Place) {
        self.queues
            .normal
            .push_parts(head, tail)
            .expect("the caller has checked for room");
        match place {
            Place::Last => {}
            Place::Sealed => self.queues.normal.seal(),
            Place::Urgent => self.queues.normal.expedite_last(),
        }
        if !self.queues.synchronising {
            self.ring.wake(self.now, &mut self.queues);
        }
    }

    /// Processes the outputs of each component until none are left.
    fn settle(&mut self) {
        loop {
            let moved =
                self.take_ring_outputs() | self.take_quorum_outputs() | self.take_sync_actions();
            if !moved {
                break;
            }
        }
        self.leave_if_idle();
    }

    /// Appends group events in order, so that a message precedes the configuration change that follows it.
    fn take_group_events(&mut self) {
        while let Some(event) = self.groups.poll_event() {
            self.outputs.push_back(Output::Group(event));
        }
    }

    fn event(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    fn take_ring_outputs(&mut self) -> bool {
        let mut moved = false;
        while let Some(output) = self.ring.poll_output() {
            moved = true;
            match output {
                ring::Output::Store(ring_seq) => {
                    self.stable.ring_seq = ring_seq;
                    self.outputs.push_back(Output::Store(self.stable));
                }
                ring::Output::Reserve(ring_seq) => {
                    self.stable.ring_seq = ring_seq;
                    self.outputs.push_back(Output::Reserve(self.stable));
                }
                ring::Output::Transmit { to, bytes } => {
                    self.outputs.push_back(Output::Transmit { to, bytes });
                }
                ring::Output::Deliver { from, packet } => self.on_packet(from, &packet),
                ring::Output::Transitional(configuration) => self.on_transitional(configuration),
                ring::Output::Regular(configuration) => self.on_regular(configuration),
                ring::Output::Drain => self.outputs.push_back(Output::Drain),
                ring::Output::Ping(node) => self.outputs.push_back(Output::Ping(node)),
                ring::Output::Event(event) => self.event(Event::Ring(event)),
            }
        }
        moved
    }

    fn on_transitional(&mut self, configuration: Configuration) {
        self.sync.abort();
        for &node in &configuration.left {
            self.partial_sync.forget(node);
            self.partial_normal.forget(node);
        }
        if !configuration.members.is_empty() {
            // Drop service messages about the previous ring, but keep the introductions sent before the first ring.
            self.queues.sync.clear();
        }
        self.queues.normal.restart();
        self.transitional.clone_from(&configuration.members);
        self.event(Event::Transitional(configuration));
    }

    fn on_regular(&mut self, configuration: Configuration) {
        let Configuration {
            ring_id, members, ..
        } = &configuration;
        // Not earlier: messages delivered in the transitional configuration still belong to the previous ring.
        self.queues.synchronising = true;
        self.sync.start(*ring_id, members, self.ring.is_native());
        if self.ring.is_native() {
            // Only corosync continues a message of the last synchronisation. What is left of a forged one would block this one.
            self.partial_sync = Reassembly::default();
        }
        self.version.init();
        self.groups.sync_init(&self.transitional, members);
        if let Some(quorum) = &mut self.quorum {
            quorum.sync_init(self.now, members, *ring_id);
        }
        self.event(Event::Regular(configuration));
        self.announced = None;
    }

    fn on_packet(&mut self, from: NodeId, packet: &Bytes) {
        let reassembly = if self.queues.synchronising {
            &mut self.partial_sync
        } else {
            &mut self.partial_normal
        };
        match reassembly.push(from, packet) {
            Ok(mut messages) => {
                for message in messages.drain(..) {
                    self.on_complete(from, message);
                }
                self.partial_normal.recycle(messages);
            }
            Err(error) => self.drop_undeliverable(from, error),
        }
    }

    fn drop_undeliverable(&mut self, from: NodeId, error: Undeliverable) {
        self.undeliverable += 1;
        self.event(Event::Undeliverable { from, error });
    }

    fn on_complete(&mut self, node: NodeId, mut message: Bytes) {
        if let Some((group, pid)) = cpg::strip_mcast(&mut message) {
            let (from, payload) = (group::Process { node, pid }, message);
            if let Some(group) = self.groups.accept(&group, from).cloned() {
                self.outputs.push_back(Output::Group(group::Event::Message {
                    group,
                    from,
                    payload,
                }));
            }
            return;
        }
        match Message::decode(&message) {
            Ok(message) => self.on_message(node, message),
            Err(error) => self.drop_undeliverable(node, Undeliverable::Malformed(error)),
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message) {
        match message {
            Message::ServiceBuild { ring, services } => self.sync.on_build(from, ring, &services),
            Message::Barrier { ring } => self.sync.on_barrier(from, ring),
            Message::Cpg(cpg::Message::Partial {
                group,
                pid,
                kind,
                msglen: total,
                payload,
                ..
            }) if total as usize > PARTIAL_MAX => {
                let (from, part) = (
                    group::Process { node: from, pid },
                    Part {
                        total,
                        kind,
                        payload,
                    },
                );
                if let Some(group) = self.groups.accept(&group, from).cloned() {
                    self.event(Event::Part {
                        group,
                        from,
                        part: Box::new(part),
                    });
                }
            }
            Message::Cpg(message) => {
                self.groups.on_message(from, message);
                self.take_group_events();
            }
            Message::Votequorum(message) => {
                if let Some(quorum) = &mut self.quorum {
                    quorum.on_message(from, &message);
                }
            }
            Message::Cmap(message) => {
                let version = message.config_version().unwrap_or(0);
                if from != self.me {
                    self.version.on_version(version);
                }
                self.event(Event::ConfigVersion {
                    node: from,
                    version,
                });
            }
            Message::Cfg(cfg::Message::KillNode { node, reason }) if node == self.me => {
                self.event(Event::Killed { by: from, reason });
                self.leave();
            }
            Message::Cfg(cfg::Message::Reload(_)) => {
                if let Some(quorum) = &mut self.quorum {
                    quorum.on_reload();
                }
                self.event(Event::Reload { by: from });
            }
            Message::Cfg(cfg::Message::CryptoReconfig { phase }) => {
                self.event(Event::Rekey { by: from, phase });
            }
            Message::Stance(stance) => self.ring.note_stance(from, Stance::decode(stance)),
            Message::Cfg(_) | Message::Unknown { .. } | Message::OtherGroups { .. } => {}
        }
        self.take_sync_actions();
    }

    fn take_sync_actions(&mut self) -> bool {
        let mut moved = false;
        loop {
            let acted = match self.sync.poll_action() {
                Some(action) => {
                    self.carry_out(action);
                    true
                }
                None => self
                    .sync
                    .pending()
                    .is_some_and(|service| self.process(service)),
            };
            if !acted {
                return moved;
            }
            moved = true;
        }
    }

    fn carry_out(&mut self, action: Action) {
        match action {
            Action::Build(ring, services) => self.send(&Message::ServiceBuild { ring, services }),
            Action::Barrier(ring) => self.send(&Message::Barrier { ring }),
            Action::Activate(service) => self.activate(service),
            Action::Complete => self.complete(),
        }
    }
}
