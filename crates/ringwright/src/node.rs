//! [`Node`], the handle through which a program talks to a running node. Most of its methods are beside their subjects, in the modules
//! `cluster`, `group`, `replica` and `resource`.

use std::sync::Arc;

use ringwright_runtime::NodeHandle;
use tokio::sync::mpsc;

use crate::coordination::Coordination;
use crate::heartbeat::Heartbeat;
use crate::{Builder, Ended};

/// A handle to a running node. Clones refer to the same node. The node leaves the cluster cleanly once all its handles have been dropped,
/// including its sessions, replicas, leaderships, assignments and their guards. The guards of resources don't keep it running.
///
/// Each async method is cancel safe: dropping its future never leaves the node in a state that a completed call couldn't have produced. A
/// method that only reads has no effect at all. The other methods document what a dropped future leaves behind.
///
/// [`Node::builder`] has an example.
#[derive(Clone)]
pub struct Node {
    /// The handle to the event loop.
    pub(crate) runtime: NodeHandle,
    /// The handle for leaders, shards and peers. A node from a corosync.conf has none.
    pub(crate) cluster: Option<Arc<crate::ClusterHandle>>,
    /// The channels through which the event loop publishes the members and the cluster's state.
    pub(crate) published: crate::PublishedChannels,
    /// The channel for requests about replicas, leaders and shards.
    pub(crate) coordination: mpsc::UnboundedSender<crate::CoordinationRequest>,
    /// The handle for resources; `None` on a node without resources.
    #[cfg(feature = "resources")]
    pub(crate) resources: Option<crate::ResourceHandle>,
    /// The program's replicas.
    pub(crate) replicas: Arc<crate::Replicas>,
    /// The handle that the admin socket uses. The socket's task only has a weak reference, so that it doesn't keep the node running.
    #[cfg(feature = "admin")]
    pub(crate) admin: Option<Arc<Self>>,
    /// Tells the node that the program still runs.
    pub(crate) heartbeat: Heartbeat,
    /// The `tracing` span in which the node logs.
    pub(crate) span: tracing::Span,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Node").field(&self.me()).finish()
    }
}

impl Node {
    /// Returns a builder for the node with id `me` (1 to 65535) of a program's own cluster.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// // A cluster of one node. For more nodes, list them all, and start each with its own id.
    /// let peers = [(1, "127.0.0.1:7400")];
    /// # let peers = [(1, std::net::UdpSocket::bind("127.0.0.1:0")?.local_addr()?)];
    /// let node = ringwright::Node::builder(1).peers(peers).key(b"use 32 random bytes instead").start().await?;
    ///
    /// let mut chat = node.join("chat").await?;
    /// chat.send("hello").await?;
    /// let joined = chat.recv().await?; // The first event is the membership that includes this process.
    /// let message = chat.recv().await?;
    /// assert!(matches!(message, ringwright::group::Event::Message { payload, .. } if payload == "hello"));
    /// node.leave().await;
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(me: u32) -> Builder {
        Builder::new(me)
    }

    /// Wraps an event loop that has just started, and gives the loop its part for replicas, leaders and shards.
    pub(crate) fn new(runtime: NodeHandle) -> Self {
        let (coordination, requests) = mpsc::unbounded_channel();
        let (publisher, channels) = crate::Publisher::new(&runtime, coordination.clone());
        runtime.attach(Box::new(Coordination::new(requests, publisher)));
        Self {
            runtime,
            cluster: None,
            published: channels,
            coordination,
            #[cfg(feature = "resources")]
            resources: None,
            replicas: Arc::default(),
            #[cfg(feature = "admin")]
            admin: None,
            heartbeat: Heartbeat::default(),
            span: tracing::Span::current(),
        }
    }

    /// Sends a request about replicas, leaders or shards. If the node has ended, the request is dropped, with any sender of a reply.
    pub(crate) fn coordinate(&self, request: crate::CoordinationRequest) {
        let _ = self.coordination.send(request);
    }

    /// Returns the node's id.
    #[must_use]
    pub fn me(&self) -> u32 {
        self.runtime.me().0
    }

    /// Leaves the cluster cleanly, and waits until the node has ended. Pending messages are sent first, and the other nodes form their next
    /// ring at once.
    ///
    /// This node's leaderships and shards end at once, and other nodes take over without waiting for a lease. So stop the work that depends
    /// on them first. This node's resources are stopped in order, and the call waits up to 10 s for them to start elsewhere.
    ///
    /// If the future is dropped, the node either leaves completely or stays as it was.
    pub async fn leave(&self) -> Ended {
        Ended::of_node(self.runtime.leave().await)
    }

    /// Waits until the node has ended. Cancel safe.
    pub async fn ended(&self) -> Ended {
        Ended::of_node(self.runtime.ended().await)
    }
}
