//! Tests of commands that are repeated under their request ids.

use std::time::Duration;

use ringwright::replication::ApplyError;

use super::{Lab, List, name};

#[test]
fn a_command_whose_outcome_is_unknown_gets_its_reply_on_any_node_and_after_restarts() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    let id = lab.request_id(&lists[1]);
    // The command gets out, but no answer comes back.
    for other in [1, 3] {
        lab.sim.partition_oneway(name(other), name(2));
    }
    assert!(matches!(
        lab.add_once(&lists[1], id, "a"),
        Err(ApplyError::Unknown(_))
    ));
    assert_eq!(lab.add(&lists[0], "b"), Ok(2));
    assert_eq!(lab.add_once(&lists[2], id, "a"), Ok(1));
    for other in [1, 3] {
        lab.sim.repair(name(other), name(2));
    }
    // These commands cause snapshots, so the id must survive in a snapshot too.
    for _ in 0..30 {
        lab.add(&lists[0], "c").unwrap();
    }
    lab.pass(Duration::from_secs(5));
    lab.reboot(1);
    lab.reboot(2);
    lab.wipe(3);
    for list in &lab.lists::<3>() {
        assert_eq!(lab.add_once(list, id, "a"), Ok(1));
        assert_eq!(lab.read(list).unwrap().len(), 32);
    }
}

#[test]
fn an_id_belongs_to_its_first_command_even_if_that_has_panicked() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    let id = lab.request_id(&lists[0]);
    lab.add_once(&lists[0], id, "boom").unwrap_err();
    lab.skip(&lists[1], 1).unwrap();
    for list in &lists {
        assert_eq!(lab.add_once(list, id, "boom"), Err(ApplyError::Panicked));
        assert_eq!(lab.add_once(list, id, "a"), Err(ApplyError::RequestReused));
    }
    assert_eq!(lab.add(&lists[0], "b"), Ok(1));
}

#[test]
fn a_restored_replica_refuses_the_ids_of_the_earlier_epoch() {
    let mut lab = Lab::single(1);
    let [list] = lab.lists();
    let id = lab.request_id(&list);
    assert_eq!(lab.add_once(&list, id, "a"), Ok(1));
    lab.call(&list, async |it| it.backup("/backup").await)
        .unwrap();
    let undone = lab.request_id(&list);
    assert_eq!(lab.add_once(&list, undone, "a"), Ok(2));
    let copy = lab.restore_alone(List::default());
    for id in [id, undone] {
        assert_eq!(
            lab.add_once(&copy, id, "a"),
            Err(ApplyError::RequestExpired)
        );
    }
    let id = lab.request_id(&copy);
    assert_eq!(lab.add_once(&copy, id, "b"), Ok(2));
}

#[test]
fn a_command_with_a_guard_and_an_id_obeys_both() {
    let mut lab = Lab::new(3, 1);
    let lists = lab.lists::<3>();
    let [early, late] = [0, 0].map(|index| lab.request_id(&lists[index]));
    let win = |lab: &mut Lab, id| {
        lab.on(id, async |node| {
            node.campaign("writer")
                .await
                .unwrap()
                .elected()
                .await
                .unwrap()
        })
    };
    let add = |lab: &mut Lab,
               index: usize,
               guard: &ringwright::replication::OwnerGuard,
               id,
               text: &'static str| {
        let (super::HostReplica(host, list), guard) = (&lists[index], guard.clone());
        let list = list.clone();
        lab.begin(*host, async move |_| {
            list.apply(text.into()).guard(&guard).request_id(id).await
        })
    };
    let first = win(&mut lab, 1);
    let call = add(&mut lab, 0, &first, early, "a");
    assert_eq!(lab.finish(call), Ok(1));
    // This command leaves with a valid guard, but only arrives after the next leader has written.
    for other in [2, 3] {
        lab.sim.partition(name(1), name(other));
    }
    let delayed = add(&mut lab, 0, &first, late, "b");
    let second = win(&mut lab, 2);
    let repeated = add(&mut lab, 1, &second, early, "a");
    assert_eq!(lab.finish(repeated), Ok(1));
    for other in [2, 3] {
        lab.sim.repair(name(1), name(other));
    }
    assert_eq!(lab.finish(delayed), Err(ApplyError::Deposed));
    assert_eq!(lab.read(&lists[1]).unwrap(), ["a"]);
    let repeated = add(&mut lab, 1, &second, late, "b");
    assert_eq!(lab.finish(repeated), Ok(2));
}
