//! The program `ringwright-lab`: studies clusters by simulation, captures, journals and measurements.
//!
//! `ringwright explain` and the other commands here start it; users never type its name. Production hosts don't need it.

mod bench;
mod command;
mod sim;

use std::process::ExitCode;

fn main() -> ExitCode {
    ringwright_term::run(|line: command::CommandLine| line.command.run())
}
