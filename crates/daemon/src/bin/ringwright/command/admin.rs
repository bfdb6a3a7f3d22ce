//! `ringwright admin`: the client of the admin socket of a program that embeds ringwright.

mod show;
mod verify;

use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_runtime::control::admin::{Overview, Request, Step};

use super::Outcome;

/// How long the program may take for an answer that needs no work.
const ANSWER_TIME: Duration = Duration::from_secs(15);

/// Inspect, back up, drain and repair the cluster of a program with an admin socket
#[derive(Debug, Args)]
#[command(after_help = "\
The exit status is 1 if the node isn't ready, or if any part of the work has failed.

Examples:
  export RINGWRIGHT_ADMIN=/var/lib/lockd/admin.sock
  ringwright admin status
  ringwright admin backup /srv/backups/monday
  ringwright admin verify /srv/backups/monday")]
pub(crate) struct Admin {
    /// The path that the program has given to `admin_socket`; by default the variable
    /// `RINGWRIGHT_ADMIN`
    #[arg(long, short, global = true, value_name = "PATH")]
    socket: Option<PathBuf>,
    // What to do.
    #[command(subcommand)]
    action: Action,
}

/// The subcommands.
#[derive(Debug, Subcommand)]
enum Action {
    /// Show whether the node is ready, who leads, who lags, and why the cluster is stuck
    Status {
        /// Print one JSON object
        #[arg(long)]
        json: bool,
    },
    /// Print the node's metrics for Prometheus
    Metrics,
    /// Write a backup of every replica
    Backup {
        /// Where the program writes the files; it is created if necessary
        directory: PathBuf,
    },
    /// Compare the hashes of every replica's state on all nodes
    Compare,
    /// Move the node's leaderships and shards away, and mark it as not ready
    Drain,
    /// Let a drained node work again
    Undrain,
    /// Add a peer, or change its address
    AddPeer {
        /// The peer's node id
        id: u32,
        /// Its HOST:PORT
        address: String,
    },
    /// Remove a peer, which may be gone for good
    RemovePeer {
        /// The peer's node id
        id: u32,
    },
    /// Show what going on without a lost majority may lose; with --force, go on
    Recover {
        /// Go on with only these nodes, which must be all the nodes that are present
        #[arg(long, value_name = "ID,…", value_delimiter = ',')]
        force: Vec<u32>,
    },
    /// Check the checksums of a stopped node's directory, or of backups; needs no socket
    Verify {
        /// A data directory, a directory with backups, or one backup
        path: PathBuf,
    },
}

impl Admin {
    pub(crate) fn run(self) -> Outcome {
        let request = match &self.action {
            Action::Verify { path } => return print_steps(verify::path(path)?.map(Ok)),
            Action::Status { json } => {
                let overview: Overview = self.ask(&Request::Overview)?;
                let text = if *json {
                    serde_json::json!(overview).to_string()
                } else {
                    show::status(&overview)
                };
                writeln!(anstream::stdout(), "{text}")?;
                return Ok(u8::from(overview.not_ready.is_some()).into());
            }
            Action::Metrics => {
                write!(
                    anstream::stdout(),
                    "{}",
                    self.ask::<String>(&Request::Metrics)?
                )?;
                return Ok(ExitCode::SUCCESS);
            }
            Action::Recover { force } => {
                let overview: Overview = self.ask(&Request::Overview)?;
                let present: BTreeSet<u32> = overview
                    .peers
                    .iter()
                    .filter(|it| it.1.is_present)
                    .map(|it| *it.0)
                    .collect();
                if let Some(why) = &overview.not_recoverable {
                    return Err(Failure::new(why.clone()));
                }
                if force.is_empty() {
                    writeln!(
                        anstream::stdout(),
                        "{}",
                        show::recovery(&overview, &present)
                    )?;
                    return Ok(ExitCode::SUCCESS);
                }
                // The nodes may have changed since the operator has read what the recovery would
                // lose.
                if present != force.iter().copied().collect() {
                    return Err(Failure::new(format!(
                        "nothing was changed: --force must name exactly the present nodes, which are {}",
                        show::list(&present, ",")
                    )));
                }
                Request::Recover(present)
            }
            // The program has another working directory.
            Action::Backup { directory } => Request::Backup(std::path::absolute(directory)?),
            Action::Compare => Request::Compare,
            Action::Drain => Request::Drain,
            Action::Undrain => Request::Undrain,
            Action::AddPeer { id, address } => Request::AddPeer(*id, address.clone()),
            Action::RemovePeer { id } => Request::RemovePeer(*id),
        };
        // The work has no time limit, so a program that is paused has to be noticed first.
        self.ask::<Overview>(&Request::Overview)?;
        let mut connection = self.control()?.connect(&request)?;
        let cut_short = || Failure::new("the program has ended before its answer was complete");
        print_steps(std::iter::from_fn(|| {
            connection
                .answer::<Option<Step>>()
                .and_then(|it| it.ok_or_else(cut_short))
                .transpose()
        }))
    }

    fn ask<T: serde::de::DeserializeOwned>(&self, request: &Request) -> Result<T, Failure> {
        let mut connection = self.control()?.connect(request)?;
        if !connection.is_answered_within(ANSWER_TIME) {
            return Err(Failure::new(
                "the program doesn't answer: is its process paused?",
            ));
        }
        connection.answer()?.ok_or_else(|| connection.hung_up())
    }

    fn control(&self) -> Result<Control, Failure> {
        let path = self
            .socket
            .clone()
            .or_else(|| std::env::var_os("RINGWRIGHT_ADMIN").map(Into::into));
        let path = path.ok_or_else(|| {
            Failure::new("give the program's admin socket with --socket, or in RINGWRIGHT_ADMIN")
        })?;
        // The control client's own advice would be to start a daemon.
        UnixStream::connect(&path).map_err(|error| {
            Failure::new(format!(
                "{}: {error}. Does the program run, and are you its user or root?",
                path.display()
            ))
        })?;
        Ok(Control::at(path))
    }
}

/// Prints each step as soon as it has ended.
fn print_steps(steps: impl Iterator<Item = Result<Step, Failure>>) -> Outcome {
    let mut code = ExitCode::SUCCESS;
    for step in steps {
        let line = step?.unwrap_or_else(|why| {
            code = ExitCode::FAILURE;
            format!("FAILED {why}")
        });
        writeln!(anstream::stdout(), "{}", show::wrapped(&line))?;
    }
    Ok(code)
}
