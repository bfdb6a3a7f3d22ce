//! [`Node`], the handle through which a program talks to a running node. Most of its methods are
//! beside their subjects, in the modules `builder`, `events`, `group`, `health`, `peers` and
//! `resource`.

use std::convert::Infallible;

use ringwright_runtime::NodeHandle;
use ringwright_totem::NodeId;
use tokio::sync::mpsc;

use crate::error::Ended;

/// A handle to a running node. Clones refer to the same node. The node leaves the cluster cleanly
/// once all its handles have been dropped, including its sessions, replicas, leaderships,
/// assignments and their guards. The guards of resources don't keep it running.
///
/// Each async method is cancel safe: dropping its future never leaves the node in a state that a
/// completed call couldn't have produced. A method that only reads has no effect at all. The other
/// methods document what a dropped future leaves behind.
///
/// [`Node::builder`] has an example.
#[derive(Clone)]
pub struct Node {
    /// The handle to the event loop.
    pub(crate) runtime: NodeHandle,
    /// The task that looks for the peers runs until all clones of this sender are dropped. A node
    /// from a corosync.conf has no such task.
    pub(crate) directory: Option<mpsc::Sender<Infallible>>,
    /// True if the node has replicas, whose voters have to follow each change of the peers.
    pub(crate) is_replicated: bool,
    /// The queue to the code that runs the agents; `None` on a node that can't run resources.
    #[cfg(feature = "resources")]
    pub(crate) runner: Option<mpsc::Sender<crate::resource::Message>>,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Node").field(&self.me()).finish()
    }
}

impl Node {
    /// Wraps an event loop that has just started.
    pub(crate) fn new(runtime: NodeHandle) -> Self {
        Self {
            runtime,
            directory: None,
            is_replicated: false,
            #[cfg(feature = "resources")]
            runner: None,
        }
    }

    /// Runs a closure that gets the sans-IO node and the time, on the node's thread.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        act: impl FnOnce(&mut ringwright_node::Node, ringwright_node::Instant) -> T + Send + 'static,
    ) -> Result<T, Ended> {
        self.runtime.act(act).await.map_err(Ended::of_request)
    }

    /// Returns the node's id.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.runtime.me()
    }

    /// Returns a channel that shows the present ring, and whether it has quorum. It closes when the
    /// node ends.
    #[must_use]
    pub fn watch_members(&self) -> ringwright_runtime::watch::Receiver<ringwright_node::Members> {
        self.runtime.news().members.clone()
    }

    /// Leaves the cluster cleanly, and waits until the node has ended. Pending messages are sent
    /// first, and the other nodes form their next ring at once.
    ///
    /// This node's leaderships and shards end at once, and other nodes take over without waiting
    /// for a lease. So stop the work that depends on them first. This node's resources are stopped
    /// in order, and the call waits up to 10 s for them to start elsewhere. One node of a pair
    /// [hands quorum over](crate::Quorum#two-nodes).
    ///
    /// If the future is dropped, the node either leaves completely or stays as it was.
    pub async fn shutdown(&self) -> Ended {
        Ended::of_node(self.runtime.shutdown().await)
    }

    /// Waits until the node has ended. Cancel safe.
    pub async fn ended(&self) -> Ended {
        Ended::of_node(self.runtime.ended().await)
    }
}
