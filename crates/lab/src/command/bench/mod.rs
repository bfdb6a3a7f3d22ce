//! The command `ringwright bench` and its subcommands.
//!
//! The submodules define options and help texts; the measurements are in `crate::bench`.

mod convergence;
mod lab;
mod throughput;

use clap::{Args, Subcommand};

use super::Outcome;
use crate::bench::reach::distance::Distance;
use crate::bench::reach::scale::Scale;
use crate::bench::reach::sick::Sick;
use crate::bench::reach::store::Store;

/// Measure how fast rings form, change and carry messages, compared with corosync
#[derive(Debug, Args)]
#[command(
    arg_required_else_help = true,
    after_help = "\
Examples:
  ringwright bench convergence
  ringwright bench convergence --conf /etc/corosync/corosync.conf --network vm
  ringwright bench lab --nodes 3,8
  ringwright bench throughput
  ringwright bench scale --nodes 8,16,32,48
  ringwright bench distance --round-trips 0,10,40"
)]
pub(crate) struct Bench {
    #[command(subcommand)]
    benchmark: Benchmark,
}

// The help text of each benchmark is on its own type; a doc comment on a variant would replace it.
#[derive(Debug, Subcommand)]
enum Benchmark {
    Convergence(convergence::Convergence),
    Lab(lab::Lab),
    Throughput(throughput::Throughput),
    Scale(Scale),
    Distance(Distance),
    Sick(Sick),
    Load(throughput::Load),
    Store(Store),
}

impl Bench {
    pub(crate) fn run(self) -> Outcome {
        match self.benchmark {
            Benchmark::Convergence(command) => command.run(),
            Benchmark::Lab(command) => command.run(),
            Benchmark::Throughput(command) => command.run(),
            Benchmark::Scale(command) => command.run(),
            Benchmark::Distance(command) => command.run(),
            Benchmark::Sick(command) => command.run(),
            Benchmark::Load(command) => command.run(),
            Benchmark::Store(command) => command.run(),
        }
    }
}
