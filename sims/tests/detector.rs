//! Scenarios for the clauses of the failure detector's rules. Each fails if its clause is removed:
//! see `sims/mutants/detector-*`.

use std::time::Duration;

use ringwright_sims::ScriptedCluster;
use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_totem::ring::PhaseName;
use ringwright_totem::wire::{Header, Join, Observations};
use ringwright_totem::{Event, NodeId};

use crate::large::{assert_together, idle, without};
use crate::patience::{conf, settings};
use crate::slow::distant;

const FAST: &str = "transport: udpu";
const PATIENT: &str = "transport: udpu\ntoken: 1000";

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn ring_of(nodes: u32, totem: &str) -> ScriptedCluster {
    idle(settings(&conf(nodes, totem), &[], 1))
}

/// Asserts that no ring has lacked a node since there was a ring of all.
fn assert_none_excluded(c: &ScriptedCluster, nodes: u32) {
    assert_together(c, nodes, &[], 1);
}

/// With sbd, the other members start this node's resources a fixed time after they have lost it.
#[apply(on_both_engines!)]
fn an_excluded_node_loses_its_quorum_at_once() {
    for totem in [FAST, PATIENT] {
        for (from, to, loser) in [(&[3][..], &[4][..], 4), (&[1], &[2, 3, 4, 5], 1)] {
            let mut c = ring_of(5, totem);
            c.cut_one_way(from, to).until_ring_of(&without(5, &[loser]));
            assert!(!c.pass(ms(300)).is_quorate(loser), "{totem}, {loser}");
        }
    }
}

/// A decision by id alone would keep node 1, and exclude two nodes.
#[apply(on_both_engines!)]
fn the_node_with_most_broken_paths_gives_way() {
    for totem in [FAST, PATIENT] {
        let mut c = ring_of(5, totem);
        c.cut_one_way(&[1], &[2, 3]).cut_one_way(&[2, 3], &[1]);
        c.until_ring_of(&without(5, &[1]));
    }
}

/// Node 5 was away, so it has a worse rank than node 2, whose exclusion it only repeats.
#[apply(on_both_engines!)]
fn an_excluded_node_does_not_wait_for_a_member_with_a_worse_rank() {
    for totem in [FAST, PATIENT] {
        let mut c = ring_of(5, totem);
        c.pause(5, ms(600)).pass(ms(100));
        c.cut_one_way(&[1], &[2]).until_ring_of(&without(5, &[2]));
        assert!(!c.pass(ms(600)).is_quorate(2), "{totem}");
    }
}

/// The ping reply of the distant host arrives in time, but the node that watches it is paused by
/// then, and handles its timers first.
#[apply(on_both_engines!)]
fn a_pause_of_the_watcher_does_not_count_against_a_host() {
    for phase in (0..300).step_by(7) {
        let mut c = ring_of(5, FAST);
        let rings = c.rings(5).len();
        // The pause of node 1 stops the token, so that the other nodes begin to ping.
        c.freeze(1)
            .link(&[5], &[4], distant(ms(80)))
            .pass(ms(phase));
        c.pause(4, ms(150)).resume(1).pass(ms(1000));
        assert_eq!(c.rings(5).len(), rings, "{phase} ms");
    }
}

/// The newcomer has the lowest id, so a decision by id alone would keep it and exclude a member.
#[apply(on_both_engines!)]
fn a_newcomer_gives_way_to_a_member() {
    let mut c = ring_of(5, FAST);
    c.crash(1).until_ring_of(&[2, 3, 4, 5]);
    c.pass(ms(60_000))
        .cut_one_way(&[4], &[1])
        .start(1, Store::Kept)
        .pass(ms(10_000));
    assert_together(&c, 5, &[1], 1);
}

#[apply(on_both_engines!)]
fn the_member_with_more_broken_paths_goes() {
    for totem in [FAST, PATIENT] {
        let mut c = ring_of(7, totem);
        c.cut_one_way(&[3, 7], &[1])
            .until_ring_of(&without(7, &[1]));
        assert_together(&c, 7, &[1], 1);
    }
}

#[apply(on_both_engines!)]
fn a_minority_that_misses_most_members_waits_longer() {
    let mut c = ring_of(5, FAST);
    for node in 3..=5 {
        c.apply(&ScriptCommand::Stall(NodeId(node)));
    }
    c.pass(ms(1000))
        .resume(3)
        .resume(4)
        .resume(5)
        .pass(ms(5000));
    assert_none_excluded(&c, 5);
}

/// Node 3 believes that the paused node's host is dead, because a new packet filter drops its
/// pings.
#[apply(on_both_engines!)]
fn an_exclusion_is_not_adopted_against_a_host_that_answers() {
    let mut c = ring_of(5, FAST);
    let filter = Link {
        ping_loss: 1000,
        ..Link::default()
    };
    c.link(&[3], &[2], filter).pause(2, ms(500)).pass(ms(5000));
    assert_none_excluded(&c, 5);
}

/// Node 2 waits for the processor just when node 3, which has heard nobody for a while, hears node
/// 1 again.
#[apply(on_both_engines!)]
fn a_node_whose_outage_ends_gives_the_others_their_whole_time() {
    for outage in (200..400).step_by(20) {
        let mut c = ring_of(3, FAST);
        let (all, filter) = (
            without(3, &[]),
            Link {
                ping_loss: 1000,
                ..Link::default()
            },
        );
        c.link(&all, &all, filter).pass(ms(3000));
        c.freeze(2)
            .apply(&ScriptCommand::Down(NodeId(3)))
            .pass(ms(1))
            .freeze(3)
            .pass(ms(outage));
        c.apply(&ScriptCommand::Up(NodeId(3)))
            .resume(3)
            .pass(ms(150))
            .resume(2)
            .pass(ms(5000));
        assert_together(&c, 3, &[3], outage);
    }
}

/// Returns a JOIN in which one member of a ring of three excludes another member, although it
/// claims to hear all.
fn exclusion(c: &ScriptedCluster, by: u32, of: u32) -> Join {
    Join {
        // This value advertises a ringwright node that doesn't need conservative timeouts.
        header: Header {
            encapsulated: 0x80,
            ..Header::new(NodeId(by))
        },
        system_from: NodeId(by),
        ring_seq: c.node(1).engine().ring().ring_id().seq,
        proc_list: [1, 2, 3].map(NodeId).into(),
        failed_list: vec![NodeId(of)],
        observations: Some(Observations {
            has_majority: true,
            ..Observations::default()
        }),
    }
}

/// The sender's earlier JOINs were lost, so this one is the first that node 1 sees.
#[apply(on_both_engines!)]
fn an_exclusion_without_warning_is_not_adopted() {
    let mut c = ring_of(3, FAST);
    let join = exclusion(&c, 3, 2).encode();
    c.inject(1, join.clone()).inject(2, join).pass(ms(5000));
    assert_none_excluded(&c, 3);
}

/// A faulty node 3 hears all nodes and is heard by all, but insists on excluding node 2.
#[apply(on_both_engines!)]
fn a_node_that_answers_but_never_agrees_is_given_up() {
    let mut c = ring_of(3, PATIENT);
    let join = exclusion(&c, 3, 2);
    let rings = c.freeze(3).rings(1).len();
    for _ in 0..160 {
        c.inject(1, join.encode())
            .inject(2, join.encode())
            .pass(ms(50));
    }
    assert_eq!(
        c.rings(1).get(rings).map(|ring| ring.members.len()),
        Some(2)
    );
    c.resume(3);
}

/// Nothing authenticates a refusal, so it may come from a packet filter, or from anybody.
#[apply(on_both_engines!)]
fn false_refusals_change_the_ring_once_in_each_token_timeout() {
    let mut c = ring_of(3, FAST);
    let (rings, filter) = (
        c.rings(1).len(),
        Link {
            refused: true,
            ..Link::default()
        },
    );
    let length = ms(20) + c.tick_delay(7);
    for _ in 0..100 {
        c.link(&[1], &[2], filter.clone())
            .pass(length)
            .heal()
            .pass(ms(83));
    }
    let changes = c.rings(1).len() - rings;
    assert!((1..=4).contains(&changes), "{changes}");
}

/// Each node that starts changes the lists of some nodes, while other nodes have already passed on
/// a commit token.
#[test]
fn nodes_that_start_one_after_the_other_wait_for_no_token_timeout() {
    for gap in [3, 7, 11, 23] {
        let mut c: ScriptedCluster =
            ScriptedCluster::not_started(settings(&conf(8, FAST), &[], gap));
        let all = without(8, &[]);
        c.link(&all, &all, distant(ms(2)));
        for &node in &all {
            c.start(node, Store::Lost).pass(ms(gap));
        }
        let took = c.until_one_ring();
        assert!(took < ms(240), "{gap} ms: {took:?}");
    }
}

/// If the newcomer's JOIN were accepted at once, the members that have installed the ring and those
/// that haven't would report each other as lost.
#[apply(on_both_engines!)]
fn a_newcomer_waits_until_all_members_have_installed_a_ring() {
    for node in 1..=4 {
        let mut c = ring_of(6, FAST);
        let all = without(6, &[]);
        c.link(&all, &all, distant(ms(20)))
            .crash(5)
            .until_ring_of(&without(6, &[5]));
        c.pass(ms(5000)).leave(6).pass(ms(50));
        let then = Box::new(ScriptCommand::Start {
            node: NodeId(5),
            store: Store::Lost,
        });
        c.apply(&ScriptCommand::When {
            node: NodeId(node),
            phase: PhaseName::Operational,
            then,
        })
        .until_ring_of(&without(6, &[6]));
        let loses_member = |event: &Event| matches!(event, Event::Transitional(it) if it.left.iter().any(|node| node.0 < 5));
        assert!((1..=4).all(|node| !c.emitted(node, loses_member)), "{node}");
    }
}
