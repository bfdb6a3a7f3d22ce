//! The command `ringwright`, with which operators query and configure a cluster.
//!
//! `command` defines the subcommands. Most of them send a request to the daemon's control socket,
//! and format the answer with `text`. `check` and `place` work on files. When the executable is
//! called by the name of one of Pacemaker's tools, as resource agents do, `agents` imitates that
//! tool.

mod agents;
mod check;
mod command;
mod configuration;
mod describe;
mod histories;
mod metrics;
mod place;
mod text;

use std::ffi::OsString;
use std::process::ExitCode;

fn main() -> ExitCode {
    if let Some(status) = agents::run() {
        return status;
    }
    let mut words = std::env::args_os();
    let words: Vec<OsString> = words
        .next()
        .into_iter()
        .chain(command::pcs_order::reorder_options(words.collect()))
        .collect();
    let line = words.iter().skip(1).map(|word| word.to_string_lossy());
    // A pcs or crmsh command that doesn't exist here gets a hint to its equivalent, in place of
    // clap's "unrecognized subcommand".
    if let Some(hint) =
        command::equivalents::equivalent(&line.map(String::from).collect::<Vec<_>>())
    {
        return ringwright_conf::term::Failure::new(hint).report();
    }
    ringwright_conf::term::run_words(words, |line: command::Cli| line.command.run())
}
