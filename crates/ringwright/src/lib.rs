//! A cluster inside your program: members, quorum, resources that fail over, leaders with fencing tokens, shards, and replicated state. It
//! is encrypted, finds its peers by name, and needs no other service.
//!
//! ```no_run
//! # #[derive(Default, serde::Serialize, serde::Deserialize)]
//! # struct Locks;
//! # impl ringwright::replication::StateMachine for Locks { type Command = (); type Reply = (); fn apply(&mut self, (): ()) {} }
//! # use ringwright::Node;
//! # async fn run(secret: &[u8], directory: &str, command: ()) -> Result<(), Box<dyn std::error::Error>> {
//! let node = Node::builder(1)
//!     .peers([(1, "app-0.app:7400"), (2, "app-1.app:7400"), (3, "app-2.app:7400")])
//!     .key(secret).store(directory).start().await?;
//! let locks = node.replica("locks", Locks::default()).await?;   // the same on every node
//! let guard = node.campaign("indexer").await?.elected().await?;         // returns once this node leads
//! locks.apply(command).guard(&guard).await?;                       // refused if it no longer leads
//! let mut mine = node.shards("shards", 0..48).await?;           // each shard has at most one owner
//! node.add_peer(4, "app-3.app:7400").await?;                    // the cluster grows while it runs
//! # Ok(())
//! # }
//! ```
//!
//! | for | see |
//! |---|---|
//! | names, ports, keys | [`Builder`], [`Node::change_key`] |
//! | which nodes are present, and whether they have quorum | [`Node::watch_members`], [`Quorum`] |
//! | workers and addresses that fail over under constraints, also on two nodes | the module `resource` |
//! | one leader | [`Node::campaign`], [`Node::watch_leader`], [`OwnerGuard`] |
//! | work that is spread over the nodes | [`Node::shards`] |
//! | state that loses no acknowledged command | [`Node::replica`] |
//! | founding, growing, shrinking, replacing | [`Node::bootstrap`], [`Node::add_peer`], [`Node::remove_peer`], [`Node::recover`] |
//! | running it in production | [`Node::readiness`], [`Node::metrics`], [`Node::drain`] |
//! | messages in one order | [`Node::join_group`] |
//!
//! The node runs on a thread of its own. Your agents, your states, and the closures that read them, run on your tokio runtime.
//!
//! Logs go to `tracing`, within a span `node`, and gauges to the `metrics` facade.
//!
//! # Guarantees
//! * **Commands.** If [`Replica::apply`] returns a reply, the command was applied exactly once, and survives while a majority of the voters'
//!   disks is sound. After an error, its [`Effect`] says whether the command may have been applied. [`Apply::request_id`] makes a retry safe.
//! * **Reads.** [`Replica::read`] sees every command that was acknowledged before the call, on any node. By default, that relies on no clock.
//! * **Owners.** A leadership or a shard has at most one valid [`OwnerGuard`] holder, if the clocks' rates differ by less than 3 % and no
//!   clock is stopped. A paused owner may still act late, so pass its fencing token on: each owner's token is higher, whatever the clocks do.
//! * **Availability.** All of this needs a connected majority of the voters, and a cluster's first start needs all of them. Use at least three.
//! * **Disks.** An empty, copied or damaged directory only votes once it has caught up. Replace one machine at a time. Forcing a minority to go
//!   on, or restoring a backup, may lose acknowledged commands.
//! * **Trust.** Whoever has the key can read and change everything, even after [`Node::remove_peer`], and can decrypt recorded traffic. Files
//!   aren't encrypted.
//!
//! Paths that begin with `docs/` name guides in the source repository.
//!
//! # Features
//! None is on by default. `cargo doc` only shows the features that your program has chosen.
//!
//! | feature | adds |
//! |---|---|
//! | `admin` | `Builder::admin_socket`, for the command `ringwright admin` |
//! | `resources` | the module `resource`, with Pacemaker's scheduler |
//! | `floating-address` | `Builder::floating_address`; includes `resources` |
//! | `corosync-conf` | the module `corosync`: a node from a corosync.conf, in a ring of corosync nodes |
//!
//! # Systems
//! The crate builds for Linux, macOS and Windows, and needs no privileges. `docs/embedding/systems.md` lists the differences.
//!
//! # Testing
//! [`Builder::socket`] starts real nodes on ports that the system chooses.
//!
//! The crate `ringwright-turmoil` runs your program unchanged on simulated hosts. The marks in [`simulation`] help it to aim its faults.

#![cfg_attr(docsrs, feature(doc_cfg))]
#![warn(clippy::missing_errors_doc)]

mod address;
mod builder;
#[cfg(feature = "corosync-conf")]
pub mod corosync;
mod directory;
mod error;
mod events;
pub mod group;
mod node;
#[cfg(feature = "replication")]
pub mod replication;
#[cfg(feature = "resources")]
pub mod resource;
mod secret;
pub mod simulation;

/// The receiver with which a program watches members, placement and replicas.
pub mod watch {
    #[doc(inline)]
    pub use ringwright_runtime::watch::{Closed, Receiver};
}

pub use address::Address;
pub use builder::{BuildError, Builder};
pub use error::Ended;
pub use events::{Events, EventsError};
pub use node::Node;
#[doc(inline)]
pub use ringwright_node::{
    Diagnostic, DiagnosticKind, Event, LeaveReason, Members, NodeId, Quorum, Ring, RingId,
};
#[doc(inline)]
pub use ringwright_totem::ring::FailureDetection;
pub use secret::key_file;

/// Spawns a task on tokio's current runtime, like [`tokio::spawn`], within the current `tracing` span.
///
/// ```
/// # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
/// let task = ringwright::spawn(async { 6 * 7 });
/// assert_eq!(task.await.unwrap(), 42);
/// # });
/// ```
///
/// # Panics
/// Panics outside a tokio runtime.
pub fn spawn<T: Send + 'static>(
    task: impl Future<Output = T> + Send + 'static,
) -> tokio::task::JoinHandle<T> {
    ringwright_runtime::host::spawn(task)
}

/// What ringwright's own tests and simulations need. Any release may change it.
#[doc(hidden)]
pub mod unstable {
    /// Returns the program's handle for an event loop that has just started, with any transport and store.
    pub fn adopt(runtime: ringwright_runtime::NodeHandle) -> crate::Node {
        crate::Node::new(runtime)
    }

    /// Like [`adopt`], and starts a cluster of the configured nodes for leaders, shards and
    /// replicas. Tests use this where a [`Builder`](crate::Builder) can't start the node, as with a
    /// journal.
    ///
    /// # Errors
    /// If the node has ended, or its directory can't be used.
    #[cfg(feature = "replication")]
    pub async fn adopt_with_replication(
        runtime: ringwright_runtime::NodeHandle,
    ) -> Result<crate::replication::ReplicatedNode, Box<dyn std::error::Error + Send + Sync>> {
        crate::replication::adopt(adopt(runtime)).await
    }

    /// Returns the handle to a node's event loop.
    pub fn runtime(node: &crate::Node) -> &ringwright_runtime::NodeHandle {
        &node.runtime
    }
}

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// The example of the project's README is a test.
#[cfg(all(doctest, feature = "admin", feature = "resources"))]
#[doc = include_str!("../../../README.md")]
struct ProjectReadme;

/// The examples of the book are tests.
#[cfg(all(doctest, feature = "admin", feature = "resources"))]
#[doc = include_str!("../../../docs/embedding/cluster.md")]
#[doc = include_str!("../../../docs/embedding/resources.md")]
#[doc = include_str!("../../../docs/embedding/replicas.md")]
#[doc = include_str!("../../../docs/embedding/kubernetes.md")]
#[doc = include_str!("../../../docs/embedding/systems.md")]
#[doc = include_str!("../../../docs/embedding/operating.md")]
struct Book;
