//! Tests of the gather phase.

use alloc::vec::Vec;
use core::time::Duration;

use super::super::{Cause, Output, Ring, RingConfig, Source};
use super::*;
use crate::NodeId;
use crate::wire::{Frame, Writer};

pub(in crate::ring) struct Silence;

impl Source for Silence {
    fn backlog(&self) -> u32 {
        0
    }

    fn room_for_next(&self) -> Option<usize> {
        None
    }

    fn write_next(&mut self, _: &mut Writer, _: usize) {}
}

fn ids<const N: usize>(ids: [u32; N]) -> Vec<NodeId> {
    ids.map(NodeId).to_vec()
}

/// Node 1, which receives JOINs from the others every 50 ms.
struct Node {
    all: Vec<NodeId>,
    ring: Ring,
    now: Instant,
}

impl Node {
    fn new() -> Self {
        Self::among(3)
    }

    fn among(count: u32) -> Self {
        let now = Instant::ZERO;
        let all: Vec<_> = (1..=count).map(NodeId).collect();
        let config = RingConfig::new(NodeId(1), all.clone());
        let ring = Ring::new(config, 0, 0, now);
        Self { all, ring, now }
    }

    /// Repeats JOINs with these lists for `millis`. Returns the members of the ring that the node proposes, if any.
    fn hears(&mut self, millis: u64, says: &[(u32, Vec<NodeId>)]) -> Option<Vec<NodeId>> {
        let until = self.now + Duration::from_millis(millis);
        while self.now < until {
            for (from, failed) in says {
                let join = Join {
                    header: Header {
                        encapsulated: self.ring.cx.detector.modes.stance().encode(),
                        ..Header::new(NodeId(*from))
                    },
                    system_from: NodeId(*from),
                    ring_seq: 1,
                    proc_list: self.all.clone(),
                    failed_list: failed.clone(),
                };
                let datagram = join.encode();
                self.ring.handle_datagram(self.now, &datagram, &mut Silence);
            }
            self.now = self.now + Duration::from_millis(50);
            self.ring.handle_timeout(self.now, &mut Silence);
            while let Some(output) = self.ring.poll_output() {
                if let Output::Transmit { bytes, .. } = output
                    && let Ok(Frame::Commit(token)) = Frame::decode(&bytes)
                {
                    return Some(token.members.iter().map(|&(node, _)| node).collect());
                }
            }
        }
        None
    }
}

#[test]
fn a_node_whose_outage_ends_gives_the_others_their_whole_time() {
    let mut node = Node::new();
    assert_eq!(node.hears(50, &[(2, ids([]))]), None);
    node.ring.gather(GatherReason::TokenLost);
    assert_eq!(node.hears(4000, &[]), None);
    assert_eq!(node.hears(2000, &[(2, ids([]))]), None);
    assert_eq!(node.ring.cx.lists.failed(), []);
}

#[test]
fn a_process_that_is_always_late_forms_a_ring() {
    let mut node = Node::among(2);
    let has_proposed = (0..4).any(|_| {
        node.now = node.now + Duration::from_secs(2);
        node.hears(1, &[(2, ids([]))]) == Some(ids([1, 2]))
    });
    assert!(has_proposed);
}

#[test]
fn member_that_was_away_only_excludes_those_that_no_longer_answer() {
    let accuses = (3, ids([2]));
    for (joins, failed) in [
        (&[(2, ids([])), accuses.clone()][..], ids([3])),
        (&[accuses], ids([2])),
    ] {
        let mut node = Node::new();
        node.ring.cx.installed.members = ids([1, 2, 3]);
        node.ring.set_need(node.now, Some(Cause::Program));
        assert_eq!(node.hears(1000, &[(2, ids([]))]), None);
        node.hears(250, &joins[..joins.len() - 1]);
        for _ in 0..50 {
            if node.ring.cx.lists.failed().is_empty() {
                node.hears(50, joins);
            }
        }
        assert_eq!(node.ring.cx.lists.failed(), failed);
    }
}

#[test]
fn heard_nodes_are_reinstated() {
    let mut node = Node::new();
    let apart = [(2, ids([])), (3, ids([1]))];
    assert_eq!(node.hears(700, &apart), None);
    assert_eq!(node.ring.cx.lists.failed(), [], "reinstated");
    let together = [(2, ids([])), (3, ids([]))];
    assert_eq!(node.hears(100, &together), Some(ids([1, 2, 3])));
}

#[test]
fn node_that_keeps_accusing_us_is_declared_failed() {
    let mut node = Node::new();
    assert_eq!(node.hears(700, &[(2, ids([])), (3, ids([1, 2]))]), None);
    assert_eq!(node.ring.cx.lists.failed(), [], "reinstated");
    let insists = [(2, ids([3])), (3, ids([1, 2]))];
    assert_eq!(node.hears(300, &insists), Some(ids([1, 2])));
}

#[test]
fn outdated_failed_list_is_ignored() {
    let mut node = Node::new();
    node.ring.cx.installed.members = ids([1, 2, 3]);
    let old = [(2, ids([1, 3])), (3, ids([]))];
    for (seq, failed) in [(2, ids([])), (1, ids([2]))] {
        node.ring.cx.installed.ring_id.seq = seq;
        node.hears(200, &old);
        assert_eq!(node.ring.cx.lists.failed(), failed);
    }
}

#[test]
fn unchanged_failed_lists_end_reinstatement() {
    let mut node = Node::among(4);
    node.ring.cx.installed.members = ids([1, 2, 4]);
    let corosync = [(2, ids([3])), (3, ids([])), (4, ids([]))];
    assert_eq!(node.hears(1500, &corosync), None);
    assert_eq!(node.ring.cx.detector.counts().0, 1);
}

#[test]
fn outvoted_node_is_left_out() {
    let mut node = Node::among(4);
    let old_files = [(2, ids([4])), (3, ids([4])), (4, ids([]))];
    let ring = node.hears(700, &old_files);
    assert_eq!(ring, Some(ids([1, 2, 3])));
    let mut node = Node::among(3);
    let no_path = [(2, ids([3])), (3, ids([2]))];
    assert_eq!(node.hears(700, &no_path), None);
    assert_eq!(node.ring.cx.lists.failed(), [], "neither has more");
}

#[test]
fn first_join_that_excludes_a_silent_member_counts_for_consensus() {
    let mut node = Node::new();
    node.ring.cx.installed.members = ids([1, 2, 3]);
    assert_eq!(node.hears(100, &[(2, ids([]))]), None);
    assert_eq!(node.hears(50, &[(2, ids([3]))]), Some(ids([1, 2])));
}

#[test]
fn silent_node_is_failed_once_a_peer_declares_it() {
    let mut node = Node::new();
    assert_eq!(node.hears(250, &[(2, ids([3]))]), None);
    assert_eq!(node.hears(200, &[(2, ids([3]))]), Some(ids([1, 2])));
}

/// Returns the context of node 1 on a ring of five, and a JOIN of each of two members that declares the other failed.
fn dispute(one: u32, other: u32) -> (Context, [Join; 2]) {
    let all = ids([1, 2, 3, 4, 5]);
    let mut cx = Context::new(RingConfig::new(NodeId(1), all.clone()), 0, 0, Instant::ZERO);
    cx.lists.reset(&all);
    cx.installed.members.clone_from(&all);
    let joins = [(one, other), (other, one)].map(|(from, failed)| Join {
        header: Header::new(NodeId(from)),
        system_from: NodeId(from),
        ring_seq: 1,
        proc_list: all.clone(),
        failed_list: ids([failed]),
    });
    (cx, joins)
}

/// Records a JOIN at this time without acting on it, like a node that waits for a commit token.
fn overhear(cx: &mut Context, millis: u64, join: &Join) {
    cx.now = Instant::ZERO + Duration::from_millis(millis);
    cx.detect(|rules| rules.on_join(join));
    cx.note_stance(join.system_from, cx.detector.modes.stance());
    cx.detect(|rules| rules.on_answer(join));
}

/// Repeats JOINs from this time on. Returns the first nodes that are declared failed.
fn decide(cx: &mut Context, millis: u64, joins: [&Join; 2]) -> Vec<NodeId> {
    for (at, join) in (millis..20_000).step_by(25).zip(joins.iter().cycle()) {
        if cx.lists.failed().is_empty() {
            overhear(cx, at, join);
            learn(cx, join, Instant::ZERO);
        }
    }
    cx.lists.failed().to_vec()
}

#[test]
fn an_accusation_that_was_only_overheard_counts_before_the_reply() {
    for (accuser, accused, gap) in [(2, 3, 1), (3, 2, 1), (5, 2, 50), (4, 5, 150)] {
        let (mut cx, [accusation, reply]) = dispute(accuser, accused);
        overhear(&mut cx, 100, &accusation);
        let failed = decide(&mut cx, 100 + gap, [&reply, &accusation]);
        assert_eq!(failed, ids([accused]), "{gap} ms");
    }
}

#[test]
fn an_accuser_that_was_away_goes_however_slow_the_ring_has_been() {
    for (rotation, away) in [(1, 500), (2500, 4500), (1200, 3500), (30_000, 6000)] {
        let (mut cx, [accusation, mut answer]) = dispute(2, 3);
        answer.failed_list.clear();
        for _ in 0..2 {
            cx.detector
                .pace
                .note_transit(cx.now, Duration::from_millis(rotation));
        }
        overhear(&mut cx, 0, &answer);
        let failed = decide(&mut cx, away, [&answer, &accusation]);
        assert_eq!(failed, ids([2]), "{rotation} ms");
    }
}

#[test]
fn no_ring_is_proposed_to_a_node_that_has_changed_its_mind() {
    let mut node = Node::new();
    assert_eq!(node.hears(100, &[(2, ids([]))]), None);
    assert_eq!(node.hears(50, &[(2, ids([3])), (3, ids([]))]), None);
    assert_eq!(node.hears(50, &[(2, ids([]))]), Some(ids([1, 2, 3])));
}

#[test]
fn a_node_reinstates_as_soon_as_a_peer_has() {
    for (says, failed) in [(ids([3]), ids([3])), (ids([]), ids([]))] {
        let mut node = Node::among(4);
        node.hears(50, &[(2, ids([]))]);
        (0..3).for_each(|_| node.ring.cx.detect(|rules| rules.on_attempt_failed()));
        node.ring.cx.detect(|rules| rules.exclude(NodeId(3)));
        node.ring.gather(GatherReason::Join);
        node.hears(200, &[(2, ids([3])), (3, ids([]))]);
        node.hears(150, &[(2, says), (3, ids([]))]);
        assert_eq!(node.ring.cx.lists.failed(), failed);
    }
}

#[test]
fn a_lone_node_that_only_some_want_back_waits_before_it_replies() {
    let mut node = Node::among(5);
    node.hears(200, &[]);
    let joins = [(2, ids([])), (3, ids([1]))];
    let rings = node.ring.cx.stats.operational_entered;
    node.hears(300, &joins);
    assert_eq!(node.ring.cx.stats.operational_entered, rings);
    node.hears(300, &joins);
    assert_eq!(node.ring.cx.stats.operational_entered, rings + 1);
}

#[test]
fn a_node_of_a_large_ring_says_at_once_that_it_hears_again() {
    let mut node = Node::among(40);
    node.hears(50, &[(2, ids([]))]);
    while !node.ring.cx.detector.counts().1 {
        node.hears(50, &[]);
    }
    let heard = node.now;
    node.hears(50, &[(2, ids([]))]);
    assert!(node.ring.cx.last_join > heard);
}

/// corosync 3.1 lists nodes in the order in which it has learned of them.
#[test]
fn the_order_of_a_joins_lists_does_not_matter() {
    for failed in [ids([2, 4]), ids([4, 2]), ids([4, 2, 4])] {
        let mut node = Node::among(5);
        node.all.reverse();
        let joins = [(3, failed), (5, ids([2, 4]))];
        assert_eq!(node.hears(20_000, &joins), Some(ids([1, 3, 5])));
    }
}
