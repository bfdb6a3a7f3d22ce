//! Tests of the agreed time and of timers. That time never runs fast is a property of the search:
//! see `ledger.rs`.

use std::time::Duration;

use ringwright::replication::StateMachine;
use serde::{Deserialize, Serialize};

use super::{HostReplica, Lab, name};

const SECOND: Duration = Duration::from_secs(1);

/// A key with a time to live. The command `Some` sets that time, and `None` is the timer's command.
#[derive(Default, Serialize, Deserialize)]
struct Key {
    /// The agreed time.
    now: Duration,
    /// When the key expires.
    until: Option<Duration>,
    /// The number of the timer's commands.
    wakeups: u32,
}

impl StateMachine for Key {
    type Command = Option<Duration>;
    /// The agreed time.
    type Reply = Duration;

    fn set_time(&mut self, now: Duration) {
        self.now = now;
    }

    fn timer(&self) -> Option<(Duration, Option<Duration>)> {
        assert!(self.until != Some(Duration::MAX), "a bug");
        Some((self.until?, None))
    }

    fn apply(&mut self, ttl: Option<Duration>) -> Duration {
        self.wakeups += u32::from(ttl.is_none());
        self.until = ttl
            .map(|ttl| self.now.saturating_add(ttl))
            .or(self.until.filter(|it| *it > self.now));
        self.now
    }
}

fn open(lab: &mut Lab) -> [HostReplica<Key>; 3] {
    [1, 2, 3].map(|id| lab.open(id, Key::default()))
}

fn set(lab: &mut Lab, on: &HostReplica<Key>, ttl: Duration) -> Duration {
    lab.call(on, async move |it| it.apply(Some(ttl)).await)
        .unwrap()
}

/// Returns whether the key is alive, and how often it was woken.
fn look(lab: &mut Lab, on: &HostReplica<Key>) -> (bool, u32) {
    lab.call(on, async |it| {
        it.read(|it| (it.until.is_some(), it.wakeups)).await
    })
    .unwrap()
}

#[test]
fn a_key_expires_on_time_and_with_one_command_although_the_sequencer_is_lost() {
    let mut lab = Lab::new(3, 1);
    let keys = open(&mut lab);
    set(&mut lab, &keys[0], 30 * SECOND);
    lab.pass(19 * SECOND);
    let status = lab.call(&keys[0], async |it| it.status().await).unwrap();
    let lost = status.sequencer.unwrap().0;
    lab.sim.crash(name(lost));
    let other = &keys[lost as usize % 3];
    lab.pass(11 * SECOND);
    assert_eq!(look(&mut lab, other), (true, 0));
    lab.pass(SECOND);
    assert_eq!(look(&mut lab, other), (false, 1));
}

#[test]
fn frequent_restarts_of_all_nodes_do_not_keep_a_key_alive() {
    let mut lab = Lab::new(3, 1);
    let mut keys = open(&mut lab);
    set(&mut lab, &keys[0], 25 * SECOND);
    for _ in 0..3 {
        assert!(look(&mut lab, &keys[0]).0);
        lab.pass(12 * SECOND);
        for id in 1..=3 {
            lab.reboot(id);
        }
        keys = open(&mut lab);
    }
    assert!(!look(&mut lab, &keys[0]).0);
}

#[test]
fn a_restored_replica_continues_the_time_and_the_timer_of_its_backup() {
    let mut lab = Lab::single(1);
    let key = lab.open(1, Key::default());
    lab.pass(20 * SECOND);
    let before = set(&mut lab, &key, 3 * SECOND);
    lab.call(&key, async |it| it.backup("/backup").await)
        .unwrap();
    let copy = lab.restore_alone(Key::default());
    assert_eq!(look(&mut lab, &copy), (true, 0));
    lab.pass(4 * SECOND);
    assert_eq!(look(&mut lab, &copy), (false, 1));
    assert!(set(&mut lab, &copy, SECOND) > before + 3 * SECOND);
}

#[test]
fn a_replica_outlasts_a_panic_of_its_timer() {
    let mut lab = Lab::new(3, 1);
    let keys = open(&mut lab);
    set(&mut lab, &keys[0], Duration::MAX);
    set(&mut lab, &keys[1], SECOND);
    lab.pass(2 * SECOND);
    assert_eq!(look(&mut lab, &keys[2]), (false, 1));
}

/// A state whose timer is always due, because no command changes it.
#[derive(Serialize, Deserialize)]
struct Faulty;

impl StateMachine for Faulty {
    /// True for the timer's command.
    type Command = bool;
    type Reply = ();

    fn timer(&self) -> Option<(Duration, bool)> {
        Some((Duration::ZERO, true))
    }

    fn apply(&mut self, _: bool) {}
}

#[test]
fn a_timer_that_stays_due_is_repeated_slowly() {
    let mut lab = Lab::new(3, 1);
    let all = [1, 2, 3].map(|id| lab.open(id, Faulty));
    lab.pass(5 * SECOND);
    lab.call(&all[0], async |it| it.apply(false).await).unwrap();
    let status = lab.call(&all[0], async |it| it.status().await).unwrap();
    assert!((4..20).contains(&status.commands), "{status:?}");
}
