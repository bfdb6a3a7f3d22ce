//! **Internal to ringwright: any release may change it.**
//!
//! Real hosts and daemons for tests and measurements. Everything here panics if it fails, as a test
//! does.
//!
//! | to test | use | root |
//! |---|---|---|
//! | a cluster of ringwright and corosync under faults | [`Lab`] | yes |
//! | other programs on several hosts | [`NamespaceHosts`], or the program `hosts` from a script | yes |
//! | code that changes the kernel's addresses and routes | [`alone`] | yes |
//! | the daemon and its commands | [`Loopback`] | no |
#![expect(clippy::missing_panics_doc, reason = "every failure is a panic")]
#![expect(clippy::disallowed_methods, reason = "real daemons run in real time")]

pub mod alone;
mod hosts;
mod lab;
mod loopback;
mod machine;
mod programs;
mod view;

pub use hosts::{HUB, NamespaceHosts, Sent, address};
pub use lab::{Kind, Lab, QUORUM_PLAIN, RINGWRIGHT, TIME_LIMIT, ringwright_stack};
pub use loopback::{Daemon, Loopback};
pub use machine::{check_machine, stop_on_interrupt};
pub use programs::{is_installed, program};
pub use view::View;
