//! `ringwright status`: shows the cluster's resources and this node's ring, once or continuously.
//!
//! It collects several answers from the daemon, and `crate::text` formats them. The subcommands
//! show single parts, with the names that `pcs status` has for them.

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::{Cib, ResourceEvent, Resources};
use ringwright_daemon::control::{Request, report};
use ringwright_scheduler::cib::value::{Strictness, parse_duration};
use serde_json::Value;

use super::Outcome;
use super::members::Members;
use super::quorum::Quorum;
use super::resource::ListArgs;
use crate::configuration::{Configuration, parse_cib};
use crate::text;

/// The longest time between two updates of `--watch`. The time left on a lease changes without any
/// event.
const REFRESH: Duration = Duration::from_secs(1);

/// Show the cluster, its nodes and resources, then this node's ring and dropped datagrams
///
/// The first part has the format of `crm status` and `pcs status`.
///
/// The line "Dropped" counts received datagrams that were discarded: malformed (not Totem frames),
/// unlisted (frames from or naming nodes outside the nodelist), implausible (with numbers that no
/// correct peer sends), rejected (from addresses outside the nodelist), too long, or undeliverable
/// (unreadable frames from members). Lines with "Notice" name options that don't have the
/// configured effect, such as `two_node` in a cluster of three.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Examples:
  ringwright status
  ringwright status --watch
  ringwright status --json | jq '.cluster.resources[] | {id, role, nodes}'
  ringwright status --wait-members 3      waits until a ring of three is synchronised"
)]
pub(crate) struct Status {
    // The subcommand, if one was given.
    #[command(subcommand)]
    part: Option<Part>,
    #[command(flatten)]
    control: Control,
    /// Print one JSON object; with --watch, one per line
    #[arg(long)]
    json: bool,
    /// Also show transient node attributes, such as the results of health checks
    #[arg(long)]
    full: bool,
    /// Update the output whenever something changes, until interrupted
    #[arg(short, long, conflicts_with = "wait_members")]
    watch: bool,
    /// Wait until the node is in a synchronised ring with this many members
    #[arg(long, value_name = "N")]
    wait_members: Option<usize>,
}

/// A part of the cluster, as `pcs status` names it.
#[derive(Debug, Subcommand)]
enum Part {
    /// Show resources and where they run, like `ringwright resource`
    Resources(ListArgs),
    /// Show the coordinator, quorum and the nodes, without the resources
    Cluster {
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Print the nodes, resources, attributes and failures as XML, like `crm_mon --output-as=xml`
    Xml {
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Show the nodes
    Nodes {
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Show the members of the ring, like `ringwright members`
    Corosync(Members),
    /// Show votes and quorum, like `ringwright quorum`
    Quorum(Quorum),
    /// Wait until no action is in progress or pending
    #[command(after_help = "Example:\n  ringwright status wait 2min")]
    Wait {
        /// Fail after this time: 90, 90s, 2min; 1 h by default
        #[arg(value_name = "TIMEOUT", value_parser = timeout, default_value = "1h", hide_default_value = true)]
        timeout: Duration,
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
}

fn timeout(text: &str) -> Result<Duration, &'static str> {
    let time = parse_duration(text, Strictness::Documented).filter(|time| !time.is_zero());
    time.ok_or("expected a time such as 90s")
}

/// Returns this host's time in seconds since 1970.
fn now() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |now| now.as_secs())
}

impl Part {
    fn run(self) -> Outcome {
        match self {
            Self::Resources(listed) => listed.run(&[])?,
            Self::Cluster { control } => {
                let node: report::Status = control.ask(&Request::Status { wait_members: None })?;
                let summary = text::summary(&text::ClusterView {
                    name: control.cluster_name()?.as_deref(),
                    version: &node.version,
                    snapshot: &control.resources()?,
                    cib: &control.ask(&Request::PlacedCib)?,
                    now: now(),
                })?;
                write!(anstream::stdout().lock(), "{summary}")?;
            }
            Self::Xml { configuration } => {
                // As in `status`, use the CIB as the daemon plans with it. That marks the resources
                // that it leaves unmanaged, and shows that lost nodes hold no leases.
                let cib = match configuration.require_cluster() {
                    Ok(control) => parse_cib(&control.ask(&Request::PlacedCib)?)?,
                    Err(_) => configuration.read()?,
                };
                write!(anstream::stdout().lock(), "{}", text::status_xml(&cib)?)?;
            }
            Self::Nodes { control } => {
                let mut text = String::new();
                text::nodes(&mut text, &control.resources()?.nodes);
                write!(anstream::stdout().lock(), "{text}")?;
            }
            Self::Wait { timeout, control } => drop(control.wait_idle(timeout)?),
            Self::Corosync(members) => return members.run(),
            Self::Quorum(quorum) => return quorum.run(),
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// The state reported by the daemon.
struct Snapshot {
    /// The state of this node and its ring.
    node: report::Status,
    /// Cluster name, resources and configuration; `None` until the node has its address.
    cluster: Option<(Option<String>, Resources, Cib)>,
}

impl Status {
    pub(crate) fn run(self) -> Outcome {
        if let Some(part) = self.part {
            return part.run();
        }
        if self.watch {
            return self.watch();
        }
        let view = self.render(self.wait_members)?;
        anstream::stdout().lock().write_all(view.as_bytes())?;
        Ok(ExitCode::SUCCESS)
    }

    /// Asks the daemon for everything that `status` shows.
    fn snapshot(&self, wait_members: Option<usize>) -> Result<Snapshot, Failure> {
        let node: report::Status = self.control.ask(&Request::Status { wait_members })?;
        let cluster = match self.control.resources() {
            Ok(resources) => {
                let name = self.control.cluster_name()?;
                let cib = self.control.ask(&Request::PlacedCib)?;
                Some((name, resources, cib))
            }
            // No node is running yet, or it doesn't manage resources.
            Err(_) => None,
        };
        Ok(Snapshot { node, cluster })
    }

    /// Returns the whole output, as text or JSON.
    fn render(&self, wait_members: Option<usize>) -> Result<String, Failure> {
        let Snapshot { node, cluster } = self.snapshot(wait_members)?;
        if self.json {
            let mut object = serde_json::json!(node);
            object["cluster"] = match &cluster {
                Some((name, resources, cib)) => {
                    let mut object = serde_json::json!(text::with_reasons(resources, cib)?);
                    object["name"] = serde_json::json!(name);
                    object
                }
                None => Value::Null,
            };
            return Ok(format!("{object}\n"));
        }
        let ring = text::status(&node);
        let Some((name, resources, cib)) = &cluster else {
            return Ok(ring);
        };
        let mut cluster = text::cluster(&text::ClusterView {
            name: name.as_deref(),
            version: &node.version,
            snapshot: resources,
            cib,
            now: now(),
        })?;
        if self.full {
            text::node_attributes(&mut cluster, &resources.nodes);
        }
        Ok(format!("{cluster}\n{ring}"))
    }

    /// Updates the view in place on a terminal; otherwise prints it again whenever it changes.
    fn watch(&self) -> Outcome {
        let screen = std::io::stdout().is_terminal() && !self.json;
        let (event_sender, event_receiver) = mpsc::channel();
        let mut event_thread = None;
        let mut last = String::new();
        loop {
            let view = match self.render(None) {
                Ok(view) => view,
                // The daemon may come back.
                Err(failure) if screen => format!("{failure}\n"),
                Err(failure) => return Err(failure),
            };
            let mut out = anstream::stdout().lock();
            if screen {
                // Overwrite line by line to avoid flicker.
                write!(out, "\x1b[H")?;
                for line in view.lines() {
                    writeln!(out, "{line}\x1b[K")?;
                }
                write!(out, "\x1b[J")?;
            } else if view != last {
                let gap = if last.is_empty() || self.json {
                    ""
                } else {
                    "\n"
                };
                write!(out, "{gap}{view}")?;
                last = view;
            }
            out.flush()?;
            drop(out);
            if event_thread.as_ref().is_none_or(JoinHandle::is_finished) {
                event_thread = self.signal_on_events(event_sender.clone());
            }
            if event_receiver.recv_timeout(REFRESH).is_ok() {
                // Combine simultaneous events into one update.
                while event_receiver.try_recv().is_ok() {}
            }
        }
    }

    /// Starts a thread that signals `event_sender` at each resource event, until the daemon closes
    /// the connection.
    fn signal_on_events(&self, event_sender: mpsc::Sender<()>) -> Option<JoinHandle<()>> {
        let mut events = self.control.connect(&Request::ResourceEvents).ok()?;
        Some(thread::spawn(move || {
            while let Ok(Some(_)) = events.answer::<ResourceEvent>() {
                if event_sender.send(()).is_err() {
                    return;
                }
            }
        }))
    }
}
