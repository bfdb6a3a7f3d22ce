//! Runs resources through other programs and devices of the host.
//!
//! - [`agent`] runs resource agents (OCF, systemd, init scripts) and fence agents.
//! - [`Watchdog`] resets a host that hangs, or that keeps its services without quorum.
//! - [`LinuxExecutor`] combines addresses, agents and the watchdog behind the `Executor` trait,
//!   which the node's driver calls.

pub mod agent;
mod executor;
mod hostname;
mod watchdog;

pub use executor::{Addresses, DescribeError, LinuxExecutor};
pub use hostname::hostname;
pub use watchdog::Watchdog;
