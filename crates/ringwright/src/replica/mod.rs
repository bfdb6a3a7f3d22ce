//! Replicated state, which is the same on every node and durable once acknowledged.

mod backup;
mod codec;
mod direct;
mod error;
mod log;
mod metrics;
mod open;
mod parts;
mod snapshots;
mod state;
mod task;
mod ties;

use std::collections::BTreeSet;
use std::fmt;
use std::future::IntoFuture;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ringwright_replica::Fence;
pub use ringwright_replica::{Culprit, Failure, Obstacle, Status, Trust};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;
use tracing::Instrument;

use crate::{Node, Term};
pub(crate) use error::list;
pub use error::{ApplyError, OpenError, Waiting};
pub use state::{Checkpoint, Earlier, Machine, State, Storage, Stored};
use task::{Channels, Request};
pub(crate) use ties::{Pulse, Ties};

/// The commands of one process that may be under way, in KiB, of which each takes at least one. Further ones wait.
const ROOM: u32 = 4096;
/// Default timeout of commands and reads. After the loss of a node, a fast ring recovers in less than a second.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// Settings of a replica: see [`Node::replica`]. Await it to start the replica.
#[must_use]
#[derive(Debug)]
pub struct Replication<S> {
    node: Node,
    name: String,
    state: S,
    among: Option<BTreeSet<u32>>,
    directory: Option<PathBuf>,
    in_memory: bool,
    backup: Option<PathBuf>,
    timeout: Duration,
}

impl Node {
    /// Starts a replica of a state that is the same on every node.
    ///
    /// ```no_run
    /// use ringwright::State;
    /// use serde::{Deserialize, Serialize};
    ///
    /// #[derive(Default, Serialize, Deserialize)]
    /// struct Counter { total: u64 }
    ///
    /// impl State for Counter {
    ///     type Command = u64;
    ///     type Reply = u64;
    ///     fn apply(&mut self, more: u64) -> u64 {
    ///         self.total += more;
    ///         self.total
    ///     }
    /// }
    ///
    /// # async fn run(node: ringwright::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let counter = node.replica("hits", Counter::default()).await?;  // stored in the node's directory
    /// let now = counter.apply(1).await?;                   // answered once a majority has stored it
    /// let seen = counter.read(|it| it.total).await?;       // has every command acknowledged before, on any node
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// `state` is a [`State`], or a [`Storage`] in [`Stored`]. It only matters at the cluster's first start, when one node's becomes that
    /// of all. `docs/embedding/replicas.md` describes the guarantees and their cost.
    ///
    /// # Errors
    /// When awaited: an [`OpenError`], for example if there is no directory, or the replica runs already.
    pub fn replica<S: Machine>(&self, name: &str, state: S) -> Replication<S> {
        Replication {
            node: self.clone(),
            name: name.to_owned(),
            state,
            among: None,
            directory: self.directory.as_deref().map(Path::to_owned),
            in_memory: false,
            backup: None,
            timeout: TIMEOUT,
        }
    }
}

impl<S: Machine> Replication<S> {
    /// Gives the replica *voters* of its own: a command is committed once a majority of them has stored it. These are the first ones, the
    /// same on all nodes; [`Replica::add`] and [`Replica::remove`] change them.
    ///
    /// Default: the cluster's voters, which [`Node::add_peer`] changes. For a node from a corosync.conf, it is the nodelist at the first
    /// start; exclude nodes that don't run this program.
    pub fn among(mut self, nodes: impl IntoIterator<Item = u32>) -> Self {
        self.among = Some(nodes.into_iter().collect());
        self
    }

    /// Stores the replica in this directory. Default: the node's, from [`Builder::store`](crate::Builder::store).
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        (self.directory, self.in_memory) = (Some(directory.as_ref().to_owned()), false);
        self
    }

    /// Keeps the replica in memory only. Acknowledged commands are then lost if a majority of the voters stops at the same time, and
    /// after that it takes all voters to go on.
    pub fn in_memory(mut self) -> Self {
        (self.directory, self.in_memory) = (None, true);
        self
    }

    /// Takes the initial state from a [backup](Replica::backup). Do this on one node, at the first start of a cluster whose replicas are
    /// all empty. A node that joins a running cluster gets that one's state instead.
    pub fn restore(mut self, backup: impl AsRef<Path>) -> Self {
        self.backup = Some(backup.as_ref().to_owned());
        self
    }

    /// Sets the timeout of commands and reads. Default: 5 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    async fn start(self) -> Result<Replica<S>, OpenError> {
        if self.directory.is_none() && !self.in_memory {
            return Err(OpenError::NoDirectory);
        }
        let prepared = prepare(self.state, &self.name, self.directory, self.backup).await?;
        prepared.start(self.node, self.among, self.timeout).await
    }
}

/// A replica whose files are open, and that still needs a node.
pub(crate) struct Prepared<S> {
    name: String,
    opened: open::Opened<S>,
    claim: open::Claim,
}

pub(crate) async fn prepare<S: Machine>(
    state: S,
    name: &str,
    directory: Option<PathBuf>,
    backup: Option<PathBuf>,
) -> Result<Prepared<S>, OpenError> {
    task::group_name(name).map_err(OpenError::Refused)?;
    let (opened, claim) = open::open(state, name, directory, backup).await?;
    Ok(Prepared {
        name: name.into(),
        opened,
        claim,
    })
}

impl<S: Machine> Prepared<S> {
    pub(crate) fn is_empty(&self) -> bool {
        self.opened.log.is_empty()
    }

    pub(crate) async fn start(
        self,
        node: Node,
        among: Option<BTreeSet<u32>>,
        timeout: Duration,
    ) -> Result<Replica<S>, OpenError> {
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
        Ok(Replica(Arc::new(handle)))
    }
}

impl<S: Machine> IntoFuture for Replication<S> {
    type Output = Result<Replica<S>, OpenError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        let span = self.node.span.clone();
        Box::pin(self.start().instrument(span))
    }
}

/// A handle to this node's replica. Clones refer to the same one; it ends when the last is dropped.
pub struct Replica<S: Machine>(Arc<Handle<S>>);

struct Handle<S> {
    name: String,
    requests: mpsc::UnboundedSender<Request<S>>,
    changes: watch::Receiver<u64>,
    pulse: watch::Receiver<Pulse>,
    /// Why the task has ended.
    end: Arc<OnceLock<String>>,
    _claim: Arc<open::Claim>,
    room: Arc<Semaphore>,
    timeout: Duration,
}

impl<S: Machine> Clone for Replica<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: Machine> fmt::Debug for Replica<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Replica").field(&self.0.name).finish()
    }
}

/// The result of [`Replica::force`]. Its text says what may be lost.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Forced {
    /// The number of commands that the state has. Any later one is lost, even if it was acknowledged.
    pub commands: u64,
    /// The earlier voters that stop if they return with their logs.
    pub shut_out: BTreeSet<u32>,
}

impl fmt::Display for Forced {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the state has the first {} commands; any later one is lost, even if it was acknowledged",
            self.commands
        )?;
        if !self.shut_out.is_empty() {
            write!(
                f,
                "; shut out until their files are deleted: node {}",
                list(&self.shut_out)
            )?;
        }
        Ok(())
    }
}

impl<S: Machine> Replica<S> {
    /// Applies a command on all replicas, once, and returns its reply when it is committed.
    ///
    /// # Errors
    /// [`ApplyError::Unavailable`] if it was not applied and never will be, [`ApplyError::Unknown`] if it may be. Both name the nodes
    /// that were awaited.
    pub async fn apply(&self, command: S::Command) -> Result<S::Reply, ApplyError> {
        self.issue(command, None).await
    }

    /// Like [`Replica::apply`], for a command that only a leader, or the owner of a shard, may issue. However late it arrives, it is never
    /// applied after the next owner's node has read or changed this replica.
    ///
    /// # Errors
    /// [`ApplyError::Deposed`] if the term is over. Otherwise as [`Replica::apply`].
    pub async fn apply_as(&self, term: &Term, command: S::Command) -> Result<S::Reply, ApplyError> {
        if !term.is_valid() {
            return Err(ApplyError::Deposed);
        }
        self.issue(command, Some(term.fence())).await
    }

    async fn issue(
        &self,
        command: S::Command,
        fence: Option<Fence>,
    ) -> Result<S::Reply, ApplyError> {
        let command = codec::encode(&command).ok_or(ApplyError::Unreadable)?;
        let share = u32::try_from(command.len() >> 10).map_or(ROOM, |it| it.clamp(1, ROOM));
        let room = match self.0.room.clone().try_acquire_many_owned(share) {
            Ok(room) => room,
            Err(_) => Box::pin(self.wait_for_room(share)).await?,
        };
        let reply = self
            .ask(|reply| Request::Apply {
                command,
                fence,
                reply,
                room,
            })
            .await??;
        postcard::from_bytes(&reply).map_err(|_| ApplyError::Unreadable)
    }

    async fn wait_for_room(
        &self,
        share: u32,
    ) -> Result<tokio::sync::OwnedSemaphorePermit, ApplyError> {
        match timeout(
            self.0.timeout,
            self.0.room.clone().acquire_many_owned(share),
        )
        .await
        {
            Ok(Ok(room)) => Ok(room),
            _ => Err(ApplyError::Unavailable(self.status().await?.into())),
        }
    }

    /// Reads the state once this node has every command that was acknowledged before, on any node. While nothing changes, this asks a
    /// majority at most every 50 ms, and never waits for a disk.
    ///
    /// # Errors
    /// [`ApplyError::Unavailable`] if no majority is reachable in time.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, ApplyError> {
        self.query(read, true).await
    }

    /// Reads this node's copy, which may lag behind.
    ///
    /// # Errors
    /// [`ApplyError::Unavailable`] if the copy is damaged or being replaced, and isn't back in time.
    pub async fn peek<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, ApplyError> {
        self.query(read, false).await
    }

    /// Adds a voter. It must already run this program, and first has to catch up. Does nothing if it is a voter.
    ///
    /// # Errors
    /// [`ApplyError::Unknown`] if the change wasn't committed in time; it may be later. [`ApplyError::Refused`] if the replica has the
    /// cluster's voters, and this node isn't one: use [`Node::add_peer`].
    pub async fn add(&self, node: u32) -> Result<(), ApplyError> {
        self.ask(|reply| Request::ChangeVoter(node, true, reply))
            .await?
    }

    /// Removes a voter, for example because its machine is gone for good.
    ///
    /// # Errors
    /// [`ApplyError::Unknown`] if the change wasn't committed in time; it may be later. [`ApplyError::Refused`] for the last voter, and
    /// for one of the cluster's if the replica has those: use [`Node::remove_peer`].
    pub async fn remove(&self, node: u32) -> Result<(), ApplyError> {
        self.ask(|reply| Request::ChangeVoter(node, false, reply))
            .await?
    }

    /// Goes on with these voters, after a majority is gone for good or too many logs are damaged. They take the most complete log on this
    /// ring. **Commands that only the missing logs had are lost**, and if the missing nodes still run elsewhere, so is all they do.
    ///
    /// # Errors
    /// [`ApplyError::Refused`] while a majority is there, or if one of the new voters isn't; [`ApplyError::Unknown`] after the timeout.
    pub async fn force(&self, voters: impl IntoIterator<Item = u32>) -> Result<Forced, ApplyError> {
        let voters: BTreeSet<u32> = voters.into_iter().collect();
        let (commands, earlier) = self
            .ask(|reply| Request::Force(voters.clone(), reply))
            .await??;
        let shut_out = &earlier - &voters;
        Ok(Forced { commands, shut_out })
    }

    /// Writes this node's copy to a file for [`Replication::restore`], while commands go on. Returns the number of commands in it. To
    /// include all that were acknowledged on other nodes, call [`Replica::read`] first. It waits while the replica has no state.
    ///
    /// # Errors
    /// If the snapshot or the file can't be written, or the replica ends. An earlier file at this path then stays as it is.
    pub async fn backup(&self, path: impl AsRef<Path>) -> io::Result<u64> {
        let path = path.as_ref().to_owned();
        self.ask(|reply| Request::Backup(path, reply))
            .await
            .map_err(io::Error::other)?
    }

    /// Returns the voters, who is awaited, how far each is, and what is wrong.
    ///
    /// # Errors
    /// [`ApplyError::Ended`], with the reason.
    pub async fn status(&self) -> Result<Status, ApplyError> {
        self.ask(Request::Status).await
    }

    /// Returns the [status](Replica::status) in the text format of Prometheus, as gauges whose names begin with `ringwright_replica_`.
    ///
    /// # Errors
    /// [`ApplyError::Ended`], with the reason.
    pub async fn metrics(&self) -> Result<String, ApplyError> {
        Ok(metrics::page(&self.0.name, &self.status().await?))
    }

    /// Returns a receiver that is notified of every change of this node's copy.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.0.changes.clone()
    }

    async fn query<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
        linearizable: bool,
    ) -> Result<T, ApplyError> {
        let request = |reply: oneshot::Sender<_>| Request::Query {
            query: Box::new(move |state| {
                // The caller may be gone.
                let _ =
                    reply.send(state.map(|state| catch_unwind(AssertUnwindSafe(|| read(state)))));
            }),
            linearizable,
        };
        // The closure's panic belongs to its caller, not to the replica's task.
        Ok(self
            .ask(request)
            .await??
            .unwrap_or_else(|panic| resume_unwind(panic)))
    }

    async fn ask<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> Request<S>,
    ) -> Result<T, ApplyError> {
        let (reply, answer) = oneshot::channel();
        // If the task has ended, so has the answer.
        let _ = self.0.requests.send(request(reply));
        answer
            .await
            .map_err(|_| ApplyError::Ended(self.why_ended()))
    }

    pub(crate) fn why_ended(&self) -> String {
        self.0
            .end
            .get()
            .map_or("its task was ended", String::as_str)
            .to_owned()
    }

    pub(crate) fn pulse(&self) -> watch::Receiver<Pulse> {
        self.0.pulse.clone()
    }
}
