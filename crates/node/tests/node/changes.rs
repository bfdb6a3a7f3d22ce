//! Changes of the list of nodes, and of what the nodes declare.

use ringwright_node::{
    Config, Constraint, DiagnosticKind, Input, InputError, NodeId, PeerChange, PeerChangeError,
    Quorum, Resource, Score, StartError,
};

use crate::cluster::{Cluster, STEP, address, config, listing};

pub(crate) fn add(id: u32) -> PeerChange {
    PeerChange::add(id, address(id))
}

#[test]
fn a_cluster_grows_and_shrinks_without_a_restart_of_its_worker() {
    let mut cluster = Cluster::of_three();
    for id in [4, 5] {
        cluster.change(2, add(id)).unwrap();
        cluster.run(id, &config(id, id));
        cluster.until_whole();
    }
    // A restart with the old settings changes nothing.
    cluster.stop(3);
    cluster.start(3);
    assert_eq!(cluster.peers(3), [1, 2, 3, 4, 5]);
    let diagnostics = &cluster.processes[&3].diagnostics;
    assert!(diagnostics.contains(&DiagnosticKind::ListOverridden));
    cluster.until_whole();
    cluster.cut.extend([2, 3]);
    cluster.pass(10);
    assert!(!cluster.is_quorate(2) && cluster.is_quorate(1));
    cluster.cut.clear();
    cluster.until_whole();
    for id in [2, 3] {
        cluster.change(id, PeerChange::remove(id)).unwrap();
        cluster.until(|it| !it.processes.contains_key(&id));
    }
    cluster.kill(5);
    cluster.pass(10);
    assert!(cluster.is_quorate(1), "two of three");
    assert_eq!(cluster.starts.len(), 1);
    let restart = cluster.try_run(2, &config(2, 3));
    assert_eq!(restart, Err(StartError::Removed));
}

#[test]
fn a_new_node_may_take_the_id_of_a_node_that_is_still_leaving() {
    for delay in [0, 1, 2, 5, 50] {
        let mut cluster = Cluster::of(1..=4, |me| config(me, 4));
        let removal = Input::ChangePeers(PeerChange::remove(4));
        cluster.input(1, removal).unwrap();
        cluster.until(|it| it.peers(1) == [1, 2, 3]);
        cluster.watch(STEP * delay, |_| false);
        cluster.disks.remove(&4);
        cluster.run(4, &config(4, 4));
        cluster.pass(10);
        assert_eq!(cluster.answer, Some(Ok(())), "{delay}");
        cluster.change(2, add(4)).unwrap();
        cluster.until_whole();
        assert_eq!((cluster.processes.len(), cluster.starts.len()), (4, 1));
    }
}

#[test]
fn the_list_changes_among_many_nodes_and_with_slow_disks() {
    for (count, write_time) in [(32, STEP), (3, STEP * 3000)] {
        let mut cluster = Cluster::of(1..=count, |me| config(me, count));
        cluster.write_time = write_time;
        cluster.run(count + 1, &config(count + 1, count + 1));
        let replacement = PeerChange::replace(2, count + 1, address(count + 1));
        cluster.change(3, replacement).unwrap();
        cluster.until(|it| !it.processes.contains_key(&2));
        cluster.until_whole();
        assert_eq!(cluster.starts.len(), 1);
    }
}

#[test]
fn a_removed_holder_first_stops_its_resources() {
    let mut cluster = Cluster::of(1..=4, |me| config(me, 4).fencing());
    let (old, time) = cluster.fail_over(|it, old| {
        it.input(4, Input::ChangePeers(PeerChange::remove(old)))
            .unwrap();
    });
    assert!(time.as_millis() < 100, "{time:?}");
    cluster.until(|it| !it.processes.contains_key(&old));
    cluster.pass(60);
    assert_eq!((cluster.answer, cluster.fenced), (Some(Ok(())), vec![]));
}

#[test]
fn a_replacement_of_an_unknown_node_is_refused_unless_it_is_a_repetition() {
    let mut cluster = Cluster::of_three();
    let replace = |old| PeerChange::replace(old, 4, address(4));
    let refusal = cluster.change(1, replace(33)).unwrap_err().to_string();
    assert_eq!(refusal, "node 33 isn't listed, so it can't be replaced");
    for _ in 0..2 {
        cluster.change(1, replace(3)).unwrap();
        assert_eq!(cluster.peers(1), [1, 2, 4]);
    }
}

/// Returns five nodes, of which 6 and 7 have replaced nodes 1 and 2, while node 5 is off.
fn after_two_replacements() -> Cluster {
    let mut cluster = Cluster::of(1..=5, |me| config(me, 5));
    cluster.kill(5);
    for (old, new) in [(1, 6), (2, 7)] {
        let change = PeerChange::replace(old, new, address(new));
        cluster.until_whole();
        cluster.change(3, change).unwrap();
        let config = listing(new, cluster.peers(3));
        cluster.run(new, &config.resource(Resource::leased("worker")));
    }
    cluster
}

#[test]
fn a_node_that_has_missed_changes_catches_up() {
    let mut cluster = after_two_replacements();
    cluster.run(5, &config(5, 5));
    cluster.until_whole();
    assert_eq!(cluster.peers(5), [3, 4, 5, 6, 7]);
}

#[test]
fn a_node_that_has_missed_changes_learns_them_from_nodes_that_it_does_not_know() {
    let mut cluster = after_two_replacements();
    cluster.until_whole();
    cluster.kill(3);
    cluster.kill(4);
    cluster.pass(60);
    cluster.run(5, &config(5, 5));
    cluster.until_whole();
    assert_eq!(cluster.peers(5), [3, 4, 5, 6, 7]);
}

/// Returns a cluster of nodes 1, 4 and 5. Nodes 2 and 3 were off when they were replaced.
fn with_two_removed_nodes() -> Cluster {
    let mut cluster = Cluster::of_three();
    for (old, new) in [(3, 4), (2, 5)] {
        cluster.kill(old);
        cluster.until_whole();
        let replacement = PeerChange::replace(old, new, address(new));
        cluster.change(1, replacement).unwrap();
        let config = listing(new, cluster.peers(1));
        cluster.run(new, &config.resource(Resource::leased("worker")));
        cluster.until_whole();
    }
    cluster
}

#[test]
fn a_node_with_an_empty_directory_takes_no_list_from_an_unlisted_node() {
    let mut cluster = with_two_removed_nodes();
    // By the list of node 3, nodes 1 and 3 would be a majority, beside nodes 4 and 5.
    cluster.cut.extend([1, 3]);
    cluster.disks.remove(&1);
    cluster.run(1, &listing(1, [1, 4, 5]));
    cluster.start(3);
    cluster.pass(60);
    assert_eq!(cluster.peers(1), [1, 4, 5]);
    assert!(!cluster.is_quorate(1) && cluster.is_quorate(4));
}

/// The emptied node has its first settings, by which it is a majority together with node 3.
#[test]
fn a_removed_node_is_told_before_it_serves_with_an_emptied_node() {
    for emptied in [1, 2] {
        let mut cluster = with_two_removed_nodes();
        cluster.disks.remove(&emptied);
        // The cut only lets the two nodes meet first, and is shorter than their wait for a lease.
        cluster.cut.extend([emptied, 3]);
        cluster.start(emptied);
        cluster.start(3);
        cluster.pass(5);
        assert!(cluster.is_quorate(3));
        cluster.cut.clear();
        cluster.pass(60);
        assert!(cluster.processes.keys().eq(&[1, 4, 5]), "{emptied}");
        cluster.until_whole();
        assert_eq!(cluster.peers(1), [1, 4, 5]);
    }
}

fn has_link(cluster: &Cluster, from: u32, to: u32) -> bool {
    let links = cluster.processes[&from].node.links().unwrap();
    links.knet().links().any(|link| link.node == NodeId(to))
}

#[test]
fn a_removed_node_that_returns_ends_and_disturbs_no_member() {
    let mut cluster = with_two_removed_nodes();
    let rings = cluster.processes[&1].rings.len();
    cluster.start(3);
    cluster.until(|it| !it.processes.contains_key(&3));
    cluster.until(|it| !has_link(it, 1, 3));
    assert_eq!(cluster.processes[&1].rings.len(), rings);
    let restart = cluster.try_run(3, &config(3, 3));
    assert_eq!(restart, Err(StartError::Removed));
}

#[test]
fn neither_a_node_that_waits_to_be_added_nor_another_new_cluster_gets_a_link() {
    let mut cluster = Cluster::of_three();
    cluster.run(4, &config(4, 4));
    for me in [8, 9] {
        cluster.run(me, &listing(me, [1, 8, 9]));
    }
    let is_linked = |it: &Cluster| [4, 8, 9].iter().any(|node| has_link(it, 1, *node));
    assert!(cluster.watch(STEP * 20_000, is_linked).is_zero());
    assert!(cluster.is_quorate(8));
}

/// Node 1 keeps a long lease, and never hears of the new nodes, but node 2 makes its old majority.
#[test]
fn a_change_waits_for_the_leases_of_absent_nodes() {
    let patient = |me| config(me, 5).token_timeout(std::time::Duration::from_secs(1));
    let mut cluster = Cluster::of(1..=5, patient);
    assert_eq!(cluster.holder(), Some(1));
    cluster.cut.insert(1);
    cluster.until(|it| it.processes[&2].node.members().present.len() == 4);
    let before = cluster.now;
    cluster.change(2, PeerChange::remove(5)).unwrap();
    assert!(cluster.now > before && cluster.holder() != Some(1));
}

#[test]
fn a_new_node_is_not_fenced_before_its_first_start() {
    let fencing = |me, count| config(me, count).fencing();
    let mut cluster = Cluster::of(1..=3, |me| fencing(me, 3));
    cluster.change(1, add(4)).unwrap();
    cluster.stop(3);
    cluster.run(3, &fencing(3, 3));
    cluster.pass(120);
    cluster.run(4, &fencing(4, 4));
    cluster.until_whole();
    assert_eq!(cluster.fenced, []);
}

#[test]
fn a_dead_node_whose_fencing_fails_is_removed_once_it_is_confirmed_off() {
    let database = |me| listing(me, 1..=4).resource(Resource::unleased("database"));
    let mut cluster = Cluster::of(1..=4, |me| database(me).fencing());
    cluster.cannot_fence = true;
    cluster.kill(1);
    cluster.pass(60);
    assert_eq!(cluster.holder_of("database"), None);
    let refusal = cluster.change(2, PeerChange::remove(1));
    assert_eq!(refusal, Err(PeerChangeError::NotFenced(NodeId(1))));
    let present = cluster.input(2, Input::ConfirmOff(NodeId(3)));
    assert_eq!(present, Err(InputError::IsPresent(NodeId(3))));
    cluster.input(2, Input::ConfirmOff(NodeId(1))).unwrap();
    cluster.change(2, PeerChange::remove(1)).unwrap();
    cluster.until_whole();
    // Not even a restart of all nodes brings the removed node back.
    cluster.fenced.clear();
    (2..=4).for_each(|me| cluster.run(me, &database(me).fencing()));
    cluster.pass(120);
    assert!(cluster.holder_of("database").is_some() && cluster.fenced.is_empty());
}

#[test]
fn a_change_that_is_invalid_or_would_cost_quorum_is_refused() {
    let mut cluster = Cluster::of_three();
    let fencing = Quorum::two_node_with_fencing();
    for (change, start) in [
        (PeerChange::remove(3), "two nodes would remain"),
        (
            PeerChange::remove(3).quorum(fencing),
            "`Quorum::two_node_with",
        ),
        (
            PeerChange::set_quorum(fencing),
            "`two_node` needs exactly two",
        ),
        (PeerChange::add(3, address(4)), "node 3 is listed already"),
        (PeerChange::add(4, address(3)), "node 3 is at 10.0.0.3:7400"),
        (PeerChange::add(4, "app-4:7400"), "node 4 can't be reached"),
        (
            PeerChange::add(4, "[fd00::4]:7400"),
            "nodes 1 and 4 have diff",
        ),
        (PeerChange::add(0, address(4)), "node id 0"),
        (PeerChange::replace(3, 3, address(4)), "a successor needs"),
    ] {
        let refusal = cluster.change(1, change).unwrap_err().to_string();
        assert!(refusal.starts_with(start), "{refusal}");
    }
    assert_eq!(cluster.change(1, add(3)), Ok(()), "it is there already");
    cluster.kill(3);
    cluster.until_whole();
    let majority = Quorum::majority();
    for change in [add(4), PeerChange::remove(2).quorum(majority)] {
        assert_eq!(cluster.change(1, change), Err(PeerChangeError::NoMajority));
    }
    assert_eq!(cluster.peers(2), [1, 2, 3]);
}

#[test]
fn a_change_that_a_member_cannot_store_goes_on_once_it_can() {
    let mut cluster = Cluster::of_three();
    cluster.stuck_disks.insert(3);
    assert_eq!(cluster.change(2, add(4)), Err(PeerChangeError::Unfinished));
    assert_eq!((cluster.peers(1), cluster.starts.len()), (vec![1, 2, 3], 1));
    cluster.stuck_disks.clear();
    cluster.until(|it| it.peers(3) == [1, 2, 3, 4]);
}

#[test]
fn different_lists_at_the_first_start_are_reported() {
    let mut cluster = Cluster::default();
    cluster.run(1, &config(1, 3));
    cluster.run(2, &config(2, 4));
    cluster.pass(3);
    for (me, other) in [(1, 2), (2, 1)] {
        let kind = DiagnosticKind::QuorumDiffers(NodeId(other));
        assert!(cluster.processes[&me].diagnostics.contains(&kind));
    }
    let change = PeerChange::remove(3).quorum(Quorum::majority());
    let refusal = PeerChangeError::Unconfirmed([NodeId(2)].into());
    assert_eq!(cluster.change(1, change), Err(refusal));
    // The first majority with one list decides.
    cluster.kill(2);
    cluster.start(3);
    cluster.until_whole();
    cluster.run(2, &config(2, 4));
    cluster.until(|it| it.peers(2) == [1, 2, 3]);
}

/// A release whose exporter follows the worker, and would rather have it on node 3.
fn new_release(me: u32) -> Config {
    config(me, 3)
        .resource(Resource::leased("exporter"))
        .constraint(Constraint::colocation(
            "exporter",
            "worker",
            Score::INFINITY,
        ))
        .constraint(Constraint::order("worker", "exporter"))
}

#[test]
fn an_upgrade_and_a_rollback_only_restart_the_worker_with_its_holder() {
    for order in [[3, 2, 1], [1, 2, 3], [2, 1, 3]] {
        let mut cluster = Cluster::of_three();
        for release in [new_release, |me| config(me, 3)] {
            for me in order {
                let (holder, before) = (cluster.holder(), cluster.starts.len());
                cluster.stop(me);
                cluster.run(me, &release(me));
                cluster.pass(5);
                let starts = cluster.starts[before..].iter();
                let count = starts.filter(|(name, _)| name == "worker").count();
                assert_eq!(count, usize::from(holder == Some(me)), "{order:?} {me}");
            }
            let has_exporter = format!("{:?}", release(1)).contains("exporter");
            assert_eq!(cluster.holder_of("exporter").is_some(), has_exporter);
        }
    }
}

#[test]
fn no_declaration_outlives_its_node_or_deletes_anothers() {
    let mut cluster = Cluster::of(1..=3, new_release);
    cluster.run(3, &config(3, 3));
    cluster.pass(5);
    cluster.run(3, &listing(3, 1..=3));
    cluster.pass(5);
    assert_eq!(cluster.starts.len(), 2, "{:?}", cluster.starts);
    // A node without resources still confirms leases.
    let (_, time) = cluster.fail_over(Cluster::kill);
    assert!(time.as_millis() < 600, "{time:?}");
    cluster.until_whole();
    cluster.start(1);
    cluster.until_whole();
    cluster.kill(2);
    cluster.until_whole();
    let names: Vec<_> = cluster.processes[&3].placement.resources.keys().collect();
    assert_eq!(names, ["worker"]);
}

#[test]
fn contradicting_declarations_are_resolved_alike_and_reported() {
    let ordered = |me| {
        let order = [("cache", "worker"), ("worker", "cache")][me as usize % 2];
        let config = config(me, 3).resource(Resource::leased("cache"));
        let location = Constraint::location("worker", me % 3 + 1, Score(100));
        (config.constraint(location)).constraint(Constraint::order(order.0, order.1))
    };
    let mut cluster = Cluster::of(1..=3, ordered);
    let before = cluster.starts.len();
    cluster.pass(60);
    assert_eq!(cluster.starts.len(), before);
    for process in cluster.processes.values() {
        let kind = DiagnosticKind::DeclarationsDiffer;
        assert!(process.diagnostics.contains(&kind));
    }
}

#[test]
fn a_running_node_adds_and_withdraws_a_resource() {
    let mut cluster = Cluster::of_three();
    let declare = || {
        let order = Constraint::order("worker", "cache");
        Input::Declare(Resource::leased("cache"), vec![order])
    };
    for me in [3, 2] {
        cluster.input(me, declare()).unwrap();
        cluster.until(|it| it.server_of("cache") == Some(3));
    }
    let twice = cluster.input(2, declare()).unwrap_err().to_string();
    assert_eq!(twice, r#"resource "cache": it is declared twice"#);
    cluster.input(3, Input::Withdraw("cache")).unwrap();
    cluster.until(|it| it.server_of("cache") == Some(2));
    cluster.input(2, Input::Withdraw("cache")).unwrap();
    cluster.until(|cluster| {
        cluster
            .processes
            .values()
            .all(|process| process.placement.resources.len() == 1)
    });
    assert!(cluster.processes[&2].started.is_empty());
    assert!(cluster.input(2, Input::Withdraw("cache")).is_err());
    cluster.input(3, declare()).unwrap();
    cluster.until(|it| it.server_of("cache") == Some(3));
    assert_eq!(cluster.starts.len(), 4);
}
