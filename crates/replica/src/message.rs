//! What the members tell each other. A [`Message`] travels in a stream, so it arrives in its order or the stream begins anew. A [`Signal`]
//! is one datagram, which may be lost, but waits behind nothing.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use crate::batch::Batch;
use crate::founding::Consent;
use crate::log::{Entry, File, History, Position, Snapshot, Term, Trust};
use crate::voter::{DiskId, Generation, Voters};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// Each stream begins with a hello, and has another one whenever its sender follows a new term.
    Hello {
        hello: Box<Hello>,
        /// True at the beginning of a stream. The end of the sender's last stream may be lost then.
        is_first: bool,
    },
    Proposal(Box<Proposal>),
    /// The sender promises to follow no term before the receiver's proposed term.
    Promised {
        term: Term,
        /// The sender's disk, which has stored the promise.
        disk: DiskId,
        /// False if the sender's log has lost something that it had acknowledged.
        is_witness: bool,
    },
    Admission(Box<Admission>),
    /// A committed change of the voters has retired this disk.
    Retired(DiskId),
    /// An operator has decided that these voters go on without a majority of the earlier ones.
    Force(BTreeSet<u32>),
    /// For the sequencer, from the follower that it has admitted under this number.
    Request(u64, Request),
    /// For a member that follows this term.
    During(Term, TermMessage),
    /// A part of a snapshot that the receiver has asked for. The first one says what the snapshot is.
    Part {
        snapshot: Option<Box<Snapshot>>,
        file: File,
        offset: u64,
        bytes: Bytes,
    },
}

/// What a follower wants of the sequencer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    Commands(Batch),
    /// The sender has stored all entries up to this index.
    Stored(u64),
    /// The sender proposes to replace the voters of entry `after` by these.
    Voters {
        after: u64,
        voters: Voters,
    },
    /// The command with this index has panicked at the sender.
    Panicked(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TermMessage {
    /// The sequencer's next entries, if any. The receiver has to fetch what it lacks up to `after`.
    Append {
        after: Position,
        entries: Vec<Entry>,
        /// The index up to which entries are committed.
        committed: u64,
    },
    Roster(Roster),
    /// The receiver has all entries, and is to propose the next term.
    TakeOver,
    Fetch(Fetch),
    /// The entries after a position, for a [`Fetch`] that has shown this admission.
    Entries {
        admission: u64,
        after: Position,
        entries: Vec<Entry>,
    },
    /// The sender doesn't have yet what the receiver wants to fetch.
    Wait,
}

/// The sequencer lets a member follow its term.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Admission {
    /// The session of the hello that this answers.
    pub(crate) session: u64,
    /// A random number, which the member's requests have to show.
    pub(crate) number: u64,
    /// How the term has begun.
    pub(crate) proposal: Proposal,
    /// The position after which the member is sent all entries.
    pub(crate) after: Position,
    /// The index of the term's last entry.
    pub(crate) end: u64,
    /// The present voters and members.
    pub(crate) roster: Roster,
}

/// What the sequencer knows of the members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Roster {
    /// The latest voters.
    pub(crate) voters: Voters,
    /// The index of the entry that names them.
    pub(crate) voters_index: u64,
    /// The nodes that run the replica.
    pub(crate) members: BTreeSet<u32>,
    /// Each follower's disk, and the index up to which it has stored the log.
    pub(crate) stored: VecMap<u32, (DiskId, u64)>,
}

/// A datagram for the members that follow a term.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Signal {
    pub(crate) term: Term,
    pub(crate) kind: SignalKind,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum SignalKind {
    Probe(Probe),
    /// The sender still followed the term when this probe arrived.
    Answer {
        probe: Probe,
        /// The sender's disk.
        disk: DiskId,
        /// True if the sender finds the sequencer slow.
        suspects: bool,
        /// What the sequencer adds for a read barrier.
        read_index: Option<ReadIndex>,
    },
    Digests(Digests),
}

/// Asks whether the receiver still follows the term.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Probe {
    /// The sender's admission. It tells the answers from those to an earlier process.
    pub(crate) admission: u64,
    /// When the probe was sent, by its sender's clock.
    pub(crate) sent: Duration,
    pub(crate) purpose: Purpose,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Purpose {
    /// The sender only watches the others.
    Watch,
    /// The sender depends on the sequencer, so the other voters should probe the sequencer too.
    Call,
    /// The same, and a client of the sender wants to read everything that is committed now.
    Barrier {
        /// The number of the read barrier.
        number: u64,
        /// True if the sender also requests a lease.
        wants_lease: bool,
    },
}

/// The sequencer's answer to a read barrier.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub(crate) struct ReadIndex {
    /// The index of the last committed entry.
    pub(crate) committed: u64,
    /// The latest voters, of which a majority has to confirm the term.
    pub(crate) voters: Voters,
    /// The index after which a new lease covers the entries; `None` if no lease is granted.
    pub(crate) lease_after: Option<u64>,
}

/// A member introduces itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// A random number that changes whenever the member gives up a term, or loses its log.
    pub(crate) session: u64,
    /// True if it follows a term, and so takes no part in an election.
    pub(crate) is_following: bool,
    /// The term whose sequencer a majority has just found slow.
    pub(crate) shuns: Option<Term>,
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

/// Proposes a term, whose sequencer is the sender.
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
    /// The sender's admission, which the answer repeats.
    pub(crate) admission: u64,
    /// The last position of each term in the sender's log.
    pub(crate) ends: Vec<Position>,
    /// Set if the sender's state waits in front of a command, so that it wants a snapshot, which must reach this index.
    pub(crate) snapshot_after: Option<u64>,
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

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    let encoded = postcard::to_extend(value, Vec::with_capacity(256));
    encoded.expect("serialization to a vector never fails")
}
