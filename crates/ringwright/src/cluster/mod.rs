//! The program's API for the cluster above the ring: its agreed list of peers, its members, leaders and shards.
//!
//! The sans-IO node keeps the [`Registry`], which is the replicated state behind all of these, and renews this process's lease. This module
//! has the program's handles, and the `Publisher`, through which the event loop updates them.

mod assignment;
mod candidacy;
mod error;
mod guard;
mod leadership;
mod peers;
mod publisher;
mod view;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ringwright_cluster::{Candidacy, Command, Profile, Registry, ReplicaChange};
use ringwright_map::VecMap;
use ringwright_runtime::{BoxFuture, host, watch};
use ringwright_stack::coordination::{Input, ReplicaId, Start};
use tokio::sync::{mpsc, oneshot};
use tracing::Instrument;

pub use assignment::{Assigning, Assignment};
pub use error::ClusterError;
pub use guard::LeaseGuard;
pub use leadership::{Leader, Leadership};
pub(crate) use publisher::Publisher;
pub use ringwright_cluster::Owner;
pub use view::Members;

use crate::directory::{KeyChange, PeerDirectory};
use crate::replica::{self, OpenError, Parts, PreparedReplica, RegistryState};
use crate::{CoordinationRequest, Node};
use candidacy::{Candidacies, CandidacyHandle};
use publisher::PublishedChannels;

/// The maximum length of a node's own data, in bytes.
pub(crate) const DATA_MAX: usize = 1024;
/// The name of the replica that holds the registry.
const NAME: &str = "ringwright.cluster";

/// The state behind a [`Node`]'s methods for peers, leaders and shards.
#[derive(Debug)]
pub(crate) struct Handle {
    /// The replica that holds the registry. Commands that change peers or hand over a leadership go to it.
    pub(crate) registry: replica::Handle,
    /// The channels through which the event loop publishes the cluster's state.
    published: PublishedChannels,
    /// The program's leaderships and assignments.
    candidacies: Candidacies,
    /// Sends new keys to the peer directory's task, which ends when this sender is dropped. It is `None` on a node whose addresses and key
    /// come from a corosync.conf.
    key_changes: Option<mpsc::Sender<KeyChange>>,
}

/// Opens the registry's files. `voters` are only used at the first start, when the files are empty.
pub(crate) async fn prepare(
    voters: VecMap<u32, String>,
    directory: Option<PathBuf>,
) -> Result<PreparedReplica, OpenError> {
    let state = RegistryState(Arc::new(Registry::new(voters)));
    replica::prepare(Box::new(state), NAME, directory, None, Vec::new()).await
}

/// Starts the registry's replica and the peer directory on a node. The caller has to start the heartbeats, on the program's runtime.
pub(crate) fn start(
    node: &Node,
    prepared: PreparedReplica,
    profile: Profile,
    directory: Option<PeerDirectory>,
) -> Handle {
    let parts = prepared.into_parts(
        node,
        ReplicaId::REGISTRY,
        profile.listed.clone(),
        replica::TIMEOUT,
    );
    let Parts {
        handle,
        hosted,
        open,
        registry,
    } = parts;
    let key = watch::Sender::new(profile.key);
    let (senders, published) = Publisher::new(node, key.subscribe());
    let start = Start {
        replica: open,
        registry: registry.expect("the state is a registry"),
        nonce: host::unique(),
        since_1970: host::since_1970(),
        listening_time: directory
            .as_ref()
            .map_or(Duration::ZERO, |it| it.listening_time(profile.listed.len())),
        hang_timeout: node.heartbeat.timeout(),
        profile,
    };
    let input = Input::Start(Box::new(start));
    node.coordinate(CoordinationRequest::Start(Box::new(senders), hosted, input));
    if let Some(path) = node.runtime.directory() {
        host::spawn(replica::sweep(path.into(), published.view.clone()));
    }
    let key_changes = directory.map(|directory| {
        let (sender, changes) = mpsc::channel(1);
        host::spawn(directory.run(node.without_cluster(), published.view.clone(), changes, key));
        sender
    });
    Handle {
        registry: handle,
        published,
        candidacies: Candidacies::default(),
        key_changes,
    }
}

impl Handle {
    /// Returns true if the node was started by a [`Builder`](crate::Builder).
    pub(crate) fn is_built(&self) -> bool {
        self.key_changes.is_some()
    }

    fn ended(&self) -> ClusterError {
        ClusterError::Ended(self.registry.why_ended())
    }

    /// Fails if the cluster has ended on this node.
    fn check(&self) -> Result<(), ClusterError> {
        self.registry
            .end()
            .map_or(Ok(()), |why| Err(ClusterError::Ended(why)))
    }

    /// Makes this node a candidate for a leadership or an assignment.
    fn become_candidate(
        &self,
        node: &Node,
        group: String,
        candidacy_request: Candidacy,
        grace: Duration,
    ) -> Result<Arc<CandidacyHandle>, ClusterError> {
        self.check()?;
        Ok(self
            .candidacies
            .submit(node, group, candidacy_request, grace)?)
    }

    /// Ends a candidacy, and waits until its lease guards have become invalid.
    fn resign<'a>(
        &'a self,
        candidacy: &'a CandidacyHandle,
    ) -> BoxFuture<'a, Result<(), ClusterError>> {
        Box::pin(async move {
            candidacy.resign();
            candidacy.node.flush().await;
            self.check()
        })
    }

    /// Applies a command to the registry, and waits for the result.
    fn apply(&self, command: Command) -> BoxFuture<'_, Result<(), ClusterError>> {
        Box::pin(async move {
            let command =
                postcard::to_allocvec(&command).expect("serialization to a vector never fails");
            let reply = self.registry.apply(command, None).await;
            let reply =
                postcard::from_bytes::<Result<(), _>>(&reply.map_err(ClusterError::of_registry)?);
            reply
                .expect("this node has encoded the reply")
                .map_err(ClusterError::of_refusal)
        })
    }

    /// Waits for a change of something that the node publishes.
    async fn changed<T>(&self, watched: &mut watch::Receiver<T>) -> Result<(), ClusterError> {
        watched.changed().await.map_err(|_| self.ended())
    }
}

impl Node {
    /// **Deletes a replica with all its data, on all nodes.** Call it on one node. Nothing happens if the cluster has no such replica.
    ///
    /// Open handles end with [`Ended::Deleted`](crate::Ended::Deleted), and each node removes its files as soon as it learns of the
    /// deletion. Files outside the node's directory stay until the name is opened again. The program has to remove the database of a
    /// [`Storage`](crate::replica::Storage) itself. Opening the name again creates a new replica, in a new epoch.
    ///
    /// If the future is dropped, the replica is deleted everywhere or nowhere.
    ///
    /// # Errors
    ///
    /// [`ClusterError::Unavailable`] without a majority. [`ClusterError::Unknown`] if the voters don't confirm the deletion within 5 s.
    pub async fn delete_replica(&self, name: &str) -> Result<(), ClusterError> {
        self.cluster()
            .await?
            .apply(Command::Replica(name.into(), ReplicaChange::Delete))
            .await?;
        // The program may open the name again at once, so this node's replica must have ended.
        self.flush().await;
        Ok(())
    }

    /// Returns false if this replica doesn't exist, and the cluster is known to have no room for another replica.
    pub(crate) fn has_room_for_replica(&self, name: &str) -> bool {
        self.cluster.get().is_none_or(|cluster| {
            let view = cluster.published.view.borrow();
            !view.registry.replicas().is_full() || view.registry.replicas().get(name).is_some()
        })
    }

    /// Returns the histories of the deleted replicas with this name, as far as this node knows.
    pub(crate) fn deleted_histories(&self, name: &str) -> Vec<u64> {
        let Some(cluster) = self.cluster.get() else {
            return Vec::new();
        };
        let view = cluster.published.view.borrow();
        view.registry
            .replicas()
            .deleted()
            .iter()
            .filter(|it| it.0 == name)
            .map(|it| it.1)
            .collect()
    }

    /// Waits until the program can see the effects of all earlier requests.
    pub(crate) async fn flush(&self) {
        let (sender, flushed) = oneshot::channel();
        self.coordinate(CoordinationRequest::Flush(sender));
        // The event loop answers by dropping the sender.
        let _ = flushed.await;
    }

    /// Returns the handle to the cluster. A node from a corosync.conf joins the cluster at the first call, with its nodelist as the first
    /// voters.
    pub(crate) async fn cluster(&self) -> Result<&Handle, ClusterError> {
        match self.cluster.get() {
            Some(cluster) => Ok(cluster),
            None => self.join_cluster(None).await,
        }
    }

    /// Opens the registry and starts the cluster, unless another call has done so. `voters` replaces the nodelist as the first voters.
    pub(crate) fn join_cluster(
        &self,
        voters: Option<BTreeSet<u32>>,
    ) -> BoxFuture<'_, Result<&Handle, ClusterError>> {
        let join = async move {
            let nodelist = self
                .runtime
                .nodelist()
                .await
                .map_err(ClusterError::of_node)?;
            let listed = voters.unwrap_or(nodelist);
            let voters = listed.iter().map(|id| (*id, String::new())).collect();
            let prepared = prepare(voters, self.runtime.directory().map(Into::into)).await;
            let prepared = prepared.map_err(ClusterError::of_opening)?;
            let profile = Profile {
                listed,
                founds_by_itself: true,
                ..Profile::default()
            };
            // Nothing is awaited from here on, so a dropped future never leaves a cluster without its handle.
            let handle = start(self, prepared, profile, None);
            self.heartbeat.start(self.coordination.clone());
            Ok(handle)
        };
        Box::pin(
            self.cluster
                .get_or_try_init(|| join.instrument(self.span.clone())),
        )
    }
}
