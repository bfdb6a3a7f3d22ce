//! `ringwright reload`: asks the local daemon to make all members reload corosync.conf, and prints
//! the notices that it returns.

use std::io::Write;
use std::process::ExitCode;

use clap::Args;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::client::Control;

use super::Outcome;

/// Make all members of the ring reload their corosync.conf, like `corosync-cfgtool -R`
///
/// Added and removed nodes, timeouts, votes and most other options take effect immediately. Options
/// that need a restart are listed on one line, after unknown keys. If this node's file is invalid
/// or incompatible, its errors are printed, the exit status is 1, and nothing changes on any node.
/// If another member can't use its own file, or its file differs, it is named with the reason, and
/// the exit status is also 1. While a ring is forming, the command waits up to 10 s for it. To
/// reload only this node's file, send SIGHUP to the daemon.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright reload
  kill -HUP $(pidof ringwrightd)      this node alone")]
pub(crate) struct Reload {
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
}

impl Reload {
    pub(crate) fn run(self) -> Outcome {
        let notices: Option<String> = self.control.ask(&Request::Reload)?;
        if let Some(notices) = notices {
            writeln!(anstream::stdout().lock(), "{notices}")?;
        }
        Ok(ExitCode::SUCCESS)
    }
}
