//! **Internal to ringwright: any release may change it.**
//!
//! The code that `ringwright sim run` shares with a plain `cargo run`. A [`Subject`] says what to
//! simulate, and [`run()`] shows one seed of it.
//!
//! "The report" in these modules is the public bug report of a split cluster that the scenarios are
//! modelled on; its three machines and its corosync.conf are the default cluster.

pub mod bench;
mod case;
pub mod convergence;
pub mod master1;
mod name;
pub mod options;
pub mod pages;
mod roles;
mod run;
mod subject;
mod text;

pub use name::SubjectKind;
pub use run::run;
pub use subject::Subject;
pub use text::result;

/// The command with which users of the installed programs start a run.
pub const SIM_RUN: &str = "ringwright sim run";

/// Exit status for unexpected results.
pub const UNEXPECTED: u8 = 1;
/// Exit status for files that can't be read, written or merged.
pub const UNUSABLE: u8 = 2;
