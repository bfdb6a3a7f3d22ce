//! The types in a log. Entries and snapshots also travel between replicas.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

/// The identity of a log: a random number that is drawn when the log is created, or when it turns
/// out to be a copy or damaged.
pub type DiskId = u64;

/// Dates a change of the voters. Later changes have greater generations, even after an operator has
/// forced a shorter log to go on.
pub type Generation = u128;

/// Raft's term: the period in which one sequencer orders the entries. Later terms are greater, and
/// no two terms are equal.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) struct Term {
    /// The term's number, which is one more than the highest that its proposer knew.
    pub(crate) number: u64,
    /// A random number, in case two members begin a term with the same number.
    pub(crate) nonce: u64,
}

/// The identity of all logs that go back to one first start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct History {
    /// The random number that was drawn at the first start.
    pub(crate) id: u64,
    /// The last term that an operator has forced. A log with this term supersedes all logs whose
    /// last forced term is earlier.
    pub(crate) forced: Term,
    /// When the replica was last forced or restored, in microseconds since 1970; `None` in its
    /// first epoch.
    pub(crate) epoch_began: Option<u64>,
}

/// The position of an entry. A log whose last entry has a greater position is more complete. The
/// default precedes the first entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) struct Position {
    /// The term in which the entry was appended.
    pub(crate) term: Term,
    /// The entry's index in the log, from 1.
    pub(crate) index: u64,
}

/// Whether a log still has everything that its replica has acknowledged.
///
/// A log that isn't sound when it is opened gets a new identity, and so loses its vote. A log that
/// is damaged while its replica runs keeps its vote, but can't testify to what was committed. Each
/// log becomes sound again once it has stored the beginning of a term that sound logs have agreed
/// on.
///
/// Source: Alagappan and others, "Protocol-Aware Recovery for Consensus-Based Storage", 2018.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[non_exhaustive]
pub enum LogCondition {
    /// A part of the log is lost.
    Damaged,
    /// The log is new, or its disk was wiped.
    #[default]
    Blank,
    /// Another program has written the log's file, which may be an old backup.
    Copied,
    /// The log has everything.
    Sound,
}

/// What is known against a replica's state, in ascending order.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) enum Doubt {
    /// Nothing.
    #[default]
    None,
    /// The state differs from another member's state, and either of them may be the right state.
    Disputed,
    /// See [`NotReady::WrongState`](crate::NotReady::WrongState).
    Wrong,
}

/// One entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The term in which the entry was appended.
    pub(crate) term: Term,
    /// The [agreed time](crate::clock) at which the entry was appended.
    pub(crate) time: Duration,
    /// The entry's content.
    pub(crate) kind: EntryKind,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum EntryKind {
    /// Commands for the state.
    Commands(Batch),
    /// The set of voters from this entry on.
    Voters(Voters),
    /// The command with this index, in an earlier entry, is not applied, because it has panicked
    /// and an operator has given it up.
    Skip(u64),
    /// The first entry of a term, with the term's voters and history. A history that was forced or
    /// restored begins a new epoch here.
    Start(Voters, History),
    /// The members compare the digests of their states after this entry.
    Compare,
    /// A new version of the state is in force from this entry on.
    Version {
        /// The new version.
        version: u32,
        /// The index of the snapshot that all members have migrated.
        base: u64,
    },
}

/// Describes the file of a snapshot. The caller keeps the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SnapshotFile {
    /// The file's length in bytes.
    pub len: u64,
    /// The checksum of the file's bytes.
    pub sum: u64,
    /// The [version](crate::Config::with_version) of the state in the file.
    pub version: u32,
}

/// The state after an entry, which replaces all entries up to there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    /// The position of the last entry that the snapshot includes.
    pub(crate) last: Position,
    /// The voters at that entry.
    pub(crate) voters: Voters,
    /// The client sessions at that entry.
    pub(crate) sessions: Sessions,
    /// The file with the program's state; `None` if the state's own store has the state.
    pub(crate) file: Option<SnapshotFile>,
}

/// The stored part of a replica, from which it resumes after a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Log {
    /// The identity of this log's disk; `None` until a replica has drawn one.
    pub(crate) disk: Option<DiskId>,
    /// When this disk last got a vote, by any entry that the log has ever had.
    pub(crate) generation: Option<Generation>,
    /// The first start that this log goes back to.
    pub(crate) history: History,
    /// The term that this replica has promised to follow. It follows no earlier term.
    pub(crate) promised: Term,
    /// Whether the log still has everything that it has acknowledged.
    pub(crate) condition: LogCondition,
    /// The snapshot that the entries follow. It is `None` until the replica has its history's first
    /// state or a later state, and there are no entries until then.
    pub(crate) base: Option<Snapshot>,
    /// The entries after the snapshot.
    pub(crate) entries: VecDeque<Entry>,
    /// The entries up to this index are known to be committed. The index may lag. It only serves to
    /// notice that the other members have lost committed entries.
    pub(crate) committed: u64,
    /// What is known against the state.
    pub(crate) doubt: Doubt,
    /// The sum of the entries' sizes.
    pub(crate) bytes: usize,
}

/// A change of a [`Log`]. Storing all records in order stores the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record(pub(crate) Change);

/// The kinds of [`Record`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Change {
    /// The log has this identity.
    Disk(DiskId),
    /// A promise not to follow any term that is earlier than the given term.
    Promise(Term),
    /// The log now belongs to this history, and is in this condition.
    Condition(History, LogCondition),
    /// Drop the entries after this index.
    Truncate(u64),
    /// Append this entry.
    Append(Entry),
    /// The entries up to this index are committed.
    Committed(u64),
    /// Replace the whole log.
    All(Box<Log>),
    /// This much is now known against the state.
    Doubt(Doubt),
}

/// The vote of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Voter {
    /// The disk that has the vote; `None` while no disk has it. The node then still counts towards
    /// the size of a majority.
    pub disk: Option<DiskId>,
    /// When `disk` was last changed.
    pub generation: Generation,
}

/// The nodes of which a majority must store a command, with their disks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Voters(pub(crate) VecMap<u32, Voter>);

/// A fencing token, which shows the right to issue commands, such as a leader's right. A command is
/// refused once a command with the same name and a higher token has been committed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fence {
    /// The name of the leadership or shard.
    pub name: Vec<u8>,
    /// A number that is higher for each new holder.
    pub token: u64,
}

/// The fencing tokens that were valid at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Owners {
    /// The lowest token that hadn't been given out yet.
    pub next_token: u64,
    /// The lower tokens that still had their items.
    pub tokens: BTreeSet<u64>,
}

/// What must hold for a committed command to be applied. All replicas come to the same result,
/// without asking the state.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Condition {
    /// No command with a higher token of this fence came first. Otherwise the answer is
    /// [`Answer::Deposed`](crate::Answer::Deposed).
    Fence(Fence),
    /// No command with this id came first. Otherwise the answer is the answer to the first command.
    Once {
        /// The id.
        id: RequestId,
        /// A digest of the command, which shows if the id is used for another command by mistake.
        digest: u64,
    },
    /// This agreed time has been reached. Otherwise the answer is
    /// [`Answer::Unknown`](crate::Answer::Unknown).
    NotBefore(Duration),
    /// Both [`Condition::Fence`] and [`Condition::Once`] hold. The fence is checked first.
    FencedOnce {
        /// The right to issue the command.
        fence: Fence,
        /// The id.
        id: RequestId,
        /// A digest of the command.
        digest: u64,
    },
    /// Always holds. From here on, the tokens that these owners show to be void are refused without
    /// remembering their names.
    Owners(Owners),
}

/// Consecutive commands of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Batch {
    /// The node of the process that issued the commands.
    pub(crate) node: u32,
    /// The random number that identifies the process's session.
    pub(crate) incarnation: u64,
    /// Number of the first command.
    pub(crate) first: u64,
    /// The number of the first command whose reply the process doesn't have yet.
    pub(crate) awaited: u64,
    /// The payloads, as [`push`](crate::batch::push) encodes them.
    pub(crate) payloads: Bytes,
}

/// What has come of a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    /// The command was applied, and this is the result of [`State::apply`](crate::State::apply).
    Reply(Vec<u8>),
    /// The command has panicked, and all replicas have skipped it.
    Panicked,
    /// The command wasn't applied, because a command with a higher [fencing token](crate::Fence)
    /// came first.
    Deposed,
    /// The command wasn't applied now, because its [request id](crate::RequestId) is too old to
    /// tell whether it was applied before.
    RequestExpired,
    /// The command wasn't applied, because another command has used its request id.
    RequestReused,
    /// The command was applied before under its request id, but this replica doesn't have the
    /// reply.
    ReplyForgotten,
    /// There is no reply: the command had no payload, or the replica has lost track of it. It may
    /// have been applied.
    Unknown,
    /// The command wasn't applied, because the table of request ids is full of ids that may still
    /// be repeated.
    Overloaded,
}

/// The sessions of all nodes, and the rest of the replicated bookkeeping beside the program's
/// state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Sessions {
    /// The current process of each node.
    pub(crate) processes: VecMap<u32, Session>,
    /// The index of the last command, or the epoch if no command has followed its beginning.
    pub(crate) commands: u64,
    /// The index of the last command that the state was given.
    pub(crate) executed: u64,
    /// The history of the last term.
    pub(crate) history: History,
    /// The [epoch](crate::Status::epoch).
    pub(crate) epoch: u64,
    /// The index of the last command that this epoch has kept of the earlier epoch.
    pub(crate) before_epoch: u64,
    /// The [version in force](crate::Status::version).
    pub(crate) version: u32,
    /// The indices of the latest commands that were skipped.
    pub(crate) skipped: BTreeSet<u64>,
    /// The highest token of each fence.
    pub(crate) fences: VecMap<Vec<u8>, u64>,
    /// Shows which tokens are void, although their fences are forgotten.
    pub(crate) owners: Owners,
    /// The request ids that were used.
    pub(crate) requests: Requests,
    /// The agreed time of the last entry.
    pub(crate) time: Duration,
}

/// The session of one process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Session {
    /// The random number that identifies the process.
    pub(crate) incarnation: u64,
    /// Number of the last command that was applied.
    pub(crate) last: u64,
    /// The answers that the process may not have yet, in the order of their numbers.
    pub(crate) answers: VecDeque<(u64, Answer)>,
}

/// Identifies a command that may be sent more than once. It is valid on all nodes and across
/// restarts.
///
/// It can be stored or sent with serde, or as text such as `1207-9f3c2a61d04b77e8`.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct RequestId {
    /// The number of commands that had been committed when the id was made.
    pub(crate) after: u64,
    /// Tells the ids of the same age apart.
    pub(crate) random: u64,
}

/// What is remembered of the first command under an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct FirstUse {
    /// The caller's digest of the command.
    pub(crate) digest: u64,
    /// True if the command has panicked, and was skipped.
    pub(crate) has_panicked: bool,
}

/// Used ids in a compact form that never changes, so that snapshots share it instead of copying it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RequestRun {
    /// The agreed time at which the last of these ids was used.
    pub(crate) time: Duration,
    /// The highest id.
    pub(crate) highest: RequestId,
    /// One row for each id, in ascending order. A row has four big-endian numbers of 8 bytes: the
    /// two parts of the id, the command's digest, and the place of the reply. That place is the
    /// offset times 2³² plus the length; 2⁶⁴ − 1 after a panic, and 2⁶⁴ − 2 without a reply.
    pub(crate) rows: Bytes,
    /// The replies; empty once they are forgotten.
    pub(crate) replies: Bytes,
}

/// The ids that were used, and their replies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Requests {
    /// The earlier ids, oldest run first. The ids here and in `used` are the same on all replicas.
    pub(crate) runs: VecDeque<RequestRun>,
    /// The ids that were used since the last run was made.
    pub(crate) used: BTreeMap<RequestId, FirstUse>,
    /// Lower ids may have been forgotten.
    pub(crate) oldest: RequestId,
    /// The replies under those newest ids. This table may differ between the replicas: after a
    /// restart, a state with a store of its own already has some commands, and may not know their
    /// replies. So the sizes of replies must never decide which ids are forgotten.
    pub(crate) replies: BTreeMap<RequestId, Bytes>,
    /// The total size of all replies, also in the runs, in bytes.
    pub(crate) reply_bytes: usize,
}
