//! `ringwright quorum`: shows and changes the votes of the running cluster, as
//! `corosync-quorumtool` does.
//!
//! Its subcommand `replay` needs no daemon; it is a tool for comparing ringwright's vote counting
//! with corosync's (`crate::histories`).

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::{Request, report};

use super::Outcome;
use crate::{histories, text};

/// Show votes and quorum in the format of `corosync-quorumtool -s`; change votes; replay recorded
/// histories
///
/// The exit status is 0 if the partition is quorate, 2 if it is not, and 1 on an error.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Examples:
  ringwright quorum && start-something
  ringwright quorum --why
  ringwright quorum --json | jq .votes.flags
  ringwright quorum expected 2
  ringwright quorum replay scenarios.jsonl"
)]
pub(crate) struct Quorum {
    // The subcommand, if one was given.
    #[command(subcommand)]
    change: Option<Change>,
    #[command(flatten)]
    control: Control,
    /// Print one JSON object
    #[arg(long, conflicts_with = "why")]
    json: bool,
    /// Explain which rule decided, and what would change the result
    #[arg(long)]
    why: bool,
}

#[derive(Debug, Subcommand)]
enum Change {
    /// Change the expected votes of this partition, like `corosync-quorumtool -e`
    ///
    /// Fails with `CS_ERR_INVALID_PARAM` if the members have more votes than that, or if a quorate
    /// partition would lose quorum.
    #[command(after_help = "Example:\n  ringwright quorum expected 2")]
    Expected {
        /// Total votes of all nodes
        #[arg(value_name = "N")]
        votes: u32,
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Change the votes of a node, like `corosync-quorumtool -n NODE -v N`
    ///
    /// Fails with `CS_ERR_INVALID_PARAM` if this partition would lose quorum, and with
    /// `CS_ERR_NAME_NOT_FOUND` for an unknown node.
    #[command(after_help = "Example:\n  ringwright quorum votes 3 0")]
    Votes {
        /// Id of the node
        node: u32,
        /// New number of votes
        #[arg(value_name = "N")]
        votes: u32,
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Stop waiting for all nodes, which `wait_for_all` otherwise requires before the first quorum
    #[command(after_help = "Example:\n  ringwright quorum cancel-wait-for-all")]
    CancelWaitForAll {
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Replay recorded votequorum histories of corosync, and compare every node's view after every
    /// step
    ///
    /// Needs no daemon. The input has one JSON object per line: seed, config, and steps with their
    /// views. `two_node` is computed as in corosync. Prints a line for each difference, and a
    /// summary; the exit status is 1 if there is any difference.
    #[command(after_help = "\
Examples:
  ringwright quorum replay scenarios.jsonl
  ringwright quorum replay scenarios.jsonl --seed 100017")]
    Replay {
        /// File with the histories, or `-` for standard input
        file: PathBuf,
        /// Replay only this history, and print its steps
        #[arg(long)]
        seed: Option<u64>,
    },
}

impl Quorum {
    pub(crate) fn run(self) -> Outcome {
        match self.change {
            None => self.show(),
            Some(change) => change.run(),
        }
    }

    fn show(&self) -> Outcome {
        let quorum: report::Quorum = self.control.ask(&Request::Quorum)?;
        let mut out = anstream::stdout().lock();
        if self.json {
            writeln!(out, "{}", serde_json::json!(quorum))?;
        } else if self.why {
            write!(out, "{}", quorum.why)?;
        } else {
            let date = jiff::ZonedDateTime::now().strftime("%a %b %e %H:%M:%S %Y");
            write!(out, "{}", text::quorum(&quorum, &date.to_string()))?;
        }
        Ok(ExitCode::from(if quorum.quorate { 0 } else { 2 }))
    }
}

impl Change {
    fn run(self) -> Outcome {
        match self {
            Self::Expected { votes: 0, .. } => Err(Failure::new("expected votes must be positive")),
            Self::Expected { votes, control } => {
                to_exit_status(control.ask(&Request::SetExpected { votes }), || {
                    "unable to set expected votes".into()
                })
            }
            Self::Votes {
                node,
                votes,
                control,
            } => to_exit_status(control.ask(&Request::SetVotes { node, votes }), || {
                format!("unable to set votes {votes} for node {node}")
            }),
            Self::CancelWaitForAll { control } => {
                to_exit_status(control.ask(&Request::CancelWaitForAll), || {
                    "unable to cancel wait for all".into()
                })
            }
            Self::Replay { file, seed } => {
                let mut out = std::io::BufWriter::new(anstream::stdout().lock());
                let tally = histories::replay(&file, seed, &mut out)?;
                out.flush()?;
                Ok(ExitCode::from(u8::from(!tally.all_agree)))
            }
        }
    }
}

/// Converts the daemon's answer to an exit status, and adds `context` to an error.
fn to_exit_status(result: Result<(), Failure>, context: impl FnOnce() -> String) -> Outcome {
    match result {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(failure) => Err(failure.while_doing(&context())),
    }
}
