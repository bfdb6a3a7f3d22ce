//! The program's API for the cluster above the ring: its agreed list of peers, its members, leaders
//! and shards.
//!
//! The sans-IO node keeps the [`Registry`], which is the replicated state behind all of these, and
//! renews this process's lease. This module has the program's handles, and the `Publisher`, through
//! which the event loop updates them.

mod assignment;
mod candidacy;
mod guard;
mod leadership;
mod peers;
mod publisher;
mod recovery;
mod view;

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::unstable::coordination::Start;
use ringwright_replica::cluster::{
    self as registry, Candidacy as Items, Command, Profile, Registry,
};
use ringwright_runtime::{BoxFuture, host, watch};
use tokio::sync::{mpsc, oneshot};

use crate::replication::agreed::{AgreedPeers, Channels, KeyChange};
use crate::replication::coordination::{Coordination, Request as CoordinationRequest};
use crate::replication::heartbeat::Heartbeat;
use crate::replication::replica::{self, OpenError, Parts, PreparedReplica, RegistryState};
use crate::replication::{ApplyError, CampaignError, ClusterError, ReplicatedNode, Waiting};
use crate::{Ended, Node};
use candidacy::{Candidacies, CandidacyHandle};

pub(super) use assignment::KEY_MAX;
pub use assignment::{Shards, ShardsBuilder};
pub(super) use candidacy::CANDIDACIES_MAX;
pub use guard::{Owner, OwnerGuard};
pub(super) use leadership::NAME_MAX;
pub use leadership::{Candidacy, Leader};
pub(crate) use publisher::{PublishedChannels, Publisher};
pub use recovery::Recovered;
#[cfg(feature = "admin")]
pub(crate) use recovery::needed_disks;
pub use view::Peers;

/// The maximum length of a node's own data, in bytes.
pub(crate) const DATA_MAX: usize = 1024;
/// The name of the replica that holds the registry.
const NAME: &str = "ringwright.cluster";

/// The state behind a [`ReplicatedNode`]'s methods for peers, leaders and shards.
#[derive(Debug)]
pub(crate) struct Handle {
    /// The replica that holds the registry. Commands that change peers or hand over a leadership go
    /// to it.
    pub(crate) registry: replica::Handle,
    /// The program's leaderships and assignments.
    candidacies: Candidacies,
    /// The cluster's name, from which credentials are derived together with a secret.
    name: String,
    /// Sends new keys to the peer directory's task.
    key_changes: mpsc::Sender<KeyChange>,
}

/// Opens the registry's files. `voters` are only used at the first start, when the files are empty.
pub(crate) async fn prepare(
    voters: VecMap<u32, String>,
    directory: Option<PathBuf>,
) -> Result<PreparedReplica, OpenError> {
    let state = RegistryState(Arc::new(Registry::new(voters)));
    replica::prepare(Box::new(state), NAME, directory, None).await
}

/// Starts the registry's replica and the peer directory on a node. The caller has to start the
/// heartbeats, on the program's runtime.
pub(super) fn start(
    node: Node,
    name: String,
    prepared: PreparedReplica,
    profile: Profile,
    hang_timeout: Duration,
    peers: Option<(AgreedPeers, mpsc::Receiver<Infallible>)>,
) -> ReplicatedNode {
    let (coordination, requests) = mpsc::unbounded_channel();
    let (sender, published) = Publisher::new(&node.runtime, coordination.clone());
    node.runtime
        .attach(Box::new(Coordination::new(requests, sender)));
    let (queue, voters) = (coordination.clone(), profile.listed.clone());
    let parts = prepared.into_parts(node.runtime.me().0, queue, None, voters, replica::TIMEOUT);
    let Parts {
        handle,
        hosted,
        open,
        registry,
    } = parts;
    let start = Start {
        replica: open,
        registry: registry.expect("the state is a registry"),
        nonce: host::unique(),
        since_1970: host::since_1970(),
        listening_time: peers.as_ref().map_or(Duration::ZERO, |(peers, _)| {
            peers.listening_time(profile.listed.len())
        }),
        hang_timeout,
        profile,
    };
    // If the node has ended, the program's first call finds out.
    let _ = coordination.send(CoordinationRequest::Start(hosted, Box::new(start)));
    let (key_sender, key_changes) = mpsc::channel(1);
    if let Some((peers, handles)) = peers {
        host::spawn(peers.run(Channels {
            node: node.runtime.clone(),
            coordination: coordination.clone(),
            view: published.view.clone(),
            key_changes,
            handles,
        }));
    }
    let cluster = Handle {
        registry: handle,
        candidacies: Candidacies::default(),
        name,
        key_changes: key_sender,
    };
    ReplicatedNode {
        node,
        cluster: Arc::new(cluster),
        published,
        coordination,
        replicas: Arc::default(),
        #[cfg(feature = "admin")]
        admin: None,
        heartbeat: Heartbeat::default(),
        span: tracing::Span::current(),
    }
}

impl Handle {
    fn ended(&self) -> Ended {
        self.registry.why_ended()
    }

    /// Fails if the cluster has ended on this node.
    fn check(&self) -> Result<(), Ended> {
        self.registry.end().map_or(Ok(()), Err)
    }

    /// Makes this node a candidate for a leadership or an assignment.
    fn become_candidate(
        &self,
        node: &ReplicatedNode,
        group: String,
        candidacy_request: Items,
        grace: Duration,
    ) -> Result<Arc<CandidacyHandle>, CampaignError> {
        self.check()?;
        self.candidacies
            .submit(node, group, candidacy_request, grace)
    }

    /// Ends a candidacy, and waits until its lease guards have become invalid.
    fn resign<'a>(&'a self, candidacy: &'a CandidacyHandle) -> BoxFuture<'a, Result<(), Ended>> {
        Box::pin(async move {
            candidacy.resign();
            candidacy.node.flush().await;
            self.check()
        })
    }

    /// Applies a command to the registry, and waits for the result.
    fn apply(
        &self,
        command: Command,
    ) -> BoxFuture<'_, Result<(), ClusterError<registry::Refusal>>> {
        Box::pin(async move {
            let command =
                postcard::to_allocvec(&command).expect("serialization to a vector never fails");
            let reply = self
                .registry
                .apply(command, None)
                .await
                .map_err(|error| match error {
                    ApplyError::Unavailable(waiting) => ClusterError::Unavailable(waiting),
                    ApplyError::Overloaded | ApplyError::WrongState => {
                        ClusterError::Unavailable(Waiting::default())
                    }
                    ApplyError::Unknown(waiting) => ClusterError::Unknown(waiting),
                    ApplyError::Ended(why) => ClusterError::Ended(why),
                    other => unreachable!(
                        "the registry's commands have no fence, and never fail: {other}"
                    ),
                })?;
            let reply = postcard::from_bytes::<Result<(), _>>(&reply);
            reply
                .expect("this node has encoded the reply")
                .map_err(ClusterError::Refused)
        })
    }

    /// Waits for a change of something that the node publishes.
    async fn changed<T>(&self, watched: &mut watch::Receiver<T>) -> Result<(), Ended> {
        watched.changed().await.map_err(|_| self.ended())
    }
}

impl ReplicatedNode {
    /// Waits until the program can see the effects of all earlier requests.
    pub(crate) async fn flush(&self) {
        let (sender, flushed) = oneshot::channel();
        self.coordinate(CoordinationRequest::Flush(sender));
        // The event loop answers by dropping the sender.
        let _ = flushed.await;
    }
}
