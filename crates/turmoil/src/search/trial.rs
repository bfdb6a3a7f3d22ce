//! [`Trial`], one run of a search with one seed.
//!
//! The seed chooses the network's latency, the disks' speed, the clocks' errors and the faults. [`Trial::run`] then steps the simulation
//! from one change of a fault to the next.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ringwright_faults::{FaultGenerator, FaultKind, NARROW_KBIT, Rng, SLOW_SYNC, minority, swarm};
use turmoil::{Builder, Sim};

use super::fault::{EXCHANGES, FOREIGN, Fault, OFF, SPARE};
use crate::disk::Files;
use crate::hosts::SimHosts;

/// The time before the first fault.
const WARM_UP: Duration = Duration::from_secs(2);
/// The period in which faults begin.
const FAULT_PERIOD: Duration = Duration::from_secs(12);
/// The time after the last fault has ended, in which the cluster has to recover.
const RECOVERY_PERIOD: Duration = Duration::from_secs(10);

/// The one-way latencies in milliseconds, of which each seed draws one.
const LATENCIES: [u64; 8] = [1, 1, 1, 1, 2, 10, 40, 150];
/// The times of a sync in milliseconds, of which each seed draws one.
const SYNC_TIMES: [u64; 8] = [0, 1, 1, 1, 5, 20, 100, 600];
/// The upper limits for a fault's length in milliseconds, of which each fault draws one.
const LENGTHS: [u64; 4] = [200, 1500, 8000, 20_000];

/// The bytes per second of a narrow link.
const NARROW: u32 = NARROW_KBIT * 1000 / 8;
/// How long a [resize](FaultKind::Resize) lasts.
const RESIZE_TIME: Duration = Duration::from_secs(24);

/// The hosts that the operator has listed as the cluster's members, for a program to read at its start.
#[derive(Clone, Debug, Default)]
pub struct Roster(Rc<RefCell<Vec<String>>>);

impl Roster {
    /// Returns their names, in the order in which the hosts were added. Only [`FaultKind::Resize`] changes them.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.borrow().clone()
    }
}

/// One run of a test in a [`Search`](crate::Search), with the hosts and faults of one seed.
#[derive(Debug)]
pub struct Trial {
    /// The seed.
    seed: u64,
    /// The least time that a packet takes from one host to another.
    pub(super) latency: Duration,
    /// The time that a sync takes on a healthy disk.
    pub(super) sync_time: Duration,
    /// The kinds of fault for this seed. Each seed leaves some kinds out altogether (Groce and others, "Swarm Testing").
    kinds: Vec<FaultKind>,
    /// The numbers of the faults to apply; `None` for all.
    pub(super) only: Option<Vec<usize>>,
    /// The disks of another cluster, by the name of their host.
    pub(super) foreign: BTreeMap<String, Files>,
    /// The faults of this run, once [`Trial::run`] has drawn them.
    pub(super) faults: Vec<Fault>,
    /// True once the test has called [`Trial::run`].
    pub(super) has_run: bool,
    /// The names of a majority of the hosts that no fault touches; empty if this seed spares none.
    spared: Vec<String>,
    /// The simulated machines.
    hosts: SimHosts,
    /// The names of the hosts, in the order in which they were added.
    names: Vec<String>,
    /// The hosts that the operator currently lists as members.
    roster: Roster,
    /// False until a fault boots a spare machine. It keeps the spare machines idle when turmoil starts each host after it was added.
    may_boot_spare: Rc<Cell<bool>>,
    /// The source of the faults.
    rng: Rng,
}

impl Trial {
    pub(super) fn new(seed: u64, kinds: &[FaultKind]) -> Self {
        let mut rng = Rng::new(seed);
        let hosts = SimHosts::new(rng.bits());
        let clock_error = *rng.pick(&[0, 100, 10_000]);
        hosts.set_clock_error(clock_error);
        // A time service corrects wrong clocks in steps.
        if clock_error > 0 {
            hosts.step_clocks();
        }
        let kinds = swarm(&mut rng, kinds, 5);
        if kinds.contains(&FaultKind::SecondProcess) {
            hosts.prepare_second_processes();
        }
        Self {
            seed,
            kinds,
            latency: Duration::from_millis(*rng.pick(&LATENCIES)),
            sync_time: Duration::from_millis(*rng.pick(&SYNC_TIMES)),
            only: None,
            foreign: BTreeMap::new(),
            faults: Vec::new(),
            has_run: false,
            spared: Vec::new(),
            hosts,
            names: Vec::new(),
            roster: Roster::default(),
            may_boot_spare: Rc::default(),
            rng,
        }
    }

    /// Creates a run without faults that shows this seed to the test, but whose cluster has another identity than the seed's own cluster.
    pub(super) fn of_other_cluster(seed: u64) -> Self {
        Self {
            seed,
            ..Self::new(u64::MAX, &[])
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
        self.latency
    }

    /// Returns the time that a sync takes on a healthy disk.
    #[must_use]
    pub fn sync_time(&self) -> Duration {
        self.sync_time
    }

    /// Returns turmoil's builder, with this seed and its latency of 1 to 150 ms in each direction.
    #[must_use]
    pub fn builder(&self) -> Builder {
        let mut builder = Builder::new();
        builder
            .rng_seed(self.seed)
            .simulation_duration(Duration::from_mins(10))
            .min_message_latency(self.latency)
            .max_message_latency(self.latency * 5 / 4)
            .udp_capacity(1024)
            .tcp_capacity(1024);
        builder
    }

    /// Adds a host that suffers faults; use this instead of [`Sim::host`]. See also [`SimHosts::add`]. Depending on the seed, its syncs
    /// take up to 0.6 s.
    pub fn host<'a, F: Future<Output = turmoil::Result> + 'static>(
        &mut self,
        sim: &mut Sim<'a>,
        name: &str,
        software: impl Fn() -> F + 'a,
    ) {
        let software = Rc::new(software);
        if self.kinds.iter().any(|it| SPARE.contains(it)) {
            let (software, may_boot, spare) = (
                software.clone(),
                self.may_boot_spare.clone(),
                spare_name(name),
            );
            self.hosts.add(sim, &spare, move || {
                let program = may_boot.get().then(&*software);
                async move {
                    match program {
                        Some(program) => program.await,
                        None => Ok(()),
                    }
                }
            });
            self.hosts.disk(&spare).set_sync_time(self.sync_time);
            self.hosts.system(&spare).set_alias(name, sim.lookup(spare));
        }
        self.hosts.add(sim, name, move || software());
        self.hosts.disk(name).set_sync_time(self.sync_time);
        self.names.push(name.to_owned());
        self.roster.0.borrow_mut().push(name.to_owned());
    }

    /// Returns the list of members. A program only has to read it if it is tested with [`FaultKind::Resize`].
    #[must_use]
    pub fn roster(&self) -> Roster {
        self.roster.clone()
    }

    /// Returns the names of a majority of the hosts that no fault has touched, or an empty list. Half of the seeds spare such a majority,
    /// which should keep serving all the time. Call this after [`Trial::run`].
    #[must_use]
    pub fn spared(&self) -> &[String] {
        &self.spared
    }

    /// Returns the faults of this run. Call this after [`Trial::run`].
    #[must_use]
    pub fn faults(&self) -> &[Fault] {
        &self.faults
    }

    /// Runs the simulation: 2 s without faults, 12 s in which faults of up to 24 s begin, and 10 s after the last fault has ended. It then
    /// continues until all of turmoil's clients have ended.
    ///
    /// # Errors
    ///
    /// Returns the first error of a host or a client.
    pub fn run(&mut self, sim: &mut Sim<'_>) -> turmoil::Result {
        let start = sim.elapsed() + WARM_UP;
        self.has_run = true;
        self.draw_faults(start);
        // The end is computed from all faults, so that it doesn't move when shrinking leaves some out.
        let end = self.faults.iter().map(|it| it.time.end).max();
        let only = self.only.as_ref();
        self.faults
            .retain(|it| only.is_none_or(|only| only.contains(&it.number)));
        if self.lacks_foreign_disk() {
            return Err("the run that makes another cluster's disks has had other hosts".into());
        }
        run_until(sim, start)?;
        let backups = self.disks();
        let edges = self
            .faults
            .iter()
            .flat_map(|it| it.change_times(self.names.len()));
        let mut edges: Vec<Duration> = edges.collect();
        edges.sort_unstable();
        edges.dedup();
        let mut old_disk = None;
        for at in edges {
            run_until(sim, at)?;
            self.replace_machine(sim, at, &mut old_disk);
            self.change_hosts(sim, at);
            self.change_disks(at, &backups);
            self.change_links(sim, at);
        }
        run_until(sim, end.unwrap_or(start) + RECOVERY_PERIOD)?;
        sim.run()
    }

    /// Returns true if a fault needs the disk of a host that the other cluster doesn't have. An empty disk would be a different fault.
    pub(super) fn lacks_foreign_disk(&self) -> bool {
        let mut faults = self.faults.iter();
        faults.any(|it| FOREIGN.contains(&it.kind) && !self.foreign.contains_key(&it.hosts[0]))
    }

    /// Returns what is on the hosts' disks now.
    pub(super) fn disks(&self) -> BTreeMap<String, Files> {
        let files = |name: &String| (name.clone(), self.hosts.disk(name).backup());
        self.names.iter().map(files).collect()
    }

    /// Draws this seed's faults, which begin at `start` or later.
    fn draw_faults(&mut self, start: Duration) {
        let Self {
            rng, names, kinds, ..
        } = self;
        if names.is_empty() || kinds.is_empty() {
            return;
        }
        let hosts = u32::try_from(names.len()).expect("few hosts");
        let name = |host: u32| names[host as usize - 1].clone();
        let fewest_voters = if kinds.contains(&FaultKind::Resize) {
            Fault::kept_hosts(names.len())
        } else {
            names.len()
        };
        let mut generator = FaultGenerator {
            // No protocol can keep its data if a majority loses its disks, even if only the shrunken cluster's majority does.
            damaged_max: (fewest_voters.max(3) - 1) / 2,
            exclusive: &[&[FaultKind::Resize], EXCHANGES],
            ..FaultGenerator::new(
                hosts,
                kinds,
                start..start + FAULT_PERIOD,
                &LENGTHS.map(Duration::from_millis),
            )
        };
        if hosts > 2 && kinds.iter().any(|it| it.hits_one_host()) && rng.chance(500) {
            generator.kinds.retain(|it| it.hits_one_host());
            generator.victims = minority(rng, hosts);
            let spared = (1..=hosts).filter(|it| !generator.victims.contains(it));
            self.spared = spared.map(name).collect();
        }
        let count = rng.range(1, 8);
        for (number, mut drawn) in generator.overlapping(rng, count).into_iter().enumerate() {
            if drawn.kind == FaultKind::Resize {
                drawn.time.end = drawn.time.start + RESIZE_TIME;
            }
            self.faults.push(Fault {
                number,
                kind: drawn.kind,
                hosts: [drawn.host, drawn.other].map(name),
                time: drawn.time.clone(),
                drawn,
            });
        }
    }

    /// Returns the faults that are active at this time.
    fn active_faults(&self, at: Duration) -> impl Iterator<Item = &Fault> {
        self.faults.iter().filter(move |it| it.time.contains(&at))
    }

    /// Returns true if the host `name` has a fault of one of these kinds at this time.
    fn has_fault(&self, at: Duration, name: &str, kinds: &[FaultKind]) -> bool {
        self.active_faults(at)
            .any(|it| it.hosts[0] == name && kinds.contains(&it.kind))
    }

    /// Returns true if the faults that are active at `at` keep the host with the index `place` switched off.
    fn is_off(&self, at: Duration, place: usize) -> bool {
        let name = &self.names[place];
        self.has_fault(at, name, OFF)
            || self.active_faults(at).any(|it| match it.kind {
                FaultKind::Blackout => true,
                FaultKind::Resize => it
                    .restarts(place, self.names.len())
                    .iter()
                    .any(|off: &Range<_>| off.contains(&at)),
                FaultKind::Twin => it.hosts[0] == *name && at < it.middle(),
                _ => false,
            })
    }

    /// Takes the step that is due at `at` in a fault that exchanges a machine or a disk. `old_disk` holds the function that puts a removed
    /// disk back.
    fn replace_machine(
        &self,
        sim: &mut Sim<'_>,
        at: Duration,
        old_disk: &mut Option<Box<dyn FnOnce()>>,
    ) {
        use FaultKind as K;
        let Some(fault) = self.faults.iter().find(|it| EXCHANGES.contains(&it.kind)) else {
            return;
        };
        let (name, Range { start, end }) = (&*fault.hosts[0], &fault.time);
        let (disk, spare) = (self.hosts.disk(name), spare_name(name));
        if SPARE.contains(&fault.kind) && [*start, *end].contains(&at) {
            let address = sim.lookup(if at == *start { &spare } else { name });
            for other in self.names.iter().filter(|it| *it != name) {
                self.hosts.system(other).set_alias(name, address);
            }
            sim.crash(&*spare);
            if at == *start {
                let files = self
                    .foreign
                    .get(name)
                    .filter(|_| fault.kind == K::Neighbour);
                self.hosts
                    .disk(&spare)
                    .restore(files.cloned().unwrap_or_default());
                self.may_boot_spare.set(true);
                sim.bounce(spare);
            }
        }
        let change: Box<dyn FnOnce()> = match fault.kind {
            K::OldDiskReturns if at == *start => {
                Box::new(|| *old_disk = Some(Box::new(disk.take_out())))
            }
            K::OldDiskReturns if at == fault.middle() => {
                old_disk.take().expect("the disk was taken out")
            }
            K::OldDiskReturns | K::Twin if at == *end => {
                Box::new(|| disk.restore(Files::default()))
            }
            _ => return,
        };
        sim.crash(name);
        change();
        // If another fault keeps the host off, the host boots when that fault ends.
        let place = self.names.iter().position(|it| it == name);
        if place.is_some_and(|place| !self.is_off(just_before(at), place)) {
            sim.bounce(name);
        }
    }

    /// Crashes, boots, pauses and resumes the hosts, as the faults that are active at `at` require.
    fn change_hosts(&self, sim: &mut Sim<'_>, at: Duration) {
        use FaultKind as K;
        let count = self.names.len();
        let is_small = self
            .active_faults(at)
            .any(|it| it.kind == K::Resize && at < it.middle());
        let listed = if is_small {
            Fault::kept_hosts(count)
        } else {
            count
        };
        self.roster.0.replace(self.names[..listed].to_vec());
        for (place, name) in self.names.iter().enumerate() {
            match (self.is_off(just_before(at), place), self.is_off(at, place)) {
                (false, true) => sim.crash(&**name),
                (true, false) => sim.bounce(&**name),
                _ => {}
            }
            let system = self.hosts.system(name);
            let is_starved = self
                .active_faults(at)
                .any(|it| it.hosts[0] == *name && it.is_starving(at));
            system.set_paused(is_starved || self.has_fault(at, name, &[K::Pause, K::Stall]));
            system.conditions.send_modify(|it| {
                it.rate = self.has_fault(at, name, &[K::NarrowLink]).then_some(NARROW);
                it.filters_pings = self.has_fault(at, name, &[K::FilteredPings]);
                it.is_started_twice = self.has_fault(at, name, &[K::SecondProcess]);
            });
        }
    }

    /// Damages or replaces disks for the faults that begin at `at`, and sets each disk's condition.
    fn change_disks(&self, at: Duration, backups: &BTreeMap<String, Files>) {
        use FaultKind as K;
        for name in &self.names {
            let disk = self.hosts.disk(name);
            for fault in self
                .active_faults(at)
                .filter(|it| it.time.start == at && it.hosts[0] == *name)
            {
                match fault.kind {
                    K::FlippedBit => disk.flip_bit(fault.drawn.seed),
                    K::Wiped => disk.restore(Files::default()),
                    K::LostEnd => disk.lose_end(fault.drawn.seed),
                    K::OldBackup if fault.drawn.seed % 2 == 0 => {
                        disk.overwrite(backups[name].clone());
                    }
                    K::OldBackup => disk.restore(backups[name].clone()),
                    K::ForeignDisk => {
                        disk.restore(self.foreign[name].clone());
                    }
                    _ => {}
                }
            }
            disk.set_full(self.has_fault(at, name, &[K::FullDisk]));
            disk.set_failing(self.has_fault(at, name, &[K::FailingDisk]));
            let is_slow = self.has_fault(at, name, &[K::SlowDisk]);
            disk.set_sync_time(if is_slow { SLOW_SYNC } else { self.sync_time });
        }
    }

    /// Cuts, holds and repairs the links whose state changes at `at`.
    fn change_links(&self, sim: &Sim<'_>, at: Duration) {
        use FaultKind as K;
        let is_cut = |at, from, to| {
            self.active_faults(at)
                .any(|it| it.kind.cuts() && it.drawn.hits(from, to))
        };
        for (here, one) in (1..).zip(&self.names) {
            for (there, other) in (1..here).zip(&self.names) {
                let link = |at| {
                    let is_held = [one, other]
                        .iter()
                        .any(|it| self.has_fault(at, it, &[K::Stall]));
                    (is_held, is_cut(at, here, there), is_cut(at, there, here))
                };
                if link(at) != link(just_before(at)) {
                    set_link(sim, one, other, link(at));
                }
            }
        }
    }
}

/// Returns the name of a host's spare machine.
fn spare_name(name: &str) -> String {
    format!("{name}-spare")
}

fn just_before(at: Duration) -> Duration {
    at.saturating_sub(Duration::from_nanos(1))
}

/// Sets whether the link between two hosts holds its packets, is cut from `one` to `other`, and is cut in the other direction.
fn set_link(sim: &Sim<'_>, one: &str, other: &str, (is_held, there, back): (bool, bool, bool)) {
    sim.release(one, other);
    sim.repair(one, other);
    if there {
        sim.partition_oneway(one, other);
    }
    if back {
        sim.partition_oneway(other, one);
    }
    // turmoil can't hold a link that is cut in one direction.
    if is_held && !there && !back {
        sim.hold(one, other);
    }
}

/// Steps the simulation until the time `until`.
fn run_until(sim: &mut Sim<'_>, until: Duration) -> turmoil::Result {
    while sim.elapsed() < until {
        sim.step()?;
    }
    Ok(())
}
