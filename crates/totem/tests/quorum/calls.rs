//! Calls from operators, programs and a quorum device, and explanations of quorum decisions.

use ringwright_totem::quorum::scenario::{Op, QuorumCluster};
use ringwright_totem::quorum::{
    CallError, Change, DEVICE, DeviceOptions, Notice, Options, Reason, Refusal, Votequorum,
};
use ringwright_totem::{Instant, RingId};

use super::{cut, n, rows, up_together, votes};

/// Two nodes and a device, with one vote each.
fn with_device() -> Options {
    Options {
        device: Some(DeviceOptions {
            votes: Some(1),
            ..DeviceOptions::default()
        }),
        ..votes(&[1, 1])
    }
}

#[test]
fn votes_change_on_all_nodes() {
    let mut cluster = up_together(votes(&[1, 1]), 2);
    let notices = cluster.call(n(1), |votequorum| {
        votequorum.reconfigure(&votes(&[3, 1])).to_vec()
    });
    assert_eq!(notices, Some(vec![]));
    assert_eq!(rows(&cluster), ["[n1, n2] yes 4 4 3"]);
    assert_eq!(cluster.service(n(2)).unwrap().info(n(1)).unwrap().votes, 3);
}

/// After a fourth node is added to the file, corosync 3.1.7 expects four votes (seen in 8 of 8
/// runs). A node that reads its file late must not lower the number again.
#[test]
fn added_node_raises_expected_votes_everywhere() {
    for late in [[2, 3], [3, 2]] {
        let mut cluster = up_together(votes(&[1, 1, 1]), 3);
        for node in 1..=3 {
            cluster.call(n(node), Votequorum::on_reload);
        }
        cluster.call(n(1), |votequorum| {
            votequorum.reconfigure(&votes(&[1, 1, 1, 1])).len()
        });
        for node in late {
            cluster.call(n(node), |votequorum| {
                votequorum.reconfigure(&votes(&[1, 1, 1])).len()
            });
        }
        assert_eq!(rows(&cluster), ["[n1, n2, n3] yes 4 3 3"]);
    }
}

#[test]
fn conflicting_change_disables_the_device() {
    let mut cluster = up_together(with_device(), 1);
    let contradiction = Options {
        two_node: 1,
        ..with_device()
    };
    let notices = cluster.call(n(1), |votequorum| {
        votequorum.reconfigure(&contradiction).to_vec()
    });
    let expected = Notice::Contradiction(Refusal::TwoNodeWithDevice);
    assert_eq!(notices, Some(vec![expected]));
    let runtime = cluster.service(n(1)).unwrap().runtime();
    assert_eq!(runtime.two_node, 1);
    assert_eq!(runtime.device_can_operate, Some(false));
    let name = "disk".try_into().unwrap();
    let answer = cluster.call(n(1), |votequorum| votequorum.register_device(&name));
    assert_eq!(answer, Some(Err(CallError::Access)));
    cluster.call(n(1), |votequorum| {
        votequorum.reconfigure(&Options::default()).len()
    });
    assert_eq!(rows(&cluster), ["[n1] no 2 1 2"]);
}

#[test]
fn cancelling_wait_for_all_releases_the_whole_partition() {
    let mut cluster = up_together(waiting_for_all(), 2);
    assert_eq!(rows(&cluster), ["[n1, n2] no 3 2 2"]);
    cluster.call(n(2), Votequorum::cancel_wait_for_all);
    assert_eq!(rows(&cluster), ["[n1, n2] yes 3 2 2"]);
}

/// Returns the result code of corosync's library.
fn code<T>(answer: Result<T, CallError>) -> u32 {
    answer.map_or_else(CallError::code, |_| 1)
}

#[test]
fn invalid_device_calls_return_corosyncs_codes() {
    let mut cluster = up_together(with_device(), 1);
    let (name, other) = ("disk".try_into().unwrap(), "other".try_into().unwrap());
    let (now, no_ring) = (Instant::ZERO, RingId::default());
    let unregistered = cluster.call(n(1), |votequorum| {
        [
            code(votequorum.unregister_device(&name)),
            code(votequorum.poll_device(now, &name, true, no_ring)),
            code(votequorum.device_master_wins(&name, true)),
            code(votequorum.register_device(&name)),
            code(votequorum.register_device(&name)),
        ]
    });
    assert_eq!(unregistered, Some([12, 12, 12, 1, 6]));
    let registered = cluster.call(n(1), |votequorum| {
        [
            code(votequorum.register_device(&name)),
            code(votequorum.register_device(&other)),
            code(votequorum.unregister_device(&other)),
            code(votequorum.update_device(&other, &name)),
            code(votequorum.device_master_wins(&other, true)),
            code(votequorum.poll_device(now, &name, true, no_ring)),
            code(votequorum.update_device(&name, &other)),
        ]
    });
    assert_eq!(registered, Some([1, 14, 7, 7, 7, 22, 1]));
    let info = cluster.service(n(1)).unwrap().info(DEVICE).unwrap();
    assert_eq!(info.device_name, other);
}

#[test]
fn invalid_votes_are_refused() {
    let mut cluster = up_together(votes(&[1, 1]), 2);
    let node = n(1);
    let set_votes = |target, value| Op::SetVotes {
        node,
        target,
        value,
    };
    for (op, code) in [
        (Op::SetExpected { node, value: 1 }, 7),
        (Op::SetExpected { node, value: 4 }, 7),
        (set_votes(n(9), 1), 17),
    ] {
        assert_eq!(cluster.apply(&op), Some(code), "{op:?}");
    }
    assert_eq!(rows(&cluster), ["[n1, n2] yes 2 2 2"]);
    // Without quorum, votes that do not restore it are rejected too.
    cluster.apply(&cut(2));
    assert_eq!(cluster.apply(&set_votes(n(2), 1)), Some(7));
}

/// Three nodes with one vote each and `wait_for_all`.
fn waiting_for_all() -> Options {
    Options {
        wait_for_all: Some(1),
        ..votes(&[1, 1, 1])
    }
}

#[test]
fn explanation_names_rule_and_changes() {
    let why = |cluster: &QuorumCluster| cluster.service(n(1)).unwrap().explain();
    let waiting = why(&up_together(waiting_for_all(), 1));
    assert_eq!(waiting.reason, Reason::WaitForAll);
    let changes = [
        Change::Gain(2),
        Change::QuorateNodeJoins,
        Change::CancelWaitForAll,
    ];
    assert_eq!(waiting.changes, changes);
    let mut cluster = up_together(waiting_for_all(), 3);
    assert_eq!(
        why(&cluster).to_string(),
        "Quorate: 3 votes of 3 expected, 2 are needed\n\
         Votes counted from nodes: 1, 2, 3\n\
         Would change it: the loss of 2 votes\n"
    );
    // A node that loses quorum waits for all nodes again.
    cluster.apply(&cut(1));
    assert_eq!(why(&cluster), waiting);
}

#[test]
fn minority_explains_missing_votes() {
    let mut cluster = up_together(votes(&[2, 3, 2]), 1);
    let why = cluster.service(n(1)).unwrap().explain();
    assert_eq!(why.reason, Reason::Minority);
    assert_eq!((why.votes, why.needed), (2, 4));
    assert_eq!(why.changes, [Change::Gain(2), Change::LowerExpected(2)]);
    let node = n(1);
    assert_eq!(cluster.apply(&Op::SetExpected { node, value: 2 }), Some(1));
    assert_eq!(rows(&cluster), ["[n1] yes 2 2 2"]);
}
