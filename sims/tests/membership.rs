//! Rings form, break and merge.
//!
//! Times are those of a ring of three with corosync's defaults: token 3.65 s, retransmission
//! 0.869 s, hold 0.685 s, consensus 4.38 s, merge detection 0.2 s.

use std::time::Duration;

use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_sims::{ScriptedCluster, Settings, World};
use ringwright_totem::ring::{self, GatherReason, PhaseName};
use ringwright_totem::wire::Kind;
use ringwright_totem::{Event, Instant, NodeId};

const TOKEN: Duration = Duration::from_millis(3650);
const RETRANSMIT: Duration = Duration::from_millis(869);
const CONSENSUS: Duration = Duration::from_millis(4380);
const HOLD: Duration = Duration::from_millis(685);
const MERGE: Duration = Duration::from_millis(200);
/// Maximum time for commit, recovery and synchronisation on an idle network.
const FORMING: Duration = Duration::from_millis(50);

fn ring_of_three() -> ScriptedCluster {
    let mut c = ScriptedCluster::new(3);
    c.until_one_ring();
    c
}

/// Returns a ring with corosync's timers; `detection.rs` tests early detection.
fn ring_of_three_without_detection() -> ScriptedCluster {
    let mut settings = Settings::new(3, 7);
    settings.timing = settings.timing.as_corosync();
    let mut c = ScriptedCluster::not_started(settings);
    for node in 1..=3 {
        c.start(node, Store::Lost);
    }
    c.until_one_ring();
    c
}

fn gathered(reason: GatherReason) -> impl Fn(&Event) -> bool {
    move |event| *event == Event::Ring(ring::Event::Gather(reason))
}

#[apply(on_both_engines!)]
fn a_lone_node_forms_a_ring_at_once() {
    let mut c = ScriptedCluster::not_started(Settings::new(3, 1));
    c.start(2, Store::Lost);
    assert!(c.until_ring_of(&[2]) < FORMING);
    // An event loop can't tell its first start from a lost state, so it begins at random.
    if !c.world().has_event_loops() {
        assert_eq!(c.rings(2)[0].ring_id.to_string(), "2.5");
    }
    assert!(!c.is_quorate(2));
}

/// Each node has just declared the other failed when their joins cross. If both answered at once,
/// they would form thousands of rings a second.
#[apply(on_both_engines!)]
fn nodes_that_declared_each_other_failed_merge() {
    let mut c = ScriptedCluster::new(2);
    c.until_one_ring();
    let pause = Box::new(ScriptCommand::Pause(NodeId(1)));
    c.apply(&ScriptCommand::When {
        node: NodeId(1),
        phase: PhaseName::Gather,
        then: pause,
    });
    c.cut(&[1], &[2]);
    c.until_ring_of(&[2]);
    c.heal().pass(CONSENSUS);
    let before = c.rings(2).len();
    c.apply(&ScriptCommand::Resume(NodeId(1)));
    c.until_one_ring();
    assert!(c.rings(2).len() - before < 5, "{:?}", c.rings(2));
}

#[apply(on_both_engines!)]
fn a_late_node_joins_within_milliseconds() {
    let mut c = ScriptedCluster::not_started(Settings::new(3, 1));
    c.start(1, Store::Lost).start(2, Store::Lost);
    c.until_ring_of(&[1, 2]);
    assert!(c.is_quorate(1) && c.is_quorate(2));
    c.pass(Duration::from_secs(5)).start(3, Store::Lost);
    let took = c.until_one_ring();
    assert!(took < FORMING + c.tick_delay(30), "{took:?}");
}

#[apply(on_both_engines!)]
fn an_undetected_crash_takes_token_and_consensus() {
    for dead in [1, 2, 3] {
        let mut c = ring_of_three_without_detection();
        c.pass(Duration::from_secs(5)).crash(dead);
        let left: Vec<u32> = (1..=3).filter(|&node| node != dead).collect();
        let took = c.until_ring_of(&left);
        // The token timeout starts at the last token, up to a rotation of an idle ring earlier.
        let least = (TOKEN + CONSENSUS).saturating_sub(HOLD + FORMING);
        assert!(
            (least..TOKEN + CONSENSUS + FORMING).contains(&took),
            "{took:?}"
        );
        assert!(left.iter().all(|&node| c.is_quorate(node)));
    }
}

#[apply(on_both_engines!)]
fn a_graceful_leave_takes_milliseconds() {
    for leaver in [1, 2, 3] {
        let mut c = ring_of_three();
        c.pass(Duration::from_secs(5)).leave(leaver);
        let left: Vec<u32> = (1..=3).filter(|&node| node != leaver).collect();
        let took = c.until_ring_of(&left);
        assert!(took < FORMING, "{took:?} after {leaver} left");
        assert!(!c.emitted(left[0], gathered(GatherReason::TokenLost)));
    }
}

#[apply(on_both_engines!)]
fn a_lost_goodbye_is_like_a_crash() {
    let mut c = ring_of_three_without_detection();
    c.pass(Duration::from_secs(5)).drop_next(1, Kind::Join, 1);
    c.drop_next(2, Kind::Join, 1).leave(3);
    assert!(c.until_ring_of(&[1, 2]) > CONSENSUS);
}

#[apply(on_both_engines!)]
fn a_partition_heals_by_merge_detection() {
    let mut c = ring_of_three();
    c.cut(&[1], &[2, 3]);
    c.until_ring_of(&[1]);
    c.until_ring_of(&[2, 3]);
    assert_eq!(
        [1, 2, 3].map(|node| c.is_quorate(node)),
        [false, true, true]
    );
    c.pass(Duration::from_secs(10)).heal();
    let took = c.until_one_ring();
    assert!(took < HOLD + MERGE + FORMING, "{took:?}");
    assert!([1, 2, 3].iter().all(|&node| c.is_quorate(node)));
}

#[apply(on_both_engines!)]
fn a_mute_node_is_excluded_and_rejoins() {
    let mut c = ring_of_three();
    c.cut_one_way(&[3], &[1, 2]);
    c.until_ring_of(&[1, 2]);
    assert!(!c.is_quorate(3) || c.rings(3).len() == c.rings(1).len() - 1);
    c.heal();
    c.until_settled();
}

#[apply(on_both_engines!)]
fn a_send_only_node_is_excluded_and_rejoins() {
    let mut c = ring_of_three();
    c.cut_one_way(&[1, 2], &[3]);
    c.until_ring_of(&[1, 2]);
    c.heal();
    c.until_settled();
}

#[apply(on_both_engines!)]
fn a_lost_token_is_sent_again() {
    let mut c = ring_of_three();
    c.pass(Duration::from_secs(5)).drop_next(2, Kind::Token, 1);
    c.pass(HOLD + RETRANSMIT + FORMING);
    let message = c.multicast(3, 10);
    c.pass(FORMING);
    assert_eq!(c.delivered(1), [message]);
    assert_eq!(c.rings(1).len(), c.rings(2).len());
    assert!(!c.emitted(1, gathered(GatherReason::TokenLost)));
}

#[apply(on_both_engines!)]
fn a_restarted_node_reuses_no_ring_id() {
    for store in [Store::Kept, Store::Lost] {
        let mut c = ring_of_three();
        let before = c.rings(1).last().expect("a ring").ring_id;
        c.crash(1);
        c.cut(&[1], &[2, 3]).start(1, store);
        c.until_ring_of(&[1]);
        let alone = c.rings(1)[0].ring_id;
        assert!(alone.seq > before.seq || store == Store::Lost, "{alone}");
        c.until_ring_of(&[2, 3]);
        c.heal();
        c.until_settled();
        // A node that joins with an old sequence learns the newer one.
        assert!(c.rings(1).last().expect("a ring").ring_id.seq > before.seq);
    }
}

/// Node 3 still has the ring of nodes 1 and 3 when the new node 1 forms its first ring.
#[apply(on_both_engines!)]
fn a_node_that_restarts_without_its_state_is_seen_to_leave() {
    let mut c = ScriptedCluster::not_started(Settings::new(3, 7));
    c.start(1, Store::Lost).start(3, Store::Lost);
    c.until_ring_of(&[1, 3]);
    c.pass(Duration::from_secs(1)).multicast(1, 10);
    c.pass(Duration::from_secs(1)).freeze(3).crash(1);
    c.start(1, Store::Lost).start(2, Store::Lost);
    c.until_ring_of(&[1, 2]);
    c.resume(3).until_settled();
    let last = c.rings(3).pop().expect("a ring");
    assert!(last.joined.contains(&NodeId(1)), "{last:?}");
}

/// Node 2 has missed the last rings that node 1 named, and is all that the new node 1 can learn
/// from. The checker `ring_ids` judges the run.
#[apply(on_both_engines!)]
fn a_node_without_its_state_reuses_no_ring_id_beside_an_outdated_member() {
    // Only a node whose random start is below the cluster's sequence is at risk.
    let mut lower_starts = 0;
    for seed in 0..10 {
        let mut c = ScriptedCluster::started(Settings::new(3, seed));
        c.crash(3).start(3, Store::Lost).until_one_ring();
        c.freeze(2).until_ring_of(&[1, 3]);
        c.freeze(3).until_ring_of(&[1]);
        let used = c.node(1).ring_id().seq;
        let start_time = c.tick_delay(2);
        c.crash(1).start(1, Store::Lost).pass(start_time);
        lower_starts += u32::from(c.node(1).ring_id().seq < used);
        c.resume(2).until_ring_of(&[1, 2]);
        c.resume(3).until_settled();
    }
    assert!(lower_starts > 0);
}

/// Fencing tokens only hold 32 bits of the ring sequence, so one node's skip must not set off more.
#[test]
fn a_node_without_its_state_advances_the_ring_sequence_by_one_skip() {
    let mut c = ScriptedCluster::new(7);
    c.crash(7).start(7, Store::Lost).until_one_ring();
    for node in (1..=7).cycle().take(30) {
        let before = c.node(node).ring_id().seq;
        c.crash(node).start(node, Store::Lost);
        let start = c.node(node).ring_id().seq;
        c.until_one_ring();
        let after = c.node(node).ring_id().seq;
        assert!(
            start > before || after - before < 17_000,
            "{before} {after}"
        );
    }
}

#[apply(on_both_engines!)]
fn a_crash_while_storing_wastes_only_a_ring_id() {
    for durable in [true, false] {
        let mut c = ScriptedCluster::new(3);
        let node = NodeId(1);
        c.apply(&ScriptCommand::CrashAtStore { node, durable });
        c.pass(Duration::from_millis(1)).start(1, Store::Kept);
        c.until_settled();
    }
}

#[apply(on_both_engines!)]
fn a_pause_beyond_the_token_timeout_ends_in_one_ring() {
    let mut c = ring_of_three();
    c.pause(2, TOKEN + CONSENSUS + Duration::from_secs(1));
    c.until_settled();
    // The first node to notice notifies the other.
    assert!(
        [1, 3]
            .iter()
            .any(|&node| c.emitted(node, gathered(GatherReason::TokenLost)))
    );
}

#[apply(on_both_engines!)]
fn a_pause_below_the_token_timeout_breaks_nothing() {
    let mut c = ring_of_three();
    let rings = c.rings(1).len();
    c.pause(2, TOKEN / 2);
    c.until_settled();
    c.pass(Duration::from_secs(5));
    assert_eq!(c.rings(1).len(), rings);
}

#[apply(on_both_engines!)]
fn a_loaded_ring_survives_10_percent_loss() {
    let mut c = ring_of_three();
    let rings = c.rings(1).len();
    let lossy = Link {
        loss: 100,
        ..Link::default()
    };
    c.link(&[1, 2, 3], &[1, 2, 3], lossy);
    for round in 0..100_usize {
        c.multicast(u32::try_from(round % 3).expect("small") + 1, 100 + round);
        c.pass(Duration::from_millis(50));
    }
    c.until_settled();
    assert_eq!(c.rings(1).len(), rings);
    assert_eq!(c.delivered(1).len(), 100);
}

#[apply(on_both_engines!)]
fn merging_pairs_stop_answering_joins() {
    // Four nodes in two pairs, each of which has declared a node of the other pair failed before
    // they meet.
    let mut c = ScriptedCluster::not_started(Settings::new(4, 3));
    for node in 1..=4 {
        c.start(node, Store::Lost);
    }
    c.pass(Duration::from_micros(120)).cut(&[1, 2], &[3, 4]);
    c.cut(&[1], &[2]).cut(&[3], &[4]);
    c.pass(Duration::from_secs(7)).heal();
    c.until_settled();
    let gathered = c.node(1).engine().ring().stats().gather_entered;
    assert!(gathered < 100, "{gathered} times");
}

#[apply(on_both_engines!)]
fn a_scenario_is_reproducible() {
    let digest = |seed| {
        let mut c = ScriptedCluster::not_started(Settings::new(3, seed));
        for node in 1..=3 {
            c.start(node, Store::Lost);
        }
        c.pass(Duration::from_secs(2)).crash(1);
        c.until_ring_of(&[2, 3]);
        assert!(c.now() > Instant::ZERO);
        c.world().history().digest
    };
    assert_eq!(digest(5), digest(5));
    assert_ne!(digest(5), digest(6));
}
