//! `ringwright members`: prints the table of current and former members from the daemon's status.

use std::io::Write;
use std::process::ExitCode;

use clap::Args;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::{Request, report};

use super::Outcome;
use crate::text;

/// List every node that is or was a member of the ring
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright members
  ringwright members --json | jq -r '.[] | select(.joined).name'")]
pub(crate) struct Members {
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
    /// Print one JSON array
    #[arg(long)]
    json: bool,
}

impl Members {
    pub(crate) fn run(self) -> Outcome {
        let request = Request::Status { wait_members: None };
        let status: report::Status = self.control.ask(&request)?;
        let mut out = anstream::stdout().lock();
        if self.json {
            writeln!(out, "{}", serde_json::json!(status.members))?;
        } else {
            write!(out, "{}", text::members(&status.members))?;
        }
        Ok(ExitCode::SUCCESS)
    }
}
