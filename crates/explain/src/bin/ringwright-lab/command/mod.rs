//! The command line of `ringwright-lab`.
//!
//! Each submodule defines the options of one command, and runs it. The doc comments on these types
//! are the text of `--help`.

mod bench;
mod collect;
mod decode;
mod explain;
mod replay;
mod sim;

use clap::{Parser, Subcommand};
use ringwright_conf::term::Outcome;

/// The command line. It calls itself `ringwright`, because that is what users type.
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

// The help text of each command is on its own type; a doc comment on a variant would replace it.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Explain(explain::Explain),
    Collect(collect::Collect),
    Sim(sim::Sim),
    Decode(decode::Decode),
    Replay(replay::Replay),
    Bench(bench::Bench),
}

impl Command {
    pub(crate) fn run(self) -> Outcome {
        match self {
            Self::Explain(command) => command.run(),
            Self::Collect(command) => command.run(),
            Self::Sim(command) => command.run(),
            Self::Decode(command) => command.run(),
            Self::Replay(command) => command.run(),
            Self::Bench(command) => command.run(),
        }
    }
}
