//! The record of everything that happens in a run.
//!
//! Both engines append to a [`History`]. The checkers in [`check`](crate::check) read it, and so do
//! [`narrate`](crate::narrate) and [`timeline`](crate::timeline), which present it to people.

use std::fmt::{self, Write};
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::unstable::manager;
use ringwright_totem::group::{self, Process, Reason};
use ringwright_totem::{Event, GroupName, Instant, NodeId};

use crate::digest::Digest;
use crate::host::{Exit, HeldResource};
use crate::script::{ScriptCommand, Store};

/// One run of a node's process, from its start to its end. It is printed as `n2`, with one `'` for
/// each restart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Incarnation {
    /// The node.
    pub node: NodeId,
    /// The number of earlier starts of this node: 0 at the first start.
    pub number: u32,
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.node)?;
        (0..self.number).try_for_each(|_| f.write_str("'"))
    }
}

impl fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The index of a message in [`History::sent`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MessageId(pub u32);

/// A message that a node accepted for sending.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentMessage {
    /// The incarnation of the node on which the message was sent.
    pub incarnation: Incarnation,
    /// The id of the client process that sent the message.
    pub pid: u32,
    /// The destination group.
    pub group: GroupName,
    /// The payload length in bytes.
    pub len: usize,
}

/// Something that happened on one node.
///
/// The `Debug` text of a value feeds the [`Digest`], so renaming a variant or a field changes all
/// recorded digests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordKind {
    /// The node started, with or without its stored ring sequence.
    Started(Store),
    /// The node is waiting for its IP address to appear on the machine.
    Waits,
    /// The socket is bound to this address.
    Bound(IpAddr),
    /// The socket is closed because its address is gone.
    Unbound,
    /// The node is bound to this address but receives nothing, not even its own datagrams, so its
    /// view of the membership is frozen.
    SendOnly(IpAddr),
    /// The node exited by itself.
    Ended(Exit),
    /// The node was killed.
    Crashed,
    /// The node left gracefully and announced it.
    Left,
    /// The node was paused.
    Paused,
    /// The node was resumed.
    Resumed,
    /// The node accepted a message.
    Sent(MessageId),
    /// The node delivered a message to its processes in a group.
    Delivered {
        /// The message; `None` if no node sent it.
        message: Option<MessageId>,
        /// The sender, according to the node.
        from: Process,
        /// The group, according to the node.
        group: GroupName,
    },
    /// The node told its client processes the new membership of a group.
    Membership {
        /// The group.
        group: GroupName,
        /// All members.
        members: Vec<Process>,
        /// The processes that joined.
        joined: Vec<(Process, Reason)>,
        /// The processes that left.
        left: Vec<(Process, Reason)>,
    },
    /// The node's protocol stack emitted an event, such as a new ring or a change of quorum.
    Event(Event),
    /// The resource manager emitted an event.
    Resource(manager::Event),
    /// The machine has started to hold a resource, or has renewed its lease on it. Instances of
    /// clones aren't recorded.
    Holds {
        /// The resource.
        resource: String,
        /// The end of the lease in true time; `None` if the resource has no lease, and is held
        /// until it is stopped.
        until: Option<Instant>,
    },
    /// The machine has lost or released a resource before the end of its lease.
    Loses(String),
}

/// A script command that was applied to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedCommand {
    /// The virtual time at which it was applied.
    pub at: Instant,
    /// The command.
    pub command: ScriptCommand,
    /// True if the command had no effect, for example because it started a daemon that was running,
    /// or killed one that wasn't.
    pub no_effect: bool,
}

/// An event with its time and node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The virtual time of the event.
    pub at: Instant,
    /// The node, and which of its runs.
    pub incarnation: Incarnation,
    /// The event.
    pub kind: RecordKind,
}

/// Everything that happened in a run, in chronological order.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The events of all nodes.
    pub records: Vec<Record>,
    /// The messages by [`MessageId`]. Those that a node has accepted also have a record.
    pub sent: Vec<SentMessage>,
    /// The script commands that were applied to the cluster, in order.
    pub applied: Vec<AppliedCommand>,
    /// The hash of all records, of every datagram, and of every stored ring sequence.
    pub digest: Digest,
    /// The time up to which the engine `Step` has run.
    pub(crate) until: Instant,
    /// The idle time that the engine has skipped instead of simulating it. It is added to the time
    /// of each new record.
    pub(crate) skipped: Duration,
}

/// The shortest payload that can identify a message, in bytes.
pub const PAYLOAD_MIN: usize = 4;

/// Returns the payload of message `id`: its number, followed by bytes derived from it.
///
/// A payload shorter than [`PAYLOAD_MIN`] contains only the first bytes of the number.
#[must_use]
pub fn payload(id: MessageId, len: usize) -> Bytes {
    let mut bytes = vec![0; PAYLOAD_MIN + len.next_multiple_of(8)];
    let (number, rest) = bytes.split_at_mut(PAYLOAD_MIN);
    number.copy_from_slice(&id.0.to_le_bytes());
    for (place, word) in (0..).zip(rest.as_chunks_mut().0) {
        *word = filler(id, place);
    }
    bytes.truncate(len);
    bytes.into()
}

/// Returns the eight bytes at word offset `place` of a payload. They differ between messages and
/// between offsets.
fn filler(id: MessageId, place: u64) -> [u8; 8] {
    let word = (u64::from(id.0) << 32 | place).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    word.to_le_bytes()
}

/// Returns true if the bytes after the message number are exactly those of the payload of message
/// `id`.
fn is_payload(id: MessageId, bytes: &[u8]) -> bool {
    let (words, end) = bytes.get(PAYLOAD_MIN..).unwrap_or_default().as_chunks();
    let mut places = (0..).zip(words);
    places.all(|(place, word)| *word == filler(id, place))
        && filler(id, words.len() as u64).starts_with(end)
}

impl History {
    /// Appends a record, and adds it to the digest.
    pub fn record(&mut self, at: Instant, incarnation: Incarnation, kind: RecordKind) {
        let at = at + self.skipped;
        self.digest.number(at.as_nanos());
        self.digest
            .number(u64::from(incarnation.node.0) << 32 | u64::from(incarnation.number));
        match &kind {
            // Most records are deliveries, and formatting them would take longer than the nodes do.
            RecordKind::Delivered {
                message: Some(id), ..
            } => self.digest.number(u64::from(id.0)),
            RecordKind::Sent(id) => self.digest.number(!u64::from(id.0)),
            _ => write!(self.digest, "{kind:?}").expect("writing to a digest never fails"),
        }
        self.records.push(Record {
            at,
            incarnation,
            kind,
        });
    }

    /// Records the resources that a machine has gained or lost between `before` and `after`.
    /// `true_time` converts a time on the machine's clock to true time.
    pub fn record_holdings(
        &mut self,
        at: Instant,
        incarnation: Incarnation,
        [before, after]: [&VecMap<String, HeldResource>; 2],
        true_time: impl Fn(Instant) -> Instant,
    ) {
        let alone = after.iter().filter(|(_, held)| !held.is_clone);
        let taken = alone.filter(|(resource, held)| before.get(*resource) != Some(*held));
        let taken = taken.map(|(resource, held)| RecordKind::Holds {
            resource: resource.clone(),
            until: held.until.map(&true_time),
        });
        let lost = before.keys().filter(|it| !after.contains_key(*it));
        for kind in taken.chain(lost.cloned().map(RecordKind::Loses)) {
            self.record(at, incarnation, kind);
        }
    }

    /// Returns the record for an event of a process group.
    pub fn group_record(&self, event: group::Event) -> RecordKind {
        match event {
            group::Event::Message {
                group,
                from,
                payload,
            } => RecordKind::Delivered {
                message: self.recognise(from, &group, &payload),
                from,
                group,
            },
            group::Event::Membership {
                group,
                members,
                joined,
                left,
            } => RecordKind::Membership {
                group,
                members,
                joined,
                left,
            },
        }
    }

    /// Returns the message with this payload; `None` if no node sent it to this group.
    fn recognise(&self, from: Process, group: &GroupName, bytes: &Bytes) -> Option<MessageId> {
        let mut number = [0; PAYLOAD_MIN];
        let short = bytes.len().min(PAYLOAD_MIN);
        number[..short].copy_from_slice(&bytes[..short]);
        let id = MessageId(u32::from_le_bytes(number));
        let sent = self.sent.get(usize::try_from(id.0).ok()?)?;
        let is_it = sent.pid == from.pid
            && sent.incarnation.node == from.node
            && sent.group == *group
            && sent.len == bytes.len()
            && is_payload(id, bytes);
        is_it.then_some(id)
    }

    /// Returns the records grouped by incarnation, each group in chronological order.
    #[must_use]
    pub fn by_incarnation(&self) -> Vec<(Incarnation, Vec<(Instant, &RecordKind)>)> {
        let mut lives: Vec<(Incarnation, Vec<(Instant, &RecordKind)>)> = Vec::new();
        for Record {
            at,
            incarnation,
            kind,
        } in &self.records
        {
            match lives
                .iter_mut()
                .rev()
                .find(|(known, _)| known == incarnation)
            {
                Some((_, entries)) => entries.push((*at, kind)),
                None => lives.push((*incarnation, vec![(*at, kind)])),
            }
        }
        lives
    }
}
