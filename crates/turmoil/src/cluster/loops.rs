//! Runs the production event loop of each node on a turmoil host, for the engine of
//! `ringwright-step`. That includes UDP, encrypted knet, the state files and the resource manager.
//!
//! The nodes' datagrams cross the engine's network, which knows neighbour tables, interfaces and
//! ICMP. turmoil's own network carries the program's TCP and UDP, and is cut in the same places.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;
use std::sync::mpsc;
use std::time::{Duration, UNIX_EPOCH};

use ringwright_map::VecMap;
use ringwright_node::Node;
use ringwright_node::unstable::{Request, manager};
use ringwright_runtime::host::NodeSlot;
use ringwright_step::host::{FlightKind, Losses, Network, PacketInFlight};
use ringwright_step::hosted::{EventLoops, Order, Process, Report, TICK, UnsyncedWrites};
use ringwright_step::script::ScriptCommand;
use ringwright_step::{History, Incarnation, Rng, Settings, Status, Step, World};
use ringwright_totem::{Instant, NodeId};
use tokio::sync::watch;
use turmoil::{Builder, Sim};

use super::daemon::{self, Application, Call, Program, Start};
use super::executor::Engine;
use crate::disk::Files;
use crate::hosts::OPEN_PAUSE;
use crate::system::{Delivery, EPOCH, Outgoing, System};
use crate::{panics, recorder};

/// The longest simulated time, which no test reaches.
const DURATION_MAX: Duration = Duration::from_hours(1000);

/// One simulated machine, as seen from outside turmoil.
struct Host {
    /// The simulated sockets, disk and clock.
    system: System,
    /// For each address of its interface, whether it is usable.
    addresses: VecMap<IpAddr, watch::Sender<bool>>,
    /// The place in which turmoil finds what to run at the host's next start.
    next_start: Rc<RefCell<Option<Start>>>,
    /// The connections to the running process.
    process: Option<(Engine, tokio::sync::mpsc::UnboundedSender<Call>)>,
}

/// The turmoil hosts of all machines.
pub(super) struct Loops {
    /// The simulation, which runs the tasks of all hosts.
    sim: Sim<'static>,
    /// The machines, by id.
    hosts: VecMap<NodeId, Host>,
    /// What the hosts run.
    program: Program,
    /// The directions in which turmoil's own network is cut.
    cuts: BTreeSet<(NodeId, NodeId)>,
    /// Receives what the processes report during a tick.
    reports: mpsc::Receiver<(Incarnation, Report)>,
    /// The sending end of `reports`, of which each process gets a clone.
    report_sender: mpsc::Sender<(Incarnation, Report)>,
}

impl fmt::Debug for Loops {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loops").finish_non_exhaustive()
    }
}

impl Loops {
    /// Creates the hosts. `name` returns each host's name, by which the programs find it.
    pub(super) fn new(
        settings: &Settings,
        seed: u64,
        program: Program,
        name: impl Fn(NodeId) -> String,
    ) -> Self {
        panics::install_hook();
        let mut rng = Rng::new(seed);
        let mut sim = Builder::new()
            .simulation_duration(DURATION_MAX)
            .epoch(UNIX_EPOCH + EPOCH)
            .tick_duration(TICK)
            .max_message_latency(TICK * 2)
            .rng_seed(rng.bits())
            .build();
        let network = settings.network(0);
        let addresses = |node| network.interface(node).configured_addresses();
        let mut hosts = VecMap::new();
        for node in settings.ids() {
            let next_start = Rc::new(RefCell::new(None));
            let start = next_start.clone();
            sim.host(name(node), move || daemon::run(start.take()));
            // An embedded node may listen on all addresses. A daemon may have several.
            let own = matches!(program, Program::Embedded(_)).then(|| addresses(node)[0]);
            let mut system = System::new(own, settings.clock_error, rng.bits());
            system.name = name(node).into();
            for peer in settings.ids() {
                if let Some(address) = addresses(peer).first() {
                    system.set_alias(&name(peer).to_ascii_lowercase(), *address);
                }
            }
            let usable = |address: &IpAddr| (*address, watch::Sender::new(true));
            let host = Host {
                system,
                addresses: addresses(node).iter().map(usable).collect(),
                next_start,
                process: None,
            };
            hosts.insert(node, host);
        }
        let (report_sender, reports) = mpsc::channel();
        Self {
            sim,
            hosts,
            program,
            cuts: BTreeSet::new(),
            reports,
            report_sender,
        }
    }

    /// Returns a machine's operating system.
    pub(super) fn system(&self, node: NodeId) -> System {
        self.hosts[&node].system.clone()
    }

    fn launch(&mut self, node: NodeId, process: Process) {
        let host = self.hosts.get_mut(&node).expect("a machine");
        let engine = Engine::new(process.incarnation, self.report_sender.clone());
        let (caller, calls) = tokio::sync::mpsc::unbounded_channel();
        host.system.node_slot = Some(NodeSlot::default());
        let addresses = host.addresses.iter();
        host.next_start.replace(Some(Start {
            program: self.program.clone(),
            process,
            system: host.system.clone(),
            addresses: addresses
                .map(|(ip, sender)| (*ip, sender.subscribe()))
                .collect(),
            calls,
            engine: engine.clone(),
        }));
        host.process = Some((engine, caller));
        self.sim.bounce(&*host.system.name);
    }

    fn end(&mut self, node: NodeId, writes: UnsyncedWrites) {
        let host = self.hosts.get_mut(&node).expect("a machine");
        self.sim.crash(&*host.system.name);
        (host.process, host.system.node_slot) = (None, None);
        if writes == UnsyncedWrites::Flushed {
            host.system.disk.flush();
        }
        host.system
            .set_keeps_power(writes == UnsyncedWrites::Cached);
        host.system.switch_off();
        let (now, name) = (self.sim.elapsed(), &host.system.name);
        recorder::with(|recorder| recorder.work.resources.end_process(now, name));
    }

    /// Cuts turmoil's own network wherever the machines are cut off.
    fn copy_cuts(&mut self, network: &Network) {
        for (&from, sender) in &self.hosts {
            for (&to, receiver) in self.hosts.iter().filter(|(to, _)| **to != from) {
                let names = (&*sender.system.name, &*receiver.system.name);
                if network.is_cut(from, to) {
                    if self.cuts.insert((from, to)) {
                        self.sim.partition_oneway(names.0, names.1);
                    }
                } else if self.cuts.remove(&(from, to)) {
                    self.sim.repair_oneway(names.0, names.1);
                }
            }
        }
    }
}

impl Host {
    fn call(&self, call: Call) {
        if let Some((_, caller)) = &self.process {
            // The node may be just shutting down.
            let _ = caller.send(call);
        }
    }

    /// Reports what the machine's sockets and its disk have done in the last tick.
    fn take_output(&self, is_embedded: bool, mut report: impl FnMut(Report)) {
        let name = &self.system.name;
        for outgoing in self.system.take_outgoing() {
            match outgoing {
                Outgoing::Socket { address, is_open } => {
                    if is_embedded && is_open && address.port() != 0 {
                        report(Report::Port(address.port()));
                    }
                    report(Report::Socket(address, is_open));
                }
                Outgoing::Packet { from, to, bytes } => {
                    assert!(
                        !is_embedded || from.port() == to.port(),
                        "{name} listens on port {} and sends to port {}, but all nodes of a \
                         `Cluster` need the same port",
                        from.port(),
                        to.port()
                    );
                    report(Report::Packet(from, to, bytes.into()));
                }
            }
        }
        if self.system.disk.is_syncing() {
            report(Report::Syncs);
        }
    }
}

impl EventLoops for Loops {
    fn order(&mut self, node: NodeId, order: Order<'_>) {
        let host = &self.hosts[&node];
        match order {
            Order::Launch(process) => self.launch(node, *process),
            Order::End(writes) => self.end(node, writes),
            Order::Pause(is_paused) => host.system.set_pause(is_paused.then_some(OPEN_PAUSE)),
            Order::SetClockBack(time) => host.system.set_clock_back(time),
            Order::WipeDisk => host.system.disk.restore(Files::default()),
            Order::SyncTime(time) => host.system.disk.set_sync_time(time),
            Order::Interface(interface) => {
                for (address, watch) in &host.addresses {
                    let usable = interface.is_usable(*address);
                    watch.send_if_modified(|before| std::mem::replace(before, usable) != usable);
                }
            }
            Order::Request(Request::Resource(answer))
                if !matches!(answer, manager::Input::Change { .. }) =>
            {
                if let Some((engine, _)) = &host.process {
                    engine.answer(answer);
                }
            }
            Order::Request(request) => host.call(Call::Request(request)),
            Order::Send(pid, group, id, payload) => host.call(Call::Send(pid, group, id, payload)),
            Order::Reconfigure(boot, encrypts) => host.call(Call::Reconfigure(boot, encrypts)),
        }
    }

    fn deliver(&mut self, flight: &PacketInFlight) -> bool {
        let system = &self.hosts[&flight.to].system;
        let [from, to] =
            [flight.source, flight.destination].map(|ip| SocketAddr::new(ip, flight.port));
        if flight.kind == FlightKind::Refusal {
            system.refuse(from, to, &flight.bytes);
            return true;
        }
        system.deliver(from, to, &flight.bytes) != Delivery::Full
    }

    fn swap_node(&mut self, of: NodeId, node: &mut Option<Box<Node>>) {
        if let Some(slot) = &self.hosts[&of].system.node_slot {
            std::mem::swap(node, &mut slot.lock().expect("swaps don't panic"));
        }
    }

    fn tick(&mut self, network: &Network) -> Vec<(Incarnation, Report)> {
        // Only a program beside the nodes uses turmoil's own network.
        if !matches!(self.program, Program::Daemon(None)) {
            self.copy_cuts(network);
        }
        // With `tokio_unstable`, tokio answers a task's panic with its own, which names no host.
        let result = catch_unwind(AssertUnwindSafe(|| self.sim.step()));
        let is_embedded = matches!(self.program, Program::Embedded(_));
        let mut reports = Vec::new();
        for host in self.hosts.values() {
            let system = &host.system;
            assert!(!system.has_panicked(), "{}", system.panic_message());
            if let Some((engine, _)) = &host.process {
                host.take_output(is_embedded, |report| {
                    reports.push((engine.incarnation, report));
                });
            }
        }
        if let Err(error) = result.unwrap_or_else(|panic| resume_unwind(panic)) {
            panic!("{error}");
        }
        reports.extend(self.reports.try_iter());
        reports
    }
}

/// The engine of `ringwright-step`, with the production event loop on each node. The host of node 1
/// is called `n1` in turmoil's own network.
#[derive(Debug)]
pub struct Turmoil(Step);

impl Turmoil {
    /// Creates the event loops of daemons, as [`Step::with_loops_throughout`] needs them.
    pub fn event_loops(settings: &Settings, seed: u64) -> Box<dyn EventLoops> {
        Self::daemons(settings, seed, None)
    }

    /// Creates a world in which `application` runs beside every node, from each start until the
    /// host crashes. If the application panics, so does the world.
    pub fn with_application(settings: &Settings, application: Application) -> Step {
        let loops = |seed| Self::daemons(settings, seed, Some(application));
        Step::with_event_loops(settings, loops)
    }

    fn daemons(settings: &Settings, seed: u64, beside: Option<Application>) -> Box<dyn EventLoops> {
        let name = |node| format!("n{node}");
        Box::new(Loops::new(settings, seed, Program::Daemon(beside), name))
    }
}

impl World for Turmoil {
    const NAME: &'static str = "turmoil";

    fn new(settings: &Settings) -> Self {
        let loops = |seed| Self::event_loops(settings, seed);
        Self(Step::with_event_loops(settings, loops))
    }

    fn now(&self) -> Instant {
        self.0.now()
    }

    fn apply(&mut self, command: &ScriptCommand) {
        self.0.apply(command);
    }

    fn configure(&mut self, node: NodeId, cib: &str) {
        self.0.configure(node, cib);
    }

    fn step(&mut self, limit: Instant) -> bool {
        self.0.step(limit)
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        self.0.status(node)
    }

    fn history(&self) -> &History {
        self.0.history()
    }

    fn losses(&self) -> Losses {
        self.0.losses()
    }
}
