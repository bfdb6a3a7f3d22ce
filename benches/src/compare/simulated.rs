//! Simulates a cluster of a membership library in virtual time.
//!
//! It uses the same simulated network as the Totem rings of `ringwright_sims`, and implements their
//! `Driver` trait, so that all protocols get the same trials.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ringwright_sims::Rng;
use ringwright_sims::convergence::{Change, Driver, Report, Trial};
use ringwright_sims::host::{
    Arrival, Bound, Encryption, Network, PacketsInFlight, Processors, Socket,
};
use ringwright_sims::script::ScriptCommand;
use ringwright_totem::{Instant, NodeId};

use super::member::{Input, Member, NewMember, Outbox, PORT, StartParameters, ip};

/// The time from the start of a process until its node runs. Source: the agents of foca and
/// chitchat on the testbed.
const START_TIME: Duration = Duration::from_millis(5);
/// The time at which the simulation begins, in ms since 1970. Generations are then as long on the
/// wire as real ones.
const EPOCH_MS: u64 = 1_800_000_000_000;
/// The most timeouts that one node may have at the same instant. A node with more would keep the
/// clock from advancing.
const TIMEOUTS_AT_ONCE_MAX: u32 = 10_000;

/// The process of one node.
struct Process {
    /// The node; `None` while the process is still starting.
    member: Option<Box<dyn Member>>,
    /// The node's effects.
    out: Outbox,
}

/// A simulated cluster of one library.
pub(super) struct Simulation {
    /// Creates a node.
    new: NewMember,
    /// The number of nodes.
    nodes: u32,
    /// The length of the timers in percent of their defaults.
    scale: u32,
    /// The virtual time.
    now: Duration,
    /// The links between the hosts.
    network: Network,
    /// The datagrams on their way.
    flights: PacketsInFlight,
    /// The processes that run.
    processes: BTreeMap<NodeId, Process>,
    /// The next timeout of each process that isn't stalled.
    timeouts: BTreeSet<(Duration, NodeId)>,
    /// The timeouts since the clock last advanced.
    timeouts_at_once: u32,
    /// The reports that the trial hasn't taken yet.
    reports: VecDeque<Report>,
    /// Seeds the nodes.
    rng: Rng,
}

impl Simulation {
    pub(super) fn new(new: NewMember, nodes: u32, scale: u32, trial: &Trial) -> Self {
        let mut rng = Rng::new(trial.seed);
        let machines = (1..=nodes)
            .map(NodeId)
            .map(|node| (node, vec![ip(node).into()]));
        let mut network = Network::new(machines, rng.bits());
        network.processors = Processors::new(trial.profile.processor);
        Self {
            new,
            nodes,
            scale,
            now: Duration::ZERO,
            network,
            flights: PacketsInFlight::default(),
            processes: BTreeMap::new(),
            timeouts: BTreeSet::new(),
            timeouts_at_once: 0,
            reports: VecDeque::new(),
            rng,
        }
    }

    fn start(&mut self, node: NodeId) {
        let mut process = Process {
            member: None,
            out: Outbox::default(),
        };
        process.out.wake_at(self.now + START_TIME);
        self.timeouts.insert((self.now + START_TIME, node));
        self.processes.insert(node, process);
    }

    /// Creates the node of a process that has finished starting, and opens its socket.
    fn launch(&mut self, me: NodeId) -> Box<dyn Member> {
        let socket = Socket {
            link: None,
            me,
            address: ip(me).into(),
            port: PORT,
            peers: Vec::new(),
            group: None,
            block_unlisted: false,
            encryption: Encryption::Plain,
            bound: Bound::Address,
        };
        self.network.set_sockets(me, [socket]);
        (self.new)(&StartParameters {
            me,
            nodes: self.nodes,
            generation: EPOCH_MS + u64::try_from(self.now.as_millis()).unwrap_or_default(),
            seed: self.rng.bits(),
            scale: self.scale,
        })
    }

    fn end(&mut self, node: NodeId) {
        self.processes.remove(&node);
        self.timeouts.retain(|(_, of)| *of != node);
        self.network.set_sockets(node, None);
        self.network.resume(node);
    }

    fn set_stalled(&mut self, node: NodeId, is_stalled: bool) {
        let Some(process) = self.processes.get(&node) else {
            return;
        };
        if is_stalled {
            self.network.stall(node);
            self.timeouts.retain(|(_, of)| *of != node);
        } else {
            self.timeouts
                .extend(process.out.timeout.map(|at| (at, node)));
            for flight in self.network.resume(node) {
                self.flights.push(Instant::ZERO + self.now, flight);
            }
        }
    }

    /// Passes an input to a node, and carries out its effects.
    fn input(&mut self, node: NodeId, input: Input<'_>) {
        let Some(mut process) = self.processes.remove(&node) else {
            return;
        };
        if let Some(at) = process.out.timeout {
            self.timeouts.remove(&(at, node));
        }
        if matches!(input, Input::Timeout) {
            process.out.timeout = None;
        }
        let member = process.member.get_or_insert_with(|| self.launch(node));
        member.handle(self.now, input, &mut process.out);
        let (now, flights) = (Instant::ZERO + self.now, &mut self.flights);
        self.network.processors.wake(now, node);
        self.network
            .processors
            .charge(now, node, matches!(input, Input::Datagram { .. }).into());
        for (to, bytes) in process.out.datagrams.drain(..) {
            let (from, fly) = ((node, ip(node).into()), |at, flight| {
                flights.push(at, flight);
            });
            self.network
                .send_from(now, from, ip(to).into(), Some(&bytes), fly);
        }
        self.timeouts
            .extend(process.out.timeout.map(|at| (at, node)));
        if let Some(members) = process.out.take_view() {
            let unknown = members.iter().find(|it| !(1..=self.nodes).contains(&it.0));
            assert_eq!(
                unknown, None,
                "the view of node {node} names a node that doesn't exist"
            );
            let (at, change) = (
                self.now,
                Change::View {
                    members,
                    ring: None,
                },
            );
            self.reports.push_back(Report { at, node, change });
        }
        self.processes.insert(node, process);
    }

    /// Handles the next arrival or timeout. Returns false if there is none until that time.
    fn step(&mut self, until: Duration) -> bool {
        let arrival = self.flights.next().map(|at| at.since(Instant::ZERO));
        // A timeout is overdue after a stall. The datagrams that have waited then come first, which
        // spares the node false suspicions.
        let timeout = self.timeouts.first().map(|(at, _)| self.now.max(*at));
        let Some(next) = arrival
            .into_iter()
            .chain(timeout)
            .min()
            .filter(|at| *at <= until)
        else {
            self.now = self.now.max(until);
            return false;
        };
        if next > self.now {
            (self.now, self.timeouts_at_once) = (next, 0);
        }
        if let Some((at, flight)) = self.flights.pop(Instant::ZERO + next) {
            if matches!(self.network.arrive(at, &flight), Arrival::Received) {
                let (from, bytes) = (flight.from, &flight.bytes[..]);
                self.input(flight.to, Input::Datagram { from, bytes });
            }
        } else if let Some((_, node)) = self.timeouts.pop_first() {
            self.timeouts_at_once += 1;
            assert!(
                self.timeouts_at_once < TIMEOUTS_AT_ONCE_MAX + self.nodes,
                "node {node} keeps asking to be woken at a time that has already come"
            );
            self.input(node, Input::Timeout);
        }
        true
    }
}

impl Driver for Simulation {
    fn nodes(&self) -> Vec<NodeId> {
        (1..=self.nodes).map(NodeId).collect()
    }

    fn now(&self) -> Duration {
        self.now
    }

    fn apply(&mut self, commands: &[ScriptCommand]) {
        for command in commands {
            match *command {
                ScriptCommand::Start { node, .. } => self.start(node),
                ScriptCommand::Crash(node) => self.end(node),
                ScriptCommand::Leave(node) | ScriptCommand::Restart(node) => {
                    self.input(node, Input::Leave);
                    // The last view of a process that ends isn't the node's view.
                    self.reports.retain(|report| report.node != node);
                    self.end(node);
                    if matches!(command, ScriptCommand::Restart(_)) {
                        self.start(node);
                    }
                }
                // These protocols never ask a kernel, so a paused process is like a stalled host.
                ScriptCommand::Pause(node) | ScriptCommand::Stall(node) => {
                    self.set_stalled(node, true);
                }
                ScriptCommand::Resume(node) => self.set_stalled(node, false),
                _ => self.network.apply(command),
            }
        }
    }

    fn next_report(&mut self, until: Duration) -> Option<Report> {
        while self.reports.is_empty() && self.step(until) {}
        self.reports.pop_front()
    }

    fn bytes_sent(&self) -> u64 {
        self.network.bytes_sent()
    }
}
