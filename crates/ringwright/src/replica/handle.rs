//! The part of a [`Replica`](super::Replica) that doesn't depend on the type of its state: it starts the replica's task, and sends
//! requests to it.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ringwright_replica::{Fence, Status};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;

use super::error::{ApplyError, OpenError};
use super::open;
use super::state::DynMachine;
use super::task::{self, Channels, Query, Request};
use super::ties::Pulse;
use crate::{BoxFuture, Node};

/// Backpressure: at most this many KiB of a process's commands are uncommitted at a time, and further commands wait. A command counts as
/// at least 1 KiB.
const ROOM: u32 = 4096;

/// A replica whose files are open, and that still needs a node.
pub(crate) struct Prepared {
    name: String,
    opened: open::Opened,
    claim: open::Claim,
}

pub(crate) async fn prepare(
    state: Box<dyn DynMachine>,
    name: &str,
    directory: Option<PathBuf>,
    backup: Option<PathBuf>,
) -> Result<Prepared, OpenError> {
    task::group_name(name).map_err(OpenError::Refused)?;
    let (opened, claim) = open::open(state, name, directory, backup).await?;
    Ok(Prepared {
        name: name.into(),
        opened,
        claim,
    })
}

impl Prepared {
    pub(crate) fn is_empty(&self) -> bool {
        self.opened.log.is_empty()
    }

    pub(crate) async fn start(
        self,
        node: Node,
        among: Option<BTreeSet<u32>>,
        timeout: Duration,
    ) -> Result<Arc<Handle>, OpenError> {
        let ((sender, requests), claim) = (mpsc::unbounded_channel(), Arc::new(self.claim));
        let channels = Channels {
            requests,
            changes: watch::Sender::default(),
            pulse: watch::Sender::default(),
            end: Arc::default(),
            claim: Arc::downgrade(&claim),
        };
        let handle = Handle {
            name: self.name,
            requests: sender,
            changes: channels.changes.subscribe(),
            pulse: channels.pulse.subscribe(),
            end: channels.end.clone(),
            _claim: claim,
            room: Arc::new(Semaphore::new(ROOM as usize)),
            timeout,
        };
        let started = task::start(node, &handle.name, (among, timeout), self.opened, channels);
        started.await.map_err(OpenError::Refused)?;
        Ok(Arc::new(handle))
    }
}

/// The callers' ends of the channels to a replica's task. The task ends when this is dropped.
pub(crate) struct Handle {
    /// The replica's name.
    pub(super) name: String,
    /// Requests for the task.
    requests: mpsc::UnboundedSender<Request>,
    /// The number of commands that this node's copy has applied.
    pub(super) changes: watch::Receiver<u64>,
    /// The replica's voters and members, and whether it serves.
    pub(super) pulse: watch::Receiver<Pulse>,
    /// Why the task has ended.
    end: Arc<OnceLock<String>>,
    /// Keeps other replicas from opening the same files.
    _claim: Arc<open::Claim>,
    /// One permit for each KiB of [`ROOM`].
    room: Arc<Semaphore>,
    /// The timeout of commands and reads.
    timeout: Duration,
}

impl Handle {
    /// Commits an encoded command, and returns its encoded reply.
    pub(super) fn apply(
        &self,
        command: Vec<u8>,
        fence: Option<Fence>,
    ) -> BoxFuture<'_, Result<Vec<u8>, ApplyError>> {
        Box::pin(async move {
            let share = u32::try_from(command.len() >> 10).map_or(ROOM, |it| it.clamp(1, ROOM));
            let room = match self.room.clone().try_acquire_many_owned(share) {
                Ok(room) => room,
                // The box keeps the future of the usual case small.
                Err(_) => Box::pin(self.wait_for_room(share)).await?,
            };
            self.ask(|reply| Request::Apply {
                command,
                fence,
                reply,
                room,
            })
            .await?
        })
    }

    async fn wait_for_room(&self, share: u32) -> Result<OwnedSemaphorePermit, ApplyError> {
        match timeout(self.timeout, self.room.clone().acquire_many_owned(share)).await {
            Ok(Ok(room)) => Ok(room),
            _ => Err(ApplyError::Unavailable(self.status().await?.into())),
        }
    }

    /// Has the task call `query` with the state. If the task has ended, `query` is dropped.
    pub(super) fn query(&self, query: Query, linearizable: bool) {
        let _ = self.requests.send(Request::Query {
            query,
            linearizable,
        });
    }

    /// Adds a voter if `votes` is true, and otherwise removes it.
    pub(super) fn change_voter(
        &self,
        node: u32,
        votes: bool,
    ) -> BoxFuture<'_, Result<(), ApplyError>> {
        Box::pin(async move {
            self.ask(|reply| Request::ChangeVoter(node, votes, reply))
                .await?
        })
    }

    /// Goes on with these voters. Returns the number of commands that they have, and the earlier voters.
    pub(super) fn force(
        &self,
        voters: BTreeSet<u32>,
    ) -> BoxFuture<'_, Result<(u64, BTreeSet<u32>), ApplyError>> {
        Box::pin(async move { self.ask(|reply| Request::Force(voters, reply)).await? })
    }

    /// Writes a backup, and returns the number of commands in it.
    pub(super) fn backup(&self, path: PathBuf) -> BoxFuture<'_, io::Result<u64>> {
        Box::pin(async move {
            self.ask(|reply| Request::Backup(path, reply))
                .await
                .map_err(io::Error::other)?
        })
    }

    pub(super) fn status(&self) -> BoxFuture<'_, Result<Status, ApplyError>> {
        Box::pin(self.ask(Request::Status))
    }

    async fn ask<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> Request,
    ) -> Result<T, ApplyError> {
        let (reply, answer) = oneshot::channel();
        // If the task has ended, so has the answer.
        let _ = self.requests.send(request(reply));
        answer
            .await
            .map_err(|_| ApplyError::Ended(self.why_ended()))
    }

    pub(super) fn why_ended(&self) -> String {
        self.end
            .get()
            .map_or("its task was ended", String::as_str)
            .to_owned()
    }
}
