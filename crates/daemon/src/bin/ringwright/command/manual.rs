//! `ringwright manual`: generates manual pages from the definitions of the command lines of
//! `ringwright` and `ringwrightd`.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory};
use clap_mangen::Man;

use super::{Cli, Outcome};

/// Write the manual pages of all commands
///
/// They have the same text as `--help`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  ringwright manual /usr/local/share/man")]
pub(crate) struct Manual {
    /// Directory in which `man1` and `man8` are created
    directory: PathBuf,
}

impl Manual {
    pub(crate) fn run(self) -> Outcome {
        let [commands, daemons] = ["man1", "man8"].map(|section| self.directory.join(section));
        fs::create_dir_all(&commands)?;
        fs::create_dir_all(&daemons)?;
        clap_mangen::generate_to(Cli::command(), &commands)?;
        let daemon = Man::new(ringwright_daemon::control::daemon::CommandLine::command())
            .title("ringwrightd");
        let mut page = Vec::new();
        daemon.section("8").render(&mut page)?;
        fs::write(daemons.join("ringwrightd.8"), page)?;
        Ok(ExitCode::SUCCESS)
    }
}
