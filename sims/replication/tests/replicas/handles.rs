//! What dropped futures and handles leave behind, and what errors say.

use std::io;
use std::time::Duration;

use ringwright::Node;
use ringwright::group::Event;
use ringwright::replication::{ApplyError, Effect, ReplicatedNode};
use tokio::time::timeout;

use super::{Lab, List, name};

#[test]
fn a_candidacy_ends_with_its_last_handle() {
    let mut lab = Lab::new(3, 1);
    lab.until_quorate(1, 3);
    let term = lab.on(1, async |node| {
        let _other = node.campaign("indexer").await.unwrap();
        node.campaign("indexer")
            .await
            .unwrap()
            .elected()
            .await
            .unwrap()
    });
    let second = lab.lead(2);
    lab.pass(Duration::from_secs(1));
    assert!(!lab.leads(2, &second), "a term keeps its candidacy");
    drop(term);
    lab.pass(Duration::from_millis(100));
    assert!(lab.leads(2, &second));
}

#[test]
fn a_dropped_future_leaves_no_offer_and_no_replica() {
    let mut lab = Lab::new(3, 1);
    lab.until_quorate(1, 3);
    lab.on(1, async |node| {
        // Each future is polled once.
        drop(timeout(Duration::ZERO, node.campaign("indexer")).await);
        drop(timeout(Duration::ZERO, node.shards("shards", 0..4)).await);
        drop(timeout(Duration::ZERO, node.replica("list", List::default())).await);
    });
    let second = lab.lead(2);
    let shards = lab.on(2, async |node| node.shards("shards", 0..4).await.unwrap());
    lab.pass(Duration::from_secs(1));
    assert!(lab.leads(2, &second));
    assert_eq!(lab.on(2, async move |_| shards.owned().len()), 4);
    let [first, ..] = &lab.lists::<3>();
    assert_eq!(lab.add(first, "a"), Ok(1));
}

#[test]
fn with_full_disks_the_error_names_the_disks() {
    let mut lab = Lab::new(3, 1);
    let [first, ..] = &lab.lists::<3>();
    lab.add(first, "a").unwrap();
    for id in 1..=3 {
        lab.hosts.disk(&name(id)).set_full(true);
    }
    let error = lab.add(first, &"x".repeat(1 << 20)).unwrap_err();
    assert_eq!(error.effect(), Effect::Unknown);
    // After a new ring, the replica can't even begin a term.
    lab.sim.partition("n1", "n2");
    lab.sim.partition("n1", "n3");
    lab.pass(Duration::from_secs(1));
    lab.sim.repair("n1", "n2");
    lab.sim.repair("n1", "n3");
    lab.pass(Duration::from_secs(10));
    let error = lab.add(first, "b").unwrap_err();
    let ApplyError::Unavailable(waiting) = &error else {
        panic!("{error}");
    };
    assert_eq!(
        (error.effect(), waiting.disk_error),
        (Effect::None, Some(io::ErrorKind::StorageFull))
    );
    assert_eq!(
        error.to_string(),
        "timeout: nothing was changed; this node can't write its log: no storage space; waiting for the disk or the program of nodes 1, 2, 3"
    );
}

/// Node 3 stands still while node 1 restarts, so it learns of the loss and the return in one ring.
#[test]
fn a_session_sees_a_node_without_a_directory_leave_and_join() {
    let peers = || (1..=3).map(|id| (id, name(id)));
    let nodes = (1..=3).map(|me| Node::builder(me).replication().key([7; 32]).peers(peers()));
    let mut lab = Lab::with(nodes, 1);
    lab.until_quorate(3, 3);
    let join = async |node: ReplicatedNode| node.join_group("chat").await.unwrap();
    let old = lab.on(1, join);
    lab.pass(Duration::from_secs(1));
    let mut session = lab.on(3, join);
    lab.pass(Duration::from_secs(1));
    lab.hosts.pause(&name(3));
    lab.reboot(1);
    let _sessions = (old, lab.on(1, join));
    lab.pass(Duration::from_secs(10));
    lab.hosts.resume(&name(3));
    lab.pass(Duration::from_secs(10));
    let memberships = lab.on(3, async move |_| {
        let mut memberships = Vec::new();
        while let Ok(Ok(Event::Membership { members, .. })) =
            timeout(Duration::from_secs(1), session.recv()).await
        {
            memberships.push(
                members
                    .iter()
                    .map(|member| member.node.0)
                    .collect::<Vec<_>>(),
            );
        }
        memberships
    });
    assert_eq!(memberships, [&[1, 3][..], &[3], &[1, 3]]);
}
