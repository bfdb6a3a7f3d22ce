//! The recipes of `docs/embedding/deploying.md`, step by step. Each host is a pod, and its disk is
//! the pod's volume.

use std::time::Duration;

use ringwright::Builder;
use ringwright::NodeId;
use ringwright::replication::{ApplyError, Replicated, UnavailabilityReason};
use ringwright_node::unstable::coordination::replica::format::backup::Manifest;
use ringwright_runtime::host::Disk;

use super::{HostReplica, Lab, List, builder, name};

/// Returns the settings of a pod. All pods have the first three in their lists, and themselves.
fn pod(me: u32) -> Builder<Replicated> {
    let peers = (1..=3).chain((me > 3).then_some(me));
    builder(me, 3)
        .peers(peers.map(|id| (id, name(id))))
        .bootstrap_on_request()
}

/// Returns three pods that an operator has made a cluster, and four that don't run yet.
fn founded() -> (Lab, [HostReplica<List>; 3]) {
    let mut lab = Lab::with((1..=7).map(pod), 1);
    (4..=7).for_each(|id| lab.sim.crash(name(id)));
    let lists = lab.lists();
    assert!(is_unfounded(&mut lab, &lists[0]));
    lab.on(2, async |node| node.bootstrap().await.unwrap());
    assert_eq!(lab.add(&lists[0], "a"), Ok(1));
    (lab, lists)
}

fn is_unfounded(lab: &mut Lab, on: &HostReplica<List>) -> bool {
    matches!(lab.add(on, "lost"), Err(ApplyError::Unavailable(it)) if it.unavailability == Some(UnavailabilityReason::NotFounded))
}

#[test]
fn scale_up_and_down() {
    let (mut lab, lists) = founded();
    let added = [4, 5, 6, 7].map(|id| {
        lab.reboot(id);
        let list = lab.open(id, List::default());
        lab.until(|lab| lab.read(&list).is_ok());
        lab.on(1, async move |node| {
            node.add_peer(id, name(id)).await.unwrap();
        });
        list
    });
    // The new pods are a majority by themselves.
    (1..=3).for_each(|id| lab.sim.crash(name(id)));
    lab.until_quorate(4, 4);
    assert_eq!(lab.add(&added[0], "b"), Ok(2));
    (1..=3).for_each(|id| lab.reboot(id));
    drop(lists);
    let [first, _second, _third] = lab.lists();
    lab.until_quorate(1, 7);

    for id in [7, 6, 5, 4] {
        lab.on(1, async move |node| node.remove_peer(id).await.unwrap());
        lab.sim.crash(name(id));
    }
    lab.sim.crash("n3");
    lab.until_quorate(1, 2);
    assert_eq!(lab.add(&first, "c"), Ok(3));

    // A pod that is added again may find its old volume.
    lab.reboot(4);
    let fourth = lab.open(4, List::default());
    lab.until(|lab| lab.read(&fourth).is_ok());
    lab.on(1, async |node| node.add_peer(4, "n4").await.unwrap());
    assert_eq!(lab.add(&fourth, "d"), Ok(4));
}

#[test]
fn replace_one_machine_after_the_other() {
    let (mut lab, _lists) = founded();
    let new = [1, 2, 3].map(|id| {
        lab.wipe(id);
        let list = lab.open(id, List::default());
        lab.until(|lab| {
            lab.call(&list, async |it| it.status().await)
                .is_ok_and(|it| it.serves && it.has_vote)
        });
        lab.until_quorate(id, 3);
        lab.pass(Duration::from_secs(1));
        list
    });
    assert_eq!(lab.add(&new[0], "b"), Ok(2));
    let candidacy = lab.lead(1);
    lab.until(|lab| lab.leads(1, &candidacy));
}

#[test]
fn restore_with_a_setting_that_stays() {
    let (mut lab, mut lists) = founded();
    lab.call(&lists[0], async |it| it.backup("/backup").await)
        .unwrap();
    // The backup is from a cluster whose clocks were ten years ahead.
    let mut backup = lab.hosts.disk("n1").read("/backup".as_ref()).unwrap();
    let mut manifest = Manifest::decode(&backup).unwrap();
    manifest.token += 10 * 365 * 86_400_000_000;
    backup[16..512].copy_from_slice(&manifest.encode());
    let open = |lab: &mut Lab, id| {
        lab.open_with(id, List::default(), |it| it.restore("/backup"))
            .unwrap()
    };
    let mut last_token = manifest.token;
    for _ in 0..2 {
        for id in 1..=3 {
            lab.wipe(id);
            lab.hosts
                .disk(&name(id))
                .write("/backup".as_ref(), 0, &backup)
                .unwrap();
        }
        lists = [1, 2, 3].map(|id| open(&mut lab, id));
        assert!(is_unfounded(&mut lab, &lists[0]));
        lab.on(1, async |node| node.bootstrap().await.unwrap());
        assert_eq!(lab.add(&lists[1], "b"), Ok(2));
        let token = lab.on(1, async |node| {
            node.campaign("indexer")
                .await
                .unwrap()
                .elected()
                .await
                .unwrap()
                .token()
        });
        assert!(std::mem::replace(&mut last_token, token) < token);
    }

    assert_eq!(lab.read(&lists[0]).unwrap(), ["a", "b"]);

    // A pod restarts, and another loses its volume together with the backup.
    lab.reboot(2);
    let second = open(&mut lab, 2);
    assert_eq!(lab.read(&second).unwrap(), ["a", "b"]);
    lab.wipe(3);
    let third = open(&mut lab, 3);
    assert_eq!(lab.read(&third).unwrap(), ["a", "b"]);
}

#[test]
fn a_missing_backup_creates_no_empty_replica() {
    let mut lab = Lab::new(3, 1);
    let lists = [1, 2, 3].map(|id| {
        lab.open_with(id, List::default(), |it| it.restore("/typo"))
            .unwrap()
    });
    let refused = lab.add(&lists[0], "a");
    assert!(
        matches!(refused, Err(ApplyError::Unavailable(it)) if it.unavailability == Some(UnavailabilityReason::NoBackup(NodeId(1))))
    );
}
