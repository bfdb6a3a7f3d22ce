//! The second simulation engine, [`Turmoil`], which runs the production code of `ringwright` on turmoil's simulated hosts and clock. That
//! includes the async event loop, UDP, encrypted knet, the state files, the resource manager, leaders and replicas.
//!
//! It is a [`World`] like [`Step`](ringwright_step::Step), and runs the same scripts, scenarios and random schedules. It covers more code,
//! but is slower and coarser: time advances in ticks of a millisecond, and a datagram takes at least one tick.

mod daemon;
mod executor;
mod report;
mod software;
mod wire;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use ringwright::replication::ReplicatedNode;
use ringwright_map::VecMap;
use ringwright_runtime::NodeEvent;
use ringwright_step::Rng;
use ringwright_step::history::{
    AppliedCommand, History, Incarnation, MessageId, RecordKind, SentMessage, payload,
};
use ringwright_step::host::{Kernel, Losses, Network, PacketsInFlight};
use ringwright_step::implementation::{Implementation, InterfacePoll};
use ringwright_step::script::{Script, ScriptCommand, group_name, phase_entered};
use ringwright_step::settings::Settings;
use ringwright_step::setup::Machine;
use ringwright_step::start::Boot;
use ringwright_step::world::{Status, Unsupported, World};
use ringwright_totem::ring::{self, GatherReason, PhaseName};
use ringwright_totem::{Event, GroupName, Instant, NodeId, group};
use ringwright_turmoil::Disk;
use ringwright_turmoil::internal::System;
use tokio::sync::{mpsc as orders, watch};
use turmoil::{Builder, Sim};

use report::HostReport;
use software::{Application, Request, Slot};

/// The virtual time by which each step advances.
const TICK: Duration = Duration::from_millis(1);

/// The maximum virtual time, longer than any test.
const DURATION_MAX: Duration = Duration::from_hours(1000);

/// Returns the name of a node's host in turmoil: `n1`.
fn host_name(node: NodeId) -> String {
    format!("n{node}")
}

/// The state of a machine's daemon.
enum Daemon {
    /// The daemon isn't running.
    Off,
    /// The daemon is loading, and looks for its address at this time.
    Loads(Instant),
    /// The daemon is waiting for its address.
    Waits,
    /// corosync 2.x was started without its interface. It is bound to 127.0.0.1, and receives nothing.
    SendOnly(Box<Boot>),
    /// The daemon is running, and takes requests through this channel.
    Runs(orders::UnboundedSender<Request>),
}

/// One simulated machine, as the engine sees it from outside turmoil.
struct TurmoilHost {
    /// The node's id and the number of its current run, or of its next run while it is off.
    incarnation: Incarnation,
    /// The state of its daemon.
    daemon: Daemon,
    /// True while the daemon's process is paused.
    paused: bool,
    /// True if the daemon starts again as soon as it has ended.
    restarts: bool,
    /// If set, the daemon crashes during its next disk sync; true if that sync still becomes durable.
    crash_at_store: Option<bool>,
    /// The time to store a ring sequence, which takes two syncs.
    sync_time: Duration,
    /// The interface poll, if the daemon models corosync 2.x.
    interface_poll: Option<InterfacePoll>,
    /// The machine's files and addresses; `None` for a default machine.
    machine: Option<Machine>,
    /// The simulated sockets, disk and clock that the production code uses.
    system: System,
    /// The resources that really run on the machine.
    kernel: Kernel,
    /// Reports for each address of its interface whether it is usable.
    addresses: VecMap<IpAddr, watch::Sender<bool>>,
    /// The status that the running node last reported.
    status: Option<Status>,
    /// Hands the parameters of the next start to the host's task in turmoil.
    slot: Slot,
}

impl TurmoilHost {
    fn is_off(&self) -> bool {
        matches!(self.daemon, Daemon::Off)
    }

    fn is_send_only(&self) -> bool {
        self.interface_poll
            .as_ref()
            .is_some_and(InterfacePoll::is_send_only)
    }

    fn is_awake(&self) -> bool {
        matches!(self.daemon, Daemon::Runs(_)) && !self.paused && !self.is_send_only()
    }

    /// Stops or resumes the host's tasks. A send-only daemon is modelled as a paused one.
    fn update_pause(&self) {
        self.system.set_paused(self.paused || self.is_send_only());
    }

    /// Applies `sync_time` to the disk. If the daemon is to crash during a sync, the sync is made longer than a tick, so that the engine
    /// sees it in progress.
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

/// A simulated cluster that runs the production event loop on each node. The host of node 1 is called `n1` in turmoil's own network.
pub struct Turmoil {
    /// The settings from which the cluster was created.
    settings: Settings,
    /// The turmoil simulation, which runs the tasks of all hosts.
    sim: Sim<'static>,
    /// The machines, by id.
    hosts: VecMap<NodeId, TurmoilHost>,
    /// The network that carries the daemons' datagrams. It is the same model as on the `Step` engine.
    network: Network,
    /// The packets that are on their way.
    flights: PacketsInFlight,
    /// The directions in which turmoil's own network, which carries the application's traffic, is cut.
    cuts: BTreeSet<(NodeId, NodeId)>,
    /// Receives what the hosts report during a tick.
    reports: mpsc::Receiver<(Incarnation, HostReport)>,
    /// The sending end of `reports`, of which each process gets a clone.
    report_sender: mpsc::Sender<(Incarnation, HostReport)>,
    /// Commands to apply when a node enters a phase.
    triggers: Vec<(NodeId, PhaseName, ScriptCommand)>,
    /// The groups that the script has used.
    groups: BTreeSet<GroupName>,
    /// Everything that has happened so far.
    history: History,
    /// The generator for all random choices outside the network.
    rng: Rng,
    /// The application that runs next to every node, if any.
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
            let host = TurmoilHost {
                incarnation: Incarnation { node, number: 0 },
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
            flights: PacketsInFlight::default(),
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

    fn apply(&mut self, command: &ScriptCommand) {
        let host = |node| self.hosts.get(&node);
        let runs = |node| host(node).is_some_and(|host| !host.is_off());
        let applied = AppliedCommand {
            at: self.now(),
            command: command.clone(),
            no_effect: command.has_no_effect(runs, |node| host(node).is_some_and(|it| it.paused)),
        };
        self.history.applied.push(applied);
        self.network.apply(command);
        self.cut_applications();
        match command {
            ScriptCommand::Start { node, store } => self.start(*node, *store),
            ScriptCommand::Crash(node) => self.end(*node, RecordKind::Crashed),
            ScriptCommand::CrashAtStore { node, durable } => {
                self.crash_at_store(*node, Some(*durable));
            }
            ScriptCommand::When { node, phase, then } => {
                self.triggers.push((*node, *phase, (**then).clone()));
            }
            ScriptCommand::Leave(node) => self.leave(*node),
            ScriptCommand::Restart(node) => self.restart(*node),
            ScriptCommand::Pause(node) => self.set_paused(*node, true),
            ScriptCommand::Stall(node) => self.stall(*node),
            ScriptCommand::Resume(node) => self.set_paused(*node, false),
            ScriptCommand::Disk { node, sync_time } => {
                let host = self.host(*node);
                host.sync_time = *sync_time;
                host.update_disk();
            }
            ScriptCommand::Reload(node) => self.send_request(*node, Request::Reload),
            ScriptCommand::Inject { to, bytes } => self.inject(*to, bytes),
            ScriptCommand::Join { node, pid, group } => {
                self.groups.insert(group_name(group));
                self.send_request(*node, Request::Join(*pid, group_name(group)));
            }
            ScriptCommand::Quit { node, pid, group } => {
                self.send_request(*node, Request::Quit(*pid, group_name(group)));
            }
            ScriptCommand::Send {
                node,
                pid,
                group,
                len,
            } => self.send(*node, *pid, group, *len),
            ScriptCommand::Down(node) | ScriptCommand::Flush(node) | ScriptCommand::Up(node) => {
                self.on_interface(*node);
            }
            ScriptCommand::Install { node, .. }
            | ScriptCommand::Key { node, .. }
            | ScriptCommand::File { node, .. } => {
                let host = self.hosts.get_mut(node);
                if let Some(machine) = host.and_then(|host| host.machine.as_mut()) {
                    machine.change(command, self.settings.setup.as_ref());
                }
            }
            ScriptCommand::Heal => {
                self.triggers.clear();
                for node in self.settings.ids() {
                    self.crash_at_store(node, None);
                }
            }
            ScriptCommand::Link { .. }
            | ScriptCommand::DropNext { .. }
            | ScriptCommand::Twin { .. }
            | ScriptCommand::Qdevice { .. }
            | ScriptCommand::Qnetd { .. }
            | ScriptCommand::Forget(_) => {}
        }
    }

    fn configure(&mut self, node: NodeId, cib: &str) {
        self.send_request(node, Request::Configure(cib.to_owned()));
    }

    /// Advances by one tick.
    ///
    /// # Panics
    ///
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
        while let Ok((incarnation, report)) = self.reports.try_recv() {
            // A process's tasks may report more in the tick in which it ends. By then, the host may have started its next process.
            if incarnation == self.hosts[&incarnation.node].incarnation {
                self.on_report(incarnation.node, report, &mut triggered);
            }
        }
        for command in triggered {
            self.apply(&command);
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
    /// A node can [campaign](ReplicatedNode::campaign), unless the settings give it a resource
    /// manager with a kernel.
    pub fn with_application<A: Future<Output = ()> + Send + 'static>(
        settings: &Settings,
        application: impl Fn(NodeId, ReplicatedNode) -> A + Send + Sync + 'static,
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

    fn host(&mut self, node: NodeId) -> &mut TurmoilHost {
        self.hosts
            .get_mut(&node)
            .unwrap_or_else(|| panic!("{node:?} is not a node of this world"))
    }

    fn record(&mut self, node: NodeId, kind: RecordKind) {
        let (at, incarnation) = (self.now(), self.host(node).incarnation);
        self.history.record(at, incarnation, kind);
    }

    /// Arms or disarms a crash during the next sync.
    fn crash_at_store(&mut self, node: NodeId, durable: Option<bool>) {
        let host = self.host(node);
        if matches!(host.daemon, Daemon::Runs(_)) {
            host.crash_at_store = durable;
            host.update_disk();
        }
    }

    /// Sends a request to a daemon, unless it is off or paused. Simulated clients don't retry.
    fn send_request(&mut self, node: NodeId, order: Request) {
        let host = self.host(node);
        if let (Daemon::Runs(orders), true) = (&host.daemon, host.is_awake()) {
            // Sending fails if the node is just shutting down, which is harmless.
            let _ = orders.send(order);
        }
    }

    fn send(&mut self, node: NodeId, pid: u32, group: &str, len: usize) {
        let (incarnation, group) = (self.host(node).incarnation, group_name(group));
        let number = u32::try_from(self.history.sent.len()).expect("few messages");
        let message = MessageId(number);
        self.history.sent.push(SentMessage {
            incarnation,
            pid,
            group: group.clone(),
            len,
        });
        let payload = payload(message, len);
        self.send_request(node, Request::Send(pid, group, message, payload));
    }

    /// Handles a report from a host. `when` commands that it triggers are added to `triggered`, and applied after the tick.
    fn on_report(&mut self, node: NodeId, report: HostReport, triggered: &mut Vec<ScriptCommand>) {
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
                    // The requester may have stopped waiting for the answer.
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

    fn on_event(&mut self, node: NodeId, event: Event, triggered: &mut Vec<ScriptCommand>) {
        let (now, phase) = (self.now(), phase_entered(&event));
        let due = self
            .triggers
            .extract_if(.., |(of, at, _)| (*of, Some(*at)) == (node, phase));
        triggered.extend(due.map(|(_, _, command)| command));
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
        let mut incarnation = host.incarnation;
        // Everything held was started by the last process.
        incarnation.number = incarnation.number.saturating_sub(host.is_off().into());
        self.history
            .record_holdings(now, incarnation, [&before, host.kernel.held()], |at| at);
        result
    }
}
