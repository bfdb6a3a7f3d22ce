//! The program `ringwright-lab`, which implements the commands for studying clusters: `explain`,
//! `sim`, `decode`, `replay` and `bench`.
//!
//! Users never type its name: `ringwright` starts it for these commands. It is a separate program
//! so that production hosts don't need the simulator. The module `command` defines the command
//! line; `sim` and `bench` and the library do the work.

mod bench;
mod command;
mod sim;

use std::process::ExitCode;

fn main() -> ExitCode {
    ringwright_conf::term::run(|line: command::CommandLine| line.command.run())
}
