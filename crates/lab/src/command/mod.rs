//! The commands, one per file.

mod bench;
mod decode;
mod explain;
mod replay;
mod sim;

use clap::{Parser, Subcommand};
use ringwright_term::Outcome;

/// The command line. Users type `ringwright`.
#[derive(Debug, Parser)]
#[command(
    name = "ringwright",
    bin_name = "ringwright",
    version,
    about = "Study clusters: why they split, what they send, and how fast they are",
    arg_required_else_help = true,
    disable_help_subcommand = true
)]
pub(crate) struct CommandLine {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Explain(explain::Explain),
    Sim(sim::Sim),
    Decode(decode::Decode),
    Replay(replay::Replay),
    Bench(bench::Bench),
}

impl Command {
    pub(crate) fn run(self) -> Outcome {
        match self {
            Self::Explain(command) => command.run(),
            Self::Sim(command) => command.run(),
            Self::Decode(command) => command.run(),
            Self::Replay(command) => command.run(),
            Self::Bench(command) => command.run(),
        }
    }
}
