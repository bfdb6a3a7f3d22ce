//! Records which nodes belong to an embedded cluster, and which of them owns each leadership and
//! shard.
//!
//! The [`Registry`] is a replicated state. It has the peers, their processes, and *groups* of
//! *items*. An item is a shard, or the single item of a leadership, and has at most one owner. Each
//! new owner gets the next *fencing token*.
//!
//! A [`Member`] is one process. It tells the registry what its program wants to own. It only uses
//! what it owns while it has a *lease*: a majority of the voters has granted that they won't give
//! its items to another process before a certain time. Lease requests and grants travel in
//! [`Datagram`]s of their own, so a lease can be renewed while the ring or a disk stands still.
//!
//! # Why no item has two owners
//!
//! An item only gets its next owner after the last owner has released it, or after a majority of
//! the voters has reported the owner's process as *lapsed*. A voter reports that once its last
//! grant to the process has ended, and never grants it anything again. Every lease rests on a
//! majority too, so the lease has ended by then. After a restart, a voter assumes that it has
//! granted the longest lease that it could have.
//!
//! The voters change one at a time, so that the majorities before and after a change share a voter.
//! Each change begins an *epoch*. A voter grants nothing to a request from an earlier epoch, and
//! the next change waits until a majority's grants from earlier epochs have ended. So no lease
//! rests on voters that are two changes old.
//!
//! A vote belongs to a disk. When a node joins with another disk, an epoch begins too. The old
//! machine may still be running, and granting leases. So that node's reports don't count until a
//! majority of the other voters has seen the grants of earlier epochs end.
//!
//! Clocks may differ in their rates by 3 %. Source: Gray and Cheriton, "Leases", 1989; Burrows,
//! "The Chubby Lock Service", 2006.

mod balance;
mod format;
mod grants;
mod group;
mod lease;
mod member;
mod registry;
mod replicas;

pub use format::{
    Candidacy, Command, CreatedReplica, Datagram, Owner, Peer, PeerChange, Profile, Refusal,
    Registry, ReplicaChange, Replicas, Role,
};
pub use group::ITEMS_MAX;
pub use lease::LEASE_MIN;
pub use member::{Fitness, Loss, Member, Output};
pub use replicas::REPLICAS_MAX;
