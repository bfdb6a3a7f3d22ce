//! The messages that reach a replica on the node's thread: requests from its callers, and the
//! results of work that other tasks and threads have done.

use std::any::Any;
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ringwright_node::unstable::coordination::{self, ReplicaId};
use ringwright_replica::{
    Applied, ArchivePart, Condition, Part, Record, SnapshotFile as Id, Status,
};
use tokio::sync::{mpsc, oneshot};

use super::callers::Caller;
use super::log::LogFile;
use super::metrics::Meters;
use super::snapshots::{Slot, Writer};
use super::state::DynMachine;
use crate::error::Ended;
use crate::replication::{ClusterError, ReadError};

/// Runs a caller's closure on the index of the state's last command and on the state, or tells the
/// caller why there is none.
pub(super) type Query = Box<dyn FnOnce(Result<(u64, &dyn DynMachine), ReadError>) + Send>;

/// The result of forcing: the index of the last command that the new voters have, and the former
/// voters that are shut out.
pub(super) type ForcedVoters = (u64, BTreeSet<u32>);

/// Why an operator's call has failed.
pub(crate) type OperatorError = ClusterError<coordination::Refusal>;

/// Receives the result of forcing, or an empty result for a skip.
pub(super) type OperatorReply = oneshot::Sender<Result<ForcedVoters, OperatorError>>;

/// A backup that waits for its snapshot.
pub(crate) struct BackupRequest {
    /// The file to write.
    pub(super) path: PathBuf,
    /// The index that the backup has to reach, to be complete.
    pub(super) least: u64,
    /// Receives the index of the backup's last command.
    pub(super) reply: oneshot::Sender<io::Result<u64>>,
}

/// A message to a replica on the node's thread.
pub(crate) enum Message {
    /// Commits an encoded command.
    Command(Vec<u8>, Option<Condition>, Caller),
    /// Runs a query once the state has every command that was acknowledged before.
    Read(Query),
    /// Runs a query on the state as it is.
    Peek(Query),
    /// Forces the replica to continue with these voters.
    Force(BTreeSet<u32>, OperatorReply),
    /// Has the command with this index skipped.
    Skip(u64, OperatorReply),
    /// Declares that this node's state is right.
    Trust,
    /// Has the nodes compare their states now.
    Compare,
    /// Answers once the state has every command that was acknowledged before.
    Barrier(oneshot::Sender<Result<(), ReadError>>),
    /// Writes a backup.
    Backup(BackupRequest),
    /// Returns the replica's status.
    Status(oneshot::Sender<Status>),
    /// The state has applied a batch of commands. If it stopped at a command that failed, the text
    /// says why.
    Applied(Box<Applied>, Option<String>),
    /// The state has met a command that this program can't decode.
    UnknownCommand(Box<Applied>),
    /// A job on a file has ended.
    Done(Box<JobResult>),
    /// The replica has to stop, for this reason.
    Stop(Ended),
    /// The program has dropped the future that opens the replica.
    Close,
}

/// The work for the next write of the log.
#[derive(Default)]
pub(crate) struct Unsaved {
    pub(super) records: Vec<Record>,
    /// Set if the records drop the log. The log and these snapshots are then kept first, under
    /// names with this reason.
    pub(super) rescue: Option<(&'static str, Vec<Arc<Slot>>)>,
}

/// The result of a job on a replica's files.
pub(crate) enum JobResult {
    /// The log was written. This returns the file, and either the number of the last record, or the
    /// error with the work that is left.
    Saved(LogFile, Result<u64, (io::Error, Unsaved)>),
    /// The time for another attempt to store the log has come.
    Retry,
    /// Making a snapshot has ended. This has the new snapshot, and the id of the previous snapshot
    /// if that turned out to be damaged.
    Compacted(io::Result<Option<(Id, Arc<Slot>)>>, Option<Id>),
    /// The digest of the state was computed, if the state has one.
    Digested(io::Result<Option<u64>>),
    /// No digest was computed, because this snapshot is damaged.
    NotDigested(Id),
    /// A backup was written, and this caller is to get the result.
    BackedUp(oneshot::Sender<io::Result<u64>>, io::Result<u64>),
    /// Loading this snapshot has ended. The flag is false if the snapshot is damaged. For the
    /// registry, the last field is the loaded state.
    Loaded(Id, bool, Option<Box<dyn Any + Send>>),
    /// A part of a snapshot was read for another node.
    PartRead(Part, io::Result<Vec<u8>>),
    /// A part of a snapshot from another node was written.
    PartWritten(Id, io::Result<Writer>),
    /// A snapshot was verified. The flag is true if its checksum is still right.
    Checked(Id, bool),
    /// The snapshot in the slot with this number was deleted.
    Emptied(usize),
    /// Old entries were written to the archive.
    Archived(io::Result<()>),
    /// A part of the archive was read; no bytes after an error.
    ArchiveRead(ArchivePart, Vec<u8>),
}

/// Sends messages to one replica. The queue needs no limit, because each sender either waits for
/// its answer or is bounded in another way.
#[derive(Clone, Debug)]
pub(crate) struct Mailbox {
    /// The replica that gets the messages.
    pub(super) id: ReplicaId,
    /// The event loop's queue.
    pub(super) queue: mpsc::UnboundedSender<crate::replication::coordination::Request>,
    /// The replica's measurements, which all senders add to.
    pub(super) meters: Arc<Meters>,
}

impl Mailbox {
    /// Sends a message. If the replica has ended, the message is dropped, and so is any sender of a
    /// reply in it.
    pub(super) fn send(&self, message: Message) {
        let _ = self.queue.send((self.id, message).into());
    }

    pub(super) fn done(&self, done: JobResult) {
        self.send(Message::Done(Box::new(done)));
    }
}
