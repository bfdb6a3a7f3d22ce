//! `ringwright stonith`: configures fence devices and fencing levels, fences nodes, and shows the
//! history of fencing.
//!
//! STONITH ("shoot the other node in the head") is Pacemaker's name for fencing. Devices are
//! resources, so most subcommands reuse those of `resource`.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::{self, NodeState};
use ringwright_scheduler::cib::edit::EditError;
use ringwright_scheduler::cib::edit::defaults::DefaultsKind;
use ringwright_scheduler::cib::edit::fencing::{self, Levels};

use super::Outcome;
use super::defaults::Defaults;
use super::installed::{Agents, Description};
use super::resource::{CreateArgs, DeleteArgs, ResourceArgs, ShowArgs, Update, Values};
use super::structure::Op;
use crate::configuration::Configuration;

/// The node attribute that requests the fencing of its node, as in Pacemaker.
const TERMINATE: &str = "terminate";

/// Create fence devices and fencing levels, with the syntax of `pcs stonith`
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright stonith create f1 fence_ipmilan ip=192.0.2.201 username=u password=p lanplus=1 pcmk_host_list=n1
  ringwright constraint location f1 avoids n1
  ringwright stonith level add 1 n1 f1
  ringwright stonith confirm n1

Devices are resources: `ringwright resource` lists them and cleans up after them.")]
pub(crate) struct Stonith {
    // The subcommand.
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the fence devices and where they run
    #[command(after_help = "Example:\n  ringwright stonith status")]
    Status {
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Show past fencings, and which nodes wait to be fenced and why
    #[command(after_help = "\
Examples:
  ringwright stonith history
  ringwright stonith history show n1")]
    History {
        /// The word `show`, accepted for compatibility with pcs
        #[arg(hide = true, value_parser = ["show"])]
        show: Option<String>,
        /// Only this node
        node: Option<String>,
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Fence an online node: restart it, or switch it off, without stopping its resources first
    ///
    /// This is refused if the remaining nodes would have no majority. The property `stonith-action`
    /// decides whether the node restarts.
    #[command(after_help = "Example:\n  ringwright stonith fence n1")]
    Fence {
        /// Name of the node
        node: String,
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Create a fence device
    ///
    /// The device is monitored once per minute, which fences nothing. It is refused while online
    /// nodes wait to be fenced, unless --force is given: it would switch them off at once.
    #[command(after_help = "\
Example:
  ringwright stonith create power fence_apc ip=192.0.2.9 username=u password=p pcmk_host_map=\"n1:1;n2:2\"")]
    Create(Box<CreateArgs>),
    /// Show fence devices as they are configured
    #[command(after_help = "Example:\n  ringwright stonith config")]
    Config(ShowArgs),
    /// Delete fence devices, also from fencing levels
    #[command(
        visible_alias = "remove",
        after_help = "Example:\n  ringwright stonith delete f1"
    )]
    Delete(DeleteArgs),
    /// Use disabled fence devices again
    #[command(after_help = "Example:\n  ringwright stonith enable f1")]
    Enable {
        // The resources, and the configuration that has them.
        #[command(flatten)]
        which: ResourceArgs,
        /// Enable them even if online nodes wait to be fenced
        #[arg(long)]
        force: bool,
    },
    /// Stop using these devices until `enable`
    #[command(after_help = "Example:\n  ringwright stonith disable f1")]
    Disable(ResourceArgs),
    /// Set parameters of a fence device
    #[command(after_help = "Example:\n  ringwright stonith update f1 ip=192.0.2.202")]
    Update(Update),
    /// Set meta attributes of a fence device
    #[command(after_help = "Example:\n  ringwright stonith meta f1 priority=5")]
    Meta(Values),
    /// Add and delete operations of fence devices
    #[command(subcommand)]
    Op(Op),
    /// Set or show default meta attributes for all resources and fence devices
    #[command(after_help = "Example:\n  ringwright stonith defaults")]
    Defaults(Defaults),
    /// List the fence agents that are installed on this host
    #[command(after_help = "Example:\n  ringwright stonith list ipmi")]
    List(Agents),
    /// Describe a fence agent and its parameters
    #[command(after_help = "Example:\n  ringwright stonith describe fence_ipmilan")]
    Describe(Description),
    /// Add, remove and list fencing levels
    ///
    /// Fencing a node takes all devices of a level; if one of them fails, the next level is tried.
    #[command(args_conflicts_with_subcommands = true)]
    Level {
        // The subcommand, if one was given.
        #[command(subcommand)]
        command: Option<Level>,
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Confirm that a lost node is powered off
    ///
    /// The node's resources are started on other nodes immediately. Any that are still running on
    /// it will then run twice.
    #[command(after_help = "Example:\n  ringwright stonith confirm n1")]
    Confirm {
        /// Name of the node
        node: String,
        /// Accepted for compatibility with pcs: there is no confirmation prompt
        #[arg(long)]
        force: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
}

#[derive(Debug, Subcommand)]
enum Level {
    /// Add a level
    #[command(after_help = "Example:\n  ringwright stonith level add 1 n1 supply1 supply2")]
    Add {
        /// Number of the level: 1 is tried first, 9 last
        level: u32,
        /// A node, `regexp%PATTERN` or `attrib%NAME=VALUE`
        target: String,
        /// Devices that are needed together
        #[arg(required = true)]
        devices: Vec<String>,
        /// Accept nodes and devices that don't exist
        #[arg(long)]
        force: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Remove a level from one or all nodes
    #[command(
        visible_alias = "delete",
        after_help = "Example:\n  ringwright stonith level remove 1 target n1"
    )]
    Remove {
        /// Number of the level
        level: u32,
        /// [target] TARGET, [stonith] DEVICE...: only levels of this target, or with exactly these
        /// devices
        #[arg(value_name = "WORD")]
        words: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Remove all levels, or those of one target
    #[command(after_help = "Example:\n  ringwright stonith level clear n1")]
    Clear {
        /// [target] TARGET, [stonith] DEVICE...: only levels of this target, or with exactly these
        /// devices
        #[arg(value_name = "WORD")]
        words: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Check that all nodes and devices of levels exist
    #[command(after_help = "Example:\n  ringwright stonith level verify")]
    Verify {
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// List all levels
    #[command(
        visible_alias = "config",
        after_help = "Example:\n  ringwright stonith level list"
    )]
    List {
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
}

impl Stonith {
    pub(crate) fn run(self) -> Outcome {
        match self.command {
            Command::Status { control } => {
                let mut out = anstream::stdout().lock();
                let all = control.resources()?.resources.into_iter();
                for device in all.filter(|it| it.agent.starts_with("stonith:")) {
                    let (id, agent, role) = (device.id, device.agent, device.role);
                    writeln!(out, "{id} ({agent}): {role} {}", device.nodes.join(" "))?;
                }
            }
            Command::Fence { node, control } => fence(&control, &node)?,
            Command::History { node, control, .. } => {
                history(&control.resources()?, node.as_deref())?;
            }
            Command::Create(new) => new.run_device()?,
            Command::Config(shown) => shown.run(true)?,
            Command::Delete(unwanted) => unwanted.which.require_fence_devices()?.delete()?,
            Command::Enable { which, force } => {
                let devices = which.require_fence_devices()?;
                if !force {
                    devices.check_pending()?;
                }
                devices.enable()?;
            }
            Command::Disable(which) => which.require_fence_devices()?.disable()?,
            Command::Update(update) => update.require_fence_device()?.run()?,
            Command::Meta(values) => values.require_fence_device()?.set_meta()?,
            Command::Op(op) => op.run()?,
            Command::Defaults(defaults) => defaults.run(DefaultsKind::Resources)?,
            Command::List(agents) => agents.run(true)?,
            Command::Describe(agent) => agent.run(true)?,
            Command::Level {
                command,
                configuration,
            } => command.unwrap_or(Level::List { configuration }).run()?,
            Command::Confirm {
                node,
                configuration,
                ..
            } => {
                let change = resources::Change::ConfirmFenced { node };
                let _: String = configuration
                    .require_cluster()?
                    .ask(&Request::Change(change))?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Asks to fence a node, and waits until that has succeeded or failed.
pub(crate) fn fence(control: &Control, name: &str) -> Result<(), Failure> {
    let ended = |state: &resources::Resources| {
        let mut past = state.fencings.iter().rev();
        past.find(|past| past.node == name).cloned()
    };
    let state = control.resources()?;
    let node = state.nodes.iter().find(|node| node.name == name);
    let node = node.ok_or_else(|| Failure::new(format!("no node is called '{name}'")))?;
    if node.state != NodeState::Online {
        return Err(Failure::new(format!(
            "{name} isn't online: the cluster fences lost nodes automatically; see `ringwright stonith history`"
        )));
    }
    let before = ended(&state);
    // The daemon computes the times anew for each answer, so the same fencing may appear with times
    // that differ by a second.
    let is_news = |past: &resources::PastFencing| {
        let before = before.as_ref();
        before.is_none_or(|before| past.at > before.at + 1 || past.failure != before.failure)
    };
    // Subscribe before making the request, so that no event is missed.
    let mut events = control.connect(&Request::ResourceEvents)?;
    let _: String = control.ask(&Request::Change(resources::Change::Attribute {
        node: name.to_owned(),
        name: TERMINATE.to_owned(),
        value: Some("true".to_owned()),
        private: false,
        delay_ms: Some(0),
    }))?;
    loop {
        let state = control.resources()?;
        if let Some(past) = ended(&state).filter(is_news) {
            return match past.failure {
                None => Ok(writeln!(anstream::stdout(), "{name} was fenced")?),
                Some(why) => Err(Failure::new(format!("{name} was not fenced: {why}"))),
            };
        }
        if is_over(&state, name) {
            return Err(Failure::new(format!(
                "{name} was not fenced: the request was withdrawn"
            )));
        }
        if events.answer::<resources::ResourceEvent>()?.is_none() {
            return Err(events.hung_up());
        }
    }
}

/// Returns true if nothing fences the node any more, although no result was reported: it left by
/// itself, or someone withdrew the request.
fn is_over(state: &resources::Resources, name: &str) -> bool {
    let node = state.nodes.iter().find(|node| node.name == name);
    let is_wanted = node.is_some_and(|node| {
        node.state == NodeState::Lost || node.attributes.contains_key(TERMINATE)
    });
    let mut running = state.running.iter();
    let is_begun = running.any(|step| step.starts_with("fence ") || step.starts_with("a fencing "));
    state.settled && !is_wanted && !is_begun
}

/// Prints past fencings, then the nodes that wait for one.
fn history(state: &resources::Resources, only: Option<&str>) -> Result<(), Failure> {
    let is_shown = |name: &str| only.is_none_or(|only| only == name);
    let past = state.fencings.iter().filter(|past| is_shown(&past.node));
    let past = past.map(|past| {
        let seconds = i64::try_from(past.at).unwrap_or_default();
        let at = jiff::Timestamp::from_second(seconds).unwrap_or_default();
        let at = at.to_zoned_datetime(jiff::tz::TimeZone::system());
        let at = at.strftime("%Y-%m-%d %H:%M:%S");
        let (node, by) = (&past.node, &past.by);
        match &past.failure {
            None if past.confirmed => {
                format!("{at}  {node} is off, as confirmed by an operator on {by}")
            }
            None => format!("{at}  {node} was fenced by {by}"),
            Some(why) => format!("{at}  {node} was not fenced by {by}: {why}"),
        }
    });
    let waiting = state.unfenced.iter().filter(|(node, _)| is_shown(node));
    let waiting = waiting.map(|(node, why)| format!("{node} is not fenced: {why}"));
    let running = state.running.iter().filter(|step| {
        let target = step.strip_prefix("fence ");
        target.is_some_and(|target| target.split(' ').next().is_some_and(is_shown))
    });
    let running = running.map(|step| format!("in progress: {step}"));
    let lines: Vec<String> = past.chain(running).chain(waiting).collect();
    let mut out = anstream::stdout().lock();
    if lines.is_empty() {
        writeln!(out, "no node was fenced or waits to be fenced")?;
    }
    for line in lines {
        writeln!(out, "{line}")?;
    }
    Ok(())
}

impl Level {
    fn run(self) -> Result<(), Failure> {
        match self {
            Self::Add {
                level,
                target,
                devices,
                force,
                configuration,
            } => {
                configuration.change(|cib| fencing::add_level(cib, level, &target, &devices, force))
            }
            Self::Remove {
                level,
                words,
                configuration,
            } => {
                let levels = Levels::read(Some(level), &words)?;
                configuration.change(|cib| match fencing::remove_levels(cib, &levels) {
                    0 => Err(EditError::new(format!("there is no such level {level}"))),
                    _ => Ok(()),
                })
            }
            Self::Clear {
                words,
                configuration,
            } => {
                // As in pcs, finding no level is only an error if the words began with `target` or
                // `stonith`.
                let levels = Levels::read(None, &words)?;
                configuration.change(|cib| match fencing::remove_levels(cib, &levels) {
                    0 if words.len() > 1 => Err(EditError::new("there is no such level")),
                    _ => Ok(()),
                })
            }
            Self::Verify { configuration } => {
                match &fencing::verify_levels(&configuration.read()?)[..] {
                    [] => Ok(()),
                    errors => Err(Failure::new(errors.join("\n"))),
                }
            }
            Self::List { configuration } => {
                let mut out = anstream::stdout().lock();
                for level in fencing::levels(&configuration.read()?) {
                    writeln!(out, "{level}")?;
                }
                Ok(())
            }
        }
    }
}
