//! The implementation of `ringwright sim`, on top of the simulator in `ringwright_sims`.
//!
//! A [`Subject`] says what to simulate. The module `run` shows one seed of it, `sweep` counts the outcomes of many seeds, and `merge`
//! combines sweeps that ran on several machines.
//!
//! "The report" in these modules is the public bug report of a split cluster that the scenarios are modelled on; its three machines and its
//! corosync.conf are the default cluster.

mod case;
mod commands;
mod list;
mod merge;
mod name;
mod roles;
mod run;
mod subject;
mod sweep;
mod tally;
pub(crate) mod text;

pub(crate) use commands::commands;
pub(crate) use list::{json as list_json, table as list};
pub(crate) use merge::merge;
pub(crate) use ringwright_trace::bench::shard::Shard;
pub(crate) use run::{RunOutput, run};
pub(crate) use subject::{Subject, SubjectArgs};
pub(crate) use sweep::{Options, sweep};
pub(crate) use tally::OutputOptions;

/// Exit status for unexpected results.
const UNEXPECTED: u8 = 1;
/// Exit status for files that can't be read, written or merged.
const UNUSABLE: u8 = 2;
/// Exit status of an interrupted sweep, as used by shells for Ctrl-C.
const INTERRUPTED: u8 = 130;
