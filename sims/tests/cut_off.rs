//! The side of a cut that has no majority: when it gives up quorum, and what it costs the majority.

use std::time::Duration;

use ringwright_sims::script::Link;
use ringwright_sims::{RecordKind, ScriptedCluster, World};
use ringwright_totem::{Event, NodeId};

use crate::large::{assert_together, idle, without};
use crate::patience::{conf, settings};

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn ring_of(nodes: u32, totem: &str) -> ScriptedCluster {
    idle(settings(&conf(nodes, totem), &[], 1))
}

/// Returns how often a node has reported the loss of a quorum that it had.
fn quorum_losses(c: &ScriptedCluster, node: u32) -> usize {
    let records = c.world().history().records.iter();
    let own = records.filter(|record| record.incarnation.node == NodeId(node));
    let verdicts: Vec<bool> = own
        .filter_map(|record| match record.kind {
            RecordKind::Event(Event::Quorum { quorate, .. }) => Some(quorate),
            _ => None,
        })
        .collect();
    verdicts
        .windows(2)
        .filter(|pair| pair == &[true, false])
        .count()
}

fn assert_gives_up_in_time(nodes: u32, totem: &str, minority: &[u32]) {
    let (mut c, majority) = (ring_of(nodes, totem), without(nodes, minority));
    let took = c.cut(minority, &majority).until_ring_of(&majority);
    c.pass(took);
    for &node in minority {
        assert!(!c.is_quorate(node), "{node} of {nodes}, {totem}: {took:?}");
    }
    assert!(majority.iter().all(|node| quorum_losses(&c, *node) == 0));
    c.heal().until_settled();
}

#[apply(on_both_engines!)]
fn a_minority_gives_up_quorum_within_twice_the_time_of_the_majority() {
    for totem in ["", "transport: udpu", "detect_unreachable: 1500"] {
        for (nodes, minority) in [(3, &[1][..]), (5, &[4]), (5, &[1, 2]), (5, &[2, 4])] {
            assert_gives_up_in_time(nodes, totem, minority);
        }
    }
}

/// Node 6 only watches the hosts of other nodes of its minority.
#[test]
fn a_minority_of_a_large_ring_gives_up_quorum_as_soon() {
    for minority in [&[7][..], &[7, 8], &[4, 5, 6, 7, 8, 9, 10]] {
        assert_gives_up_in_time(20, "", minority);
    }
}

#[apply(on_both_engines!)]
fn a_short_outage_of_the_switch_suspends_quorum_but_changes_no_ring() {
    let conf = conf(5, "").replace("votequorum\n", "votequorum\nwait_for_all: 1\n");
    let (mut c, all) = (idle(settings(&conf, &[], 1)), without(5, &[]));
    let rings = c.rings(1).len();
    c.link(&all, &all, Link::cut()).pass(ms(600));
    assert!(all.iter().all(|node| !c.is_quorate(*node)));
    let flags = c.node(1).vote_info(NodeId(1)).unwrap().flags;
    assert_eq!(flags & ringwright_totem::quorum::info_flag::QUORATE, 0);
    c.heal().pass(ms(300));
    assert!(all.iter().all(|node| c.is_quorate(*node)));
    assert_eq!(c.rings(1).len(), rings);
    // If `wait_for_all` were armed, the majority would now wait for node 5.
    c.link(&all, &all, Link::cut()).pass(ms(600));
    c.heal().isolate(&[5]).until_ring_of(&[1, 2, 3, 4]);
    assert!(c.pass(ms(100)).is_quorate(1));
}

#[apply(on_both_engines!)]
fn a_paused_process_or_a_patient_ring_suspends_no_quorum() {
    let mut c = ring_of(3, "");
    c.pause(2, ms(1500)).pass(ms(2000));
    c.freeze(3).until_ring_of(&[1, 2]);
    assert_eq!([1, 2].map(|node| quorum_losses(&c, node)), [0, 0]);
    let mut c = ring_of(3, "token: 3000");
    assert!(c.isolate(&[1]).pass(ms(6000)).is_quorate(1));
}

#[test]
fn a_node_with_most_votes_keeps_its_quorum_alone() {
    let conf = conf(3, "").replace("name: n1\n", "name: n1\nquorum_votes: 3\n");
    let mut c = idle(settings(&conf, &[], 1));
    c.isolate(&[1]).until_ring_of(&[1]);
    assert_eq!(quorum_losses(&c, 1), 0);
}

/// The flapping link of Suresh and others, "Rapid".
#[test]
fn a_node_that_receives_nothing_stops_the_ring_once_and_briefly() {
    for (nodes, totem) in [(5, ""), (5, "transport: udpu"), (16, "")] {
        let (mut c, others) = (ring_of(nodes, totem), without(nodes, &[2]));
        for turn in 0..3 {
            let rings = c.rings(1).len();
            let took = c.cut_one_way(&others, &[2]).until_ring_of(&others);
            // The first time, a queue could explain the silence.
            let limit = ms(if turn == 0 { 1300 } else { 320 });
            assert!(took < limit, "{nodes}, {totem}, turn {turn}: {took:?}");
            assert_eq!(c.pass(ms(15_000)).rings(1).len(), rings + 1);
            c.heal().until_one_ring();
            c.pass(ms(2000));
        }
        assert_together(&c, nodes, &[2], 1);
    }
}

/// Source: real daemons, which once learnt their own outage as a stall of the other hosts.
#[apply(on_both_engines!)]
fn a_short_cut_delays_no_later_failover() {
    for totem in ["", "transport: udpu"] {
        for (nodes, first, length, second) in [
            (3, &[2][..], 500, &[2][..]),
            (3, &[2], 1500, &[3]),
            (5, &[4, 5], 1000, &[4, 5]),
            (5, &[1, 2, 3, 4], 1000, &[3]),
        ] {
            let (mut c, others) = (ring_of(nodes, totem), without(nodes, second));
            if first.len() == 2 {
                c.cut(first, &without(nodes, first));
            } else {
                c.isolate(first);
            }
            c.pass(ms(length)).heal().pass(ms(4000));
            let took = c.cut(second, &others).until_ring_of(&others);
            assert!(took < ms(320), "{totem}, {first:?}: {took:?}");
            assert!(!c.pass(took).is_quorate(second[0]), "{totem}, {first:?}");
        }
    }
}
