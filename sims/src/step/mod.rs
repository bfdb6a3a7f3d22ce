//! The fast engine: an event queue over [`Node`]s, without sockets, threads or a runtime.

mod announcements;
mod coordinating;
mod daemon;
mod device;
mod disk;
mod environment;
mod executor;
mod fencing;
mod host;
mod idle;
mod links;
mod managers;
mod resources;
mod watchdog;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::ring::{self, GatherReason, PhaseName};
use ringwright_node::{
    Event, GroupName, Input, Instant, LinkHint, Node, NodeId, Output, Target, coordination, group,
    manager,
};

use crate::Rng;
use crate::history::{AppliedVerb, History, Incarnation, MessageId, RecordKind, Sent, payload};
use crate::host::{Arrival, Clock, Flight, FlightKind, Flights, Losses, Network, Traffic};
use crate::script::{Script, Verb, group_name, phase_entered};
use crate::settings::Settings;
use crate::world::{Status, Unsupported, World};
pub use environment::{Call, Environment};
pub use executor::Executor;
use host::{Host, HostAction};
use idle::LastChange;
use links::ReceivedDatagram;
use resources::Resources;

/// The maximum number of steps at one instant; a node that exceeds it is considered stuck in a loop.
const STEPS_AT_ONCE_MAX: u32 = 100_000;

/// A cluster as an event queue.
#[derive(Debug)]
pub struct Step {
    settings: Settings,
    now: Instant,
    hosts: VecMap<NodeId, Host>,
    network: Network,
    flights: Flights,
    /// The next action of each host, as of when it was last touched.
    next_actions: BTreeSet<(Instant, NodeId, HostAction)>,
    /// Hosts whose next action may have changed.
    touched: Vec<NodeId>,
    history: History,
    resources: Resources,
    /// The server of the quorum devices, if the files have any.
    server: Option<device::Server>,
    rng: Rng,
    /// Verbs to apply when a node enters a phase.
    triggers: Vec<(NodeId, PhaseName, Verb)>,
    steps_at_once: u32,
    last_change: LastChange,
    /// The longest time in which the timers of any file so far bring about a change.
    longest_timer: Duration,
    /// The outputs of replicas, leaders and shards that the caller hasn't taken yet, each with its node.
    coordinated: Vec<(NodeId, coordination::Output)>,
}

impl World for Step {
    const NAME: &'static str = "step";

    fn new(settings: &Settings) -> Self {
        let mut rng = Rng::new(settings.seed);
        let host = |node| {
            let machine = settings
                .setup
                .as_ref()
                .map(|setup| setup.machines[&node].clone());
            let life = Incarnation { node, number: 0 };
            (node, Host::new(life, machine, settings.sync_time))
        };
        let network = settings.network(rng.bits());
        let mut hosts: VecMap<_, _> = settings.ids().into_iter().map(host).collect();
        if settings.clock_error > 0 {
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
            flights: Flights::default(),
            next_actions: BTreeSet::new(),
            touched: Vec::new(),
            history: History::default(),
            resources: Resources::new(settings.ids()),
            server: settings.setup.as_ref().and_then(device::Server::from_setup),
            rng,
            triggers: Vec::new(),
            steps_at_once: 0,
            last_change: LastChange::default(),
            longest_timer: Duration::ZERO,
            coordinated: Vec::new(),
        }
    }

    fn now(&self) -> Instant {
        self.now + self.history.skipped
    }

    fn apply(&mut self, verb: &Verb) {
        self.record_verb(verb);
        match verb {
            Verb::Start { node, store } => self.start(*node, *store),
            Verb::Crash(node) => self.end(*node, RecordKind::Crashed),
            Verb::CrashAtStore { node, durable } => {
                if let Some(host) = self
                    .hosts
                    .get_mut(node)
                    .filter(|host| host.node().is_some())
                {
                    host.crash_at_store = Some(*durable);
                }
            }
            Verb::When { node, phase, then } => {
                self.triggers.push((*node, *phase, (**then).clone()));
            }
            Verb::Leave(node) => self.leave(*node),
            Verb::Restart(node) => self.restart(*node),
            Verb::Reload(node) => self.input(*node, Input::Reload),
            Verb::Pause(node) => self.pause(*node),
            Verb::Stall(node) => self.stall(*node),
            Verb::Resume(node) => self.resume(*node),
            Verb::Disk { node, sync_time } => self.host(*node).sync_time = *sync_time,
            Verb::Inject { to, bytes } => {
                let (path, bytes) = (None, bytes.clone());
                self.receive(*to, ReceivedDatagram { path, bytes });
            }
            Verb::Join { node, pid, group } => {
                let (pid, group) = (*pid, group_name(group));
                self.input(*node, Input::JoinGroup { pid, group });
            }
            Verb::Quit { node, pid, group } => {
                let (pid, group, died) = (*pid, group_name(group), false);
                self.input(*node, Input::LeaveGroup { pid, group, died });
            }
            Verb::Send {
                node,
                pid,
                group,
                len,
            } => self.send(*node, *pid, group_name(group), *len),
            Verb::Heal => {
                self.network.heal();
                self.triggers.clear();
                self.hosts
                    .values_mut()
                    .for_each(|host| host.crash_at_store = None);
            }
            Verb::Install { node, .. } | Verb::Key { node, .. } | Verb::File { node, .. } => {
                let setup = self.settings.setup.as_ref();
                if let Some(machine) = &mut self
                    .hosts
                    .get_mut(node)
                    .and_then(|host| host.machine.as_mut())
                {
                    machine.change(verb, setup);
                }
            }
            Verb::Down(node) | Verb::Flush(node) | Verb::Up(node) => {
                self.network.apply(verb);
                self.on_interface(*node);
            }
            Verb::Link { .. } | Verb::DropNext { .. } | Verb::Twin { .. } | Verb::Forget(_) => {
                self.network.apply(verb);
            }
        }
    }

    fn configure(&mut self, node: NodeId, cib: &str) {
        let (text, base) = (cib.into(), None);
        let change = manager::Change::Replace { text, base };
        self.request(node, |id| manager::Input::Change { id, change });
    }

    fn step(&mut self, limit: Instant) -> bool {
        let arrival = self.flights.next();
        self.update_next_actions();
        let due = self.next_actions.first().copied();
        let job = self.resources.next();
        let next = [arrival, job, due.map(|(at, _, _)| at)];
        let until = |skipped| Instant::ZERO + limit.since(Instant::ZERO + skipped);
        self.skip_idle(until(self.history.skipped));
        let limit = until(self.history.skipped);
        let Some(next) = next.into_iter().flatten().min().filter(|&at| at <= limit) else {
            self.now = self.now.max(limit);
            return false;
        };
        self.count_step(next);
        self.now = next;
        if let Some((_, flight)) = self.flights.pop(next) {
            self.arrive(flight);
        } else if job == Some(next) {
            self.finish_job();
        } else if let Some((_, node, due)) = due {
            match due {
                HostAction::LookForAddress => self.find_address(node),
                HostAction::Poll => self.poll(node),
                HostAction::Timeout => self.time_out(node),
                HostAction::Device => self.ask_device(node),
                HostAction::Disk => self.finish_write(node),
                HostAction::Links => {
                    self.link_input(node, ringwright_knet::Input::Timeout);
                }
            }
        }
        true
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        self.node(node).map(Status::of)
    }

    fn history(&self) -> &History {
        &self.history
    }

    fn losses(&self) -> Losses {
        self.network.losses().clone()
    }

    fn supports(_: &Settings, _: &Script) -> Result<(), Unsupported> {
        Ok(())
    }
}

impl Step {
    /// Returns a running node for inspection.
    #[must_use]
    pub fn node(&self, node: NodeId) -> Option<&Node> {
        self.hosts.get(&node)?.node()
    }

    /// Returns true if a node's process is paused.
    #[must_use]
    pub fn is_paused(&self, node: NodeId) -> bool {
        self.hosts.get(&node).is_some_and(|host| host.paused)
    }

    /// Returns the traffic of all daemons so far.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        self.network.traffic()
    }

    /// Returns the bytes that all machines have sent so far, with their headers.
    pub(crate) fn bytes_sent(&self) -> u64 {
        self.network.bytes_sent()
    }

    fn host(&mut self, node: NodeId) -> &mut Host {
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
            let Some(host) = self.hosts.get_mut(&node) else {
                continue;
            };
            let due = host.due(self.now);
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

    fn record_verb(&mut self, verb: &Verb) {
        let host = |node| self.hosts.get(&node);
        let no_effect = verb.has_no_effect(
            |node| host(node).is_some_and(|host| !host.is_off()),
            |node| host(node).is_some_and(|host| host.paused),
        );
        self.history.applied.push(AppliedVerb {
            at: self.now(),
            verb: verb.clone(),
            no_effect,
        });
    }

    fn arrive(&mut self, flight: Flight) {
        match self.network.arrive(self.now, &flight) {
            Arrival::Received if flight.kind != FlightKind::Datagram => self.deliver_hint(&flight),
            Arrival::Received => {
                let (from, to) = (flight.from, flight.to);
                let link = self.network.link_of(&flight);
                let path = link.map(|link| (link, flight.source));
                let bytes = flight.bytes;
                if !self.receive(to, ReceivedDatagram { path, bytes }) {
                    self.network.overflow(self.now, from, to);
                }
            }
            Arrival::Refused if !self.hears_refusals(flight.from) => {}
            Arrival::Refused | Arrival::Answered => {
                if let Some((at, answer)) = self.network.answer(self.now, &flight) {
                    self.flights.push(at, answer);
                }
            }
            Arrival::Lost => {}
        }
    }

    /// Returns true if a daemon asks its kernel to report refused datagrams.
    fn hears_refusals(&mut self, id: NodeId) -> bool {
        let host = self.host(id);
        host.links().is_some() || host.implementation().hears_refusals()
    }

    /// Notifies a node of a refusal or of the answer to a ping.
    fn deliver_hint(&mut self, flight: &Flight) {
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
        } else {
            self.input(flight.to, Input::LinkHint(hint));
        }
    }

    /// Returns false if the socket buffer is full.
    fn receive(&mut self, node: NodeId, datagram: ReceivedDatagram) -> bool {
        let host = self.host(node);
        if host.paused {
            return host.buffer(datagram);
        }
        self.read(node, datagram);
        true
    }

    /// Passes an input to a node if it is awake; clients don't retry if it is refused.
    fn input(&mut self, id: NodeId, input: Input) {
        let now = self.now;
        let host = self.host(id);
        let now = host.clock.local(now);
        if let Some(node) = host.awake() {
            let _ = node.handle_input(now, input);
            self.carry_out(id);
        }
    }

    fn send(&mut self, id: NodeId, pid: u32, group: GroupName, len: usize) {
        let now = self.now;
        let number = u32::try_from(self.history.sent.len()).expect("few messages");
        let message = MessageId(number);
        let host = self.host(id);
        let (life, local) = (host.life, host.clock.local(now));
        let Some(node) = host.awake() else {
            return;
        };
        let multicast = Input::Multicast {
            pid,
            group: group.clone(),
            payload: payload(message, len),
        };
        if node.handle_input(local, multicast).is_ok() {
            self.history.sent.push(Sent {
                life,
                pid,
                group,
                len,
            });
            self.history.record(now, life, RecordKind::Sent(message));
        }
        self.carry_out(id);
    }

    /// Carries out a node's outputs in order, and stops if the node ends.
    fn carry_out(&mut self, id: NodeId) {
        while let Some(output) = self.host(id).awake().and_then(Node::poll_output) {
            match output {
                Output::Store(stable) => self.store(id, stable),
                Output::Reserve(stable) => self.reserve(id, stable),
                Output::Transmit { to, bytes } => self.transmit(id, to, &bytes),
                Output::Group(event) => self.record_group_event(id, event),
                Output::Drain => self.drain(id),
                Output::Ping(node) => {
                    self.ping(id, node);
                    self.link_input(id, ringwright_knet::Input::Check(node));
                }
                Output::Event(event) => {
                    let life = self.host(id).life;
                    let phase = phase_entered(&event);
                    let reload = matches!(event, Event::Reload { .. });
                    if matches!(event, Event::Regular(_)) {
                        self.poll_device_soon(id);
                    }
                    if event == Event::Ring(ring::Event::Gather(GatherReason::TokenLost)) {
                        self.on_token_loss(id);
                    }
                    self.history
                        .record(self.now, life, RecordKind::Event(event));
                    if let Some(phase) = phase {
                        self.fire_triggers(id, phase);
                    }
                    if reload {
                        self.reload(id);
                    }
                }
                Output::Resource(request) => self.serve(id, *request),
                Output::Coordination(output) => self.coordinated.push((id, *output)),
                Output::Left => {
                    self.assert_silent(id);
                    self.end(id, RecordKind::Left);
                }
            }
        }
        if cfg!(debug_assertions)
            && let Some(node) = self.host(id).node()
        {
            node.engine().check();
        }
    }

    fn fire_triggers(&mut self, id: NodeId, phase: PhaseName) {
        let (pulled, left) = std::mem::take(&mut self.triggers)
            .into_iter()
            .partition::<Vec<_>, _>(|(node, at, _)| (*node, *at) == (id, phase));
        self.triggers = left;
        for (_, _, verb) in pulled {
            self.apply(&verb);
        }
    }

    fn transmit(&mut self, from: NodeId, to: Target, bytes: &Bytes) {
        self.history.digest.bytes(bytes);
        let message = &bytes[..];
        if self.link_input(from, ringwright_knet::Input::Send { to, message }) {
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
        let life = self.host(id).life;
        self.history.record(self.now, life, kind);
    }
}
