//! `ringwright node`, which has two uses. Without a subcommand, it starts the daemon by replacing
//! this process with `ringwrightd`.
//!
//! Its subcommands change a node's entry in the resource configuration, as `pcs node` does:
//! standby, maintenance, attributes and capacities.

use std::env;
use std::os::unix::process::CommandExt;
use std::process::{self, ExitCode};

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::daemon::{EXIT_STATUSES, Options};
use ringwright_scheduler::cib::edit::node::{Switch, Values, set, switch};
use ringwright_scheduler::cib::edit::pairs;
use ringwright_scheduler::cib::{self, Cib, NvSet};

use super::{Outcome, utilization};
use crate::configuration::{Configuration, Target};

/// The daemon's exit status for an unrecoverable error.
const FATAL: u8 = 15;

const EXAMPLES: &str = "\
Examples:
  ringwright node -c /etc/corosync/corosync.conf
  ringwright node --journal /var/lib/corosync/ringwright.journal --journal-size 256M
  ringwright node -c three.conf --nodeid 2 --state-dir ~/two --control ~/two/control.sock
  ringwright node standby primary";

/// Run a node in the foreground; or set standby, maintenance and attributes
///
/// At SIGTERM or SIGINT the node leaves the ring cleanly.
///
/// Diagnostics for the configuration are printed on standard error. Cluster events are logged there
/// and to the file set in `logging`. Without --name or --nodeid, the node is the nodelist entry
/// with this host's name or one of its addresses. If the node's address is not configured on this
/// machine yet, the node waits for it.
///
/// The journal never stops the node: if it can't be written, the node logs an error and continues
/// without it.
///
/// This process becomes `ringwrightd` from the same directory, which takes the same options.
///
/// The subcommands change nodes of a running cluster, with the syntax of `pcs node`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = format!("{EXIT_STATUSES}\n\n{EXAMPLES}")
)]
pub(crate) struct Node {
    // The subcommand, if one was given.
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    _daemon: Options,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run no resources on these nodes
    #[command(after_help = "Example:\n  ringwright node standby primary")]
    Standby(NodeArgs),
    /// Allow resources on these nodes again
    #[command(after_help = "Example:\n  ringwright node unstandby primary")]
    Unstandby(NodeArgs),
    /// Stop managing the resources on these nodes, and leave them as they are
    #[command(after_help = "Example:\n  ringwright node maintenance --all")]
    Maintenance(NodeArgs),
    /// Manage the resources on these nodes again
    #[command(after_help = "Example:\n  ringwright node unmaintenance --all")]
    Unmaintenance(NodeArgs),
    /// Set or show attributes of nodes, which rules of constraints can test
    #[command(after_help = "Example:\n  ringwright node attribute primary site=north")]
    Attribute(ValueArgs),
    /// Set or show the capacities of nodes, for `placement-strategy`
    #[command(after_help = "Example:\n  ringwright node utilization primary memory=65536")]
    Utilization(ValueArgs),
    /// Stop this node's resources ahead of the daemon; `ringwright-resources.service` runs this
    #[command(hide = true, after_help = "Example:\n  ringwright node stop-resources")]
    StopResources(Control),
}

#[derive(Debug, Args)]
struct ValueArgs {
    /// Name of the node; by default all nodes are shown
    node: Option<String>,
    /// Values to set; NAME= removes a value; without any, the current values are shown
    #[arg(value_name = "NAME=VALUE")]
    pairs: Vec<String>,
    /// Show only values with this name
    #[arg(long = "name", value_name = "NAME", conflicts_with = "pairs")]
    wanted: Option<String>,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

impl ValueArgs {
    /// Sets the given attributes or capacities of a node, or shows the current ones.
    fn run(&self, values: Values) -> Outcome {
        let pairs = match values {
            Values::Attributes => pairs::pairs(&self.pairs)?,
            Values::Utilization => pairs::amounts(&self.pairs)?,
        };
        match &self.node {
            Some(node) if !pairs.is_empty() => {
                let edit = |cib: &mut Cib| set(cib, node, values, &pairs);
                self.configuration.change(edit)?;
            }
            node => {
                let cib = self.configuration.read()?;
                let (title, sets): (_, fn(&cib::Node) -> &[NvSet]) = match values {
                    Values::Attributes => ("Node Attributes", |node| &node.attributes),
                    Values::Utilization => ("Node Utilization", |node| &node.utilization),
                };
                let all = cib.nodes.iter();
                let all = all.map(|it| (it.attrs.get("uname").unwrap_or_default(), sets(it)));
                utilization::show(title, all, node.as_deref(), self.wanted.as_deref())?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

#[derive(Debug, Args)]
struct NodeArgs {
    /// Names of the nodes; by default the local node
    #[arg(value_name = "NODE")]
    names: Vec<String>,
    /// All nodes
    #[arg(long, conflicts_with = "names")]
    all: bool,
    // The configuration to change, and whether to wait for the result.
    #[command(flatten)]
    target: Target,
}

impl Command {
    fn run(self) -> Outcome {
        let (nodes, mode, on) = match self {
            Self::Standby(nodes) => (nodes, Switch::Standby, true),
            Self::Unstandby(nodes) => (nodes, Switch::Standby, false),
            Self::Maintenance(nodes) => (nodes, Switch::Maintenance, true),
            Self::Unmaintenance(nodes) => (nodes, Switch::Maintenance, false),
            Self::Attribute(given) => return given.run(Values::Attributes),
            Self::Utilization(given) => return given.run(Values::Utilization),
            Self::StopResources(control) => {
                control.ask::<()>(&Request::StopResources)?;
                return Ok(ExitCode::SUCCESS);
            }
        };
        let NodeArgs {
            mut names,
            all,
            target,
        } = nodes;
        if names.is_empty() && !all {
            names.push(target.configuration.require_cluster()?.resources()?.node);
        }
        target.change(|cib| switch(cib, &names, mode, on))?;
        Ok(ExitCode::SUCCESS)
    }
}

impl Node {
    pub(crate) fn run(self) -> Outcome {
        if let Some(command) = self.command {
            return command.run();
        }
        let program = env::current_exe()?.with_file_name("ringwrightd");
        let error = process::Command::new(&program)
            .args(env::args_os().skip(2))
            .exec();
        let why = format!(
            "`node` needs ringwrightd from the crate ringwright-daemon: {}: {error}",
            program.display()
        );
        Err(Failure::with_status(FATAL, why))
    }
}
