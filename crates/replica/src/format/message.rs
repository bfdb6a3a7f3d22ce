//! The messages between replicas. A [`Message`] travels in a reliable stream, so it arrives in
//! order, or else the stream begins anew. A [`Signal`] is a single datagram, which may be lost, but
//! is never queued behind other data.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use crate::format::stored::{
    Batch, DiskId, Entry, Generation, History, LogCondition, Position, Snapshot, SnapshotFile,
    Term, Voters,
};

/// A message in a reliable stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// Each stream begins with a hello, and has another one whenever its sender follows a new term.
    Hello {
        /// The description of the sender's log.
        hello: Box<Hello>,
        /// True at the beginning of a stream. The end of the sender's last stream may be lost then.
        is_first: bool,
    },
    /// The sender asks to be the sequencer of a new term.
    Proposal(Box<Proposal>),
    /// The sender promises to follow no term before the receiver's proposed term.
    Promised {
        /// The proposed term.
        term: Term,
        /// The sender's disk, which has stored the promise.
        disk: DiskId,
        /// False if the sender's log has lost something that it had acknowledged.
        is_witness: bool,
    },
    /// The sequencer lets the receiver follow its term.
    Admission(Box<Admission>),
    /// A committed change of the voters has retired this disk.
    Retired(DiskId),
    /// An operator has decided that these voters continue without a majority of the earlier voters.
    Force(BTreeSet<u32>),
    /// A follower's request to the sequencer, with the number under which the follower was
    /// admitted.
    Request(u64, Request),
    /// A message that only counts if the receiver follows this term.
    InTerm(Term, TermMessage),
    /// The next piece of the answer to the [`Fetch`] with this number. Only these messages travel
    /// in the bulk stream.
    Piece(u64, Piece),
}

/// A piece of a donor's answer to a [`Fetch`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Piece {
    /// The donor can't go on yet. The receiver has to ask again.
    Wait,
    /// The next entries.
    Entries {
        /// The position of the entry before `entries`.
        after: Position,
        /// The entries.
        entries: Vec<Entry>,
        /// True if the answer ends here, because the donor has no further entry that was asked for.
        is_last: bool,
    },
    /// The next part of a snapshot.
    Part {
        /// The snapshot's metadata; only in the first part.
        snapshot: Option<Box<Snapshot>>,
        /// The snapshot's file.
        file: SnapshotFile,
        /// The position of this part in the file, in bytes.
        offset: u64,
        /// The part's bytes.
        bytes: Bytes,
    },
}

impl Piece {
    /// Returns how many bytes of the receiver's credit the piece uses.
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::Wait => 0,
            Self::Entries { entries, .. } => entries.iter().map(Entry::size).sum(),
            Self::Part { bytes, .. } => bytes.len(),
        }
    }
}

/// What a follower wants of the sequencer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Request {
    /// The sender wants these commands appended to the log.
    Commands(Batch),
    /// The sender has stored all entries up to this index.
    Stored(u64),
    /// The sender proposes a change of the voters.
    Voters {
        /// The index of the entry that names the present voters. The change is ignored if another
        /// change came first.
        after: u64,
        /// The new voters.
        voters: Voters,
    },
    /// A command has panicked at the sender.
    Panicked {
        /// The command's index.
        index: u64,
        /// True if an operator has asked the sender to skip the command.
        may_skip: bool,
    },
    /// The sender wants the states compared now.
    Compare,
    /// The sender is so far behind that it has no room for new entries (true), or wants them again
    /// (false).
    Pause(bool),
    /// The sender has become [ready](crate::Replica::not_ready) (true), or no longer is.
    Ready(bool),
}

/// A message between the members of one term.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TermMessage {
    /// The sequencer's next entries, if any. The receiver has to fetch what it lacks up to `after`.
    Append {
        /// The position of the entry before `entries`.
        after: Position,
        /// The new entries.
        entries: Vec<Entry>,
        /// The index up to which entries are committed.
        committed: u64,
    },
    /// The sequencer's present list of voters and members.
    Roster(Roster),
    /// The receiver has all entries, and is to propose the next term.
    TakeOver,
    /// The sender asks for entries that its log lacks.
    Fetch(Fetch),
    /// The sender has processed pieces of the answer to a [`Fetch`].
    Credit {
        /// The number of that request.
        fetch: u64,
        /// How many more bytes the donor may send.
        bytes: usize,
    },
    /// The digest of the sender's state after the entry with this index; `None` if the sender can't
    /// compute one.
    StateDigest(u64, Option<u64>),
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
    /// The current voters and members.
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
    /// The followers that have reported that they are ready.
    pub(crate) ready: BTreeSet<u32>,
}

/// A datagram for the members that follow a term.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub(crate) struct Signal {
    /// The term that the sender follows.
    pub(crate) term: Term,
    /// The signal's content.
    pub(crate) kind: SignalKind,
}

/// The content of a [`Signal`].
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub(crate) enum SignalKind {
    /// Asks whether the receiver still follows the term. Any member may send a probe, not only the
    /// sequencer.
    Probe(Probe),
    /// The sender still followed the term when this probe arrived.
    Answer {
        /// The probe that is answered.
        probe: Probe,
        /// The sender's disk.
        disk: DiskId,

        /// What the sequencer adds for a read barrier.
        read_index: Option<ReadIndex>,
    },
    /// Digests of the sender's replies, for comparison.
    Digests(Digests),
}

/// Asks whether the receiver still follows the term. Any member may send a probe, not only the
/// sequencer.
#[derive(Clone, Copy, Debug, Hash, Serialize, Deserialize)]
pub(crate) struct Probe {
    /// The sender's admission number. It lets the sender tell the answers from answers to an
    /// earlier process.
    pub(crate) admission: u64,
    /// When the probe was sent, by its sender's clock.
    pub(crate) sent: Duration,
    /// Why the probe was sent.
    pub(crate) purpose: Purpose,
}

/// The reason for a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Purpose {
    /// The sender only monitors the other members.
    Watch,
    /// The sender also needs a read index for a linearizable read.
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

/// Whether a member with an empty log takes part in a first start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Consent {
    /// No: it still listens for nodes that know of an earlier first start.
    Listening,
    /// No: it was told to restore a backup, and the file is missing.
    NoBackup,
    /// Only if a member has [requested](Consent::Requested) the first start.
    OnRequest,
    /// Yes.
    #[default]
    Given,
    /// Yes, and an operator has asked this member for the first start.
    Requested,
}

/// The message with which a member introduces itself and describes its log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// A random number that changes whenever the member gives up a term, or loses its log.
    pub(crate) session: u64,
    /// True if it follows a term, and so takes no part in an election.
    pub(crate) is_following: bool,
    /// The term whose sequencer a majority has just found slow.
    pub(crate) quarantined_term: Option<Term>,
    /// The first start that the member's log goes back to.
    pub(crate) history: History,
    /// The latest term that the member has promised to follow.
    pub(crate) promised: Term,
    /// The position of the last entry in the member's log.
    pub(crate) last: Position,
    /// Whether the member's log still has everything that it has acknowledged.
    pub(crate) condition: LogCondition,
    /// The identity of its log.
    pub(crate) disk: DiskId,
    /// When that disk last got a vote; `None` if it has never had one.
    pub(crate) generation: Option<Generation>,
    /// The latest voters known to the member. Before the first term, all members must name the same
    /// nodes.
    pub(crate) voters: Voters,
    /// Whether it takes part in a first start.
    pub(crate) consent: Consent,
    /// The version of the member's state type.
    pub(crate) version: u32,
    /// The index of the last command in the member's initial state, if that state is restored.
    pub(crate) commands: Option<u64>,
    /// The index of the last command that the member's state has.
    pub(crate) applied: u64,
    /// The index of the last entry in the member's snapshot.
    pub(crate) snapshot_index: u64,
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
    /// The history that the term continues or founds.
    pub(crate) history: History,
    /// The proposed term.
    pub(crate) term: Term,
    /// The sender's last entry, which the term's entries follow. If it has none, the term founds a
    /// history.
    pub(crate) last: Position,
    /// The voters of the term.
    pub(crate) voters: Voters,
    /// True if too few voters have sound logs, so that all voters must promise.
    pub(crate) needs_all: bool,
}

/// Asks a member for what the sender's log lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fetch {
    /// A random number, which each piece of the answer repeats.
    pub(crate) number: u64,
    /// The last position of each term in the sender's log.
    pub(crate) ends: Vec<Position>,
    /// Set if entries don't help the sender, so that it wants a snapshot. The snapshot must reach
    /// this index.
    pub(crate) snapshot_after: Option<u64>,
    /// The sender has received the entries after this index.
    pub(crate) until: u64,
    /// The snapshot that it has begun to receive, and how many bytes it has.
    pub(crate) begun: Option<(SnapshotFile, u64)>,
    /// How many bytes the donor may send before it gets more credit.
    pub(crate) credit: usize,
}

/// Digests of what the sender's last commands have done.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Digests {
    /// The version of the sender's state type. Only equal versions are compared.
    pub(crate) version: u32,
    /// The index that the sender's state has reached, also by loading a snapshot.
    pub(crate) reached: u64,
    /// True if commands are committed faster than the sender's state applies them.
    pub(crate) is_congested: bool,
    /// The index of the last command that the sender has applied.
    pub(crate) index: u64,
    /// The digests of the replies to the last commands, up to `index`.
    pub(crate) replies: Vec<u16>,
}

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    let encoded = postcard::to_extend(value, Vec::with_capacity(256));
    encoded.expect("serialization to a vector never fails")
}
