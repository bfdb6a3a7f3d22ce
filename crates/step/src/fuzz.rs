//! The bodies of the fuzz targets for the wire format and for a node.
//!
//! They are plain functions, so that both the fuzzers in `fuzz/` and ordinary tests can call them.
//! [`corpus`] replays the fuzzers' saved inputs in a test.

pub mod corpus;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::Node;
use ringwright_node::unstable::{Effect, Setup};
use ringwright_totem::wire::packet::Packet;
use ringwright_totem::wire::service::Message;
use ringwright_totem::wire::{
    Commit, CommitEntry, Extension, Frame, Header, HoldCancel, Join, Mcast, MergeDetect,
    Observations, RetransmitRequest, SenderLease, Token,
};
use ringwright_totem::{
    Config, GroupName, Input, Instant, LinkHint, NodeId, Output, RingId, Stable,
};

/// Decodes `data` as a frame, and its contents as far as possible. Decoded data must survive a
/// round trip.
///
/// # Panics
/// Panics if it doesn't.
pub fn decode(data: &[u8]) {
    let datagram = Bytes::copy_from_slice(data);
    let Ok(frame) = Frame::decode(&datagram) else {
        return;
    };
    let encoded = frame.encode();
    assert_eq!(
        Frame::decode(&encoded).as_ref(),
        Ok(&frame),
        "a frame changed in a round trip"
    );
    let mut expected = datagram[..encoded.len()].to_vec();
    if matches!(&frame, Frame::HoldCancel(it) if it.extension == Extension::LeaseRequest) {
        // A request ends with a serial and a holder. Its serial has no meaning: senders write 0,
        // and receivers ignore it.
        expected[encoded.len() - 8..][..4].fill(0);
    }
    if let Frame::Join(join) = &frame
        && let Some(observations) = &join.observations
    {
        // Two flags precede the number of broken paths and the counted list. Senders write true as
        // 1, and receivers accept all but 0.
        let flags = encoded.len() - 4 * observations.unheard.len() - 8;
        for flag in &mut expected[flags..][..2] {
            *flag = u8::from(*flag != 0);
        }
    }
    assert_eq!(
        encoded, expected,
        "a frame is encoded differently than received"
    );
    let Frame::Mcast(mcast) = frame else { return };
    // During recovery, the payload is itself a frame of the old ring.
    decode(&mcast.payload);
    let Ok(packet) = Packet::decode(&mcast.payload) else {
        return;
    };
    assert_eq!(
        packet.encode(),
        mcast.payload,
        "a packet is encoded differently than received"
    );
    for piece in &packet.pieces {
        if let Ok(message) = Message::decode(piece) {
            assert_eq!(
                Message::decode(&message.encode()).as_ref(),
                Ok(&message),
                "a message changed in a round trip"
            );
        }
    }
}

/// Feeds one node of three with inputs derived from `data`: time, commands, raw and well-formed
/// datagrams of this ring.
///
/// # Panics
/// Panics if the node does, or if one of its invariants is violated.
pub fn node(data: &[u8]) {
    let mut source = FuzzInput(data);
    let me = 1 + u32::from(source.u8() % 3);
    let mut world = SingleNode {
        now: Instant::ZERO,
        node: Setup::new(Config::new(me, 1..=3), Stable::default(), 1)
            .start(Instant::ZERO)
            .expect("a valid configuration"),
        sent: VecDeque::new(),
    };
    world.drain_outputs();
    while !source.0.is_empty() {
        world.step(&mut source);
    }
}

/// The fuzzer's remaining input, from which all decisions are read. Reads return zeros once it is
/// used up.
struct FuzzInput<'a>(&'a [u8]);

impl FuzzInput<'_> {
    fn u8(&mut self) -> u8 {
        let Some((&first, rest)) = self.0.split_first() else {
            return 0;
        };
        self.0 = rest;
        first
    }

    fn u16(&mut self) -> u16 {
        u16::from_le_bytes([self.u8(), self.u8()])
    }

    /// Returns a number near 0, near `around`, or any.
    fn number(&mut self, around: u32) -> u32 {
        match self.u8() % 4 {
            0 => u32::from(self.u8()),
            1 => around.wrapping_add(u32::from(self.u8())).wrapping_sub(128),
            2 => around,
            _ => u32::from(self.u16()) << 16 | u32::from(self.u16()),
        }
    }

    fn node(&mut self) -> NodeId {
        NodeId(u32::from(self.u8() % 5))
    }

    fn nodes(&mut self) -> Vec<NodeId> {
        (0..self.u8() % 5).map(|_| self.node()).collect()
    }

    fn bytes(&mut self) -> Bytes {
        let len = usize::from(self.u8()).min(self.0.len());
        let (head, rest) = self.0.split_at(len);
        self.0 = rest;
        Bytes::copy_from_slice(head)
    }
}

/// The node under test. The fuzzer's input plays its peers.
struct SingleNode {
    /// The virtual time.
    now: Instant,
    /// The node.
    node: Node,
    /// Recently sent datagrams, for replays and mutations.
    sent: VecDeque<Bytes>,
}

impl SingleNode {
    /// Reads one input from the fuzzer's bytes, gives it to the node, and checks the node's
    /// invariants.
    fn step(&mut self, script: &mut FuzzInput<'_>) {
        let input = match script.u8() % 10 {
            0 => {
                self.now = self.now + Duration::from_millis(u64::from(script.u16() % 5000));
                Input::Timeout
            }
            1 => Input::Datagram(script.bytes()),
            2 => Input::Datagram(self.mutated(script)),
            3 => self.command(script),
            4 => Input::LinkHint(match script.u8() % 4 {
                0 => LinkHint::LinkDown,
                1 => LinkHint::HostUp(script.node()),
                _ => LinkHint::PortUnreachable(script.node()),
            }),
            _ => Input::Datagram(self.frame(script).encode()),
        };
        // The node may reject the input. It only must not panic or break an invariant.
        let _ = self.node.handle_request(self.now, input);
        self.drain_outputs();
        self.node.stack().engine().check();
    }

    /// Drains the node's outputs, and remembers the last 16 datagrams.
    fn drain_outputs(&mut self) {
        while let Some(output) = self.node.poll_output() {
            if let ringwright_node::Output::Unstable(Effect::Ring(Output::Transmit {
                bytes, ..
            })) = output
            {
                self.sent.push_back(bytes);
                if self.sent.len() > 16 {
                    self.sent.pop_front();
                }
            }
        }
    }

    /// Returns a datagram that this node sent, as if from a peer, with one byte changed.
    fn mutated(&self, script: &mut FuzzInput<'_>) -> Bytes {
        let Some(sent) = self
            .sent
            .get(usize::from(script.u8()) % self.sent.len().max(1))
        else {
            return Bytes::new();
        };
        let mut bytes = sent.to_vec();
        let sender = script.node().0.to_le_bytes();
        bytes[5..9].copy_from_slice(&sender);
        if bytes[3] != 0 && bytes.len() > 17 {
            bytes[13..17].copy_from_slice(&sender);
        }
        let at = usize::from(script.u16()) % bytes.len();
        bytes[at] ^= script.u8();
        bytes.truncate(bytes.len() - usize::from(script.u8() % 4));
        bytes.into()
    }

    /// Returns a request of a local client or an operator: a reload, a change of groups, or a
    /// multicast.
    fn command(&self, script: &mut FuzzInput<'_>) -> Input {
        let group = GroupName::new(&[b'a' + script.u8() % 3]).expect("the name is short");
        let pid = u32::from(script.u8() % 3);
        match script.u8() {
            255 => Input::Reload,
            251 => {
                let (me, nodes) = (
                    self.node.stack().config().me().0,
                    u32::from(script.u8() % 5),
                );
                Input::Reconfigure(Box::new(Config::new(me, 1..=nodes)))
            }
            word if word % 4 == 0 => Input::JoinGroup { pid, group },
            word if word % 4 == 1 => Input::LeaveGroup {
                pid,
                group,
                died: script.u8().is_multiple_of(2),
            },
            _ => Input::Multicast {
                pid,
                group,
                payload: vec![7; usize::from(script.u16()) * 20].into(),
            },
        }
    }

    /// Returns a ring id: the node's current one in half of the cases, and otherwise a plausible
    /// other one.
    fn ring(&self, script: &mut FuzzInput<'_>) -> RingId {
        let now = self.node.stack().ring_id();
        match script.u8() % 4 {
            0 => RingId::new(
                script.node(),
                u64::from(script.number(u32::try_from(now.seq).unwrap_or(0))),
            ),
            1 => RingId::new(script.node(), now.seq.wrapping_add(4)),
            _ => now,
        }
    }

    /// Returns a well-formed frame whose sequence numbers are often close to the node's own, so
    /// that it isn't simply dropped.
    fn frame(&self, script: &mut FuzzInput<'_>) -> Frame {
        let sender = script.node();
        let header = Header::new(sender);
        let ring_id = self.ring(script);
        let stats = self.node.stack().engine().ring().stats();
        let [seq, tokens] =
            [stats.mcast_tx, stats.orf_token_rx].map(|count| u32::try_from(count).unwrap_or(0));
        let lease = |script: &mut FuzzInput<'_>| {
            let serial = script.u8();
            (!serial.is_multiple_of(4)).then(|| SenderLease {
                serial: (serial / 4).into(),
                holder: script.node(),
            })
        };
        match script.u8() % 6 {
            0 => Frame::Token(Token {
                header,
                seq: script.number(seq),
                token_seq: script.number(tokens),
                aru: script.number(seq),
                aru_addr: script.node(),
                ring_id,
                backlog: script.number(0),
                fcc: script.number(0),
                retrans_flg: i32::from(script.u8() % 2),
                rtr: (0..script.u8() % 4)
                    .map(|_| RetransmitRequest {
                        ring_id,
                        seq: script.number(seq),
                    })
                    .collect(),
                sender_lease: lease(script),
            }),
            1 => {
                let (kind, seq) = (1 + script.u8() % 2, script.number(seq));
                Frame::Mcast(Mcast::new(sender, kind, seq, 0, ring_id, script.bytes()))
            }
            2 => Frame::MergeDetect(MergeDetect {
                header,
                system_from: sender,
                ring_id,
            }),
            3 => Frame::Join(Join {
                header: if script.u8().is_multiple_of(8) {
                    Header::default()
                } else {
                    header
                },
                system_from: sender,
                ring_seq: ring_id.seq,
                proc_list: script.nodes(),
                failed_list: script.nodes(),
                observations: lease(script).map(|it| Observations {
                    has_majority: it.serial & 1 == 0,
                    was_away: it.serial & 2 == 0,
                    broken_paths: u16::from(it.serial & 4 == 0),
                    unheard: script.nodes(),
                }),
            }),
            4 => Frame::Commit(self.commit(script, header, ring_id)),
            _ => Frame::HoldCancel(HoldCancel {
                header,
                ring_id,
                extension: lease(script).map_or(Extension::None, |lease| match lease.holder {
                    NodeId(0) if lease.serial % 2 == 0 => Extension::LeaseRequest,
                    NodeId(0) if lease.serial % 4 == 1 => Extension::TokenOverdue,
                    NodeId(0) => Extension::Isolated,
                    _ => Extension::LeaseGrant(lease, script.number(seq)),
                }),
            }),
        }
    }

    fn commit(&self, script: &mut FuzzInput<'_>, header: Header, ring_id: RingId) -> Commit {
        let mut nodes = script.nodes();
        nodes.sort_unstable();
        nodes.dedup();
        let mut entry = |node| {
            (
                node,
                CommitEntry {
                    ring_id: self.ring(script),
                    aru: script.number(0),
                    ..CommitEntry::default()
                },
            )
        };
        let members: Vec<_> = nodes.into_iter().map(&mut entry).collect();
        let memb_index = usize::from(script.u8()) % (members.len() + 1);
        let token_seq = script.number(6);
        Commit {
            header,
            token_seq,
            ring_id,
            retrans_flg: 0,
            memb_index,
            members,
        }
    }
}
