//! Messages between the members of the group, and how they are split into parts.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::change::Change;
use super::codec::{Reader, Writer};
use super::report::{Report, decode_step, encode_step};
use super::status::NodeStatus;
use super::ticket::Ticket;
use crate::resource::Operation;
use crate::{NodeId, RingId};

/// Version of these messages. Members below the highest version get no resources.
pub const FEATURE: u32 = 7;
/// The oldest version that this one can work with: earlier ones don't say which installation they belong to.
pub(super) const FEATURE_MIN: u32 = 7;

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
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct ViewId {
    pub(super) ring: RingId,
    /// Ascending.
    pub(super) members: Vec<NodeId>,
}

/// An action in progress: the resource and the operation. `None` for a fencing.
pub(super) type InFlight = Option<(String, Operation)>;

/// What a node says about its default leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct LeaseTerms {
    /// None will be longer than this.
    pub(super) limit: Duration,
    /// Until it says otherwise, none ends later than this after its evidence. `None` while leases of an earlier process may.
    pub(super) promise: Option<Duration>,
}

/// A member's introduction to a new membership.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Hello {
    pub(super) view: ViewId,
    /// Used to order the members' states.
    pub(super) history: u64,
    pub(super) term: u64,
    pub(super) version: [u64; 3],
    /// Ring of the member's last quorate membership; 0 after a restart.
    #[cfg_attr(feature = "snapshot", serde(rename = "line"))]
    pub(super) last_quorate_ring: u64,
    pub(super) base_digest: u64,
    /// Digest of the whole state. Members with the same digest don't need a snapshot.
    pub(super) digest: u64,
    pub(super) quorate: bool,
    /// A node joined the ring but not this group. It may hold resources unknown to the members.
    pub(super) blind: bool,
    /// The member's clock, in seconds since 1970.
    pub(super) now: u64,
    /// The member's default leases, and the shortest that an option may set.
    pub(super) lease: LeaseTerms,
    pub(super) lease_min: Duration,
    /// The member's status.
    pub(super) own: NodeStatus,
    /// Attempts in progress.
    pub(super) in_flight: BTreeMap<u64, InFlight>,
    /// Number of agents it runs at once; 0 if not reported.
    pub(super) jobs: u32,
    /// Names of all nodes in its nodelist.
    pub(super) listed: BTreeMap<NodeId, String>,
    /// Nodes for which the member has vouched, and how long ago.
    pub(super) promises: Vec<(NodeId, Duration)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) enum Message {
    Hello(Hello),
    /// The newest state, sent by the member that has it.
    Snapshot {
        view: ViewId,
        state: Bytes,
    },
    /// The sender's quorum state changed.
    Quorate(bool),
    /// The sender's default leases change.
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
    #[cfg_attr(feature = "snapshot", serde(rename = "GoOn"))]
    Proceed,
    /// The ticket that revokes the sender's leases from now on, if any.
    Ticket(Option<Ticket>),
}

impl ViewId {
    fn encode(&self, w: &mut Writer) {
        w.u32(self.ring.rep.0);
        w.u64(self.ring.seq);
        w.len(self.members.len());
        self.members.iter().for_each(|node| w.u32(node.0));
    }

    fn decode(r: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            ring: RingId::new(NodeId(r.u32()?), r.u64()?),
            members: r.list(|r| r.u32().map(NodeId))?,
        })
    }
}

impl LeaseTerms {
    fn encode(self, w: &mut Writer) {
        w.millis(self.limit);
        w.option(self.promise, Writer::millis);
    }

    fn decode(r: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            limit: r.millis()?,
            promise: r.option(Reader::millis)?,
        })
    }
}

impl Hello {
    fn encode(&self, w: &mut Writer) {
        // The version always comes first, so that a receiver that can't decode the rest knows why.
        w.u32(self.own.feature);
        self.view.encode(w);
        w.u64(self.history);
        w.u64(self.term);
        self.version.iter().for_each(|part| w.u64(*part));
        w.u64(self.last_quorate_ring);
        w.u64(self.base_digest);
        w.u64(self.digest);
        w.bool(self.quorate);
        w.bool(self.blind);
        w.u64(self.now);
        self.lease.encode(w);
        w.millis(self.lease_min);
        self.own.encode(w);
        w.len(self.in_flight.len());
        for (attempt, begun) in &self.in_flight {
            w.u64(*attempt);
            w.option(begun.as_ref(), |w, (resource, operation)| {
                w.text(resource);
                w.text(operation.name());
            });
        }
        w.u32(self.jobs);
        w.len(self.listed.len());
        for (node, name) in &self.listed {
            w.u32(node.0);
            w.text(name);
        }
        w.len(self.promises.len());
        for (node, ago) in &self.promises {
            w.u32(node.0);
            w.millis(*ago);
        }
    }

    fn decode(r: &mut Reader<'_>) -> Option<Self> {
        r.u32().filter(|feature| *feature >= FEATURE_MIN)?;
        Some(Self {
            view: ViewId::decode(r)?,
            history: r.u64()?,
            term: r.u64()?,
            version: [r.u64()?, r.u64()?, r.u64()?],
            last_quorate_ring: r.u64()?,
            base_digest: r.u64()?,
            digest: r.u64()?,
            quorate: r.bool()?,
            blind: r.bool()?,
            now: r.u64()?,
            lease: LeaseTerms::decode(r)?,
            lease_min: r.millis()?,
            own: NodeStatus::decode(r)?,
            in_flight: r
                .list(|r| {
                    let attempt = r.u64()?;
                    Some((
                        attempt,
                        r.option(|r| Some((r.text()?, r.text()?.parse().ok()?)))?,
                    ))
                })?
                .into_iter()
                .collect(),
            jobs: r.u32()?,
            listed: r
                .list(|r| Some((NodeId(r.u32()?), r.text()?)))?
                .into_iter()
                .collect(),
            promises: r.list(|r| Some((NodeId(r.u32()?), r.millis()?)))?,
        })
    }
}

impl Message {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut w = Writer::default();
        match self {
            Self::Hello(hello) => hello.encode(w.tag(0)),
            Self::Snapshot { view, state } => {
                w.u8(1);
                view.encode(&mut w);
                w.bytes(state);
            }
            Self::Quorate(quorate) => {
                w.u8(2);
                w.bool(*quorate);
            }
            Self::Change { id, change } => {
                w.u8(3);
                w.u64(*id);
                change.encode(&mut w);
            }
            Self::Stored { term, version } => {
                w.u8(4);
                w.u64(*term);
                w.u64(version.0);
                w.u64(version.1);
            }
            Self::Report(report) => report.encode(w.tag(5)),
            Self::Overdue { step } => {
                w.u8(6);
                w.u32(step.0);
                w.u32(step.1);
            }
            Self::Fenced {
                step,
                target,
                failure,
                attempt,
                nobody,
            } => {
                w.u8(7);
                encode_step(*step, &mut w);
                w.u32(target.0);
                w.option(failure.as_deref(), Writer::text);
                w.u64(*attempt);
                w.bool(*nobody);
            }
            Self::Tick { now } => {
                w.u8(8);
                w.u64(*now);
            }
            Self::Proceed => w.u8(9),
            Self::FenceFailed { target, why } => {
                w.u8(10);
                w.u32(target.0);
                w.text(why);
            }
            Self::Supplies { target, off } => {
                w.u8(11);
                w.u32(target.0);
                w.texts(off);
            }
            Self::Ticket(ticket) => {
                w.u8(12);
                w.option(ticket.as_ref(), |w, ticket| ticket.encode(w));
            }
            Self::Lease(terms) => terms.encode(w.tag(13)),
        }
        w.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut r = Reader::new(bytes);
        let r = &mut r;
        let message = match r.u8()? {
            0 => Self::Hello(Hello::decode(r)?),
            1 => Self::Snapshot {
                view: ViewId::decode(r)?,
                state: Bytes::copy_from_slice(r.bytes()?),
            },
            2 => Self::Quorate(r.bool()?),
            3 => Self::Change {
                id: r.u64()?,
                change: Change::decode(r)?,
            },
            4 => Self::Stored {
                term: r.u64()?,
                version: (r.u64()?, r.u64()?),
            },
            5 => Self::Report(Report::decode(r)?),
            6 => Self::Overdue {
                step: (r.u32()?, r.u32()?),
            },
            7 => Self::Fenced {
                step: decode_step(r)?,
                target: NodeId(r.u32()?),
                failure: r.option(Reader::text)?,
                attempt: r.u64()?,
                nobody: r.bool()?,
            },
            8 => Self::Tick { now: r.u64()? },
            9 => Self::Proceed,
            10 => Self::FenceFailed {
                target: NodeId(r.u32()?),
                why: r.text()?,
            },
            11 => Self::Supplies {
                target: NodeId(r.u32()?),
                off: r.list(Reader::text)?,
            },
            12 => Self::Ticket(r.option(Ticket::decode)?),
            13 => Self::Lease(LeaseTerms::decode(r)?),
            _ => return None,
        };
        // Anything appended by a newer version is ignored.
        Some(message)
    }

    /// Returns the feature version of a hello, even if the rest is unreadable.
    pub(super) fn feature_of_hello(bytes: &[u8]) -> Option<u32> {
        let mut r = Reader::new(bytes);
        (r.u8()? == 0).then(|| r.u32()).flatten()
    }

    /// Splits the message for the ring. The first byte of each part holds the flags `FIRST` and `MORE`.
    pub(super) fn parts(&self) -> impl Iterator<Item = Bytes> {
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
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Parts(BTreeMap<NodeId, Vec<u8>>);

impl Parts {
    /// Adds a part. Returns the whole message after the last part; `None` before that, or on error.
    pub(super) fn push(&mut self, from: NodeId, part: &[u8]) -> Option<Vec<u8>> {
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

    pub(super) fn forget(&mut self, from: NodeId) {
        self.0.remove(&from);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::tests::record;
    use crate::report::Done;
    use crate::resource::{Agent, Operation};
    use alloc::string::ToString;
    use alloc::vec;

    const TICKET: Ticket = Ticket {
        secret: [8, 9],
        serial: 3,
    };

    const TERMS: LeaseTerms = LeaseTerms {
        limit: Duration::from_secs(5),
        promise: Some(Duration::from_millis(460)),
    };

    fn messages() -> Vec<Message> {
        let view = ViewId {
            ring: RingId::new(NodeId(1), 8),
            members: vec![NodeId(1), NodeId(3)],
        };
        vec![
            Message::Lease(TERMS),
            Message::Hello(Hello {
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
                lease: TERMS,
                lease_min: Duration::from_secs(2),
                own: NodeStatus::new("primary", FEATURE),
                in_flight: BTreeMap::from([
                    (7, Some(("ClusterIP".to_string(), Operation::Stop))),
                    (8, None),
                ]),
                jobs: 4,
                listed: BTreeMap::from([(NodeId(1), "primary".to_string())]),
                promises: vec![(NodeId(2), Duration::from_millis(30))],
            }),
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
