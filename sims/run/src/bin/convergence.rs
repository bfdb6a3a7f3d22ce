//! The program behind `cargo convergence`: `ringwright bench convergence` without the other
//! commands.

use std::process::ExitCode;

use clap::Parser;
use ringwright_run::convergence::Convergence;

#[derive(Debug, Parser)]
#[command(bin_name = "cargo convergence")]
struct CommandLine {
    #[command(flatten)]
    benchmark: Convergence,
}

fn main() -> ExitCode {
    ringwright_conf::term::run(|line: CommandLine| line.benchmark.run())
}
