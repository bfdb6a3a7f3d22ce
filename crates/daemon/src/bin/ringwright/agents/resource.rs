//! Imitates Pacemaker's `crm_resource`, as far as agents use it. They ask where a resource runs,
//! ban it from a node, report it as failed, and read its parameters.

use std::fmt::Write;

use clap::Parser;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::resources::Change;
use ringwright_scheduler::cib::edit::resource::{Relocation, ban, inside, set_utilization};
use ringwright_scheduler::cib::primitive::{base_id, primitives, value};
use ringwright_scheduler::{Dates, MetaAttributes};

use super::{
    CommandError, CommandResult, configuration, control_socket, find, nodes, operations, status,
};

/// Options of `crm_resource`.
#[derive(Debug, Parser)]
#[command(about = "Queries a resource for its agent", infer_long_args = true)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(super) struct Options {
    /// The resource
    #[arg(
        short,
        long,
        value_name = "ID",
        required_unless_present = "list_operations",
        default_value = "",
        hide_default_value = true
    )]
    resource: String,
    /// Print the operations of all resources or of one, on all nodes or on the one given by --node
    #[arg(short = 'O', long)]
    list_operations: bool,
    /// Print where it runs
    #[arg(short = 'W', long)]
    locate: bool,
    /// Keep it off the node given by --node
    #[arg(short = 'B', long, requires = "node")]
    ban: bool,
    /// Treat it as failed, here or on the node given by --node
    #[arg(short = 'F', long)]
    fail: bool,
    /// The node
    #[arg(
        short = 'N',
        long,
        short_alias = 'H',
        alias = "host-uname",
        value_name = "NAME"
    )]
    node: Option<String>,
    /// Read a meta attribute, such as `notify`
    #[arg(short, long)]
    meta: bool,
    /// Read or set a utilization value: how much of a node's capacity the resource needs
    #[arg(short = 'z', long)]
    utilization: bool,
    /// Print this value
    #[arg(short, long, value_name = "NAME")]
    get_parameter: Option<String>,
    /// Set this value
    #[arg(short = 'p', long, value_name = "NAME")]
    set_parameter: Option<String>,
    /// Remove this value
    #[arg(short, long, value_name = "NAME")]
    delete_parameter: Option<String>,
    /// The value to set
    #[arg(short = 'v', long, value_name = "VALUE")]
    parameter_value: Option<String>,
    /// Print only the value
    #[arg(short, long, short_alias = 'Q')]
    quiet: bool,
}

impl Options {
    pub(super) fn run(self) -> CommandResult {
        if self.locate {
            return self.locate();
        }
        if self.list_operations {
            return operations::list(&self.resource, self.node.as_deref());
        }
        if self.fail {
            let node = find(&nodes()?, self.node.as_deref())?.name;
            control_socket().ask::<String>(&Request::Change(Change::Fail {
                resource: self.resource,
                node,
            }))?;
            return Ok(String::new());
        }
        if self.ban {
            let relocation = Relocation::new(&self.resource, self.node.as_deref());
            let description = configuration().change(|cib| ban(cib, &relocation))?;
            return Ok(if self.quiet {
                String::new()
            } else {
                description + "\n"
            });
        }
        if let Some(name) = &self.get_parameter {
            return self.value(name);
        }
        let (name, value) = match (&self.set_parameter, &self.delete_parameter) {
            (Some(name), _) => (name, self.parameter_value.as_deref().unwrap_or_default()),
            (_, Some(name)) => (name, ""),
            _ => {
                return Err(CommandError(
                    status::USAGE,
                    "expected an option that agents use, such as --locate".to_owned(),
                ));
            }
        };
        if !self.utilization {
            let why = "agents can only set --utilization; use `ringwright resource update` for other values";
            return Err(CommandError(status::USAGE, why.to_owned()));
        }
        let pair = (name.clone(), value.to_owned());
        configuration()
            .change(|cib| set_utilization(cib, &self.resource, std::slice::from_ref(&pair)))?;
        let id = &self.resource;
        Ok(if value.is_empty() {
            format!("Deleted '{id}' option: id={id}-utilization-{name} name={name}\n")
        } else {
            format!(
                "Set '{id}' option: id={id}-utilization-{name} set={id}-utilization name={name} value={value}\n"
            )
        })
    }

    /// Returns the output of `--locate`: the nodes on which the resource or its members run.
    fn locate(&self) -> CommandResult {
        let state = control_socket().resources()?;
        let cib = configuration().read()?;
        let ids = inside(&cib, &self.resource);
        let own = |id: &str| id == self.resource || ids.contains(&base_id(id));
        let mut output = String::new();
        for resource in state.resources.iter().filter(|it| own(&it.id)) {
            for node in &resource.nodes {
                let role = if resource.role == "Promoted" {
                    " Promoted"
                } else {
                    ""
                };
                let _ = writeln!(
                    output,
                    "resource {} is running on: {node}{role}",
                    self.resource
                );
            }
        }
        if output.is_empty() {
            output = format!("resource {} is NOT running\n", self.resource);
        }
        Ok(output)
    }

    /// Returns the output of `--get-parameter`. A meta attribute may be inherited or a default.
    fn value(&self, name: &str) -> CommandResult {
        let cib = configuration().read()?;
        let meta = MetaAttributes::new(&cib, Dates::At(jiff::Timestamp::now().as_second()));
        let value = if self.meta && !self.utilization {
            meta.get(&self.resource, name)
        } else {
            let mut all = primitives(&cib).into_iter().map(|(primitive, _)| primitive);
            let found = all.find(|primitive| primitive.attrs.id() == self.resource);
            found.and_then(|primitive| {
                let sets = if self.utilization {
                    &primitive.utilization
                } else {
                    &primitive.params
                };
                value(sets, name)
            })
        };
        if value.is_none() {
            // Pacemaker doesn't treat this as an error.
            eprintln!("Attribute '{name}' not found for '{}'", self.resource);
        }
        Ok(value.map_or_else(String::new, |value| format!("{value}\n")))
    }
}
