//! Floating IP addresses, which move between hosts. This module replaces the script
//! `ocf:heartbeat:IPaddr2`.
//!
//! A host holds an address on a lease, which the node renews while it is part of a quorate ring.
//! When the lease expires, the kernel silences or removes the address even if this process is dead
//! or paused. Another host can therefore take over without fencing.
//!
//! [`AddressExecutor`] carries out the resource manager's actions. [`AddressLease`] holds one
//! address, described by an [`AddressSpec`]. [`Expiry`] is the precision with which the kernel ends
//! a lease.

mod announce;
mod arp;
mod connected;
mod defend;
mod error;
mod expiry;
mod filter;
mod guard;
mod held;
mod keep;
mod kernel;
mod lease;
mod lifetime;
mod neighbour;
mod order;
mod owner;
mod packet;
mod place;
mod reclaim;
mod redirected;
mod renewal;
mod resource;
mod revoke;
mod route;
mod rules;
mod spec;

pub use arp::Mac;
pub use error::AddressError;
pub use expiry::Expiry;
pub use filter::allow_revocation;
pub use guard::{enable_guard, is_guard, run_guard};
pub use kernel::PROTOCOL;
pub use lease::AddressLease;
pub use lifetime::{KERNEL_SLACK, LEASE_MIN};
pub use resource::AddressExecutor;
pub use revoke::{RevocationSecrets, revoke};
pub use spec::{AddressSpec, Broadcast, FrameSchedule, SpecError};
