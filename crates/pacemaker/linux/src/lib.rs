//! **Internal to ringwright: any release may change it.**
//!
//! Everything that a node needs from Linux to run resources. The resource manager decides what runs where; this crate carries that out,
//! through the kernel and through other programs on the host. The daemon uses it, and so do the floating addresses of `ringwright`.
//!
//! - [`follow()`] keeps a table of the host's [`Interfaces`] up to date. [`watch`] tells a node whether its own address can be bound.
//! - [`address`] adds floating IP addresses and announces them on the network. The kernel silences an address when its lease expires.
//! - [`agent`] runs resource agents (OCF, systemd, init scripts) and fence agents.
//! - [`Watchdog`] resets a host that hangs, or that keeps its services without quorum.
//! - [`LinuxExecutor`] combines addresses, agents and the watchdog behind the `Executor` trait, which the node's driver calls.
//! - [`Privileges`] tells whether this process may manage addresses.
#![cfg(target_os = "linux")]

pub mod address;
#[cfg(feature = "agents")]
pub mod agent;
mod bpf;
#[cfg(feature = "agents")]
mod executor;
mod follow;
mod hostname;
mod interfaces;
mod netlink;
mod nftables;
mod privileges;
#[cfg(feature = "agents")]
mod watchdog;
mod worker;

#[cfg(feature = "agents")]
pub use executor::{Addresses, DescribeError, LinuxExecutor};
pub use follow::{follow, watch};
pub use hostname::hostname;
pub use interfaces::{Address, AddressState, Carrier, Interfaces, Link};
pub use privileges::Privileges;
#[cfg(feature = "agents")]
pub use watchdog::Watchdog;
pub use worker::lease_threads;

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
