//! Runs replicas on a model of the network and checks them for linearizability, in random schedules
//! and in scripted actions of operators.

mod limping;
mod load;
mod operators;
mod world;

use std::collections::BTreeSet;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use ringwright_replica::{LogCondition, Output, Peers};
use world::{Disk, POISON, World};

/// Number of schedules in `cargo test`. `RINGWRIGHT_SCHEDULES` overrides it, and `RINGWRIGHT_SEED`
/// sets the first.
const SCHEDULES: u64 = 1500;

struct Schedule {
    world: World,
    /// Whether voters are added and removed. Otherwise a minority of the disks is damaged, again
    /// and again.
    changes: bool,
    /// A backup of each disk.
    backups: Vec<Disk>,
}

impl Schedule {
    fn minority(&self) -> usize {
        (self.world.hosts.len() - 1) / 2
    }

    /// Partitions the running hosts into rings. One of them may be paused meanwhile: it stays in
    /// its old ring, cut off from all others, which form theirs without it.
    fn partition(&mut self, parts: usize, paused: usize) {
        let world = &mut self.world;
        let mut rings = vec![BTreeSet::new(); parts];
        for at in 0..world.hosts.len() {
            if world.hosts[at].replica.is_some() && at != paused {
                rings[world.random(parts)].insert(at);
            }
        }
        for ring in rings.iter().filter(|ring| !ring.is_empty()) {
            // A ring may stand still, or lose members that are well.
            match world.random(8) {
                0 => world.partition(ring),
                1 => world.report_ring(ring),
                _ => world.form_ring(ring),
            }
        }
    }

    /// Crashes a host, and damages its disk in a way that the driver detects at the next start.
    fn damage(&mut self, at: usize) {
        let world = &mut self.world;
        world.crash(at);
        let (kind, kept) = (
            world.random(3),
            world.random(world.hosts[at].disk.records.len() + 1),
        );
        let disk = &mut world.hosts[at].disk;
        match kind {
            0 => *disk = Disk::default(),
            1 => {
                disk.records.truncate(kept);
                disk.doubt(LogCondition::Damaged);
            }
            _ => {
                disk.clone_from(&self.backups[at]);
                disk.doubt(LogCondition::Copied);
            }
        }
    }

    fn fail(&mut self) {
        let count = self.world.hosts.len();
        let at = self.world.random(count);
        // Nothing is lost before the first term, so there is nothing to repair it from.
        let may_damage = !self.changes && at < self.minority() && self.world.known > 0;
        let world = &mut self.world;
        match (world.random(14), world.hosts[at].replica.is_some()) {
            (0, _) => {
                // All other hosts restart while this one is paused.
                for other in (0..count).filter(|other| *other != at) {
                    world.crash(other);
                    world.start(other);
                }
                return self.partition(1, at);
            }
            (1..=3, true) => world.crash(at),
            (4..=6, true) if may_damage => self.damage(at),
            (7, true) => world.hosts[at].hangs ^= true,
            (8, true) => return world.hosts[at].is_full ^= true,
            (9, true) => return self.backups[at].clone_from(&world.hosts[at].disk),
            (10..=12, true) if may_damage => {
                // The panic makes the replica load its snapshot.
                world.hosts[at].has_rotten_snapshot = true;
                world.command(at, Some(POISON));
                return world.handle_outputs(at);
            }
            (13, _) => return world.repeat_old_datagrams(),
            (0..=10, false) => world.start(at),
            _ => {}
        }
        let (parts, paused) = (1 + self.world.random(2), self.world.random(count * 3));
        self.partition(parts, paused);
    }

    fn request(&mut self, at: usize, kind: usize) {
        let world = &mut self.world;
        let (node, votes) = (world.random(world.hosts.len()), world.random(2) == 0);
        let (has_company, is_poison) = (world.random(4) == 0, world.random(60) == 0);
        let now = world.clock(at);
        match &mut world.hosts[at].replica {
            Some(replica) if kind == 21 && self.changes => {
                let (mut wanted, node) = (replica.voters().nodes(), u32::try_from(node).unwrap());
                wanted.retain(|voter| *voter != node);
                wanted.extend(votes.then_some(node));
                replica.follow_voters(now, Some(&wanted));
            }
            _ if kind > 6 => world.read(at),
            _ => {
                world.command(at, is_poison.then_some(POISON));
                if has_company {
                    world.command(at, None);
                }
            }
        }
        world.handle_outputs(at);
    }

    /// Checks that the majority with undamaged disks still serves while each other host is paused,
    /// has a full disk, or runs normally.
    fn check_majority(&mut self) {
        let (minority, world) = (self.minority(), &mut self.world);
        for at in 0..world.hosts.len() {
            if world.hosts[at].replica.is_none() {
                world.start(at);
            }
            let kind = if at < minority { world.random(3) } else { 0 };
            (world.hosts[at].hangs, world.hosts[at].is_full) = (kind == 1, kind == 2);
        }
        world.form_ring(&(0..world.hosts.len()).collect());
        world.command(minority, None);
        world.handle_outputs(minority);
        let is_served = |world: &World| world.hosts[minority].commands.is_empty();
        world.run(is_served);
        assert!(
            is_served(world),
            "the majority waits:\n{}",
            world.describe()
        );
    }
}

fn play(seed: u64) -> World {
    let count = [3, 3, 4, 5][usize::try_from(seed % 4).unwrap()];
    let mut schedule = Schedule {
        world: World::new(seed, count),
        changes: seed.is_multiple_of(3),
        backups: vec![Disk::default(); count],
    };
    let is_founded = seed % 8 < 6;
    schedule.world.has_disturbed_start = !is_founded;
    if is_founded {
        schedule.world.run(|_| false);
    }
    let fail_every = 200 + schedule.world.random(1800);
    for _ in 0..16_000 {
        let world = &mut schedule.world;
        world.now += u32::from(world.random(3) == 0);
        let at = world.random(count);
        match world.random(fail_every) {
            0 => schedule.fail(),
            kind @ 1..=21 => schedule.request(at, kind),
            _ => world.step(at),
        }
    }
    if is_founded && !schedule.changes {
        schedule.check_majority();
    }
    let mut world = schedule.world;
    world.connect(0..count);
    if !schedule.changes {
        world.assert_answered();
        world.limp();
        world.connect(0..count);
    }
    world.assert_answered();
    for at in 0..count {
        assert_eq!(
            world.list_of(at),
            Some(&world.list),
            "host {at}:\n{}",
            world.describe()
        );
    }
    let once: BTreeSet<_> = world.list.iter().collect();
    assert_eq!(once.len(), world.list.len(), "a command was applied twice");
    assert!(
        !once.contains(&POISON),
        "a command that has panicked has left its trace"
    );
    assert!(
        schedule.changes || world.voters.len() < 2,
        "{:?}",
        world.voters
    );
    world
}

#[test]
fn every_schedule_is_linearizable() {
    let number = |name, usually| std::env::var(name).map_or(usually, |it| it.parse().unwrap());
    let (first, count) = (
        number("RINGWRIGHT_SEED", 0),
        number("RINGWRIGHT_SCHEDULES", SCHEDULES),
    );
    let (next, totals) = (AtomicU64::new(first), [0; 3].map(AtomicU64::new));
    let work = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Relaxed));
        for seed in seeds.take_while(|seed| *seed < first + count) {
            let world = std::panic::catch_unwind(|| play(seed)).unwrap_or_else(|panic| {
                eprintln!("in schedule {seed}");
                next.store(first + count, Relaxed);
                std::panic::resume_unwind(panic);
            });
            for (total, more) in totals
                .iter()
                .zip([world.answered, world.from_leases, world.loads])
            {
                total.fetch_add(more as u64, Relaxed);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let [answered, from_leases, loads] = totals.map(AtomicU64::into_inner);
    println!(
        "{answered} commands and reads answered, {from_leases} of them under leases; {loads} snapshots loaded"
    );
    assert!(answered > count * 20 && from_leases > count && loads > count * 3);
}

/// In this schedule, a member is stuck at a command that the others have skipped, and its long log
/// ends with entries that can't be committed without it.
#[test]
fn a_stalled_member_that_the_majority_needs_gets_a_snapshot() {
    play(3155);
}

/// In this schedule, a member begins to fetch a snapshot, gets further by itself, and then follows
/// a new term. It must keep its log.
#[test]
fn an_overtaken_snapshot_is_not_resumed() {
    play(19_991);
}

/// Lets a host read, and then pauses it together with its clock while the other hosts commit a
/// command. Returns true if the host answers its next read although it is cut off, and so misses
/// that command.
fn reads_stale_after_its_clock_stood_still(at: usize, read_leases: u64) -> bool {
    let mut world = World::new(4, 3);
    world.read_leases = read_leases;
    (0..3).for_each(|host| world.crash(host));
    world.connect(0..3);
    assert!(world.commits(at));
    world.read(at);
    world.run(|world| world.hosts[at].reads.is_empty());
    let (stopped_at, mut paused) = (world.clock(at), world.hosts[at].replica.take().unwrap());
    world.connect((0..3).filter(|host| *host != at));
    assert!(world.commits((at + 1) % 3));
    paused.read(stopped_at, u64::MAX);
    std::iter::from_fn(|| paused.poll_output(stopped_at, &mut Peers::default()))
        .any(|it| it == Output::Read(u64::MAX))
}

#[test]
fn only_a_read_lease_depends_on_the_clock() {
    for at in 0..3 {
        assert!(!reads_stale_after_its_clock_stood_still(at, 0), "host {at}");
        assert!(
            !reads_stale_after_its_clock_stood_still(at, !(1 << at)),
            "host {at}"
        );
        assert!(
            reads_stale_after_its_clock_stood_still(at, 1 << at),
            "host {at}"
        );
    }
}
