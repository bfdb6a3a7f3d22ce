//! Messages are ordered, retransmitted and carried over from ring to ring.

use std::time::Duration;

use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_sims::{MessageId, ScriptedCluster, Settings, World};
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::wire::Kind;
use ringwright_totem::{Event, NodeId, PAYLOAD_MAX, ring};

fn ring_of(nodes: u32) -> ScriptedCluster {
    let mut c = ScriptedCluster::new(nodes);
    c.until_one_ring();
    c.pass(Duration::from_secs(1));
    c
}

#[apply(on_both_engines!)]
fn an_idle_ring_delivers_a_message_within_milliseconds() {
    let mut c = ring_of(3);
    let message = c.multicast(2, 1);
    c.pass(Duration::from_millis(2) + c.tick_delay(8));
    for node in 1..=3 {
        assert_eq!(c.delivered(node), [message]);
    }
}

#[apply(on_both_engines!)]
fn all_nodes_deliver_the_same_order() {
    let mut c = ring_of(3);
    let mut sent: Vec<MessageId> = Vec::new();
    for node in [3, 1, 2, 2, 1, 3, 3] {
        sent.push(c.multicast(node, 100));
    }
    c.until_settled();
    let order = c.delivered(1);
    assert_eq!(order.len(), sent.len());
    assert_eq!(order, c.delivered(2));
    assert_eq!(order, c.delivered(3));
}

#[apply(on_both_engines!)]
fn the_largest_message_is_delivered_whole() {
    let mut c = ring_of(3);
    let message = c.multicast(1, PAYLOAD_MAX);
    c.until_settled();
    c.pass(Duration::from_secs(1));
    assert_eq!(c.delivered(3), [message]);
}

#[apply(on_both_engines!)]
fn the_window_limits_a_burst() {
    let mut c = ring_of(3);
    for round in 0..900_u32 {
        c.multicast(round % 3 + 1, 1300);
    }
    c.until_settled();
    assert_eq!(c.delivered(2).len(), 900);
    // The window allows at most fifty packets per rotation for all nodes together.
    let stats = c.node(1).engine().ring().stats();
    assert!(stats.mcast_tx <= stats.orf_token_tx * 17, "{stats:?}");
}

#[apply(on_both_engines!)]
fn a_member_that_missed_messages_asks_for_them() {
    let mut c = ring_of(3);
    c.drop_next(2, Kind::Mcast, 2);
    let sent = [c.multicast(1, 50), c.multicast(3, 50)];
    c.until_settled();
    c.pass(Duration::from_secs(1));
    assert_eq!(c.delivered(2).len(), sent.len());
    assert_eq!(c.delivered(2), c.delivered(1));
    assert!(c.emitted(2, |event| matches!(
        event,
        Event::Ring(ring::Event::RetransmitRequested { .. })
    )));
}

#[apply(on_both_engines!)]
fn recovery_delivers_a_dead_members_messages() {
    let mut c = ring_of(3);
    c.drop_next(2, Kind::Mcast, 2);
    let sent = [c.multicast(3, 50), c.multicast(3, 1400)];
    c.until("the others have them", |world| {
        let messages = &world.history().records;
        messages.iter().any(|record| {
            record.incarnation.node == NodeId(1)
                && matches!(&record.kind, ringwright_sims::RecordKind::Delivered { message, .. } if *message == Some(sent[1]))
        })
    });
    c.crash(3);
    c.until_ring_of(&[1, 2]);
    assert_eq!(c.delivered(1), sent);
    assert_eq!(c.delivered(2), sent);
}

#[apply(on_both_engines!)]
fn a_large_message_survives_a_crash_of_another_node() {
    for crashed in [1, 2] {
        let mut c = ring_of(3);
        let message = c.multicast(3, 300_000);
        c.pass(Duration::from_micros(700)).crash(crashed);
        let left = [3 - crashed, 3];
        c.until_ring_of(&left);
        c.until_settled();
        c.pass(Duration::from_secs(1));
        assert_eq!(c.delivered(left[0]), [message]);
        assert_eq!(c.delivered(3), [message]);
    }
}

#[apply(on_both_engines!)]
fn a_large_message_survives_a_join() {
    let mut c = ring_of(3);
    c.leave(1);
    c.until_ring_of(&[2, 3]);
    let message = c.multicast(3, 400_000);
    c.pass(Duration::from_millis(1)).start(1, Store::Kept);
    c.until_settled();
    c.pass(Duration::from_secs(1));
    assert_eq!(c.delivered(2), [message]);
    assert_eq!(c.delivered(3), [message]);
}

#[apply(on_both_engines!)]
fn messages_sent_without_a_ring_are_queued() {
    let mut c = ring_of(3);
    c.crash(1).pass(Duration::from_secs(5));
    let message = c.multicast(2, 2000);
    c.until_settled();
    c.pass(Duration::from_secs(1));
    assert_eq!(c.delivered(3), [message]);
}

#[apply(on_both_engines!)]
fn a_leaving_node_sends_its_queue_first() {
    let mut c = ring_of(3);
    let sent: Vec<_> = (0..20).map(|_| c.multicast(1, 1000)).collect();
    c.leave(1);
    c.until_ring_of(&[2, 3]);
    assert_eq!(c.delivered(2), sent);
}

#[apply(on_both_engines!)]
fn another_member_resends_what_the_sender_has_no_path_for() {
    for (from, to) in [(1, 3), (2, 1), (3, 2)] {
        let mut c = ring_of(3);
        let rings = c.rings(to).len();
        c.cut_one_way(&[from], &[to]);
        let message = c.multicast(from, 100);
        c.pass(Duration::from_secs(1));
        assert_eq!(c.delivered(to), [message]);
        assert_eq!(c.rings(to).len(), rings);
    }
}

#[apply(on_both_engines!)]
fn a_node_that_loses_large_datagrams_leaves_the_ring() {
    // Fifty idle rotations instead of 2500, which take half an hour.
    let mut settings = Settings::new(3, 7);
    let keys = TimingKeys {
        fail_recv_const: Some(50),
        ..TimingKeys::default()
    };
    settings.timing = Timing::resolve(&keys, 3).unwrap();
    let mut c = ScriptedCluster::not_started(settings);
    for node in 1..=3 {
        c.start(node, Store::Lost);
    }
    c.until_one_ring();
    let small = Link {
        len_max: 500,
        ..Link::default()
    };
    c.link(&[1, 2], &[3], small);
    c.multicast(1, 1200);
    c.until("a ring without node 3", |world| {
        world
            .status(NodeId(1))
            .is_some_and(|status| status.members == [1, 2].map(NodeId))
    });
    assert!(c.emitted(3, |event| *event
        == Event::Ring(ring::Event::FailedToReceive)));
    c.heal();
    c.until_settled();
}

#[apply(on_both_engines!)]
fn groups_follow_partitions_and_merges() {
    let mut c = ring_of(3);
    c.apply(&ScriptCommand::Join {
        node: NodeId(2),
        pid: 9,
        group: "other".into(),
    });
    c.cut(&[1, 2], &[3]);
    c.until_ring_of(&[3]);
    c.until_ring_of(&[1, 2]);
    let count = |c: &ScriptedCluster, node| {
        let groups = c.node(node).engine().groups();
        groups
            .all()
            .map(|(_, members)| members.len())
            .sum::<usize>()
    };
    assert_eq!([1, 2, 3].map(|node| count(&c, node)), [3, 3, 1]);
    c.heal();
    c.until_one_ring();
    assert_eq!([1, 2, 3].map(|node| count(&c, node)), [4, 4, 4]);
}
