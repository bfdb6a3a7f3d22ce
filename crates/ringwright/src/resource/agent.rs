//! [`Agent`], the program's implementation of a resource.

use std::sync::Arc;

use ringwright_runtime::BoxFuture;
use ringwright_totem::NodeId;
use tokio::sync::Mutex;

use super::guard::ResourceGuard;

/// The result of an agent's method, or of fencing. The error's text goes to the logs of all nodes,
/// and to [`Node::why`](crate::Node::why).
pub type Result<T = (), E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

/// Starts, stops and monitors one resource on this node. Implement the methods as `async fn`.
/// Source: Pacemaker's resource agents.
///
/// The methods run one at a time, on the tokio runtime that has started the node. A call that
/// panics counts as failed. So does a call that exceeds the resource's
/// [timeout](super::Resource::timeout), and its future is dropped. If the runtime hangs, a leased
/// resource moves to another node 5 s after that timeout.
pub trait Agent: Send + 'static {
    /// Starts the resource, and returns once it runs. Put lasting work into a task from
    /// [`spawn`](crate::spawn). The lease is renewed during a long start too.
    ///
    /// # Errors
    /// After an error, the resource is stopped, and started on another node.
    fn start(&mut self, guard: ResourceGuard) -> impl Future<Output = Result> + Send;

    /// Stops the resource, and succeeds if it is stopped already. A stop follows every start, also
    /// a failed start and a lost lease.
    ///
    /// In a planned move, the next node waits for this call, and the guard stays valid until the
    /// call has returned or timed out. So the resource can finish its requests.
    /// After a lost lease, the next node may have started before this call.
    ///
    /// # Errors
    /// For a leased resource, an error is only logged, because its guard ends anyway. For an
    /// unleased resource, this node is fenced; without fencing, the resource stays blocked until
    /// this node restarts.
    fn stop(&mut self) -> impl Future<Output = Result> + Send;

    /// Returns true if the resource runs. It is called
    /// [regularly](super::Resource::monitor_interval) between a start and a stop. For an unleased
    /// resource, it is also called before the first start, because an earlier process may have left
    /// the resource running. Such a resource is then kept without a start.
    ///
    /// # Errors
    /// After an error, or after `false` for a started resource, the resource is stopped and started
    /// again.
    fn monitor(&mut self) -> impl Future<Output = Result<bool>> + Send;
}

/// A call of one of an agent's methods.
pub(crate) enum Call {
    /// [`Agent::start`].
    Start(ResourceGuard),
    /// [`Agent::stop`].
    Stop,
    /// [`Agent::monitor`].
    Monitor,
}

/// [`Agent`] as a trait object.
pub(crate) trait DynAgent: Send {
    /// Makes a call. Returns false if a monitor has found the resource stopped.
    fn call(&mut self, call: Call) -> BoxFuture<'_, Result<bool>>;
}

impl<A: Agent> DynAgent for A {
    fn call(&mut self, call: Call) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async {
            match call {
                Call::Start(guard) => self.start(guard).await.map(|()| true),
                Call::Stop => self.stop().await.map(|()| true),
                Call::Monitor => self.monitor().await,
            }
        })
    }
}

/// An agent, which the clones of a builder share.
pub(super) type SharedAgent = Arc<Mutex<dyn DynAgent>>;

/// The function of [`Builder::fencing`](crate::Builder::fencing).
pub(super) type FenceCallback = Arc<dyn Fn(NodeId) -> BoxFuture<'static, Result> + Send + Sync>;
