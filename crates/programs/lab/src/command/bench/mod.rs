//! The command `ringwright bench` and its subcommands.
//!
//! The submodules define options and help texts; the measurements are in `crate::bench`.

mod convergence;
#[cfg(target_os = "linux")]
mod lab;
#[cfg(target_os = "linux")]
mod throughput;

use clap::{Args, Subcommand};

use super::Outcome;
#[cfg(target_os = "linux")]
use crate::bench::reach::distance::Distance;
#[cfg(target_os = "linux")]
use crate::bench::reach::scale::Scale;
#[cfg(target_os = "linux")]
use crate::bench::reach::sick::Sick;
#[cfg(target_os = "linux")]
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
    #[cfg(target_os = "linux")]
    Lab(lab::Lab),
    #[cfg(target_os = "linux")]
    Throughput(throughput::Throughput),
    #[cfg(target_os = "linux")]
    Scale(Scale),
    #[cfg(target_os = "linux")]
    Distance(Distance),
    #[cfg(target_os = "linux")]
    Sick(Sick),
    #[cfg(target_os = "linux")]
    Load(throughput::Load),
    #[cfg(target_os = "linux")]
    Store(Store),
    #[cfg(not(target_os = "linux"))]
    #[command(external_subcommand)]
    Unavailable(Vec<String>),
}

impl Bench {
    pub(crate) fn run(self) -> Outcome {
        match self.benchmark {
            Benchmark::Convergence(command) => command.run(),
            #[cfg(target_os = "linux")]
            Benchmark::Lab(command) => command.run(),
            #[cfg(target_os = "linux")]
            Benchmark::Throughput(command) => command.run(),
            #[cfg(target_os = "linux")]
            Benchmark::Scale(command) => command.run(),
            #[cfg(target_os = "linux")]
            Benchmark::Distance(command) => command.run(),
            #[cfg(target_os = "linux")]
            Benchmark::Sick(command) => command.run(),
            #[cfg(target_os = "linux")]
            Benchmark::Load(command) => command.run(),
            #[cfg(target_os = "linux")]
            Benchmark::Store(command) => command.run(),
            #[cfg(not(target_os = "linux"))]
            Benchmark::Unavailable(words) => Err(ringwright_term::Failure::new(format!(
                "there is no benchmark `{}` here: all but `convergence` need Linux",
                words[0]
            ))),
        }
    }
}
