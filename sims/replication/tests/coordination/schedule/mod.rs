//! Runs applications with a leader, shards and replicas on the `Step` engine, under faults that a
//! seed draws.
//!
//! The latencies, disk speeds and times are the same as in the search of `ringwright-turmoil`. That
//! search runs the production code, with its links, files and handles. This search only runs the
//! sans-IO node, and is many times as fast.

mod limping;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::sync::OnceLock;
use std::time::Duration;

use ringwright_faults::{Fault, FaultGenerator, FaultKind as Kind, SLOW_SYNC, minority, swarm};
use ringwright_node::unstable::coordination::registry::{Loss, PeerChange};
use ringwright_node::unstable::coordination::replica::{LogCondition, UnavailabilityReason};
use ringwright_node::unstable::coordination::{ClusterInput, HEARTBEATS, Output, ReplicaId};
use ringwright_sims::coordination::{Disk, HANG_TIMEOUT, Judge, LEADER, LEDGER, Machine, SHARDS};
use ringwright_sims::schedule::link_under;
use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_sims::{Digest, Rng, Settings, Step, World};
use ringwright_totem::{Instant, NodeId};

/// The faults that may hit any machine.
const MACHINE_FAULTS: &[Kind] = &[
    Kind::Crash,
    Kind::Blackout,
    Kind::Pause,
    Kind::Cut,
    Kind::CutFromOne,
    Kind::SendOnly,
    Kind::ManyCuts,
    Kind::Unreliable,
    Kind::Delay,
    Kind::SlowDisk,
    Kind::FullDisk,
    Kind::Hang,
    Kind::DroppedHandles,
    Kind::Resize,
];
/// The faults of disks and applications. They leave the nodes and the network alone, so they must
/// not make any lease expire.
const HARMLESS_TO_LEASES: &[Kind] = &[
    Kind::SlowDisk,
    Kind::FullDisk,
    Kind::Hang,
    Kind::DroppedHandles,
];
/// The faults that lose or replace a disk. They only hit a minority of the machines.
const DISK_FAULTS: &[Kind] = &[
    Kind::Wiped,
    Kind::OldDiskReturns,
    Kind::OldBackup,
    Kind::FlippedBit,
    Kind::Neighbour,
    Kind::Cloned,
];

/// A replica that each program opens at a time of its own, in the middle of the faults.
const LATE: ReplicaId = ReplicaId(2);
/// A replica that the healthy majority opens after the faults, while the other machines are off.
const LAST: ReplicaId = ReplicaId(3);

/// The time in which faults begin.
const FAULT_PERIOD: Duration = Duration::from_secs(12);
/// The time that a run goes on after the last fault has ended.
const RECOVERY_PERIOD: Duration = Duration::from_secs(10);
/// One-way latencies in ms, of which each seed draws one.
const LATENCIES: [u64; 8] = [1, 1, 1, 1, 2, 10, 40, 150];
/// Times of a sync in ms, of which each seed draws one.
const SYNC_TIMES: [u64; 8] = [0, 1, 1, 1, 5, 20, 100, 600];
/// Upper limits for a fault's length in ms, of which each fault draws one.
const LENGTHS: [u64; 4] = [200, 1500, 8000, 20_000];
/// The longest delay that a fault adds to a datagram.
const DELAY_MAX: Duration = Duration::from_millis(200);
/// The time between two commands of a program.
const WORK_PERIOD: Duration = Duration::from_millis(300);
/// The longest time until a cluster without faults serves. It allows for the longest lease, and for
/// the slowest network and disks.
const RECOVERY_MAX: Duration = Duration::from_mins(3);

/// One machine of a run, with the timers of its application and the disks that faults swap in.
struct TestHost {
    /// The disk and the application.
    machine: Machine,
    /// True while its program runs.
    is_on: bool,
    /// When its disk finishes the jobs that it has begun, and their number.
    writing: Option<(Duration, usize)>,
    /// When its program next issues a command.
    works_at: Duration,
    /// When its program last sent a heartbeat.
    alive_at: Duration,
    /// When its program opens the replica [`LATE`].
    opens_at: Duration,
    /// Its disk from before the faults.
    backup: Disk,
    /// This machine's disk in a clone of the cluster. The disk is empty unless the run has a fault
    /// of [`Kind::Cloned`].
    cloned: Disk,
    /// The disks that a fault has taken out, and that are put back when it ends.
    removed_disks: Vec<Disk>,
}

/// Statistics of a run that passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Passed {
    /// The terms that were won.
    pub(super) terms: u64,
    /// The commands that were acknowledged.
    pub(super) writes: u64,
    /// The replicas that have stopped because their disks were retired.
    pub(super) retirements: u64,
    /// The digest of everything that happened.
    pub(super) digest: Digest,
}

/// The state of one seed's run.
struct Run {
    /// The simulation engine, which runs the nodes and the network.
    world: Step,
    /// The source of all choices.
    rng: Rng,
    /// Checks what the applications observe.
    judge: Judge,
    /// The machines, by node id.
    hosts: BTreeMap<u32, TestHost>,
    /// The list of peers that every program has.
    peers: BTreeSet<u32>,
    /// The properties of each path without faults.
    link: Link,
    /// The time of a sync on a sound disk.
    sync_time: Duration,
    /// All faults of the run.
    faults: Vec<Fault>,
    /// The indices in `faults` of the faults that are active now.
    active: BTreeSet<usize>,
    /// True for a cluster that starts from copies of all disks, and so needs an operator's
    /// recovery.
    is_clone: bool,
    /// True while no lease may expire: the network is fast, and all faults so far were [beside the
    /// nodes](HARMLESS_TO_LEASES).
    must_keep_leases: bool,
    /// The first node that lost a leadership or shard although no fault justified it, and the
    /// reported reason.
    deposed: Option<(u32, Loss)>,
}

/// Runs the schedule of a seed.
///
/// # Errors
/// If a property is broken, or the cluster doesn't serve after the faults. The text has the world
/// and its faults.
///
/// # Panics
/// If an invariant of a node doesn't hold.
pub(super) fn run(seed: u64) -> Result<Passed, String> {
    let mut run = Run::new(seed, if seed % 4 == 1 { 5 } else { 3 });
    run.play().map_err(|mut why| {
        let (latency, sync) = (run.link.delay, run.sync_time);
        let _ = write!(
            why,
            "\n{} nodes, a latency of {latency:?}, syncs of {sync:?}",
            run.hosts.len()
        );
        for fault in &run.faults {
            let _ = write!(why, "\n  {fault}");
        }
        why
    })?;
    let Judge {
        terms,
        writes,
        retirements,
        ..
    } = run.judge;
    Ok(Passed {
        terms,
        writes,
        retirements,
        digest: run.world.history().digest,
    })
}

/// Returns a node's disk in another cluster of this many nodes.
fn foreign_disk(count: usize, node: u32) -> Disk {
    static CLUSTERS: [OnceLock<Vec<Disk>>; 2] = [OnceLock::new(), OnceLock::new()];
    let disks = CLUSTERS[usize::from(count > 3)].get_or_init(|| {
        let mut run = Run::new(u64::MAX, u32::try_from(count).expect("few nodes"));
        run.start().expect("a cluster without faults serves");
        run.hosts.into_values().map(|it| it.machine.disk).collect()
    });
    disks[node as usize - 1].clone()
}

impl Run {
    fn new(seed: u64, count: u32) -> Self {
        let mut rng = Rng::new(seed);
        let mut settings = Settings::new(count, rng.bits());
        settings.clock_error = *rng.pick(&[0, 100, 10_000]);
        let latency = Duration::from_millis(*rng.pick(&LATENCIES));
        let host = |node| TestHost {
            machine: Machine::new(node, node),
            is_on: false,
            writing: None,
            works_at: Duration::ZERO,
            alive_at: Duration::ZERO,
            opens_at: Duration::MAX,
            backup: Disk::default(),
            cloned: Disk::default(),
            removed_disks: Vec::new(),
        };
        Self {
            world: Step::new(&settings),
            judge: Judge::default(),
            hosts: (1..=count).map(|node| (node, host(node))).collect(),
            peers: (1..=count).collect(),
            link: Link {
                delay: latency,
                jitter: latency / 4,
                ..Link::default()
            },
            sync_time: Duration::from_millis(*rng.pick(&SYNC_TIMES)),
            faults: Vec::new(),
            active: BTreeSet::new(),
            is_clone: false,
            must_keep_leases: false,
            deposed: None,
            rng,
        }
    }

    fn now(&self) -> Duration {
        self.world.now().since(Instant::ZERO)
    }

    fn host(&mut self, node: u32) -> &mut TestHost {
        self.hosts.get_mut(&node).expect("the node exists")
    }

    /// Returns true if a fault of this kind is active on this node.
    fn has(&self, node: u32, kind: Kind) -> bool {
        let mut active = self.active.iter().map(|at| &self.faults[*at]);
        active.any(|it| it.kind == kind && (it.host == node || kind == Kind::Blackout))
    }

    /// Founds the cluster, and waits until every disk has its vote.
    fn start(&mut self) -> Result<(), String> {
        self.update_links();
        self.update_hosts();
        let all = self.peers.clone();
        self.until_served(&all, LEDGER)
    }

    /// Runs the whole schedule: founding, a slow minority, the random faults, recovery, and finally
    /// a majority on its own.
    fn play(&mut self) -> Result<(), String> {
        self.start()?;
        self.limp()?;
        let (start, victims) = (self.now(), self.draw_faults());
        for host in self.hosts.values_mut() {
            host.backup = host.machine.disk.clone();
            host.opens_at = start + self.rng.duration(FAULT_PERIOD * 2);
        }
        if self.faults.iter().any(|it| it.kind == Kind::Cloned) {
            self.clone_cluster()?;
        }
        // In a slow network, a lease may run out before it has grown enough.
        self.must_keep_leases = self.link.delay <= Duration::from_millis(10);
        for (time, at) in self.edges() {
            self.pass_until(start + time)?;
            self.must_keep_leases &= HARMLESS_TO_LEASES.contains(&self.faults[at].kind);
            self.toggle(at);
        }
        self.pass_until(self.now() + RECOVERY_PERIOD)?;
        let all = self.peers.clone();
        self.until_served(&all, LEDGER)?;
        // A majority is enough for all that the programs do, even for a new replica.
        let rest = &all - &victims;
        self.must_keep_leases = false;
        for node in victims {
            self.switch_off(node);
        }
        for &node in &rest {
            let seed = self.rng.bits();
            self.host(node).machine.open(LAST, &all, seed);
        }
        self.until_served(&rest, LAST)
    }

    /// Returns the times at which the faults begin and end, each with the fault's index.
    fn edges(&self) -> BTreeSet<(Duration, usize)> {
        let faults = self.faults.iter().enumerate();
        faults
            .flat_map(|(at, it)| {
                it.active_periods()
                    .into_iter()
                    .flat_map(move |time| [(time.start, at), (time.end, at)])
            })
            .collect()
    }

    /// Starts copies of all disks in a second simulation, and keeps those disks once that clone of
    /// the cluster serves.
    fn clone_cluster(&mut self) -> Result<(), String> {
        let count = u32::try_from(self.hosts.len()).expect("few nodes");
        let mut clone = Self::new(self.rng.bits(), count);
        // The clone's lists and tokens continue this cluster's.
        (clone.judge, clone.is_clone) = (self.judge.clone(), true);
        for (node, host) in &mut clone.hosts {
            clone.judge.on_end(*node);
            host.machine.disk.clone_from(&self.hosts[node].backup);
            host.machine.disk.distrust_logs(LogCondition::Copied);
        }
        clone
            .start()
            .map_err(|why| format!("in the clone: {why}"))?;
        for (node, host) in clone.hosts {
            self.host(node).cloned = host.machine.disk;
        }
        Ok(())
    }

    /// Draws the faults. Returns a minority of the nodes that includes every node that loses data.
    fn draw_faults(&mut self) -> BTreeSet<u32> {
        let (count, rng) = (
            u32::try_from(self.hosts.len()).expect("few nodes"),
            &mut self.rng,
        );
        let mut kinds = swarm(rng, MACHINE_FAULTS, 4);
        // While a resize has removed a node, the minority is smaller: one of four voters, and none
        // of two.
        let damaged_max = count as usize / 2 - usize::from(kinds.contains(&Kind::Resize));
        if damaged_max > 0 && rng.chance(750) {
            kinds.extend(swarm(rng, DISK_FAULTS, 3));
        }
        let generator = FaultGenerator {
            delay_max: DELAY_MAX,
            intermittent_permille: 500,
            damaged_max,
            ..FaultGenerator::new(
                count,
                &kinds,
                Duration::ZERO..FAULT_PERIOD,
                &LENGTHS.map(Duration::from_millis),
            )
        };
        let number = rng.range(1, 8);
        self.faults = generator.overlapping(rng, number);
        for resize in self.faults.iter_mut().filter(|it| it.kind == Kind::Resize) {
            resize.host = count;
        }
        let damage = self.faults.iter().filter(|it| it.kind.loses_data());
        let mut victims: BTreeSet<_> = damage.map(|it| it.host).collect();
        for host in minority(rng, count) {
            if victims.len() < damaged_max.max(1) {
                victims.insert(host);
            }
        }
        victims
    }

    /// Begins or ends a fault.
    fn toggle(&mut self, at: usize) {
        let begins = self.active.insert(at) || !self.active.remove(&at);
        let Fault {
            kind, host: node, ..
        } = self.faults[at];
        let count = self.hosts.len();
        if DISK_FAULTS.contains(&kind)
            && (begins || matches!(kind, Kind::OldDiskReturns | Kind::Neighbour | Kind::Cloned))
        {
            self.switch_off(node);
            let TestHost {
                machine,
                backup,
                cloned,
                removed_disks,
                ..
            } = self.host(node);
            let disk = &mut machine.disk;
            match kind {
                _ if !begins => {
                    *disk = removed_disks.pop().expect("the fault has taken a disk out");
                }
                Kind::OldDiskReturns => removed_disks.push(std::mem::take(disk)),
                Kind::Neighbour => {
                    removed_disks.push(std::mem::replace(disk, foreign_disk(count, node)));
                }
                Kind::Cloned => removed_disks.push(std::mem::replace(disk, cloned.clone())),
                Kind::OldBackup => {
                    disk.clone_from(backup);
                    disk.distrust_logs(LogCondition::Copied);
                }
                Kind::FlippedBit => disk.distrust_logs(LogCondition::Damaged),
                _ => *disk = Disk::default(),
            }
        }
        let host = self.host(node);
        if kind == Kind::DroppedHandles && host.is_on {
            for (group, count) in [(LEADER, 1), (SHARDS, 4)] {
                if begins {
                    host.machine.queue_input(ClusterInput::Resign(group.into()));
                } else {
                    host.machine.become_candidate(group, count);
                }
            }
        }
        self.update_links();
        self.update_hosts();
    }

    fn switch_off(&mut self, node: u32) {
        self.world.apply(&ScriptCommand::Crash(NodeId(node)));
        let host = self.hosts.get_mut(&node).expect("the node exists");
        host.machine.crash(&mut self.judge);
        (host.is_on, host.writing) = (false, None);
    }

    fn boot(&mut self, node: u32) {
        // The ring's sequence is stored beside the logs, but any loss of it is harmless.
        self.world.apply(&ScriptCommand::Start {
            node: NodeId(node),
            store: Store::Kept,
        });
        let (seed, now) = (self.rng.bits(), self.now());
        let host = self.hosts.get_mut(&node).expect("the node exists");
        if host.machine.disk.is_retired {
            // The disk is wiped, as the node's error message tells the operator to do.
            host.machine.disk = Disk::default();
        }
        host.machine.boot(&self.peers, seed);
        host.machine.open(LEDGER, &self.peers, seed);
        host.machine.become_candidate(LEADER, 1);
        host.machine.become_candidate(SHARDS, 4);
        (host.is_on, host.works_at, host.alive_at) =
            (true, now + self.rng.duration(WORK_PERIOD), now);
    }

    /// Switches machines on and off, and pauses or resumes them, to match the active faults.
    fn update_hosts(&mut self) {
        for node in self.peers.clone() {
            let is_on = !self.has(node, Kind::Crash) && !self.has(node, Kind::Blackout);
            match (self.hosts[&node].is_on, is_on) {
                (true, false) => self.switch_off(node),
                (false, true) => self.boot(node),
                _ => {}
            }
            let (id, is_paused) = (NodeId(node), self.has(node, Kind::Pause));
            self.world.apply(&if is_paused {
                ScriptCommand::Pause(id)
            } else {
                ScriptCommand::Resume(id)
            });
            self.take_outputs();
        }
    }

    /// Sets the properties of all paths to match the active faults.
    fn update_links(&mut self) {
        for (&from, &to) in self
            .peers
            .iter()
            .flat_map(|from| self.peers.iter().map(move |to| (from, to)))
        {
            let active = self.active.iter().map(|at| &self.faults[*at]);
            let link = link_under(active, (from, to), self.link.clone());
            if from != to {
                self.world.apply(&ScriptCommand::Link {
                    from: vec![NodeId(from)],
                    to: vec![NodeId(to)],
                    link,
                });
            }
        }
    }

    /// Hands the nodes' outputs to their machines.
    fn take_outputs(&mut self) {
        let now = self.now();
        for (id, output) in self.world.take_coordinated() {
            let host = self.hosts.get_mut(&id.0).expect("the node exists");
            if let Output::Lost(_, why) = output {
                let is_needless = match why {
                    Loss::Lapsed => self.must_keep_leases,
                    Loss::Hung => now < host.alive_at + HANG_TIMEOUT,
                    Loss::Released | Loss::Taken => false,
                };
                self.deposed = self.deposed.or(is_needless.then_some((id.0, why)));
            }
            let global = |local| self.world.global_time(id, local);
            host.machine.on_output(now, output, global, &mut self.judge);
        }
    }

    /// Lets a machine do all that is due. Returns when it next has something to do.
    fn turn(&mut self, node: u32) -> Duration {
        let (now, id) = (self.now(), NodeId(node));
        if !self.hosts[&node].is_on || self.world.is_paused(id) {
            return Duration::MAX;
        }
        let (hangs, is_full) = (self.has(node, Kind::Hang), self.has(node, Kind::FullDisk));
        let sync_time = if self.has(node, Kind::SlowDisk) {
            SLOW_SYNC
        } else {
            self.sync_time
        };
        if self.hosts[&node].works_at <= now {
            self.host(node).works_at = now + WORK_PERIOD;
            if self.hosts[&node].machine.disk.is_retired {
                self.switch_off(node);
                self.boot(node);
            } else if !hangs {
                self.work(node);
            }
        }
        loop {
            let host = self.hosts.get_mut(&node).expect("the node exists");
            if let Some((_, count)) = host.writing.take_if(|(at, _)| *at <= now && !is_full) {
                host.machine.run_disk(count);
            }
            if !hangs {
                host.machine.run_program(&mut self.judge);
            }
            let jobs = host.machine.disk_jobs();
            host.writing = host
                .writing
                .or((jobs > 0).then_some((now + sync_time, jobs)));
            let Some(input) = host.machine.take_input() else {
                let written = host
                    .writing
                    .filter(|_| !is_full)
                    .map_or(Duration::MAX, |it| it.0);
                return written.min(host.works_at);
            };
            self.world.coordinate(id, input);
            self.take_outputs();
        }
    }

    /// Lets a program issue commands, send its heartbeat, and bring the peers into line with what
    /// the operator wants.
    fn work(&mut self, node: u32) {
        let (now, seed) = (self.now(), self.rng.bits());
        let last = self.peers.last().copied().unwrap_or(node);
        let (is_wanted, running) = (!self.has(last, Kind::Resize), self.world.node(NodeId(node)));
        let running = running.expect("the machine is on");
        running.check();
        let view = running
            .coordinator()
            .and_then(|it| it.view())
            .filter(|it| it.is_current);
        let host = self.hosts.get_mut(&node).expect("the node exists");
        if let Some(view) =
            view.filter(|view| view.registry.peers().contains_key(&last) != is_wanted)
        {
            let change = if is_wanted {
                PeerChange::Add(last, String::new())
            } else {
                PeerChange::Remove(last)
            };
            host.machine.change_peers(view, change);
        }
        let why = |id| running.coordinator()?.replica(id)?.unavailability();
        for id in [ReplicaId::REGISTRY, LEDGER] {
            if self.is_clone && node == 1 && why(id) == Some(UnavailabilityReason::TooDamaged) {
                host.machine.force(id, self.peers.clone());
            }
        }
        // A bare majority may have created the late replica, which then can't bear the loss of a
        // disk.
        let needed_by = view.and_then(|view| view.replica_needing_earlier_disk(node));
        if needed_by == Some(&LATE.0.to_string()) && why(LATE).is_some() {
            host.machine.queue_input(ClusterInput::GiveUpEarlierDisk);
        }
        if now >= host.alive_at + HANG_TIMEOUT / HEARTBEATS / 2 {
            host.alive_at = now;
            host.machine.queue_input(ClusterInput::Alive(HANG_TIMEOUT));
        }
        if now >= host.opens_at {
            host.machine.open(LATE, &self.peers, seed);
        }
        host.machine.work(&mut self.judge);
    }

    /// Runs until this time.
    fn pass_until(&mut self, end: Duration) -> Result<(), String> {
        while self.now() < end {
            let nodes = 1..=u32::try_from(self.hosts.len()).expect("few nodes");
            let next = nodes.map(|node| self.turn(node)).fold(end, Duration::min);
            // Most steps only concern the ring.
            while self.world.step(Instant::ZERO + next) && !self.world.has_coordinated() {}
            self.take_outputs();
            if let Some((property, how)) = &self.judge.violation {
                return Err(format!("{property:?} at {:?}: {how}", self.now()));
            }
            if let Some((node, why)) = self.deposed {
                return Err(format!(
                    "node {node} loses a term needlessly at {:?}: {why}",
                    self.now()
                ));
            }
            self.check_hung_leader()?;
            self.check_retirements()?;
        }
        Ok(())
    }

    /// Fails if a node has stopped as retired, although no fault ever touches its disk.
    fn check_retirements(&self) -> Result<(), String> {
        let is_victim = |node| {
            self.faults
                .iter()
                .any(|it| it.host == node && DISK_FAULTS.contains(&it.kind))
        };
        let mut retired = self
            .hosts
            .iter()
            .filter(|(_, it)| it.machine.disk.is_retired);
        match retired.find(|(node, _)| !is_victim(**node)) {
            Some((node, _)) => Err(format!(
                "the healthy node {node} is retired at {:?}",
                self.now()
            )),
            None => Ok(()),
        }
    }

    /// Fails if a program still leads after it has hung for too long.
    fn check_hung_leader(&self) -> Result<(), String> {
        let now = self.now();
        match self.judge.owner(now, LEADER) {
            Some((node, _))
                if now > self.hosts[&node].alive_at + HANG_TIMEOUT * 2
                    && !self.has_paused(node) =>
            {
                Err(format!(
                    "node {node} still leads at {now:?}, although its program hangs"
                ))
            }
            _ => Ok(()),
        }
    }

    /// Returns true if any fault of the run pauses this node. A paused node can't notice that its
    /// application hangs, and its lease may outlast the pause.
    fn has_paused(&self, node: u32) -> bool {
        self.faults
            .iter()
            .any(|it| it.kind == Kind::Pause && it.host == node)
    }

    /// Returns true if a node's registry has all peers as voters, and none of its commands is under
    /// way. In a slow world, a command that removes a peer may wait for longer than all faults
    /// last.
    fn has_settled_peers(&self, node: u32) -> bool {
        let Some(core) = self
            .world
            .node(NodeId(node))
            .and_then(|it| it.coordinator())
        else {
            return false;
        };
        let registry = core.replica(ReplicaId::REGISTRY);
        registry.is_some_and(|it| it.first_pending() > it.last_command())
            && core
                .view()
                .is_some_and(|it| it.is_current && it.registry.voters() == self.peers)
    }

    /// Runs until each of these nodes is a voter and has had another command of this replica
    /// acknowledged, and some node leads.
    fn until_served(&mut self, nodes: &BTreeSet<u32>, replica: ReplicaId) -> Result<(), String> {
        let end = self.now() + RECOVERY_MAX;
        let writes: BTreeMap<_, _> = nodes
            .iter()
            .map(|node| (*node, self.hosts[node].machine.writes(replica)))
            .collect();
        loop {
            let status = |node: u32, id| self.world.node(NodeId(node))?.coordinator()?.status(id);
            let serves = |node: &u32| {
                let has_vote = |id| {
                    status(*node, id).is_some_and(|it| {
                        it.has_vote && it.voters.iter().map(|id| &id.0).eq(&self.peers)
                    })
                };
                let count = self.hosts[node].machine.writes(replica);
                count > 0
                    && count != writes[node]
                    && self.has_settled_peers(*node)
                    && [ReplicaId::REGISTRY, LEDGER, replica]
                        .into_iter()
                        .all(has_vote)
            };
            let idle = nodes.iter().find(|node| !serves(node));
            if idle.is_none() && self.judge.owner(self.now(), LEADER).is_some() {
                return Ok(());
            }
            if self.now() > end {
                let node = idle.or(nodes.first()).copied().unwrap_or(1);
                let (registry, own) = (status(node, ReplicaId::REGISTRY), status(node, replica));
                return Err(format!(
                    "node {node} doesn't serve at {end:?}, or nobody leads:\n{registry:?}\n{own:?}"
                ));
            }
            self.pass_until(self.now() + WORK_PERIOD)?;
        }
    }
}
