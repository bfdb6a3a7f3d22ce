//! Replicated state, which is the same on every node and durable once acknowledged.

mod backup;
mod callers;
mod codec;
mod error;
mod handle;
mod hosted;
mod jobs;
mod log;
mod message;
mod metrics;
mod open;
mod snapshots;
mod state;
mod worker;

use std::collections::BTreeSet;
use std::fmt;
use std::future::IntoFuture;
use std::io;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use ringwright_replica::Fence;
pub use ringwright_replica::{Culprit, Failure, Obstacle, Status, Trust};
use tokio::sync::{oneshot, watch};
use tracing::Instrument;

pub use crate::error::Waiting;
use crate::error::list;
use crate::{BoxFuture, Node, Term};
pub use error::{ApplyError, OpenError};
pub(crate) use handle::{Handle, Parts, Prepared, prepare};
pub(crate) use hosted::Hosted;
pub(crate) use message::Message;
use state::DynMachine;
pub(crate) use state::RegistryState;
pub use state::{Checkpoint, Earlier, Machine, State, Storage, Stored};
pub(crate) use worker::Progress;

/// Default timeout of commands and reads. A sequencer that is lost is replaced in less than a second.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// Settings of a replica: see [`Node::replica`]. Await it to start the replica.
#[must_use]
#[derive(Debug)]
pub struct Replication<S> {
    /// The initial state.
    state: S,
    /// All that doesn't depend on the type of the state.
    settings: Settings,
}

#[derive(Debug)]
struct Settings {
    /// The node on whose ring the replica runs.
    node: Node,
    /// The replica's name, which is the same on all nodes.
    name: String,
    /// The replica's first voters; `None` if the replica follows the cluster's voters.
    among: Option<BTreeSet<u32>>,
    /// The directory of its files.
    directory: Option<PathBuf>,
    /// True if it is meant to have no files.
    in_memory: bool,
    /// The backup to take the initial state from.
    backup: Option<PathBuf>,
    /// The timeout of commands and reads.
    timeout: Duration,
}

impl Settings {
    fn start(
        self,
        state: Box<dyn DynMachine>,
    ) -> BoxFuture<'static, Result<Arc<Handle>, OpenError>> {
        let span = self.node.span.clone();
        let start = async move {
            if self.directory.is_none() && !self.in_memory {
                return Err(OpenError::NoDirectory);
            }
            let prepared = prepare(state, &self.name, self.directory, self.backup).await?;
            prepared.start(self.node, self.among, self.timeout).await
        };
        Box::pin(start.instrument(span))
    }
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
    /// `state` is a [`State`], or a [`Storage`] in [`Stored`]. It only matters when the replica is created: one node's then becomes that
    /// of all. A majority of the voters creates it.
    /// `docs/embedding/replicas.md` describes the guarantees and their cost.
    ///
    /// The state lives on the tokio runtime that awaits this call. Cancel safe: if the future is dropped, the replica is closed again.
    ///
    /// # Errors
    /// When awaited: an [`OpenError`], for example if there is no directory, or the replica runs already.
    pub fn replica<S: Machine>(&self, name: &str, state: S) -> Replication<S> {
        let settings = Settings {
            node: self.clone(),
            name: name.to_owned(),
            among: None,
            directory: self.directory.as_deref().map(Path::to_owned),
            in_memory: false,
            backup: None,
            timeout: TIMEOUT,
        };
        Replication { state, settings }
    }
}

impl<S: Machine> Replication<S> {
    /// Gives the replica *voters* of its own: a command is committed once a majority of them has stored it. These are the first ones, the
    /// same on all nodes; [`Replica::add`] and [`Replica::remove`] change them.
    ///
    /// Default: the cluster's voters, which [`Node::add_peer`] changes. For a node from a corosync.conf, the cluster's first voters are the
    /// nodelist, or the nodes given to [`Node::vote_among`]. If `among` is used on a node from a corosync.conf, the replica needs no
    /// cluster, but is only created once all of the replica's voters have opened it.
    pub fn among(mut self, nodes: impl IntoIterator<Item = u32>) -> Self {
        self.settings.among = Some(nodes.into_iter().collect());
        self
    }

    /// Stores the replica in this directory. Default: the node's, from [`Builder::store`](crate::Builder::store).
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        (self.settings.directory, self.settings.in_memory) =
            (Some(directory.as_ref().to_owned()), false);
        self
    }

    /// Keeps the replica in memory only. Acknowledged commands are then lost if a majority of the voters stops at the same time, and
    /// after that it takes all voters to go on.
    pub fn in_memory(mut self) -> Self {
        (self.settings.directory, self.settings.in_memory) = (None, true);
        self
    }

    /// Creates the replica from a [backup](Replica::backup), if it doesn't exist yet. Give this setting to all nodes, or at least to a
    /// majority: any majority without it could create an empty replica.
    ///
    /// The setting may stay in place. A node that has a log ignores it, and a node that joins a running replica gets that replica's state.
    /// If the file is missing, this node still joins a running replica, but keeps the others from creating one. The cluster's fencing tokens
    /// go on above those of the backup's cluster, even if the clocks are behind.
    pub fn restore(mut self, backup: impl AsRef<Path>) -> Self {
        self.settings.backup = Some(backup.as_ref().to_owned());
        self
    }

    /// Sets the timeout of commands and reads. Default: 5 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.settings.timeout = timeout;
        self
    }
}

impl<S: Machine> IntoFuture for Replication<S> {
    type Output = Result<Replica<S>, OpenError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        let started = self.settings.start(Box::new(self.state));
        Box::pin(async { started.await.map(Replica::typed) })
    }
}

/// A handle to this node's replica. Clones refer to the same one; it ends when the last is dropped.
pub struct Replica<S: Machine>(Arc<Handle>, PhantomData<fn() -> S>);

impl<S: Machine> Clone for Replica<S> {
    fn clone(&self) -> Self {
        Self::typed(Arc::clone(&self.0))
    }
}

impl<S: Machine> fmt::Debug for Replica<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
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
    /// Wraps the handle of a replica whose state is an `S`.
    fn typed(handle: Arc<Handle>) -> Self {
        Self(handle, PhantomData)
    }

    /// Applies a command on all replicas, once, and returns its reply when it is committed.
    ///
    /// If the future is dropped, the command is applied once or never, as after [`ApplyError::Unknown`]. Later commands aren't affected.
    ///
    /// # Errors
    /// [`ApplyError::Unavailable`] if it was not applied and never will be, [`ApplyError::Unknown`] if it may be. Both name the nodes
    /// that were awaited. [`ApplyError::effect`] tells the same for every error.
    pub async fn apply(&self, command: S::Command) -> Result<S::Reply, ApplyError> {
        self.issue(command, None).await
    }

    /// Like [`Replica::apply`], for a command that only a leader, or the owner of a shard, may issue. However late it arrives, it is never
    /// applied after the next owner's node has read or changed this replica.
    ///
    /// If the future is dropped, the command is applied once or never.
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
        let command = codec::encode(&command).ok_or(ApplyError::UnencodableCommand)?;
        let reply = self.0.apply(command, fence).await?;
        postcard::from_bytes(&reply).map_err(|_| ApplyError::UnencodableReply)
    }

    /// Reads the state once this node has every command that was acknowledged before, on any node. While nothing changes, this asks a
    /// majority at most every 8 ms on a voter near the sequencer, and never waits for a disk.
    ///
    /// Cancel safe. If the future is dropped, the closure may still run.
    ///
    /// # Errors
    /// [`ApplyError::Unavailable`] if no majority serves in time.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, ApplyError> {
        self.query(read, true).await
    }

    /// Reads this node's copy, which may lag behind.
    ///
    /// Cancel safe. If the future is dropped, the closure may still run.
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
    /// If the future is dropped, the change may still be made. The call may be repeated.
    ///
    /// # Errors
    /// [`ApplyError::Unknown`] if the change wasn't committed in time; it may be later. [`ApplyError::Refused`] if the replica has the
    /// cluster's voters, and this node isn't one: use [`Node::add_peer`].
    pub async fn add(&self, node: u32) -> Result<(), ApplyError> {
        self.0.change_voter(node, true).await
    }

    /// Removes a voter, for example because its machine is gone for good.
    ///
    /// If the future is dropped, the change may still be made. The call may be repeated.
    ///
    /// # Errors
    /// [`ApplyError::Unknown`] if the change wasn't committed in time; it may be later. [`ApplyError::Refused`] for the last voter, and
    /// for one of the cluster's if the replica has those: use [`Node::remove_peer`].
    pub async fn remove(&self, node: u32) -> Result<(), ApplyError> {
        self.0.change_voter(node, false).await
    }

    /// Goes on with these voters, after a majority is gone for good or too many logs are damaged. They take the most complete log on this
    /// ring. **Commands that only the missing logs had are lost**, and if the missing nodes still run elsewhere, so is all they do.
    ///
    /// If the future is dropped, the replica may still be forced; [`Replica::status`] shows its voters.
    ///
    /// # Errors
    /// [`ApplyError::Refused`] while a majority is there, or if one of the new voters isn't; [`ApplyError::Unknown`] after the timeout.
    pub async fn force(&self, voters: impl IntoIterator<Item = u32>) -> Result<Forced, ApplyError> {
        let (commands, shut_out) = self.0.force(voters.into_iter().collect()).await?;
        Ok(Forced { commands, shut_out })
    }

    /// Writes this node's copy to a file for [`Replication::restore`], while commands go on. Returns the number of commands in it. To
    /// include all that were acknowledged on other nodes, call [`Replica::read`] first. It waits while the replica has no state.
    ///
    /// If the future is dropped, the file may still be written. It is either complete or not there.
    ///
    /// # Errors
    /// If the snapshot or the file can't be written, or the replica ends. An earlier file at this path then stays as it is.
    pub async fn backup(&self, path: impl AsRef<Path>) -> io::Result<u64> {
        self.0.backup(path.as_ref().to_owned()).await
    }

    /// Returns the voters, who is awaited, how far each is, and what is wrong. Cancel safe.
    ///
    /// # Errors
    /// [`ApplyError::Ended`], with the reason.
    pub async fn status(&self) -> Result<Status, ApplyError> {
        self.0.status().await
    }

    /// Returns the [status](Replica::status) in the text format of Prometheus, as gauges whose names begin with `ringwright_replica_`.
    /// Cancel safe.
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
        let (reply, answer) = oneshot::channel();
        let query = move |state: Result<&dyn DynMachine, ApplyError>| {
            let result =
                state.map(|state| catch_unwind(AssertUnwindSafe(|| read(state.as_type()))));
            // The caller may be gone.
            let _ = reply.send(result);
        };
        self.0.query(Box::new(query), linearizable);
        let result = answer
            .await
            .map_err(|_| ApplyError::Ended(self.0.why_ended()))??;
        // The closure's panic belongs to its caller, not to the replica's task.
        Ok(result.unwrap_or_else(|panic| resume_unwind(panic)))
    }
}
