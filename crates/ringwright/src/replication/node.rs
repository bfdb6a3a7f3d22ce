//! [`ReplicatedNode`]. Its methods are beside their subjects, in the modules `cluster`, `health`
//! and `replica`.

use std::ops::Deref;
use std::sync::Arc;

use tokio::sync::mpsc;

use super::cluster::{self, PublishedChannels};
use super::coordination::Request;
use super::heartbeat::Heartbeat;
use super::replica::Replicas;
use crate::Node;

/// A handle to a running node with [replication](crate::Builder::replication). It also has all
/// methods of a [`Node`], to which it dereferences.
///
/// Replicas, candidacies, shards and their guards keep the node running, like clones of this
/// handle.
#[derive(Clone)]
pub struct ReplicatedNode {
    /// The members, the groups and the resources.
    pub(super) node: Node,
    /// The handle for leaders, shards and peers.
    pub(super) cluster: Arc<cluster::Handle>,
    /// The channels through which the event loop publishes the cluster's state.
    pub(super) published: PublishedChannels,
    /// The channel for requests about replicas, leaders and shards.
    pub(super) coordination: mpsc::UnboundedSender<Request>,
    /// The program's replicas.
    pub(super) replicas: Arc<Replicas>,
    /// The handle that the admin socket uses. The socket's task only has a weak reference, so that
    /// it doesn't keep the node running.
    #[cfg(feature = "admin")]
    pub(super) admin: Option<Arc<Self>>,
    /// Tells the node that the program still runs.
    pub(super) heartbeat: Heartbeat,
    /// The `tracing` span in which the node logs.
    pub(super) span: tracing::Span,
}

impl Deref for ReplicatedNode {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

impl std::fmt::Debug for ReplicatedNode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.node.fmt(f)
    }
}

impl ReplicatedNode {
    /// Sends a request about replicas, leaders or shards. If the node has ended, the request is
    /// dropped, with any sender of a reply.
    pub(super) fn coordinate(&self, request: Request) {
        let _ = self.coordination.send(request);
    }
}
