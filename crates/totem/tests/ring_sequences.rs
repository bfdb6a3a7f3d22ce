//! Unusual ring sequences: far ahead, forged in another node's name, or exhausted.

use std::time::Duration;

use ringwright_totem::RingId;
use ringwright_totem::ring::{PhaseName, RING_SEQ_MAX};
use ringwright_totem::wire::{Commit, CommitEntry, Frame, Header, Join};

use crate::nodes::{RingNodes, id};

/// A JOIN in the name of a node, as if it were on a ring with this sequence.
fn join(from: usize, ring_seq: u64) -> Frame {
    Frame::Join(Join {
        header: Header::new(id(from)),
        system_from: id(from),
        ring_seq,
        proc_list: (0..3).map(id).collect(),
        failed_list: Vec::new(),
        observations: None,
    })
}

#[test]
fn forged_ring_sequences_are_ignored() {
    let mut c = RingNodes::with_stored(&[0; 3]);
    c.until_one();
    for ring_seq in [1 << 40, 1 << 62, RING_SEQ_MAX] {
        // Repeatedly in the name of a member.
        for _ in 0..20 {
            c.inject(1, &join(0, ring_seq));
            c.inject(2, &join(0, ring_seq));
            c.inject(0, &join(2, ring_seq));
            c.pass(Duration::from_millis(30));
        }
        c.until_one();
        assert!(c.ring_id(0).seq < 10_000, "{:?}", c.ring_id(0));
        // The ring sequence after a membership change is what matters.
        c.kill(2);
        c.until_one();
        c.start(2);
        c.until_one();
        assert!(c.stored.iter().all(|seq| *seq < 10_000), "{:?}", c.stored);
    }
}

#[test]
fn commit_token_with_forged_sequence_is_dropped() {
    let mut c = RingNodes::with_stored(&[0; 3]);
    c.until_one();
    c.kill(0);
    // Node 2 is gathering, and is the second member of the ring that node 1 seems to propose.
    let gathers = |c: &RingNodes| c.nodes[1].as_ref().unwrap().ring().phase() == PhaseName::Gather;
    assert!(c.within(Duration::from_secs(10), gathers));
    c.inject(
        1,
        &Frame::Commit(Commit {
            header: Header::new(id(0)),
            token_seq: 1,
            ring_id: RingId::new(id(0), 1 << 62),
            retrans_flg: 0,
            memb_index: 1,
            members: (0..3).map(|n| (id(n), CommitEntry::default())).collect(),
        }),
    );
    assert!(c.ring_id(1).seq < 10_000);
    c.until_one();
    assert!(c.stored.iter().all(|seq| *seq < 10_000), "{:?}", c.stored);
}

/// After years of absence, in an old cluster, or with the state of another one, whichever node is
/// the representative.
#[test]
fn nodes_with_distant_sequences_merge() {
    let old = (1 << 62) + 12;
    for stored in [
        [0, 40_000_000, 40_000_000],
        [0, old, old + 4],
        [old, 0, 0],
        [old, old, 404],
        [0, 1 << 40, 1 << 50],
        [0, RING_SEQ_MAX - 100, 400],
    ] {
        let mut c = RingNodes::with_stored(&stored);
        c.until_one();
        assert!(c.ring_id(0).seq > stored.into_iter().max().unwrap());
        assert!(c.delivers_within(Duration::from_secs(1)), "{stored:x?}");
    }
}

#[test]
fn exhausted_ring_sequences_restart() {
    let mut c = RingNodes::with_stored(&[RING_SEQ_MAX - 1, RING_SEQ_MAX - 1, RING_SEQ_MAX + 1]);
    c.until_one();
    for node in [1, 0, 2] {
        c.kill(node);
        c.until_one();
        c.start(node);
        c.until_one();
        assert!(c.delivers_within(Duration::from_secs(1)));
    }
    assert!(c.renumbered > 0);
    assert!(c.ring_id(0).seq < 1 << 33, "{:?}", c.ring_id(0));
}
