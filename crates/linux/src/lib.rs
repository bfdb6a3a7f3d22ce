//! **Internal to ringwright: any release may change it.**
//!
//! Talks to the Linux kernel, beyond plain sockets, and to other programs on the host.
//!
//! - [`follow`] keeps a table of [`Interfaces`] up to date; [`watch`] reduces it to what a node needs to know before it binds:
//!   whether its address is usable.
//! - [`address`]: floating addresses on leases that the kernel enforces, probed for and announced on the network.
//! - [`agent`]: resource agents (OCF, systemd, init scripts) and fence agents.
//! - [`Watchdog`]: resets a host that hangs, or keeps its services without quorum.
//! - [`LinuxExecutor`]: all three, behind the driver's `Executor`. [`Privileges`]: whether this process may manage addresses.
#![cfg(target_os = "linux")]

pub mod address;
pub mod agent;
mod bpf;
mod executor;
mod follow;
mod hostname;
mod interfaces;
mod netlink;
mod nftables;
mod privileges;
mod watchdog;
mod worker;

pub use executor::{Addresses, DescribeError, LinuxExecutor};
pub use follow::{follow, watch};
pub use hostname::hostname;
pub use interfaces::{Address, AddressState, Carrier, Interfaces, Link};
pub use privileges::Privileges;
pub use watchdog::Watchdog;
pub use worker::lease_threads;

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
