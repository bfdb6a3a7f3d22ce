//! A search over the life of a cluster: kills, power failures, bad disks, releases and rollbacks,
//! undeclared replicas, replaced machines that boot again, missing volumes, operators' calls across
//! cuts, backups and restores, in random order. No event destroys a majority's synced data, so
//! nothing acknowledged may be lost, and the cluster must go on without `recover`.
//!
//! `RINGWRIGHT_SCHEDULES` sets the number of seeds, and `RINGWRIGHT_SEED` replays one seed.
//! `RUST_LOG=info` shows the nodes' logs.

mod program;

use std::cell::{RefCell, RefMut};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Mutex;
use std::time::Duration;

use ringwright_faults::{Rng, panic_text};
use ringwright_runtime::host::Disk as _;
use ringwright_sims::Digest;
use ringwright_turmoil::{Files, SimHosts};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::util::SubscriberInitExt;
use turmoil::Sim;

use super::name;
use program::{BACKUP, Host, Program, Release, Shared};

/// The time in which a healthy cluster must serve again, in milliseconds.
const RECOVERY_MS: u64 = 40_000;

/// Something that happens to some of the hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    /// The processes are killed and started again.
    Kill,
    /// The machines lose their power, and stay off.
    PowerOff,
    /// All machines lose their power, and only these machines boot.
    Blackout,
    /// The machines run, with healthy disks, and declare their replica.
    Heal,
    /// The disks become slow.
    SlowDisk,
    /// The disks become full.
    FullDisk,
    /// The disks' syncs fail.
    FailingDisk,
    /// The hosts get a release, one after the other.
    Deploy(Release),
    /// The hosts run a release of ringwright that has another format than their logs, and go back.
    OtherFormat,
    /// The hosts get a release that doesn't declare the replica.
    Undeclare,
    /// The hosts start without their volumes, while the removed machines boot. Then the volumes
    /// return.
    MissingVolumes,
    /// A host is cut off during an operator's call, and the operator decides otherwise on another
    /// host.
    LateCall,
    /// One machine is replaced by a machine with a new id, as the guide describes it.
    Replace,
    /// The programs write backups.
    Backup,
    /// All disks are lost, and the cluster is restored from its last backup.
    Restore,
}

/// Each seed draws its events from a few of these groups (Groce and others, "Swarm Testing").
const GROUPS: [&[Event]; 12] = [
    &[Event::Kill, Event::Blackout],
    &[Event::PowerOff, Event::Heal],
    &[Event::SlowDisk, Event::Kill, Event::Blackout],
    &[Event::FullDisk, Event::FailingDisk],
    &[
        Event::Deploy(Release::Broken),
        Event::Deploy(Release::First),
    ],
    &[
        Event::Deploy(Release::Second),
        Event::Deploy(Release::First),
    ],
    &[Event::OtherFormat],
    &[Event::Undeclare, Event::Replace],
    &[Event::Undeclare, Event::MissingVolumes],
    &[Event::Replace, Event::MissingVolumes],
    &[Event::LateCall],
    &[Event::Backup, Event::Restore],
];

/// A cluster of three machines, and its operator.
struct Life {
    /// The turmoil simulation.
    sim: Sim<'static>,
    /// The machines.
    hosts: SimHosts,
    /// The operator's orders, and the programs' observations.
    shared: Rc<RefCell<Shared>>,
    /// The source of the events.
    rng: Rng,
    /// The time of a sync on a healthy disk. The longer it is, the more kills hit a sync.
    sync_time: Duration,
    /// The oldest release that can still run the state.
    oldest: Release,
    /// True once some host has had the second release, whose backups the first release can't read.
    has_tried_second: bool,
    /// How many of the next acknowledged numbers are looked for on the disks. Looking for all would
    /// take too long.
    audits: u32,
    /// The number of the last directory that a host got in place of its volume.
    last_volume: u32,
    /// The digest of all acknowledged numbers, each with the time of its acknowledgement.
    digest: Digest,
}

impl Life {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let latency = Duration::from_millis(*rng.pick(&[2, 2, 4, 20]));
        let mut builder = turmoil::Builder::new();
        builder
            .rng_seed(seed)
            .simulation_duration(Duration::from_hours(1))
            .udp_capacity(1024);
        builder
            .tick_duration(Duration::from_millis(2))
            .min_message_latency(latency)
            .max_message_latency(latency);
        let shared = Shared {
            padding: *rng.pick(&[0, 0, 500, 10_000]),
            // No file has the bytes of such long numbers by chance.
            last_number: 0x5eed_1234_5678_0000,
            wants_founding: true,
            ..Shared::default()
        };
        Self {
            sim: builder.build(),
            hosts: SimHosts::new(seed),
            shared: Rc::new(shared.into()),
            sync_time: Duration::from_millis(*rng.pick(&[2, 2, 40, 120])),
            rng,
            oldest: Release::First,
            has_tried_second: false,
            audits: 0,
            last_volume: 0,
            digest: Digest::default(),
        }
    }

    fn shared(&self) -> RefMut<'_, Shared> {
        self.shared.borrow_mut()
    }

    fn peers(&self) -> Vec<u32> {
        self.shared().peers.iter().copied().collect()
    }

    fn add_machine(&mut self, me: u32) {
        self.shared().peers.insert(me);
        self.shared().host(me).release = self.oldest;
        let shared = self.shared.clone();
        self.hosts.add(&mut self.sim, &name(me), move || {
            Program {
                me,
                shared: shared.clone(),
            }
            .run()
        });
    }

    /// Runs until a condition holds, or for this many milliseconds. Returns true if the condition
    /// holds.
    fn until(&mut self, millis: u64, holds: impl Fn(&Shared) -> bool) -> bool {
        let end = self.sim.elapsed() + Duration::from_millis(millis);
        while !holds(&self.shared()) && self.sim.elapsed() < end {
            self.sim.step().unwrap();
            for number in &self.shared.borrow().just_acknowledged {
                self.digest.number(*number);
                self.digest
                    .bytes(&self.sim.elapsed().as_millis().to_le_bytes());
            }
            self.audit_disks();
        }
        holds(&self.shared())
    }

    /// Checks that a power failure at this moment would leave the numbers that were just
    /// acknowledged on two disks.
    fn audit_disks(&mut self) {
        let numbers = std::mem::take(&mut self.shared().just_acknowledged);
        for number in numbers.into_iter().take(self.audits as usize) {
            self.audits -= 1;
            let encoded = postcard::to_allocvec(&number).unwrap();
            let has_number = |id: &&u32| {
                let files = self.hosts.disk(&name(**id)).backup();
                let mut own = files
                    .iter()
                    .filter(|(path, _)| path.to_string_lossy().contains("book"));
                own.any(|(_, bytes)| bytes.windows(encoded.len()).any(|it| it == encoded))
            };
            let copies = self
                .shared()
                .hosts
                .keys()
                .filter(has_number)
                .take(2)
                .count();
            self.shared().expect(
                copies == 2,
                "a command is acknowledged before it is durable",
            );
        }
    }

    /// Waits for a condition that a healthy cluster must reach.
    fn demand(&mut self, mistake: &str, holds: impl Fn(&Shared) -> bool) {
        assert!(
            self.until(RECOVERY_MS, holds),
            "{mistake}: {:?}",
            self.shared().hosts
        );
    }

    fn pause(&mut self) {
        let most = *self.rng.pick(&[50, 500, 1500, 3000]);
        let millis = self.rng.below(most);
        self.until(millis, |_| false);
    }

    fn heal(&mut self, id: u32) {
        let disk = self.hosts.disk(&name(id));
        disk.set_sync_time(self.sync_time);
        disk.set_full(false);
        disk.set_failing(false);
        let was_undeclared = std::mem::take(&mut self.shared().host(id).is_undeclared);
        if !self.sim.is_host_running(name(id)) {
            self.sim.bounce(name(id));
        } else if was_undeclared {
            self.hosts.restart_process(&mut self.sim, &name(id));
        }
    }

    /// Heals all machines, and replaces the releases that can't serve.
    fn heal_all(&mut self) {
        for id in self.peers() {
            self.heal(id);
            let release = self.shared().host(id).release;
            if ![Release::Second, self.oldest].contains(&release) {
                self.deploy(id, self.oldest);
            }
        }
    }

    fn deploy(&mut self, id: u32, release: Release) {
        self.shared().host(id).release = release;
        self.hosts.restart_process(&mut self.sim, &name(id));
        self.has_tried_second |= release == Release::Second;
        let upgraded = self
            .peers()
            .into_iter()
            .filter(|id| self.shared().host(*id).release == Release::Second);
        if upgraded.count() >= 3 {
            self.oldest = Release::Second;
        }
    }

    /// Checks that all machines serve, and come to the same state.
    fn check_service(&mut self, ids: &[u32]) {
        let before = self.shared().highest();
        let has_news = |read: Option<(usize, u32)>| read.is_some_and(|it| it.0 > before);
        self.shared()
            .hosts
            .values_mut()
            .for_each(|it| it.read = None);
        self.demand("the cluster doesn't recover", |it| {
            it.highest() > before && ids.iter().all(|id| has_news(it.hosts[id].read))
        });
        self.shared().is_quiet = true;
        self.demand("the states differ", |shared| {
            let hosts = || ids.iter().map(|id| &shared.hosts[id]);
            let first = &shared.hosts[&ids[0]];
            // During an upgrade, each machine has migrated its own snapshot, so only the lists have
            // to be equal. The counts since the migration are equal once the upgrade is complete.
            let is_upgrading = hosts().any(|host| host.release != first.release);
            let length = |host: &Host| host.read.map(|(length, _)| length);
            hosts().all(|host| {
                host.read == first.read || is_upgrading && length(host) == length(first)
            })
        });
        self.shared().is_quiet = false;
    }

    /// Waits for a step of a replacement. If faults hold it up, the operator mends them.
    fn await_step(&mut self, is_done: impl Fn(&Shared) -> bool) {
        if !self.until(4000, &is_done) {
            self.heal_all();
            self.demand("a replacement doesn't end", is_done);
        }
    }

    fn replace(&mut self, old: u32) {
        let new = self.shared().hosts.keys().last().unwrap() + 1;
        // Each replacement takes long, and two of them already exchange a majority.
        if new > 5 {
            return;
        }
        let is_undeclared = self.shared().host(old).is_undeclared;
        self.add_machine(new);
        self.shared().host(new).is_undeclared = is_undeclared;
        let is_declared_by_all = self.shared().hosts.values().all(|host| !host.is_undeclared);
        self.await_step(|it| it.hosts.values().any(|host| host.voters.contains(&new)));
        self.shared().leaving = Some(old);
        self.await_step(|it| it.leaving.is_none());
        self.shared().peers.remove(&old);
        self.sim.crash(name(old));
        self.shared().host(old).is_undeclared = false;
        self.heal_all();
        // A node only speaks for the replicas that it declares.
        if !is_declared_by_all {
            self.await_three_voters();
        }
        // The cluster has said that it has three voters again, so it must bear the loss of any of
        // them.
        let mut others = self.peers();
        let lost = others.remove(*self.rng.pick(&[0, 1, 2]));
        self.sim.crash(name(lost));
        self.check_service(&others);
    }

    /// Waits until all peers serve, and each of them lists all peers as voters.
    fn await_three_voters(&mut self) {
        self.check_service(&self.peers());
        self.shared()
            .hosts
            .values_mut()
            .for_each(|host| host.voters.clear());
        self.demand("a peer gets no vote", |shared| {
            shared
                .peers
                .iter()
                .all(|id| shared.hosts[id].voters == shared.peers)
        });
    }

    fn start_without_volumes(&mut self, ids: &[u32]) {
        let peers = self.peers();
        let all: Vec<_> = self.shared().hosts.keys().copied().collect();
        let removed = || all.iter().filter(|id| !peers.contains(id));
        // A power failure hits all hosts at once, and a rollout hits one host after the other.
        let is_rollout = self.rng.chance(500);
        let volumes: Vec<_> = ids
            .iter()
            .map(|id| (*id, self.shared().host(*id).volume))
            .collect();
        self.last_volume += 1;
        for &id in ids {
            self.shared().host(id).volume = self.last_volume;
            self.sim.bounce(name(id));
            self.until(if is_rollout { 3000 } else { 0 }, |_| false);
        }
        removed().for_each(|id| self.sim.bounce(name(*id)));
        self.until(3000, |_| false);
        self.pause();
        removed().for_each(|id| self.sim.crash(name(*id)));
        for (id, volume) in volumes {
            self.shared().host(id).volume = volume;
            self.shared().host(id).spare_volume = Some(self.last_volume);
            self.sim.bounce(name(id));
        }
        self.heal_all();
        self.await_three_voters();
    }

    fn call_across_a_cut(&mut self, caller: u32) {
        self.heal_all();
        self.check_service(&self.peers());
        let (mut others, adds) = (self.peers(), self.rng.chance(500));
        others.retain(|id| *id != caller);
        let decide = |life: &mut Self| {
            life.shared().host(others[0]).ghost_order = Some(!adds);
            life.demand("a call doesn't end", |shared| {
                shared.hosts[&others[0]].ghost_order.is_none()
            });
        };
        decide(self);
        self.shared().host(caller).ghost_order = Some(adds);
        let millis = self.rng.below(100);
        self.until(millis, |_| false);
        for id in &others {
            self.sim.partition(name(caller), name(*id));
        }
        self.shared().host(caller).ghost_order = None;
        self.until(100, |_| false);
        decide(self);
        for id in &others {
            self.sim.repair(name(caller), name(*id));
        }
        self.check_service(&self.peers());
        self.until(1000, |_| false);
        let has_ghost = self.shared().host(others[0]).has_ghost;
        self.shared()
            .expect(has_ghost != adds, "a late call undoes a later decision");
    }

    fn restore(&mut self) {
        let Some((host, highest)) = self.shared().backup.take() else {
            return;
        };
        let bytes = self.hosts.disk(&name(host)).read(BACKUP.as_ref()).unwrap();
        if self.has_tried_second {
            self.oldest = Release::Second;
        }
        self.heal_all();
        for id in self.peers() {
            self.sim.crash(name(id));
            let disk = self.hosts.disk(&name(id));
            disk.restore(Files::default());
            disk.write(BACKUP.as_ref(), 0, &bytes).unwrap();
            disk.flush();
            self.shared().host(id).peeked = 0;
        }
        self.shared()
            .acknowledged
            .retain(|position, _| *position <= highest);
        self.shared().restores = true;
        self.shared().wants_founding = true;
        self.heal_all();
        self.check_service(&self.peers());
    }

    /// Changes the version in a log's first batch, runs the program, and changes the version back.
    fn try_other_format(&mut self, id: u32) {
        let replica = *self.rng.pick(&["book", "ringwright.cluster"]);
        let path = &*format!(
            "{}/replica-{replica}.log",
            self.shared().host(id).directory()
        );
        let change_version = |log: &mut Vec<u8>| super::formats::change_first_batch(log, 25, 64);
        let disk = self.hosts.disk(&name(id));
        self.sim.crash(name(id));
        disk.corrupt(path, change_version);
        let before = disk.read(path.as_ref());
        self.sim.bounce(name(id));
        self.pause();
        self.sim.crash(name(id));
        assert!(
            disk.read(path.as_ref()) == before,
            "a log of another format was changed"
        );
        disk.corrupt(path, change_version);
        self.sim.bounce(name(id));
    }

    fn cause(&mut self, event: Event, ids: &[u32]) {
        if event == Event::Blackout {
            self.cause(Event::PowerOff, &self.peers());
        }
        for &id in ids {
            let disk = self.hosts.disk(&name(id));
            match event {
                Event::Kill => self.hosts.restart_process(&mut self.sim, &name(id)),
                Event::PowerOff => self.sim.crash(name(id)),
                Event::Heal | Event::Blackout => self.heal(id),
                Event::SlowDisk => {
                    disk.set_sync_time(Duration::from_millis(self.rng.range(100, 2000)));
                }
                Event::FullDisk => disk.set_full(true),
                Event::FailingDisk => disk.set_failing(true),
                Event::Deploy(release) => {
                    self.deploy(id, release);
                    self.pause();
                }
                Event::OtherFormat => self.try_other_format(id),
                Event::Undeclare => {
                    self.shared().host(id).is_undeclared = true;
                    self.hosts.restart_process(&mut self.sim, &name(id));
                }
                Event::MissingVolumes => return self.start_without_volumes(ids),
                Event::LateCall => return self.call_across_a_cut(id),
                Event::Backup => self.shared().host(id).wants_backup = true,
                Event::Replace => return self.replace(id),
                Event::Restore => return self.restore(),
            }
        }
    }

    /// Runs the seed's events, and adds each to `story`.
    fn live(&mut self, story: &mut Vec<String>) {
        (1..=3).for_each(|id| self.add_machine(id));
        self.heal_all();
        self.check_service(&self.peers());
        let groups = (0..self.rng.range(1, 4)).map(|_| *self.rng.pick(&GROUPS));
        let events = groups.collect::<Vec<_>>().concat();
        // One bit for each host. Faults tend to hit the same hosts again, as they do in one rack.
        let mut chosen = self.rng.range(1, 7);
        for _ in 0..self.rng.range(4, 12) {
            let event = *self.rng.pick(&events);
            if self.rng.chance(400) {
                chosen = self.rng.range(1, 7);
            }
            let ids: Vec<u32> = (0..3)
                .filter(|at| chosen >> at & 1 == 1)
                .map(|at| self.peers()[at])
                .collect();
            story.push(format!("{:.3?} {event:?} {ids:?}", self.sim.elapsed()));
            self.audits = 2;
            self.cause(event, &ids);
            self.pause();
        }
        self.heal_all();
        // Whatever the second release has done so far, it can be rolled back unless all voters have
        // had it at once.
        if self.rng.chance(500) {
            self.cause(Event::Deploy(self.oldest), &self.peers());
        }
        self.check_service(&self.peers());
        let mut outdated = self.peers();
        outdated.retain(|id| self.shared().host(*id).release != Release::Second);
        if !outdated.is_empty() && outdated != self.peers() {
            self.cause(Event::Deploy(Release::Second), &outdated);
            self.check_service(&self.peers());
        }
    }
}

/// Prints the nodes' logs with the simulated time until the result is dropped, if `RUST_LOG` is
/// set.
fn show_logs() -> Option<impl Sized> {
    EnvFilter::try_from_default_env().ok().map(|filter| {
        let time: fn(&mut Writer<'_>) -> std::fmt::Result = |out| {
            write!(
                out,
                "{:8.3}",
                turmoil::sim_elapsed().unwrap_or_default().as_secs_f64()
            )
        };
        let log = tracing_subscriber::fmt()
            .with_timer(time)
            .with_target(false);
        log.with_env_filter(filter).set_default()
    })
}

/// Runs a seed, and returns its digest.
pub(crate) fn digest(seed: u64) -> Digest {
    let mut life = Life::new(seed);
    life.live(&mut Vec::new());
    life.digest
}

/// Runs a seed. Returns its violations and its events if it fails.
fn failure(seed: u64) -> Option<String> {
    let (_log, mut life, mut story) = (show_logs(), Life::new(seed), Vec::new());
    let lived = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| life.live(&mut story)));
    let mut mistakes: BTreeSet<&str> = life.shared().mistakes.clone();
    mistakes.extend(lived.as_ref().err().map(|panic| panic_text(&**panic)));
    (!mistakes.is_empty()).then(|| {
        format!(
            "RINGWRIGHT_SEED={seed} fails: {mistakes:?} after {}",
            story.join(", ")
        )
    })
}

/// In this seed, two machines migrate different snapshots while the third has the old release.
#[test]
fn machines_that_have_migrated_different_snapshots_agree_after_the_upgrade() {
    assert_eq!(failure(1724), None);
}

#[test]
fn nothing_acknowledged_is_lost_in_a_clusters_life() {
    let seeds = Mutex::new(crate::seeds::selected(20));
    let count_failures = || {
        let own = std::iter::from_fn(|| seeds.lock().unwrap().next());
        own.filter_map(failure)
            .inspect(|it| println!("{it}"))
            .count()
    };
    let failures: usize = std::thread::scope(|scope| {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(count_failures)).collect();
        workers.into_iter().map(|it| it.join().unwrap()).sum()
    });
    assert_eq!(failures, 0);
}
