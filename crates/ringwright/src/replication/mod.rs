//! Leaders with fencing tokens, shards, replicated state, and a list of peers that changes while
//! the cluster runs. This module needs the feature `replication`, and [`Builder::replication`].
//!
//! ```no_run
//! # #[derive(Default, serde::Serialize, serde::Deserialize)]
//! # struct Locks;
//! # impl ringwright::replication::StateMachine for Locks { type Command = (); type Reply = (); fn apply(&mut self, (): ()) {} }
//! # use ringwright::Node;
//! # async fn run(secret: &[u8], directory: &str, command: ()) -> Result<(), Box<dyn std::error::Error>> {
//! let node = Node::builder(1)
//!     .peers([(1, "app-0.app:7400"), (2, "app-1.app:7400"), (3, "app-2.app:7400")])
//!     .key(secret).store(directory).replication().start().await?;
//! let locks = node.replica("locks", Locks::default()).await?;    // the same on every node
//! let guard = node.campaign("indexer").await?.elected().await?;  // returns once this node leads
//! locks.apply(command).guard(&guard).await?;                     // refused if it no longer leads
//! let mut mine = node.shards("shards", 0..48).await?;            // a shard has at most one owner
//! node.add_peer(4, "app-3.app:7400").await?;                     // the cluster grows while it runs
//! # Ok(())
//! # }
//! ```
//!
//! | for | see |
//! |---|---|
//! | one leader | [`ReplicatedNode::campaign`], [`ReplicatedNode::watch_leader`], [`OwnerGuard`] |
//! | work that is spread over the nodes | [`ReplicatedNode::shards`] |
//! | state that loses no acknowledged command | [`ReplicatedNode::replica`], [`StateMachine`], [`Storage`] |
//! | founding, growing, shrinking, replacing | [`ReplicatedNode::bootstrap`], [`ReplicatedNode::add_peer`], [`ReplicatedNode::remove_peer`], [`ReplicatedNode::recover`] |
//! | running it in production | [`ReplicatedNode::readiness`], [`ReplicatedNode::metrics`], [`ReplicatedNode::drain`], [`ReplicatedNode::change_key`] |
//!
//! Your states, and the closures that read them, run on your tokio runtime.
//!
//! # Guarantees
//! * **Commands.** If [`Replica::apply`] returns a reply, the command was applied exactly once, and
//!   survives while a majority of the voters' disks is sound. After an error, its [`Effect`] says
//!   whether the command may have been applied. [`Apply::request_id`] makes a retry safe.
//! * **Reads.** [`Replica::read`] sees every command that was acknowledged before the call, on any
//!   node. By default, that relies on no clock.
//! * **Owners.** A leadership or a shard has at most one valid [`OwnerGuard`] holder, if the
//!   clocks' rates differ by less than 3 % and no clock is stopped. A paused owner may still act
//!   late, so pass its fencing token on: each owner's token is higher, whatever the clocks do.
//! * **Availability.** All of this needs a connected majority of the voters, and a cluster's first
//!   start needs all of them. Use at least three.
//! * **Disks.** An empty, copied or damaged directory only votes once it has caught up. Replace one
//!   machine at a time. Forcing a minority to go on, or restoring a backup, may lose acknowledged
//!   commands.
//! * **Trust.** Whoever has the key can read and change everything, even after
//!   [`ReplicatedNode::remove_peer`], and can decrypt recorded traffic. Files aren't encrypted.

#[cfg(feature = "admin")]
mod admin;
mod agreed;
mod builder;
mod cluster;
mod coordination;
mod error;
mod health;
mod heartbeat;
mod node;
mod refusals;
mod replica;

#[cfg(doc)]
use crate::Builder;

pub use builder::Replicated;
pub use cluster::{Candidacy, Leader, Owner, OwnerGuard, Peers, Recovered, Shards, ShardsBuilder};
pub use error::{Effect, Waiting};
pub use node::ReplicatedNode;
pub use refusals::{
    BootstrapRefusal, CampaignError, ClusterError, DataError, HandOverRefusal, InvalidName,
    KeyError, PeerRefusal, RecoverRefusal, ShardsError, SkipRefusal,
};
pub use replica::{
    Apply, ApplyError, Change, Changes, ChangesError, Checkpoint, Machine, OldSnapshot, OpenError,
    ReadError, Recovery, Replica, ReplicaBuilder, StateMachine, Storage, WithStorage,
};
pub use ringwright_replica::{
    CommandExcerpt, Failure, LogCondition, NotReady, ParseRequestIdError, RequestId, Status,
    UnavailabilityReason,
};

/// See [`crate::unstable::adopt_with_replication`].
pub(crate) async fn adopt(
    node: crate::Node,
) -> Result<ReplicatedNode, Box<dyn std::error::Error + Send + Sync>> {
    let listed = node.runtime.nodelist().await?;
    let voters = listed.iter().map(|id| (*id, String::new())).collect();
    let prepared = cluster::prepare(voters, node.runtime.directory().map(Into::into)).await?;
    let profile = ringwright_replica::cluster::Profile {
        listed,
        founds_by_itself: true,
        ..Default::default()
    };
    let timeout = heartbeat::HANG_TIMEOUT;
    let node = cluster::start(node, String::new(), prepared, profile, timeout, None);
    node.heartbeat.start(node.coordination.clone(), timeout);
    Ok(node)
}
