//! Imitations of the Pacemaker commands that resource agents call, such as `crm_attribute`.
//!
//! The daemon puts links with these names on the agents' search path, and `main` comes here if the
//! executable was called by such a name. The commands have the output and exit statuses of
//! Pacemaker 2.1.5. They support the options that Debian's agents use, and refuse all others.

mod attribute;
mod fencing;
mod monitor;
mod node;
mod operations;
mod query;
mod resource;
mod simulate;

use std::env;
use std::ffi::OsStr;
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use clap::error::ErrorKind;
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::{ClusterNode, Nodes};
use ringwright_daemon::control::{CONTROL, Request, default_path};

use crate::configuration::Configuration;

/// Exit statuses of Pacemaker's commands.
mod status {
    /// A general error.
    pub(super) const ERROR: u8 = 1;
    /// The command line is invalid.
    pub(super) const USAGE: u8 = 64;
    /// The requested object doesn't exist.
    pub(super) const NO_SUCH: u8 = 105;
    /// The requested value isn't configured.
    pub(super) const NOT_CONFIGURED: u8 = 78;
}

/// The exit status and message of a failed command.
struct CommandError(u8, String);

impl From<Failure> for CommandError {
    fn from(failure: Failure) -> Self {
        Self(status::ERROR, failure.to_string())
    }
}

/// The output of a command.
type CommandResult = Result<String, CommandError>;

/// If this executable was called by the name of a Pacemaker command, runs that command and returns
/// its exit status.
pub(crate) fn run() -> Option<ExitCode> {
    let called = env::args_os().next()?;
    let name = Path::new(&called).file_name().and_then(OsStr::to_str)?;
    match name {
        "crm_attribute" => Some(run_command(name, attribute::Attribute::run)),
        "crm_master" => Some(run_command(name, attribute::Attribute::run_for_promotion)),
        "attrd_updater" => Some(run_command(name, attribute::Updater::run)),
        "crm_node" => Some(run_command(name, node::Options::run)),
        "crm_resource" => Some(run_command(name, resource::Options::run)),
        "pacemakerd" => {
            // Debian's agents ask for the version, and use `crm_node` if it is on the first and
            // only line.
            println!("Pacemaker 2.1.5");
            Some(ExitCode::SUCCESS)
        }
        "crm_simulate" => Some(run_command(name, simulate::Options::run)),
        "stonith_admin" => Some(run_command(name, fencing::Options::run)),
        "cibadmin" => Some(run_command(name, query::Options::run)),
        "crm_mon" => Some(run_command(name, monitor::Options::run)),
        _ => None,
    }
}

/// Parses the command line, runs the command, and prints its output or its error as Pacemaker's
/// command `name` would.
fn run_command<P: Parser>(name: &str, run: impl FnOnce(P) -> CommandResult) -> ExitCode {
    let said = match P::try_parse() {
        Ok(options) => run(options),
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
            ) =>
        {
            Ok(error.to_string())
        }
        Err(error) => Err(CommandError(status::USAGE, error.to_string())),
    };
    match said {
        Ok(text) => {
            print!("{text}");
            ExitCode::SUCCESS
        }
        Err(CommandError(status, why)) => {
            eprintln!("{name}: {}", why.trim_end());
            ExitCode::from(status)
        }
    }
}

/// Returns the control socket of the daemon that runs the agent, whose path the daemon has put into
/// the environment.
fn control_socket() -> Control {
    Control::at(env::var_os(CONTROL).map_or_else(default_path, Into::into))
}

fn configuration() -> Configuration {
    Configuration::new(control_socket())
}

/// Asks the daemon for all nodes with their attributes.
fn nodes() -> Result<Nodes, CommandError> {
    Ok(control_socket().ask(&Request::Nodes)?)
}

/// Returns the node with this name; without a name, the local node.
fn find(nodes: &Nodes, name: Option<&str>) -> Result<ClusterNode, CommandError> {
    let name = name.unwrap_or(&nodes.node);
    let found = nodes.nodes.iter().find(|node| node.name == name);
    let unknown = || CommandError(status::NO_SUCH, format!("no node is called {name}"));
    found.cloned().ok_or_else(unknown)
}
