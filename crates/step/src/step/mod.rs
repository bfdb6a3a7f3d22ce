//! The fast simulation engine, [`Step`]: a discrete-event loop over sans-IO [`Node`]s, without
//! sockets, threads or a runtime.
//!
//! Each step jumps to the earliest of three things: a packet's arrival, the end of a resource
//! agent's job, or a host's timer. The engine passes that to the node as an input, and carries out
//! the node's outputs. The submodules model the rest of a machine: the daemon's lifecycle, knet,
//! the disk, resource agents, fence devices and watchdogs. With [`hosted`], the same machines run
//! the production event loop.

mod announcements;
mod coordinating;
mod daemon;
mod device;
mod disk;
mod environment;
mod executor;
mod fencing;
mod host;
pub mod hosted;
mod idle;
mod links;
mod managers;
mod resources;
mod scheduler;
mod watchdog;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::Node;
use ringwright_node::unstable::{Effect, Request, Stack, coordination, knet, manager};
use ringwright_totem::ring::{self, GatherReason, PhaseName};
use ringwright_totem::{Event, GroupName, Input, Instant, LinkHint, NodeId, Output, Target, group};

use crate::Rng;
use crate::history::{
    AppliedCommand, History, Incarnation, MessageId, RecordKind, SentMessage, payload,
};
use crate::host::{
    Arrival, Clock, FlightKind, Losses, Network, PacketInFlight, PacketsInFlight, Processors,
    Traffic,
};
use crate::script::{QdeviceChange, ScriptCommand, group_name, phase_entered};
use crate::settings::Settings;
use crate::world::{Status, World};
pub use environment::{Call, Environment};
pub use executor::Executor;
use host::{HostAction, StepHost};
use hosted::{EventLoops, Loops, Order};
use idle::LastChange;
use links::ReceivedDatagram;
use resources::Resources;

/// The maximum number of steps at one instant; a node that exceeds it is considered stuck in a
/// loop.
const STEPS_AT_ONCE_MAX: u32 = 100_000;

/// How many bytes of a refused datagram its ICMP error quotes, at least.
const QUOTED_LEN: usize = 16;

/// A simulated cluster on the fast engine.
#[derive(Debug)]
pub struct Step {
    /// The settings from which the cluster was created.
    settings: Settings,
    /// The engine's time. It excludes the idle time that was skipped, which [`World::now`] adds.
    now: Instant,
    /// The machines, by id.
    hosts: VecMap<NodeId, StepHost>,
    /// The network between the machines.
    network: Network,
    /// The packets that are on their way.
    flights: PacketsInFlight,
    /// The next action of each host, ordered by time. The entries of `touched` hosts may be out of
    /// date.
    next_actions: BTreeSet<(Instant, NodeId, HostAction)>,
    /// Hosts whose next action may have changed.
    touched: Vec<NodeId>,
    /// Everything that has happened so far.
    history: History,
    /// The machines' resources, and the pending jobs of their agents.
    resources: Resources,
    /// The quorum devices and their server, if the files have any.
    devices: Option<device::Devices>,
    /// The generator for all random choices outside the network.
    rng: Rng,
    /// Commands to apply when a node enters a phase.
    triggers: Vec<(NodeId, PhaseName, ScriptCommand)>,
    /// The number of consecutive steps at the current instant, to detect endless loops.
    steps_at_once: u32,
    /// When something last happened, which decides whether idle time can be skipped.
    last_change: LastChange,
    /// The longest time after which a timer from any corosync.conf so far can still change
    /// something.
    longest_timer: Duration,
    /// The outputs of replicas, leaders and shards that the caller hasn't taken yet, each with its
    /// node.
    coordinated: Vec<(NodeId, coordination::Output)>,
    /// The daemons' event loops; `None` if the engine drives the sans-IO nodes itself.
    loops: Option<Loops>,
}

impl World for Step {
    const NAME: &'static str = "step";

    fn new(settings: &Settings) -> Self {
        match hosted::loops_of_thread() {
            Some(loops) => Self::with_event_loops(settings, |seed| loops(settings, seed)),
            None => Self::create(settings, None),
        }
    }

    fn now(&self) -> Instant {
        self.now + self.history.skipped
    }

    fn apply(&mut self, command: &ScriptCommand) {
        self.record_command(command);
        self.wake_devices();
        match command {
            ScriptCommand::Start { node, store } => self.start(*node, *store),
            ScriptCommand::Crash(node) => self.end(*node, RecordKind::Crashed),
            ScriptCommand::CrashAtStore { node, durable } => {
                let host = self.hosts.get_mut(node);
                if let Some(host) = host.filter(|host| host.is_launched()) {
                    host.crash_at_store = Some(*durable);
                    self.update_loop(*node);
                }
            }
            ScriptCommand::When { node, phase, then } => {
                self.triggers.push((*node, *phase, (**then).clone()));
            }
            ScriptCommand::Leave(node) => self.leave(*node),
            ScriptCommand::Restart(node) => self.restart(*node),
            ScriptCommand::Reload(node) => self.input(*node, Input::Reload),
            ScriptCommand::Pause(node) => self.pause(*node),
            ScriptCommand::Stall(node) => self.stall(*node),
            ScriptCommand::Resume(node) => self.resume(*node),
            ScriptCommand::Disk { node, sync_time } => {
                self.host(*node).sync_time = *sync_time;
                self.update_loop(*node);
            }
            ScriptCommand::Inject { to, bytes } => self.inject(*to, bytes.clone()),
            ScriptCommand::Join { node, pid, group } => {
                let (pid, group) = (*pid, group_name(group));
                self.input(*node, Input::JoinGroup { pid, group });
            }
            ScriptCommand::Quit { node, pid, group } => {
                let (pid, group, died) = (*pid, group_name(group), false);
                self.input(*node, Input::LeaveGroup { pid, group, died });
            }
            ScriptCommand::Send {
                node,
                pid,
                group,
                len,
            } => self.send(*node, *pid, group_name(group), *len),
            ScriptCommand::Qdevice { node, change } => self.change_qdevice(*node, *change),
            ScriptCommand::Qnetd { runs } => self.change_qnetd(*runs),
            ScriptCommand::Heal => self.heal(),
            ScriptCommand::Install { node, .. }
            | ScriptCommand::Key { node, .. }
            | ScriptCommand::File { node, .. } => {
                let setup = self.settings.setup.as_ref();
                if let Some(machine) = &mut self
                    .hosts
                    .get_mut(node)
                    .and_then(|host| host.machine.as_mut())
                {
                    machine.change(command, setup);
                }
            }
            ScriptCommand::Down(node) | ScriptCommand::Flush(node) | ScriptCommand::Up(node) => {
                self.network.apply(command);
                self.on_interface(*node);
            }
            ScriptCommand::Link { .. }
            | ScriptCommand::DropNext { .. }
            | ScriptCommand::Twin { .. }
            | ScriptCommand::Forget(_) => {
                self.network.apply(command);
            }
        }
    }

    fn configure(&mut self, node: NodeId, cib: &str) {
        let (text, base) = (cib.into(), None);
        let change = manager::Change::Replace {
            text,
            based_on: base,
        };
        self.request(node, |id| manager::Input::Change { id, change });
    }

    fn step(&mut self, limit: Instant) -> bool {
        self.step_with(limit, Self::arrive)
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        let host = self.hosts.get(&node)?;
        let status = host.node().map(Status::of);
        status.or_else(|| host.is_hosted().then(Status::starting))
    }

    fn history(&self) -> &History {
        &self.history
    }

    fn losses(&self) -> Losses {
        self.network.losses().clone()
    }
}

impl Step {
    /// Creates an engine whose daemons run in the event loops that `loops` creates from a seed.
    pub fn with_event_loops(
        settings: &Settings,
        loops: impl FnOnce(u64) -> Box<dyn EventLoops>,
    ) -> Self {
        // The loops have a generator of their own, so a seed draws the same network without them.
        let loops = loops(Rng::new(!settings.seed).bits());
        Self::create(settings, Some(Loops::new(loops, settings)))
    }

    fn create(settings: &Settings, loops: Option<Loops>) -> Self {
        let mut rng = Rng::new(settings.seed);
        let host = |node| {
            let machine = settings
                .setup
                .as_ref()
                .map(|setup| setup.machines[&node].clone());
            let incarnation = Incarnation { node, number: 0 };
            (
                node,
                StepHost::new(incarnation, machine, settings.sync_time),
            )
        };
        let mut network = settings.network(rng.bits());
        network.processors = Processors::new(settings.processor);
        let mut hosts: VecMap<_, _> = settings.ids().into_iter().map(host).collect();
        // An event loop has a wrong clock of its own, and reports its leases in the engine's time.
        if settings.clock_error > 0 && loops.is_none() {
            let most = i64::from(settings.clock_error);
            for host in hosts.values_mut() {
                let rate = rng.below(2 * u64::from(settings.clock_error) + 1);
                host.clock = Clock::new(i64::try_from(rate).unwrap_or(0) - most);
            }
        }
        Self {
            settings: settings.clone(),
            now: Instant::ZERO,
            hosts,
            network,
            flights: PacketsInFlight::default(),
            next_actions: BTreeSet::new(),
            touched: Vec::new(),
            history: History::default(),
            resources: Resources::new(settings.ids()),
            devices: settings
                .setup
                .as_ref()
                .and_then(device::Devices::from_setup),
            rng,
            triggers: Vec::new(),
            steps_at_once: 0,
            last_change: LastChange::default(),
            longest_timer: Duration::ZERO,
            coordinated: Vec::new(),
            loops,
        }
    }

    /// Returns a running node for inspection.
    #[must_use]
    pub fn node(&self, node: NodeId) -> Option<&Stack> {
        self.hosts.get(&node)?.node()
    }

    /// Returns true if a node's process is paused.
    #[must_use]
    pub fn is_paused(&self, node: NodeId) -> bool {
        self.hosts.get(&node).is_some_and(|host| host.paused)
    }

    /// Like the command `twin`, but without a race: from now on, the second owner answers first at
    /// the `misled` machines, and last at all others.
    pub fn duplicate_address(&mut self, of: NodeId, misled: Vec<NodeId>) {
        self.apply(&ScriptCommand::Twin { of, on: true });
        self.apply(&ScriptCommand::Forget(self.settings.ids()));
        self.network.mislead(of, misled);
    }

    /// Returns the traffic of all daemons so far.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        self.network.traffic()
    }

    /// Runs until a datagram is about to arrive at a machine, and returns it instead of delivering
    /// it. Returns `None` if there is none until `limit`.
    pub fn intercept(&mut self, limit: Instant) -> Option<PacketInFlight> {
        let mut datagram = None;
        while datagram.is_none()
            && self.step_with(limit, |step, flight| match flight.kind {
                FlightKind::Datagram => datagram = Some(flight),
                _ => step.arrive(flight),
            })
        {}
        datagram
    }

    /// Delivers an [intercepted](Self::intercept) datagram: at once, or as a new arrival after
    /// `delay`.
    pub fn release(&mut self, flight: PacketInFlight, delay: Duration) {
        if delay.is_zero() {
            self.arrive(flight);
        } else {
            self.flights.push(self.now + delay, flight);
        }
    }

    /// Like [`World::step`], but passes an arriving packet to `arrive`.
    fn step_with(
        &mut self,
        limit: Instant,
        arrive: impl FnOnce(&mut Self, PacketInFlight),
    ) -> bool {
        let arrival = self.flights.next();
        self.update_next_actions();
        let due = self.next_actions.first().copied();
        let job = self.resources.next();
        let core = self.network.processors.next_free_core().max(self.now);
        let device = self.devices.as_ref().and_then(|devices| devices.next);
        let action = due.map(|(at, _, _)| at.max(core));
        // The tick at the limit covers the time after it, so it follows the caller's next command.
        let tick = self.loops.as_ref().map(|loops| loops.next_tick);
        let next = [arrival, job, device, action, tick.filter(|at| *at < limit)];
        let until = |skipped| Instant::ZERO + limit.since(Instant::ZERO + skipped);
        // Skipping idle time moves the limit closer in the engine's time, so it is converted twice.
        self.skip_idle(until(self.history.skipped));
        let limit = until(self.history.skipped);
        let Some(next) = next.into_iter().flatten().min().filter(|&at| at <= limit) else {
            self.now = self.now.max(limit);
            self.history.until = self.now();
            return false;
        };
        self.count_step(next);
        self.now = next;
        self.history.until = self.now();
        if let Some((_, flight)) = self.flights.pop(next) {
            arrive(self, flight);
        } else if job == Some(next) {
            self.finish_job();
        } else if device == Some(next) {
            self.run_devices();
        } else if let Some((_, node, due)) = due.filter(|_| action == Some(next)) {
            self.handle_action(node, due);
        } else {
            self.tick();
        }
        true
    }

    /// Returns the bytes that all machines have sent so far, with their headers.
    pub(crate) fn bytes_sent(&self) -> u64 {
        self.network.bytes_sent()
    }

    /// Returns a host for modification, and marks its next action as out of date.
    fn host(&mut self, node: NodeId) -> &mut StepHost {
        if self.touched.last() != Some(&node) {
            self.touched.push(node);
        }
        self.hosts
            .get_mut(&node)
            .unwrap_or_else(|| panic!("{node:?} is not a node of this world"))
    }

    /// Updates the next action of the touched hosts; that of the others hasn't changed.
    fn update_next_actions(&mut self) {
        while let Some(node) = self.touched.pop() {
            let turn = self
                .network
                .processors
                .has_cost()
                .then(|| self.next_turn(node));
            let Some(host) = self.hosts.get_mut(&node) else {
                continue;
            };
            let due = turn.unwrap_or_else(|| host.due(self.now));
            if due == host.queued_action {
                continue;
            }
            if let Some((at, due)) = host.queued_action {
                self.next_actions.remove(&(at, node, due));
            }
            self.next_actions
                .extend(due.map(|(at, due)| (at, node, due)));
            host.queued_action = due;
        }
    }

    /// Carries out the action of a host that is due.
    fn handle_action(&mut self, node: NodeId, due: HostAction) {
        match due {
            HostAction::LookForAddress => self.find_address(node),
            HostAction::Turn => self.take_turn(node),
            HostAction::Poll => self.poll(node),
            HostAction::Timeout => self.time_out(node),
            HostAction::Disk => self.finish_write(node),
            HostAction::Links => {
                self.link_input(node, knet::Input::Timeout);
            }
        }
    }

    /// Counts a step at the time `next`, and panics if time has stopped advancing.
    fn count_step(&mut self, next: Instant) {
        self.steps_at_once = if next == self.now {
            self.steps_at_once + 1
        } else {
            0
        };
        assert!(
            self.steps_at_once < STEPS_AT_ONCE_MAX,
            "endless loop at {}",
            self.now
        );
    }

    /// Mends all links, and cancels the commands that wait for something.
    fn heal(&mut self) {
        self.network.heal();
        for node in self.settings.ids() {
            self.change_qdevice(node, QdeviceChange::Mend);
            self.host(node).crash_at_store = None;
            self.update_loop(node);
        }
        self.triggers.clear();
    }

    fn record_command(&mut self, command: &ScriptCommand) {
        let host = |node| self.hosts.get(&node);
        let no_effect = command.has_no_effect(
            |node| host(node).is_some_and(|host| !host.is_off()),
            |node| host(node).is_some_and(|host| host.paused),
        );
        self.history.applied.push(AppliedCommand {
            at: self.now(),
            command: command.clone(),
            no_effect,
        });
    }

    /// Handles a packet that reaches its destination machine.
    fn arrive(&mut self, flight: PacketInFlight) {
        match self.network.arrive(self.now, &flight) {
            Arrival::Received if self.network.processors.has_cost() => self.add_to_backlog(flight),
            Arrival::Received => self.deliver(flight),
            Arrival::Refused if !self.hears_refusals(flight.from) => {}
            Arrival::Refused | Arrival::Answered => {
                if let Some((at, mut answer)) = self.network.answer(self.now, &flight) {
                    // Encrypted links only believe a refusal that quotes their own datagram.
                    answer.bytes = flight.bytes.slice(..flight.bytes.len().min(QUOTED_LEN));
                    self.flights.push(at, answer);
                }
            }
            Arrival::Lost => {}
        }
    }

    /// Passes a packet to its daemon.
    fn deliver(&mut self, flight: PacketInFlight) {
        if self.hosts[&flight.to].is_hosted() {
            return self.deliver_to_loop(&flight);
        } else if flight.kind != FlightKind::Datagram {
            return self.deliver_hint(&flight);
        }
        let (from, to) = (flight.from, flight.to);
        let link = self.network.link_of(&flight);
        let path = link.map(|link| (link, flight.source));
        let bytes = flight.bytes;
        if !self.receive(to, ReceivedDatagram { path, bytes }) {
            self.network.overflow(self.now, from, to);
        }
    }

    /// Returns true if a daemon asks its kernel to report refused datagrams.
    fn hears_refusals(&mut self, id: NodeId) -> bool {
        let uses_knet = self.network.socket(id).is_some_and(|it| it.link.is_some());
        let host = self.host(id);
        host.has_links() || host.is_hosted() && uses_knet || host.implementation().hears_refusals()
    }

    /// Delivers a datagram that no node has sent.
    fn inject(&mut self, id: NodeId, bytes: Bytes) {
        match self.network.socket(id) {
            // An event loop would drop a datagram that doesn't come from a peer's address.
            Some(socket) if self.hosts[&id].is_hosted() => {
                let (from, source) = *socket.peers.first().unwrap_or(&(id, socket.address));
                self.deliver_to_loop(&PacketInFlight {
                    from,
                    to: id,
                    source,
                    destination: socket.address,
                    port: socket.port,
                    encryption: socket.encryption,
                    bytes,
                    kind: FlightKind::Datagram,
                });
            }
            _ => _ = self.receive(id, ReceivedDatagram { path: None, bytes }),
        }
    }

    /// Notifies a node of a refusal or of the answer to a ping.
    fn deliver_hint(&mut self, flight: &PacketInFlight) {
        let Some(node) = self.network.peer(flight.to, flight.source) else {
            return;
        };
        let hint = match flight.kind {
            FlightKind::Pong => LinkHint::HostUp(node),
            _ if self.refuse_on_link(flight) => return,
            _ => LinkHint::PortUnreachable(node),
        };
        let host = self.host(flight.to);
        if host.paused {
            host.hints.insert(hint);
        } else if flight.kind == FlightKind::Pong {
            self.handle_input(flight.to, ringwright_node::Input::Pong(node));
        } else {
            self.input(flight.to, Input::LinkHint(hint));
        }
    }

    /// Gives a datagram to a node, or buffers it while the node is paused. Returns false if the
    /// socket buffer is full.
    fn receive(&mut self, node: NodeId, datagram: ReceivedDatagram) -> bool {
        let host = self.host(node);
        if host.paused {
            return host.buffer(datagram);
        }
        self.read(node, datagram);
        true
    }

    /// Passes an input to a node, unless it is off or paused. A rejected input is dropped:
    /// simulated clients don't retry.
    fn input(&mut self, id: NodeId, input: impl Into<Request>) {
        let now = self.now;
        let host = self.host(id);
        let now = host.clock.local(now);
        if let Some(node) = host.responsive_node() {
            let _ = node.handle_request(now, input);
            self.carry_out(id);
        } else if host.has_responsive_loop() {
            self.order(id, Order::Request(input.into()));
        }
    }

    /// Like [`Step::input`], for an input of the promised API.
    fn handle_input(&mut self, id: NodeId, input: ringwright_node::Input<'_>) {
        let now = self.host(id).clock.local(self.now);
        if let Some(node) = self.host(id).responsive_node() {
            node.handle_input(now, input)
                .expect("the engine makes no mistakes");
            self.carry_out(id);
        }
    }

    /// Makes a client process multicast a message of `len` bytes, and records it if the node
    /// accepts it.
    fn send(&mut self, id: NodeId, pid: u32, group: GroupName, len: usize) {
        let now = self.now;
        let number = u32::try_from(self.history.sent.len()).expect("few messages");
        let message = MessageId(number);
        let host = self.host(id);
        let (incarnation, local) = (host.incarnation, host.clock.local(now));
        let (is_hosted, payload) = (host.has_responsive_loop(), payload(message, len));
        let sent = SentMessage {
            incarnation,
            pid,
            group: group.clone(),
            len,
        };
        // The loop reports later whether its node has accepted the message.
        if is_hosted {
            self.history.sent.push(sent);
            return self.order(id, Order::Send(pid, group, message, payload));
        }
        let Some(node) = host.responsive_node() else {
            return;
        };
        let multicast = Input::Multicast {
            pid,
            group,
            payload,
        };
        if node.handle_request(local, multicast).is_ok() {
            self.history.sent.push(sent);
            self.history
                .record(now, incarnation, RecordKind::Sent(message));
        }
        self.carry_out(id);
    }

    /// Carries out a node's outputs in order, and stops if the node ends.
    fn carry_out(&mut self, id: NodeId) {
        use ringwright_node::Output;
        while let Some(output) = self.host(id).responsive_node().and_then(Node::poll_output) {
            match output {
                Output::Transmit(datagram) => {
                    self.transmit_on(id, datagram.link, datagram.to, &datagram.bytes);
                }
                Output::Drain => self.drain(id),
                Output::Ping(node) => {
                    self.ping(id, node);
                    if self.host(id).libknet().is_some() {
                        self.link_input(id, knet::Input::Check(node));
                    }
                }
                Output::Left => {
                    self.assert_silent(id);
                    self.end(id, RecordKind::Left);
                }
                Output::Unstable(Effect::Ring(output)) => self.on_ring_output(id, output),
                Output::Unstable(Effect::Resource(request)) => self.serve(id, *request),
                Output::Unstable(Effect::Coordination(output)) => {
                    self.coordinated.push((id, *output));
                }
                Output::Unstable(_) | Output::Event(_) => {}
                other => unreachable!("a daemon's node doesn't return {other:?}"),
            }
        }
        if cfg!(debug_assertions)
            && let Some(node) = self.host(id).node()
        {
            node.engine().check();
        }
    }

    fn on_ring_output(&mut self, id: NodeId, output: Output) {
        match output {
            Output::Store(stable) => self.store(id, stable),
            Output::Preallocate(stable) => self.reserve(id, stable),
            Output::Transmit { to, bytes } => self.transmit(id, to, &bytes),
            Output::Group(event) => self.record_group_event(id, event),
            Output::Event(event) => {
                let incarnation = self.host(id).incarnation;
                let phase = phase_entered(&event);
                let reload = matches!(event, Event::Reload { .. });
                self.notify_qdevice(id, &event);
                if event == Event::Ring(ring::Event::Gather(GatherReason::TokenLost)) {
                    self.on_token_loss(id);
                }
                self.history
                    .record(self.now, incarnation, RecordKind::Event(event));
                if let Some(phase) = phase {
                    self.fire_triggers(id, phase);
                }
                if reload {
                    self.reload(id);
                }
            }
            other => unreachable!("the node promises a form of its own for {other:?}"),
        }
    }

    /// Applies the `when` commands that wait for this node to enter this phase.
    fn fire_triggers(&mut self, id: NodeId, phase: PhaseName) {
        let (pulled, left) = std::mem::take(&mut self.triggers)
            .into_iter()
            .partition::<Vec<_>, _>(|(node, at, _)| (*node, *at) == (id, phase));
        self.triggers = left;
        for (_, _, command) in pulled {
            self.apply(&command);
        }
    }

    /// Sends a frame, unless the node's own links have done that.
    fn transmit(&mut self, from: NodeId, to: Target, bytes: &Bytes) {
        self.history.digest.bytes(bytes);
        let message = &bytes[..];
        if self.host(from).libknet().is_some() {
            return self.link_input(from, knet::Input::Send { to, message });
        } else if self.host(from).has_links() {
            return;
        }
        let Self {
            now,
            network,
            flights,
            ..
        } = self;
        network.send(*now, from, to, bytes, |at, flight| flights.push(at, flight));
    }

    fn ping(&mut self, from: NodeId, node: NodeId) {
        let Self {
            now,
            network,
            flights,
            ..
        } = self;
        network.ping(*now, from, node, |at, flight| flights.push(at, flight));
    }

    fn record_group_event(&mut self, id: NodeId, event: group::Event) {
        let kind = self.history.group_record(event);
        let incarnation = self.host(id).incarnation;
        self.history.record(self.now, incarnation, kind);
    }
}
