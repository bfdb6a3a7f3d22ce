//! Malformed and forged datagrams: no node panics or uses unbounded memory, and malformed ones are
//! counted and break no ring.

use std::time::Duration;

use bytes::Bytes;
use ringwright_sims::script::Store;
use ringwright_sims::{Rng, ScriptedCluster};
use ringwright_totem::ring::RING_SEQ_MAX;
use ringwright_totem::wire::{
    Commit, CommitEntry, Frame, Header, Join, MAGIC, Mcast, MergeDetect, NORMAL, SenderLease, Token,
};
use ringwright_totem::{NodeId, RingId};

fn ring_of_three() -> ScriptedCluster {
    let mut c = ScriptedCluster::new(3);
    c.until_one_ring();
    c.pass(Duration::from_secs(1));
    c
}

fn dropped(c: &ScriptedCluster, node: u32) -> u64 {
    c.node(node).engine().ring().stats().rx_msg_dropped()
}

/// Returns a valid frame of every kind, as if from node 1 in this ring.
fn frames(ring_id: RingId) -> Vec<Frame> {
    let me = NodeId(1);
    let members = [1, 2, 3].map(NodeId);
    let header = Header::new(me);
    let payload = Bytes::from_static(&[0; 64]);
    vec![
        Frame::Token(Token {
            header,
            ring_id,
            ..Token::default()
        }),
        Frame::Mcast(Mcast::new(me, NORMAL, 9, 0, ring_id, payload)),
        Frame::MergeDetect(MergeDetect {
            header,
            system_from: me,
            ring_id,
        }),
        Frame::Join(Join {
            header,
            system_from: me,
            ring_seq: ring_id.seq,
            proc_list: members.to_vec(),
            failed_list: Vec::new(),
            observations: None,
        }),
        Frame::Commit(Commit {
            header,
            token_seq: 1,
            ring_id,
            retrans_flg: 0,
            memb_index: 1,
            members: members
                .iter()
                .map(|&node| (node, CommitEntry::default()))
                .collect(),
        }),
    ]
}

#[apply(on_both_engines!)]
fn malformed_datagrams_are_counted_and_break_nothing() {
    let mut c = ring_of_three();
    let rings = c.rings(2).len();
    let before = dropped(&c, 2);
    let mut rng = Rng::new(1);
    for round in 0..2000_usize {
        // No valid frame begins with this byte.
        let mut bytes = vec![0x11];
        bytes.extend((0..round).map(|_| rng.bits().to_le_bytes()[0]));
        c.inject(2, bytes.into());
    }
    for frame in frames(c.node(2).ring_id()) {
        let whole = frame.encode();
        let shortest = if matches!(frame, Frame::Mcast(_)) {
            whole.len() - 64
        } else {
            whole.len()
        };
        for len in 0..shortest {
            c.inject(2, whole.slice(..len));
        }
        let mut foreign = whole.to_vec();
        foreign[..2].copy_from_slice(&MAGIC.to_be_bytes());
        c.inject(2, foreign.into());
    }
    assert!(dropped(&c, 2) >= before + 2000 + 5);
    let message = c.multicast(1, 100);
    c.until_settled();
    assert_eq!(c.delivered(2), [message]);
    assert_eq!(c.rings(2).len(), rings);
}

#[apply(on_both_engines!)]
fn senders_outside_the_nodelist_are_dropped() {
    let mut c = ring_of_three();
    let rings = c.rings(2).len();
    let unlisted = NodeId(77);
    let ring_id = RingId::new(unlisted, 400);
    let header = Header::new(unlisted);
    let join = Join {
        header,
        system_from: unlisted,
        ring_seq: 400,
        proc_list: vec![unlisted, NodeId(2)],
        failed_list: vec![NodeId(1)],
        observations: None,
    };
    let merge = MergeDetect {
        header,
        system_from: unlisted,
        ring_id,
    };
    let mcast = Mcast::new(
        unlisted,
        NORMAL,
        1,
        0,
        ring_id,
        Bytes::from_static(b"hello"),
    );
    let oversized = Join {
        header: Header::new(NodeId(1)),
        system_from: NodeId(1),
        ring_seq: 400,
        proc_list: (1..=384).map(NodeId).collect(),
        failed_list: Vec::new(),
        observations: None,
    };
    let before = dropped(&c, 2);
    c.inject(2, join.encode()).inject(2, merge.encode());
    c.inject(2, mcast.encode()).inject(2, oversized.encode());
    assert_eq!(dropped(&c, 2), before + 4);
    c.pass(Duration::from_secs(5));
    assert_eq!(c.rings(2).len(), rings);
}

#[apply(on_both_engines!)]
fn sequence_numbers_outside_the_window_are_dropped() {
    let mut c = ring_of_three();
    let (rings, ring_id) = (c.rings(2).len(), c.node(2).ring_id());
    let before = dropped(&c, 2);
    // The window has room for 16384 messages.
    for seq in [0, 17_000] {
        let token = Token {
            header: Header::new(NodeId(1)),
            seq,
            token_seq: 1_000_000,
            ring_id,
            sender_lease: Some(SenderLease {
                serial: 1000,
                holder: NodeId(0),
            }),
            ..Token::default()
        };
        c.inject(2, token.encode());
        let mcast = Mcast::new(NodeId(1), NORMAL, seq, 0, ring_id, Bytes::new());
        c.inject(2, mcast.encode());
    }
    assert!(dropped(&c, 2) > before);
    let message = c.multicast(3, 100);
    c.until_settled();
    assert_eq!(c.delivered(2), [message]);
    assert_eq!(c.rings(2).len(), rings);
}

#[apply(on_both_engines!)]
fn a_ring_sequence_above_the_limit_is_ignored() {
    let mut c = ring_of_three();
    let mut join = Join {
        header: Header::new(NodeId(1)),
        system_from: NodeId(1),
        ring_seq: (1 << 62) + 1,
        proc_list: [1, 2, 3].map(NodeId).to_vec(),
        failed_list: Vec::new(),
        observations: None,
    };
    let before = c.node(2).ring_id().seq;
    c.inject(2, join.encode());
    join.ring_seq += 4;
    c.inject(3, join.encode());
    c.until_settled();
    assert!(c.node(2).ring_id().seq < before + 100);
}

/// Forged joins in the name of a node that is down raise the ring sequence, so the node is far
/// behind when it returns.
#[apply(on_both_engines!)]
fn a_spoofed_node_can_rejoin() {
    for ring_seq in [1 << 62, RING_SEQ_MAX - 3] {
        let mut c = ring_of_three();
        c.crash(3).until_ring_of(&[1, 2]);
        let join = Join {
            header: Header::new(NodeId(3)),
            system_from: NodeId(3),
            ring_seq,
            proc_list: [1, 2, 3].map(NodeId).to_vec(),
            failed_list: Vec::new(),
            observations: None,
        };
        for _ in 0..100 {
            c.inject(1, join.encode());
            c.inject(2, join.encode());
            c.pass(Duration::from_millis(20));
        }
        c.start(3, Store::Kept);
        let took = c.until_one_ring();
        assert!(took < Duration::from_secs(15), "{took:?} from {ring_seq:x}");
    }
}

/// Frames aren't authenticated, so a forged one may replace a member's message, even a barrier that
/// the others then wait for. That breaks the ring, but doesn't affect the next one.
#[apply(on_both_engines!)]
fn a_ring_recovers_from_mutated_frames() {
    for seed in 0..60 {
        let mut c = ring_of_three();
        let mut rng = Rng::new(seed);
        for _ in 0..40 {
            let ring_id = c.node(2).ring_id();
            let mut bytes = rng.pick(&frames(ring_id)).encode().to_vec();
            for _ in 0..rng.range(1, 3) {
                let place = usize::try_from(rng.below(bytes.len() as u64)).expect("an index");
                bytes[place] ^= rng.bits().to_le_bytes()[0];
            }
            let to = u32::try_from(rng.range(1, 3)).expect("small");
            c.inject(to, bytes.into());
            c.pass(rng.duration(Duration::from_millis(20)));
        }
        c.crash(3)
            .pass(Duration::from_millis(10))
            .start(3, Store::Kept);
        c.until_one_ring();
        let message = c.multicast(1, 100);
        c.until_settled();
        let has_it = |node: &u32| c.delivered(*node).contains(&message);
        assert!([1, 2, 3].iter().all(has_it), "seed {seed}");
    }
}
