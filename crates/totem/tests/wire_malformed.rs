//! Malformed frames and messages. Each is rejected with a specific error or left to the layer that
//! can check it.

use bytes::Bytes;
use ringwright_totem::wire::packet::Packet;
use ringwright_totem::wire::service::cpg::{self, GroupName};
use ringwright_totem::wire::service::{Message, Source, cmap, votequorum};
use ringwright_totem::wire::{
    Commit, CommitEntry, Foreign, Frame, Header, HoldCancel, Join, Malformed, NODES_MAX, RTR_MAX,
    Reader, RetransmitRequest, Token,
};
use ringwright_totem::{NodeId, RingId};

const RING: RingId = RingId::new(NodeId(1), 0xd);

fn spoil(bytes: &Bytes, at: usize, with: &[u8]) -> Bytes {
    let mut copy = bytes.to_vec();
    copy[at..at + with.len()].copy_from_slice(with);
    copy.into()
}

fn frame_error(bytes: &Bytes) -> Malformed {
    Frame::decode(bytes).expect_err("malformed")
}

fn message_error(bytes: &Bytes) -> Malformed {
    Message::decode(bytes).expect_err("malformed")
}

fn out_of_range(field: &'static str, value: u64, max: u64) -> Malformed {
    Malformed::OutOfRange { field, value, max }
}

fn token(requests: usize) -> Token {
    let rtr = vec![
        RetransmitRequest {
            ring_id: RING,
            seq: 1
        };
        requests
    ];
    Token {
        header: Header::new(NodeId(1)),
        ring_id: RING,
        rtr,
        ..Token::default()
    }
}

fn join(candidates: usize, failed: usize) -> Bytes {
    Join {
        header: Header::new(NodeId(1)),
        system_from: NodeId(1),
        ring_seq: 1,
        proc_list: vec![NodeId(1); candidates],
        failed_list: vec![NodeId(1); failed],
        observations: None,
    }
    .encode()
}

fn commit(members: usize) -> Bytes {
    Commit {
        header: Header::new(NodeId(1)),
        token_seq: 1,
        ring_id: RING,
        retrans_flg: 0,
        memb_index: 1,
        members: vec![(NodeId(1), CommitEntry::default()); members],
    }
    .encode()
}

#[test]
fn counts_are_unsigned() {
    let count = Reader::new(&[0xff; 4]).count("n", 30);
    assert_eq!(count, Err(out_of_range("n", u32::MAX.into(), 30)));
}

#[test]
fn token_with_too_many_requests() {
    let thirty = token(RTR_MAX).encode();
    assert!(Frame::decode(&thirty).is_ok());
    let longer: Bytes = thirty.iter().copied().chain([0; 16]).collect();
    let one_more = spoil(&longer, 53, &31_u32.to_le_bytes());
    assert_eq!(
        frame_error(&one_more),
        out_of_range("rtr_list_entries", 31, 30)
    );
}

#[test]
#[should_panic(expected = "31 retransmission requests")]
fn token_with_too_many_requests_is_never_encoded() {
    let _ = token(RTR_MAX + 1).encode();
}

#[test]
fn token_with_missing_requests() {
    let bytes = spoil(&token(1).encode(), 53, &2_u32.to_le_bytes());
    assert_eq!(
        frame_error(&bytes),
        Malformed::Truncated { need: 4, have: 0 }
    );
}

#[test]
fn token_ignores_trailing_bytes() {
    let bytes: Bytes = token(2).encode().iter().copied().chain([0; 16]).collect();
    assert_eq!(Frame::decode(&bytes), Ok(Frame::Token(token(2))));
}

#[test]
fn commit_token_with_invalid_index() {
    let bytes = commit(3);
    let past = spoil(&bytes, 33, &4_u32.to_le_bytes());
    assert_eq!(frame_error(&past), out_of_range("memb_index", 4, 3));
    let past_all = spoil(&bytes, 33, &385_u32.to_le_bytes());
    assert_eq!(frame_error(&past_all), out_of_range("memb_index", 385, 384));
}

#[test]
fn commit_token_with_too_many_members() {
    assert!(Frame::decode(&commit(NODES_MAX)).is_ok());
    let large = commit(NODES_MAX + 1);
    assert_eq!(frame_error(&large), out_of_range("addr_entries", 385, 384));
}

#[test]
fn truncated_commit_token() {
    let bytes = commit(1).slice(..40);
    assert_eq!(
        frame_error(&bytes),
        Malformed::Truncated { need: 4, have: 3 }
    );
}

#[test]
fn join_with_too_many_nodes() {
    assert!(Frame::decode(&join(NODES_MAX, NODES_MAX)).is_ok());
    let candidates = join(NODES_MAX + 1, 0);
    assert_eq!(
        frame_error(&candidates),
        out_of_range("proc_list_entries", 385, 384)
    );
    let failed = join(1, NODES_MAX + 1);
    assert_eq!(
        frame_error(&failed),
        out_of_range("failed_list_entries", 385, 384)
    );
}

#[test]
fn join_with_missing_nodes() {
    let bytes = spoil(&join(2, 1), 21, &2_u32.to_le_bytes());
    assert_eq!(
        frame_error(&bytes),
        Malformed::Truncated { need: 4, have: 0 }
    );
}

#[test]
fn foreign_frames_are_identified() {
    let ours = HoldCancel {
        header: Header::new(NodeId(1)),
        ring_id: RING,
        extension: ringwright_totem::wire::Extension::None,
    }
    .encode();
    for (start, foreign) in [
        ([0xc0, 0x70], Foreign::BigEndian),
        ([0xff, 0xff], Foreign::Corosync22),
        ([0xfe, 0xfe], Foreign::Corosync23),
        ([1, 0], Foreign::Knet),
        ([0, 0], Foreign::Corosync1),
        ([5, 0], Foreign::Corosync1),
        ([0x16, 3], Foreign::Unknown),
        ([0x70, 0], Foreign::Unknown),
    ] {
        assert_eq!(
            frame_error(&spoil(&ours, 0, &start)),
            Malformed::Foreign(foreign)
        );
    }
    assert_eq!(frame_error(&spoil(&ours, 2, &[2])), Malformed::Version(2));
    assert_eq!(frame_error(&spoil(&ours, 3, &[6])), Malformed::Type(6));
    assert_eq!(
        frame_error(&Bytes::new()),
        Malformed::Truncated { need: 13, have: 0 }
    );
    assert_eq!(
        frame_error(&ours.slice(..12)),
        Malformed::Truncated { need: 13, have: 12 }
    );
    assert_eq!(
        frame_error(&ours.slice(..24)),
        Malformed::Truncated { need: 8, have: 7 }
    );
}

#[test]
fn packet_with_wrong_lengths() {
    let pieces = vec![Bytes::from_static(b"abc"), Bytes::from_static(b"de")];
    let bytes = Packet {
        fragmented: 0,
        continuation: 0,
        pieces,
    }
    .encode();
    let decode = |at, with: &[u8]| Packet::decode(&spoil(&bytes, at, with)).unwrap_err();
    assert_eq!(
        decode(8, &[4]),
        Malformed::Length {
            have: 17,
            expected: 18
        }
    );
    assert_eq!(
        decode(8, &[2]),
        Malformed::Length {
            have: 17,
            expected: 16
        }
    );
    assert_eq!(
        decode(6, &[1]),
        Malformed::Length {
            have: 17,
            expected: 13
        }
    );
    assert_eq!(decode(6, &[5]), Malformed::Truncated { need: 10, have: 9 });
    assert_eq!(decode(0, &[1]), out_of_range("totempg version", 1, 0));
    assert_eq!(decode(2, &[1]), out_of_range("totempg type", 1, 0));
}

#[test]
fn message_with_wrong_size() {
    let bytes = Message::Barrier { ring: RING }.encode();
    let smaller = spoil(&bytes, 8 + 8, &[31]);
    assert_eq!(
        message_error(&smaller),
        Malformed::Length {
            have: 32,
            expected: 31
        }
    );
    let larger = spoil(&bytes, 8 + 8, &[33]);
    assert_eq!(
        message_error(&larger),
        Malformed::Length {
            have: 32,
            expected: 33
        }
    );
}

#[test]
fn message_with_wrong_length_for_its_kind() {
    let info = votequorum::Message::NodeInfo(votequorum::NodeInfo::default());
    let bytes = Message::Votequorum(info).encode();
    let long: Bytes = bytes.iter().copied().chain([0; 8]).collect();
    let long = spoil(&long, 5 + 8, &[40]);
    assert_eq!(
        message_error(&long),
        Malformed::Length {
            have: 40,
            expected: 32
        }
    );
    let short = spoil(&bytes.slice(..5 + 28), 5 + 8, &[28]);
    assert_eq!(
        message_error(&short),
        Malformed::Truncated { need: 4, have: 0 }
    );
}

#[test]
fn unknown_service_is_not_malformed() {
    let info = votequorum::Message::NodeInfo(votequorum::NodeInfo::default());
    let bytes = spoil(&Message::Votequorum(info).encode(), 5 + 2, &[9]);
    let message = Message::decode(&bytes).unwrap();
    assert!(
        matches!(
            message,
            Message::Unknown {
                service: 9,
                function: 0,
                ..
            }
        ),
        "{message:?}"
    );
}

#[test]
fn service_build_with_too_many_services() {
    let bytes = Message::ServiceBuild {
        ring: RING,
        services: vec![0, 2, 3, 5],
    }
    .encode();
    let too_many = spoil(&bytes, 8 + 32, &[129]);
    assert_eq!(
        message_error(&too_many),
        out_of_range("service count", 129, 128)
    );
}

#[test]
fn unknown_sync_message() {
    let bytes = spoil(&Message::Barrier { ring: RING }.encode(), 8, &[2]);
    assert_eq!(message_error(&bytes), out_of_range("sync message id", 2, 1));
}

#[test]
fn message_to_too_many_groups() {
    let bytes = spoil(&Message::Barrier { ring: RING }.encode(), 0, &[17]);
    assert_eq!(message_error(&bytes), out_of_range("groups", 17, 16));
}

#[test]
fn cpg_message_with_wrong_lengths() {
    let message = cpg::Message::Mcast {
        group: GroupName::try_from("g").unwrap(),
        pid: 1,
        source: Source {
            node: NodeId(1),
            conn: 1,
        },
        payload: Bytes::from_static(b"data"),
    };
    let bytes = Message::Cpg(message).encode();
    let msglen = spoil(&bytes, 5 + 152, &[5]);
    assert_eq!(
        message_error(&msglen),
        Malformed::Length {
            have: 4,
            expected: 5
        }
    );
    let name = spoil(&bytes, 5 + 16, &[129]);
    assert_eq!(
        message_error(&name),
        out_of_range("group name length", 129, 128)
    );
}

#[test]
fn cpg_part_longer_than_its_message() {
    let message = cpg::Message::Partial {
        group: GroupName::try_from("g").unwrap(),
        pid: 1,
        kind: cpg::PartialKind::First,
        msglen: 4,
        source: Source::default(),
        payload: Bytes::from_static(b"data"),
    };
    let bytes = Message::Cpg(message).encode();
    assert!(Message::decode(&bytes).is_ok());
    let msglen = spoil(&bytes, 5 + 152, &[3]);
    assert_eq!(
        message_error(&msglen),
        out_of_range("cpg part length", 4, 3)
    );
    let kind = spoil(&bytes, 5 + 176, &[4]);
    assert_eq!(message_error(&kind), out_of_range("cpg part kind", 4, 3));
    let fraglen = spoil(&bytes, 5 + 160, &[3]);
    assert_eq!(
        message_error(&fraglen),
        Malformed::Length {
            have: 4,
            expected: 3
        }
    );
}

#[test]
fn downlist_with_too_many_nodes() {
    let message = cpg::Message::Downlist {
        old_members: 3,
        left: vec![NodeId(1)],
    };
    let bytes = spoil(
        &Message::Cpg(message).encode(),
        5 + 24,
        &385_u32.to_le_bytes(),
    );
    assert_eq!(message_error(&bytes), out_of_range("left nodes", 385, 384));
}

#[test]
fn cmap_message_with_wrong_lengths() {
    let message = cmap::Message::of_config_version(cmap::Reason::Sync, Some(1));
    let bytes = Message::Cmap(message).encode();
    let items = spoil(&bytes, 5 + 24, &[33]);
    assert_eq!(message_error(&items), out_of_range("cmap items", 33, 32));
    let key = spoil(&bytes, 5 + 48, &257_u16.to_le_bytes());
    assert_eq!(
        message_error(&key),
        out_of_range("cmap key length", 257, 256)
    );
    let nine = spoil(&bytes, 5 + 48 + 272, &[9]);
    assert_eq!(
        message_error(&nine),
        out_of_range("cmap value length", 9, 8)
    );
}

#[test]
fn device_name_without_terminator() {
    let name = votequorum::DeviceName::default();
    let message = votequorum::Message::QdeviceReg {
        register: true,
        name,
    };
    let bytes = Message::Votequorum(message).encode();
    let bytes = spoil(&bytes, 5 + 20, &[b'x'; 255]);
    assert_eq!(
        message_error(&bytes),
        out_of_range("qdevice name length", 255, 254)
    );
    let operation = spoil(&bytes, 5 + 16, &[2]);
    assert_eq!(
        message_error(&operation),
        out_of_range("qdevice operation", 2, 1)
    );
}
