//! The messages that managers send to each other through their process group, and how large
//! messages are split into parts for the ring.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::resource::{Operation, RevocationNonce};
use crate::shared::change::Change;
use crate::shared::report::Report;
use crate::shared::status::NodeStatus;
use crate::{NodeId, RingId, codec};

/// The version of the managers' protocol. Members with a lower version than the highest in the
/// group get no resources.
pub const PROTOCOL_VERSION: u32 = 3;

/// The name of the managers' process group.
pub(crate) const GROUP: &[u8] = b"ringwright.resources";
/// The process id that each node's manager uses in that group.
pub(crate) const PID: u32 = 0x7277;

/// Maximum length of a part, in bytes.
const PART_MAX: usize = 256 << 10;
/// The flag in the first byte of a part that marks the first part of a message.
const FIRST: u8 = 2;
/// The flag in the first byte of a part that says that more parts follow.
const MORE: u8 = 1;
/// Maximum length of a reassembled message, in bytes.
const WHOLE_MAX: usize = 64 << 20;
/// The position of [`Message::Hello`] among the variants, in every version of the protocol.
const HELLO_VARIANT: u32 = 0;

/// A membership of the group, as seen by one of its members. Messages from another membership are
/// ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ViewId {
    /// The ring on which the membership began.
    pub(crate) ring: RingId,
    /// The members, in ascending order.
    pub(crate) members: Vec<NodeId>,
}

/// An action in progress: the resource and the operation. `None` for a fencing.
pub(crate) type InFlight = Option<(String, Operation)>;

/// A node's announcement of how it holds addresses. The other members rely on it once the node is
/// lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeasePolicy {
    /// The upper limit for the node's default leases. It applies if `length` is unknown.
    pub(crate) limit: Duration,
    /// No lease of the node ends later than this after its evidence of quorum, until the node
    /// announces otherwise. It is `None` while leases of an earlier process may be longer.
    pub(crate) length: Option<Duration>,
    /// False if this process holds no lease. It then takes no lease until it has announced `true`
    /// here.
    pub(crate) holds: bool,
    /// The addresses that the node may hold without a lease.
    pub(crate) unleased: BTreeSet<String>,
}

/// The first message of each member in a new membership. It describes the member's state, so that
/// all members can find the newest state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The membership that this message belongs to.
    pub(crate) view: ViewId,
    /// The id of the cluster that the member's configuration belongs to.
    pub(crate) cluster_id: u64,
    pub(crate) term: u64,
    /// The version of the member's configuration: `admin_epoch`, `epoch` and `num_updates`.
    pub(crate) version: [u64; 3],
    /// The sequence number of the last ring on which the member was quorate; 0 after a restart.
    pub(crate) last_quorate_ring: u64,
    pub(crate) config_digest: u64,
    /// Digest of the whole state. Members with the same digest don't need a snapshot.
    pub(crate) digest: u64,
    pub(crate) quorate: bool,
    /// True if resources may be held by nodes that the member's state doesn't know about: a node
    /// has joined the member's ring without joining the managers' group, or the member has been
    /// quorate beside another side.
    pub(crate) may_miss_holders: bool,
    /// The member's clock, in seconds since 1970.
    pub(crate) now: u64,
    pub(crate) lease: LeasePolicy,
    /// The shortest lease that an option may set for this member.
    pub(crate) lease_min: Duration,
    // The snapshots in journals store the names of fields.
    #[serde(rename = "own")]
    pub(crate) status: NodeStatus,
    /// The actions and fencings that the member is running, by attempt id.
    pub(crate) in_flight: BTreeMap<u64, InFlight>,
    /// How many agents the member runs at once; 0 if it doesn't say.
    pub(crate) jobs: u32,
    /// The names of all nodes in the member's nodelist.
    pub(crate) listed: BTreeMap<NodeId, String>,
    /// The nodes to which the member has given evidence of quorum that other members can't know
    /// about, each with how long ago that was.
    pub(crate) support: Vec<(NodeId, Duration)>,
    /// The member's ring, and what the member knows about the nodes outside that ring.
    pub(crate) absences: (RingId, Vec<Absence>),
}

/// A message from one manager to all members of the group, including the sender.
///
/// A variant is encoded as its position, so the order is part of the wire format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// The sender's first message in a new membership.
    Hello(Box<Hello>),
    /// The newest state, sent by the member that has it.
    Snapshot {
        /// The membership that the state is meant for.
        view: ViewId,
        /// The encoded shared state.
        state: Bytes,
    },
    /// The sender's quorum state changed.
    Quorate(bool),
    /// The sender announces a new lease policy.
    Lease(LeasePolicy),
    /// A change, with the id given by the sender.
    Change {
        /// The id under which the sender's client waits for the answer.
        id: u64,
        change: Change,
    },
    /// The sender has stored the configuration with this term and epoch on disk.
    Stored {
        term: u64,
        /// Its `admin_epoch` and `epoch`.
        version: (u64, u64),
    },
    /// The result of an action on the sender, or a change of its attributes.
    Report(Report),
    /// The DC announces that a step's result hasn't been reported in time, so that the step counts
    /// as failed.
    Overdue {
        /// The transition number and the step number.
        step: (u32, u32),
    },
    /// A node was fenced, or fencing it failed.
    Fenced {
        /// The transition number and step number that waited for the fencing, if any.
        step: Option<(u32, u32)>,
        /// The node that was to be fenced.
        target: NodeId,
        /// The reason, if the fencing failed.
        failure: Option<String>,
        attempt: u64,
        /// True if the fencing failed because no device can fence the node.
        no_device: bool,
    },
    /// An attempt to fence a node failed, and the sender makes another one.
    FenceFailed {
        /// The node that is being fenced.
        target: NodeId,
        /// The device and its answer.
        why: String,
    },
    /// The sender has switched off some of a node's power supplies, and will switch them on again.
    Supplies {
        /// The node that is being rebooted.
        target: NodeId,
        /// The ids of the devices whose supplies are off. The list is empty once all are on again.
        off: Vec<String>,
    },
    /// The DC announces the current time, which makes all members plan again.
    Tick {
        /// The time in seconds since 1970.
        now: u64,
    },
    /// The DC tells all members to plan now, without waiting any longer for running actions.
    Proceed,
    /// The nonce that revokes the sender's leases from now on, if any.
    RevocationNonce(Option<RevocationNonce>),
    /// The sender announces its watchdog's reset delay, or withdraws it.
    Watchdog(Option<Duration>),
    /// No device can fence an online node, so that node has to stop feeding its watchdog.
    Reset {
        /// The node that has to reset itself.
        target: NodeId,
    },
}

impl Message {
    /// Encodes the message. The protocol version comes first, so that a receiver that can't decode
    /// the rest knows why.
    pub(crate) fn encode(&self) -> Vec<u8> {
        codec::encode(&(PROTOCOL_VERSION, self))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        // Any version is accepted, because members with different versions share a group during an
        // upgrade. A later version can append fields and variants without breaking the others.
        codec::decode::<(u32, Self)>(bytes).map(|(_, message)| message)
    }

    /// Returns the protocol version of a `Hello`, even if the rest of the message can't be decoded.
    pub(crate) fn hello_version(bytes: &[u8]) -> Option<u32> {
        let (version, variant): (u32, u32) = codec::decode(bytes)?;
        (variant == HELLO_VARIANT).then_some(version)
    }

    /// Splits the message for the ring. The first byte of each part holds the flags `FIRST` and
    /// `MORE`.
    pub(crate) fn parts(&self) -> impl Iterator<Item = Bytes> {
        let whole = self.encode();
        let count = whole.len().div_ceil(PART_MAX).max(1);
        (0..count).map(move |index| {
            let start = index * PART_MAX;
            let end = whole.len().min(start + PART_MAX);
            let mut part = Vec::with_capacity(1 + end - start);
            let first = if index == 0 { FIRST } else { 0 };
            let more = if index + 1 < count { MORE } else { 0 };
            part.push(first | more);
            part.extend_from_slice(&whole[start..end]);
            part.into()
        })
    }
}

/// The parts that have arrived so far of each member's current message.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct PartialMessages(BTreeMap<NodeId, Vec<u8>>);

impl PartialMessages {
    /// Adds a part. Returns the whole message after the last part; `None` before that, or on error.
    pub(crate) fn push(&mut self, from: NodeId, part: &[u8]) -> Option<Vec<u8>> {
        let (flags, part) = part.split_first()?;
        let earlier = self.0.remove(&from);
        let mut whole = if flags & FIRST != 0 {
            // An incomplete earlier message is dropped.
            Vec::new()
        } else {
            // The beginning is missing if the message was too long, or if this node has joined
            // since. The rest would be misread as a message.
            earlier?
        };
        if whole.len() + part.len() > WHOLE_MAX {
            return None;
        }
        whole.extend_from_slice(part);
        if flags & MORE == 0 {
            return Some(whole);
        }
        self.0.insert(from, whole);
        None
    }

    /// Drops the incomplete message of a member that has left.
    pub(crate) fn forget(&mut self, from: NodeId) {
        self.0.remove(&from);
    }
}

/// What a member tells a new membership about a node that isn't on its ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Absence {
    pub(crate) node: NodeId,
    /// The node has had no evidence from a token for this long.
    pub(crate) silent_for: Duration,
    /// The longest lease that the node may hold, if its announcement is known.
    pub(crate) longest: Option<Duration>,
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::*;
    use crate::resource::{Agent, Operation};
    use crate::shared::history::tests::record;
    use crate::shared::report::ActionResult;

    const NONCE: RevocationNonce = RevocationNonce {
        secret: [8, 9],
        serial: 3,
    };

    fn policy() -> LeasePolicy {
        LeasePolicy {
            limit: Duration::from_secs(5),
            length: Some(Duration::from_millis(460)),
            holds: true,
            unleased: ["source".into()].into(),
        }
    }

    const ABSENCE: Absence = Absence {
        node: NodeId(2),
        silent_for: Duration::from_millis(300),
        longest: Some(Duration::ZERO),
    };

    fn hello(view: &ViewId) -> Hello {
        Hello {
            view: view.clone(),
            cluster_id: 9,
            term: 4,
            version: [0, 12, 3],
            last_quorate_ring: 4,
            config_digest: 5,
            digest: 6,
            quorate: true,
            may_miss_holders: false,
            now: 1_700_000_000,
            lease: policy(),
            lease_min: Duration::from_secs(2),
            status: NodeStatus::new("primary", PROTOCOL_VERSION),
            in_flight: BTreeMap::from([
                (7, Some(("ClusterIP".to_string(), Operation::Stop))),
                (8, None),
            ]),
            jobs: 4,
            listed: BTreeMap::from([(NodeId(1), "primary".to_string())]),
            support: vec![(NodeId(2), Duration::from_millis(30))],
            absences: (view.ring, vec![ABSENCE]),
        }
    }

    fn messages() -> Vec<Message> {
        let view = ViewId {
            ring: RingId::new(NodeId(1), 8),
            members: vec![NodeId(1), NodeId(3)],
        };
        vec![
            Message::Lease(policy()),
            Message::Hello(Box::new(hello(&view))),
            Message::Snapshot {
                view,
                state: Bytes::from_static(b"state"),
            },
            Message::Quorate(true),
            Message::Change {
                id: 3,
                change: Change::Cleanup {
                    resource: Some("ClusterIP".into()),
                    node: None,
                },
            },
            Message::Stored {
                term: 8,
                version: (0, 13),
            },
            Message::Report(Report {
                attempt: 7,
                step: Some((1, 2)),
                carried_out: true,
                done: Some(ActionResult {
                    resource: "ClusterIP".into(),
                    agent: Agent::ocf("heartbeat", "IPaddr2"),
                    record: record(4, Operation::Start, 0),
                }),
                attributes: vec![("shutdown".into(), Some("1".into())), ("x".into(), None)],
            }),
            Message::Overdue { step: (3, 4) },
            Message::Fenced {
                step: None,
                target: NodeId(2),
                failure: Some("no route".into()),
                attempt: 5,
                no_device: false,
            },
            Message::Tick { now: 9 },
            Message::RevocationNonce(Some(NONCE)),
            Message::FenceFailed {
                target: NodeId(2),
                why: "no route".into(),
            },
        ]
    }

    #[test]
    fn messages_round_trip_and_truncated_ones_fail() {
        for message in messages() {
            let bytes = message.encode();
            assert_eq!(Message::decode(&bytes).as_ref(), Some(&message));
            for len in 0..bytes.len() {
                assert_eq!(
                    Message::decode(&bytes[..len]),
                    None,
                    "{message:?} cut at {len}"
                );
            }
        }
    }

    /// If these bytes change, nodes that run the previous release no longer understand this
    /// release.
    #[test]
    fn messages_have_the_recorded_bytes() {
        let lines = messages()
            .into_iter()
            .map(|message| alloc::format!("{:x}\n", Bytes::from(message.encode())));
        insta::assert_snapshot!(lines.collect::<String>());
        let hello = messages()[1].encode();
        assert_eq!(Message::hello_version(&hello[..2]), Some(PROTOCOL_VERSION));
        assert_eq!(Message::hello_version(&messages()[0].encode()), None);
    }

    #[test]
    fn a_report_cannot_name_an_agent_outside_the_agents_directory() {
        let decoded = |name: &str| codec::decode::<Agent>(&codec::encode(&name));
        assert_eq!(
            decoded("ocf:heartbeat:Dummy"),
            Some(Agent::ocf("heartbeat", "Dummy"))
        );
        assert_eq!(decoded("ocf:..:Dummy"), None);
    }

    #[test]
    fn long_message_is_reassembled() {
        let message = Message::Snapshot {
            view: ViewId::default(),
            state: vec![7; 2 * PART_MAX + 1].into(),
        };
        let mut parts = PartialMessages::default();
        let (a, b) = (NodeId(1), NodeId(2));
        let cut: Vec<_> = message.parts().collect();
        assert_eq!(cut.len(), 3);
        for part in &cut[..2] {
            assert_eq!(parts.push(a, part), None);
        }
        // Messages of another node arrive in between.
        let tick = Message::Tick { now: 1 };
        for part in tick.parts() {
            assert_eq!(parts.push(b, &part), Some(tick.encode()));
        }
        assert_eq!(parts.push(a, &cut[2]), Some(message.encode()));
    }

    #[test]
    fn parts_without_their_beginning_are_dropped() {
        let mut parts = PartialMessages::default();
        // These bytes would pass for the `Hello` of a newer version.
        assert_eq!(parts.push(NodeId(1), &[MORE, 99]), None);
        assert_eq!(parts.push(NodeId(1), &[0, 0]), None);
        assert_eq!(parts.push(NodeId(1), &[FIRST, 7]), Some(vec![7]));
    }
}
