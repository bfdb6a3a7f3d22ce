//! Messages recorded from corosync 3.1.7: two nodes, ring 1.35, queried on node 1.

use ringwright_totem::group::{Process, Reason};
use ringwright_totem::quorum::NodeState;
use ringwright_totem::wire::service::cpg::GroupName;

use super::*;

const RING: RingId = RingId::new(NodeId(1), 0x23);
const BOTH: [NodeId; 2] = [NodeId(1), NodeId(2)];

#[track_caller]
fn assert_bytes(message: &Message, golden: &str) {
    let bytes = [message.head(), message.body()].concat();
    let digits: Vec<_> = golden
        .chars()
        .filter_map(|digit| digit.to_digit(16))
        .collect();
    let pairs = digits.as_chunks().0.iter();
    let golden: Vec<_> = pairs.map(|[high, low]| high * 16 + low).collect();
    let bytes: Vec<_> = bytes.into_iter().map(u32::from).collect();
    assert_eq!(bytes, golden);
}

#[test]
fn responses_match_corosync() {
    assert_bytes(
        &cfg::own_node(NodeId(1)),
        "0c00000000000000 2000000000000000 0100000000000000 0100000000000000",
    );
    assert_bytes(
        &cfg::node(NodeId(2), 9, true, &[]),
        "1000000000000000 2000000000000000 1300000000000000 0000000000000000",
    );
    assert_bytes(
        &Message::invalid(),
        "0000000000000000 1800000000000000 0700000000000000",
    );
    assert_bytes(
        &quorum::provider(true),
        "0400000000000000 2000000000000000 0100000000000000 0100000000000000",
    );
    assert_bytes(
        &cfg::addresses(&["192.168.56.3".parse().unwrap()]),
        "0b00000000000000 3000000000000000 0100000000000000 0200000001000000 c0a8380300000000 0000000000000000",
    );
}

#[test]
fn a_value_is_padded_to_the_buffer() {
    let transport = ringwright_totem::cmap::Value::Str("udpu".into());
    assert_bytes(
        &cmap::got(Some(&transport), 0),
        "0200000000000000 2800000000000000 0100000000000000 0500000000000000 0b00000000000000",
    );
    assert_bytes(
        &cmap::got(Some(&transport), 5),
        "0200000000000000 2d00000000000000 0100000000000000 0500000000000000 0b00000000000000 7564707500",
    );
    assert_eq!(cmap::got(Some(&transport), 4).head[16], 7);
}

#[test]
fn a_node_state_matches_corosync() {
    let link = cfg::Link {
        number: 0,
        connected: true,
        mtu: 1410,
        source: "192.168.56.3".into(),
        destination: String::new(),
    };
    let state = cfg::node(NodeId(2), 1, true, &[link]);
    assert_eq!(state.len(), 0x1068);
    let start = Message {
        head: state.head.slice(..60),
        body: Bytes::new(),
    };
    assert_bytes(
        &start,
        "1000000000000000 6810000000000000 0100000000000000 0100000002000000 0100000000000000 0101000082050000 \
         3139322e3136382e35362e33",
    );
}

#[test]
fn events_match_corosync() {
    assert_bytes(
        &quorum::state(0, true, RING, &BOTH),
        "0300000000000000 3800000000000000 0100000000000000 0100000000000000 2300000000000000 0200000001000000 0200000000000000",
    );
    assert_bytes(
        &quorum::state(1, true, RING, &BOTH),
        "0600000000000000 4000000000000000 0100000000000000 0100000000000000 0100000000000000 2300000000000000 0200000001000000 \
         0200000000000000",
    );
    assert_bytes(
        &quorum::nodes(RING, &BOTH, &[], &[]),
        "0700000000000000 4800000000000000 0100000000000000 0100000000000000 2300000000000000 0200000000000000 0000000000000000 \
         0000000001000000 0200000000000000",
    );
    assert_bytes(
        &votequorum::nodes(0x1122, RING, &BOTH),
        "0500000000000000 4000000000000000 0100000000000000 2211000000000000 0100000000000000 2300000000000000 0200000000000000 \
         0100000002000000",
    );
    let states = [
        (NodeId(2), NodeState::Member),
        (NodeId(1), NodeState::Member),
    ];
    assert_bytes(
        &votequorum::state(0x1122, true, &states, false),
        "0300000000000000 4000000000000000 0100000000000000 0100000000000000 2211000000000000 0200000000000000 0200000001000000 \
         0100000001000000",
    );
    assert_bytes(
        &cpg::new_ring(RING, &BOTH),
        "0d00000000000000 3800000000000000 0100000000000000 0100000000000000 2300000000000000 0200000001000000 0200000000000000",
    );
}

#[test]
fn a_join_event_matches_corosync() {
    let group = GroupName::new(b"gg").unwrap();
    let process = Process {
        node: NodeId(1),
        pid: 0x4d,
    };
    let name = format!("0200000000000000 6767{}", "00".repeat(126));
    let member = "0100000000000000 4d00000000000000";
    assert_bytes(
        &cpg::changed(&group, &[process], &[(process, Reason::Join)], &[]),
        &format!(
            "0400000000000000 e800000000000000 0100000000000000 {name} 0100000000000000 0100000000000000 0000000000000000 \
             {member} 0000000000000000 {member} 0100000000000000"
        ),
    );
}

#[test]
fn long_messages_are_split() {
    let group = GroupName::new(b"gg").unwrap();
    let from = Process {
        node: NodeId(1),
        pid: 5,
    };
    let payload = Bytes::from(vec![7; (2 << 20) + 5]);
    let parts: Vec<_> = cpg::deliver(&group, from, &payload).collect();
    let kinds: Vec<_> = parts.iter().map(|part| part.head[192]).collect();
    assert_eq!(kinds, [1, 2, 3]);
    let joined: Vec<_> = parts.iter().flat_map(|part| part.body.clone()).collect();
    assert!(joined == payload);
    assert!(
        parts
            .iter()
            .all(|part| part.len() <= crate::libqb::MESSAGE_MAX)
    );
}

#[test]
fn truncated_requests_are_refused() {
    for id in 0..13_u32 {
        let mut request = vec![0; 1200];
        request[..4].copy_from_slice(&id.to_le_bytes());
        request[8..12].copy_from_slice(&1200_u32.to_le_bytes());
        for len in 0..request.len() {
            let request = Bytes::copy_from_slice(&request[..len]);
            // Any result will do, as long as none panics.
            let _ = cmap::Request::decode(&request);
            let _ = cfg::Request::decode(&request);
            let _ = cpg::Request::decode(&request);
            let _ = quorum::Request::decode(&request);
            let _ = votequorum::Request::decode(&request);
            assert!(len >= 16 || cpg::Request::decode(&request).is_err());
        }
    }
}
