//! Tests of operators' actions, such as replacing a disk or forcing new voters, and of damage that
//! can't be seen in a log file.

use ringwright_replica::{LogCondition, Stop, UnavailabilityReason};

use crate::world::{Disk, World};

/// Returns three hosts that have committed three commands.
fn running(seed: u64) -> World {
    let mut world = World::new(seed, 3);
    assert!((0..3).all(|at| world.commits(at)));
    world
}

fn unavailability(world: &World, at: usize) -> Option<UnavailabilityReason> {
    world.hosts[at].replica.as_ref()?.unavailability()
}

#[test]
fn a_disk_of_another_cluster_is_ignored() {
    for seed in 0..60 {
        let (mut world, mut earlier) = (running(seed), running(seed + 100));
        for _ in 0..seed % 5 {
            earlier.connect(0..3);
        }
        let at = usize::try_from(seed % 3).unwrap();
        world.crash(at);
        (world.hosts[at].disk, world.is_lossy) = (earlier.hosts[at].disk.clone(), true);
        world.connect(0..3);
        assert!(matches!(
            unavailability(&world, at),
            Some(UnavailabilityReason::Unrelated(_))
        ));
        assert!(world.commits((at + 1) % 3));
        assert_eq!(world.list_of((at + 2) % 3).unwrap()[..3], world.list);
    }
}

/// Copies of all disks have run as a separate cluster. Then a disk of one cluster turns up in the
/// other cluster.
#[test]
fn a_cluster_and_its_clone_ignore_each_other() {
    for seed in 0..60 {
        let (original, mut clone) = (running(seed), running(seed));
        for at in 0..3 {
            clone.crash(at);
            clone.hosts[at].disk.doubt(LogCondition::Copied);
        }
        clone.connect(0..3);
        clone.force(0, [0, 1, 2].into());
        assert!((0..3).all(|at| clone.commits(at)));
        let (mut world, other) = if seed % 2 == 0 {
            (original, clone)
        } else {
            (clone, original)
        };
        world.crash(2);
        (world.hosts[2].disk, world.is_lossy) = (other.hosts[2].disk.clone(), true);
        world.connect(0..3);
        assert!(world.commits(0) && world.commits(1));
        assert!(
            matches!(
                unavailability(&world, 2),
                Some(UnavailabilityReason::Unrelated(_))
            ),
            "{seed}: {}",
            world.describe()
        );
        // Ownerships are only taken away from a node that is missing from `related_members`.
        let members = world.hosts[0].replica.as_ref().unwrap().related_members();
        assert_eq!(members, [0, 1].into());
    }
}

#[test]
fn a_replaced_disk_that_returns_has_no_vote() {
    for seed in 0..60 {
        let mut world = running(seed);
        world.crash(2);
        let old = std::mem::take(&mut world.hosts[2].disk);
        world.connect(0..3);
        world.connect([0, 2]);
        assert!(world.commits(0), "the new disk votes");
        // Host 1 has missed the last command, and so has the old disk.
        world.crash(2);
        world.hosts[2].disk = old;
        world.connect([1, 2]);
        assert_eq!(world.hosts[2].stop, Some(Stop::Retired));
        world.connect([1]);
        assert!(!world.commits(1));
    }
}

#[test]
fn after_a_majority_is_gone_an_operator_decides_and_shuts_it_out() {
    for seed in 0..60 {
        let mut world = running(seed);
        world.connect([1, 2]);
        assert!(world.commits(1));
        world.connect([0]);
        assert_eq!(
            unavailability(&world, 0),
            Some(UnavailabilityReason::NoMajority)
        );
        world.is_lossy = true;
        world.force(0, [0].into());
        assert!(world.commits(0));
        let list = world.list_of(0).cloned();
        world.connect(0..3);
        assert_eq!(
            [1, 2].map(|at| world.hosts[at].stop),
            [Some(Stop::ShutOut); 2]
        );
        // With an empty disk it may join again.
        world.hosts[1].disk = Disk::default();
        world.connect(0..2);
        assert_eq!(world.list_of(1).cloned(), list);
        assert!(world.commits(1));
    }
}

#[test]
fn one_log_of_three_is_no_proof_until_an_operator_says_so() {
    for seed in 0..60 {
        let mut world = running(seed);
        for at in [1, 2] {
            world.crash(at);
            world.hosts[at].disk = Disk::default();
        }
        world.connect(0..3);
        assert!(
            (0..3).all(|at| unavailability(&world, at) == Some(UnavailabilityReason::TooDamaged))
        );
        // The request is for one election, which lost datagrams can make fail. A second request
        // does nothing if the first has worked.
        for _ in 0..2 {
            world.force(2, [0, 1, 2].into());
            world.run(|_| false);
        }
        assert!(world.commits(1), "{seed}: {}", world.describe());
        assert_eq!(world.list_of(2).unwrap().len(), 4);
    }
}

/// The remaining log may be an old copy, or belong to a machine that was removed long ago.
#[test]
fn copies_and_the_survivor_of_a_pair_wait_for_an_operator() {
    for seed in 0..60 {
        let count = 2 + usize::from(seed % 2 == 1);
        let mut world = World::new(seed, count);
        assert!(world.commits(0));
        world.connect(0..count);
        (0..count).for_each(|at| world.crash(at));
        (1..count).for_each(|at| world.hosts[at].disk = Disk::default());
        if count == 3 {
            world.hosts[0].disk.doubt(LogCondition::Copied);
        }
        world.connect(0..count);
        assert_eq!(
            unavailability(&world, 0),
            Some(UnavailabilityReason::TooDamaged)
        );
    }
}

/// The virtual machine of host 1 is reverted, which nothing on its disk shows. It then commits with
/// host 2, which has missed a command.
#[test]
fn a_replica_with_commands_that_the_others_have_lost_takes_their_state() {
    for seed in 0..200 {
        let mut world = running(seed);
        let before = world.hosts[1].disk.clone();
        world.connect([0, 1]);
        assert!(world.commits(0) && world.commits(0));
        world.crash(1);
        if seed % 2 == 1 {
            // Only the log of host 0 knows what was committed.
            world.crash(0);
        }
        (world.hosts[1].disk, world.is_lossy) = (before, true);
        world.connect([1, 2]);
        assert!((0..=seed % 3).all(|_| world.commits(1)));
        world.connect(0..3);
        assert!(world.divergences > 0);
        assert!(world.commits(0), "{}", world.describe());
        assert!(
            (1..3).all(|at| world.list_of(at) == world.list_of(0)),
            "{seed}"
        );
    }
}

/// A voter that forgets its promise in a crash could still acknowledge the entries of the earlier
/// term.
#[test]
fn no_term_begins_before_a_majority_has_stored_its_promise() {
    for seed in 0..30 {
        let mut world = running(seed);
        let sequencer = |world: &World, at: usize| {
            world.hosts[at]
                .replica
                .as_ref()?
                .status()
                .sequencer
                .map(u32::from)
        };
        let lost = sequencer(&world, 0).unwrap();
        let others = [1, 2].map(|step| (lost as usize + step) % 3);
        world.crash(lost as usize);
        world.hosts[others[0]].is_full = true;
        world.form_ring(&others.into());
        world.command(others[1], None);
        world.handle_outputs(others[1]);
        for _ in 0..3000 {
            world.work_for_a_millisecond();
            assert!(
                others
                    .iter()
                    .all(|at| sequencer(&world, *at).is_none_or(|it| it == lost)),
                "seed {seed}"
            );
        }
        world.connect(others);
        world.assert_answered();
    }
}

/// Lets these hosts take so many steps in turn.
fn step_in_turn(world: &mut World, hosts: &[usize], steps: u64) {
    for (_, &at) in (0..steps).zip(hosts.iter().cycle()) {
        world.now += u32::from(at == hosts[0]);
        world.step(at);
    }
}

/// Returns three hosts, of which host 2 is being removed. The host `survivor` has stored that
/// change, and has crashed before it learnt of the commit. Host 0 is the sequencer, and only the
/// `active` hosts have run since the change was requested.
fn crashed_while_shrinking(seed: u64, survivor: usize, active: &[usize]) -> Option<World> {
    let mut world = running(seed);
    let now = world.clock(0);
    let replica = world.hosts[0].replica.as_mut();
    replica
        .filter(|it| it.is_sequencer())?
        .follow_voters(now, Some(&[0, 1].into()));
    (0..3)
        .filter(|at| !active.contains(at))
        .for_each(|at| world.partition(&[at].into()));
    world.handle_outputs(0);
    while !format!("{:?}", world.hosts[survivor].disk.records).contains("kind: Voters(") {
        step_in_turn(&mut world, active, 3);
    }
    world.crash(survivor);
    Some(world)
}

/// Only host 0 has the removal in its log. So the replaced disk of host 1 and the removed voter are
/// still a majority of three voters, and must find every command that host 0 commits with the new
/// disk.
#[test]
fn a_disk_that_was_replaced_during_a_removal_misses_no_command() {
    for seed in 0..200 {
        let Some(mut world) = crashed_while_shrinking(seed, 0, &[0]) else {
            continue;
        };
        (1..3).for_each(|at| world.crash(at));
        let old = std::mem::take(&mut world.hosts[1].disk);
        (0..3).for_each(|at| world.start(at));
        world.form_ring(&(0..3).collect());
        // Host 2 is cut off at some point of the election, or soon afterwards.
        step_in_turn(&mut world, &[0, 1, 2], seed);
        world.connect([0, 1]);
        world.commits(0);
        world.crash(1);
        world.hosts[1].disk = old;
        world.connect([1, 2]);
        // The world compares all lists and positions.
        world.commits(2);
    }
}

/// After a restart, elections fail until the first sync shows how slow the disk is. The next
/// timeout then allows for that disk, but must not also be doubled for each of those failures.
/// Otherwise a voter that restarts during the vote is awaited for a minute.
#[test]
fn failed_elections_do_not_multiply_the_time_of_a_slow_sync() {
    for seed in 0..30 {
        let mut world = running(seed);
        (0..3).for_each(|at| world.crash(at));
        for at in [0, 1] {
            world.start(at);
            world.hosts[at].is_full = true;
        }
        world.form_ring(&[0, 1].into());
        for elapsed in 0..5000 {
            world.hosts[0].is_full = elapsed < 1500;
            world.work_for_a_millisecond();
        }
        world.crash(1);
        world.start(1);
        world.form_ring(&[0, 1].into());
        let restarted = world.now;
        world.run(|world| world.hosts[0].replica.as_ref().unwrap().serves());
        let took = world.now - restarted;
        assert!(took < 10_000, "seed {seed}: {took} ms");
    }
}
