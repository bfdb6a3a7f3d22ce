//! **Internal to ringwright: any release may change it.**
//!
//! Who belongs to a cluster, and who owns what in it.
//!
//! The [`Registry`] is a replicated state: the peers, their processes, and *groups* of *items*, each of which has one owner at most. A
//! leadership is a group with one item. Each change of an owner takes the next *token*.
//!
//! A [`Member`] is one process. It brings the registry into line with what its program wants, and only uses what it owns while it has a
//! *lease*: a majority of the voters has promised not to give its items to another before a certain time. Promises travel in
//! [`Datagram`]s of their own, so a lease lasts while the ring or a disk stands still.
//!
//! # Why no item has two owners
//! An item gets its next owner after the last one has let go, or a majority of the voters has reported that one's process as *lapsed*. A
//! voter reports so once its last promise has ended, and never promises that process anything again. Every lease rests on a majority too,
//! so it has ended by then. After a restart, a voter takes it that it has promised all that it could have.
//!
//! The voters change by one at a time, so that majorities before and after a change share a voter. Each change begins an *epoch*. A voter
//! promises nothing to a process of an earlier one, and the next change waits until the promises of a majority from earlier epochs have
//! ended. So no lease rests on voters that are two changes old.
//!
//! A vote belongs to a disk. When a node joins with another disk, an epoch begins too. The old machine may still be running, and making
//! promises. So the reports of that node don't count until a majority of the others has seen the promises of earlier epochs end.
//!
//! Clocks may differ in their rates by 3 %. Source: Gray and Cheriton, "Leases", 1989; Burrows, "The Chubby Lock Service", 2006.
#![no_std]

extern crate alloc;

mod balance;
mod group;
mod lease;
mod member;
mod promises;
mod registry;

pub use group::{ITEMS_MAX, Offer, Owner, Piece};
pub use lease::{Datagram, LEASE_MIN};
pub use member::{Loss, Member, Output};
pub use registry::{Command, CreatedReplica, Peer, Profile, REPLICAS_MAX, Refusal, Registry, Role};
