//! The subcommands of `ringwright resource` that change how resources are organised: `group`,
//! `clone`, `promotable`, `op`, `manage` and their opposites.

use std::io::Write;

use clap::Subcommand;
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::edit::create::{CloneOptions, Create, GroupPosition};
use ringwright_scheduler::cib::edit::defaults::DefaultsKind;
use ringwright_scheduler::cib::edit::{EditError, group, operation, pairs, resource, tag};
use ringwright_scheduler::cib::primitive::agent_of;

use super::defaults::Defaults;
use super::validate::warn_of_unknown;
use crate::configuration::{Configuration, Target};
use crate::describe::describe;

/// These are commands of `ringwright resource`.
#[derive(Debug, Subcommand)]
pub(super) enum StructureCommand {
    /// Put resources into groups, whose members run together and start in order
    #[command(subcommand)]
    Group(Grouping),
    /// Take members out of a group; by default all of them
    #[command(after_help = "Example:\n  ringwright resource ungroup web")]
    Ungroup {
        /// Name of the group
        group: String,
        /// Ids of its members; all if none are given
        #[arg(value_name = "RESOURCE")]
        members: Vec<String>,
        // The configuration to change, and whether to wait for the result.
        #[command(flatten)]
        target: Target,
    },
    /// Run a resource or a group on several nodes
    #[command(after_help = "Example:\n  ringwright resource clone web interleave=true")]
    Clone(CloneArgs),
    /// Run a resource on several nodes, of which some are promoted
    #[command(after_help = "Example:\n  ringwright resource promotable db promoted-max=1")]
    Promotable(CloneArgs),
    /// Turn a clone back into a single resource; deletes constraints on the clone
    #[command(after_help = "Example:\n  ringwright resource unclone web")]
    Unclone {
        /// Id of the clone, or of the cloned resource
        resource: String,
        // The configuration to change, and whether to wait for the result.
        #[command(flatten)]
        target: Target,
    },
    /// Add and delete operations such as monitors
    #[command(subcommand)]
    Op(Op),
    /// Let the cluster start, stop and recover resources again
    #[command(after_help = "Example:\n  ringwright resource manage ClusterIP")]
    Manage(ManageArgs),
    /// Stop managing resources, and leave them as they are
    #[command(after_help = "Example:\n  ringwright resource unmanage ClusterIP --monitor")]
    Unmanage(ManageArgs),
}

#[derive(Debug, clap::Args)]
pub(super) struct CloneArgs {
    /// Id of the resource or group
    resource: String,
    /// [ID] [meta] NAME=VALUE...
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Accept agents that don't support promotion
    #[arg(long)]
    force: bool,
    // The configuration to change, and whether to wait for the result.
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Args)]
pub(super) struct ManageArgs {
    /// Ids of resources or tags
    #[arg(value_name = "RESOURCE", required = true)]
    resources: Vec<String>,
    /// Also enable or disable their monitors
    #[arg(long)]
    monitor: bool,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

#[derive(Debug, Subcommand)]
pub(super) enum Grouping {
    /// List groups with their members
    #[command(after_help = "Example:\n  ringwright resource group list")]
    List {
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Move resources to the end of a group, which is created if it doesn't exist
    #[command(after_help = "Example:\n  ringwright resource group add web ClusterIP nginx")]
    Add {
        /// Name of the group
        group: String,
        /// Ids of the resources, in the order in which they start
        #[arg(value_name = "RESOURCE", required = true)]
        members: Vec<String>,
        /// Insert them before this member
        #[arg(long, value_name = "MEMBER", conflicts_with = "after")]
        before: Option<String>,
        /// Insert them after this member
        #[arg(long, value_name = "MEMBER")]
        after: Option<String>,
        // The configuration to change, and whether to wait for the result.
        #[command(flatten)]
        target: Target,
    },
    /// Take members out of a group; by default all of them
    #[command(
        visible_alias = "delete",
        after_help = "Example:\n  ringwright resource group remove web nginx"
    )]
    Remove {
        /// Name of the group
        group: String,
        /// Ids of its members; all if none are given
        #[arg(value_name = "RESOURCE")]
        members: Vec<String>,
        // The configuration to change, and whether to wait for the result.
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Subcommand)]
pub(super) enum Op {
    /// Add an operation
    #[command(after_help = "Example:\n  ringwright resource op add ClusterIP monitor interval=60s")]
    Add {
        /// Id of the resource
        resource: String,
        /// Name of the operation
        name: String,
        /// Options such as interval and timeout
        #[arg(value_name = "NAME=VALUE")]
        options: Vec<String>,
        /// Add it even if the resource already has this operation for the same role
        #[arg(long)]
        force: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Delete operations: RESOURCE NAME [NAME=VALUE]..., or the id of one
    #[command(
        visible_alias = "remove",
        after_help = "Example:\n  ringwright resource op delete ClusterIP monitor interval=60s"
    )]
    Delete {
        /// Id of the resource, or of the operation
        id: String,
        /// Name of the operation
        name: Option<String>,
        /// Only those with these options
        #[arg(value_name = "NAME=VALUE")]
        options: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Set or show default options for all operations
    #[command(after_help = "\
Examples:
  ringwright resource op defaults timeout=60s
  ringwright resource op defaults set create meta timeout=90s rule op start")]
    Defaults(Defaults),
}

impl StructureCommand {
    pub(super) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Group(Grouping::List { configuration }) => {
                let mut out = anstream::stdout().lock();
                for (group, members) in group::list(&configuration.read()?) {
                    writeln!(out, "{group}: {}", members.join(" "))?;
                }
                Ok(())
            }
            Self::Group(Grouping::Add {
                group,
                members,
                before,
                after,
                target,
            }) => {
                let place = GroupPosition {
                    group,
                    before,
                    after,
                };
                target.change(|cib| group::add(cib, &members, &place))
            }
            Self::Ungroup {
                group,
                members,
                target,
            }
            | Self::Group(Grouping::Remove {
                group,
                members,
                target,
            }) => target.change(|cib| group::remove(cib, &group, &members)),
            Self::Clone(words) => words.run(false),
            Self::Promotable(words) => words.run(true),
            Self::Unclone { resource, target } => {
                target.change(|cib| group::unclone(cib, &resource))
            }
            Self::Op(op) => op.run(),
            Self::Manage(managed) => managed.run(true),
            Self::Unmanage(managed) => managed.run(false),
        }
    }
}

impl CloneArgs {
    /// Wraps the resource in a clone, which is promotable if `promotable` is set.
    fn run(self, promotable: bool) -> Result<(), Failure> {
        let mut words = self.words;
        words.retain(|word| word != "meta");
        let named = words.first().is_some_and(|word| !word.contains('='));
        let wanted = CloneOptions {
            id: named.then(|| words.remove(0)),
            promotable,
            meta: pairs::pairs(&words)?,
        };
        if wanted.is_promotable() && !self.force {
            check_promotable(&self.target.configuration.read()?, &self.resource)?;
        }
        self.target
            .change(|cib| group::clone(cib, &self.resource, &wanted))?;
        warn_of_unknown(&wanted.meta);
        Ok(())
    }
}

/// Refuses a resource whose agent has no action `promote`.
pub(super) fn check_promotable(cib: &Cib, id: &str) -> Result<(), Failure> {
    let inside = resource::inside(cib, id);
    for member in inside
        .into_iter()
        .filter_map(|member| agent_of(cib, member))
    {
        let described = describe(&member, true)?;
        if described.is_some_and(|agent| agent.action("promote").is_none()) {
            return Err(Failure::new(format!(
                "{member} can't be promoted; --force does it anyway"
            )));
        }
    }
    Ok(())
}

impl ManageArgs {
    fn run(self, managed: bool) -> Result<(), Failure> {
        self.configuration.change(|cib| {
            let resources = tag::resolved(cib, &self.resources);
            let mut ids = resources.iter();
            ids.try_for_each(|id| resource::set_managed(cib, id, managed, self.monitor))
        })
    }
}

impl Op {
    pub(super) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Add {
                resource,
                name,
                options,
                force,
                configuration,
            } => {
                let read = Create::operations(&[vec![name], options].concat())?;
                configuration.change(|cib| {
                    let mut operations = read.iter();
                    operations.try_for_each(|(name, options)| {
                        operation::add(cib, &resource, name, options, force)
                    })
                })
            }
            Self::Delete {
                id,
                name,
                options,
                configuration,
            } => {
                let options = pairs::pairs(&options)?;
                configuration.change(|cib| match (&name, operation::owner(cib, &id)) {
                    (Some(name), _) => operation::delete(cib, &id, name, &options),
                    (None, Some(owner)) => operation::delete(cib, &owner, &id, &[]),
                    (None, None) => Err(EditError::new(format!("no operation `{id}`"))),
                })
            }
            Self::Defaults(defaults) => defaults.run(DefaultsKind::Operations),
        }
    }
}
