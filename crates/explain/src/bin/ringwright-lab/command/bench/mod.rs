//! The command `ringwright bench` and its subcommands.
//!
//! The submodules define options and help texts; the measurements are in `crate::bench`.

mod timers;

use clap::{Args, Subcommand};

use super::Outcome;

/// Measure how fast rings form and change, compared with corosync, and choose timers
#[derive(Debug, Args)]
#[command(
    arg_required_else_help = true,
    after_help = "\
Examples:
  ringwright bench convergence
  ringwright bench convergence --conf /etc/corosync/corosync.conf --network vm
  ringwright bench timers --conf /etc/corosync/corosync.conf /var/log/corosync"
)]
pub(crate) struct Bench {
    #[command(subcommand)]
    benchmark: Benchmark,
}

// The help text of each benchmark is on its own type; a doc comment on a variant would replace it.
#[derive(Debug, Subcommand)]
enum Benchmark {
    Convergence(ringwright_run::convergence::Convergence),
    Timers(timers::Timers),
}

impl Bench {
    pub(crate) fn run(self) -> Outcome {
        match self.benchmark {
            Benchmark::Convergence(command) => command.run(),
            Benchmark::Timers(command) => command.run(),
        }
    }
}
