//! Members that are still heard, but hear nothing, hear only some, or hear late.

use std::time::Duration;

use ringwright_node::{Event, NodeId, ring};
use ringwright_sims::script::{End, Link, Store};
use ringwright_totem::wire::Kind;

use crate::large::{assert_together, idle, without};
use crate::patience::{conf, settings};

const FAST: &str = "transport: udpu";
const PATIENT: &str = "transport: udpu\ntoken: 1000";

/// Node 1 is the representative.
#[test]
fn a_deaf_member_costs_no_consensus_timeout() {
    for (nodes, deaf) in [(8, &[4][..]), (8, &[1]), (8, &[2, 5, 8]), (20, &[9])] {
        let mut c = idle(settings(&conf(nodes, FAST), &[], 1));
        let (all, healthy) = (without(nodes, &[]), without(nodes, deaf));
        let no_pings = Link {
            ping_loss: 1000,
            ..Link::default()
        };
        c.link(&all, &all, no_pings).pass(Duration::from_secs(3));
        let took = c.cut_one_way(&all, deaf).until_ring_of(&healthy);
        assert!(took < Duration::from_secs(5), "{deaf:?}: {took:?}");
    }
}

#[test]
fn a_deaf_node_that_is_alone_leaves_the_ring_in_peace_and_is_reported() {
    for (totem, corosync) in [(FAST, &[][..]), (PATIENT, &[]), (PATIENT, &[2])] {
        let mut c = idle(settings(&conf(3, totem), corosync, 1));
        c.cut_one_way(&[1, 2], &[3]).until_ring_of(&[1, 2]);
        let rings = c.pass(Duration::from_secs(8)).rings(1).len();
        c.multicast(3, 20);
        c.pass(Duration::from_secs(15));
        assert_eq!(c.rings(1).len(), rings, "{totem}, {corosync:?}");
        let apart = Event::Ring(ring::Event::Apart(NodeId(3)));
        assert!(c.emitted(1, |event| *event == apart));
        assert!(c.heal().until_one_ring() < Duration::from_secs(1));
    }
}

#[test]
fn lone_nodes_that_have_long_heard_nothing_find_each_other() {
    for corosync in [&[][..], &[2]] {
        let mut c = idle(settings(&conf(2, PATIENT), corosync, 1));
        c.isolate(&[1]).pass(Duration::from_secs(10));
        assert!(c.heal().until_one_ring() < Duration::from_secs(1));
    }
}

#[test]
fn a_member_that_misses_two_others_goes_itself() {
    for (totem, corosync) in [(FAST, &[][..]), (PATIENT, &[]), (PATIENT, &[4])] {
        for missed in [[2, 3], [3, 6], [1, 3]] {
            let mut c = idle(settings(&conf(7, totem), corosync, 1));
            c.cut_one_way(&missed, &[4])
                .until_ring_of(&without(7, &[4]));
            c.pass(Duration::from_secs(15));
            assert_together(&c, 7, &[4], 1);
        }
    }
}

#[test]
fn a_member_that_restarts_and_misses_another_goes_itself() {
    for totem in [FAST, PATIENT] {
        let mut c = idle(settings(&conf(5, totem), &[], 1));
        c.crash(4).cut_one_way(&[2], &[4]).start(4, Store::Kept);
        c.pass(Duration::from_secs(20));
        assert_together(&c, 5, &[4], 1);
    }
}

#[test]
fn a_late_message_is_not_resent_at_every_visit() {
    let mut c = idle(settings(&conf(5, FAST), &[], 1));
    let late = Link {
        late_len: 400,
        late: Duration::from_secs(1),
        ..Link::default()
    };
    let before = c.link(&[1, 2, 3, 4], &[5], late).world().traffic();
    c.multicast(1, 1000);
    for _ in 0..100 {
        c.pass(Duration::from_millis(10)).multicast(2, 20);
    }
    c.until_settled();
    let sent = (c.world().traffic() - before).amount(Kind::Mcast).datagrams;
    assert!(sent < 2000, "{sent}");
}

/// Hardly any copy of it arrives with all of its fragments.
#[test]
fn a_long_message_over_lossy_paths_does_not_hold_up_the_ring() {
    for (from, to) in [
        (&[3][..], &[1, 2][..]),
        (&[1, 2], &[3]),
        (&[1, 2, 3], &[1, 2, 3]),
    ] {
        let mut c = idle(settings(&conf(3, "token: 3000"), &[], 1));
        let lossy = Link {
            loss: 200,
            ..Link::default()
        };
        c.link(from, to, lossy).multicast(from[0], 60_000);
        let took = c.until_settled();
        assert!(took < Duration::from_secs(5), "{from:?}: {took:?}");
    }
}

/// Flow control by packets alone would put several seconds of messages in front of the token.
#[test]
fn a_backlog_on_narrow_links_costs_no_ring() {
    let short = "token: 1000\ntoken_coefficient: 50";
    for (nodes, totem, senders, each) in [
        (8, short, 8, 3),
        (3, short, 1, 30),
        (5, short, 5, 8),
        (3, "", 3, 8),
    ] {
        let mut c = idle(settings(&conf(nodes, totem), &[], 1));
        let all = without(nodes, &[]);
        let narrow = Link {
            rate: 2000,
            ..Link::default()
        };
        let rings = c.link(&all, &all, narrow).rings(1).len();
        for &node in all[..senders].iter().cycle().take(senders * each) {
            c.multicast(node, 60_000);
        }
        c.until_settled();
        assert_eq!(c.rings(1).len(), rings, "{senders} of {nodes}, {totem}");
    }
}

/// The queue holds 25 KB. If it shrinks to that after some traffic, longer packets are already under way.
#[test]
fn long_messages_pass_a_short_queue() {
    for (nodes, shared, corosync, bursts_before) in [
        (3, Some(End::Sender), &[][..], 0),
        (5, Some(End::Receiver), &[], 0),
        (3, None, &[], 4),
        (3, Some(End::Sender), &[], 4),
        (3, None, &[1], 4),
    ] {
        let mut c = idle(settings(&conf(nodes, ""), corosync, 1));
        let (all, rings) = (without(nodes, &[]), c.rings(2).len());
        for burst in 0..=bursts_before {
            if burst == bursts_before {
                let short = Link {
                    rate: 20_000,
                    queue: Duration::from_millis(10),
                    shared,
                    ..Link::default()
                };
                c.link(&all, &all, short);
            }
            let last = [60_000; 8].map(|len| c.multicast(2, len))[7];
            c.pass(Duration::from_secs(if burst == bursts_before {
                15
            } else {
                1
            }));
            assert!(
                c.delivered(3).contains(&last),
                "{shared:?}, {corosync:?}, {burst}"
            );
        }
        assert_eq!(c.rings(2).len(), rings, "{shared:?}, {corosync:?}");
    }
}

/// In 12, node 2 doesn't hear node 1. Each case leaves a majority whose nodes all hear each other.
#[test]
fn small_rings_give_way_to_a_majority_that_is_connected() {
    for (nodes, totem, gap, cuts) in [
        (5, PATIENT, 200, &[52, 15, 45, 54, 14, 34, 35][..]),
        (5, PATIENT, 0, &[54, 24, 53, 34, 51, 52]),
        (5, PATIENT, 2000, &[12, 51, 23, 52, 35]),
        (5, FAST, 0, &[51, 35, 31, 43, 25]),
        (7, FAST, 2000, &[36, 72, 46, 45, 24, 62, 35, 52, 67, 21, 16]),
    ] {
        let mut c = idle(settings(&conf(nodes, totem), &[], 1));
        for cut in cuts {
            c.cut_one_way(&[cut / 10], &[cut % 10])
                .pass(Duration::from_millis(gap));
        }
        c.pass(Duration::from_secs(50));
        // A ring with a broken path in it may still fall apart, but not for good.
        let has_quorum = |_: &u32| {
            c.pass(Duration::from_secs(1));
            (1..=nodes).filter(|node| c.is_quorate(*node)).count() * 2 > nodes as usize
        };
        assert!((0..60).filter(has_quorum).count() > 30, "{cuts:?}");
    }
}
