//! `ringwright demo`: runs a small cluster inside this process, and shows it on the terminal. The demo itself is in `ringwright_demo`.

use std::process::ExitCode;

use clap::Args;
use ringwright_demo::Show;

use super::Outcome;

/// Watch three nodes form a ring, lose one and get it back: no root, no files, ten seconds
///
/// Uses real UDP on loopback addresses, in one process. The configuration is from a user's bug report, in which the third node sometimes
/// failed to join. Several demos can run at the same time.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright demo
  ringwright demo --fast")]
pub(crate) struct Demo {
    /// Run without pauses, in two seconds
    #[arg(long)]
    fast: bool,
}

impl Demo {
    pub(crate) fn run(self) -> Outcome {
        let show = Show::on_stdout(self.fast);
        ringwright_demo::run(&mut anstream::stdout().lock(), show)?;
        Ok(ExitCode::SUCCESS)
    }
}
