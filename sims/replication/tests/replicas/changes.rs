//! Tests of the stream of a replica's changes.

use std::time::Duration;

use ringwright::replication::{Changes, ChangesError, ReplicatedNode};

use super::{Lab, List};

/// Returns the indices and commands that a reader can have without waiting.
fn drain(changes: &mut Changes<List>) -> Result<Vec<(u64, String)>, ChangesError> {
    let next = || changes.try_next().transpose();
    std::iter::from_fn(next)
        .map(|it| it.map(|it| (it.index, it.command)))
        .collect()
}

#[test]
fn a_panic_neither_repeats_nor_loses_a_change() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.read(&lists[2]).unwrap();
    let [mut quick, mut slow] = [(); 2].map(|()| lists[2].1.changes(0));
    lab.add(&lists[2], "a").unwrap();
    assert_eq!(drain(&mut quick), Ok(vec![(1, "a".into())]));
    lab.add(&lists[1], "boom").unwrap_err();
    lab.skip(&lists[0], 2).unwrap();
    lab.add(&lists[2], "b").unwrap();
    assert_eq!(drain(&mut quick), Ok(vec![(3, "b".into())]));
    assert_eq!(drain(&mut slow), Ok(vec![(1, "a".into()), (3, "b".into())]));
}

#[test]
fn a_reader_that_is_too_far_behind_is_told_where_the_changes_begin() {
    let mut lab = Lab::single(1);
    let list = lab
        .open_with(1, List::default(), |it| it.history(200))
        .unwrap();
    for text in ["a", "b", "c"] {
        lab.add(&list, text).unwrap();
    }
    assert_eq!(
        drain(&mut list.1.changes(0)),
        Err(ChangesError::Behind { available_after: 1 })
    );
    assert_eq!(drain(&mut list.1.changes(1)).unwrap().len(), 2);
    assert_eq!(drain(&mut list.1.changes(9)), Ok(Vec::new()));
}

#[test]
fn a_node_that_has_fetched_a_snapshot_does_not_skip_changes_silently() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    for _ in 0..30 {
        lab.add(&lists[0], "a").unwrap();
    }
    lab.pass(Duration::from_secs(1));
    lab.wipe(3);
    let third = lab.open(3, List::default());
    let mut changes = third.1.changes(0);
    assert_eq!(lab.read(&third).unwrap().len(), 30);
    assert!(matches!(
        drain(&mut changes),
        Err(ChangesError::Behind { .. })
    ));
}

#[test]
fn a_reader_gets_the_last_changes_of_an_ended_replica_and_then_its_end() {
    let mut lab = Lab::single(1);
    let [list] = lab.lists();
    lab.add(&list, "a").unwrap();
    let mut changes = list.1.changes(0);
    let read = async move |node: ReplicatedNode| {
        node.shutdown().await;
        (
            changes.next().await.map(|it| it.reply),
            changes.next().await.err(),
        )
    };
    assert_eq!(lab.on(1, read), (Ok(1), Some(ChangesError::Ended)));
}

#[test]
fn a_node_that_was_a_little_behind_gets_the_commands_that_snapshots_have_replaced() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    lab.add(&lists[2], "a").unwrap();
    lab.pass(Duration::from_secs(1));
    lab.sim.crash(super::name(3));
    // A young replica makes several snapshots during these commands.
    for _ in 0..70 {
        lab.add(&lists[0], "b").unwrap();
    }
    lab.reboot(3);
    let third = lab.open(3, List::default());
    assert_eq!(lab.read(&third).unwrap().len(), 71);
    assert_eq!(drain(&mut third.1.changes(1)).unwrap().len(), 70);
}

#[test]
fn a_reader_from_before_a_restore_is_told_of_each_new_epoch() {
    let mut lab = Lab::single(1);
    let [mut list] = lab.lists();
    lab.call(&list, async |it| it.backup("/backup").await)
        .unwrap();
    for _ in 0..2 {
        lab.add(&list, "undone").unwrap();
        let undone = lab.status(&list).commands;
        list = lab.restore_alone(List::default());
        let mut old = list.1.changes(undone);
        let (epoch, ()) = lab
            .call(&list, async |it| it.read_indexed(|_| ()).await)
            .unwrap();
        assert_eq!(lab.add(&list, "new"), Ok(1));
        assert_eq!(drain(&mut old), Err(ChangesError::NewEpoch(epoch)));
        assert_eq!(
            drain(&mut list.1.changes(epoch)),
            Ok(vec![(epoch + 1, "new".into())])
        );
    }
}
