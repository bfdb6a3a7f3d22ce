//! The implementation of `ringwright sim`, on top of the simulator in `ringwright_sims`.
//!
//! A [`Subject`] says what to simulate. The crate `ringwright-run` shows one seed of it, `sweep`
//! counts the outcomes of many seeds, and `merge` combines sweeps that ran on several machines.

mod commands;
mod list;
mod merge;
mod sweep;
mod tally;

use ringwright_conf::term::Failure;
use ringwright_run::{Subject, UNEXPECTED, UNUSABLE};
use ringwright_sims::scenario::{Engine, Run};
use ringwright_sims::{Step, Turmoil};

pub(crate) use commands::commands;
pub(crate) use list::{json as list_json, table as list};
pub(crate) use merge::merge;
pub(crate) use ringwright_run::bench::shard::Shard;
pub(crate) use sweep::{Options, sweep};
pub(crate) use tally::OutputOptions;

/// Exit status of an interrupted sweep, as used by shells for Ctrl-C.
const INTERRUPTED: u8 = 130;

/// Runs a seed on the subject's engine.
fn run_seed(subject: &Subject, seed: u64) -> Result<Run, Failure> {
    match subject.engine {
        Engine::Step => subject.run::<Step>(seed),
        Engine::Turmoil => subject.run::<Turmoil>(seed),
    }
}
