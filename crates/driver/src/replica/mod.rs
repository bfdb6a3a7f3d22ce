//! Replicated state, which is the same on every node and durable once acknowledged.

mod disk;
mod error;
mod parts;
mod task;

use std::collections::BTreeSet;
use std::fmt;
use std::future::IntoFuture;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;

use crate::Node;
pub use error::{ApplyError, OpenError};
use task::{ReplicaRequest, Ticket};

/// Maximum number of concurrent commands of one process; further ones wait.
const WAITING_MAX: usize = 4096;
/// Default timeout of commands and reads. After the loss of a node, the ring recovers in less than a second.
const TIMEOUT: Duration = Duration::from_secs(5);

/// State that is the same on every replica: a counter, a map, a queue.
///
/// To change commands or the state in a running cluster, only add variants at the end of an `enum`, and don't use them before all nodes
/// support them. A node that can't decode a command stops its replica, and keeps its stored state.
///
/// Values are encoded with postcard, which doesn't name fields. serde's `flatten`, `untagged`, `tag` and `skip_serializing_if` don't work
/// with it: such a command or initial state is refused, and such a later state isn't compacted.
pub trait State: Serialize + DeserializeOwned + Send + 'static {
    /// A change.
    type Command: Serialize + DeserializeOwned + Send;
    /// The reply to a change.
    type Reply: Serialize + DeserializeOwned + Send;

    /// Applies a command. The result must depend only on the state and the command: not on a clock, randomness or the node.
    ///
    /// A panic ends all replicas, and again after each restart, until the program is corrected. Return errors in the reply instead.
    fn apply(&mut self, command: Self::Command) -> Self::Reply;
}

/// Settings of a replica: see [`Node::replica`]. Await it to start the replica.
#[must_use]
#[derive(Debug)]
pub struct Replication<S> {
    node: Node,
    name: String,
    state: S,
    among: Option<BTreeSet<u32>>,
    directory: Option<PathBuf>,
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
    /// let counter = node.replica("hits", Counter::default()).store("/var/lib/app").await?;
    /// let now = counter.apply(1).await?;                   // answered once a majority has stored it
    /// let seen = counter.read(|it| it.total).await?;       // has every command acknowledged before, on any node
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// `state` is the initial state, the same on all nodes. `docs/REPLICAS.md` describes the guarantees and their cost.
    pub fn replica<S: State>(&self, name: &str, state: S) -> Replication<S> {
        Replication {
            node: self.clone(),
            name: name.to_owned(),
            state,
            among: None,
            directory: None,
            timeout: TIMEOUT,
        }
    }
}

impl<S: State> Replication<S> {
    /// Sets the nodes that store the state at the first start; a command is committed once a majority of them has stored it. Must be the
    /// same on all nodes. Default: the nodelist. Exclude nodes that don't run this program, such as those that run corosync. Later,
    /// [`Replica::add`] and [`Replica::remove`] change them.
    pub fn among(mut self, nodes: impl IntoIterator<Item = u32>) -> Self {
        self.among = Some(nodes.into_iter().collect());
        self
    }

    /// Stores the state in this directory. Default: memory. Then committed commands are lost if a majority of the nodes stops at the same
    /// time, and a restarted node only votes again with a majority of nodes that kept running, or with all nodes.
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        self.directory = Some(directory.as_ref().to_owned());
        self
    }

    /// Sets the timeout of commands and reads. Default: 5 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }
}

impl<S: State> IntoFuture for Replication<S> {
    type Output = Result<Replica<S>, OpenError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let timeout = self.timeout;
            let (requests, receiver) = mpsc::unbounded_channel();
            let (notify, changes) = watch::channel(0);
            task::start(self, receiver, notify).await?;
            Ok(Replica {
                requests,
                changes,
                waiting: Arc::new(Semaphore::new(WAITING_MAX)),
                timeout,
                state: PhantomData,
            })
        })
    }
}

/// A handle to this node's replica. Clones refer to the same one; it ends when the last is dropped.
pub struct Replica<S: State> {
    requests: mpsc::UnboundedSender<ReplicaRequest<S>>,
    changes: watch::Receiver<u64>,
    waiting: Arc<Semaphore>,
    timeout: Duration,
    state: PhantomData<fn() -> S>,
}

impl<S: State> Clone for Replica<S> {
    fn clone(&self) -> Self {
        Self {
            requests: self.requests.clone(),
            changes: self.changes.clone(),
            waiting: Arc::clone(&self.waiting),
            timeout: self.timeout,
            state: PhantomData,
        }
    }
}

impl<S: State> fmt::Debug for Replica<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica").finish_non_exhaustive()
    }
}

impl<S: State> Replica<S> {
    /// Applies a command on all replicas, once, and returns its reply when it is committed.
    ///
    /// # Errors
    /// [`ApplyError::Unavailable`] if it was not applied and never will be, [`ApplyError::Unknown`] if it may be.
    pub async fn apply(&self, command: S::Command) -> Result<S::Reply, ApplyError> {
        let command = task::encode(&command).ok_or(ApplyError::Unreadable)?;
        // The semaphore is never closed.
        let _permit = self.waiting.acquire().await;
        let ticket = Ticket::new();
        let (reply, mut answer) = oneshot::channel();
        self.request(ReplicaRequest::Apply {
            ticket,
            command,
            reply,
        })?;
        let Ok(reply) = timeout(self.timeout, &mut answer).await else {
            let (withdrawn, answer) = oneshot::channel();
            self.request(ReplicaRequest::Withdraw { ticket, withdrawn })?;
            return Err(answer.await.unwrap_or(ApplyError::Ended));
        };
        let reply = reply.map_err(|_| ApplyError::Ended)?;
        postcard::from_bytes(&reply).map_err(|_| ApplyError::Unreadable)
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
        let seen = timeout(self.timeout, self.query(read, true)).await;
        seen.unwrap_or(Err(ApplyError::Unavailable))
    }

    /// Reads this node's copy, which may lag behind.
    ///
    /// # Errors
    /// [`ApplyError::Ended`] if the node has ended.
    pub async fn peek<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, ApplyError> {
        self.query(read, false).await
    }

    /// Adds a node to those that store the state. It must already run this program. Does nothing if it is a replica.
    ///
    /// # Errors
    /// [`ApplyError::Unknown`] if the change wasn't committed in time. It may be later.
    pub async fn add(&self, node: u32) -> Result<(), ApplyError> {
        self.change_replica(node, true).await
    }

    /// Removes a node from those that store the state, for example because its machine is gone for good.
    ///
    /// # Errors
    /// [`ApplyError::Unknown`] if the change wasn't committed in time. It may be later.
    pub async fn remove(&self, node: u32) -> Result<(), ApplyError> {
        self.change_replica(node, false).await
    }

    async fn change_replica(&self, node: u32, is_replica: bool) -> Result<(), ApplyError> {
        let (done, committed) = oneshot::channel();
        self.request(ReplicaRequest::ChangeReplica {
            node,
            is_replica,
            done,
        })?;
        let committed = timeout(self.timeout, committed).await;
        let committed = committed.map_err(|_| ApplyError::Unknown)?;
        committed.map_err(|_| ApplyError::Ended)
    }

    /// Returns a receiver that is notified of every change of this node's copy.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changes.clone()
    }

    async fn query<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
        linearizable: bool,
    ) -> Result<T, ApplyError> {
        let (reply, answer) = oneshot::channel();
        let query = move |state: &S| {
            // The caller may be gone.
            let _ = reply.send(catch_unwind(AssertUnwindSafe(|| read(state))));
        };
        self.request(ReplicaRequest::Query {
            query: Box::new(query),
            linearizable,
        })?;
        let answer = answer.await.map_err(|_| ApplyError::Ended)?;
        // The closure's panic belongs to its caller, not to the replica's task.
        Ok(answer.unwrap_or_else(|panic| resume_unwind(panic)))
    }

    fn request(&self, request: ReplicaRequest<S>) -> Result<(), ApplyError> {
        self.requests.send(request).map_err(|_| ApplyError::Ended)
    }
}
