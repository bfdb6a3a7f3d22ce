//! Messages between the members.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::batch::Batch;
use crate::founding::Consent;
use crate::log::{Entry, File, History, Position, Snapshot, Term, Trust};
use crate::voter::{DiskId, Generation, Voters};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    Hello(Box<Hello>),
    Proposal(Proposal),
    /// The sender follows no earlier term than this one.
    Promised {
        term: Term,
        /// The sender's disk, which has stored the promise.
        disk: DiskId,
        /// False if the sender's log has lost something that it had acknowledged.
        is_witness: bool,
    },
    /// A committed change of the voters has retired this disk.
    Retired(DiskId),
    /// The sender wants the members of its history, if it has one, to begin again with hellos.
    Restart(Option<u64>, Reason),
    /// Commands for this history. A clone's history has the same id, but another forced term.
    Commands(History, Batch),
    /// From the member with this disk, for the members that follow this term.
    During(Term, DiskId, TermMessage),
    /// A part of a snapshot for a member that has asked for it. The first one says what the snapshot is.
    Part {
        to: u32,
        snapshot: Option<Box<Snapshot>>,
        file: File,
        offset: u64,
        bytes: Bytes,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TermMessage {
    /// The sender has stored all entries up to this index.
    Stored(u64),
    /// A client of the sender wants to read everything that is committed now.
    Barrier {
        number: u64,
        /// True if the sender also requests a lease.
        lease: bool,
    },
    /// The sender has received that barrier of `node`, and still follows the term.
    BarrierAck {
        node: u32,
        number: u64,
    },
    /// The sender proposes to replace the voters of entry `after` by these.
    Voters {
        after: u64,
        voters: Voters,
    },
    /// The command with this index has panicked at the sender.
    Panicked(u64),
    Digests(Digests),
    Fetch(Fetch),
    /// The entries after a position, for a member that has asked for them.
    Entries {
        to: u32,
        after: Position,
        entries: Vec<Entry>,
    },
    /// The sender is making a snapshot for this member.
    Wait(u32),
    /// The sender misses reports of what is stored.
    Reminder,
    /// The sender has lost its log, so its reports in this term no longer hold.
    LogLost,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reason {
    /// The sender has waited too long for this term, or for a proposal. That counts unless the others have got further.
    Timeout(Option<Term>),
    /// The sender can't follow the present term.
    LeftOut,
    /// An operator has decided that these voters go on without a majority of the earlier ones.
    Force(BTreeSet<u32>),
}

/// A member introduces itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Hello {
    pub(crate) history: History,
    pub(crate) promised: Term,
    pub(crate) last: Position,
    pub(crate) trust: Trust,
    /// The identity of its log.
    pub(crate) disk: DiskId,
    /// When that disk last got a vote; `None` if it has never had one.
    pub(crate) generation: Option<Generation>,
    /// The latest voters known to the member. Before the first term, all members must name the same nodes.
    pub(crate) voters: Voters,
    /// True if the member knows that a change to the nodes in `voters` is committed.
    pub(crate) are_nodes_committed: bool,
    /// Whether it takes part in a first start.
    pub(crate) consent: Consent,
    /// The version of its state, and the number of commands in its initial one.
    pub(crate) version: u32,
    pub(crate) commands: u64,
}

impl Hello {
    /// Returns the id of its history; `None` if its log is empty.
    pub(crate) fn id(&self) -> Option<u64> {
        (self.last.index > 0).then_some(self.history.id)
    }
}

/// Proposes a term.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Proposal {
    pub(crate) history: History,
    pub(crate) term: Term,
    /// The sender's last entry, which the term's entries follow. If it has none, the term founds a history.
    pub(crate) last: Position,
    pub(crate) voters: Voters,
    /// True if too few voters are witnesses, so that all must promise.
    pub(crate) needs_all: bool,
}

/// Asks a member for what the sender's log lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fetch {
    pub(crate) donor: u32,
    /// The last position of each term in the sender's log.
    pub(crate) ends: Vec<Position>,
    /// A snapshot before this index is of no use.
    pub(crate) after: u64,
    /// The sender has received the entries after this index.
    pub(crate) until: u64,
    /// The snapshot that it has begun to receive, and how many bytes it has.
    pub(crate) begun: Option<(File, u64)>,
    /// The number of bytes that it wants at a time.
    pub(crate) bytes: usize,
}

/// What the sender's last commands have done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Digests {
    pub(crate) version: u32,
    /// The index of the last command, the digests of the replies up to it, and that of the state after it.
    pub(crate) index: u64,
    pub(crate) replies: Vec<u16>,
    pub(crate) state: Option<u64>,
}

impl Message {
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let payload = match self {
            Self::Commands(_, batch) => batch.payloads.len(),
            Self::Part { bytes, .. } => bytes.len(),
            _ => 0,
        };
        let encoded = postcard::to_extend(self, Vec::with_capacity(64 + payload));
        encoded.expect("serialization to a vector never fails")
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}
