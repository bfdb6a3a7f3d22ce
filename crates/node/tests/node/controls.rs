//! What a program can do about its resources: scores, cleanups, and stops that take time.

use std::time::Duration;

use ringwright_node::{Constraint, DiagnosticKind, Input, InputError, NodeId, Resource, Score};

use crate::cluster::{Cluster, config};

fn preferring_node_2() -> Cluster {
    let location = Constraint::location("worker", 2, Score(100));
    Cluster::of(1..=3, |me| config(me, 3).constraint(location.clone()))
}

fn set_score(cluster: &mut Cluster, node: u32, score: Score) -> Option<u32> {
    let (resource, node) = ("worker", NodeId(node));
    let input = Input::Score {
        resource,
        node,
        score,
    };
    cluster.input(3, input).unwrap();
    cluster.pass(1);
    cluster.server_of("worker")
}

#[test]
fn scores_rank_the_nodes_and_only_a_ban_stops_the_last_copy() {
    let mut cluster = preferring_node_2();
    for (node, score, holder) in [
        (2, Score(-50), Some(2)),
        (2, Score(-500), Some(1)),
        (1, Score(-900), Some(3)),
        (3, Score(-999_999), Some(2)),
        (3, Score::INFINITY, Some(3)),
        (3, -Score::INFINITY, Some(2)),
        (2, -Score::INFINITY, Some(1)),
        (1, -Score::INFINITY, None),
        (1, Score(-1), Some(1)),
        (2, Score(0), Some(2)),
    ] {
        assert_eq!(
            set_score(&mut cluster, node, score),
            holder,
            "{node} {score}"
        );
    }
    set_score(&mut cluster, 2, -Score::INFINITY);
    cluster.stop(2);
    let (resource, node, score) = ("worker", NodeId(2), Score(1));
    let absent = cluster.input(
        1,
        Input::Score {
            resource,
            node,
            score,
        },
    );
    assert_eq!(absent, Err(InputError::UnknownNode(node)));
    cluster.start(2);
    cluster.until(|it| it.holder() == Some(2));
}

#[test]
fn a_start_that_hangs_on_the_preferred_node_costs_little_until_a_cleanup() {
    let mut cluster = preferring_node_2();
    cluster.sick.insert(2);
    cluster.input(2, Input::Standby(true)).unwrap();
    cluster.pass(1);
    cluster.input(2, Input::Standby(false)).unwrap();
    let hour = Duration::from_hours(1);
    let down = cluster.watch(hour / 2, |it| it.server_of("worker").is_none());
    assert_eq!(down.as_secs() / 20, 4, "after 0, 1, 5 and 21 minutes");
    let failures = &cluster.processes[&1].placement.failures;
    let failures: Vec<_> = failures.iter().map(ToString::to_string).collect();
    assert_eq!(
        failures,
        ["worker on node 2: it has failed here repeatedly"]
    );
    cluster.sick.clear();
    cluster.input(3, Input::Cleanup("worker")).unwrap();
    assert!(
        cluster
            .until(|it| it.server_of("worker") == Some(2))
            .as_secs()
            < 1
    );
    cluster.pass(1);
    assert_eq!(cluster.processes[&1].placement.failures, []);
}

#[test]
fn a_node_that_avoids_a_resource_still_runs_it_if_no_other_node_can() {
    let mut cluster = preferring_node_2();
    cluster.sick.insert(2);
    cluster.start(2);
    cluster.pass(500);
    cluster.sick.clear();
    for me in [1, 3] {
        cluster.input(me, Input::Standby(true)).unwrap();
    }
    assert!(
        cluster
            .until(|it| it.server_of("worker") == Some(2))
            .as_secs()
            < 1
    );
    cluster.input(1, Input::Standby(false)).unwrap();
    assert!(
        cluster
            .watch(Duration::from_secs(10), |it| it.holder() != Some(2))
            .is_zero()
    );
}

#[test]
fn a_planned_stop_keeps_its_lease_until_it_ends_or_times_out() {
    for (stop, held) in [(5, 5), (3600, 20)] {
        for input in [Input::Standby(true), Input::Shutdown] {
            let mut cluster = Cluster::of_three();
            cluster.stop_time = Duration::from_secs(stop);
            cluster.input(1, input).unwrap();
            let time = cluster.until(|it| it.holder() != Some(1));
            assert_eq!(time.as_secs(), held);
            assert!(cluster.until(|it| it.holder().is_some()).as_millis() < 50);
        }
    }
}

#[test]
fn a_failed_stop_shows_until_a_cleanup_or_the_end_of_its_pause() {
    for (is_slow, is_planned) in [(false, true), (true, true), (false, false), (true, false)] {
        let mut cluster = preferring_node_2();
        cluster.until(|it| it.server_of("worker") == Some(2));
        (cluster.cannot_stop, cluster.stop_time) = (!is_slow, Duration::from_secs(25));
        if is_planned {
            cluster.input(2, Input::Standby(true)).unwrap();
        } else {
            cluster.cut.insert(2);
        }
        cluster.pass(30);
        (cluster.cannot_stop, cluster.stop_time) = (false, Duration::ZERO);
        cluster.cut.clear();
        cluster.input(2, Input::Standby(false)).unwrap();
        cluster.pass(10);
        let why = if is_slow {
            "it timed out"
        } else {
            "it\nrefuses"
        };
        for process in cluster.processes.values() {
            let [failure] = &process.placement.failures[..] else {
                panic!("{:?}", process.placement);
            };
            let expected = format!("worker on node 2: its stop failed: {why}");
            assert_eq!(
                (failure.to_string(), failure.has_recovered),
                (expected, false)
            );
        }
        assert_eq!(cluster.server_of("worker"), Some(1));
        if is_planned {
            cluster.input(3, Input::Cleanup("worker")).unwrap();
        }
        cluster.pass(if is_planned { 1 } else { 45 });
        assert_eq!(cluster.processes[&1].placement.failures, []);
        assert_eq!(cluster.server_of("worker"), Some(2));
    }
}

#[test]
fn a_lease_that_is_kept_for_a_stop_still_ends_with_quorum() {
    let mut cluster = Cluster::of_three();
    cluster.stop_time = Duration::from_secs(10);
    cluster.input(1, Input::Standby(true)).unwrap();
    cluster.pass(1);
    let (_, time) = cluster.fail_over(|it, old| _ = it.cut.insert(old));
    assert!(time.as_millis() < 600, "{time:?}");
}

#[test]
fn constraints_that_no_placement_meets_get_a_warning() {
    let ban = |name, node: u32| Constraint::location(name, node, -Score::INFINITY);
    let beside = Constraint::colocation("cache", "worker", Score::INFINITY);
    for (constraints, is_warned) in [
        (vec![ban("cache", 1), beside.clone()], false),
        (vec![ban("cache", 1), ban("cache", 2)], true),
        (vec![ban("cache", 1), ban("worker", 2), beside], true),
        (
            vec![
                Constraint::colocation("cache", "worker", -Score::INFINITY),
                ban("cache", 1),
                ban("worker", 1),
            ],
            true,
        ),
    ] {
        let config = config(1, 3).witness(3).resource(Resource::leased("cache"));
        let config = constraints
            .iter()
            .cloned()
            .fold(config, ringwright_node::Config::constraint);
        let mut cluster = Cluster::default();
        cluster.run(1, &config);
        cluster.pass(1);
        let kinds = &cluster.processes[&1].diagnostics;
        assert_eq!(
            kinds.contains(&DiagnosticKind::Unsatisfiable),
            is_warned,
            "{constraints:?}"
        );
    }
}
