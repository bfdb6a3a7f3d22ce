//! The adapter to Linux's netlink and nftables (feature `netlink`). The daemon uses it, and so do
//! the floating addresses of `ringwright`.
//!
//! - [`follow()`] keeps a table of the host's [`Interfaces`] up to date. [`watch`] tells a node
//!   whether its own address can be bound.
//! - [`address`] adds floating IP addresses and announces them on the network. The kernel silences
//!   an address when its lease expires.
//! - [`publish_unplugged`] moves floating addresses away from interfaces without a carrier.
//! - [`Privileges`] tells whether this process may manage addresses.

pub mod address;
mod bpf;
mod follow;
mod interfaces;
mod netlink;
mod nftables;
mod privileges;
mod unplugged;
mod worker;

pub use follow::{follow, watch};
pub use interfaces::{Address, AddressState, Carrier, Interfaces, Link};
pub use privileges::Privileges;
pub use unplugged::publish_unplugged;
pub use worker::{FILTER, Worker, lease_threads};
