//! Tests of the sender lease: among ringwright's nodes, the right to send stays with a lone sender,
//! and goes straight to any node that requests it.

use std::time::Duration;

use ringwright_sims::script::Link;
use ringwright_sims::{MessageId, Rng, ScriptedCluster, Settings};
use ringwright_totem::wire::Kind;

use crate::patience::{conf, settings};

/// The delay between any two hosts, half of their round trip.
const HOP: Duration = Duration::from_millis(5);

fn distant(settings: Settings) -> ScriptedCluster {
    let all: Vec<_> = (1..=settings.nodes).collect();
    let mut c = ScriptedCluster::started(settings);
    let link = Link {
        delay: HOP,
        jitter: Duration::ZERO,
        ..Link::default()
    };
    c.link(&all, &all, link).until_one_ring();
    c.pass(Duration::from_secs(2));
    c
}

/// Sends a message, and returns the number of hops until node 1, or node 2 for its own, has it.
fn hops(c: &mut ScriptedCluster, from: u32) -> u128 {
    let (message, sent) = (c.multicast(from, 64), c.now());
    while !c
        .delivered(if from == 1 { 2 } else { 1 })
        .contains(&message)
    {
        c.pass(Duration::from_millis(1));
        assert!(c.now().since(sent) < Duration::from_secs(1));
    }
    c.now().since(sent).as_millis() / HOP.as_millis()
}

#[apply(on_both_engines!)]
fn a_first_message_takes_three_hops_and_each_further_one_a_single_hop() {
    let mut c = distant(Settings::new(5, 1));
    let visits = |c: &ScriptedCluster| c.node(1).engine().ring().stats().orf_token_rx;
    for from in [4, 4, 1, 3, 2] {
        // Node 1 holds the token for 100 ms. Around its visits, a node may send without a request.
        let before = visits(&c);
        while visits(&c) == before {
            c.pass(HOP);
        }
        c.pass(HOP * 14);
        assert_eq!(hops(&mut c, from), 3, "node {from}");
        for _ in 0..40 {
            c.pass(HOP);
            assert_eq!(hops(&mut c, from), 1, "node {from}");
        }
        c.pass(Duration::from_secs(1));
    }
}

#[apply(on_both_engines!)]
fn one_member_that_does_not_agree_disables_the_sender_lease() {
    let with_corosync = settings(&conf(5, "transport: udpu"), &[3], 1);
    let with_key = settings(
        &conf(5, "transport: udpu\nseqno_unchanged_const: 30"),
        &[],
        1,
    );
    for settings in [with_corosync, with_key] {
        let mut c = distant(settings);
        hops(&mut c, 4);
        assert!((0..5).all(|_| hops(&mut c, 4) >= 4));
    }
}

#[apply(on_both_engines!)]
fn the_token_makes_up_for_a_lost_request_or_handover() {
    for (to, count) in [(2, 1), (3, 1), (1, 2), (3, 9)] {
        let mut c = distant(Settings::new(3, 1));
        hops(&mut c, 2);
        c.drop_next(to, Kind::HoldCancel, count);
        assert!(hops(&mut c, 3) < 30, "{count} to node {to}");
    }
}

#[apply(on_both_engines!)]
fn a_lost_last_message_is_resent_without_waiting_for_the_idle_token() {
    let mut c = ScriptedCluster::new(3);
    c.until_one_ring();
    for pause in [1000, 1, 7, 1000] {
        c.pass(Duration::from_millis(pause));
        c.drop_next(3, Kind::Mcast, 1);
        let message = c.multicast(2, 64);
        c.pass(Duration::from_millis(15) + c.tick_delay(16));
        assert_eq!(c.delivered(3).last(), Some(&message));
    }
}

/// Clients take the delivery of their own message as a sign that the other members have it.
#[apply(on_both_engines!)]
fn a_holder_that_is_cut_off_delivers_nothing_in_the_old_ring() {
    for holder in [1, 2] {
        let mut c = distant(Settings::new(3, 1));
        c.set_followed(holder, true).pass(Duration::from_secs(1));
        hops(&mut c, holder);
        c.isolate(&[holder]).pass(Duration::from_millis(100));
        let message = c.multicast(holder, 64);
        c.pass(Duration::from_secs(2));
        assert!(!c.delivered(holder).contains(&message));
    }
}

#[apply(on_both_engines!)]
fn a_node_that_floods_leaves_the_others_their_share() {
    let mut c = distant(Settings::new(3, 1));
    for _ in 0..2000 {
        c.multicast(2, 1300);
    }
    c.pass(HOP * 10);
    assert!((0..3).all(|_| hops(&mut c, 3) <= 5));
    assert!(c.delivered(1).len() < 2000, "the flood goes on");
}

#[apply(on_both_engines!)]
fn an_idle_token_rests_after_few_rotations() {
    let mut c = ScriptedCluster::new(8);
    c.until_one_ring();
    c.pass(Duration::from_secs(1));
    let before = c.world().traffic();
    c.multicast(5, 64);
    c.pass(Duration::from_millis(50));
    let tokens = (c.world().traffic() - before).amount(Kind::Token).datagrams;
    assert!(tokens <= 5 * 8, "{tokens}");
}

/// Senders take turns and interrupt each other, while datagrams are lost, repeated and late.
/// `RINGWRIGHT_SCHEDULES` sets how often.
#[apply(on_both_engines!)]
fn senders_in_any_rhythm_get_one_order() {
    for seed in crate::seeds::selected(30) {
        let mut rng = Rng::new(seed);
        let nodes = *rng.pick(&[2, 3, 3, 4, 6]);
        let all: Vec<u32> = (1..=nodes).collect();
        let mut c = ScriptedCluster::started(Settings::new(nodes, seed));
        c.until_one_ring();
        let delay = Duration::from_micros(*rng.pick(&[50, 500, 5000]));
        let link = Link {
            loss: *rng.pick(&[0, 10, 100]),
            duplicate: *rng.pick(&[0, 100]),
            reorder: *rng.pick(&[0, 100]),
            late: delay * 20,
            delay,
            jitter: delay,
            ..Link::default()
        };
        c.link(&all, &all, link).pass(Duration::from_millis(300));
        let (rings, mut from) = (c.rings(1).len(), 1);
        let mut sent: Vec<MessageId> = Vec::new();
        for _ in 0..150 {
            if rng.range(0, 3) == 0 {
                from = *rng.pick(&all);
            }
            sent.push(c.multicast(from, *rng.pick(&[10, 10, 1300, 30_000])));
            let longest = delay * *rng.pick(&[0, 1, 1, 4, 4, 40]);
            c.pass(rng.duration(longest));
        }
        c.until_settled();
        c.pass(Duration::from_secs(3));
        let order = c.delivered(1);
        assert_eq!(
            (order.len(), c.rings(1).len()),
            (sent.len(), rings),
            "seed {seed}"
        );
        assert!(
            all.iter().all(|&node| c.delivered(node) == order),
            "seed {seed}"
        );
    }
}
