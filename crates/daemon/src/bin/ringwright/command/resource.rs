//! `ringwright resource`: creates, lists, changes and deletes resources, with the syntax of
//! `pcs resource`.
//!
//! The edits themselves are in `ringwright_scheduler::cib::edit`. This module adds the checks that
//! need an agent's metadata or the running cluster. `stonith` reuses its argument types for fence
//! devices.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::{self, NodeState};
use ringwright_scheduler::cib::edit::create::{Create, check_parameters, check_unique, create};
use ringwright_scheduler::cib::edit::defaults::DefaultsKind;
use ringwright_scheduler::cib::edit::pairs::{self, Pair};
use ringwright_scheduler::cib::edit::{EditResult, fencing, meta, operation, resource, tag};
use ringwright_scheduler::cib::primitive::{agent_of, base_id};
use ringwright_scheduler::cib::{self, Cib};

use super::Outcome;
use super::defaults::Defaults;
use super::destination::Destination;
use super::disable::SafetyOptions;
use super::installed::{Agents, Description, check_device, full_name};
use super::restart::{Cleanup, FailCount, Members, Restart, possibly_running_count};
use super::structure::{StructureCommand, check_promotable};
use super::utilization::Utilization;
use super::validate::{validate_with_agent, warn_of_unknown};
use crate::configuration::{Configuration, Target, parse_cib};
use crate::describe::describe;
use crate::text;

/// Create and control resources, with the syntax of `pcs resource`
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright resource create ClusterIP ocf:heartbeat:IPaddr2 ip=192.168.56.56 cidr_netmask=24 op monitor interval=30s
  ringwright resource list
  ringwright resource move ClusterIP secondary
  ringwright resource clear ClusterIP
  ringwright resource disable ClusterIP")]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Resource {
    // The subcommand, if one was given.
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    listed: ListArgs,
}

/// Lists resources.
#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Print one JSON array
    #[arg(long)]
    json: bool,
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
}

/// Resources to show as they are configured.
#[derive(Debug, Args)]
pub(super) struct ShowArgs {
    /// Ids; all if none are given
    #[arg(value_name = "RESOURCE")]
    resources: Vec<String>,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

#[derive(Debug, Args)]
pub(super) struct ResourceArgs {
    /// Ids of resources; `enable` and `disable` also take tags
    #[arg(value_name = "RESOURCE", required = true)]
    pub(super) resources: Vec<String>,
    // The configuration to change, and whether to wait for the result.
    #[command(flatten)]
    pub(super) target: Target,
}

#[derive(Debug, Args)]
pub(super) struct DeleteArgs {
    // The resources, and the configuration that has them.
    #[command(flatten)]
    pub(super) which: ResourceArgs,
    /// Accepted for compatibility with pcs: resources are always deleted at once
    #[arg(long)]
    force: bool,
}

#[derive(Debug, Args)]
pub(super) struct Values {
    /// Id of the resource
    resource: String,
    /// Values to set; NAME= without a value removes that value
    #[arg(value_name = "NAME=VALUE", required = true)]
    pairs: Vec<String>,
    /// Set the values even if the agent doesn't support them
    #[arg(long)]
    force: bool,
    // The configuration to change, and whether to wait for the result.
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub(super) struct Update {
    // The resource, and the words that change it.
    #[command(flatten)]
    values: Values,
}

#[derive(Debug, Args)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(super) struct CreateArgs {
    /// Id of the new resource
    id: String,
    /// Agent of the resource: CLASS:PROVIDER:TYPE, CLASS:TYPE, or TYPE alone if only one is
    /// installed
    agent: String,
    /// NAME=VALUE..., op NAME NAME=VALUE..., meta NAME=VALUE..., clone|promotable [ID]
    /// NAME=VALUE..., group NAME
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Add it to this group, which is created if it doesn't exist
    #[arg(long)]
    group: Option<String>,
    /// Insert it before this member
    #[arg(
        long,
        value_name = "MEMBER",
        requires = "group",
        conflicts_with = "after"
    )]
    before: Option<String>,
    /// Insert it after this member
    #[arg(long, value_name = "MEMBER", requires = "group")]
    after: Option<String>,
    /// Create it without starting it
    #[arg(long)]
    disabled: bool,
    /// Add only the specified operations and a monitor
    #[arg(long)]
    no_default_ops: bool,
    /// Give `meta` after `clone` or `promotable` to the clone, as with pcs 0.12
    #[arg(long)]
    future: bool,
    /// Let the agent validate the parameters on this host first
    #[arg(long)]
    agent_validation: bool,
    /// Create it even if it doesn't match the agent's description, or if there is none
    #[arg(long)]
    force: bool,
    // The configuration to change, and whether to wait for the result.
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a resource
    ///
    /// The parameters are checked against the agent's description on this host, which also provides
    /// the default timeouts of operations.
    /// A monitor is added if none is specified.
    #[command(after_help = "\
Examples:
  ringwright resource create ClusterIP ocf:heartbeat:IPaddr2 ip=192.168.56.56 cidr_netmask=24 op monitor interval=30s
  ringwright resource create web systemd:nginx --group site --disabled
  ringwright resource create db ocf:pacemaker:Stateful promotable notify=true")]
    Create(Box<CreateArgs>),
    /// List all resources and the nodes they run on
    #[command(
        visible_aliases = ["status", "show"],
        after_help = "Example:\n  ringwright resource list"
    )]
    List {
        /// Ids of resources or tags; all if none are given
        #[arg(value_name = "RESOURCE")]
        resources: Vec<String>,
        // The options of the listing.
        #[command(flatten)]
        listed: ListArgs,
    },
    /// Show resources as they are configured
    #[command(after_help = "Example:\n  ringwright resource config ClusterIP")]
    Config(ShowArgs),
    /// List the agents that are installed on this host
    #[command(after_help = "Example:\n  ringwright resource agents ocf:heartbeat")]
    Agents(Agents),
    /// Describe an agent and its parameters
    #[command(after_help = "Example:\n  ringwright resource describe IPaddr2")]
    Describe(Description),
    /// Move a resource to a node, or away from its current one, and wait until it runs there
    ///
    /// The constraint that moves it is removed afterwards, unless the resource would move back.
    #[command(after_help = "\
Examples:
  ringwright resource move ClusterIP secondary
  ringwright resource move ClusterIP              away from its current node")]
    Move(Destination),
    /// Move a resource, and keep it there until `clear`
    #[command(after_help = "\
Examples:
  ringwright resource move-with-constraint ClusterIP secondary
  ringwright resource move-with-constraint ClusterIP secondary lifetime=PT1H")]
    MoveWithConstraint(Destination),
    /// Ban a resource from a node, or from its current one, until `clear`
    #[command(after_help = "\
Examples:
  ringwright resource ban ClusterIP primary
  ringwright resource ban ClusterIP primary lifetime=PT1H")]
    Ban(Destination),
    /// Undo `move-with-constraint` and `ban`
    #[command(after_help = "Example:\n  ringwright resource clear ClusterIP")]
    Clear {
        // The resource, and optionally the node.
        #[command(flatten)]
        destination: Destination,
        /// Only constraints whose lifetime is over
        #[arg(long)]
        expired: bool,
    },
    /// Clear the history and failures of one or all resources, and probe them again
    ///
    /// This includes the failed members of the resource's group or clone.
    #[command(after_help = "Example:\n  ringwright resource cleanup ClusterIP")]
    Cleanup(Cleanup),
    /// Like `cleanup`, but include all members of the resource's group or clone
    #[command(after_help = "Example:\n  ringwright resource refresh ClusterIP")]
    Refresh(Cleanup),
    /// Allow resources to run again
    #[command(after_help = "Example:\n  ringwright resource enable ClusterIP")]
    Enable(ResourceArgs),
    /// Stop resources on all nodes
    #[command(after_help = "Example:\n  ringwright resource disable ClusterIP")]
    Disable {
        // The resources, and the configuration that has them.
        #[command(flatten)]
        which: ResourceArgs,
        #[command(flatten)]
        caution: SafetyOptions,
    },
    /// Stop a resource, and start it again
    #[command(
        after_help = "Examples:\n  ringwright resource restart web\n  ringwright resource restart db-clone n2"
    )]
    Restart(Restart),
    /// Show how often resources have failed on each node
    #[command(after_help = "Example:\n  ringwright resource failcount web")]
    Failcount(FailCount),
    /// Delete resources and all constraints that refer to them; stops running resources
    #[command(
        visible_alias = "remove",
        after_help = "Example:\n  ringwright resource delete ClusterIP"
    )]
    Delete(DeleteArgs),
    /// Set meta attributes of a resource
    #[command(
        after_help = "Example:\n  ringwright resource meta ClusterIP resource-stickiness=100"
    )]
    Meta(Values),
    /// Set parameters of a resource, and its operations and meta attributes after `op` and `meta`
    #[command(after_help = "\
Examples:
  ringwright resource update ClusterIP cidr_netmask=16
  ringwright resource update ClusterIP op monitor interval=20s meta priority=3")]
    Update(Update),
    /// Set or show the capacities that resources need, for `placement-strategy`
    #[command(after_help = "Example:\n  ringwright resource utilization db memory=4096")]
    Utilization(Utilization),
    #[command(flatten)]
    Structure(StructureCommand),
    /// Set or show default meta attributes for all resources
    #[command(after_help = "\
Examples:
  ringwright resource defaults resource-stickiness=100
  ringwright resource defaults set create meta resource-stickiness=0 rule date-spec hours=2-4")]
    Defaults(Defaults),
}

impl Resource {
    pub(crate) fn run(self) -> Outcome {
        let listed = self.listed;
        let all = Command::List {
            resources: Vec::new(),
            listed,
        };
        match self.command.unwrap_or(all) {
            Command::Create(new) => new.run()?,
            Command::List { resources, listed } => listed.run(&resources)?,
            Command::Config(shown) => shown.run(false)?,
            Command::Agents(agents) => agents.run(false)?,
            Command::Describe(agent) => agent.run(false)?,
            Command::Move(destination) => destination.move_and_wait()?,
            Command::MoveWithConstraint(destination) => {
                destination.add_constraint(resource::move_to)?;
            }
            Command::Ban(destination) => destination.add_constraint(resource::ban)?,
            Command::Clear {
                destination,
                expired,
            } => destination.clear(expired)?,
            Command::Cleanup(cleanup) => cleanup.run(Members::Failed)?,
            Command::Refresh(cleanup) => cleanup.run(Members::All)?,
            Command::Enable(which) => which.enable()?,
            Command::Disable { which, caution } => {
                if caution.should_proceed(&which.target.configuration, &which.resources)? {
                    which.disable()?;
                }
            }
            Command::Restart(restart) => restart.run()?,
            Command::Failcount(counts) => counts.run()?,
            Command::Delete(unwanted) => unwanted.which.delete()?,
            Command::Meta(values) => values.set_meta()?,
            Command::Update(update) => update.run()?,
            Command::Utilization(utilization) => utilization.run()?,
            Command::Structure(structure) => structure.run()?,
            Command::Defaults(defaults) => defaults.run(DefaultsKind::Resources)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl ShowArgs {
    /// Prints the configuration of resources, or with `devices` of fence devices.
    pub(super) fn run(&self, devices: bool) -> Result<(), Failure> {
        let cib = self.configuration.read()?;
        let shown = text::definitions(&cib, &self.resources, devices)
            .map_err(|id| Failure::new(format!("no resource named `{id}`")))?;
        write!(anstream::stdout().lock(), "{shown}")?;
        Ok(())
    }
}

impl CreateArgs {
    /// Creates a fence device. The agent's name needs no class.
    pub(super) fn run_device(mut self) -> Result<(), Failure> {
        if !self.agent.contains(':') {
            if !self.force {
                check_device(&self.agent)?;
            }
            self.agent = format!("stonith:{}", self.agent);
        }
        if !self.agent.starts_with("stonith:") {
            return Err(Failure::new(format!("{} is not a fence agent", self.agent)));
        }
        self.run()
    }

    /// Checks the new resource against its agent's metadata, adds it to the configuration, and
    /// warns of likely mistakes.
    fn run(self) -> Result<(), Failure> {
        let agent = full_name(&self.agent)?;
        let mut wanted = Create::read_as(&self.id, &agent, &self.words, self.future)?;
        if let Some(group) = &self.group {
            wanted.place(group)?;
        }
        if let Some(place) = wanted.group.as_mut().filter(|_| self.group.is_some()) {
            (place.before, place.after) = (self.before, self.after);
        }
        if self.agent_validation && !self.force {
            validate_with_agent(&wanted)?;
        }
        wanted.disabled = self.disabled;
        wanted.force = self.force;
        wanted.default_operations = !self.no_default_ops;
        let described = describe(&wanted.agent, self.force)?;
        let is_device = wanted.agent.is_device();
        if is_device && !self.force {
            check_no_pending_fencing(&self.target.configuration)?;
        }
        self.target.change(|cib| {
            create(cib, &wanted, described.as_ref())?;
            if wanted.force {
                return Ok(());
            }
            super::validate::check_address(cib, &wanted.id)
        })?;
        warn_of_unknown(&wanted.meta);
        let has_host_parameters = wanted
            .params
            .iter()
            .any(|(name, _)| name.starts_with("pcmk_host_"));
        let lists = described.is_none_or(|agent| agent.action("list").is_some());
        if is_device && !has_host_parameters && !lists {
            anstream::eprintln!(
                "{} can't list the machines it controls, so it is used for every node. If it controls only one, as IPMI does, specify it \
                 now, or the wrong node may be fenced: `ringwright stonith update {} pcmk_host_list=NODE`",
                wanted.agent,
                wanted.id
            );
        }
        Ok(())
    }
}

/// Fails if an online node is waiting to be fenced. A new or newly enabled fence device would
/// switch that node off at once.
fn check_no_pending_fencing(configuration: &Configuration) -> Result<(), Failure> {
    let Ok(cluster) = configuration.require_cluster() else {
        return Ok(());
    };
    let state = cluster.resources()?;
    let is_online = |name: &str| {
        let mut nodes = state.nodes.iter();
        nodes.any(|node| node.name == name && node.state == NodeState::Online)
    };
    let waiting = state.unfenced.iter().filter(|(name, _)| is_online(name));
    let waiting: Vec<_> = waiting
        .map(|(name, why)| format!("{name} ({why})"))
        .collect();
    if waiting.is_empty() {
        return Ok(());
    }
    Err(Failure::new(format!(
        "the device would immediately fence these online nodes: {}. Fix what failed there and run `ringwright resource cleanup`, \
         or use --force to fence them",
        waiting.join(", ")
    )))
}

/// Prints the ids of the elements that a deletion has removed.
fn print_deleted(gone: &[String]) -> Result<(), Failure> {
    let mut out = anstream::stdout().lock();
    // The resource comes first, then the elements that referred to it.
    for (index, id) in gone.iter().enumerate() {
        let more = if index == 0 {
            " and stops if it runs"
        } else {
            " as well"
        };
        writeln!(out, "{id} is deleted{more}")?;
    }
    Ok(())
}

impl ResourceArgs {
    /// Returns the arguments unchanged if all the resources are fence devices, and fails otherwise.
    pub(super) fn require_fence_devices(self) -> Result<Self, Failure> {
        let cib = self.target.configuration.read()?;
        let mut ids = self.resources.iter();
        ids.try_for_each(|id| fencing::check_exists(&cib, id))?;
        Ok(self)
    }

    /// Refuses to enable fence devices while healthy nodes wait to be fenced.
    pub(super) fn check_pending(&self) -> Result<(), Failure> {
        check_no_pending_fencing(&self.target.configuration)
    }

    pub(super) fn enable(&self) -> Result<(), Failure> {
        self.edit_each(|cib, id| resource::set_disabled(cib, id, false))?;
        self.check_running(true)
    }

    pub(super) fn disable(&self) -> Result<(), Failure> {
        self.edit_each(|cib, id| resource::set_disabled(cib, id, true))?;
        self.check_running(false)
    }

    /// If `--wait` was given, checks that the resources now run (if `wanted`) or are stopped.
    fn check_running(&self, wanted: bool) -> Result<(), Failure> {
        if self.target.wait.is_none() {
            return Ok(());
        }
        let cib = self.target.configuration.read()?;
        let state = self.target.configuration.require_cluster()?.resources()?;
        for id in tag::resolved(&cib, &self.resources) {
            let is_device = agent_of(&cib, &id).is_some_and(|agent| agent.is_device());
            if !is_device
                && (possibly_running_count(&state, &resource::inside(&cib, &id)) > 0) != wanted
            {
                let found = if wanted { "is not" } else { "is still" };
                return Err(Failure::new(format!(
                    "{id} {found} running: see `ringwright status`"
                )));
            }
        }
        Ok(())
    }

    /// Applies `edit` to each named resource, with tags replaced by their members, in one change.
    fn edit_each(&self, edit: fn(&mut Cib, &str) -> EditResult) -> Result<(), Failure> {
        self.target.change(|cib| {
            let resources = tag::resolved(cib, &self.resources);
            resources.iter().try_for_each(|id| edit(cib, id))
        })
    }

    /// Deletes the resources, and reports what else was deleted or shortened with them.
    pub(super) fn delete(&self) -> Result<(), Failure> {
        let (gone, shorter) = self.target.change(|cib| {
            let levels = fencing::levels(cib);
            let mut gone = Vec::new();
            for id in &self.resources {
                // It may have been deleted together with a previous one.
                if !gone.contains(id) {
                    gone.extend(resource::delete(cib, id)?);
                }
            }
            let left = fencing::levels(cib).into_iter();
            let shorter: Vec<_> = left.filter(|level| !levels.contains(level)).collect();
            Ok((gone, shorter))
        })?;
        for level in shorter {
            eprintln!("warning: this fencing level is shorter now: {level}");
        }
        print_deleted(&gone)
    }
}

impl Values {
    /// Returns the arguments unchanged if the resource is a fence device, and fails otherwise.
    pub(super) fn require_fence_device(self) -> Result<Self, Failure> {
        fencing::check_exists(&self.target.configuration.read()?, &self.resource)?;
        Ok(self)
    }

    pub(super) fn set_meta(&self) -> Result<(), Failure> {
        let pairs = pairs::pairs(&self.pairs)?;
        self.check_clone(&self.target.configuration.read()?, &pairs)?;
        self.target
            .change(|cib| resource::set_meta(cib, &self.resource, &pairs))?;
        warn_of_unknown(&pairs);
        Ok(())
    }

    /// Refuses to make a clone promotable if its agent doesn't support that.
    fn check_clone(&self, cib: &Cib, meta: &[Pair]) -> Result<(), Failure> {
        let is_it = |it: &&cib::Resource| it.attrs().id() == self.resource;
        let found = cib.resources.iter().find(is_it);
        if matches!(found, Some(cib::Resource::Clone(_)))
            && meta::is_promotable(meta)
            && !self.force
        {
            return check_promotable(cib, &self.resource);
        }
        Ok(())
    }
}

impl Update {
    /// Returns the arguments unchanged if the resource is a fence device, and fails otherwise.
    pub(super) fn require_fence_device(self) -> Result<Self, Failure> {
        let values = self.values.require_fence_device()?;
        Ok(Self { values })
    }

    pub(super) fn run(&self) -> Result<(), Failure> {
        let values = &self.values;
        let id = &values.resource;
        // `update` takes the same words as `create`, so its parser is reused. The agent given here
        // is only a placeholder.
        let Create {
            params,
            operations,
            meta,
            clone,
            group,
            ..
        } = Create::read(id, "ocf:pacemaker:Dummy", &values.pairs)?;
        if clone.is_some() || group.is_some() {
            let words = "use `ringwright resource clone`, `promotable` or `group add`";
            return Err(Failure::new(words));
        }
        let cib = values.target.configuration.read()?;
        // A clone has no parameters, so its NAME=VALUE words are meta attributes too.
        values.check_clone(&cib, &[&*params, &*meta].concat())?;
        let agent = agent_of(&cib, id);
        if let Some(agent) = agent.filter(|_| !values.force)
            && let Some(described) = describe(&agent, true)?
        {
            check_parameters(id, &agent, &params, &described, false)?;
            check_unique(&cib, id, &agent, &params, &described)?;
        }
        values.target.change(|cib| {
            resource::update(cib, id, &params)?;
            for (name, options) in &operations {
                operation::update(cib, id, name, options)?;
            }
            resource::set_meta(cib, id, &meta)?;
            if values.force {
                return Ok(());
            }
            super::validate::check_address(cib, id)
        })?;
        warn_of_unknown(&meta);
        Ok(())
    }
}

impl ListArgs {
    /// Shows resources and the nodes they run on; all if none are given.
    pub(super) fn run(&self, ids: &[String]) -> Result<(), Failure> {
        let mut state = self.control.resources()?;
        let mut out = anstream::stdout().lock();
        let mut cib: resources::Cib = self.control.ask(&Request::PlacedCib)?;
        if !ids.is_empty() {
            let mut document = parse_cib(&cib)?;
            let wanted = tag::resolved(&document, ids);
            let mut all = wanted.iter();
            let exist = all.try_for_each(|id| resource::check_exists(&document, id));
            // In pcs, `resource list` lists agents, so the user may have meant that.
            exist.map_err(|error| {
                Failure::new(format!(
                    "{error}\nto list agents: `ringwright resource agents`"
                ))
            })?;
            let is_selected =
                |inside: &[&str]| wanted.iter().any(|id| inside.contains(&id.as_str()));
            document.resources.retain(|it| is_selected(&it.ids()));
            let left = document.resources.iter().flat_map(|it| it.ids());
            let left: Vec<String> = left.map(str::to_owned).collect();
            let is_left = |id: &str| left.iter().any(|it| base_id(id) == it);
            state.resources.retain(|it| is_left(&it.id));
            // History of resources that are not configured would be shown as orphaned.
            for node in &mut document.status.nodes {
                node.history.retain(|it| is_left(&it.id));
            }
            cib.xml = document.to_xml();
        }
        if self.json {
            let state = text::with_reasons(&state, &cib)?;
            writeln!(out, "{}", serde_json::json!(state.resources))?;
        } else {
            write!(out, "{}", text::resources(&cib, &state)?)?;
        }
        Ok(())
    }
}
