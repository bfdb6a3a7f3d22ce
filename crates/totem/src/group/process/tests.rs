//! Tests of process groups.

use alloc::vec;

use super::*;
use crate::wire::service::Source;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);

fn name() -> GroupName {
    GroupName::new(b"chat").unwrap()
}

fn process(node: NodeId, pid: u32) -> Process {
    Process { node, pid }
}

fn events(groups: &mut Groups) -> Vec<Event> {
    core::iter::from_fn(|| groups.poll_event()).collect()
}

/// Groups of node 1, synchronised with node 2, with one process of node 1 in a group.
fn joined() -> Groups {
    let mut groups = Groups::new(A);
    groups.sync_init(&[], &[A, B]);
    groups.sync_activate();
    let join = groups.join(10, &name()).unwrap();
    groups.on_message(A, join);
    events(&mut groups);
    groups
}

#[test]
fn join_takes_effect_in_total_order() {
    let mut groups = Groups::new(A);
    let join = groups.join(10, &name()).unwrap();
    assert_eq!(groups.join(10, &name()), Err(JoinError::AlreadyIn));
    assert_eq!(groups.members(&name()).count(), 0);
    groups.on_message(A, join);
    let joined = vec![(process(A, 10), Reason::Join)];
    let members = vec![process(A, 10)];
    assert_eq!(
        events(&mut groups),
        [Event::Membership {
            group: name(),
            members,
            joined,
            left: vec![]
        }]
    );
}

#[test]
fn only_members_messages_are_delivered() {
    let mut groups = joined();
    let source = Source::default();
    let message = |pid| Message::Mcast {
        group: name(),
        pid,
        source,
        payload: Bytes::from_static(b"hi"),
    };
    groups.on_message(B, message(20));
    assert_eq!(
        (events(&mut groups), groups.dropped_messages()),
        (vec![], 1)
    );
    groups.on_message(A, message(10));
    let payload = Bytes::from_static(b"hi");
    assert_eq!(
        events(&mut groups),
        [Event::Message {
            group: name(),
            from: process(A, 10),
            payload
        }]
    );
}

#[test]
fn sync_removes_lost_nodes_and_adds_join_lists() {
    let mut groups = joined();
    groups.on_message(
        B,
        Message::ProcJoin {
            group: name(),
            pid: 20,
            reason: Reason::Join,
        },
    );
    events(&mut groups);
    let c = NodeId(3);
    groups.sync_init(&[A], &[A, c]);
    let downlist = Message::Downlist {
        old_members: 2,
        left: vec![B],
    };
    let list = Message::JoinList(vec![(10, name())]);
    assert_eq!(groups.sync_process(), [downlist, list.clone()]);
    groups.on_message(A, list);
    groups.on_message(c, Message::JoinList(vec![(30, name())]));
    groups.sync_activate();
    let expected = Event::Membership {
        group: name(),
        members: vec![process(A, 10), process(c, 30)],
        joined: vec![(process(c, 30), Reason::NodeUp)],
        left: vec![(process(B, 20), Reason::NodeDown)],
    };
    assert_eq!(events(&mut groups), [expected]);
}

#[test]
fn parts_are_reassembled_unless_the_first_is_missing() {
    let mut groups = joined();
    let part = |kind, bytes: &'static [u8]| Message::Partial {
        group: name(),
        pid: 10,
        kind,
        msglen: 4,
        source: Source::default(),
        payload: Bytes::from_static(bytes),
    };
    groups.on_message(A, part(PartialKind::Last, b"xx"));
    assert_eq!(events(&mut groups), []);
    // Neither is a message that lacks a part delivered.
    groups.on_message(A, part(PartialKind::First, b"a"));
    groups.on_message(A, part(PartialKind::Last, b"d"));
    assert_eq!(events(&mut groups), []);
    groups.on_message(A, part(PartialKind::First, b"ab"));
    groups.on_message(A, part(PartialKind::Last, b"cd"));
    let payload = Bytes::from_static(b"abcd");
    assert_eq!(
        events(&mut groups),
        [Event::Message {
            group: name(),
            from: process(A, 10),
            payload
        }]
    );
}
