//! Clusters of nodes in memory, driven only through the public API.

mod changes;
mod cluster;
mod controls;
mod lives;
mod pairs;

use std::time::Duration;

use ringwright_node::{
    Constraint, Input, InputError, Instant, LeaveReason, Members, Node, NodeId, Output, Quorum,
    Resource, Score,
};

use cluster::{Cluster, STEP, config};

#[test]
fn the_worker_moves_within_about_one_lease_after_a_cut_or_a_kill() {
    let mut cluster = Cluster::of_three();
    let (old, time) = cluster.fail_over(|it, old| _ = it.cut.insert(old));
    assert!(time < Duration::from_millis(600), "{time:?}");
    cluster.until(|it| !it.processes[&old].node.members().is_quorate);
    cluster.pass(1);
    let why = cluster.processes[&old].node.why("worker").unwrap();
    assert_eq!(
        why.summary,
        "worker runs on no node that this node reaches: this node's partition has no quorum"
    );
    assert!(cluster.processes[&old].started.is_empty());
    cluster.cut.clear();
    cluster.pass(20);
    let (_, time) = cluster.fail_over(|it, old| _ = it.processes.remove(&old));
    assert!(time < Duration::from_millis(600), "{time:?}");
}

#[test]
fn standby_and_leaving_wait_for_no_lease() {
    let mut cluster = Cluster::of_three();
    for input in [Input::Standby(true), Input::Shutdown] {
        let (_, time) = cluster.fail_over(|it, old| it.input(old, input).unwrap());
        assert!(time < Duration::from_millis(200), "{time:?}");
    }
    cluster.until(|cluster| {
        cluster.processes.len() == 2
            && cluster
                .processes
                .values()
                .all(|process| process.node.members().present.len() == 2)
    });
}

#[test]
fn a_node_that_has_left_claims_nothing() {
    let mut cluster = Cluster::of_three();
    cluster.input(3, Input::Shutdown).unwrap();
    cluster.until(|it| it.left.is_some());
    let mut node = cluster.left.unwrap();
    assert_eq!(*node.members(), Members::default());
    assert_eq!(node.why("worker"), None);
    let standby = node.handle_input(Instant::ZERO + cluster.now, Input::Standby(true));
    assert_eq!(standby, Err(InputError::Leaving));
}

#[test]
fn the_worker_leaves_a_program_that_never_answers() {
    Cluster::of_three().fail_over(|it, old| _ = it.hanging.insert(old));
}

#[test]
fn tokens_rise_across_a_restart_of_all_nodes() {
    let mut cluster = Cluster::of_three();
    (1..=3).for_each(|me| cluster.start(me));
    cluster.until(|it| it.holder().is_some());
}

#[test]
fn a_stuck_disk_delays_a_start_but_no_failover() {
    let mut cluster = Cluster::of_three();
    cluster.stuck_disks.extend(1..=3);
    let (old, _) = cluster.fail_over(|it, old| _ = it.processes.remove(&old));
    cluster.start(old);
    cluster.pass(5);
    assert_eq!(
        cluster.processes[&old].rings,
        [],
        "a ring precedes its stored sequence"
    );
    cluster.stuck_disks.clear();
    cluster.until(|it| it.processes[&old].node.members().is_quorate);
}

#[test]
fn messages_have_one_order_and_mistakes_are_refused() {
    let mut cluster = Cluster::of_three();
    let long = vec![0; (1 << 20) + 1];
    assert_eq!(
        cluster.input(1, Input::Multicast(&long)),
        Err(InputError::TooLong(long.len()))
    );
    assert_eq!(cluster.input(1, Input::Stored), Err(InputError::NotAwaited));
    assert_eq!(
        cluster
            .processes
            .get_mut(&1)
            .unwrap()
            .node
            .handle_input(Instant::ZERO + STEP, Input::Shutdown),
        Err(InputError::TimeWentBack)
    );
    for (me, len) in [(1, 100_000), (2, 0), (3, 5), (1, 6)] {
        cluster.input(me, Input::Multicast(&long[..len])).unwrap();
    }
    cluster.until(|cluster| {
        cluster
            .processes
            .values()
            .all(|process| process.messages.len() == 4)
    });
    assert!(
        cluster
            .processes
            .values()
            .all(|process| process.messages == cluster.processes[&1].messages)
    );
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn an_invalid_declaration_is_refused_by_name() {
    let three = || config(1, 3).resource(Resource::leased("ip"));
    let with = |constraint| {
        let config = three()
            .constraint(Constraint::order("ip", "worker"))
            .constraint(Constraint::colocation("worker", "ip", Score::INFINITY));
        config.constraint(constraint)
    };
    for (config, start) in [
        (
            with(Constraint::order("ip", "db")),
            r#"constraint order("ip", "db"): there is no resource "db""#,
        ),
        (
            with(Constraint::order("worker", "ip")),
            r#"constraint order("worker", "ip"): it forms a cycle"#,
        ),
        (
            with(Constraint::order("ip", "ip")),
            r#"constraint order("ip", "ip"): it names the same"#,
        ),
        (
            with(Constraint::location("ip", 4, Score(1))),
            r#"constraint location("ip", 4, 1): node 4 isn't"#,
        ),
        (
            with(Constraint::location("ip", 1, Score(i32::MIN))),
            r#"constraint location("ip", 1, -2147483648): a score"#,
        ),
        (
            with(Constraint::colocation("worker", "ip", -Score::INFINITY)),
            r#"constraint colocation("worker", "ip", -INFINITY): there already"#,
        ),
        (
            three().resource(Resource::leased("ip")),
            r#"resource "ip": it is declared twice"#,
        ),
        (
            three().resource(Resource::leased("a b")),
            r#"resource "a b": a name has"#,
        ),
        (
            three().resource(Resource::leased("a").timeout(Duration::MAX)),
            r#"resource "a": its `monitor_interval` and `timeout`"#,
        ),
        (
            three().resource(Resource::unleased("db")),
            r#"resource "db": it could run twice"#,
        ),
        (config(1, 2), "two nodes can't tell a dead peer from a cut"),
        (
            config(1, 2).quorum(Quorum::two_node_with_fencing()),
            "`Quorum::two_node_with_fencing` needs `fencing`",
        ),
        (
            config(1, 2).quorum(Quorum::tie_breaker(3)),
            "the tie breaker, node 3, isn't",
        ),
        (
            three().quorum(Quorum::tie_breaker(1)),
            "a tie breaker needs an even number",
        ),
        (
            three().quorum(Quorum::two_node_accepting_two_holders()),
            "`two_node` needs exactly two peers",
        ),
        (three().key("short"), "the key has 5 bytes"),
        (three().witness(4), "node 4 isn't among the peers"),
        (config(1, 2).witness(2), "more than half of the nodes must"),
        (
            three().witness(3).corosync_key([7; 256]),
            "a ring of corosync can't have a witness",
        ),
        (config(4, 3), "this is node 4"),
    ] {
        let error = Node::new(&config, None, [0; 32], Instant::ZERO, Duration::ZERO)
            .map(drop)
            .unwrap_err()
            .to_string();
        assert!(error.starts_with(start), "{error}");
    }
}

#[test]
fn a_clock_may_jump_by_centuries_but_not_overflow() {
    let mut cluster = Cluster::of_three();
    let node = &mut cluster.processes.get_mut(&1).unwrap().node;
    assert_eq!(
        node.handle_input(Instant::MAX, Input::Timeout),
        Err(InputError::TimeTooLarge)
    );
    assert_eq!(
        node.handle_input(
            Instant::ZERO + Duration::from_hours(499 * 365 * 24),
            Input::Timeout
        ),
        Ok(())
    );
}

#[test]
fn a_node_that_restarts_at_once_is_seen_to_leave_and_to_join() {
    let mut cluster = Cluster::of_three();
    let before = cluster.processes[&3].group_sizes.len();
    cluster.disks.remove(&1);
    cluster.start(1);
    cluster.pass(3);
    assert_eq!(cluster.processes[&3].group_sizes[before..], [2, 3]);
}

/// The first write has the sequence numbers of the node's first rings.
#[test]
fn a_node_without_stored_state_reuses_no_ring_ids() {
    let first_write = |seed| {
        let mut node = Node::new(
            &config(1, 3),
            None,
            [seed; 32],
            Instant::ZERO,
            Duration::ZERO,
        )
        .unwrap();
        let stored = std::iter::from_fn(|| node.poll_output()).find_map(|output| match output {
            Output::Store(bytes) => Some(bytes),
            _ => None,
        });
        u64::from_le_bytes(stored.unwrap()[16..24].try_into().unwrap())
    };
    assert!(first_write(1).abs_diff(first_write(2)) > 10_000);
}

#[test]
fn each_ring_has_one_id_and_says_why_a_node_has_left() {
    let faults: [(fn(&mut Cluster), _); 3] = [
        (
            |cluster| cluster.input(3, Input::Shutdown).unwrap(),
            LeaveReason::Shutdown,
        ),
        (|cluster| cluster.start(3), LeaveReason::Restarted),
        (|cluster| _ = cluster.cut.insert(3), LeaveReason::Silent),
    ];
    for (fault, reason) in faults {
        let mut cluster = Cluster::of_three();
        let before = [1, 2].map(|me| cluster.processes[&me].rings.len());
        fault(&mut cluster);
        cluster.pass(3);
        let [one, two] = [1, 2].map(|me| &cluster.processes[&me].rings[before[me as usize - 1]]);
        assert_eq!(one, two);
        assert_eq!(one.left, [(NodeId(3), reason)].into());
        assert!(one.id.seq > cluster.processes[&1].rings[before[0] - 1].id.seq);
    }
}
