//! Passes the commands that analyse and simulate clusters (`explain`, `collect`, `sim`, `decode`,
//! `replay`, `bench`) on to `ringwright-lab`.
//!
//! That is a separate executable, so that production hosts needn't install it.

use std::env;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

use clap::Args;
use ringwright_conf::term::{Failure, UNUSABLE};

use super::Outcome;

/// The name of the executable, which is expected in the same directory as this one.
const PROGRAM: &str = "ringwright-lab";

/// Arguments for the other program, which documents them.
#[derive(Debug, Args)]
pub(crate) struct LabArgs {
    /// The command's arguments and options, which `--help` describes
    #[arg(
        value_name = "WORD",
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    words: Vec<OsString>,
}

impl LabArgs {
    /// Replaces this process with the other program; returns only on failure.
    pub(super) fn run(self, command: &str) -> Outcome {
        let program = env::current_exe()?.with_file_name(PROGRAM);
        let error = Command::new(&program).arg(command).args(self.words).exec();
        let program = program.display();
        Err(Failure::with_status(
            UNUSABLE,
            format!(
                "`{command}` needs {PROGRAM} from the crate ringwright-explain: {program}: {error}"
            ),
        ))
    }
}
