//! The production code of `ringwright` on turmoil's simulated hosts and clock: the loop, UDP, encrypted knet, the files, the resource
//! manager, leaders and replicas.
//!
//! [`Turmoil`] is a [`World`] like [`Step`](crate::Step), for scripts, scenarios and random schedules. It is slower, and coarser: a tick is a
//! millisecond, and a datagram takes at least one tick.

mod daemon;
mod executor;
mod report;
mod software;
mod wire;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use ::turmoil::{Builder, Sim};
use ringwright::{Node, NodeEvent};
use ringwright_map::VecMap;
use ringwright_node::ring::{self, GatherReason, PhaseName};
use ringwright_node::{Event, GroupName, Instant, NodeId, group};
use ringwright_turmoil::Disk;
use ringwright_turmoil::internal::System;
use tokio::sync::{mpsc as orders, watch};

use crate::Rng;
use crate::history::{AppliedVerb, History, Incarnation, MessageId, RecordKind, Sent, payload};
use crate::host::{Flights, Kernel, Losses, Network};
use crate::implementation::{Implementation, InterfacePoll};
use crate::script::{Script, Verb, group_name, phase_entered};
use crate::settings::Settings;
use crate::setup::Machine;
use crate::start::Boot;
use crate::world::{Status, Unsupported, World};
use report::HostReport;
use software::{Application, Order, Slot};

const TICK: Duration = Duration::from_millis(1);

/// The maximum virtual time, longer than any test.
const DURATION_MAX: Duration = Duration::from_hours(1000);

/// Returns the name of a node's host in turmoil: `n1`.
fn host_name(node: NodeId) -> String {
    format!("n{node}")
}

enum Daemon {
    Off,
    /// It looks for its address at this time.
    Loads(Instant),
    /// It waits for its address.
    Waits,
    /// corosync 2 has started without its interface.
    Deaf(Box<Boot>),
    Runs(orders::UnboundedSender<Order>),
}

struct Host {
    life: Incarnation,
    daemon: Daemon,
    paused: bool,
    /// The daemon starts again once it has ended.
    restarts: bool,
    /// The daemon crashes during its next sync; true if that still becomes durable.
    crash_at_store: Option<bool>,
    /// The time to store a ring sequence, which takes two syncs.
    sync_time: Duration,
    interface_poll: Option<InterfacePoll>,
    /// The machine, unless it is a default one.
    machine: Option<Machine>,
    system: System,
    kernel: Kernel,
    /// Reports for each address of its interface whether it is usable.
    addresses: VecMap<IpAddr, watch::Sender<bool>>,
    status: Option<Status>,
    slot: Slot,
}

impl Host {
    fn is_off(&self) -> bool {
        matches!(self.daemon, Daemon::Off)
    }

    fn is_deaf(&self) -> bool {
        self.interface_poll
            .as_ref()
            .is_some_and(InterfacePoll::is_deaf)
    }

    fn is_awake(&self) -> bool {
        matches!(self.daemon, Daemon::Runs(_)) && !self.paused && !self.is_deaf()
    }

    fn update_pause(&self) {
        self.system.set_paused(self.paused || self.is_deaf());
    }

    /// A sync during which the daemon is to crash outlasts a tick.
    fn update_disk(&self) {
        let least = self.crash_at_store.map_or(Duration::ZERO, |_| TICK * 2);
        let disk = &self.system.disk;
        disk.set_sync_time(least.max(self.sync_time / 2));
    }

    fn implementation(&self) -> Implementation {
        let machine = self.machine.as_ref();
        machine.map_or(Implementation::Ringwright, |it| it.implementation)
    }
}

/// A cluster of production loops. The host of node 1 is called `n1` in turmoil's own network.
pub struct Turmoil {
    settings: Settings,
    sim: Sim<'static>,
    hosts: VecMap<NodeId, Host>,
    network: Network,
    flights: Flights,
    /// The directions in which turmoil's own network is cut.
    cuts: BTreeSet<(NodeId, NodeId)>,
    reports: mpsc::Receiver<(Incarnation, HostReport)>,
    report_sender: mpsc::Sender<(Incarnation, HostReport)>,
    /// Verbs to apply when a node enters a phase.
    triggers: Vec<(NodeId, PhaseName, Verb)>,
    /// The groups that the script has used.
    groups: BTreeSet<GroupName>,
    history: History,
    rng: Rng,
    application: Option<Application>,
}

impl World for Turmoil {
    const NAME: &'static str = "turmoil";

    fn new(settings: &Settings) -> Self {
        let mut rng = Rng::new(settings.seed);
        let network = settings.network(rng.bits());
        let mut sim = Builder::new()
            .simulation_duration(DURATION_MAX)
            .tick_duration(TICK)
            .max_message_latency(TICK * 2)
            .rng_seed(rng.bits())
            .build();
        let mut hosts = VecMap::new();
        for node in settings.ids() {
            let slot = Slot::default();
            let software = Arc::clone(&slot);
            sim.host(host_name(node), move || {
                software::run(Arc::clone(&software))
            });
            let system = System::new(None, settings.clock_error, rng.bits());
            let addresses = network.interface(node).configured_addresses().iter();
            let setup = settings.setup.as_ref();
            let host = Host {
                life: Incarnation { node, number: 0 },
                daemon: Daemon::Off,
                paused: false,
                restarts: false,
                crash_at_store: None,
                sync_time: settings.sync_time,
                interface_poll: None,
                machine: setup.map(|setup| setup.machines[&node].clone()),
                system,
                kernel: Kernel::default(),
                addresses: addresses
                    .map(|ip| (*ip, watch::Sender::new(true)))
                    .collect(),
                status: None,
                slot,
            };
            host.update_disk();
            hosts.insert(node, host);
        }
        let (report_sender, reports) = mpsc::channel();
        Self {
            settings: settings.clone(),
            sim,
            hosts,
            network,
            flights: Flights::default(),
            cuts: BTreeSet::new(),
            reports,
            report_sender,
            triggers: Vec::new(),
            groups: BTreeSet::new(),
            history: History::default(),
            rng,
            application: None,
        }
    }

    fn now(&self) -> Instant {
        Instant::ZERO + self.sim.elapsed()
    }

    fn apply(&mut self, verb: &Verb) {
        let host = |node| self.hosts.get(&node);
        let runs = |node| host(node).is_some_and(|host| !host.is_off());
        let applied = AppliedVerb {
            at: self.now(),
            verb: verb.clone(),
            no_effect: verb.has_no_effect(runs, |node| host(node).is_some_and(|it| it.paused)),
        };
        self.history.applied.push(applied);
        self.network.apply(verb);
        self.cut_applications();
        match verb {
            Verb::Start { node, store } => self.start(*node, *store),
            Verb::Crash(node) => self.end(*node, RecordKind::Crashed),
            Verb::CrashAtStore { node, durable } => self.crash_at_store(*node, Some(*durable)),
            Verb::When { node, phase, then } => {
                self.triggers.push((*node, *phase, (**then).clone()));
            }
            Verb::Leave(node) => self.leave(*node),
            Verb::Restart(node) => self.restart(*node),
            Verb::Pause(node) => self.set_paused(*node, true),
            Verb::Stall(node) => self.stall(*node),
            Verb::Resume(node) => self.set_paused(*node, false),
            Verb::Disk { node, sync_time } => {
                let host = self.host(*node);
                host.sync_time = *sync_time;
                host.update_disk();
            }
            Verb::Reload(node) => self.order(*node, Order::Reload),
            Verb::Inject { to, bytes } => self.inject(*to, bytes),
            Verb::Join { node, pid, group } => {
                self.groups.insert(group_name(group));
                self.order(*node, Order::Join(*pid, group_name(group)));
            }
            Verb::Quit { node, pid, group } => {
                self.order(*node, Order::Quit(*pid, group_name(group)));
            }
            Verb::Send {
                node,
                pid,
                group,
                len,
            } => self.send(*node, *pid, group, *len),
            Verb::Down(node) | Verb::Flush(node) | Verb::Up(node) => self.on_interface(*node),
            Verb::Install { node, .. } | Verb::Key { node, .. } | Verb::File { node, .. } => {
                let host = self.hosts.get_mut(node);
                if let Some(machine) = host.and_then(|host| host.machine.as_mut()) {
                    machine.change(verb, self.settings.setup.as_ref());
                }
            }
            Verb::Heal => {
                self.triggers.clear();
                for node in self.settings.ids() {
                    self.crash_at_store(node, None);
                }
            }
            Verb::Link { .. } | Verb::DropNext { .. } | Verb::Twin { .. } | Verb::Forget(_) => {}
        }
    }

    fn configure(&mut self, node: NodeId, cib: &str) {
        self.order(node, Order::Configure(cib.to_owned()));
    }

    /// # Panics
    /// Panics if a task of a node or of the application does.
    fn step(&mut self, limit: Instant) -> bool {
        let began = self.now();
        if began >= limit {
            return false;
        }
        self.deliver_arrived();
        if let Err(error) = self.sim.step() {
            panic!("a host failed at {began}: {error}");
        }
        let nodes: Vec<NodeId> = self.hosts.keys().copied().collect();
        for &node in &nodes {
            let has_panicked = self.hosts[&node].system.has_panicked();
            assert!(!has_panicked, "a task of node {node} panicked at {began}");
            self.send_outgoing(node, began);
        }
        let mut triggered = Vec::new();
        while let Ok((life, report)) = self.reports.try_recv() {
            // A process's tasks may report more in the tick in which it ends. By then, the host may have started its next process.
            if life == self.hosts[&life.node].life {
                self.on_report(life.node, report, &mut triggered);
            }
        }
        for verb in triggered {
            self.apply(&verb);
        }
        for node in nodes {
            let host = &self.hosts[&node];
            if host.crash_at_store.is_some() && host.system.disk.is_syncing() {
                self.end(node, RecordKind::Crashed);
            }
            self.handle_deadlines(node);
        }
        true
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        let host = self.hosts.get(&node)?;
        // A node that waits for its first sync has no events yet.
        let is_starting = matches!(host.daemon, Daemon::Runs(_));
        host.status.clone().or(is_starting.then(Status::starting))
    }

    fn history(&self) -> &History {
        &self.history
    }

    fn losses(&self) -> Losses {
        self.network.losses().clone()
    }

    fn supports(settings: &Settings, _: &Script) -> Result<(), Unsupported> {
        let mut machines = settings.setup.iter().flat_map(|it| it.machines.values());
        if machines.any(Machine::has_quorum_device) {
            return Err(Unsupported::QuorumDevice);
        }
        Ok(())
    }
}

impl Turmoil {
    /// Creates a world in which an application runs next to every node, like a program that embeds it. `application` is called on
    /// the node's host at each start with the handle to its production loop, and the returned future is polled until it completes
    /// or the host crashes. tokio's clock advances in virtual time. If the future panics, so does the world.
    ///
    /// A node can [lead](Node::lead), unless the settings give it a resource manager with a kernel.
    pub fn with_application<A: Future<Output = ()> + Send + 'static>(
        settings: &Settings,
        application: impl Fn(NodeId, Node) -> A + Send + Sync + 'static,
    ) -> Self {
        let mut world = Self::new(settings);
        world.application = Some(Arc::new(move |node, handle| {
            Box::pin(application(node, handle))
        }));
        world
    }

    /// Returns the disk of a node's machine.
    ///
    /// # Panics
    /// Panics if there is no such node.
    #[must_use]
    pub fn disk(&self, node: NodeId) -> &Disk {
        &self.hosts[&node].system.disk
    }

    /// Returns the nodes whose machines hold a resource now, whether or not their processes run.
    #[must_use]
    pub fn holders(&self, resource: &str) -> Vec<u32> {
        let hosts = self.hosts.iter();
        let holders = hosts.filter(|(_, host)| host.kernel.holds(self.now(), resource));
        holders.map(|(node, _)| node.0).collect()
    }

    fn host(&mut self, node: NodeId) -> &mut Host {
        self.hosts
            .get_mut(&node)
            .unwrap_or_else(|| panic!("{node:?} is not a node of this world"))
    }

    fn record(&mut self, node: NodeId, kind: RecordKind) {
        let (at, life) = (self.now(), self.host(node).life);
        self.history.record(at, life, kind);
    }

    /// Arms or disarms a crash during the next sync.
    fn crash_at_store(&mut self, node: NodeId, durable: Option<bool>) {
        let host = self.host(node);
        if matches!(host.daemon, Daemon::Runs(_)) {
            host.crash_at_store = durable;
            host.update_disk();
        }
    }

    /// Gives an order to a daemon that is awake; clients don't retry.
    fn order(&mut self, node: NodeId, order: Order) {
        let host = self.host(node);
        if let (Daemon::Runs(orders), true) = (&host.daemon, host.is_awake()) {
            // A node that is ending ignores orders.
            let _ = orders.send(order);
        }
    }

    fn send(&mut self, node: NodeId, pid: u32, group: &str, len: usize) {
        let (life, group) = (self.host(node).life, group_name(group));
        let number = u32::try_from(self.history.sent.len()).expect("few messages");
        let message = MessageId(number);
        self.history.sent.push(Sent {
            life,
            pid,
            group: group.clone(),
            len,
        });
        let payload = payload(message, len);
        self.order(node, Order::Send(pid, group, message, payload));
    }

    fn on_report(&mut self, node: NodeId, report: HostReport, triggered: &mut Vec<Verb>) {
        if !matches!(self.host(node).daemon, Daemon::Runs(_)) {
            return;
        }
        match report {
            HostReport::Event(event) => match *event {
                NodeEvent::Node(event) => self.on_event(node, event, triggered),
                NodeEvent::Group(event) if self.is_scripted(&event) => {
                    let kind = self.history.group_record(event);
                    self.record(node, kind);
                }
                NodeEvent::Resource(event) => self.record(node, RecordKind::Resource(event)),
                _ => {}
            },
            HostReport::Sent(message) => self.record(node, RecordKind::Sent(message)),
            HostReport::Status(status) => self.host(node).status = Some(*status),
            HostReport::Ended(end) => self.end(node, RecordKind::Ended(end)),
            HostReport::Left => self.end(node, RecordKind::Left),
            HostReport::Call(call) => self.on_kernel(node, call),
            HostReport::Revoke(of, ticket, reply) => {
                let arrival = self.network.arrival_time(self.now(), node, of);
                let arrival =
                    arrival.filter(|_| self.on_kernel(of, |it, now| it.on_request(now, ticket)));
                if let Some(at) = arrival.and_then(|at| self.network.arrival_time(at, of, node)) {
                    // The request may have been given up.
                    let _ = reply.send(at);
                }
            }
        }
    }

    /// Returns false for the application's groups, whose messages the checkers don't know.
    fn is_scripted(&self, event: &group::Event) -> bool {
        let (group::Event::Message { group, .. } | group::Event::Membership { group, .. }) = event;
        self.groups.contains(group)
    }

    fn on_event(&mut self, node: NodeId, event: Event, triggered: &mut Vec<Verb>) {
        let (now, phase) = (self.now(), phase_entered(&event));
        let due = self
            .triggers
            .extract_if(.., |(of, at, _)| (*of, Some(*at)) == (node, phase));
        triggered.extend(due.map(|(_, _, verb)| verb));
        if event == Event::Ring(ring::Event::Gather(GatherReason::TokenLost))
            && let Some(interface_poll) = &mut self.host(node).interface_poll
        {
            interface_poll.on_token_loss(now);
        }
        let reloads = matches!(event, Event::Reload { .. });
        self.record(node, RecordKind::Event(event));
        if reloads {
            self.reload(node);
        }
    }

    /// Calls `act` on a machine's kernel, and records the resources gained and lost.
    fn on_kernel<T>(&mut self, node: NodeId, act: impl FnOnce(&mut Kernel, Instant) -> T) -> T {
        let (now, host) = (self.now(), self.hosts.get_mut(&node).expect("a node"));
        let before = host.kernel.held().clone();
        let result = act(&mut host.kernel, now);
        let mut life = host.life;
        // Everything held was started by the last process.
        life.number = life.number.saturating_sub(host.is_off().into());
        self.history
            .record_holdings(now, life, [&before, host.kernel.held()], |at| at);
        result
    }
}
