//! `ringwright completions`: generates a shell's completion script from the definition of the
//! command line.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::{Cli, Outcome};

/// Print a shell completion script
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright completions bash > /etc/bash_completion.d/ringwright
  ringwright completions zsh > ~/.zfunc/_ringwright")]
pub(crate) struct Completions {
    /// The shell to complete in
    shell: Shell,
}

impl Completions {
    pub(crate) fn run(self) -> Outcome {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Cli::command(), "ringwright", &mut script);
        std::io::stdout().write_all(&script)?;
        Ok(ExitCode::SUCCESS)
    }
}
