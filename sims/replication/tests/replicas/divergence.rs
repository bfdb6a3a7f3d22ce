//! Tests that states which differ are noticed, and don't spread to a replaced member.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ringwright::replication::{ApplyError, NotReady, PeerRefusal, StateMachine, WithStorage};
use ringwright::{NodeId, ReadinessError};
use serde::{Deserialize, Serialize};

use super::own_store::{Database, text};
use super::{HostReplica, Lab};

/// Returns three stores with one command, after which the sequencer's store was damaged. The
/// sequencer comes first.
fn with_damaged_sequencer(
    lab: &mut Lab,
    databases: &[Database; 3],
) -> [HostReplica<WithStorage<Database>>; 3] {
    let mut all = [1, 2, 3].map(|id| lab.open(id, WithStorage(databases[id as usize - 1].clone())));
    lab.add(&all[0], "a").unwrap();
    lab.pass(Duration::from_secs(11));
    let at = lab.status(&all[0]).sequencer.unwrap().0 as usize - 1;
    databases[at].damage();
    all.rotate_left(at);
    all
}

fn replace(lab: &mut Lab, id: u32) -> HostReplica<WithStorage<Database>> {
    lab.wipe(id);
    let new = lab.open(id, WithStorage(Database::default()));
    lab.pass(Duration::from_secs(5));
    new
}

#[test]
fn a_store_that_the_others_outnumber_gives_no_snapshot_and_no_backup() {
    let databases = <[Database; 3]>::default();
    let mut lab = Lab::new(3, 1);
    let [bad, good, third] = with_damaged_sequencer(&mut lab, &databases);
    lab.add(&bad, "b").unwrap();
    lab.pass(Duration::from_secs(11));
    assert!(lab.status(&bad).is_in_doubt && !lab.status(&good).is_in_doubt);
    lab.reboot(bad.0);
    let bad = lab.open(bad.0, WithStorage(databases[bad.0 as usize - 1].clone()));
    lab.call(&bad, async |it| it.backup("/backup").await)
        .unwrap_err();
    let _replaced = [third.0, bad.0].map(|id| {
        let new = replace(&mut lab, id);
        assert_eq!(text(&mut lab, &new), "ab");
        new
    });
    assert!(lab.status(&good).differences.is_empty());
}

#[test]
fn an_outvoted_node_answers_nothing_owns_nothing_and_counts_as_no_healthy_voter() {
    let databases = <[Database; 3]>::default();
    let mut lab = Lab::new(3, 1);
    let [mut bad, good, third] = with_damaged_sequencer(&mut lab, &databases);
    let candidacy = lab.lead(bad.0);
    lab.add(&good, "b").unwrap();
    lab.pass(Duration::from_secs(16));
    assert!(!lab.leads(bad.0, &candidacy));
    for _ in 0..2 {
        let why = ReadinessError::Replica("list".into(), NotReady::WrongState);
        assert_eq!(
            (lab.readiness(bad.0), lab.readiness(good.0)),
            (Err(why), Ok(()))
        );
        let errors = lab.call(&bad, async |replica| {
            [
                replica.read(|_| 0).await.map_err(ApplyError::from),
                replica.read_local(|_| 0).await.map_err(ApplyError::from),
                replica.apply("c".into()).await,
            ]
        });
        assert_eq!(errors, [const { Err(ApplyError::WrongState) }; 3]);
        assert_eq!(
            lab.remove_peer(good.0, third.0),
            Err(PeerRefusal::Needed(NodeId(third.0)).into())
        );
        lab.reboot(bad.0);
        bad = lab.open(bad.0, WithStorage(databases[bad.0 as usize - 1].clone()));
        lab.pass(Duration::from_secs(3));
    }
    lab.remove_peer(good.0, bad.0).unwrap();
}

#[test]
fn an_operator_decides_between_two_stores_whose_difference_only_a_replacement_shows() {
    let mut lab = Lab::new(3, 1);
    let [bad, good, third] = with_damaged_sequencer(&mut lab, &Default::default());
    let new = replace(&mut lab, third.0);
    assert!(
        lab.status(&bad).is_in_doubt && lab.status(&good).is_in_doubt && !lab.status(&new).serves
    );
    good.1.recovery().trust_local_state();
    lab.pass(Duration::from_secs(20));
    assert_eq!(text(&mut lab, &new), "a");
}

/// A list whose `apply` rotates it by another amount in each call with the text `shuffle`.
#[derive(Serialize, Deserialize)]
struct Shuffled(Vec<String>);

impl StateMachine for Shuffled {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, text: String) -> usize {
        static CALLS: AtomicUsize = AtomicUsize::new(0);
        if text == "shuffle" {
            self.0.rotate_left(CALLS.fetch_add(1, Ordering::Relaxed));
        }
        0
    }
}

#[test]
fn another_order_is_noticed_in_a_large_state_while_commands_go_on() {
    let mut lab = Lab::new(3, 1);
    let all = [1, 2, 3].map(|id| {
        lab.open(
            id,
            Shuffled((0..1000).map(|it| format!("{it:1500}")).collect()),
        )
    });
    for (text, differing) in [("a", 0), ("shuffle", 2)] {
        lab.add(&all[0], text).unwrap();
        let end = lab.sim.elapsed() + Duration::from_secs(2);
        while lab.sim.elapsed() < end {
            lab.add(&all[0], "a").unwrap();
        }
        assert_eq!(lab.status(&all[0]).differences.len(), differing);
    }
}
