//! Connects the convergence benchmark to simulated clusters of ringwright, or of the model of
//! corosync.
//!
//! [`TotemCluster`] implements [`Driver`] on top of the [`Step`] engine, and adds the time that
//! real daemons take to start and stop.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Write;
use std::net::Ipv4Addr;
use std::time::Duration;

use ringwright_totem::{Event, Instant, NodeId, ring};

use super::{Change, Driver, Measurement, Report, Trial, Waits, experiment};
use crate::history::RecordKind;
use crate::implementation::Implementation;
use crate::script::{ScriptCommand, Store};
use crate::settings::Settings;
use crate::setup::{Setup, SetupError};
use crate::start::normal_boot;
use crate::step::Step;
use crate::world::World;

/// The longest step by which the engine is advanced. In longer steps it would skip idle time, which
/// would hide traffic and stop the nodes' clocks.
const STEP_MAX: Duration = Duration::from_secs(1);

/// The time that a daemon's process needs outside the protocol. Source: both daemons on the
/// testbed.
#[derive(Clone, Copy, Debug)]
struct ProcessTimes {
    /// From the start until the node sends, beyond [`Implementation::startup_delay`].
    start: Duration,
    /// From SIGTERM until the node announces that it leaves.
    leave: Duration,
    /// From that announcement until the process has ended, and can be started again.
    exit: Duration,
}

impl ProcessTimes {
    fn of(implementation: Implementation) -> Self {
        let [start, leave, exit] = match implementation {
            Implementation::Ringwright => [30, 1, 10],
            _ => [0, 250, 800],
        }
        .map(Duration::from_millis);
        Self { start, leave, exit }
    }
}

/// Returns a corosync.conf for `nodes` nodes with corosync 3.1's defaults: one link of knet, a
/// token of 3 s, and votequorum. Node 1 has the address `first`, and the others follow.
#[must_use]
pub fn default_conf(nodes: u32, first: Ipv4Addr) -> String {
    let mut conf = String::from(
        "totem {\n version: 2\n cluster_name: bench\n}\nquorum {\n provider: corosync_votequorum\n}\nnodelist {\n",
    );
    for node in 1..=nodes {
        let address = Ipv4Addr::from(u32::from(first) + node - 1);
        let _ = writeln!(
            conf,
            " node {{\n  ring0_addr: {address}\n  nodeid: {node}\n  name: n{node}\n }}"
        );
    }
    conf + "}\n"
}

/// The reason why a corosync.conf can't be measured.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TotemError {
    /// The file describes no machines.
    #[error(transparent)]
    Setup(#[from] SetupError),
    /// The daemon of this node refuses the file.
    #[error("{} would not start on node {node} with this file", implementation.name())]
    Refused {
        /// The daemon.
        implementation: Implementation,
        /// The first node on which it doesn't start.
        node: NodeId,
    },
}

/// A cluster in which all machines have the same corosync.conf and the same daemon.
#[derive(Clone, Debug)]
pub struct TotemCluster {
    /// The machines and their timers; each trial replaces the seed.
    settings: Settings,
    /// The daemon of all machines.
    implementation: Implementation,
}

impl TotemCluster {
    /// Creates the cluster that a corosync.conf describes.
    ///
    /// # Errors
    /// Fails if the file has no usable nodelist, or if the daemon would not start with it.
    pub fn new(conf: &str, implementation: Implementation) -> Result<Self, TotemError> {
        let setup = Setup::from_conf(conf, implementation, &BTreeMap::new())?;
        let mut machines = setup.machines.iter();
        if let Some((&node, _)) = machines.find(|(_, it)| normal_boot(it).is_none()) {
            return Err(TotemError::Refused {
                implementation,
                node,
            });
        }
        Ok(Self {
            settings: Settings::from_setup(setup, 0),
            implementation,
        })
    }

    /// Returns `conf` with one key of the section `totem` set. As in corosync, a later section
    /// overrides an earlier one.
    #[must_use]
    pub fn with_key(conf: &str, key: &str, value: impl std::fmt::Display) -> String {
        format!("{conf}\ntotem {{\n {key}: {value}\n}}\n")
    }

    /// Returns the machines and the timers that the file gives.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns how long a trial should wait for this cluster.
    #[must_use]
    pub fn waits(&self) -> Waits {
        let (timing, usual) = (&self.settings.timing, Waits::default());
        Waits {
            // knet pings a lost host four times in a token timeout.
            reconnect: usual.reconnect.max(timing.token() / 4),
            limit: usual.limit + 3 * (timing.token() + timing.consensus()),
            quorum: Duration::from_mins(1),
            ..usual
        }
    }

    /// Returns a simulation of the cluster in which no node has started yet.
    #[must_use]
    pub fn simulation(&self, trial: &Trial) -> impl Driver + use<> {
        let settings = Settings {
            seed: trial.seed,
            processor: trial.profile.processor,
            ..self.settings.clone()
        };
        Simulation {
            world: Step::new(&settings),
            nodes: settings.ids(),
            times: ProcessTimes::of(self.implementation),
            delayed: BTreeMap::new(),
            restarting: BTreeSet::new(),
            in_ring: BTreeSet::new(),
            records_seen: 0,
            preferred_link: self.preferred_link(),
            is_token_late: None,
            reports: VecDeque::new(),
        }
    }

    /// Runs a trial in virtual time.
    #[must_use]
    pub fn measure(&self, trial: &Trial) -> Measurement {
        trial.run(&mut self.simulation(trial), self.waits())
    }

    /// Stalls one host for `length` instead of applying the trial's scenario. Returns true if no
    /// node is excluded.
    #[must_use]
    pub fn survives_stall(&self, trial: &Trial, length: Duration) -> bool {
        experiment::survives_stall(trial, &mut self.simulation(trial), self.waits(), length)
    }

    /// Returns the index of the first link with the highest priority, if knet has several links.
    fn preferred_link(&self) -> Option<u8> {
        let links = normal_boot(self.settings.setup.as_ref()?.machines.values().next()?)?
            .knet?
            .links;
        let (index, _) = (0..)
            .zip(&links)
            .min_by_key(|(_, link)| std::cmp::Reverse(link.priority))?;
        (links.len() > 1).then_some(index)
    }
}

/// A running [`TotemCluster`].
#[derive(Debug)]
struct Simulation {
    /// The machines and the network.
    world: Step,
    /// The ids of all nodes.
    nodes: Vec<NodeId>,
    /// How long the daemon takes to start and to stop.
    times: ProcessTimes,
    /// The commands that wait for a process to start or to stop, by their time and node.
    delayed: BTreeMap<(Duration, NodeId), ScriptCommand>,
    /// The nodes that start again once they have left.
    restarting: BTreeSet<NodeId>,
    /// The nodes that have installed a ring, and haven't given it up yet.
    in_ring: BTreeSet<NodeId>,
    /// See [`Driver::preferred_link`].
    preferred_link: Option<u8>,
    /// Whether the token is overdue at the first node; `None` while the token isn't watched.
    is_token_late: Option<bool>,
    /// The number of the history's records that have been turned into reports.
    records_seen: usize,
    /// The reports that the trial hasn't taken yet.
    reports: VecDeque<Report>,
}

impl Simulation {
    fn delay(&mut self, time: Duration, node: NodeId, command: ScriptCommand) {
        self.delayed.insert((self.now() + time, node), command);
    }

    /// Turns the history's new records into reports.
    fn read_history(&mut self) {
        while let Some(record) = self.world.history().records.get(self.records_seen) {
            self.records_seen += 1;
            let (at, node) = (record.at.since(Instant::ZERO), record.incarnation.node);
            let change = match &record.kind {
                RecordKind::Event(Event::Regular(ring)) => {
                    self.in_ring.insert(node);
                    Change::View {
                        members: ring.members.clone(),
                        ring: Some((ring.ring_id.rep, ring.ring_id.seq)),
                    }
                }
                RecordKind::Event(Event::Ring(ring::Event::Gather(_)))
                    if self.in_ring.remove(&node) =>
                {
                    let since = self.token_lost_since(node).unwrap_or(at);
                    Change::RingLost { since }
                }
                RecordKind::Event(Event::Quorum { quorate, .. }) => Change::Quorum(*quorate),
                RecordKind::Event(Event::Synchronised(_)) => Change::Synchronised,
                RecordKind::Left if self.restarting.remove(&node) => {
                    let store = Store::Kept;
                    self.delay(
                        self.times.exit + self.times.start,
                        node,
                        ScriptCommand::Start { node, store },
                    );
                    continue;
                }
                _ => continue,
            };
            self.reports.push_back(Report { at, node, change });
        }
    }

    /// Reports when the token stops and returns. While knet changes to another link, the ring
    /// stands still without any event.
    fn watch_token(&mut self) {
        let Some(was_late) = self.is_token_late else {
            return;
        };
        let (at, since) = (self.now(), self.token_lost_since(self.nodes[0]));
        if since.is_some() != was_late {
            self.is_token_late = Some(since.is_some());
            let change = since.map_or(Change::TokenReturned, |since| Change::RingLost { since });
            self.reports.extend(self.in_ring.iter().map(|&node| Report {
                at,
                node,
                change: change.clone(),
            }));
        }
    }

    /// Returns the time at which a node last received the token, if the next token is overdue. An
    /// idle ring holds its token for a while, so a shorter gap doesn't show that the ring had
    /// stopped.
    fn token_lost_since(&self, node: NodeId) -> Option<Duration> {
        let ring = self.world.node(node)?.engine().ring();
        let last = ring.visits()?.accepted.since(Instant::ZERO);
        let usual = ring.hold_time() * 3 / 2 + ring.conditions().delay;
        (self.now().saturating_sub(last) > usual).then_some(last)
    }
}

impl Driver for Simulation {
    fn nodes(&self) -> Vec<NodeId> {
        self.nodes.clone()
    }

    fn preferred_link(&self) -> Option<u8> {
        self.preferred_link
    }

    fn now(&self) -> Duration {
        self.world.now().since(Instant::ZERO)
    }

    fn apply(&mut self, commands: &[ScriptCommand]) {
        for command in commands {
            match *command {
                ScriptCommand::Start { node, .. } => {
                    self.delay(self.times.start, node, command.clone());
                }
                ScriptCommand::Leave(node) => self.delay(self.times.leave, node, command.clone()),
                ScriptCommand::Restart(node) => {
                    self.restarting.insert(node);
                    self.delay(self.times.leave, node, ScriptCommand::Leave(node));
                }
                ScriptCommand::Link { ref link, .. } if link.only.is_some() => {
                    self.is_token_late = Some(false);
                    self.world.apply(command);
                }
                _ => self.world.apply(command),
            }
        }
    }

    fn next_report(&mut self, until: Duration) -> Option<Report> {
        loop {
            self.read_history();
            self.watch_token();
            if let Some(report) = self.reports.pop_front() {
                return Some(report);
            }
            let due = self.delayed.keys().next().map(|(at, _)| *at);
            let limit = until.min(self.now() + STEP_MAX).min(due.unwrap_or(until));
            if self.world.step(Instant::ZERO + limit) {
                continue;
            }
            if due == Some(limit) {
                let (_, command) = self.delayed.pop_first()?;
                self.world.apply(&command);
            } else if limit == until {
                return None;
            }
        }
    }

    fn bytes_sent(&self) -> u64 {
        self.world.bytes_sent()
    }
}
