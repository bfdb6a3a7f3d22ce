//! Helpers that ringwright's command-line programs share: an error type with an exit status, text
//! wrapping for the terminal, reading the corosync.conf files named on a command line, and
//! rendering diagnostics with their source lines.

mod conf;
mod count;
mod failure;
mod finding;
mod source;
mod width;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Parser;

pub use conf::{File, STDIN, UNUSABLE, cluster, key_file, read, unusable};
pub use count::counted;
pub use failure::{CONFIG_REFUSED, Failure};
pub use finding::{colour, finding, sanitized};
pub use source::{diagnostic, snippet, source};
pub use width::{width, wrapped};

/// The result of a command: its exit status, or an error.
pub type Outcome = Result<ExitCode, Failure>;

/// Parses the command line and runs the command. Prints usage and errors.
pub fn run<C: Parser>(command: impl FnOnce(C) -> Outcome) -> ExitCode {
    run_words(std::env::args_os(), command)
}

/// As [`run`], with these arguments, of which the first is the program's name.
pub fn run_words<C: Parser>(
    args: impl IntoIterator<Item = OsString>,
    command: impl FnOnce(C) -> Outcome,
) -> ExitCode {
    let parsed = match C::try_parse_from(args) {
        Ok(parsed) => parsed,
        Err(usage) => {
            // The output may be closed.
            let _ = usage.print();
            // clap would exit with 2, but `ringwright quorum` uses that status for "no quorum".
            return ExitCode::from(u8::from(usage.use_stderr()));
        }
    };
    command(parsed).unwrap_or_else(Failure::report)
}
