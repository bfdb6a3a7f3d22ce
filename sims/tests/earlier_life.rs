//! Messages from before a node's restart are ignored after it.

use ringwright_node::Node;
use ringwright_node::unstable::{Effect, Setup};
use ringwright_totem::ring::PhaseName;
use ringwright_totem::wire::{Commit, CommitEntry, Frame, Header, Join};
use ringwright_totem::{Config, Input, Instant, NodeId, Output, RingId, Stable};

/// Returns a node that has filled in its entry in the commit token of a ring of two, and the token
/// that it forwarded.
fn committed() -> (Node, Commit) {
    let (other, me) = (NodeId(1), NodeId(2));
    let mut node = Setup::new(Config::new(2, 1..=2), Stable::default(), 7)
        .start(Instant::ZERO)
        .expect("a valid configuration");
    feed(
        &mut node,
        &Frame::Join(Join {
            header: Header::new(other),
            system_from: other,
            ring_seq: 4,
            proc_list: vec![other, me],
            failed_list: Vec::new(),
            observations: None,
        }),
    );
    let old = CommitEntry {
        ring_id: RingId::new(other, 4),
        ..CommitEntry::default()
    };
    let ring_id = RingId::new(other, 40);
    feed(
        &mut node,
        &Frame::Commit(Commit {
            header: Header::new(other),
            token_seq: 1,
            ring_id,
            retrans_flg: 0,
            memb_index: 1,
            members: vec![(other, old), (me, CommitEntry::default())],
        }),
    );
    assert_eq!(phase(&node), PhaseName::Commit);
    let sent = std::iter::from_fn(|| node.poll_output()).filter_map(|output| match output {
        ringwright_node::Output::Unstable(Effect::Ring(Output::Transmit { bytes, .. })) => {
            Frame::decode(&bytes).ok()
        }
        _ => None,
    });
    let commits: Vec<Commit> = sent
        .filter_map(|frame| match frame {
            Frame::Commit(commit) => Some(commit),
            _ => None,
        })
        .collect();
    let [commit] = &commits[..] else {
        panic!("the token must be forwarded once: {commits:?}");
    };
    (node, commit.clone())
}

fn feed(node: &mut Node, frame: &Frame) {
    node.handle_request(Instant::ZERO, Input::Datagram(frame.encode()))
        .expect("datagrams are never refused");
}

fn phase(node: &Node) -> PhaseName {
    node.stack().engine().ring().phase()
}

#[test]
fn a_token_with_the_current_entry_forms_the_ring() {
    let (mut node, token) = committed();
    feed(&mut node, &Frame::Commit(token));
    assert_eq!(phase(&node), PhaseName::Recovery);
}

/// The entry was filled in before the node's restart, and that copy of the token got further than
/// the current one.
#[test]
fn a_token_with_an_outdated_entry_is_ignored() {
    let (mut node, mut token) = committed();
    token.members[1].1.ring_id = RingId::new(NodeId(1), 4);
    feed(&mut node, &Frame::Commit(token));
    assert_eq!(phase(&node), PhaseName::Commit);
    assert_eq!(node.stack().engine().ring().stats().implausible, 1);
}
