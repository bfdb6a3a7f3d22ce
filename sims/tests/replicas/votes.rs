//! Tests that votes follow the data of all replicas, open or not, and that only an explicit call deletes a replica.

use std::time::Duration;

use ringwright::replica::{ApplyError, UnavailabilityReason};
use ringwright::{ClusterError, Ended, Refusal};
use tokio::time::timeout;

use super::{Lab, List, builder};

const SECOND: Duration = Duration::from_secs(1);

/// Commits a command on hosts 1 to 3, and closes the replica.
fn write_and_close(lab: &mut Lab) {
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "a").unwrap();
    lab.pass(SECOND);
}

#[test]
fn a_closed_replica_holds_up_a_replacement_and_is_named() {
    let mut lab = Lab::with([1, 2, 3, 4].map(|me| builder(me, me.max(3))), 1);
    write_and_close(&mut lab);
    let replace = |lab: &mut Lab| lab.on(1, async |node| node.replace_peer(3, 4, "n4").await);
    assert!(
        matches!(replace(&mut lab), Err(ClusterError::Unknown(it)) if it.replicas.contains("list"))
    );
    assert_eq!(lab.members(1).voters, [1, 2, 3].into());
    let lists = lab.lists::<4>();
    replace(&mut lab).unwrap();
    lab.sim.crash("n3");
    lab.sim.crash("n1");
    assert_eq!(lab.add(&lists[3], "b"), Ok(2));
}

#[test]
fn a_new_disk_is_no_voter_until_it_has_the_closed_replicas() {
    let mut lab = Lab::new(3, 1);
    write_and_close(&mut lab);
    lab.wipe(3);
    let is_listed = lab.on(3, async |node| {
        let mut members = node.watch_members().await.unwrap();
        timeout(SECOND * 5, members.wait_for(|it| it.voters.contains(&3)))
            .await
            .is_ok()
    });
    assert!(!is_listed);
    let members = lab.members(1);
    assert_eq!(members.voters, [1, 2].into());
    assert!(members.awaited_replicas[&3].contains("list"));
    let _lists = lab.lists::<3>();
    lab.until(|lab| lab.members(1).voters.len() == 3);
}

#[test]
fn a_peer_stays_while_a_replica_with_its_own_voters_needs_it() {
    let mut lab = Lab::new(3, 1);
    let [second, third] = [2, 3].map(|id| {
        lab.open_with(id, List::default(), |it| it.among([3]))
            .unwrap()
    });
    lab.add(&third, "a").unwrap();
    let remove = |lab: &mut Lab| {
        lab.on(1, async |node| {
            timeout(SECOND * 5, node.remove_peer(3)).await
        })
    };
    remove(&mut lab).unwrap_err();
    lab.call(&second, async |it| it.add(2).await.and(it.remove(3).await))
        .unwrap();
    assert_eq!(remove(&mut lab), Ok(Ok(())));
}

/// For a while, the cluster still counts the failed node as running.
#[test]
fn a_peer_stays_if_another_voter_has_just_failed() {
    for (caller, is_paused) in [(1, true), (1, false), (3, true), (3, false)] {
        let mut lab = Lab::new(3, 1);
        let lists = lab.lists::<3>();
        lab.add(&lists[0], "a").unwrap();
        lab.pass(SECOND);
        if is_paused {
            lab.hosts.pause("n2");
        } else {
            lab.sim.crash("n2");
        }
        let removed = lab.on(caller, async |node| node.remove_peer(3).await);
        assert_eq!(removed, Err(ClusterError::Refused(Refusal::Needed(3))));
        assert_eq!(lab.add(&lists[0], "b"), Ok(2));
    }
}

#[test]
fn a_replica_whose_files_are_all_missing_is_not_created_again() {
    let mut lab = Lab::new(3, 1);
    write_and_close(&mut lab);
    let mistaken = [1, 2, 3].map(|id| {
        lab.open_with(id, List::default(), |it| it.store("/other"))
            .unwrap()
    });
    let refused = lab.add(&mistaken[0], "b");
    assert!(
        matches!(refused, Err(ApplyError::Unavailable(it)) if it.unavailability == Some(UnavailabilityReason::NoLogs))
    );
    drop(mistaken);
    let lists = lab.lists::<3>();
    assert_eq!(lab.add(&lists[0], "b"), Ok(2));
}

#[test]
fn a_deletion_reaches_open_replicas_closed_replicas_and_stopped_nodes() {
    let mut lab = Lab::new(3, 1);
    write_and_close(&mut lab);
    let [open] = lab.lists();
    lab.sim.crash("n3");
    lab.on(2, async |node| node.delete_replica("list").await)
        .unwrap();
    assert_eq!(lab.add(&open, "b"), Err(ApplyError::Ended(Ended::Deleted)));
    lab.reboot(3);
    lab.until(|lab| (1..=3).all(|id| lab.files(id).is_empty()));
    let lists = lab.lists::<3>();
    assert_eq!(lab.add(&lists[2], "b"), Ok(1));
    // Each start looks for the files of the deleted replica again.
    (1..=3).for_each(|id| lab.reboot(id));
    lab.pass(SECOND * 5);
    let lists = lab.lists::<3>();
    assert_eq!(lab.read(&lists[0]).unwrap(), ["b"]);
}
