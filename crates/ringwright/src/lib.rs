//! corosync's membership and quorum, and Pacemaker's resources, inside your program. The cluster is
//! encrypted, finds its peers by name, and needs no other service.
//!
//! ```no_run
//! use ringwright::resource::{Agent, Constraint, Resource, Score};
//! use ringwright::{Event, Node};
//!
//! async fn run(worker: impl Agent) -> ringwright::resource::Result {
//!     let node = Node::builder(1)
//!         .peers([(1, "app-1:7400"), (2, "app-2:7400"), (3, "small-box:7400")])
//!         .witness(3) // only votes
//!         .key(ringwright::key_file("/etc/app/key")?)
//!         .store("/var/lib/app")
//!         .resource(Resource::leased("worker"), worker) // runs on one node, and fails over
//!         .constraint(Constraint::location("worker", 2, Score(100)))
//!         .start()
//!         .await?;
//!     let mut events = node.events();
//!     loop {
//!         match events.recv().await? {
//!             Event::Ring(ring) => println!("ring {} has lost {:?}", ring.id, ring.left),
//!             Event::Members(members) => println!("quorum: {}", members.is_quorate),
//!             event => println!("{event}"),
//!         }
//!     }
//! }
//! ```
//!
//! | for | see |
//! |---|---|
//! | names, ports, keys | [`Builder`] |
//! | who is present, and whether they have quorum | [`Node::watch_members`], [`Quorum`] |
//! | each ring's id, and why a node has left | [`Node::events`] |
//! | workers and addresses that fail over, also on two nodes | the module `resource` |
//! | adding, removing and replacing nodes | [`Node::change_peers`] |
//! | probes and Prometheus | [`Node::readiness`], [`Node::metrics`] |
//! | messages in one order | [`Node::join_group`] |
//! | leaders, shards and replicated state | the module `replication` |
//!
//! The node runs on a thread of its own, and your agents run on your tokio runtime. It is the
//! sans-IO node of the crate `ringwright-node`, and a cluster may mix both crates. Logs go to
//! `tracing`, within a span `node`, and gauges to the `metrics` facade.
//!
//! # Guarantees
//! * **Members.** All members of a ring agree on its id and its members, and get a group's messages
//!   in the same order.
//! * **Quorum.** With a majority or a tie breaker, at most one side of a cut keeps quorum. A node
//!   that is cut off may learn of that seconds later, so only a lease says whether it may act.
//! * **Resources.** A leased resource has at most one valid guard, if the clocks' rates differ by
//!   at most 1 % from real time and no clock is stopped. A paused holder may still act late, so
//!   pass its fencing token on. [`Quorum`] has the exceptions for two nodes.
//! * **Trust.** Whoever has the key can read and change everything, and can decrypt recorded
//!   traffic. Files aren't encrypted.
//!
//! Paths that begin with `docs/` name guides in the source repository.
//!
//! # Features
//! Only `resources` is on by default. `cargo doc` only shows the features that your program has
//! chosen.
//!
//! | feature | adds |
//! |---|---|
//! | `resources` | the module `resource`, with Pacemaker's scheduler |
//! | `floating-address` | `Builder::floating_address`; includes `resources` |
//! | `corosync-conf` | the module `corosync`: a node from a corosync.conf, in a ring of corosync nodes |
//! | `replication` | `Builder::replication` and the module `replication` |
//! | `admin` | `Builder::admin_socket`, for `ringwright admin`; includes `replication` |
//!
//! # Systems
//! The crate builds for Linux, macOS and Windows, and needs no privileges.
//! `docs/embedding/deploying.md` lists the differences.
//!
//! # Testing
//! [`Builder::socket`] starts real nodes on ports that the system chooses.
//!
//! The crate `ringwright-turmoil` runs your program unchanged on simulated hosts. The marks in
//! [`simulation`] help it to aim its faults.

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
mod health;
mod node;
mod peers;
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
pub use error::{CallError, Ended};
pub use events::{Events, EventsError};
pub use health::ReadinessError;
pub use node::Node;
#[doc(inline)]
pub use ringwright_node::{
    Diagnostic, DiagnosticKind, Event, InputError, LeaveReason, Members, NodeId, Peer, PeerChange,
    PeerChangeError, PeerList, Quorum, Ring, RingId,
};
#[doc(inline)]
pub use ringwright_totem::ring::FailureDetection;
pub use secret::key_file;

/// Spawns a task on tokio's current runtime, like [`tokio::spawn`], within the current `tracing`
/// span.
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
    /// Returns the program's handle for an event loop that has just started, with any transport and
    /// store.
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

/// The examples of the book are tests.
#[cfg(all(doctest, feature = "admin", feature = "resources"))]
#[doc = include_str!("../../../docs/embedding/cluster.md")]
#[doc = include_str!("../../../docs/embedding/resources.md")]
#[doc = include_str!("../../../docs/embedding/replicas.md")]
#[doc = include_str!("../../../docs/embedding/deploying.md")]
struct Book;
