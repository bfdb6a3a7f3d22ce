//! Replicated state: a state machine that is the same on every node, and that loses no acknowledged
//! command while a majority of the disks survives.
//!
//! Implement [`StateMachine`] for a type in memory, or [`Storage`] for a database of your own. Then
//! open a [`Replica`] with [`ReplicatedNode::replica`], which has an example.

mod apply;
mod backup;
mod callers;
mod changes;
mod codec;
mod digest;
mod error;
mod handle;
mod hosted;
mod jobs;
mod log;
mod message;
pub(crate) mod metrics;
mod open;
mod recovery;
mod remote;
mod snapshots;
mod state;
mod threads;
mod worker;

use std::future::IntoFuture;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

pub(super) use ringwright_replica::{NotReady, RequestId, Status, UnavailabilityReason};
use ringwright_runtime::{BoxFuture, host, observer, watch};
use tokio::sync::oneshot;
use tracing::Instrument;

use crate::Ended;
use crate::replication::ReplicatedNode;
pub use apply::Apply;
pub use changes::{Change, Changes};
pub use error::{ApplyError, ChangesError, OpenError, ReadError};
pub(crate) use handle::{Handle, Parts, PreparedReplica, prepare};
pub(crate) use hosted::HostedReplica;
pub(crate) use message::Message;
#[cfg(feature = "admin")]
pub(crate) use open::log_path;
pub use recovery::Recovery;
pub(crate) use remote::{Remote, Replicas};
use state::DynMachine;
pub(crate) use state::RegistryState;
pub use state::{Checkpoint, Machine, OldSnapshot, StateMachine, Storage, WithStorage};
pub(crate) use worker::Progress;

/// The default timeout of commands and reads. It is ample, because a lost sequencer (the node that
/// orders the commands) is replaced in less than a second.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// The default of [`ReplicaBuilder::history`].
const HISTORY_BYTES: usize = 4 << 20;

/// The settings of a replica; see [`ReplicatedNode::replica`]. Await this value to start the
/// replica.
#[must_use]
#[derive(Debug)]
pub struct ReplicaBuilder<S> {
    /// The initial state.
    state: S,
    /// The settings that don't depend on the type of the state.
    settings: Settings,
}

/// The settings of a replica that don't depend on the type of its state.
#[derive(Debug)]
struct Settings {
    /// The node on whose ring the replica runs.
    node: ReplicatedNode,
    /// The replica's name, which is the same on all nodes.
    name: String,
    /// True if the program has asked for a replica without files.
    in_memory: bool,
    /// The backup to take the initial state from.
    backup: Option<PathBuf>,
    /// The timeout of commands and reads.
    timeout: Duration,
    /// How many bytes of changes are kept for readers.
    history_bytes: usize,
    /// True if this node answers reads under a lease.
    uses_read_leases: bool,
}

impl Settings {
    /// Opens the replica's files and starts it. This isn't generic, so that it is only compiled
    /// once.
    fn start(
        self,
        state: Box<dyn DynMachine>,
    ) -> BoxFuture<'static, Result<Arc<Handle>, OpenError>> {
        let span = self.node.span.clone();
        let start = async move {
            let directory = match self.node.runtime.directory() {
                _ if self.in_memory => None,
                Some(directory) => Some(directory.to_owned()),
                None => return Err(OpenError::NoDirectory),
            };
            if self.node.replicas.is_running(&self.name) {
                return Err(OpenError::AlreadyOpen);
            }
            let mut prepared = prepare(state, &self.name, directory, self.backup).await?;
            prepared.history_bytes = self.history_bytes;
            prepared.uses_read_leases = self.uses_read_leases;
            prepared.start(self.node, self.timeout).await
        };
        Box::pin(start.instrument(span))
    }
}

impl ReplicatedNode {
    /// Declares the replicated state called `name`, and starts this node's replica of it.
    ///
    /// Declare each replica once, right after the node's start, and on every node. It has the
    /// cluster's voters, and runs until the node ends. If a later release no longer declares it,
    /// its files are kept, and the cluster [keeps the
    /// disks](crate::ReadinessError::NeedsEarlierDisk) that it needs.
    ///
    /// ```
    /// use ringwright::replication::StateMachine;
    /// use serde::{Deserialize, Serialize};
    ///
    /// #[derive(Default, Serialize, Deserialize)]
    /// struct Counter { total: u64 }
    ///
    /// impl StateMachine for Counter {
    ///     type Command = u64;
    ///     type Reply = u64;
    ///     fn apply(&mut self, more: u64) -> u64 { self.total += more; self.total }
    /// }
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let socket = std::net::UdpSocket::bind("127.0.0.1:0")?;
    /// # let node = ringwright::Node::builder(1).replication().peers([(1, socket.local_addr()?)]).socket(socket).clear_text().start().await?;
    /// // Without `in_memory`, the replica is stored in the node's directory.
    /// let counter = node.replica("hits", Counter::default()).in_memory().await?;
    /// assert_eq!(counter.apply(2).await?, 2); // Returns once a majority has the command.
    /// assert_eq!(counter.read(|state| state.total).await?, 2); // Sees every acknowledged command, from any node.
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// `state` is a [`StateMachine`], or a [`Storage`] wrapped in [`WithStorage`]. Its value only
    /// matters when the replica is first created, which needs a majority of the voters: one node's
    /// initial state then becomes the state of all nodes. `docs/embedding/replicas.md` describes
    /// the guarantees and their cost.
    ///
    /// The state lives on the tokio runtime that awaits this call. Cancel safe: if the future is
    /// dropped, the replica isn't running.
    ///
    /// # Errors
    ///
    /// When awaited: an [`OpenError`], for example if there is no directory, or if the replica is
    /// already running.
    pub fn replica<S: Machine>(&self, name: &str, state: S) -> ReplicaBuilder<S> {
        let settings = Settings {
            node: self.clone(),
            name: name.to_owned(),
            in_memory: false,
            backup: None,
            timeout: TIMEOUT,
            history_bytes: HISTORY_BYTES,
            uses_read_leases: false,
        };
        ReplicaBuilder { state, settings }
    }
}

impl<S: Machine> ReplicaBuilder<S> {
    /// Keeps the replica in memory only. Acknowledged commands are then lost if a majority of the
    /// voters stops at the same time. After such a loss, the replica only resumes when all voters
    /// are present.
    pub fn in_memory(mut self) -> Self {
        self.settings.in_memory = true;
        self
    }

    /// Creates the replica from a [backup](Replica::backup), if it doesn't exist yet. Give this
    /// setting to all nodes, or at least to a majority, because any majority without it could
    /// create an empty replica.
    ///
    /// The setting may stay in place afterwards. A node that has a log ignores it, and a node that
    /// joins a running replica gets that replica's state. If the file is missing, this node still
    /// joins a running replica, but keeps the other nodes from creating a new one. After a restore,
    /// fencing tokens continue above the tokens of the backup's cluster, even if the clocks are
    /// behind.
    ///
    /// A restore begins a new [epoch](Status::epoch). The backup of a replica with another name is
    /// refused, and a [`Storage`] must be empty.
    pub fn restore(mut self, backup: impl AsRef<Path>) -> Self {
        self.settings.backup = Some(backup.as_ref().to_owned());
        self
    }

    /// Sets the timeout of commands and reads. Default: 5 s.
    ///
    /// Commands are [refused](ApplyError::Overloaded) while the commands before them need half of
    /// this time, or a tenth under a lasting load.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.settings.timeout = timeout;
        self
    }

    /// Lets this node answer most [reads](Replica::read) from its own copy, under a lease of 20 ms.
    /// While the state doesn't change, a voter that is close to the sequencer then asks a majority
    /// at most every 8 ms. Each node chooses for itself. Default: every read asks a majority.
    ///
    /// **Reads then depend on clocks.** If this node's clock stops, as it may in a paused virtual
    /// machine, or the rates of two clocks differ by more than a tenth, a read may miss
    /// acknowledged commands. A slow node with a lease also delays each command by up to 20 ms.
    pub fn read_leases(mut self) -> Self {
        self.settings.uses_read_leases = true;
        self
    }

    /// Sets how many bytes of the latest commands and replies this node keeps in memory for
    /// [`Replica::changes`]. Each change counts 80 bytes more than its encoded size, and the last
    /// change is always kept. Default: 4 MiB.
    pub fn history(mut self, bytes: usize) -> Self {
        self.settings.history_bytes = bytes;
        self
    }
}

impl<S: Machine> IntoFuture for ReplicaBuilder<S> {
    type Output = Result<Replica<S>, OpenError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        let started = self.settings.start(Box::new(self.state));
        Box::pin(async { started.await.map(Replica::typed) })
    }
}

/// A handle to this node's replica; see [`ReplicatedNode::replica`], which has an example. Clones
/// refer to the same replica, which runs until its node ends, even without a handle.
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

impl<S: Machine> Replica<S> {
    /// Wraps the handle of a replica whose state is an `S`.
    fn typed(handle: Arc<Handle>) -> Self {
        Self(handle, PhantomData)
    }

    /// Applies a command on all replicas, exactly once, and returns its reply when it is committed.
    /// Await the result, after adding a [guard](Apply::guard) or a [request id](Apply::request_id)
    /// if the command needs them.
    ///
    /// If the future is dropped, the command is applied once or never, as after
    /// [`ApplyError::Unknown`]. Later commands aren't affected.
    ///
    /// # Errors
    ///
    /// [`ApplyError::Unavailable`] if the command was not applied and never will be, and
    /// [`ApplyError::Unknown`] if it may be. Both name the nodes that the replica was waiting for.
    /// [`ApplyError::Overloaded`] if too many commands wait already, and [`ApplyError::TooLong`] if
    /// the encoded command has more than 16 MiB.
    /// For any error, [`ApplyError::effect`] tells whether the command was applied.
    #[track_caller]
    pub fn apply(&self, command: S::Command) -> Apply<'_, S> {
        Apply::new(&self.0, command)
    }

    /// Returns a new id for [`Apply::request_id`]. This costs as much as a [read](Replica::read).
    /// Cancel safe.
    ///
    /// # Errors
    ///
    /// [`ReadError::Unavailable`] if no majority is available in time.
    pub async fn request_id(&self) -> Result<RequestId, ReadError> {
        let (index, ()) = self.read_indexed(|_| ()).await?;
        Ok(RequestId::new(index, host::unique()))
    }

    /// Reads the state linearizably: the closure runs once this node has applied every command that
    /// was acknowledged before the call, on any node.
    ///
    /// A read never waits for a disk. It asks a majority, in a round trip that concurrent reads
    /// share, and so it relies on no clock. [`ReplicaBuilder::read_leases`] saves most of these
    /// round trips.
    ///
    /// Cancel safe. If the future is dropped, the closure may still run.
    ///
    /// # Errors
    ///
    /// [`ReadError::Unavailable`] if no majority is available in time.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, ReadError> {
        Ok(self.query(read, true).await?.1)
    }

    /// Like [`Replica::read`], but also returns the index of the last command that the closure has
    /// seen. [`Replica::changes`] continues from that index.
    ///
    /// # Errors
    ///
    /// [`ReadError::Unavailable`] if no majority is available in time.
    pub async fn read_indexed<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<(u64, T), ReadError> {
        self.query(read, true).await
    }

    /// Returns a reader of the commands after the index `after`, with their replies, in order and
    /// without gaps. An index means the same on all nodes, so a reader may continue on another
    /// node. The index may also lie ahead of this node's copy.
    ///
    /// Each node keeps the [latest changes](ReplicaBuilder::history) in memory. A slow reader
    /// delays nothing: it gets [`ChangesError::Behind`] instead. The reader doesn't keep the node
    /// running.
    #[must_use]
    pub fn changes(&self, after: u64) -> Changes<S> {
        Changes::new(self.0.history.clone(), after)
    }

    /// Reads this node's copy of the state without asking other nodes. The copy may lag behind, but
    /// never goes back within an [epoch](Status::epoch). For that, a replica that has just been
    /// opened must catch up with a majority once.
    ///
    /// Cancel safe. If the future is dropped, the closure may still run.
    ///
    /// # Errors
    ///
    /// [`ReadError::Unavailable`] if the copy hasn't caught up since it was opened or replaced.
    pub async fn read_local<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, ReadError> {
        Ok(self.query(read, false).await?.1)
    }

    /// Returns the calls with which an operator repairs a replica that has stalled or diverged.
    pub fn recovery(&self) -> Recovery<'_> {
        Recovery(&self.0)
    }

    /// Writes the state to a file for [`ReplicaBuilder::restore`], without stopping commands. The
    /// backup has every command that was acknowledged before the call, on any node, and names its
    /// cluster and its replica. Returns the index of its last command.
    ///
    /// If the future is dropped, the file may still be written; it is either complete or absent.
    ///
    /// # Errors
    ///
    /// Fails without a majority, because this node can't know then that it has everything. Also
    /// fails if this node's state is stuck or [in doubt](Status::is_in_doubt), if a file can't be
    /// written, or if the replica ends. An earlier file at this path is left as it was.
    pub async fn backup(&self, path: impl AsRef<Path>) -> io::Result<u64> {
        self.0.backup(path.as_ref().to_owned()).await
    }

    /// Returns the replica's status: its voters, how far each has got, which nodes it is waiting
    /// for, and any problems. Cancel safe.
    ///
    /// # Errors
    ///
    /// If the replica has ended.
    pub async fn status(&self) -> Result<Status, Ended> {
        self.0.status().await
    }

    /// Returns the [status](Replica::status) and the latencies in the text format of Prometheus.
    /// [`ReplicatedNode::metrics`] covers all replicas on one page. Cancel safe.
    ///
    /// # Errors
    /// If the replica has ended.
    pub async fn metrics(&self) -> Result<String, Ended> {
        Ok(metrics::page(&[self.0.reading(self.status().await?)]))
    }

    /// Returns a receiver that is notified whenever this node's copy changes. Its value only rises,
    /// and is the index of the copy's last command. [`Replica::changes`] tells what has changed.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.0.changes.clone()
    }

    /// Runs a closure on the state, after a linearizable read barrier or at once. Also returns the
    /// index of the state's last command.
    async fn query<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
        linearizable: bool,
    ) -> Result<(u64, T), ReadError> {
        // An `async fn` can't know its caller, but the name of a closure's type shows its function.
        let caller = std::any::type_name_of_val(&read);
        let (reply, answer) = oneshot::channel();
        let query = move |state: Result<(u64, &dyn DynMachine), ReadError>| {
            let result = state.map(|(index, state)| {
                observer::catch_panic(AssertUnwindSafe(|| (index, read(state.as_type()))))
            });
            // The caller may be gone.
            let _ = reply.send(result);
        };
        self.0.query(Box::new(query), linearizable);
        let result = answer.await.map_err(|_| self.0.why_ended())??;
        // The state may change between this read and whatever the program does about it.
        if linearizable
            && let Some(time) =
                observer::mark_call("after a read in", &caller.trim_end_matches("::{{closure}}"))
        {
            tokio::time::sleep(time).await;
        }
        // A panic of the closure is passed on to its caller, so that it doesn't end the replica's
        // task.
        Ok(result.unwrap_or_else(|panic| resume_unwind(panic)))
    }
}
