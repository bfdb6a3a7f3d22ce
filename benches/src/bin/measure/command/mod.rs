//! The command line of `measure`. The help text of each benchmark is on its own type; a doc comment
//! on a variant would replace it.

mod lab;
mod throughput;

use clap::Parser;
use ringwright_conf::term::Outcome;

use crate::reach::distance::Distance;
use crate::reach::scale::Scale;
use crate::reach::sick::Sick;
use crate::reach::store::Store;

/// Measure how fast real rings form, change and carry messages, compared with corosync and etcd
#[derive(Debug, Parser)]
#[command(
    name = "measure",
    arg_required_else_help = true,
    disable_help_subcommand = true
)]
pub(crate) enum Benchmark {
    Lab(lab::Lab),
    Throughput(throughput::Throughput),
    Scale(Scale),
    Distance(Distance),
    Sick(Sick),
    Load(throughput::Load),
    Store(Store),
}

impl Benchmark {
    pub(crate) fn run(self) -> Outcome {
        match self {
            Self::Lab(command) => command.run(),
            Self::Throughput(command) => command.run(),
            Self::Scale(command) => command.run(),
            Self::Distance(command) => command.run(),
            Self::Sick(command) => command.run(),
            Self::Load(command) => command.run(),
            Self::Store(command) => command.run(),
        }
    }
}
