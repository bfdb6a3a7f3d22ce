//! `crm_attribute`, `crm_master` and `attrd_updater`: attributes of nodes, and options of the
//! cluster.

use std::env;
use std::fmt::Write;
use std::time::Duration;

use clap::Parser;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::resources::Change;
use ringwright_scheduler::cib::edit::node::Values;
use ringwright_scheduler::cib::edit::value::{Owner, StoredValue, ValueLocation};
use ringwright_scheduler::cib::value::{Strictness, parse_duration, parse_score};
use ringwright_scheduler::cib::{INFINITY, Score};

use super::{CommandError, CommandResult, configuration, control_socket, find, nodes, status};

/// Pacemaker's message for an attribute that doesn't exist.
const NOT_FOUND: &str = "Error performing operation: No such device or address";

/// Options of `crm_attribute` and `crm_master`.
#[derive(Debug, Parser)]
#[command(about = "Reads or sets an attribute of a node", infer_long_args = true)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(super) struct Attribute {
    /// The attribute's name
    #[arg(short, long, alias = "attr-name", value_name = "NAME")]
    name: Option<String>,
    /// Use the promotion score of this resource as the attribute; by default that of the calling
    /// agent's resource
    #[arg(short, long, value_name = "RESOURCE", num_args = 0..=1, default_missing_value = "")]
    promotion: Option<String>,
    /// The node; by default the local node
    #[arg(short = 'N', long, aliases = ["node-uname", "uname"], short_alias = 'U', value_name = "NODE")]
    node: Option<String>,
    /// The resource whose promotion score it is
    #[arg(short, long, value_name = "RESOURCE", conflicts_with = "promotion")]
    resource: Option<String>,
    /// The id of the set that keeps the value
    #[arg(short, long = "set-name", value_name = "ID")]
    set: Option<String>,
    /// `reboot`, or `forever`
    #[arg(short, long, value_name = "LIFETIME")]
    lifetime: Option<String>,
    /// `status`, `nodes` or `crm_config`
    #[arg(short = 't', long = "type", value_name = "SECTION")]
    section: Option<String>,
    /// Use the node's utilization values instead of its attributes
    #[arg(short = 'z', long)]
    utilization: bool,
    /// Print the value
    #[arg(short = 'G', long, alias = "get-value")]
    query: bool,
    /// Set the value
    #[arg(
        short = 'v',
        long,
        alias = "attr-value",
        value_name = "VALUE",
        allow_hyphen_values = true
    )]
    update: Option<String>,
    /// Remove the attribute
    #[arg(short = 'D', long, alias = "delete-attr")]
    delete: bool,
    /// Printed if there is no such attribute
    #[arg(short, long, value_name = "VALUE")]
    default: Option<String>,
    /// Print only the value
    #[arg(short, long, short_alias = 'Q')]
    quiet: bool,
    /// Accepted for compatibility, without effect
    #[arg(short = 'V', long, action = clap::ArgAction::Count)]
    verbose: u8,
}

/// Where an attribute is stored.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// In the node's status, where it lasts until the node leaves.
    Status,
    /// In the node's entry in the configuration, where it is permanent.
    Nodes,
    /// Among the cluster options.
    Options,
}

impl Attribute {
    /// Runs as `crm_master`, which works on the promotion score of the agent's resource. That score
    /// is permanent by default.
    pub(super) fn run_for_promotion(mut self) -> CommandResult {
        self.promotion = Some(self.resource.take().unwrap_or_default());
        self.lifetime.get_or_insert_with(|| "forever".to_owned());
        self.run()
    }

    pub(super) fn run(self) -> CommandResult {
        if self.resource.is_some() {
            let why = "'--resource' is for crm_master";
            return Err(CommandError(status::USAGE, why.to_owned()));
        }
        let name = self.name()?;
        match self.scope()? {
            Scope::Status => self.access_transient(&name),
            scope => self.access_permanent(scope, &name),
        }
    }

    /// Returns the attribute's name: `--name`, or `master-RESOURCE` for a promotion score.
    fn name(&self) -> Result<String, CommandError> {
        let usage = |why: &str| CommandError(status::USAGE, why.to_owned());
        let Some(resource) = &self.promotion else {
            return self
                .name
                .clone()
                .ok_or_else(|| usage("the attribute needs a name: --name"));
        };
        let own = || env::var("OCF_RESOURCE_INSTANCE").ok();
        let resource = Some(resource.clone()).filter(|name| !name.is_empty());
        let resource = resource.or_else(own);
        let resource = resource.ok_or_else(|| usage("the promotion score needs a resource"))?;
        Ok(format!("master-{resource}"))
    }

    /// Returns where the attribute is stored, by the options or else by Pacemaker's defaults.
    fn scope(&self) -> Result<Scope, CommandError> {
        let asked = self.lifetime.as_deref().or(self.section.as_deref());
        match asked {
            Some("reboot" | "status") => Ok(Scope::Status),
            Some("forever" | "nodes") => Ok(Scope::Nodes),
            Some("crm_config") => Ok(Scope::Options),
            Some(other) => Err(CommandError(
                status::USAGE,
                format!("'{other}' is not supported"),
            )),
            None if self.promotion.is_some() => Ok(Scope::Status),
            None if self.node.is_some() || self.utilization => Ok(Scope::Nodes),
            None => Ok(Scope::Options),
        }
    }

    /// Reads or sets an attribute that lasts until its node leaves.
    fn access_transient(&self, name: &str) -> CommandResult {
        let nodes = nodes()?;
        let node = find(&nodes, self.node.as_deref())?;
        if !self.is_update() {
            let value = node.attributes.get(name).filter(|value| !value.is_empty());
            return self.formatted("status", name, value.cloned());
        }
        let current = node.attributes.get(name).map_or("", String::as_str);
        let value = self
            .update
            .as_ref()
            .map(|value| expand_increment(value, current));
        control_socket().ask::<String>(&Request::Change(Change::Attribute {
            node: node.name,
            name: name.to_owned(),
            value,
            private: false,
            delay_ms: None,
        }))?;
        Ok(String::new())
    }

    /// Reads or sets a value in the configuration, which stays when its node leaves.
    fn access_permanent(&self, scope: Scope, name: &str) -> CommandResult {
        let node = match scope {
            Scope::Options => None,
            _ => Some(find(&nodes()?, self.node.as_deref())?.name),
        };
        let values = if self.utilization {
            Values::Utilization
        } else {
            Values::Attributes
        };
        let place = ValueLocation {
            owner: match &node {
                None => Owner::Cluster,
                Some(node) => Owner::Node(node, values),
            },
            set: self.set.as_deref(),
            name,
        };
        let found = place.find(&mut configuration().read()?);
        let section = if node.is_some() {
            "nodes"
        } else {
            "crm_config"
        };
        if !self.is_update() {
            let value = found.map(|found| found.value);
            let value = value.or_else(|| node.is_none().then(|| builtin_option(name)).flatten());
            return self.formatted(section, name, value);
        }
        let value = self.update.as_deref().unwrap_or_default();
        configuration().change(|cib| place.put(cib, value))?;
        Ok(match found.filter(|_| self.delete) {
            None => String::new(),
            Some(StoredValue { id, .. }) if node.is_some() => {
                format!("Deleted nodes attribute: id={id} name={name}\n")
            }
            Some(StoredValue { id, set, .. }) => {
                let set = self.set.as_ref().map(|_| format!(" set={set}"));
                let set = set.unwrap_or_default();
                format!("Deleted crm_config option: id={id}{set} name={name}\n")
            }
        })
    }

    /// Returns true if the command sets or deletes the attribute, and false if it reads it.
    fn is_update(&self) -> bool {
        !self.query && (self.delete || self.update.is_some())
    }

    /// Formats the answer to a query as Pacemaker does. Fails if there is neither a value nor
    /// `--default`.
    fn formatted(&self, scope: &str, name: &str, value: Option<String>) -> CommandResult {
        let value = value.or_else(|| self.default.clone());
        let missing = || CommandError(status::NO_SUCH, NOT_FOUND.to_owned());
        let value = value.ok_or_else(missing)?;
        Ok(if self.quiet {
            format!("{value}\n")
        } else {
            format!("scope={scope}  name={name} value={value}\n")
        })
    }
}

/// Returns the value of a cluster option that Pacemaker would have set by itself, and that agents
/// therefore expect.
fn builtin_option(name: &str) -> Option<String> {
    match name {
        "cluster-infrastructure" => Some("corosync".to_owned()),
        "have-watchdog" => Some("false".to_owned()),
        "cluster-name" => control_socket().cluster_name().ok()?,
        _ => None,
    }
}

/// Options of `attrd_updater`.
#[derive(Debug, Parser)]
#[command(
    about = "Reads or sets an attribute that a node keeps until it leaves",
    infer_long_args = true
)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(super) struct Updater {
    /// The attribute's name
    #[arg(short, long, value_name = "NAME")]
    name: String,
    /// Set the value
    #[arg(
        short = 'U',
        long,
        short_alias = 'v',
        value_name = "VALUE",
        allow_hyphen_values = true
    )]
    update: Option<String>,
    /// Set the value and its delay
    #[arg(short = 'B', long, value_name = "VALUE", allow_hyphen_values = true)]
    update_both: Option<String>,
    /// Set only the delay
    #[arg(short = 'Y', long)]
    update_delay: bool,
    /// Print the value
    #[arg(short = 'Q', long)]
    query: bool,
    /// Remove the value
    #[arg(short = 'D', long)]
    delete: bool,
    /// How long a value must stay before the cluster reacts
    #[arg(short, long, value_name = "SECONDS")]
    delay: Option<String>,
    /// The node; by default the local node
    #[arg(short = 'N', long, value_name = "NODE")]
    node: Option<String>,
    /// Print the values of all nodes
    #[arg(short = 'A', long)]
    all: bool,
    /// Keep the attribute out of the configuration, so that rules can't test it
    #[arg(short, long)]
    private: bool,
    /// Accepted for compatibility, without effect
    #[arg(short, long, short_alias = 'S', value_name = "SECTION")]
    lifetime: Option<String>,
    /// Accepted for compatibility, without effect
    #[arg(short, long, value_name = "SET")]
    set: Option<String>,
    /// Accepted for compatibility, without effect
    #[arg(short = 'V', long, action = clap::ArgAction::Count)]
    verbose: u8,
    /// Accepted for compatibility, without effect
    #[arg(short, long)]
    quiet: bool,
}

impl Updater {
    pub(super) fn run(self) -> CommandResult {
        let nodes = nodes()?;
        let delay = match &self.delay {
            Some(text) => Some(parse_delay(text).ok_or_else(|| {
                CommandError(
                    status::USAGE,
                    format!("invalid delay '{text}': expected a time such as 5s"),
                )
            })?),
            None => None,
        };
        let node = find(&nodes, self.node.as_deref())?;
        let value = self.update.as_ref().or(self.update_both.as_ref());
        let current = || {
            let stored = node
                .attributes
                .get(&self.name)
                .or(node.private.get(&self.name));
            stored.cloned().unwrap_or_default()
        };
        let value = match value {
            Some(value) => expand_increment(value, &current()),
            None if self.delete => String::new(),
            None if self.update_delay => current(),
            None => return self.formatted(&nodes.nodes, &node.name),
        };
        control_socket().ask::<String>(&Request::Change(Change::Attribute {
            node: node.name,
            name: self.name,
            value: Some(value),
            private: self.private,
            delay_ms: delay.map(|delay| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX)),
        }))?;
        Ok(String::new())
    }

    /// Formats the answer to a query as Pacemaker does: one line for `node`, or with `--all` for
    /// each node that has the attribute.
    fn formatted(
        &self,
        nodes: &[ringwright_daemon::control::resources::ClusterNode],
        node: &str,
    ) -> CommandResult {
        let name = &self.name;
        let mut output = String::new();
        for it in nodes.iter().filter(|it| self.all || it.name == node) {
            if let Some(value) = it.attributes.get(name).or(it.private.get(name)) {
                let _ = writeln!(
                    output,
                    "name=\"{name}\" host=\"{}\" value=\"{value}\"",
                    it.name
                );
            }
        }
        if output.is_empty() {
            let why = format!("Could not query value of {name}: attribute does not exist");
            return Err(CommandError(status::NOT_CONFIGURED, why));
        }
        Ok(output)
    }
}

/// Parses seconds, or a number with a unit.
fn parse_delay(text: &str) -> Option<Duration> {
    parse_duration(text, Strictness::Documented)
}

/// Expands `value++` and `value+=N` in the new value of a transient attribute, as Pacemaker does.
fn expand_increment(new: &str, current: &str) -> String {
    let step = match new.strip_prefix("value+") {
        Some("+") => Some(1),
        rest => rest
            .and_then(|rest| rest.strip_prefix('='))
            .map(parse_score),
    };
    let add = |step: Score| (parse_score(current) + step).min(INFINITY).to_string();
    step.map_or_else(|| new.to_owned(), add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn increments_are_expanded() {
        for (new, current, expected) in [
            ("value++", "", "1"),
            ("value+=5", "2", "7"),
            ("value++", "INFINITY", "1000000"),
            ("value", "2", "value"),
        ] {
            assert_eq!(expand_increment(new, current), expected);
        }
    }
}
