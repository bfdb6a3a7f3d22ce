//! The cluster above the ring: its agreed list of peers, its members, leaders and shards.
//!
//! A replica of its own keeps the [`Registry`], and a task runs this process's [`Member`](ringwright_cluster::Member) beside it.

mod assignment;
mod error;
mod leadership;
mod peers;
mod task;
mod term;
mod view;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ringwright_cluster::{Command, Offer, Profile, Refusal, Registry};
use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};
use tracing::Instrument;

pub use assignment::{Assigning, Assignment};
pub use error::ClusterError;
pub use leadership::{Leader, Leadership};
pub use ringwright_cluster::Owner;
pub use term::Term;
pub use view::Members;

use crate::directory::{Directory, KeyChange};
use crate::replica::{self, OpenError, Prepared, Replica, State};
use crate::{BoxFuture, Node, host};
use task::{Published, Request, Task};

/// The most bytes of a node's own data.
pub(crate) const DATA_MAX: usize = 1024;
/// The name of the registry's replica.
const NAME: &str = "ringwright.cluster";
/// Requests that wait for the task.
const REQUESTS_MAX: usize = 64;

#[derive(Serialize, Deserialize)]
pub(crate) struct Shared(Arc<Registry>);

impl State for Shared {
    type Command = Command;
    type Reply = Result<(), Refusal>;

    fn apply(&mut self, command: Command) -> Self::Reply {
        Arc::make_mut(&mut self.0).apply(command)
    }
}

/// A node's way to its cluster. When it is dropped, the node gives up what it owns.
#[derive(Debug)]
pub(crate) struct Handle {
    registry: Replica<Shared>,
    requests: mpsc::Sender<Request>,
    published: Published,
    /// `None` if a file says where the peers are, and has the key.
    key_changes: Option<mpsc::Sender<KeyChange>>,
}

/// Opens the registry's files. These are the voters at the first start.
pub(crate) async fn prepare(
    voters: VecMap<u32, String>,
    directory: Option<PathBuf>,
) -> Result<Prepared, OpenError> {
    let state = Shared(Arc::new(Registry::new(voters)));
    replica::prepare(Box::new(state), NAME, directory, None).await
}

/// Starts the tasks. Their node has no handle, so they don't keep it from leaving.
pub(crate) async fn start(
    node: &Node,
    prepared: Prepared,
    profile: Profile,
    directory: Option<Directory>,
) -> Result<Handle, OpenError> {
    let inner = node.apart();
    let is_built = directory.is_some();
    inner.ties.follow(&profile.listed);
    if is_built {
        node.ties.follow(&profile.listed);
    }
    let registry = prepared
        .start(inner.clone(), None, replica::TIMEOUT)
        .await?;
    let registry = Replica::typed(registry);
    let (requests, inbox) = mpsc::channel(REQUESTS_MAX);
    let (task, published) = Task::new(inner.clone(), node.ties.clone(), registry.clone(), profile);
    host::spawn(task.run(inbox));
    let key_changes = directory.map(|directory| {
        let (sender, changes) = mpsc::channel(1);
        host::spawn(directory.run(inner, published.agreed.clone(), changes));
        sender
    });
    Ok(Handle {
        registry,
        requests,
        published,
        key_changes,
    })
}

impl Handle {
    pub(crate) fn is_built(&self) -> bool {
        self.key_changes.is_some()
    }

    fn ended(&self) -> ClusterError {
        ClusterError::Ended(
            self.published
                .end
                .get()
                .map_or("its task was ended", String::as_str)
                .into(),
        )
    }

    async fn ask<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> Request,
    ) -> Result<T, ClusterError> {
        let (reply, answer) = oneshot::channel();
        // If the task has ended, so has the answer.
        let _ = self.requests.send(request(reply)).await;
        answer.await.map_err(|_| self.ended())
    }

    fn offer<'a>(
        &'a self,
        group: &'a str,
        offer: Option<(Offer, Duration)>,
    ) -> BoxFuture<'a, Result<(), ClusterError>> {
        Box::pin(async move {
            self.ask(|reply| Request::Offer(group.into(), offer, reply))
                .await?
        })
    }

    fn apply(&self, command: Command) -> BoxFuture<'_, Result<(), ClusterError>> {
        Box::pin(async move {
            let reply = self.registry.apply(command).await?;
            reply.map_err(|refusal| ClusterError::Refused(refusal.to_string()))
        })
    }

    /// Waits for a change of something that the task publishes.
    async fn changed<T>(&self, watched: &mut watch::Receiver<T>) -> Result<(), ClusterError> {
        watched.changed().await.map_err(|_| self.ended())
    }

    /// Gives up all that this node owns, and tells the others if that is quick.
    pub(crate) async fn leave(&self) {
        // The task ends without a reply.
        let _ = self.ask(Request::Leave).await;
    }
}

impl Node {
    /// Returns the way to the cluster. A node that wasn't built joins it now, with its nodelist as the first voters.
    pub(crate) async fn cluster(&self) -> Result<&Handle, ClusterError> {
        match self.cluster.get() {
            Some(cluster) => Ok(cluster),
            None => self.join_cluster(None).await,
        }
    }

    fn join_cluster(
        &self,
        voters: Option<BTreeSet<u32>>,
    ) -> BoxFuture<'_, Result<&Handle, ClusterError>> {
        let join = async move {
            self.until(|_| true).await?;
            let listed = match voters {
                Some(voters) => voters,
                None => {
                    self.query(|node| node.config().nodes().iter().map(|it| it.id.0).collect())
                        .await?
                }
            };
            let voters = listed.iter().map(|id| (*id, String::new())).collect();
            let prepared = prepare(voters, self.directory.as_deref().map(Into::into)).await?;
            let profile = Profile {
                listed,
                ..Profile::default()
            };
            Ok(start(self, prepared, profile, None).await?)
        };
        Box::pin(
            self.cluster
                .get_or_try_init(|| join.instrument(self.span.clone())),
        )
    }

    /// Names the first voters of a node that runs from a corosync.conf. Call it before [`Node::lead`] and its like if some nodes of the
    /// file don't run this program, and on voters that make none of those calls. Default: the nodelist.
    ///
    /// # Errors
    /// If the node has its voters already, or its directory can't be used.
    pub async fn vote_among(
        &self,
        voters: impl IntoIterator<Item = u32>,
    ) -> Result<(), ClusterError> {
        let voters: BTreeSet<u32> = voters.into_iter().collect();
        if self.cluster.initialized() || voters.is_empty() {
            return Err(ClusterError::Refused(
                "`vote_among` needs a voter, and a node that has none yet".into(),
            ));
        }
        self.join_cluster(Some(voters)).await.map(drop)
    }
}
