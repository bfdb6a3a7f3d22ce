//! Tests that the cluster gives up no vote that a replica needs, whether the program declares the
//! replica or not, and that an operator's late call undoes nothing.

use std::time::Duration;

use ringwright::replication::{
    ApplyError, ClusterError, OpenError, PeerRefusal, RecoverRefusal, ReplicatedNode,
    UnavailabilityReason,
};
use ringwright::{NodeId, ReadinessError};
use ringwright_runtime::host::Disk;

use super::{Lab, List, builder};

const SECOND: Duration = Duration::from_secs(1);

/// Commits a command on hosts 1 to 3, and restarts them without declaring the replica.
fn write_and_undeclare(lab: &mut Lab) {
    let lists = lab.lists::<3>();
    lab.add(&lists[0], "a").unwrap();
    lab.pass(SECOND);
    (1..=3).for_each(|id| lab.reboot(id));
    lab.until(|lab| lab.readiness(1).is_ok());
}

#[test]
fn a_replica_runs_without_a_handle_and_is_declared_once() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = lab.lists::<3>();
    assert_eq!(lab.add(&first, "a"), Ok(1));
    let again = lab.open_with(2, List::default(), |it| it);
    assert!(matches!(again, Err(OpenError::AlreadyOpen)));
}

/// Declares a second replica, which every release has.
fn declare_other(lab: &mut Lab, id: u32) {
    let declare = async |node: ReplicatedNode| node.replica("other", List::default()).await;
    lab.on(id, declare).unwrap();
}

/// Gives hosts 1 and 2 wrong directories, as a rollout would. Only the first disk may be retired.
fn with_two_wrong_directories() -> Lab {
    let mut lab = Lab::new(3, 1);
    write_and_undeclare(&mut lab);
    (1..=3).for_each(|id| declare_other(&mut lab, id));
    for id in [1, 2] {
        lab.until(|lab| lab.readiness(1).is_ok());
        lab.pass(SECOND);
        lab.reboot_in(id, "/wrong");
        declare_other(&mut lab, id);
    }
    lab.pass(SECOND * 10);
    assert_eq!(
        lab.readiness(2),
        Err(ReadinessError::NeedsEarlierDisk("list".into()))
    );
    lab
}

#[test]
fn a_disk_that_an_undeclared_replica_needs_is_not_retired() {
    let mut lab = with_two_wrong_directories();
    lab.reboot_in(2, "/data");
    declare_other(&mut lab, 2);
    let [first, ..] = &lab.lists::<3>();
    lab.until(|lab| lab.read(first).is_ok_and(|list| list == ["a"]));
    lab.until(|lab| lab.readiness(2).is_ok());
}

#[test]
fn an_operator_gives_up_the_disk_that_an_undeclared_replica_needs() {
    let mut lab = with_two_wrong_directories();
    assert_eq!(
        lab.recover(2, [1, 2, 3]).unwrap().given_up,
        [2].map(NodeId).into()
    );
    lab.until(|lab| lab.readiness(2).is_ok() && lab.members(1).voters.len() == 3);
    assert!(lab.files(3).contains(&"log".into()));
}

#[test]
fn a_peer_that_an_undeclared_replica_needs_is_only_removed_after_a_recovery() {
    let mut lab = Lab::with([1, 2, 3, 4].map(|me| builder(me, me.max(3))), 1);
    write_and_undeclare(&mut lab);
    lab.on(1, async |node| node.replace_peer(3, 4, "n4").await)
        .unwrap();
    lab.sim.crash("n3");
    assert_eq!(
        lab.remove_peer(1, 2),
        Err(PeerRefusal::OnlyCopy(NodeId(2), "list".into()).into())
    );
    // A replacement meets the same refusal only after it has added its new peer.
    let replaced = lab.on(1, async |node| node.replace_peer(2, 4, "n4").await);
    let refusal = PeerRefusal::OnlyCopy(NodeId(2), "list".into());
    assert_eq!(replaced, Err(ClusterError::Incomplete(refusal)));
    assert_eq!(
        lab.recover(1, [1, 4]),
        Err(RecoverRefusal::HasMajority.into())
    );
    lab.sim.crash("n2");
    assert_eq!(
        lab.recover(1, [1, 4]).unwrap().given_up,
        [2].map(NodeId).into()
    );
    lab.remove_peer(1, 2).unwrap();
}

#[test]
fn a_new_disk_is_no_voter_until_it_has_the_declared_replicas() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    lab.wipe(3);
    lab.pass(SECOND * 5);
    assert_eq!(lab.members(1).voters, [1, 2].map(NodeId).into());
    lab.open(3, List::default());
    lab.until(|lab| lab.members(1).voters.len() == 3);
}

#[test]
fn a_peer_stays_while_the_disk_of_another_voter_is_full() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    lab.hosts.disk("n2").set_full(true);
    lab.add(first, &"x".repeat(1 << 20)).unwrap();
    lab.pass(SECOND * 3);
    assert_eq!(
        lab.remove_peer(1, 3),
        Err(PeerRefusal::Needed(NodeId(3)).into())
    );
    assert_eq!(lab.add(first, "b"), Ok(3));
    lab.remove_peer(1, 2).unwrap();
}

/// Node 3 loses its links just as it adds or removes a peer. The operator then decides otherwise.
#[test]
fn a_late_change_of_the_peers_undoes_no_later_decision() {
    for (adds, millis) in [true, false]
        .into_iter()
        .flat_map(|adds| (1..8).map(move |millis| (adds, millis)))
    {
        let mut lab = Lab::new(3, 1);
        lab.until_quorate(3, 3);
        let change = |lab: &Lab, caller, adds| {
            lab.begin(caller, async move |node| {
                if adds {
                    node.add_peer(4, "n4").await
                } else {
                    node.remove_peer(4).await
                }
            })
        };
        let early = change(&lab, 1, !adds);
        lab.finish(early).unwrap();
        let _late = change(&lab, 3, adds);
        lab.pass(Duration::from_millis(millis));
        lab.set_cut(3, &[1, 2], true);
        lab.pass(SECOND * 6);
        let decision = change(&lab, 1, !adds);
        lab.finish(decision).unwrap();
        lab.set_cut(3, &[1, 2], false);
        lab.until_quorate(3, 3);
        lab.pass(SECOND);
        assert_eq!(
            lab.members(1).addresses.contains_key(&NodeId(4)),
            !adds,
            "{millis} ms"
        );
    }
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
        let removed = lab.remove_peer(caller, 3);
        assert_eq!(
            removed,
            Err(ClusterError::Refused(PeerRefusal::Needed(NodeId(3))))
        );
        assert_eq!(lab.add(&lists[0], "b"), Ok(2));
    }
}

#[test]
fn a_replica_whose_files_are_all_missing_is_only_created_again_from_a_backup() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    lab.call(first, async |it| it.backup("/backup").await)
        .unwrap();
    lab.pass(SECOND);
    (1..=3).for_each(|id| lab.remove_list_files(id));
    let [first, _second, third] = &lab.lists::<3>();
    let refused = lab.add(first, "b");
    assert!(
        matches!(refused, Err(ApplyError::Unavailable(it)) if it.unavailability == Some(UnavailabilityReason::NoLogs))
    );
    assert_eq!(
        lab.recover(1, [1, 2, 3]),
        Err(RecoverRefusal::NoData("list".into()).into())
    );
    lab.reboot(1);
    lab.open_with(1, List::default(), |it| it.restore("/backup"))
        .unwrap();
    assert_eq!(lab.recover(2, [1, 2, 3]).unwrap().commands["list"], 1);
    assert_eq!(lab.add(third, "b"), Ok(2));
}

#[test]
fn a_damaged_replica_that_a_new_cluster_has_no_record_of_is_recovered_from_a_backup() {
    let mut lab = Lab::single(1);
    let [list] = &lab.lists();
    lab.add(list, "a").unwrap();
    lab.call(list, async |it| it.backup("/backup").await)
        .unwrap();
    lab.sim.crash("n1");
    let disk = lab.hosts.disk("n1");
    disk.corrupt("/data/replica-list.log", |log| log[40] ^= 1);
    for (path, _) in disk.backup().iter() {
        if path.to_string_lossy().contains("ringwright.cluster") {
            Disk::remove(&*disk, path).unwrap();
        }
    }
    disk.flush();
    lab.reboot(1);
    let restored = lab.open_with(1, List::default(), |it| it.restore("/backup"));
    lab.on(1, async |node| node.bootstrap().await).unwrap();
    lab.pass(SECOND * 5);
    assert_eq!(lab.recover(1, [1]).unwrap().commands["list"], 1);
    assert_eq!(lab.read(&restored.unwrap()).unwrap(), ["a"]);
}
