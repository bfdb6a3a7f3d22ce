//! Tests of what a long-running service needs from its replicas: surviving bugs in `apply`, rolling
//! upgrades, backups, and a majority that doesn't wait for slow nodes.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use ringwright::NodeId;
use ringwright::replication::{
    ApplyError, ClusterError, LogCondition, OldSnapshot, OpenError, ReadError, RecoverRefusal,
    ReplicatedNode, SkipRefusal, StateMachine, UnavailabilityReason,
};
use ringwright::{Ended, FailureDetection};
use serde::{Deserialize, Serialize};

use super::{Lab, List, builder, name};

#[test]
fn a_command_that_panics_waits_for_an_operator_and_stays_skipped_after_restarts() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    assert_eq!(lab.add(&lists[0], "a"), Ok(1));
    for text in ["boom", "b"] {
        assert!(
            matches!(lab.add(&lists[1], text), Err(ApplyError::Unknown(it)) if it.stall == Some(2))
        );
    }
    assert_eq!(
        lab.skip(&lists[2], 1),
        Err(ClusterError::Refused(SkipRefusal::NotPanicked(1)))
    );
    lab.skip(&lists[2], 2).unwrap();
    assert_eq!(lab.read(&lists[0]).unwrap(), ["a", "b"]);
    for id in 1..=3 {
        lab.reboot(id);
    }
    for list in &lab.lists::<3>() {
        assert_eq!(lab.read(list).unwrap(), ["a", "b"]);
    }
}

thread_local! {
    /// How often [`Uneven`] has applied a command, on all hosts together.
    static CALLS: Cell<u32> = const { Cell::new(0) };
}

/// A state that isn't deterministic: each replica stores a different number for `random`, and only
/// the first replica panics at `odd`.
#[derive(Default, Serialize, Deserialize)]
struct Uneven(Vec<String>);

impl StateMachine for Uneven {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, text: String) -> usize {
        let calls = CALLS.replace(CALLS.get() + 1);
        assert!(text != "odd" || calls > 0);
        self.0.push(if text == "random" {
            calls.to_string()
        } else {
            text
        });
        self.0.len()
    }
}

#[test]
fn a_command_with_different_effects_is_named() {
    let mut lab = Lab::new(3, 1);
    let all = [1, 2, 3].map(|id| lab.open(id, Uneven::default()));
    for text in ["a", "random"] {
        assert_eq!(
            lab.call(&all[0], async |it| it.status().await)
                .unwrap()
                .differences
                .len(),
            0
        );
        lab.add(&all[1], text).unwrap();
        lab.pass(Duration::from_millis(1300));
    }
    let differences = lab
        .call(&all[0], async |it| it.status().await)
        .unwrap()
        .differences;
    assert_eq!(
        differences[&NodeId(3)].to_string(),
        r#"command 2 from node 2 ("\x06random")"#
    );
}

#[test]
fn a_replica_that_panics_alone_waits_until_it_is_restarted() {
    let mut lab = Lab::new(3, 1);
    let all = [1, 2, 3].map(|id| lab.open(id, Uneven::default()));
    let replica = all[0].1.clone();
    lab.begin(1, async move |_| replica.apply("odd".into()).await);
    lab.pass(Duration::from_secs(3));
    let mut stalls = |on: &&_| {
        lab.call(on, async |it| it.status().await)
            .unwrap()
            .stall
            .is_some()
    };
    let (stalled, others): (Vec<_>, Vec<_>) = all.iter().partition(|it| stalls(it));
    assert_eq!(stalled.len(), 1);
    assert_eq!(lab.add(others[0], "b"), Ok(2));
    assert_eq!(
        lab.call(stalled[0], async |it| it.read_local(|it| it.0.len()).await),
        Ok(0)
    );
    let past = others.iter().map(|it| NodeId(it.0)).collect();
    assert_eq!(
        lab.skip(stalled[0], 1),
        Err(ClusterError::Refused(SkipRefusal::AppliedBy(past)))
    );
    lab.reboot(stalled[0].0);
    let again = lab.open(stalled[0].0, Uneven::default());
    assert_eq!(lab.add(&again, "c"), Ok(3));
}

#[test]
fn the_first_state_is_replicated() {
    let mut lab = Lab::new(3, 1);
    let lists = [1, 2, 3].map(|id| lab.open(id, List(vec![name(id)])));
    for list in &lists {
        assert_eq!(lab.read(list).unwrap(), ["n1"]);
    }
}

/// The next version of [`List`].
#[derive(Default, Serialize, Deserialize)]
struct Counted {
    texts: Vec<String>,
    bytes: usize,
    /// The version in force at the last command.
    version: u32,
}

impl StateMachine for Counted {
    type Command = String;
    type Reply = usize;

    const VERSION: u32 = 1;

    fn set_version(&mut self, version: u32) {
        self.version = version;
    }

    fn apply(&mut self, text: String) -> usize {
        self.bytes += text.len();
        self.texts.push(text);
        self.texts.len()
    }

    fn migrate(earlier: OldSnapshot<'_>) -> io::Result<Self> {
        let List(texts) = earlier.read()?;
        let bytes = texts.iter().map(String::len).sum();
        Ok(Self {
            texts,
            bytes,
            version: 0,
        })
    }
}

/// A changed state like [`Counted`], whose author forgot to give it a new version.
#[derive(Default, Serialize, Deserialize)]
struct Careless(Vec<(String, Option<u8>)>);

impl StateMachine for Careless {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, text: String) -> usize {
        self.0.push((text, None));
        self.0.len()
    }
}

#[test]
fn a_rolling_upgrade_needs_a_version_even_after_three_commands() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    for text in ["a", "b", "c"] {
        lab.add(&lists[0], text).unwrap();
    }
    lab.pass(Duration::from_millis(100));
    lab.reboot(1);
    assert!(matches!(
        lab.open_with(1, Careless::default(), |it| it),
        Err(OpenError::State(_))
    ));
    let first = lab.open(1, Counted::default());
    for _ in 0..20 {
        lab.add(&first, "d").unwrap();
    }
    // An old node that has lost its disk gets the snapshot of the other old one.
    lab.wipe(3);
    let old = lab.open(3, List::default());
    assert_eq!(lab.read(&old).unwrap().len(), 23);
    let _upgraded = [2, 3].map(|id| {
        lab.pass(Duration::from_secs(1));
        assert_eq!(lab.status(&first).version, 0);
        assert_eq!(
            lab.call(&first, async |it| it.read(|it| it.version).await),
            Ok(0)
        );
        lab.reboot(id);
        let new = lab.open(id, Counted::default());
        assert_eq!(lab.add(&new, "e"), Ok(22 + id as usize));
        assert_eq!(
            lab.call(&new, async |it| it.read(|it| it.bytes).await),
            Ok(22 + id as usize)
        );
        new
    });
    lab.pass(Duration::from_secs(1));
    lab.add(&first, "f").unwrap();
    assert_eq!(
        lab.call(&first, async |it| it.read(|it| it.version).await),
        Ok(1)
    );
    lab.reboot(1);
    let error = lab.open_with(1, List::default(), |it| it).err().unwrap();
    assert!(error.to_string().contains("version 1"), "{error}");
    lab.wipe(1);
    let old = lab.open(1, List::default());
    assert_eq!(lab.read(&old), Err(ReadError::Ended(Ended::Outdated(1))));
}

#[test]
fn a_node_that_is_ahead_for_long_takes_the_others_snapshots_and_can_still_go_back() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "a").unwrap();
    lab.reboot(3);
    let canary = lab.open(3, Counted::default());
    for _ in 0..45 {
        lab.add(&lists[0], &"x".repeat(400 << 10)).unwrap();
    }
    lab.until(|lab| lab.status(&canary).snapshot_bytes > 1 << 20);
    assert_eq!(
        lab.call(&canary, async |it| it.backup("/backup").await)
            .unwrap(),
        46
    );
    lab.reboot(3);
    let back = lab.open(3, List::default());
    assert_eq!(lab.add(&back, "b"), Ok(47));
}

#[test]
fn a_node_without_a_vote_that_has_missed_an_upgrade_takes_the_voters_state() {
    let mut lab = Lab::with([builder(1, 2), builder(2, 2), builder(3, 3)], 1);
    let lists = lab.lists::<3>();
    lab.until_quorate(3, 3);
    lab.add(&lists[2], "a").unwrap();
    lab.sim.crash("n3");
    for _ in 0..30 {
        lab.add(&lists[0], "a").unwrap();
    }
    let upgraded = [1, 2, 3].map(|id| {
        lab.pass(Duration::from_secs(5));
        lab.reboot(id);
        lab.open(id, Counted::default())
    });
    assert_eq!(lab.status(&upgraded[0]).version, 1);
    assert_eq!(lab.add(&upgraded[2], "b"), Ok(32));
}

#[test]
fn a_backup_on_one_node_becomes_the_state_of_a_new_cluster() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    for text in ["a", "b"] {
        lab.add(&lists[2], text).unwrap();
    }
    assert_eq!(
        lab.call(&lists[2], async |it| it.backup("/backup").await)
            .unwrap(),
        2
    );
    lab.add(&lists[2], "lost").unwrap();
    lab.reboot(3);
    let ignored = lab.open_with(3, List::default(), |it| it.restore("/backup"));
    assert_eq!(lab.read(&ignored.unwrap()).unwrap(), ["a", "b", "lost"]);
    lab.builders
        .borrow_mut()
        .insert(3, builder(3, 3).store("/new"));
    lab.reboot(3);
    lab.wipe(1);
    lab.wipe(2);
    let restored = lab.open_with(3, List::default(), |it| it.restore("/backup"));
    let ([first, _second], _third) = (lab.lists(), restored.unwrap());
    assert_eq!(lab.add(&first, "c"), Ok(3));
    assert_eq!(lab.read(&first).unwrap(), ["a", "b", "c"]);
}

#[test]
fn a_survivor_goes_on_when_it_is_forced_and_shuts_the_others_out() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    assert_eq!(lab.recover(1, [1]), Err(RecoverRefusal::HasMajority.into()));
    lab.sim.crash("n2");
    lab.sim.crash("n3");
    lab.pass(Duration::from_secs(10));
    let status = lab.call(first, async |it| it.status().await).unwrap();
    assert_eq!(
        (status.unavailability, status.awaited),
        (
            Some(UnavailabilityReason::NoMajority),
            [2, 3].map(NodeId).into()
        )
    );
    let page = lab.call(first, async |it| it.metrics().await).unwrap();
    assert!(
        page.contains("\nringwright_replica_awaited{replica=\"list\",node=\"3\"} 1\n"),
        "{page}"
    );

    lab.call(first, async |it| it.backup("/backup").await)
        .unwrap_err();
    let recovered = lab.recover(1, [1]).unwrap();
    assert_eq!(
        (recovered.commands["list"], recovered.given_up),
        (1, [2, 3].map(NodeId).into())
    );
    assert!(lab.status(first).epoch > 1 << 40);
    assert_eq!(lab.add(first, "b"), Ok(2));
    lab.reboot(2);
    assert_eq!(lab.on(2, async |node| node.ended().await), Ended::ShutOut);
    lab.wipe(2);
    let new = lab.open(2, List::default());
    lab.on(1, async |node| node.add_peer(2, "n2").await)
        .unwrap();
    assert_eq!(lab.read(&new).unwrap(), ["a", "b"]);
}

/// Each replica notices the loss by itself, and an idle replica notices it last.
#[test]
fn a_recovery_soon_after_the_loss_covers_all_replicas() {
    for delay in (0..10).map(|step| Duration::from_millis(500) * step) {
        let mut lab = Lab::new(3, 1);
        let [busy, ..] = &lab.lists::<3>();
        for id in 1..=3 {
            let declare = async |node: ReplicatedNode| node.replica("idle", List::default()).await;
            lab.on(id, declare).unwrap();
        }
        lab.until(|lab| lab.readiness(1).is_ok());
        lab.pass(Duration::from_secs(5));
        lab.add(busy, "a").unwrap();
        lab.set_cut(1, &[2, 3], true);
        lab.pass(delay);
        let recovered = lab.recover(1, [1]).unwrap();
        assert!(recovered.commands.keys().eq(["idle", "list"]), "{delay:?}");
        lab.until(|lab| lab.readiness(1).is_ok());
        assert_eq!(lab.members(1).voters, [1].map(NodeId).into(), "{delay:?}");
    }
}

/// The ring's timeout is so long that the cut changes no membership.
#[test]
fn a_recovery_that_has_timed_out_does_not_take_effect_later() {
    for (caller, other) in [(1, 2), (2, 1)] {
        let patient = |me| {
            let builder = builder(me, 5).failure_detection(FailureDetection::Patient);
            builder.token_timeout(Duration::from_secs(20))
        };
        let mut lab = Lab::with((1..=5).map(patient), 1);
        let lists = lab.lists::<5>();
        lab.until_quorate(1, 5);
        lab.add(&lists[0], "a").unwrap();
        (3..=5).for_each(|id| lab.sim.crash(name(id)));
        lab.pass(Duration::from_mins(1));
        lab.set_cut(caller, &[other], true);
        let late = lab.on(caller, async |node| node.recover([1, 2]).await);
        assert!(matches!(late, Err(ClusterError::Unknown(_))), "{late:?}");
        lab.set_cut(caller, &[other], false);
        lab.pass(Duration::from_mins(1));
        assert!(!lab.members(1).has_majority);
    }
}

#[test]
fn a_survivor_without_data_is_not_forced() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    lab.wipe(3);
    lab.until_quorate(3, 3);
    lab.pass(Duration::from_secs(1));
    lab.sim.crash("n1");
    lab.sim.crash("n2");
    let empty = lab.open(3, List::default());
    assert_eq!(
        lab.recover(3, [3]),
        Err(RecoverRefusal::NoData("list".into()).into())
    );
    lab.reboot(1);
    lab.reboot(2);
    let _others = lab.lists::<2>();
    lab.until(|lab| lab.read(&empty).is_ok_and(|it| it == ["a"]));
}

#[test]
fn nodes_that_are_shut_out_of_the_cluster_stop_all_their_replicas() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    lab.set_cut(3, &[1, 2], true);
    lab.recover(3, [3]).unwrap();
    lab.set_cut(3, &[1, 2], false);
    lab.pass(Duration::from_secs(10));
    assert_eq!(lab.add(first, "b"), Err(ApplyError::Ended(Ended::ShutOut)));
    assert_eq!(lab.on(2, async |node| node.ended().await), Ended::ShutOut);
}

#[test]
fn running_donors_replace_their_damaged_snapshots() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    for text in ["a", "b", "c", "d"] {
        lab.add(first, text).unwrap();
    }
    lab.pass(Duration::from_millis(100));
    for (id, slot) in [(1, 0), (1, 1), (2, 0), (2, 1)] {
        let (disk, path) = (
            lab.hosts.disk(&name(id)),
            format!("/data/replica-list.snapshot-{slot}"),
        );
        ringwright_runtime::host::Disk::write(&*disk, path.as_ref(), 18, b"?").unwrap();
    }
    lab.wipe(3);
    let third = lab
        .open_with(3, List::default(), |it| it.timeout(Duration::from_secs(30)))
        .unwrap();
    assert_eq!(lab.read(&third).unwrap(), ["a", "b", "c", "d"]);
}

#[test]
fn slow_disks_only_slow_a_new_term_down() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    for id in 1..=3 {
        lab.hosts
            .disk(&name(id))
            .set_sync_time(Duration::from_millis(600));
    }
    lab.sim.crash("n3");
    assert_eq!(lab.add(first, "b"), Ok(2));
}

#[test]
fn commands_go_on_while_an_empty_node_fetches_a_large_state() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    for _ in 0..6 {
        lab.add(first, &"x".repeat(600 << 10)).unwrap();
    }
    lab.wipe(3);
    let third = lab.open(3, List::default());
    lab.add(first, "a").unwrap();
    let mut during = 0;
    while !lab
        .call(&third, async |it| it.status().await)
        .unwrap()
        .serves
    {
        let began = lab.sim.elapsed();
        lab.add(first, "b").unwrap();
        assert!(lab.sim.elapsed() < began + Duration::from_millis(300));
        during += 1;
    }
    assert!(during > 20, "{during}");
    assert_eq!(lab.read(&third).unwrap().len(), 7 + during);
}

#[test]
fn a_power_failure_after_failed_syncs_is_no_damage() {
    for seed in 0..8 {
        let mut lab = Lab::new(3, seed);
        let lists = lab.lists::<3>();
        for _ in 0..20 {
            lab.add(&lists[0], "a").unwrap();
        }
        lab.hosts.disk("n3").set_failing(true);
        for _ in 0..4 {
            lab.add(&lists[0], &"b".repeat(300)).unwrap();
            lab.pass(Duration::from_millis(600));
        }
        for id in 1..=3 {
            lab.sim.crash(name(id));
        }
        lab.hosts.disk("n3").set_failing(false);
        lab.reboot(3);
        let list = lab.open(3, List::default());
        let status = lab.call(&list, async |it| it.status().await).unwrap();
        assert_eq!(status.log_condition, LogCondition::Sound, "seed {seed}");
    }
}

#[test]
fn a_skip_that_has_timed_out_does_not_take_effect_later() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "boom").unwrap_err();
    lab.reboot(2);
    lab.reboot(3);
    lab.pass(Duration::from_secs(5));
    assert!(matches!(lab.skip(first, 1), Err(ClusterError::Unknown(_))));
    let _others = [2, 3].map(|id| lab.open(id, List::default()));
    lab.pass(Duration::from_secs(5));
    assert!(lab.status(first).stall.is_some());
    lab.skip(first, 1).unwrap();
}
