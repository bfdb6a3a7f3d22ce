//! Members with partial network faults: the others still receive from them, but they receive
//! nothing, receive only from some nodes, or receive late.

use std::time::Duration;

use ringwright_sims::script::{End, Link, Store};
use ringwright_sims::{Rng, ScriptedCluster, Step};
use ringwright_totem::wire::Kind;
use ringwright_totem::{Event, NodeId, ring};

use crate::large::{assert_together, find_split, idle, without};
use crate::patience::{conf, settings};

const FAST: &str = "transport: udpu";
const PATIENT: &str = "transport: udpu\ntoken: 1000";

/// Node 1 is the representative.
#[test]
fn a_send_only_member_costs_no_consensus_timeout() {
    for (nodes, send_only) in [(8, &[4][..]), (8, &[1]), (8, &[2, 5, 8]), (20, &[9])] {
        let mut c = idle(settings(&conf(nodes, FAST), &[], 1));
        let (all, healthy) = (without(nodes, &[]), without(nodes, send_only));
        let no_pings = Link {
            ping_loss: 1000,
            ..Link::default()
        };
        c.link(&all, &all, no_pings).pass(Duration::from_secs(3));
        let took = c.cut_one_way(&all, send_only).until_ring_of(&healthy);
        assert!(took < Duration::from_secs(5), "{send_only:?}: {took:?}");
    }
}

#[apply(on_both_engines!)]
fn a_lone_send_only_node_does_not_disturb_the_ring_and_is_reported() {
    for (totem, corosync) in [(FAST, &[][..]), (PATIENT, &[]), (PATIENT, &[2])] {
        let mut c = idle(settings(&conf(3, totem), corosync, 1));
        c.cut_one_way(&[1, 2], &[3]).until_ring_of(&[1, 2]);
        let rings = c.pass(Duration::from_secs(8)).rings(1).len();
        c.multicast(3, 20);
        c.pass(Duration::from_secs(15));
        assert_eq!(c.rings(1).len(), rings, "{totem}, {corosync:?}");
        let apart = Event::Ring(ring::Event::CannotJoin(NodeId(3)));
        assert!(c.emitted(1, |event| *event == apart));
        assert!(c.heal().until_one_ring() < Duration::from_secs(1));
    }
}

#[apply(on_both_engines!)]
fn lone_nodes_that_have_long_heard_nothing_find_each_other() {
    for corosync in [&[][..], &[2]] {
        let mut c = idle(settings(&conf(2, PATIENT), corosync, 1));
        c.isolate(&[1]).pass(Duration::from_secs(10));
        assert!(c.heal().until_one_ring() < Duration::from_secs(1));
    }
}

#[apply(on_both_engines!)]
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

#[apply(on_both_engines!)]
fn a_member_that_restarts_and_misses_another_goes_itself() {
    for totem in [FAST, PATIENT] {
        let mut c = idle(settings(&conf(5, totem), &[], 1));
        c.crash(4).cut_one_way(&[2], &[4]).start(4, Store::Kept);
        c.pass(Duration::from_secs(20));
        assert_together(&c, 5, &[4], 1);
    }
}

/// While a ring forms, two to four nodes stop hearing all but each other. They are still heard.
/// Returns a description if healthy members were separated meanwhile.
fn downlink_fails(seed: u64) -> Option<String> {
    let (mut rng, millis) = (Rng::new(seed), Duration::from_millis);
    let nodes = *rng.pick(&[6, 8, 8, 12, 20]);
    let short = "token: 1000\ntoken_coefficient: 50";
    let totems = [
        FAST.to_owned(),
        String::new(),
        format!("transport: udpu\n{short}\nfailure_detection: fast"),
        format!("{short}\nfailure_detection: fast"),
        format!("transport: udpu\n{short}"),
    ];
    let mut c = idle(settings(
        &conf(nodes, rng.pick(&totems).as_str()),
        &[],
        seed,
    ));
    let (all, delay) = (without(nodes, &[]), *rng.pick(&[1, 3, 10]));
    let link = Link {
        delay: millis(delay),
        jitter: millis(delay),
        ..Link::default()
    };
    c.link(&all, &all, link.clone()).pass(millis(3000));
    let (count, mut sick) = (rng.range(2, u64::from((nodes - 1) / 2).min(4)), Vec::new());
    while (sick.len() as u64) < count {
        let node = *rng.pick(&all);
        if !sick.contains(&node) {
            sick.push(node);
        }
    }
    let healthy = without(nodes, &sick);
    // No restart, a quick one, or one after the others have formed their ring.
    if let restart @ 1.. = rng.range(0, 5) {
        c.crash(sick[0]);
        if restart > 2 {
            c.pass(millis(4000));
        }
        // A patient ring may still be gathering, and then goes straight on to its commit token.
        let phases = |c: &ScriptedCluster| {
            let stats = c.node(healthy[0]).engine().ring().stats();
            stats.gather_entered + stats.commit_entered
        };
        let before = phases(c.start(sick[0], Store::Kept));
        assert!((0..10_000).any(|_| phases(c.pass(millis(1))) > before));
    }
    // At this time, either JOINs or the commit token are in flight.
    let latest = *rng.pick(&[delay * 4, delay * u64::from(nodes) * 2 + 60]);
    c.pass(Duration::from_micros(rng.range(0, latest * 1000)));
    for &node in &sick {
        c.cut_one_way(&healthy, &[node])
            .pass(Duration::from_micros(rng.range(0, delay * 1000)));
    }
    let longest = *rng.pick(&[2000, 6000, 20_000]);
    for _ in 0..rng.range(200, longest) / 200 {
        c.multicast(healthy[0], 20);
        c.pass(millis(200));
    }
    c.link(&all, &all, link)
        .pass(millis(20_000))
        .until_one_ring();
    let split = find_split(&c, nodes, &sick)?;
    Some(format!(
        "RINGWRIGHT_SEED={seed}: {sick:?} of {nodes} nodes are sick, and there is {split}"
    ))
}

#[apply(on_both_engines!)]
fn members_that_hear_only_each_other_exclude_nobody() {
    let splits: Vec<_> = crate::seeds::selected(8)
        .filter_map(downlink_fails)
        .collect();
    assert!(splits.is_empty(), "healthy_stay:\n{}", splits.join("\n"));
}

#[apply(on_both_engines!)]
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

/// Hardly any copy of the long message arrives with all of its fragments.
#[apply(on_both_engines!)]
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
#[apply(on_both_engines!)]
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

/// The queue holds 25 KB. If it only shrinks to that size after some traffic, long packets are
/// already in flight.
#[apply(on_both_engines!)]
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

/// A cut is written as two digits: `12` means that node 2 doesn't receive from node 1. Each case
/// leaves a majority whose nodes all hear each other.
#[apply(long_on_both_engines!)]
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
        let idle = seconds_without_service(&mut c, nodes);
        assert!(idle <= 6, "{cuts:?}: {idle}");
    }
}

/// Lets each node send once a second for a minute. Returns the seconds in which no quorate majority
/// delivered anything.
pub(crate) fn seconds_without_service(c: &mut ScriptedCluster, nodes: u32) -> usize {
    let is_lost = |_: &u32| {
        let before: Vec<_> = (1..=nodes).map(|it| (it, c.delivered(it).len())).collect();
        for node in 1..=nodes {
            c.multicast(node, 20);
        }
        c.pass(Duration::from_secs(1));
        let serves = |(node, count): &&(u32, usize)| {
            c.is_quorate(*node) && c.delivered(*node).len() > *count
        };
        before.iter().filter(serves).count() * 2 <= before.len()
    };
    (0..60).filter(is_lost).count()
}

/// The excluded node isn't heard by a member, doesn't hear a member, or both. In the last case, two
/// excluded nodes keep changing their lists.
#[apply(on_both_engines!)]
fn attempts_to_join_over_a_broken_path_hardly_hold_up_a_patient_ring() {
    for (nodes, cuts, most) in [
        (3, &[23, 32][..], 0),
        (3, &[31], 0),
        (5, &[45], 0),
        (5, &[34, 24], 8),
        (5, &[51, 31, 24, 25, 41, 23], 0),
    ] {
        let mut c = idle(settings(&conf(nodes, PATIENT), &[], 1));
        for cut in cuts {
            c.cut_one_way(&[cut / 10], &[cut % 10])
                .pass(Duration::from_secs(2));
        }
        let idle = seconds_without_service(c.pass(Duration::from_secs(40)), nodes);
        assert!(idle <= most, "{cuts:?}: {idle}");
        assert!(c.heal().until_one_ring() < Duration::from_secs(12));
    }
}

/// If the token carried all its retransmission requests, it would be long enough to be delayed like
/// the messages.
#[apply(on_both_engines!)]
fn a_token_with_many_requests_passes_a_path_that_holds_up_long_datagrams() {
    for (totem, late_len, victim) in [
        (PATIENT, 400, 1),
        (PATIENT, 300, 3),
        (FAST, 400, 2),
        ("", 400, 2),
    ] {
        let mut c = idle(settings(&conf(3, totem), &[], 1));
        let (others, rings) = (without(3, &[victim]), c.rings(1).len());
        let late = Link {
            rate: 2000,
            late_len,
            late: Duration::from_secs(1),
            ..Link::default()
        };
        c.link(&others, &[victim], late.clone())
            .link(&[victim], &others, late);
        for node in [1, 2, 3].repeat(60) {
            c.multicast(node, 1400);
        }
        c.until_settled();
        assert_eq!(c.rings(1).len(), rings, "{totem}, {late_len}");
    }
}

/// Returns true if a fast ring keeps all members while node 2 sends long messages over links that
/// have just narrowed.
fn keeps_members_behind_queue(
    nodes: u32,
    shared: End,
    queue: u64,
    bursts_before: u64,
    phase: u64,
) -> bool {
    let mut c = idle(settings(&conf(nodes, ""), &[], 1));
    let (all, rings) = (without(nodes, &[]), c.rings(2).len());
    c.pass(Duration::from_millis(phase));
    for burst in 0..=bursts_before {
        if burst == bursts_before {
            let narrow = Link {
                rate: 2000,
                queue: Duration::from_millis(queue),
                shared: Some(shared),
                ..Link::default()
            };
            c.link(&all, &all, narrow);
        }
        for _ in 0..8 {
            c.multicast(2, 60_000);
        }
        c.pass(Duration::from_secs(1));
    }
    let since = c.pass(Duration::from_secs(30)).rings(2).split_off(rings);
    since.iter().all(|it| it.members.len() == all.len())
}

/// A deep queue holds up the answers to pings. Behind a short one, a message needs dozens of
/// copies.
#[apply(on_both_engines!)]
fn a_fast_ring_keeps_its_members_during_slow_reassembly() {
    for (nodes, shared, queue, bursts_before, phase) in [
        (8, End::Sender, 400, 0, 0),
        (8, End::Receiver, 400, 4, 0),
        (8, End::Sender, 50, 4, 0),
        (5, End::Sender, 557, 0, 73),
        (3, End::Sender, 658, 4, 11),
        (8, End::Sender, 627, 0, 95),
    ] {
        // A known failure: the event loop sends a burst to one node after the other, so the last
        // node hears nothing for longer. The next test counts such cases.
        if queue == 627 && Step::has_loops_throughout() {
            continue;
        }
        assert!(
            keeps_members_behind_queue(nodes, shared, queue, bursts_before, phase),
            "{nodes} nodes, {shared:?}, {queue}"
        );
    }
}

#[apply(on_both_engines!)]
#[ignore = "takes a minute"]
fn long_few_queues_cost_a_fast_ring_a_member() {
    let is_lost = |seed: &u64| {
        let mut rng = Rng::new(*seed);
        let (nodes, shared) = (
            *rng.pick(&[3, 5, 8]),
            *rng.pick(&[End::Sender, End::Receiver]),
        );
        let case = (rng.range(50, 1000), *rng.pick(&[0, 4]), rng.range(0, 100));
        let is_lost = !keeps_members_behind_queue(nodes, shared, case.0, case.1, case.2);
        if is_lost {
            println!("{nodes} nodes, {shared:?}, {case:?}");
        }
        is_lost
    };
    let lost = (0..100).filter(is_lost).count();
    let most = if Step::has_loops_throughout() { 15 } else { 8 };
    assert!(lost <= most, "{lost} of 100");
}

/// The victim remembers a long rotation, and so expects the token later than the node that has
/// restarted since.
#[apply(on_both_engines!)]
fn a_member_behind_a_queue_is_kept_by_a_watcher_that_expects_the_token_sooner() {
    let mut lost = Vec::new();
    for (nodes, totem, victim, watcher, delay) in [
        (3, "", 1, 2, 360),
        (3, FAST, 3, 2, 360),
        (5, FAST, 2, 3, 600),
        (8, "", 7, 4, 450),
        (20, FAST, 9, 6, 450),
    ] {
        let mut c = idle(settings(&conf(nodes, totem), &[], 1));
        c.pause(watcher, Duration::from_millis(700))
            .pass(Duration::from_secs(1));
        c.crash(watcher).start(watcher, Store::Kept);
        let rings = c.pass(Duration::from_secs(3)).rings(watcher).len();
        let queue = Link {
            delay: Duration::from_millis(delay),
            ..Link::default()
        };
        c.link(&without(nodes, &[victim]), &[victim], queue);
        if c.pass(Duration::from_secs(3)).rings(watcher).len() > rings {
            lost.push((victim, nodes));
        }
    }
    assert_eq!(lost, []);
}

/// Under steady load every rotation carries messages, so no rotation shows the new latency by
/// itself.
#[apply(on_both_engines!)]
fn a_busy_ring_keeps_up_when_the_distance_grows() {
    for (nodes, totem, delay) in [
        (3, "", 60),
        (3, "token: 3000", 150),
        (5, "", 40),
        (8, "token: 3000", 75),
    ] {
        let mut c = idle(settings(&conf(nodes, totem), &[], 1));
        let (all, mut sent) = (without(nodes, &[]), Vec::new());
        for &node in all.iter().cycle().take(400) {
            sent.push(c.pass(Duration::from_millis(100)).multicast(node, 10_000));
            if sent.len() == 20 {
                let far = Link {
                    delay: Duration::from_millis(delay),
                    ..Link::default()
                };
                c.link(&all, &all, far);
            }
        }
        // The ring may just be leaving four rotations empty, to measure the distance.
        let rotation = Duration::from_millis(delay) * nodes;
        let delivered = c
            .pass((rotation * 7).max(Duration::from_secs(3)))
            .delivered(1);
        sent.retain(|message| !delivered.contains(message));
        assert_eq!(sent.len(), 0, "{nodes} nodes, {delay} ms");
    }
}

/// 150 KB a second need packets of several datagrams at these distances.
#[apply(on_both_engines!)]
fn a_far_member_that_loses_a_few_datagrams_does_not_throttle_the_ring() {
    for (nodes, delay, loss, senders) in [
        (3, 100, 10, 1),
        (3, 150, 5, 1),
        (5, 100, 10, 2),
        (3, 80, 20, 1),
    ] {
        let mut c = idle(settings(&conf(nodes, "token: 3000"), &[], 1));
        let (near, mut sent) = (without(nodes, &[nodes]), Vec::new());
        let far = |loss| Link {
            delay: Duration::from_millis(delay),
            loss,
            ..Link::default()
        };
        c.link(&[nodes], &near, far(0))
            .link(&near, &[nodes], far(loss))
            .pass(Duration::from_secs(5));
        for &node in near[..senders].iter().cycle().take(600) {
            sent.push(c.pass(Duration::from_millis(100)).multicast(node, 15_000));
        }
        let delivered = c.pass(Duration::from_secs(4)).delivered(1);
        sent.retain(|message| !delivered.contains(message));
        assert_eq!(sent.len(), 0, "{nodes} nodes, {delay} ms");
    }
}

/// The representative's JOINs reach the members at different moments. The members once took turns
/// at accepting them, and delivered nothing.
#[test]
#[ignore = "takes a minute"]
fn long_a_representative_that_becomes_distant_leaves_a_slow_ring_in_peace() {
    for seed in 0..500 {
        let mut rng = Rng::new(seed);
        let (nodes, totem) = (*rng.pick(&[3, 4, 5]), *rng.pick(&["", FAST]));
        let mut c = idle(settings(&conf(nodes, totem), &[], seed));
        let [near, far] = [40, rng.range(300, 900)].map(|millis| Link {
            delay: Duration::from_millis(millis),
            jitter: Duration::from_millis(8),
            ..Link::default()
        });
        let all = without(nodes, &[]);
        c.link(&all, &all, near).pass(Duration::from_secs(10));
        c.link(&all, &[1], far.clone()).link(&[1], &all, far);
        let before = c.rings(2).len();
        let rings = c.pass(Duration::from_secs(50)).rings(2).len() - before;
        assert!(rings <= 18, "seed {seed}: {rings} rings");
    }
}

/// The lossy node of Suresh and others, "Rapid".
#[test]
fn a_member_that_loses_most_of_what_it_sends_changes_no_large_ring() {
    let mut c = idle(settings(&conf(32, ""), &[], 1));
    let (rings, others) = (c.rings(1).len(), without(32, &[9]));
    let lossy = Link {
        loss: 800,
        ..Link::default()
    };
    c.link(&[9], &others, lossy).pass(Duration::from_secs(30));
    assert_eq!(c.rings(1).len(), rings);
}
