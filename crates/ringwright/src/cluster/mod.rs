//! The cluster above the ring: its agreed list of peers, its members, leaders and shards.
//!
//! The sans-IO node keeps the [`Registry`] and this process's lease. This module has the program's handles to them.

mod assignment;
mod candidacy;
mod error;
mod leadership;
mod peers;
mod publisher;
mod term;
mod view;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ringwright_cluster::{Command, Offer, Profile, Registry};
use ringwright_map::VecMap;
use ringwright_node::coordination::{Input, ReplicaId, Start};
use tokio::sync::{mpsc, oneshot, watch};
use tracing::Instrument;

pub use assignment::{Assigning, Assignment};
pub use error::ClusterError;
pub use leadership::{Leader, Leadership};
pub(crate) use publisher::Publisher;
pub use ringwright_cluster::Owner;
pub use term::Term;
pub use view::Members;

use crate::directory::{Directory, KeyChange};
use crate::error::Refusal;
use crate::replica::{self, OpenError, Parts, Prepared, RegistryState};
use crate::{BoxFuture, CoordinationRequest, Node, host};
use candidacy::{Candidacies, Candidacy};
use publisher::Published;

/// The most bytes of a node's own data.
pub(crate) const DATA_MAX: usize = 1024;
/// The name of the registry's replica.
const NAME: &str = "ringwright.cluster";

/// A node's way to its cluster.
#[derive(Debug)]
pub(crate) struct Handle {
    /// Takes the operator's commands for the registry.
    registry: replica::Handle,
    /// What the node says about the cluster.
    published: Published,
    /// The program's leaderships and assignments.
    candidacies: Candidacies,
    /// `None` if a file says where the peers are, and has the key. The directory ends when this is dropped.
    key_changes: Option<mpsc::Sender<KeyChange>>,
}

/// Opens the registry's files. These are the voters at the first start.
pub(crate) async fn prepare(
    voters: VecMap<u32, String>,
    directory: Option<PathBuf>,
) -> Result<Prepared, OpenError> {
    let state = RegistryState(Arc::new(Registry::new(voters)));
    replica::prepare(Box::new(state), NAME, directory, None).await
}

/// Starts the cluster on a node. The caller starts the heartbeats, on the program's runtime.
pub(crate) fn start(
    node: &Node,
    prepared: Prepared,
    profile: Profile,
    directory: Option<Directory>,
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
    let key_changes = directory.map(|directory| {
        let (sender, changes) = mpsc::channel(1);
        host::spawn(directory.run(node.apart(), published.view.clone(), changes, key));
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

    fn offer(
        &self,
        node: &Node,
        group: String,
        offer: Offer,
        grace: Duration,
    ) -> Result<Arc<Candidacy>, ClusterError> {
        self.check()?;
        Ok(self.candidacies.offer(node, group, offer, grace)?)
    }

    /// Ends a candidacy, and waits until its terms are over.
    fn resign<'a>(&'a self, candidacy: &'a Candidacy) -> BoxFuture<'a, Result<(), ClusterError>> {
        Box::pin(async move {
            let (sender, flushed) = oneshot::channel();
            candidacy.resign();
            candidacy
                .node
                .coordinate(CoordinationRequest::Flush(sender));
            // The sender is only ever dropped.
            let _ = flushed.await;
            self.check()
        })
    }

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
            let nodelist = self.nodelist().await.map_err(ClusterError::of_node)?;
            let listed = voters.unwrap_or(nodelist);
            let voters = listed.iter().map(|id| (*id, String::new())).collect();
            let prepared = prepare(voters, self.directory.as_deref().map(Into::into)).await;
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

    /// Names the first voters of a node that runs from a corosync.conf. Call it before [`Node::lead`], [`Node::replica`] and their like
    /// if some nodes of the file don't run this program, and on voters that make none of those calls. Default: the nodelist.
    ///
    /// Cancel safe: if the future is dropped, the node has no voters yet, and the call may be repeated.
    ///
    /// # Errors
    /// [`Refusal::HasVoters`] if the node has its voters already; [`Refusal::NoVoter`] for an empty list; [`ClusterError::Store`] if its
    /// directory can't be used.
    pub async fn vote_among(
        &self,
        voters: impl IntoIterator<Item = u32>,
    ) -> Result<(), ClusterError> {
        let voters: BTreeSet<u32> = voters.into_iter().collect();
        if self.cluster.initialized() {
            return Err(Refusal::HasVoters.into());
        }
        if voters.is_empty() {
            return Err(Refusal::NoVoter.into());
        }
        self.join_cluster(Some(voters)).await.map(drop)
    }
}
