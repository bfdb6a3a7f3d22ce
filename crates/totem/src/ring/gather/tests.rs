//! Tests of the gather phase.

use alloc::vec::Vec;
use core::time::Duration;

use super::super::{Output, Ring, RingConfig, Source};
use super::*;
use crate::wire::{Frame, Observations, Writer};
use crate::{Instant, NodeId};

pub(in crate::ring) struct Silence;

impl Source for Silence {
    fn backlog(&self) -> u32 {
        0
    }

    fn next_packet_max(&self) -> Option<usize> {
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
    /// What the other nodes append to their JOINs.
    observations: Observations,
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
        Self {
            all,
            ring,
            now,
            observations: Observations::default(),
        }
    }

    /// Repeats JOINs with these lists for `millis`. Returns the members of the ring that the node
    /// proposes, if any.
    fn hears(&mut self, millis: u64, says: &[(u32, Vec<NodeId>)]) -> Option<Vec<NodeId>> {
        let until = self.now + Duration::from_millis(millis);
        while self.now < until {
            for (from, failed) in says {
                let join = Join {
                    header: Header {
                        encapsulated: self.ring.cx.detector.modes.own_advertisement().encode(),
                        ..Header::new(NodeId(*from))
                    },
                    system_from: NodeId(*from),
                    ring_seq: 1,
                    proc_list: self.all.clone(),
                    failed_list: failed.clone(),
                    observations: Some(self.observations.clone()),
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
fn a_process_that_is_always_late_forms_a_ring() {
    let mut node = Node::among(2);
    let has_proposed = (0..4).any(|_| {
        node.now = node.now + Duration::from_secs(2);
        node.hears(1, &[(2, ids([]))]) == Some(ids([1, 2]))
    });
    assert!(has_proposed);
}

#[test]
fn a_node_is_readmitted_as_soon_as_it_answers() {
    let mut node = Node::new();
    assert_eq!(node.hears(400, &[(2, ids([3]))]), Some(ids([1, 2])));
    // The commit token has been resent meanwhile.
    while node.ring.poll_output().is_some() {}
    assert_eq!(
        node.hears(50, &[(3, ids([])), (2, ids([]))]),
        Some(ids([1, 2, 3]))
    );
}

#[test]
fn a_failed_list_from_before_the_ring_is_not_adopted() {
    for (seq, failed) in [(2, ids([])), (1, ids([3]))] {
        let mut node = Node::new();
        node.ring.cx.installed.members = ids([1, 2, 3]);
        node.ring.cx.installed.ring_id.seq = seq;
        node.hears(150, &[(2, ids([3]))]);
        assert_eq!(node.ring.cx.lists.failed(), failed);
    }
}

#[test]
fn first_join_that_excludes_a_silent_member_counts_for_consensus() {
    let mut node = Node::new();
    node.ring.cx.installed.members = ids([1, 2, 3]);
    assert_eq!(node.hears(100, &[(2, ids([]))]), None);
    assert_eq!(node.hears(50, &[(2, ids([3]))]), Some(ids([1, 2])));
}

#[test]
fn a_member_that_was_away_is_not_believed_at_once() {
    let mut node = Node::new();
    node.ring.cx.installed.members = ids([1, 2, 3]);
    node.observations.was_away = true;
    assert_eq!(node.hears(100, &[(2, ids([]))]), None);
    assert_eq!(node.hears(50, &[(2, ids([3]))]), None);
    assert_eq!(node.hears(200, &[(2, ids([3]))]), Some(ids([1, 2])));
}

#[test]
fn silent_node_is_failed_once_a_peer_declares_it() {
    let mut node = Node::new();
    assert_eq!(node.hears(250, &[(2, ids([3]))]), None);
    assert_eq!(node.hears(200, &[(2, ids([3]))]), Some(ids([1, 2])));
}

#[test]
fn no_ring_is_proposed_to_a_node_that_has_changed_its_mind() {
    let mut node = Node::new();
    assert_eq!(node.hears(100, &[(2, ids([]))]), None);
    assert_eq!(node.hears(50, &[(2, ids([3])), (3, ids([]))]), None);
    assert_eq!(node.hears(50, &[(2, ids([]))]), Some(ids([1, 2, 3])));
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
