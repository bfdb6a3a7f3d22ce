//! What reaches a replica on the node's thread: its callers' requests, and the results of work that was done elsewhere.

use std::any::Any;
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ringwright_node::coordination::ReplicaId;
use ringwright_replica::{Applied, Fence, File as Id, Part, Record, Status};
use tokio::sync::{mpsc, oneshot};

use super::callers::{Caller, Reply};
use super::error::ApplyError;
use super::log::LogFile;
use super::snapshots::{Slot, Writer};
use super::state::DynMachine;
use crate::error::Stopped;

/// Runs a caller's closure on the state, or tells the caller why there is none.
pub(super) type Query = Box<dyn FnOnce(Result<&dyn DynMachine, ApplyError>) + Send>;

/// The number of commands that forced voters have, and the earlier voters that are shut out.
pub(super) type ForcedVoters = (u64, BTreeSet<u32>);

pub(crate) enum Message {
    /// Commits an encoded command.
    Command(Vec<u8>, Option<Fence>, Caller),
    /// Runs a query once the state has every command that was acknowledged before.
    Read(Query),
    /// Runs a query on the state as it is.
    Peek(Query),
    /// Adds (true) or removes a voter.
    ChangeVoter(u32, bool, Reply<()>),
    /// Lets these voters go on.
    Force(BTreeSet<u32>, Reply<ForcedVoters>),
    /// Writes a backup. The reply has the number of commands in it.
    Backup(PathBuf, oneshot::Sender<io::Result<u64>>),
    Status(oneshot::Sender<Status>),
    /// The state has taken a batch. The text says why it has stopped at a command, if it has.
    Applied(Box<Applied>, Option<String>),
    /// The state has met a command that this program can't decode.
    UnknownCommand(Box<Applied>),
    /// Work on a file has ended.
    Done(Box<Done>),
    /// The replica can't go on.
    Stop(Stopped),
    /// The last handle is dropped.
    Close,
}

/// Work on a file that has ended.
pub(crate) enum Done {
    /// The number of the last record, or the records that could not be stored.
    Saved(LogFile, Result<u64, (io::Error, Vec<Record>)>),
    /// The time for another attempt to store the log has come.
    Retry,
    /// The new snapshot, and the last one if it has turned out to be damaged.
    Compacted(io::Result<Option<(Id, Arc<Slot>)>>, Option<Id>),
    /// The state has taken this snapshot, unless that is damaged (false). For the registry, this is the new state.
    Loaded(Id, bool, Option<Box<dyn Any + Send>>),
    PartRead(Part, io::Result<Vec<u8>>),
    PartWritten(Id, io::Result<Writer>),
    /// A snapshot, and true if it still has its checksum.
    Checked(Id, bool),
    /// The slot with this number is empty.
    Emptied(usize),
}

/// Sends messages to one replica. Each sender waits for its answer, or is bounded otherwise, so the queue needs no limit.
#[derive(Clone, Debug)]
pub(crate) struct Mailbox {
    pub(super) id: ReplicaId,
    pub(super) queue: mpsc::UnboundedSender<crate::CoordinationRequest>,
}

impl Mailbox {
    /// Sends a message. If the replica has ended, the message is dropped, and so is any sender of a reply in it.
    pub(super) fn send(&self, message: Message) {
        let _ = self.queue.send((self.id, message).into());
    }

    pub(super) fn done(&self, done: Done) {
        self.send(Message::Done(Box::new(done)));
    }
}
