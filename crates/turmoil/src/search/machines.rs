//! Applies faults to the machines of a run: their power, their processes and their disks.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ringwright_faults::{FaultKind as K, NARROW_KBIT, SLOW_SYNC};
use turmoil::Sim;

use super::fault::{BUSY_WAIT, EXCHANGES, Fault, HostList, OFF, SPARE, replace};
use super::network::Network;
use super::schedule::Schedule;
use super::switch::Order;
use crate::disk::Files;
use crate::hosts::SimHosts;
use crate::operator::Step;
use crate::pause::Pause;
use crate::recorder::{self, note};
use crate::timeline::Event;

/// The bytes per second of a narrow link.
const NARROW: u32 = NARROW_KBIT * 1000 / 8;
/// The time from the signal to stop until the process is killed.
const GRACE: Duration = Duration::from_secs(5);

/// The hosts that the operator has listed as the cluster's members, for a program to read at its
/// start.
#[derive(Clone, Debug, Default)]
pub struct Roster(pub(super) Rc<RefCell<Vec<String>>>);

impl Roster {
    /// Returns their names, in the order in which the hosts were added. Only [`Resize`](K::Resize)
    /// changes them.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.borrow().clone()
    }
}

/// The machines that a test has added.
#[derive(Clone, Debug)]
pub(super) struct Inventory {
    pub(super) hosts: SimHosts,
    /// The hosts that the operator currently lists as members.
    pub(super) roster: Roster,
    /// False until a fault boots a spare machine. It keeps the spare machines idle when turmoil
    /// starts each host after it was added.
    pub(super) may_boot_spare: Rc<Cell<bool>>,
    /// The disks of another cluster, by the name of their host.
    pub(super) foreign: BTreeMap<String, Files>,
    /// The time that a sync takes on a healthy disk.
    pub(super) sync_time: Duration,
}

/// The state of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Power {
    /// It has no power.
    Off,
    /// Only its kernel runs.
    Idle,
    /// Its process was asked to stop, and is killed at this time.
    Stopping(Duration),
    /// Its process runs.
    Running,
}

/// The machines and the faults that have begun.
pub(super) struct Machines<'a> {
    inventory: &'a Inventory,
    list: &'a HostList,
    /// The links between all hosts.
    pub(super) network: Network,
    faults: Vec<Fault>,
    /// The times at which these faults still change something.
    changes: BTreeSet<Duration>,
    /// The state of each machine, in the order of the list.
    power: Vec<Power>,
    /// Until when the power switch keeps each machine off, in the same order.
    pub(super) fenced_until: Vec<Duration>,
    /// The machine that stays off until the operator sets it up again.
    retired: Option<usize>,
    /// What was on the disks before the first fault.
    backups: BTreeMap<String, Files>,
    /// Puts a removed disk back.
    old_disk: Option<Box<dyn FnOnce()>>,
}

impl<'a> Machines<'a> {
    pub(super) fn new(
        inventory: &'a Inventory,
        list: &'a HostList,
        network: Network,
        backups: BTreeMap<String, Files>,
    ) -> Self {
        let power = vec![Power::Running; list.machines];
        Self {
            inventory,
            list,
            network,
            faults: Vec::new(),
            changes: BTreeSet::new(),
            power,
            fenced_until: vec![Duration::ZERO; list.machines],
            retired: None,
            backups,
            old_disk: None,
        }
    }

    pub(super) fn begin(&mut self, fault: Fault) {
        note("", Event::Fault(format!("FAULT: {}", fault.describe())));
        self.changes.extend(fault.change_times(self.list.nodes));
        self.faults.push(fault);
    }

    /// Replaces a fault that has begun by the same fault with an earlier end.
    pub(super) fn shorten(&mut self, fault: &Fault) {
        self.changes.insert(fault.time.end);
        replace(&mut self.faults, fault);
    }

    /// Carries out an order of the power switch.
    pub(super) fn fence(&mut self, sim: &mut Sim<'_>, order: Order) {
        let (now, place) = (sim.elapsed(), order.place);
        if let Some(off_time) = order.off_time {
            self.fenced_until[place] = self.fenced_until[place].max(now + off_time);
            self.changes.extend([now, now + off_time]);
            self.switch(sim, place, Power::Off);
            recorder::with(|recorder| recorder.work.power_cycles += 1);
        }
        order.answer(&self.list.names[place]);
    }

    /// Returns true while a process uses its time to stop.
    pub(super) fn is_stopping(&self) -> bool {
        self.power
            .iter()
            .any(|power| matches!(power, Power::Stopping(_)))
    }

    /// Makes the changes that are due.
    pub(super) fn before_step(&mut self, sim: &mut Sim<'_>, schedule: &Schedule, tick: Duration) {
        let now = sim.elapsed();
        for place in 0..self.power.len() {
            if let Power::Stopping(deadline) = self.power[place] {
                let system = self.inventory.hosts.system(&self.list.names[place]);
                if deadline <= now || system.conditions.borrow().process.has_exited {
                    self.switch(sim, place, Power::Idle);
                    self.changes.insert(now);
                }
            }
        }
        self.follow_operator(sim);
        while let Some(at) = self.changes.first().copied().filter(|at| *at <= now) {
            self.changes.pop_first();
            // A change of peers takes as long as the cluster needs.
            let is_over =
                |fault: &&Fault| fault.time.end == at && !K::PEER_CHANGES.contains(&fault.kind);
            for fault in self.faults.iter().filter(is_over) {
                note("", Event::Fault(format!("OVER: {}", fault.describe())));
            }
            self.replace_machine(sim, at);
            self.change_roster(at);
            for place in 0..self.power.len() {
                self.change_power(sim, at, place);
            }
            self.change_disks(at);
            let active: Vec<_> = self
                .faults
                .iter()
                .filter(|fault| fault.time.contains(&at))
                .collect();
            self.network.set_faults(self.list, at, &active, |host| {
                self.power.get(host as usize - 1) == Some(&Power::Off)
            });
            self.change_conditions(sim, at, schedule, tick);
        }
    }

    /// Takes the operator's next step, if that step is due.
    fn follow_operator(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        let step = recorder::with(|recorder| recorder.operator.take_step(now)).flatten();
        let Some((name, step @ (Step::SwitchOff | Step::SetUp(..)))) = step else {
            return;
        };
        let place = self.list.number(&name).expect("a peer is a host") as usize - 1;
        self.switch(sim, place, Power::Off);
        self.changes.insert(now);
        self.retired = Some(place);
        if let Step::SetUp(id, _) = step {
            note(&name, Event::Fault(format!("is set up anew as node {id}")));
            self.inventory.hosts.disk(&name).restore(Files::default());
            self.retired = None;
        }
    }

    /// Returns the faults that are active at this time.
    fn active_faults(&self, at: Duration) -> impl Iterator<Item = &Fault> {
        self.faults
            .iter()
            .filter(move |fault| fault.time.contains(&at))
    }

    /// Returns true if the host `name` has a fault of one of these kinds at this time.
    fn has_fault(&self, at: Duration, name: &str, kinds: &[K]) -> bool {
        self.active_faults(at)
            .any(|fault| fault.hosts[0] == name && kinds.contains(&fault.kind))
    }

    /// Returns the state in which the faults that are active at `at` keep the machine with the
    /// index `place`.
    fn wanted_power(&self, at: Duration, place: usize) -> Power {
        let (name, nodes) = (&self.list.names[place], self.list.nodes);
        let switches_off = |fault: &Fault| match fault.kind {
            K::Blackout => true,
            K::Resize => {
                place < nodes
                    && fault
                        .restarts(place, nodes)
                        .iter()
                        .any(|off| off.contains(&at))
            }
            K::Twin => fault.hosts[0] == *name && at < fault.middle(),
            _ => false,
        };
        if at < self.fenced_until[place]
            || self.retired == Some(place)
            || self.has_fault(at, name, OFF)
            || self.active_faults(at).any(switches_off)
        {
            Power::Off
        } else if self.has_fault(at, name, &[K::Kill]) {
            Power::Idle
        } else if self.has_fault(at, name, &[K::Stop])
            || self
                .last_upgrade_step(at, place)
                .is_some_and(|(gap, _)| at < gap.end)
        {
            Power::Stopping(at + GRACE)
        } else {
            Power::Running
        }
    }

    /// Returns a machine's latest restart by an upgrade, and whether it has installed the next
    /// release.
    fn last_upgrade_step(&self, at: Duration, place: usize) -> Option<(Range<Duration>, bool)> {
        let steps = self
            .faults
            .iter()
            .find(|fault| fault.kind == K::Upgrade)?
            .upgrade_steps(self.list.nodes);
        let (_, gap, is_upgraded) = steps
            .filter(|(node, gap, _)| *node == place && gap.start <= at)
            .last()?;
        Some((gap, is_upgraded))
    }

    fn change_power(&mut self, sim: &mut Sim<'_>, at: Duration, place: usize) {
        let name = &self.list.names[place];
        let conditions = self.inventory.hosts.system(name).conditions;
        let handles_signal = conditions.borrow().process.handles_signal;
        match (self.power[place], self.wanted_power(at, place)) {
            // The next process only starts when this process has ended.
            (Power::Stopping(_), Power::Stopping(_) | Power::Running) => {}
            (Power::Running, stopping @ Power::Stopping(_)) if handles_signal => {
                conditions.send_modify(|conditions| conditions.process.has_signal = true);
                self.power[place] = stopping;
            }
            // A program that hasn't asked for the signal dies of it at once, as with SIGTERM.
            (_, Power::Stopping(_)) => self.switch(sim, place, Power::Idle),
            (_, wanted) => self.switch(sim, place, wanted),
        }
    }

    /// Ends a machine's process, if it has one, and brings the machine into another state.
    fn switch(&mut self, sim: &mut Sim<'_>, place: usize, to: Power) {
        let (hosts, name) = (&self.inventory.hosts, &*self.list.names[place]);
        let from = std::mem::replace(&mut self.power[place], to);
        if from == to {
            return;
        }
        let upgrade = self
            .last_upgrade_step(sim.elapsed(), place)
            .map(|(_, is_upgraded)| is_upgraded);
        if let (Power::Running, Some(is_upgraded)) = (to, upgrade) {
            note(
                name,
                Event::Fault(format!(
                    "starts the {} release",
                    if is_upgraded { "next" } else { "earlier" }
                )),
            );
        } else if matches!(from, Power::Running | Power::Stopping(_)) {
            note(name, Event::ProcessEnded);
        }
        if from == Power::Off || to == Power::Off {
            note(name, Event::Power(from == Power::Off));
        }
        hosts.system(name).conditions.send_modify(|conditions| {
            (conditions.is_idle, conditions.is_upgraded) =
                (to == Power::Idle, upgrade == Some(true));
        });
        match (from, to) {
            // Only a machine that keeps its power has a kernel that closes the connections of its
            // process.
            (Power::Off, _) => sim.bounce(name),
            (_, Power::Off) => self
                .network
                .end_process(sim, name, false, |sim| sim.crash(name)),
            _ => self
                .network
                .end_process(sim, name, true, |sim| hosts.restart_process(sim, name)),
        }
    }

    /// Takes the step that is due at `at` in a fault that exchanges a machine or a disk. The
    /// machine is left off.
    fn replace_machine(&mut self, sim: &mut Sim<'_>, at: Duration) {
        let Some(fault) = self
            .faults
            .iter()
            .find(|fault| EXCHANGES.contains(&fault.kind))
            .cloned()
        else {
            return;
        };
        let Inventory {
            hosts,
            foreign,
            may_boot_spare,
            ..
        } = self.inventory;
        let (name, Range { start, end }) = (&*fault.hosts[0], fault.time.clone());
        let (disk, spare, place) = (
            hosts.disk(name),
            spare_name(name),
            fault.drawn.host as usize - 1,
        );
        if SPARE.contains(&fault.kind) && [start, end].contains(&at) {
            let address = sim.lookup(if at == start { &spare } else { name });
            for other in self.list.names[..self.list.machines]
                .iter()
                .filter(|other| *other != name)
            {
                hosts.system(other).set_alias(name, address);
            }
            self.network
                .end_process(sim, &spare, false, |sim| sim.crash(&*spare));
            if at == start {
                let files = foreign.get(name).filter(|_| fault.kind == K::Neighbour);
                hosts
                    .disk(&spare)
                    .restore(files.cloned().unwrap_or_default());
                let is_upgraded = hosts.system(name).conditions.borrow().is_upgraded;
                hosts
                    .system(&spare)
                    .conditions
                    .send_modify(|conditions| conditions.is_upgraded = is_upgraded);
                may_boot_spare.set(true);
                sim.bounce(spare);
            } else {
                note(&spare, Event::ProcessEnded);
            }
        }
        match fault.kind {
            K::OldDiskReturns if at == start => {
                self.switch(sim, place, Power::Off);
                self.old_disk = Some(Box::new(disk.take_out()));
            }
            K::OldDiskReturns if at == fault.middle() => {
                self.switch(sim, place, Power::Off);
                self.old_disk.take().expect("the disk was taken out")();
            }
            K::OldDiskReturns | K::Twin if at == end => {
                self.switch(sim, place, Power::Off);
                disk.restore(Files::default());
            }
            _ => {}
        }
    }

    fn change_roster(&self, at: Duration) {
        let nodes = self.list.nodes;
        if let Some(resize) = self.active_faults(at).find(|fault| fault.kind == K::Resize) {
            let listed = if at < resize.middle() {
                Fault::kept_hosts(nodes)
            } else {
                nodes
            };
            self.inventory
                .roster
                .0
                .replace(self.list.names[..listed].to_vec());
        }
    }

    /// Pauses and resumes the processes, and tells each machine about its link.
    fn change_conditions(&self, sim: &Sim<'_>, at: Duration, schedule: &Schedule, tick: Duration) {
        for name in &self.list.names[..self.list.machines] {
            let system = self.inventory.hosts.system(name);
            let lengths = self
                .faults
                .iter()
                .filter(|fault| fault.hosts[0] == *name && fault.time.contains(&at))
                .filter_map(|fault| match fault.kind {
                    K::Pause | K::Stall => Some(
                        schedule
                            .latest_end_of_pause(name, fault.time.end)
                            .saturating_sub(at),
                    ),
                    _ => fault.is_starving(at).then_some(BUSY_WAIT),
                });
            system.set_pause(lengths.max().map(|length_max| Pause { length_max, tick }));
            system.conditions.send_modify(|conditions| {
                conditions.rate = self.has_fault(at, name, &[K::NarrowLink]).then_some(NARROW);
                conditions.filters_pings = self.has_fault(at, name, &[K::FilteredPings]);
                conditions.is_started_twice = self.has_fault(at, name, &[K::SecondProcess]);
                conditions.unreachable = self.network.unreachable_from(sim.lookup(&**name));
            });
        }
    }

    /// Damages or replaces disks for the faults that begin at `at`, and sets each disk's condition.
    fn change_disks(&self, at: Duration) {
        for name in &self.list.names[..self.list.machines] {
            let disk = self.inventory.hosts.disk(name);
            for fault in self
                .active_faults(at)
                .filter(|fault| fault.time.start == at && fault.hosts[0] == *name)
            {
                match fault.kind {
                    K::FlippedBit => disk.flip_bit(fault.drawn.seed),
                    K::Wiped => disk.restore(Files::default()),
                    K::LostEnd => disk.lose_end(fault.drawn.seed),
                    // A restore either writes over the old files or makes new files, and a replica
                    // has to detect the copy in a different way for each.
                    K::OldBackup if fault.drawn.seed % 2 == 0 => {
                        disk.overwrite(self.backups[name].clone());
                    }
                    K::OldBackup => disk.restore(self.backups[name].clone()),
                    K::ForeignDisk => {
                        disk.restore(self.inventory.foreign[name].clone());
                    }
                    _ => {}
                }
            }
            disk.set_full(self.has_fault(at, name, &[K::FullDisk]));
            disk.set_failing(self.has_fault(at, name, &[K::FailingDisk]));
            let is_slow = self.has_fault(at, name, &[K::SlowDisk]);
            disk.set_sync_time(if is_slow {
                SLOW_SYNC
            } else {
                self.inventory.sync_time
            });
        }
    }
}

/// Returns the name of a host's spare machine.
pub(super) fn spare_name(name: &str) -> String {
    format!("{name}-spare")
}
