//! The [`Engine`]: the complete protocol of one node, and the crate's entry point.
//!
//! The engine connects the ring (membership and order), the send queues and reassembly, the
//! synchronisation of services, votequorum and the process groups. These parts don't know each
//! other. After each input, the engine moves outputs between them until all are idle.

mod advertised_mode;
mod config;
mod display;
mod io;
mod multicast;
mod queues;
mod reload;
mod services;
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
use crate::ring::{self, AdvertisedMode, Cause, Configuration, PhaseName, Ring, RingConfig};
use crate::sync::{Action, ConfigVersion, Sync};
use crate::wire::Arena;
use crate::wire::service::cpg::{self, GroupName, Reason};
use crate::wire::service::{CMAP, CPG, Message, QUORUM, VOTEQUORUM, cfg};
use crate::{Instant, NodeId};
pub use config::{Config, ConfigError, NET_MTU_DEFAULT, NET_MTU_RANGE, NodeEntry};
pub use io::{DeviceCall, Event, Input, Output, PAYLOAD_MAX, QuorumCall, Rejected, Stable};
use queues::{Place, SendQueues};

/// The protocol state of one node. See the crate documentation.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Engine {
    me: NodeId,
    /// The time of the input that is being handled.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    now: Instant,
    /// Totem's membership and ordering protocol.
    ring: Ring,
    /// This node's messages that wait for the token.
    queues: SendQueues,
    /// The partially received messages that were sent during synchronisation.
    partial_sync: Reassembly,
    /// The partially received messages that were sent outside synchronisation.
    partial_normal: Reassembly,
    /// The barriers by which the services synchronise on a new ring.
    sync: Sync,
    /// The members of the last transitional configuration: the nodes that came from the old ring
    /// together with this node.
    transitional: Vec<NodeId>,
    /// The comparison of `config_version` with the other members.
    version: ConfigVersion,
    /// The votequorum service; `None` if no quorum provider is configured.
    quorum: Option<Votequorum>,
    /// Configuration reloaded during synchronisation, to be announced to the other members
    /// afterwards.
    unannounced: Option<Box<Config>>,
    /// The reasons for which this node currently needs corosync's timeouts.
    needs: BTreeSet<Cause>,
    /// The detection mode that this node has last advertised on this ring; `None` if it hasn't yet.
    announced: Option<AdvertisedMode>,
    groups: Groups,
    /// The process id and group of the local process whose messages overtake other queued messages.
    /// It is the resource manager.
    urgent: Option<(u32, GroupName)>,
    /// The state that was last given to the caller to store.
    stable: Stable,
    /// Deadline for sending the last messages of a graceful exit.
    leaving: Option<Instant>,
    /// True once [`Output::Left`] has been returned.
    left: bool,
    /// The number of packets and messages from members that could not be decoded.
    undeliverable: u64,
    /// Buffer for messages from local processes.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    arena: Arena,
    /// The outputs that the caller hasn't polled yet.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    outputs: VecDeque<Output>,
}

impl Engine {
    /// Starts a node. The outputs include its first JOIN.
    ///
    /// `stable` is the state from the last [`Output::Store`], or the default on the first start. If
    /// that state can get lost, pass it through [`Stable::or_random_ring_seq`]. `seed` is the only
    /// source of randomness, used for the `send_join` delay and for skipping ring sequences.
    ///
    /// # Errors
    ///
    /// Returns a [`ConfigError`] if the nodelist, the packet size or the quorum options are
    /// invalid.
    pub fn new(
        config: Config,
        stable: Stable,
        seed: u64,
        now: Instant,
    ) -> Result<Self, ConfigError> {
        config.check()?;
        let stable = Stable {
            ring_seq: ring::sequence_after_restart(stable.ring_seq),
        };
        let nodes = config.ids();
        let Config {
            me,
            timing,
            net_mtu,
            config_version,
            quorum,
            preallocates: reserves,
            ..
        } = config;
        let mut outputs = VecDeque::new();
        let mut votes = None;
        let mut services = alloc::vec![CMAP, CPG, QUORUM];
        let needs_no_majority = quorum
            .as_ref()
            .is_some_and(|options| !options.exclusivity().is_plain());
        if let Some(options) = quorum {
            let (service, notices) = Votequorum::new(me, &options).map_err(ConfigError::Quorum)?;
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
            .with_preallocation(reserves);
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
        // If both halves of a split can be quorate, a false alarm would start the same work twice.
        // So the ring has to be patient.
        if needs_no_majority {
            engine.set_need(Cause::Quorum, true);
        }
        engine.settle();
        Ok(engine)
    }

    /// Processes one input. `now` must not go backwards. Inputs after [`Output::Left`] change
    /// nothing.
    ///
    /// # Errors
    ///
    /// Returns [`Rejected`] for a request that can't be carried out, such as a message when the
    /// send queue is full. The engine is then unchanged. Datagrams and timeouts are never rejected:
    /// a malformed datagram is counted and reported as an event.
    pub fn handle_input(&mut self, now: Instant, input: Input) -> Result<(), Rejected> {
        self.now = now;
        match input {
            Input::Datagram(_)
            | Input::Timeout
            | Input::LinkHint(_)
            | Input::Leave
            | Input::Preallocated(_)
            | Input::ConservativeTimeouts(_)
                if self.left =>
            {
                return Ok(());
            }
            Input::Datagram(datagram) => {
                self.ring.handle_datagram(now, &datagram, &mut self.queues);
            }
            Input::Timeout => self.on_timeout(),
            Input::LinkHint(hint) => self.ring.handle_link_hint(now, hint, &mut self.queues),
            Input::Preallocated(seq) => self.ring.handle_preallocated(now, seq, &mut self.queues),
            Input::ConservativeTimeouts(applies) => self.set_need(Cause::Program, applies),
            Input::Leave => self.leave(),
            // The remaining inputs are requests of local clients, which a leaving node no longer
            // accepts.
            _ if self.leaving.is_some() || self.left => return Err(Rejected::Leaving),
            Input::JoinGroup { pid, group } => {
                self.check_capacity(0)?;
                let join = self.groups.join(pid, &group).map_err(Rejected::Join)?;
                self.send_for_client(join);
            }
            Input::LeaveGroup { pid, group, died } => {
                self.check_capacity(0)?;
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

    /// Like [`Input::ConservativeTimeouts`], for the resource manager: `cause` is
    /// [`Cause::Services`] or [`Cause::Addresses`].
    pub fn set_patience(&mut self, now: Instant, cause: Cause, applies: bool) {
        self.now = now;
        if !self.left {
            self.set_need(cause, applies);
            self.settle();
        }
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
            stored <= current || self.ring.preallocates(),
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

    /// Returns an error if the send queue can't take `len` more bytes. 64 KiB always stay free for
    /// the services' own messages.
    fn check_capacity(&self, len: usize) -> Result<(), Rejected> {
        let reserve = 64 << 10;
        let limit = QUEUE_BYTES_MAX - reserve;
        if self.queues.normal.bytes() + len > limit {
            Err(Rejected::QueueFull { limit })
        } else {
            Ok(())
        }
    }

    /// Sends queued messages, then leaves, at the latest after `token_retransmit`.
    fn leave(&mut self) {
        if self.leaving.is_some() {
            return;
        }
        self.leaving = Some(self.now + self.ring.timing().token_retransmit());
        let asked: Vec<_> = self
            .groups
            .requested()
            .map(|(group, pid)| (group.clone(), pid))
            .collect();
        for (group, pid) in asked {
            if let Some(leave) = self.groups.leave(pid, &group, Reason::Leave) {
                self.send_for_client(leave);
            }
        }
    }

    /// Completes a graceful exit once the last messages have been sent, or if there is no ring to
    /// send them on.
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

    /// Appends a message to the normal send queue, and asks for the token unless services are being
    /// synchronised.
    fn queue(&mut self, head: Bytes, tail: Bytes, place: Place) {
        self.queues
            .normal
            .push_parts(head, tail)
            .expect("the caller has checked for room");
        match place {
            Place::Last => {}
            Place::LastWithoutOvertaking => self.queues.normal.forbid_overtaking(),
            Place::Urgent => self.queues.normal.expedite_last(),
        }
        if !self.queues.synchronising {
            self.ring.wake(self.now, &mut self.queues);
        }
    }

    /// Moves outputs between the ring, votequorum and the synchronisation until none of them has
    /// any left.
    fn settle(&mut self) {
        loop {
            let moved =
                // `|` doesn't short-circuit, so each part gets its turn in every round.
                self.take_ring_outputs() | self.take_quorum_outputs() | self.take_sync_actions();
            if !moved {
                break;
            }
        }
        self.leave_if_idle();
    }

    /// Appends group events in order, so that a message precedes the configuration change that
    /// follows it.
    fn take_group_events(&mut self) {
        while let Some(event) = self.groups.poll_event() {
            self.outputs.push_back(Output::Group(event));
        }
    }

    fn event(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    /// Handles the ring's outputs. Returns true if there were any.
    fn take_ring_outputs(&mut self) -> bool {
        let mut moved = false;
        while let Some(output) = self.ring.poll_output() {
            moved = true;
            match output {
                ring::Output::Store(ring_seq) => {
                    self.stable.ring_seq = ring_seq;
                    self.outputs.push_back(Output::Store(self.stable));
                }
                ring::Output::Preallocate(ring_seq) => {
                    self.stable.ring_seq = ring_seq;
                    self.outputs.push_back(Output::Preallocate(self.stable));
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

    /// Handles a transitional configuration: the messages of departed members will never be
    /// completed.
    fn on_transitional(&mut self, configuration: Configuration) {
        self.sync.abort();
        for &node in &configuration.left {
            self.partial_sync.forget(node);
            self.partial_normal.forget(node);
        }
        if !configuration.members.is_empty() {
            // Drop service messages about the previous ring, but keep the introductions sent before
            // the first ring.
            self.queues.sync.clear();
        }
        // A message that is half sent starts again. New members lack its beginning, and would drop
        // it together with everything that is packed behind it.
        self.queues.normal.restart();
        self.transitional.clone_from(&configuration.members);
        self.event(Event::Transitional(configuration));
    }

    /// Handles a regular configuration: starts the synchronisation of all services on the new ring.
    fn on_regular(&mut self, configuration: Configuration) {
        let Configuration {
            ring_id, members, ..
        } = &configuration;
        // This must not happen earlier: messages that are delivered in the transitional
        // configuration still belong to the previous ring.
        self.queues.synchronising = true;
        self.sync
            .start(*ring_id, members, self.ring.uses_extensions());
        if self.ring.uses_extensions() {
            // Only corosync continues a message from the previous synchronisation. Without
            // corosync, a leftover fragment can only be forged, and it would block this
            // synchronisation.
            self.partial_sync = Reassembly::default();
        }
        self.version.init();
        self.groups.sync_init(&self.transitional, members);
        // A message from the recovery may have changed the previous ring's quorum. If that were
        // reported after the new ring, it would pass for the quorum of the new ring.
        self.take_quorum_outputs();
        if let Some(quorum) = &mut self.quorum {
            quorum.sync_init(self.now, members, *ring_id);
        }
        self.event(Event::Regular(configuration));
        // The new ring may have members that haven't heard this node's detection mode.
        self.announced = None;
    }

    /// Reassembles a delivered packet, and handles each message that it completes.
    fn on_packet(&mut self, from: NodeId, packet: &Bytes) {
        // A long message may be interrupted by a synchronisation, whose messages come from another
        // queue. So each queue has its own reassembly.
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

    /// Handles a complete message from a member.
    fn on_complete(&mut self, node: NodeId, mut message: Bytes) {
        // Nearly all messages are plain group messages, which take this path without a full
        // decoding.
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

    /// Passes a decoded message to the service that it belongs to.
    fn on_message(&mut self, from: NodeId, message: Message) {
        match message {
            Message::ServiceBuild { ring, services } => self.sync.on_build(from, ring, &services),
            Message::Barrier { ring } => self.sync.on_barrier(from, ring),
            // A message above 16 MiB isn't reassembled here. Its parts are passed on one by one.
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
            Message::AdvertisedMode(advertised) => self
                .ring
                .note_advertisement(from, AdvertisedMode::decode(advertised)),
            // Like unknown services, the `cfg` messages that re-enable a ring or shut a node down
            // aren't supported.
            Message::Cfg(_) | Message::Unknown { .. } | Message::OtherGroups { .. } => {}
        }
        // The message may have been the last barrier. Synchronisation has to end at this point of
        // the total order, because that decides which reassembly the next packet goes to.
        self.take_sync_actions();
    }

    /// Advances the synchronisation as far as possible. Returns true if anything happened.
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
