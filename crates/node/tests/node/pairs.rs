//! Two nodes, with a witness and without. The traps are those of other projects' witnesses.

use std::time::Duration;

use ringwright_node::{Config, Input, InputError, NodeId, PeerChange, Quorum, Resource};

use crate::changes::add;
use crate::cluster::{Cluster, address, address_on, config, listing};

const MINUTE: Duration = Duration::from_mins(1);

fn with_witness(me: u32) -> Config {
    config(me, 3).witness(3)
}

fn has_failover(cluster: &Cluster) -> bool {
    cluster.processes[&1].node.members().has_failover
}

#[test]
fn a_pair_with_a_witness_survives_the_loss_of_any_machine() {
    for fault in [Cluster::kill, |it: &mut Cluster, me| _ = it.cut.insert(me)] {
        let mut cluster = Cluster::of(1..=3, with_witness);
        let (_, time) = cluster.fail_over(fault);
        assert!(time.as_millis() < 600, "{time:?}");
        for lost in [2, 3] {
            let mut cluster = Cluster::of(1..=3, with_witness);
            assert!(cluster.holder() == Some(1) && has_failover(&cluster));
            fault(&mut cluster, lost);
            let down = cluster.watch(MINUTE, |it| it.holder() != Some(1));
            assert!(down.is_zero() && !has_failover(&cluster), "{down:?}");
        }
    }
}

#[test]
fn a_node_that_has_just_returned_does_not_delay_a_failover() {
    for returned in [2, 3] {
        let mut cluster = Cluster::of(1..=3, with_witness);
        cluster.kill(returned);
        cluster.pass(20);
        cluster.run(returned, &with_witness(returned));
        cluster.until_whole();
        cluster.watch(Duration::from_millis(20), |_| false);
        let (_, time) = cluster.fail_over(Cluster::kill);
        assert!(time.as_millis() < 600, "{time:?}");
    }
}

#[test]
fn a_witness_runs_nothing_and_is_neither_fenced_nor_waited_for() {
    let fencing = |me| with_witness(me).fencing();
    let mut cluster = Cluster::of(1..=2, fencing);
    assert!(cluster.now.as_secs() < 5, "{:?}", cluster.now);
    cluster.pass(60);
    cluster.run(3, &fencing(3));
    cluster.until_whole();
    cluster.kill(3);
    cluster.pass(60);
    cluster.run(3, &fencing(3));
    for me in [1, 2] {
        cluster.input(me, Input::Standby(true)).unwrap();
    }
    cluster.pass(10);
    assert_eq!((cluster.holder(), &*cluster.fenced), (None, &[][..]));
    let declare = Input::Declare(Resource::leased("cache"), Vec::new());
    assert!(cluster.input(3, declare).is_err());
}

/// booth's arbitrator forgets its promise at a restart, and qnetd votes for whoever comes first.
#[test]
fn a_witness_that_restarts_or_changes_sides_makes_no_second_holder() {
    for (is_wiped, delay) in [(false, 0), (true, 0), (false, 150), (true, 300)] {
        let mut cluster = Cluster::of(1..=3, with_witness);
        cluster.cut.insert(2);
        cluster.pass(5);
        cluster.kill(3);
        cluster.disks.retain(|id, _| *id != 3 || !is_wiped);
        cluster.watch(Duration::from_millis(delay), |_| false);
        cluster.cut.insert(3);
        cluster.run(3, &with_witness(3));
        cluster.tokens = None;
        cluster.until(|it| it.holder() == Some(2));
    }
}

#[test]
fn a_replaced_witness_counts_no_more() {
    let mut cluster = Cluster::of(1..=3, with_witness);
    cluster.kill(3);
    cluster.until_whole();
    let change = PeerChange::replace(3, 4, address(4));
    cluster.change(2, change.clone()).unwrap();
    cluster.change(1, change).unwrap();
    cluster.run(4, &listing(4, [1, 2, 4]).witness(4));
    cluster.until_whole();
    assert!(has_failover(&cluster) && cluster.starts.len() == 1);
    let list = cluster.processes[&1].node.peers().unwrap();
    assert_eq!(list.to_string(), "peers 1 2 4 (witness), majority");
    cluster.run(3, &with_witness(3));
    cluster.cut.extend([2, 3]);
    // The old witness ends once node 2 has told it of its removal.
    cluster.until(|it| {
        assert!(!it.processes.contains_key(&3) || !it.is_quorate(3));
        !it.processes.contains_key(&3)
    });
    cluster.pass(30);
    assert!(!cluster.is_quorate(2));
    assert_eq!(cluster.holder(), Some(1));
}

#[test]
fn a_witness_of_another_cluster_has_no_vote() {
    let mut cluster = Cluster::of(1..=2, with_witness);
    cluster.run(3, &with_witness(3).cluster_name("other"));
    cluster.pass(10);
    assert!(!has_failover(&cluster) && cluster.holder() == Some(1));
}

/// Returns the settings of one node of a pair under each rule.
fn rules() -> [fn(u32) -> Config; 3] {
    [
        |me| config(me, 2).quorum(Quorum::tie_breaker(1)),
        |me| config(me, 2).quorum(Quorum::majority()),
        |me| {
            config(me, 2)
                .quorum(Quorum::two_node_with_fencing())
                .fencing()
        },
    ]
}

#[test]
fn an_upgrade_of_a_pair_is_no_outage() {
    for pair in rules() {
        let mut cluster = Cluster::of(1..=2, pair);
        for me in [1, 2, 2, 1] {
            cluster.input(me, Input::Shutdown).unwrap();
            let mut down = cluster.watch(MINUTE, |it| it.server_of("worker").is_none());
            cluster.run(me, &pair(me));
            down += cluster.watch(MINUTE, |it| it.server_of("worker").is_none());
            assert!(down.as_millis() < 30, "{down:?}");
            assert_eq!(
                cluster.processes[&me].node.peers().unwrap().sole_voter,
                None
            );
        }
        assert_eq!(cluster.fenced, []);
    }
}

#[test]
fn a_node_that_has_handed_quorum_over_waits_for_its_peer_even_without_its_directory() {
    for (pair, is_wiped) in rules()
        .into_iter()
        .flat_map(|rule| [(rule, false), (rule, true)])
    {
        let mut cluster = Cluster::of(1..=2, pair);
        cluster.stop(1);
        cluster.disks.retain(|id, _| *id != 1 || !is_wiped);
        cluster.cut.insert(1);
        cluster.run(1, &pair(1));
        cluster.pass(60);
        assert!(!cluster.is_quorate(1) && cluster.holder() == Some(2));
        // The node that stays keeps quorum across its own restart.
        cluster.run(2, &pair(2));
        cluster.until(|it| it.holder() == Some(2));
    }
}

#[test]
fn a_pair_that_shuts_down_at_once_comes_up_again() {
    for (pair, gap) in rules()
        .into_iter()
        .flat_map(|rule| [0, 1, 3, 9].map(|gap| (rule, gap)))
    {
        let mut cluster = Cluster::of(1..=2, pair);
        cluster.input(1, Input::Shutdown).unwrap();
        cluster.watch(Duration::from_millis(gap), |_| false);
        cluster.input(2, Input::Shutdown).unwrap();
        let time = cluster.until(|it| it.processes.is_empty());
        assert!(time.as_millis() < 500, "{time:?}");
        (1..=2).for_each(|me| cluster.run(me, &pair(me)));
        cluster.until_whole();
    }
}

#[test]
fn a_stuck_disk_prevents_a_handover_but_not_the_shutdown() {
    let pair = rules()[0];
    let mut cluster = Cluster::of(1..=2, pair);
    cluster.stuck_disks.insert(1);
    cluster.stop(1);
    cluster.pass(10);
    assert!(!cluster.is_quorate(2), "node 1 may come back with its vote");
}

#[test]
fn a_node_that_boots_alone_goes_on_once_its_peer_is_confirmed_off() {
    for pair in rules() {
        let mut cluster = Cluster::of(1..=2, pair);
        cluster.kill(1);
        cluster.run(2, &pair(2));
        cluster.pass(60);
        assert!(!cluster.is_quorate(2));
        cluster.input(2, Input::ConfirmOff(NodeId(1))).unwrap();
        let time = cluster.until(|it| it.holder() == Some(2));
        assert!(
            time.as_millis() < 1000 && cluster.fenced.is_empty(),
            "{time:?}"
        );
        cluster.run(1, &pair(1));
        let down = cluster.watch(MINUTE, |it| it.holder() != Some(2));
        assert!(down.is_zero(), "{down:?}");
        assert_eq!(cluster.processes[&2].node.peers().unwrap().sole_voter, None);
    }
    let mut cluster = Cluster::of_three();
    cluster.cut.insert(1);
    cluster.pass(10);
    let confirmation = cluster.input(1, Input::ConfirmOff(NodeId(2)));
    assert_eq!(confirmation, Err(InputError::NoQuorum));
}

#[test]
fn a_pair_grows_to_three_nodes_and_shrinks_back_under_each_rule() {
    let named = [
        Quorum::tie_breaker(1),
        Quorum::majority(),
        Quorum::two_node_with_fencing(),
    ];
    for (pair, rule) in rules().into_iter().zip(named) {
        let mut cluster = Cluster::of(1..=2, pair);
        cluster.change(2, add(3)).unwrap();
        cluster.run(3, &config(3, 3));
        cluster.until_whole();
        cluster.cut.insert(2);
        cluster.pass(30);
        let is_fenced = !cluster.processes.contains_key(&2);
        assert!((is_fenced || !cluster.is_quorate(2)) && cluster.starts.len() == 1);
        cluster.cut.clear();
        cluster.run(2, &pair(2));
        cluster.until_whole();
        cluster
            .change(1, PeerChange::remove(3).quorum(rule))
            .unwrap();
        cluster.until(|it| it.processes.len() == 2);
        cluster.pass(30);
        assert_eq!(cluster.starts.len(), 1);
        cluster.kill(2);
        cluster.pass(60);
        assert_eq!(cluster.holder().is_some(), rule != Quorum::majority());
    }
}

#[test]
fn a_pair_with_two_links_notices_the_loss_of_neither() {
    let second = [1, 2].map(|id| (id, address_on(1, id)));
    for pair in [rules()[0], rules()[2]] {
        let mut cluster = Cluster::of(1..=2, |me| pair(me).second_link(second));
        let rings = cluster.processes[&1].rings.len();
        for link in [0, 1, 0] {
            cluster.dead_links = [link].into();
            cluster.pass(30);
            cluster.dead_links.clear();
            cluster.pass(30);
        }
        assert_eq!(cluster.processes[&1].rings.len(), rings);
        assert_eq!(cluster.starts.len(), 1);
    }
}
