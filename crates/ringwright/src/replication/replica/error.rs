//! The errors of opening a replica ([`OpenError`]), of commands ([`ApplyError`]), of reads
//! ([`ReadError`]), and of following its changes ([`ChangesError`]).

use std::io;
use std::path::{Path, PathBuf};

use ringwright_replica::NotReady;
use ringwright_replica::format::Unreadable;
use ringwright_runtime::RequestError;
use ringwright_totem::Rejected;
use ringwright_totem::group::JoinError;

use crate::error::Ended;
use crate::replication::ClusterError;
use crate::replication::error::{Effect, Waiting};

/// Returns the error for a file that another release of ringwright has written.
pub(super) fn unreadable(path: &Path, why: Unreadable) -> io::Error {
    let name = path.file_name().unwrap_or_default().display();
    io::Error::new(
        io::ErrorKind::Unsupported,
        format!("cannot read {name}: {why}"),
    )
}

/// Why a replica can't start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The replica's name is too long.
    #[error("the name is too long")]
    NameTooLong,
    /// This node has already declared a replica of that name.
    #[error("this node already runs a replica of that name")]
    AlreadyOpen,
    /// The node has 4096 sessions and replicas already.
    #[error("a node has at most 4096 sessions and replicas")]
    TooManyGroups,
    /// The node has no directory, and the replica wasn't asked to be [in
    /// memory](super::ReplicaBuilder::in_memory).
    #[error(
        "the replica has no directory: call `store` on the node's builder, or ask for `in_memory`"
    )]
    NoDirectory,
    /// Another process, or another replica in this process, has locked this file.
    #[error("{} is locked: the replica already runs, probably in another process", .0.display())]
    Locked(PathBuf),
    /// This directory or file can't be read or written. The kind is [`io::ErrorKind::Unsupported`]
    /// if another release of ringwright has written the replica's files, which are then left as
    /// they are.
    #[error("{shown}: {1}", shown = .0.display())]
    Store(PathBuf, io::Error),
    /// The stored state can't be loaded as this type.
    #[error("cannot load the stored state: {0}")]
    State(io::Error),
    /// The initial state can't be encoded and decoded again: see
    /// [`StateMachine`](super::StateMachine).
    #[error("the state's type cannot be encoded and decoded again")]
    Unencodable,
    /// The log in this file was permanently excluded from the voters in an earlier run.
    #[error("{shown}: {1}", shown = .0.display())]
    Ended(PathBuf, Ended),
    /// The node has ended.
    #[error("the replica cannot start: {0}")]
    NodeEnded(Ended),
}

impl OpenError {
    /// Converts the error of a request to the event loop.
    pub(super) fn of_node(error: RequestError) -> Self {
        match error {
            RequestError::GroupName => Self::NameTooLong,
            RequestError::Rejected(Rejected::Join(JoinError::AlreadyIn)) => Self::AlreadyOpen,
            RequestError::Rejected(Rejected::Join(JoinError::TooMany)) => Self::TooManyGroups,
            other => Self::NodeEnded(Ended::of_request(other)),
        }
    }
}

/// Why a command has failed. [`ApplyError::effect`] says whether it was applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ApplyError {
    /// No majority of the voters was available in time. The command was not applied, and never will
    /// be.
    #[error("timeout: nothing was changed{0}")]
    Unavailable(Waiting),
    /// Commands arrive faster than the replica can store or apply them, so this command was refused
    /// at once. It was not applied, and never will be. Try again after a pause.
    #[error("the replica is overloaded: nothing was changed")]
    Overloaded,
    /// The reply timed out. The command may have been applied, or may be later.
    #[error("timeout: the command may have been applied, or may be later{0}")]
    Unknown(Waiting),
    /// `apply` has panicked, and an operator has had the command [skipped](super::Recovery::skip).
    #[error("the command has panicked, and was skipped")]
    Panicked,
    /// The lease guard that the command was sent with is no longer valid. The command was not
    /// applied, and never will be.
    #[error("this node is no longer the leader or owner: nothing was changed")]
    Deposed,
    /// The request id is too old, or is newer than any id that this replica can have made. This
    /// call has changed nothing, but an earlier call with the same id may have been applied.
    #[error("the request id is too old, or invalid: an earlier attempt may have been applied")]
    RequestExpired,
    /// Another command has used this request id. This command was not applied.
    #[error("the request id was used for another command: nothing was changed")]
    RequestReused,
    /// The command was applied by an earlier call with this request id, but this node no longer has
    /// the reply.
    #[error("the command was applied by an earlier attempt, but its reply is forgotten")]
    ReplyForgotten,
    /// The command can't be encoded and decoded again: see [`StateMachine`](super::StateMachine).
    /// It was not applied.
    #[error("the command cannot be encoded and decoded again: nothing was changed")]
    UnencodableCommand,
    /// The command was applied, but its reply can't be encoded and decoded again.
    #[error("the command was applied, but its reply cannot be encoded and decoded again")]
    UnencodableReply,
    /// The encoded command has this many bytes. It was not applied.
    #[error("the command has {0} bytes, and may have at most 16 MiB")]
    TooLong(usize),
    /// This node's state of the replica is [wrong](NotReady::WrongState). Call another node.
    #[error("{}", NotReady::WrongState)]
    WrongState,
    /// The replica has ended. The command may have been applied.
    #[error("the replica has ended: {0}")]
    Ended(Ended),
}

impl ApplyError {
    /// Returns whether the command has taken effect.
    #[must_use]
    pub fn effect(&self) -> Effect {
        match self {
            Self::Unavailable(_)
            | Self::Overloaded
            | Self::Panicked
            | Self::Deposed
            | Self::RequestReused
            | Self::UnencodableCommand
            | Self::TooLong(_)
            | Self::WrongState => Effect::None,
            Self::Unknown(_) | Self::RequestExpired | Self::Ended(_) => Effect::Unknown,
            Self::UnencodableReply | Self::ReplyForgotten => Effect::Applied,
        }
    }
}

/// Why a read has failed. A read changes nothing, so it is safe to repeat.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// This node's state of the replica is [wrong](NotReady::WrongState). Call another node.
    #[error("{}", NotReady::WrongState)]
    WrongState,
    /// No majority of the voters was available in time.
    #[error("timeout: nothing was read{0}")]
    Unavailable(Waiting),
    /// The replica has ended.
    #[error("the replica has ended: {0}")]
    Ended(Ended),
}

impl<R> From<ReadError> for ClusterError<R> {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Unavailable(waiting) => Self::Unavailable(waiting),
            ReadError::WrongState => Self::Unavailable(Waiting::default()),
            ReadError::Ended(why) => Self::Ended(why),
        }
    }
}

/// A function that reads and then writes can return this error for both.
impl From<ReadError> for ApplyError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Unavailable(waiting) => Self::Unavailable(waiting),
            ReadError::WrongState => Self::WrongState,
            ReadError::Ended(why) => Self::Ended(why),
        }
    }
}

/// Why [`Changes::next`](super::Changes::next) has no change.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChangesError {
    /// This node doesn't have the reader's next change. Read the state again with
    /// [`Replica::read_indexed`](super::Replica::read_indexed), and follow the changes from there.
    #[error(
        "the reader is too far behind: this node only has the changes after index {available_after}"
    )]
    Behind {
        /// This node has all changes after this index.
        available_after: u64,
    },
    /// The replica was restored or forced to go on since the reader's index, so changes that the
    /// reader has had may be undone. Discard what was derived from them, and read the state again.
    /// The number is the new [epoch](super::Status::epoch).
    #[error(
        "the replica was restored or forced, and may have undone changes: read the state again (its epoch is now {0})"
    )]
    NewEpoch(u64),
    /// The reply to the command with this index can't be encoded and decoded again. The next call
    /// returns the next change.
    #[error("the reply to command {0} cannot be encoded and decoded again")]
    UnencodableReply(u64),
    /// The replica has ended, and the reader has had all changes.
    #[error("the replica has ended")]
    Ended,
}
