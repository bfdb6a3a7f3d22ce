//! [`Trial`], one run of a search with one seed.
//!
//! The seed chooses the network's latency, the disks' speed, the clocks' errors and the faults.
//! [`Trial::run`] steps the simulation, and between the steps it passes the faults that are due
//! from the module `schedule` to the modules `machines` and `network`.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, UNIX_EPOCH};

use ringwright_faults::{FaultKind, Rng, swarm};
use turmoil::{Builder, Sim};

use super::fault::{FOREIGN, Fault, HostList, SPARE, replace};
use super::machines::{Inventory, Machines, Roster, spare_name};
use super::network::Network;
use super::schedule::Schedule;
use super::switch::Switch;
use super::traffic::Traffic;
use super::variant::{Environment, GOOD_SWITCH, Variant};
use crate::disk::Files;
use crate::hosts::SimHosts;
use crate::power;
use crate::process::Program;
use crate::recorder::{self, Recorder};
use crate::system::EPOCH;

/// How long the cluster works before the first fault.
const WORK_PERIOD: Duration = Duration::from_secs(1);
/// The time in which programs are expected to start their nodes.
const START_PERIOD: Duration = Duration::from_secs(2);
/// The longest time for which faults wait for the cluster.
const WARM_UP_MAX: Duration = Duration::from_secs(20);
/// How many seeds in a thousand don't wait, so that their faults may hit the first start.
const EARLY_PERMILLE: u32 = 100;
/// The time after the last fault has ended, in which the cluster has to recover.
const RECOVERY_PERIOD: Duration = Duration::from_secs(10);
/// How long after the recovery period the resources may take to run again, and fencing to end.
/// A node forgets a resource's failures after a minute, and a fencing may take another minute.
const RESOURCE_PATIENCE: Duration = Duration::from_mins(3);
/// The same for a resource of the first start that has never run. That alone fails no seed.
const FIRST_START_PATIENCE: Duration = Duration::from_secs(30);
/// The kinds that are drawn twice as often. The many kinds of the network would crowd them out.
const FAVOURED: [FaultKind; 5] = [
    FaultKind::Crash,
    FaultKind::Blackout,
    FaultKind::Kill,
    FaultKind::Pause,
    FaultKind::Cut,
];
/// The most kinds of fault in one run.
const KINDS_MAX: u64 = 5;

/// One run of a test in a [`Search`](crate::Search), with the hosts and faults of one seed.
#[derive(Debug)]
pub struct Trial {
    pub(super) seed: u64,
    /// The latency, the disks' speed and the clocks' errors.
    pub(super) environment: Environment,
    /// The kinds of fault for this seed. Each seed leaves most kinds out altogether (Groce and
    /// others, "Swarm Testing").
    kinds: Vec<FaultKind>,
    /// All kinds of fault of the search.
    allowed_kinds: Vec<FaultKind>,
    /// What shrinking has changed.
    variant: Variant,
    inventory: Inventory,
    /// The faults that have begun.
    pub(super) faults: Vec<Fault>,
    /// The hosts from `Sim::client` and `Sim::host` that were running when [`Trial::run`] failed.
    pub(super) running: Vec<String>,
    /// The names of all hosts and clients, once [`Trial::run`] has ended.
    pub(super) all_names: Vec<String>,
    /// See [`Trial::reorder_connections`].
    reorders_connections: bool,
    /// True once the test has called [`Trial::run`].
    pub(super) has_run: bool,
    /// True if a fault needs the disk of a host that the other cluster doesn't have. An empty disk
    /// would be a different fault.
    pub(super) lacks_foreign_disk: bool,
    /// The names of a majority of the nodes that no fault touches; empty if this seed spares none.
    spared: Vec<String>,
    /// The names of the hosts from [`Trial::host`], in the order in which they were added.
    names: Vec<String>,
    /// The length of the last step. The test may have changed it in the builder.
    tick: Duration,
    /// The packets that were under way after the last step.
    traffic: Traffic,
    /// The source of the faults.
    rng: Rng,
}

fn with_recorder<T>(act: impl FnOnce(&mut Recorder) -> T) -> T {
    recorder::with(act).expect("a trial stays on the thread of its run")
}

/// Returns true once the recovery period has passed, both after `end` and after the last change of
/// peers.
fn has_settled(now: Duration, end: Duration) -> turmoil::Result<bool> {
    with_recorder(|Recorder { operator, .. }| {
        let end = end.max(operator.last_step_at);
        if now < end + RECOVERY_PERIOD {
            return Ok(false);
        }
        match operator.obstacle() {
            Some(why) if now >= end + RESOURCE_PATIENCE => {
                Err(format!("the operator is stuck three minutes after the faults\n{why}").into())
            }
            obstacle => Ok(obstacle.is_none()),
        }
    })
}

/// Returns true once fencing has ended, and each resource has been seen on exactly one node. The
/// first call fills `awaited` with its time, and with the resources that are still to be seen.
fn has_recovered(
    awaited: &mut Option<(Duration, BTreeMap<String, usize>)>,
    now: Duration,
    is_fencing: bool,
) -> turmoil::Result<bool> {
    with_recorder(|recorder| {
        let resources = &recorder.work.resources;
        let misplaced = resources.misplaced(now);
        let (since, awaited) = awaited.get_or_insert_with(|| (now, misplaced.clone()));
        // Fencing moves resources, so earlier sightings don't count until it has ended.
        if is_fencing {
            awaited.clone_from(&misplaced);
        }
        let waited = now.saturating_sub(*since);
        awaited.retain(|name, _| {
            let resource = &resources.declared[name];
            let must_run = resource.last_host.is_some() || resource.is_added;
            misplaced.contains_key(name) && (must_run || waited < FIRST_START_PATIENCE)
        });
        if waited < RESOURCE_PATIENCE {
            return Ok(awaited.is_empty() && !is_fencing);
        }
        let when = "three minutes after the last fault";
        Err(match awaited.keys().next() {
            _ if is_fencing => format!("hosts are still being fenced {when}"),
            None => return Ok(true),
            Some(name) if misplaced[name] > 0 => {
                format!("resource {name} still runs on two nodes {when}")
            }
            Some(name) => {
                let why = resources.declared[name].why_stopped();
                format!("resource {name} doesn't run {when}\n{why}")
            }
        }
        .into())
    })
}

impl Trial {
    pub(super) fn new(
        seed: u64,
        kinds: &[FaultKind],
        variant: &Variant,
        foreign: BTreeMap<String, Files>,
    ) -> Self {
        let mut rng = Rng::new(seed);
        let hosts = SimHosts::new(rng.bits());
        let environment = Environment::draw(&mut rng).simplified(variant);
        hosts.set_clock_error(environment.clock_error);
        // A time service corrects wrong clocks in steps.
        if environment.clock_error > 0 {
            hosts.step_clocks();
        }
        let weighted: Vec<_> = kinds
            .iter()
            .chain(FAVOURED.iter().filter(|kind| kinds.contains(kind)))
            .copied()
            .collect();
        let allowed_kinds = kinds.to_vec();
        let kinds = swarm(&mut rng, &weighted, KINDS_MAX);
        if kinds.contains(&FaultKind::SecondProcess) {
            hosts.prepare_second_processes();
        }
        Self {
            seed,
            environment,
            kinds,
            allowed_kinds,
            variant: variant.clone(),
            inventory: Inventory {
                hosts,
                roster: Roster::default(),
                may_boot_spare: Rc::default(),
                foreign,
                sync_time: environment.sync_time,
            },
            faults: Vec::new(),
            has_run: false,
            reorders_connections: false,
            running: Vec::new(),
            all_names: Vec::new(),
            lacks_foreign_disk: false,
            spared: Vec::new(),
            names: Vec::new(),
            tick: environment.tick(),
            traffic: Traffic::default(),
            rng,
        }
    }

    /// Returns the seed, for the test's own random choices.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the least time that a packet takes from one host to another.
    #[must_use]
    pub fn latency(&self) -> Duration {
        self.environment.latency
    }

    /// Returns the time that a sync takes on a healthy disk.
    #[must_use]
    pub fn sync_time(&self) -> Duration {
        self.environment.sync_time
    }

    /// Returns turmoil's builder, with this seed and its latency of 1 to 150 ms in each direction.
    /// Clients have 10 simulated minutes.
    ///
    /// A step is as long as the latency, but at most 10 ms. Within a step, turmoil runs one host
    /// after another, so compare the events of different hosts by `turmoil::sim_elapsed`, and not
    /// by the order in which they were recorded.
    #[must_use]
    pub fn builder(&self) -> Builder {
        let mut builder = Builder::new();
        builder
            .rng_seed(self.seed)
            .epoch(UNIX_EPOCH + EPOCH)
            .simulation_duration(Duration::from_mins(10))
            .tick_duration(self.environment.tick())
            .min_message_latency(self.latency())
            .max_message_latency(self.latency() * 5 / 4)
            .udp_capacity(1024)
            .tcp_capacity(1024);
        builder
    }

    /// Adds a host that suffers all kinds of fault. `software` is called for each start of its
    /// process. A host with a node must be added this way. Depending on the seed, its syncs take up
    /// to 0.6 s.
    ///
    /// The hosts from [`Sim::host`] and [`Sim::client`] only suffer the faults of the network.
    pub fn host<'a, F: Future<Output = turmoil::Result> + 'static>(
        &mut self,
        sim: &mut Sim<'a>,
        name: &str,
        software: impl Fn() -> F + 'a,
    ) {
        self.add_boxed(sim, name, Rc::new(move || Box::pin(software())));
    }

    fn add_boxed<'a>(
        &mut self,
        sim: &mut Sim<'a>,
        name: &str,
        software: Rc<dyn Fn() -> Program + 'a>,
    ) {
        let Inventory {
            hosts,
            roster,
            may_boot_spare,
            sync_time,
            ..
        } = &self.inventory;
        if self.kinds.iter().any(|kind| SPARE.contains(kind)) {
            let (software, may_boot, spare) =
                (software.clone(), may_boot_spare.clone(), spare_name(name));
            hosts.add_boxed(
                sim,
                &spare,
                Rc::new(move || {
                    if may_boot.get() {
                        software()
                    } else {
                        Box::pin(async { Ok(()) })
                    }
                }),
            );
            hosts.disk(&spare).set_sync_time(*sync_time);
            hosts.system(&spare).set_alias(name, sim.lookup(spare));
        }
        hosts.add_boxed(sim, name, software);
        hosts.disk(name).set_sync_time(*sync_time);
        self.names.push(name.to_owned());
        roster.0.borrow_mut().push(name.to_owned());
    }

    /// Lets a host's TCP data overtake its earlier data to the same host on another connection.
    /// Call this before [`Trial::run`].
    ///
    /// A request that has timed out can then arrive after its retry. That happens on real networks,
    /// and fencing tokens don't prevent it, because both requests have the same token. By default,
    /// faults keep the order of all TCP data from one host to another.
    pub fn reorder_connections(&mut self) {
        self.reorders_connections = true;
    }

    /// Lets the resource with this name stay stopped: it needn't start in any seed, nor run again
    /// after the faults. It still must not run on two nodes. Call this before [`Trial::run`].
    pub fn allow_stopped(&mut self, resource: &str) {
        with_recorder(|recorder| recorder.work.resources.optional.insert(resource.into()));
    }

    /// Returns the list of members. A program only has to read it if it is tested with
    /// [`FaultKind::Resize`].
    #[must_use]
    pub fn roster(&self) -> Roster {
        self.inventory.roster.clone()
    }

    /// Returns the names of a majority of the cluster's nodes that no fault has touched, or an
    /// empty list. Call this after [`Trial::run`].
    ///
    /// With the default faults, about a third of the seeds spare such a majority, which should keep
    /// serving all the time. These seeds also spare all hosts without a node, but the list doesn't
    /// name them.
    #[must_use]
    pub fn spared(&self) -> &[String] {
        &self.spared
    }

    /// Returns the faults of this run, in the order of their beginnings. Call this after
    /// [`Trial::run`].
    #[must_use]
    pub fn faults(&self) -> &[Fault] {
        &self.faults
    }

    /// Runs the simulation: until the cluster has served for a second, about 15 s in which faults
    /// of up to 24 s begin, and 10 s after the last fault has ended. It then continues until all of
    /// turmoil's clients have ended, and all resources run. With fencing or two accepted holders, a
    /// failover is slow: faults begin for up to 45 s, and last up to 34 s.
    ///
    /// # Errors
    ///
    /// Returns the first error of a host or a client, the first panic of a task, or the first
    /// difference between replicas. Also fails if a resource runs on two nodes, if a resource that
    /// has run doesn't run again within three minutes, if fencing or a change of peers goes on for
    /// as long, or if it has been called before.
    pub fn run(&mut self, sim: &mut Sim<'_>) -> turmoil::Result {
        if std::mem::replace(&mut self.has_run, true) {
            return Err(
                "`Trial::run` was called twice; go on with `sim.step` or `sim.run` instead".into(),
            );
        }
        for name in &self.names {
            self.inventory.hosts.system(name).connect_power_switch(name);
        }
        let result = self
            .warm_up(sim)
            .and_then(|is_founded| self.run_faults(sim, is_founded));
        power::disconnect_all();
        with_recorder(|recorder| (recorder.is_between_steps, recorder.aiming_tick) = (false, None));
        let list = self.list_hosts(sim);
        self.all_names = list.names[..list.regular].to_vec();
        if result.is_err() {
            self.running = list.names[list.machines..list.regular]
                .iter()
                .filter(|name| sim.is_host_running(name.as_str()))
                .cloned()
                .collect();
        }
        result
    }

    /// Takes one step. Returns true if all clients have ended.
    fn step(&mut self, sim: &mut Sim<'_>) -> turmoil::Result<bool> {
        let before = sim.elapsed();
        with_recorder(|recorder| recorder.is_between_steps = false);
        let result = sim.step();
        self.tick = sim.elapsed().saturating_sub(before);
        with_recorder(|recorder| {
            recorder.is_between_steps = true;
            recorder.check_resources();
            // A recorded failure wins over turmoil's error, which may only be its consequence.
            if let Some((_, text)) = &recorder.failure {
                return Err(text.clone().into());
            }
            let is_finished = result?;
            recorder.set_time(sim.elapsed());
            self.traffic.record(sim, recorder);
            Ok(is_finished)
        })
    }

    /// Runs until faults may begin. Returns false if they may hit the cluster's first start.
    fn warm_up(&mut self, sim: &mut Sim<'_>) -> turmoil::Result<bool> {
        // Operators and damage need a cluster that exists.
        let is_early = self.rng.chance(EARLY_PERMILLE)
            && self
                .kinds
                .iter()
                .all(|kind| FaultKind::USUAL.contains(kind));
        let (start, mut serves_since) = (sim.elapsed(), sim.elapsed());
        loop {
            self.step(sim)?;
            let (nodes, serves) = with_recorder(|Recorder { work, .. }| {
                let mut resources = work.resources.required();
                let have_started = resources.all(|(_, resource)| resource.last_host.is_some());
                (work.nodes.len(), work.lack().is_none() && have_started)
            });
            let now = sim.elapsed();
            // The faults are drawn for the hosts that run nodes, so even an early seed waits until
            // those hosts are known.
            let knows_nodes = nodes >= self.names.len() || now >= start + START_PERIOD;
            if !serves {
                serves_since = now;
            }
            if knows_nodes && (is_early || now >= serves_since + WORK_PERIOD)
                || now >= start + WARM_UP_MAX
            {
                return Ok(serves && !is_early);
            }
        }
    }

    fn run_faults(&mut self, sim: &mut Sim<'_>, is_founded: bool) -> turmoil::Result {
        let (list, inventory) = (self.list_hosts(sim), self.inventory.clone());
        let start = (sim.elapsed(), is_founded);
        let mut schedule = with_recorder(|recorder| {
            Schedule::draw(
                &mut self.rng,
                &list,
                [&self.kinds, &self.allowed_kinds],
                start,
                self.environment,
                recorder,
            )
        });
        schedule.apply(&self.variant);
        self.spared.clone_from(&schedule.spared);
        self.lacks_foreign_disk = schedule.pending().any(|fault| {
            FOREIGN.contains(&fault.kind) && !inventory.foreign.contains_key(&fault.hosts[0])
        });
        if self.lacks_foreign_disk {
            return Err("the run that makes another cluster's disks has had other hosts".into());
        }
        let mut machines = Machines::new(
            &inventory,
            &list,
            Network::new(sim, &list, self.latency(), self.reorders_connections),
            self.disks(),
        );
        let systems = list.names[..list.machines].iter();
        let systems = systems.map(|name| inventory.hosts.system(name)).collect();
        let mut switch = Switch::new(systems, self.seed.rotate_left(32));
        // A spared majority has to keep all that it depends on.
        let has_good_switch = self.kinds.is_empty()
            || !self.spared.is_empty()
            || self.variant.simplifications.contains(GOOD_SWITCH);
        let mut awaited = None;
        loop {
            let (now, tick) = (sim.elapsed(), self.tick);
            self.pass_faults(now, &mut schedule, &mut machines);
            // After the last fault the switch is reliable, so that the cluster can recover.
            for order in switch.take_due(now, has_good_switch || schedule.end <= now) {
                machines.fence(sim, order);
            }
            self.environment.has_bad_switch = switch.has_misbehaved;
            machines.before_step(sim, &schedule, tick);
            machines.network.before_step(sim, tick, self.rng.bits());
            // The time for recovery only begins once the last process has stopped.
            if machines.is_stopping() {
                schedule.end = schedule.end.max(now);
            }
            if !self.step(sim)? || !has_settled(now, schedule.end)? {
                continue;
            }
            let is_fencing = switch.is_busy()
                || (machines.fenced_until.iter()).any(|boot| now < *boot + RECOVERY_PERIOD);
            if has_recovered(&mut awaited, sim.elapsed(), is_fencing)? {
                machines.network.finish(sim);
                return Ok(());
            }
        }
    }

    /// Passes the faults that begin now, or whose ends have become known, to the machines.
    fn pass_faults(&mut self, now: Duration, schedule: &mut Schedule, machines: &mut Machines<'_>) {
        for fault in with_recorder(|recorder| schedule.take_shortened(now, recorder)) {
            replace(&mut self.faults, &fault);
            machines.shorten(&fault);
        }
        for mut fault in with_recorder(|recorder| schedule.take_due(now, self.tick, recorder)) {
            with_recorder(|recorder| {
                recorder.has_faults = true;
                let details = (fault.length(), Rng::new(fault.drawn.seed));
                if FaultKind::PEER_CHANGES.contains(&fault.kind)
                    && let Err(why) =
                        recorder
                            .operator
                            .plan(fault.kind, &mut fault.hosts[0], details)
                {
                    recorder.fail(why);
                }
            });
            self.faults.push(fault.clone());
            machines.begin(fault);
        }
    }

    /// Sorts all of the simulation's hosts by their roles.
    fn list_hosts(&self, sim: &Sim<'_>) -> HostList {
        let started = with_recorder(|recorder| recorder.work.nodes.clone());
        // A test without any node is about the hosts that it has given us.
        let is_node = |name: &String| started.is_empty() || started.contains(&**name);
        let (mut names, others): (Vec<_>, Vec<_>) = self.names.iter().cloned().partition(is_node);
        let nodes = names.len();
        names.extend(others);
        let mut addresses = std::collections::BTreeSet::new();
        sim.links(|links| addresses.extend(links.flat_map(|link| <[_; 2]>::from(link.pair()))));
        let rest = addresses.into_iter().map(|address| {
            sim.reverse_lookup(address)
                .unwrap_or_else(|| address.to_string())
        });
        let is_spare = |name: &String| self.names.iter().any(|host| spare_name(host) == *name);
        let (spares, outside): (Vec<_>, Vec<_>) = rest
            .filter(|name| !self.names.contains(name))
            .partition(is_spare);
        let regular = names.len() + outside.len();
        HostList {
            names: [names, outside, spares].concat(),
            nodes,
            machines: self.names.len(),
            regular,
        }
    }

    /// Returns what is on the hosts' disks now.
    pub(super) fn disks(&self) -> BTreeMap<String, Files> {
        let files = |name: &String| (name.clone(), self.inventory.hosts.disk(name).backup());
        self.names.iter().map(files).collect()
    }
}
