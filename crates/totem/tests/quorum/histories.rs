//! Step-by-step histories: `two_node` with three nodes, majorities, `last_man_standing`.
//!
//! The rows for corosync's own semantics were observed on live clusters.

use std::time::Duration;

use ringwright_totem::quorum::scenario::{Op, Order, QuorumCluster};
use ringwright_totem::quorum::{Notice, Options, Votequorum, flag};
use ringwright_totem::wire::service::votequorum::{Message, NodeInfo};

use super::{cut, heal, n, rows, up, up_together, votes};

fn play(options: Options, script: &[(Op, &[&str])]) {
    let mut cluster = QuorumCluster::new(options, Order::Ascending);
    for (number, (op, expected)) in script.iter().enumerate() {
        cluster.apply(op);
        assert_eq!(rows(&cluster), *expected, "step {number}: {op:?}");
    }
}

/// The startup sequence for the `two_node` tables: all nodes wait until all three have been
/// together.
fn all_three_come_up(needed: [&'static str; 3]) -> Vec<(Op, Vec<&'static str>)> {
    (1..).map(up).zip(needed.map(|row| vec![row])).collect()
}

#[test]
fn corosyncs_two_node_splits_three_nodes_into_quorate_parts() {
    let options = Options {
        two_node: 1,
        ..votes(&[1, 1, 1])
    };
    let all = "[n1, n2, n3] yes 3 3 2";
    let mut script = all_three_come_up(["[n1] no 3 1 1", "[n1, n2] no 3 2 1", all]);
    script.extend([
        (cut(3), vec!["[n1, n2] yes 3 2 1", "[n3] yes 3 1 1"]),
        (
            cut(2),
            vec!["[n1] yes 3 1 1", "[n2] yes 3 1 1", "[n3] yes 3 1 1"],
        ),
        (heal(2), vec!["[n1, n2] yes 3 2 1", "[n3] yes 3 1 1"]),
        (heal(3), vec![all]),
        (Op::Down(n(3)), vec!["[n1, n2] yes 3 2 1"]),
        (Op::Down(n(2)), vec!["[n1] yes 3 1 1"]),
        (Op::Down(n(1)), vec![]),
        (up(1), vec!["[n1] no 3 1 1"]),
        (up(2), vec!["[n1, n2] no 3 2 1"]),
        (up(3), vec![all]),
        (Op::Down(n(1)), vec!["[n2, n3] yes 3 2 1"]),
        (Op::Down(n(2)), vec!["[n3] yes 3 1 1"]),
        (up(1), vec!["[n1, n3] yes 3 2 1"]),
        (cut(3), vec!["[n1] yes 3 1 1", "[n3] yes 3 1 1"]),
    ]);
    let script = script
        .iter()
        .map(|(op, rows)| (op.clone(), &rows[..]))
        .collect::<Vec<_>>();
    play(options, &script);
}

#[test]
fn strict_two_node_is_off_with_three_nodes() {
    let options = Options {
        two_node: 1,
        ..Options::new([1, 2, 3])
    };
    let (_, notices) = Votequorum::new(n(1), &options).unwrap();
    assert_eq!(
        notices,
        [Notice::TwoNodeOff {
            nodes: 3,
            waits_for_all: false
        }]
    );
    let all = "[n1, n2, n3] yes 3 3 2";
    play(
        options,
        &[
            (up(1), &["[n1] no 3 1 2"]),
            // A majority doesn't wait for the third node, neither at the start nor after all have
            // lost quorum.
            (up(2), &["[n1, n2] yes 3 2 2"]),
            (up(3), &[all]),
            (cut(3), &["[n1, n2] yes 3 2 2", "[n3] no 3 1 2"]),
            (cut(2), &["[n1] no 3 1 2", "[n2] no 3 1 2", "[n3] no 3 1 2"]),
            (heal(2), &["[n1, n2] yes 3 2 2", "[n3] no 3 1 2"]),
            (heal(3), &[all]),
        ],
    );
}

#[test]
fn strict_two_node_keeps_wait_for_all_if_it_is_set_or_a_minority_can_be_quorate() {
    let five = || Options {
        two_node: 1,
        ..Options::new(1..=5)
    };
    for options in [
        Options {
            wait_for_all: Some(1),
            ..five()
        },
        Options {
            last_man_standing: 1,
            ..five()
        },
        Options {
            auto_tie_breaker: 1,
            ..five()
        },
        Options {
            expected_votes: 4,
            ..five()
        },
    ] {
        let (_, notices) = Votequorum::new(n(1), &options).unwrap();
        assert_eq!(
            notices,
            [Notice::TwoNodeOff {
                nodes: 5,
                waits_for_all: true
            }],
            "{options:?}"
        );
        let three = up_together(options.clone(), 3);
        assert!(
            rows(&three)[0].starts_with("[n1, n2, n3] no"),
            "{options:?}"
        );
    }
}

#[test]
fn strict_two_node_ends_with_a_third_node() {
    let two = Options {
        two_node: 1,
        expected_votes: 2,
        ..Options::default()
    };
    let mut cluster = up_together(two, 2);
    cluster.apply(&cut(2));
    assert_eq!(rows(&cluster), ["[n1] yes 2 1 1", "[n2] yes 2 1 1"]);
    for op in [heal(2), up(3), cut(2)] {
        cluster.apply(&op);
    }
    // Node 3 adds an unexpected vote.
    assert_eq!(rows(&cluster), ["[n1, n3] yes 3 2 2", "[n2] no 3 1 2"]);
}

#[test]
fn two_node_with_expected_votes_two_is_released_by_any_pair() {
    play(
        Options {
            two_node: 1,
            expected_votes: 2,
            ..votes(&[1, 1, 1])
        },
        &[
            (up(1), &["[n1] no 2 1 1"]),
            (up(2), &["[n1, n2] yes 2 2 1"]),
            (up(3), &["[n1, n2, n3] yes 3 3 2"]),
            (cut(3), &["[n1, n2] yes 3 2 1", "[n3] yes 3 1 1"]),
        ],
    );
}

#[test]
fn without_two_node_a_majority_decides() {
    play(
        votes(&[1, 1, 1]),
        &[
            (up(1), &["[n1] no 3 1 2"]),
            (up(2), &["[n1, n2] yes 3 2 2"]),
            (up(3), &["[n1, n2, n3] yes 3 3 2"]),
            (cut(3), &["[n1, n2] yes 3 2 2", "[n3] no 3 1 2"]),
            (cut(2), &["[n1] no 3 1 2", "[n2] no 3 1 2", "[n3] no 3 1 2"]),
        ],
    );
}

#[test]
fn last_man_standing_shrinks_to_two_nodes() {
    let options = Options {
        last_man_standing: 1,
        ..votes(&[1, 1, 1, 1])
    };
    let window = || Op::Wait(Duration::from_secs(10));
    let mut cluster = up_together(options, 4);
    for (op, row) in [
        (Op::Down(n(4)), "[n1, n2, n3] yes 4 3 3"),
        (window(), "[n1, n2, n3] yes 3 3 2"),
        (Op::Down(n(3)), "[n1, n2] yes 3 2 2"),
        (window(), "[n1, n2] yes 2 2 2"),
        (Op::Down(n(2)), "[n1] no 2 1 2"),
        (window(), "[n1] no 2 1 2"),
    ] {
        cluster.apply(&op);
        assert_eq!(rows(&cluster), [row], "{op:?}");
    }
}

#[test]
fn a_corosync_node_that_leaves_with_allow_downscale_lowers_the_expected_votes() {
    let cluster = up_together(Options::new(1..=4), 4);
    let mut service = cluster.service(n(1)).unwrap().clone();
    let leaving = NodeInfo {
        node: n(4),
        votes: 1,
        expected: 4,
        flags: flag::QUORATE | flag::LEAVING,
    };
    service.on_message(n(4), &Message::NodeInfo(leaving));
    let info = service.info(n(1)).unwrap();
    assert_eq!((info.expected, info.total, info.quorum), (3, 3, 2));
}
