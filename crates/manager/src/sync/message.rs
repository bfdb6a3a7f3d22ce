//! Messages between the members of the group, and how they are split into parts.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::resource::{Operation, Ticket};
use crate::shared::change::Change;
use crate::shared::report::Report;
use crate::shared::status::NodeStatus;
use crate::{NodeId, RingId, codec};

/// Version of these messages. Members below the highest version get no resources.
pub const FEATURE: u32 = 3;

/// The members' process group: its name, and the id of each node's process in it.
pub(crate) const GROUP: &[u8] = b"ringwright.resources";
pub(crate) const PID: u32 = 0x7277;

/// Maximum length of a part, in bytes.
const PART_MAX: usize = 256 << 10;
/// Flags in the first byte of a part: it is the first, and more follow.
const FIRST: u8 = 2;
const MORE: u8 = 1;
/// Maximum length of a reassembled message, in bytes.
const WHOLE_MAX: usize = 64 << 20;

/// A membership of the group, as seen by one of its members. Messages from another membership are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ViewId {
    pub(crate) ring: RingId,
    /// Ascending.
    pub(crate) members: Vec<NodeId>,
}

/// An action in progress: the resource and the operation. `None` for a fencing.
pub(crate) type InFlight = Option<(String, Operation)>;

/// A node's statement of the terms on which it holds addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeaseTerms {
    /// No lease is longer than this unless it is promised.
    pub(crate) limit: Duration,
    /// Until the node says otherwise, no lease ends later than this after its evidence. `None` while leases of an earlier process may.
    pub(crate) promise: Option<Duration>,
    /// False if this process holds no lease, and takes none until it says otherwise.
    pub(crate) holds: bool,
    /// The addresses that the node may hold without a lease.
    pub(crate) unleased: BTreeSet<String>,
}

/// A member's introduction to a new membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    pub(crate) view: ViewId,
    /// Used to order the members' states.
    pub(crate) history: u64,
    pub(crate) term: u64,
    pub(crate) version: [u64; 3],
    /// Ring of the member's last quorate membership; 0 after a restart.
    pub(crate) last_quorate_ring: u64,
    pub(crate) base_digest: u64,
    /// Digest of the whole state. Members with the same digest don't need a snapshot.
    pub(crate) digest: u64,
    pub(crate) quorate: bool,
    /// A node joined the ring but not this group. It may hold resources unknown to the members.
    pub(crate) blind: bool,
    /// The member's clock, in seconds since 1970.
    pub(crate) now: u64,
    /// The member's terms for leases.
    pub(crate) lease: LeaseTerms,
    /// The shortest lease that an option may set for this member.
    pub(crate) lease_min: Duration,
    /// The member's status.
    pub(crate) own: NodeStatus,
    /// Attempts in progress.
    pub(crate) in_flight: BTreeMap<u64, InFlight>,
    /// Number of agents it runs at once; 0 if not reported.
    pub(crate) jobs: u32,
    /// Names of all nodes in its nodelist.
    pub(crate) listed: BTreeMap<NodeId, String>,
    /// Nodes that the member has supported where other members can't have noticed, and how long ago.
    pub(crate) support: Vec<(NodeId, Duration)>,
    /// The member's ring, and what the member knows about the nodes outside that ring.
    pub(crate) absences: (RingId, Vec<Absence>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    Hello(Box<Hello>),
    /// The newest state, sent by the member that has it.
    Snapshot {
        view: ViewId,
        state: Bytes,
    },
    /// The sender's quorum state changed.
    Quorate(bool),
    /// The sender's terms for leases change.
    Lease(LeaseTerms),
    /// A change, with the id given by the sender.
    Change {
        id: u64,
        change: Change,
    },
    /// The sender has stored the configuration with this term and epoch on disk.
    Stored {
        term: u64,
        version: (u64, u64),
    },
    Report(Report),
    /// An action didn't end in time, and there was no report of it.
    Overdue {
        step: (u32, u32),
    },
    /// A node was fenced, or fencing it failed.
    Fenced {
        step: Option<(u32, u32)>,
        target: NodeId,
        failure: Option<String>,
        /// The sender's attempt id.
        attempt: u64,
        /// Fencing failed because no device serves the node.
        nobody: bool,
    },
    /// An attempt to fence a node failed, and the sender makes another one.
    FenceFailed {
        target: NodeId,
        why: String,
    },
    /// The sender has switched off these of a node's power supplies, and will switch them on again; none if it has.
    Supplies {
        target: NodeId,
        off: Vec<String>,
    },
    /// The current time, sent by one member for everything that depends on it.
    Tick {
        now: u64,
    },
    /// Plan now: running actions no longer delay it.
    Proceed,
    /// The ticket that revokes the sender's leases from now on, if any.
    Ticket(Option<Ticket>),
    /// The time by which the sender's watchdog resets it from now on, if any.
    Watchdog(Option<Duration>),
    /// No device fences this online node: it is to stop feeding its watchdog.
    Reset {
        target: NodeId,
    },
}

impl Message {
    /// The version comes first, so that a receiver that can't decode the rest knows why.
    pub(crate) fn encode(&self) -> Vec<u8> {
        codec::encode(&(FEATURE, self))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        codec::decode::<(u32, Self)>(bytes).map(|(_, message)| message)
    }

    /// Returns the feature version of a hello, even if the rest is unreadable.
    pub(crate) fn feature_of_hello(bytes: &[u8]) -> Option<u32> {
        let (feature, variant): (u32, u32) = codec::decode(bytes)?;
        (variant == 0).then_some(feature)
    }

    /// Splits the message for the ring. The first byte of each part holds the flags `FIRST` and `MORE`.
    pub(crate) fn parts(&self) -> impl Iterator<Item = Bytes> {
        let whole = self.encode();
        let count = whole.len().div_ceil(PART_MAX).max(1);
        (0..count).map(move |index| {
            let start = index * PART_MAX;
            let end = whole.len().min(start + PART_MAX);
            let mut part = Vec::with_capacity(1 + end - start);
            let first = if index == 0 { FIRST } else { 0 };
            part.push(first | u8::from(index + 1 < count));
            part.extend_from_slice(&whole[start..end]);
            part.into()
        })
    }
}

/// Partially received messages.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Parts(BTreeMap<NodeId, Vec<u8>>);

impl Parts {
    /// Adds a part. Returns the whole message after the last part; `None` before that, or on error.
    pub(crate) fn push(&mut self, from: NodeId, part: &[u8]) -> Option<Vec<u8>> {
        let (kind, part) = part.split_first()?;
        let mut whole = self.0.remove(&from).unwrap_or_default();
        if *kind & FIRST != 0 {
            // An incomplete earlier message is dropped.
            whole.clear();
        }
        if whole.len() + part.len() > WHOLE_MAX {
            return None;
        }
        whole.extend_from_slice(part);
        if *kind & MORE == 0 {
            return Some(whole);
        }
        self.0.insert(from, whole);
        None
    }

    pub(crate) fn forget(&mut self, from: NodeId) {
        self.0.remove(&from);
    }
}

/// What a member tells a new membership about a node that isn't on its ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Absence {
    /// The absent node.
    pub(crate) node: NodeId,
    /// The node has had no evidence from a token for this long.
    pub(crate) silent_for: Duration,
    /// The longest lease that the node may hold, if it has promised a length.
    pub(crate) longest: Option<Duration>,
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::*;
    use crate::resource::{Agent, Operation};
    use crate::shared::history::tests::record;
    use crate::shared::report::Done;

    const TICKET: Ticket = Ticket {
        secret: [8, 9],
        serial: 3,
    };

    fn terms() -> LeaseTerms {
        LeaseTerms {
            limit: Duration::from_secs(5),
            promise: Some(Duration::from_millis(460)),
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
            history: 9,
            term: 4,
            version: [0, 12, 3],
            last_quorate_ring: 4,
            base_digest: 5,
            digest: 6,
            quorate: true,
            blind: false,
            now: 1_700_000_000,
            lease: terms(),
            lease_min: Duration::from_secs(2),
            own: NodeStatus::new("primary", FEATURE),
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
            Message::Lease(terms()),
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
                done: Some(Done {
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
                nobody: false,
            },
            Message::Tick { now: 9 },
            Message::Ticket(Some(TICKET)),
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

    /// If these bytes change, members of the last release no longer understand this one.
    #[test]
    fn messages_have_the_recorded_bytes() {
        let lines = messages()
            .into_iter()
            .map(|it| alloc::format!("{:x}\n", Bytes::from(it.encode())));
        insta::assert_snapshot!(lines.collect::<String>());
        let hello = messages()[1].encode();
        assert_eq!(Message::feature_of_hello(&hello[..2]), Some(FEATURE));
        assert_eq!(Message::feature_of_hello(&messages()[0].encode()), None);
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
        let mut parts = Parts::default();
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
}
