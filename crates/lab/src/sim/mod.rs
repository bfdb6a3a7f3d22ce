//! `ringwright sim`: runs scenarios and scripts, sweeps over seeds, and merges results.

mod case;
mod list;
mod merge;
mod name;
mod roles;
mod run;
mod subject;
mod sweep;
mod tally;
pub(crate) mod text;
mod verbs;

pub(crate) use list::{json as list_json, table as list};
pub(crate) use merge::merge;
pub(crate) use ringwright_trace::bench::shard::Shard;
pub(crate) use run::{RunOutput, run};
pub(crate) use subject::{Subject, SubjectArgs};
pub(crate) use sweep::{Options, sweep};
pub(crate) use tally::OutputOptions;
pub(crate) use verbs::verbs;

/// Exit status for unexpected results.
const UNEXPECTED: u8 = 1;
/// Exit status for files that can't be read, written or merged.
const UNUSABLE: u8 = 2;
/// Exit status of an interrupted sweep, as used by shells for Ctrl-C.
const INTERRUPTED: u8 = 130;
